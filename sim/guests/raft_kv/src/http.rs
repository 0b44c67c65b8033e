//! HTTP for clients: `GET /KEY`, and `PUT /KEY` with the value as its body.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::sync::Arc;

use crate::Server;

pub(crate) const PORT: u16 = 8080;

/// The way back to a client, and the path that it has asked for.
pub(crate) struct Reply(Arc<TcpStream>, String);

impl Reply {
    pub(crate) fn send(self, status: &str, body: &str) {
        let response = format!(
            "HTTP/1.1 {status}\r\nContent-Length: {}\r\n\r\n{body}",
            body.len()
        );
        // A client that has gone needs no answer.
        let _ = (&*self.0).write_all(response.as_bytes());
    }

    pub(crate) fn refuse(self, leader: Option<&str>) {
        let status = match leader {
            Some(leader) => format!(
                "307 Temporary Redirect\r\nLocation: http://{leader}:{PORT}{}",
                self.1
            ),
            None => "503 Service Unavailable".to_owned(),
        };
        self.send(&status, "");
    }
}

/// Serves one connection. Whichever thread completes a request writes its response.
pub(crate) fn serve(server: &Server, stream: TcpStream) -> io::Result<()> {
    let stream = Arc::new(stream);
    let mut reader = BufReader::new(&*stream);
    loop {
        let lines = reader.by_ref().lines().map_while(Result::ok);
        let head = Vec::from_iter(lines.take_while(|it| !it.is_empty()));
        let length = |line: &String| {
            line.to_lowercase()
                .strip_prefix("content-length: ")?
                .parse()
                .ok()
        };
        let mut body = vec![0; head.iter().find_map(length).unwrap_or(0)];
        reader.read_exact(&mut body)?;
        let [method, path, _] =
            Vec::from_iter(head.iter().take(1).flat_map(|it| it.split(' ')))[..]
        else {
            return Ok(());
        };
        let value = (method == "PUT").then(|| String::from_utf8_lossy(&body).into_owned());
        server.with(|raft| {
            raft.request(
                path.to_owned(),
                value,
                Reply(stream.clone(), path.to_owned()),
            )
        });
    }
}
