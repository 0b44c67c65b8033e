//! A server's view of the system.

use std::path::PathBuf;

/// The server that starts, and the others.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Node {
    /// Its name, such as `n2` or `db-1`. A name is a host: `TcpStream::connect("n2:8080")`.
    pub name: String,
    /// Its number within its class, from 1.
    pub number: u32,
    /// The names of all servers, in order.
    pub servers: Vec<String>,
    /// Those of its class.
    pub(crate) peers: Vec<String>,
    pub(crate) dir: PathBuf,
    /// Its id in the world, and the number of its restarts.
    pub(crate) life: (netsplit::NodeId, u32),
}

impl Node {
    /// Its own name with a port, such as `n2:8080`.
    #[must_use]
    pub fn address(&self, port: u16) -> String {
        format!("{}:{port}", self.name)
    }

    /// The addresses of the other servers of its class.
    #[must_use]
    pub fn peers(&self, port: u16) -> Vec<String> {
        let others = self.peers.iter().filter(|it| **it != self.name);
        others.map(|it| format!("{it}:{port}")).collect()
    }

    /// A directory on its own disk, which is empty at its first start.
    #[must_use]
    pub fn dir(&self) -> PathBuf {
        self.dir.clone()
    }
}
