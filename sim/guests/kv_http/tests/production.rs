//! The service on real sockets of the loopback interface.

use std::io::{self, BufRead, BufReader, Read, Write};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Child, Command, Stdio};

/// A running server, which ends with its value.
struct Server {
    process: Child,
    address: String,
}

impl Server {
    fn start(command: &str, folder: &Path, backups: &[&Server]) -> io::Result<Server> {
        let process = Command::new(env!("CARGO_BIN_EXE_kv_http"))
            .args([command, "127.0.0.1:0"])
            .arg(folder)
            .args(backups.iter().map(|backup| &backup.address))
            .stdout(Stdio::piped())
            .spawn()?;
        let mut server = Server {
            process,
            address: String::new(),
        };
        let output = server.process.stdout.take();
        let mut line = String::new();
        BufReader::new(output.ok_or(io::ErrorKind::BrokenPipe)?).read_line(&mut line)?;
        let address = line.trim_end().strip_prefix("listens on ");
        server.address = address.ok_or(io::ErrorKind::InvalidData)?.into();
        Ok(server)
    }

    /// Calls the server with the service's own client; returns what that prints.
    fn call(&self, words: &str) -> io::Result<String> {
        let mut command = Command::new(env!("CARGO_BIN_EXE_kv_http"));
        command.args(["call", &self.address]).args(words.split(' '));
        let output = command.output()?;
        let printed = [output.stdout, output.stderr].concat();
        Ok(String::from_utf8_lossy(&printed).into_owned())
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Starts a primary with two backups.
fn start_all(folder: &Path) -> io::Result<[Server; 3]> {
    let second = Server::start("backup", &folder.join("b"), &[])?;
    let third = Server::start("backup", &folder.join("c"), &[])?;
    let primary = Server::start("serve", &folder.join("a"), &[&second, &third])?;
    Ok([primary, second, third])
}

#[test]
fn write_survives_restart_of_all_servers() {
    let folder = tempfile::tempdir().unwrap();
    let servers = start_all(folder.path()).unwrap();
    let written = servers[0].call("put greeting hello").unwrap();
    assert_eq!(written, "written at revision 1\n");
    drop(servers);
    let servers = start_all(folder.path()).unwrap();
    let read = servers[0].call("get greeting").unwrap();
    assert_eq!(read, "hello, from revision 1\n");
    let mismatch = servers[0].call("cas greeting =bye hi").unwrap();
    assert_eq!(mismatch, "hello, from revision 1\n");
}

#[test]
fn server_speaks_plain_http() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::start("serve", folder.path(), &[]).unwrap();
    let mut stream = TcpStream::connect(&server.address).unwrap();
    let request = "PUT /keys/a HTTP/1.1\r\nhost: test\r\nconnection: close\r\n\
                   content-length: 9\r\n\r\ntwo words";
    stream.write_all(request.as_bytes()).unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    assert!(
        response.starts_with("HTTP/1.1 400 Bad Request\r\n"),
        "{response}"
    );
}

#[test]
fn backup_refuses_clients() {
    let folder = tempfile::tempdir().unwrap();
    let backup = Server::start("backup", folder.path(), &[]).unwrap();
    assert_eq!(
        backup.call("put a 1").unwrap(),
        "this is a backup: call the primary\n"
    );
}

#[test]
fn unusual_characters_change_no_other_value() {
    let folder = tempfile::tempdir().unwrap();
    // The last line is cut inside a character.
    std::fs::write(folder.path().join("log"), b"put a 1\nput a \xc3").unwrap();
    let server = Server::start("serve", folder.path(), &[]).unwrap();
    assert!(server.call("put a?x 2").unwrap().contains("cannot contain"));
    assert_eq!(server.call("cas a =é 3").unwrap(), "1, from revision 1\n");
}
