//! A static file server that stands in for a third-party site. It runs until the test process exits.

use super::gateway::read_head;
use std::fs;
use std::io::{BufReader, Write};
use std::net::{TcpListener, TcpStream};
use std::path::Path;
use std::thread::spawn;

/// Starts the server and returns its base URL.
pub fn serve_files(dir: &Path) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").expect("a port");
    let address = listener.local_addr().expect("an address");
    let dir = dir.to_owned();
    spawn(move || {
        for connection in listener.incoming().flatten() {
            let dir = dir.clone();
            spawn(move || handle_request(&connection, &dir));
        }
    });
    format!("http://{address}")
}

fn handle_request(mut connection: &TcpStream, dir: &Path) -> Option<()> {
    let (line, _) = read_head(&mut BufReader::new(connection))?;
    let name = line.split(' ').nth(1)?.rsplit('/').next()?;
    let (status, body) = fs::read(dir.join(name)).map_or((404, Vec::new()), |body| (200, body));
    let head = format!("HTTP/1.1 {status} So\r\ncontent-length: {}\r\nconnection: close\r\n\r\n", body.len());
    connection.write_all(&[head.into_bytes(), body].concat()).ok()
}
