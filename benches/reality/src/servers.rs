//! Three real servers on loopback, and their clients.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::process::{Child, Command, Stdio};
use std::time::Duration;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use tempfile::TempDir;

use crate::proxy;

#[derive(Clone, Copy, PartialEq)]
pub(crate) enum System {
    Etcd,
    Redis,
}

/// The servers end when it is dropped.
pub(crate) struct Cluster {
    pub(crate) system: System,
    /// Where each takes clients.
    pub(crate) ports: [u16; 3],
    servers: Vec<Child>,
    _folder: TempDir,
}

fn free_ports<const N: usize>() -> io::Result<[u16; N]> {
    let (mut ports, mut held) = ([0; N], Vec::new());
    for port in &mut ports {
        let listener = TcpListener::bind("127.0.0.1:0")?;
        *port = listener.local_addr()?.port();
        held.push(listener);
    }
    Ok(ports)
}

impl Cluster {
    /// Starts them, with slow links between them or with none.
    pub(crate) fn start(system: System, has_links: bool) -> io::Result<Cluster> {
        let [a, b, c, inner @ ..] = free_ports::<6>()?;
        let (ports, folder) = ([a, b, c], tempfile::tempdir_in("/dev/shm")?);
        let behind = if system == System::Etcd { inner } else { ports };
        let link = |latency| {
            move |port| {
                if has_links {
                    proxy::start(port, latency)
                } else {
                    Ok(port)
                }
            }
        };
        let ([x, y, z], [a, b, c]) = (
            behind.map(link(proxy::LATENCY)),
            ports.map(link(Duration::ZERO)),
        );
        let (links, path) = ([x?, y?, z?], folder.path().to_owned());
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let members =
            Vec::from_iter((0..3).map(|it| format!("n{it}={}", url(links[it])))).join(",");
        let mut cluster = Cluster {
            system,
            ports: [a?, b?, c?],
            servers: Vec::new(),
            _folder: folder,
        };
        for (place, port) in ports.into_iter().enumerate() {
            let (program, arguments) = match system {
                System::Etcd => (
                    "etcd",
                    format!(
                        "--name n{place} --data-dir data --listen-client-urls {0} --advertise-client-urls {0} --listen-peer-urls {1} \
                     --initial-advertise-peer-urls {2} --initial-cluster {members}",
                        url(port),
                        url(inner[place]),
                        url(links[place])
                    ),
                ),
                System::Redis => (
                    "redis-server",
                    format!(
                        "--bind 127.0.0.1 --port {port} --save  --appendonly yes --appendfsync always --repl-diskless-sync-delay 0{}",
                        if place == 0 {
                            String::new()
                        } else {
                            format!(" --replicaof 127.0.0.1 {}", links[0])
                        }
                    ),
                ),
            };
            let own = path.join(place.to_string());
            std::fs::create_dir(&own)?;
            let mut command = Command::new(program);
            command
                .args(arguments.split(' '))
                .current_dir(own)
                .stdout(Stdio::null())
                .stderr(Stdio::null());
            cluster.servers.push(command.spawn()?);
        }
        Ok(cluster)
    }

    /// The processor time that the threads of each server have had, in nanoseconds.
    pub(crate) fn processor_ns(&self) -> Vec<u64> {
        let of_thread = |thread: std::fs::DirEntry| {
            std::fs::read_to_string(thread.path().join("schedstat"))
                .ok()?
                .split(' ')
                .next()?
                .parse::<u64>()
                .ok()
        };
        let of_server = |server: &Child| {
            std::fs::read_dir(format!("/proc/{}/task", server.id()))
                .into_iter()
                .flatten()
                .flatten()
                .filter_map(of_thread)
                .sum()
        };
        self.servers.iter().map(of_server).collect()
    }
}

impl Drop for Cluster {
    fn drop(&mut self) {
        for server in &mut self.servers {
            let _ = server.kill().and_then(|()| server.wait());
        }
    }
}

pub(crate) struct Client(System, BufReader<TcpStream>);

impl Client {
    pub(crate) fn connect(system: System, port: u16) -> io::Result<Client> {
        let stream = TcpStream::connect(("127.0.0.1", port))?;
        stream.set_nodelay(true)?;
        Ok(Client(system, BufReader::new(stream)))
    }

    /// Returns whether the server has done it.
    pub(crate) fn put(&mut self, key: &str, value: &str) -> io::Result<bool> {
        Ok(match self.0 {
            System::Redis => self.command(&format!("SET {key} {value}"))? == "+OK\r\n",
            System::Etcd => self
                .post(
                    "put",
                    key,
                    &format!(r#""value":"{}""#, BASE64_STANDARD.encode(value)),
                )?
                .contains("revision"),
        })
    }

    /// Whether this server by itself has a key.
    pub(crate) fn has(&mut self, key: &str) -> io::Result<bool> {
        Ok(match self.0 {
            System::Redis => self.command(&format!("EXISTS {key}"))? == ":1\r\n",
            System::Etcd => self
                .post("range", key, r#""serializable":true,"keys_only":true"#)?
                .contains("kvs"),
        })
    }

    fn line(&mut self) -> io::Result<String> {
        let mut line = String::new();
        match self.1.read_line(&mut line)? {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(line),
        }
    }

    fn command(&mut self, words: &str) -> io::Result<String> {
        self.1
            .get_mut()
            .write_all(format!("{words}\r\n").as_bytes())?;
        self.line()
    }

    fn post(&mut self, call: &str, key: &str, fields: &str) -> io::Result<String> {
        let body = format!(r#"{{"key":"{}",{fields}}}"#, BASE64_STANDARD.encode(key));
        let request = format!(
            "POST /v3/kv/{call} HTTP/1.1\r\nHost: etcd\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        self.1.get_mut().write_all(request.as_bytes())?;
        let mut length = None;
        loop {
            match self.line()?.trim_end() {
                "" => break,
                header => {
                    length = length.or(header
                        .strip_prefix("Content-Length: ")
                        .and_then(|it| it.parse().ok()))
                }
            }
        }
        let mut body = String::new();
        (&mut self.1)
            .take(length.ok_or(io::Error::other("a response has no length"))?)
            .read_to_string(&mut body)?;
        Ok(body)
    }
}
