//! A stand-in for another system: it records requests as they arrive, and responds as a test's function says.

use crate::harness::gateway::read_head;
use crate::harness::until;
use std::io::{BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

#[derive(Clone, Debug)]
pub struct Request {
    /// Method and target.
    pub line: String,
    headers: Vec<(String, String)>,
    pub body: String,
}

impl Request {
    pub fn header(&self, name: &str) -> &str {
        self.headers.iter().find(|(known, _)| known == name).map_or("", |(_, value)| value)
    }
}

/// Status and body; `None` closes the connection without a response.
pub type Response = Option<(u16, String)>;

/// Its threads end with the test's process.
pub struct System {
    pub url: String,
    requests: Arc<Mutex<Vec<Request>>>,
}

impl System {
    pub fn start(respond: impl Fn(&Request) -> Response + Send + Sync + 'static) -> System {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let system =
            System { url: format!("http://{}", listener.local_addr().unwrap()), requests: Arc::default() };
        let shared = Arc::new((Arc::clone(&system.requests), respond));
        std::thread::spawn(move || {
            for stream in listener.incoming().flatten() {
                let shared = Arc::clone(&shared);
                std::thread::spawn(move || serve(&stream, &shared.0, &shared.1));
            }
        });
        system
    }

    pub fn requests(&self) -> Vec<Request> {
        self.requests.lock().unwrap().clone()
    }

    /// The first request whose first line or body has this text.
    pub fn request_with(&self, text: &str) -> Request {
        until(text, || {
            self.requests()
                .into_iter()
                .find(|request| request.line.contains(text) || request.body.contains(text))
        })
    }
}

fn serve(
    mut stream: &TcpStream,
    log: &Mutex<Vec<Request>>,
    respond: &dyn Fn(&Request) -> Response,
) -> Option<()> {
    let mut reader = BufReader::new(stream);
    let (line, headers) = read_head(&mut reader)?;
    let mut request = Request { line: line.rsplit_once(' ')?.0.to_owned(), headers, body: String::new() };
    let length = request.header("content-length").parse().unwrap_or(0);
    reader.take(length).read_to_string(&mut request.body).ok()?;
    log.lock().unwrap().push(request.clone());
    let (status, body) = respond(&request)?;
    write!(stream, "HTTP/1.1 {status} X\r\ncontent-length: {}\r\nconnection: close\r\n\r\n{body}", body.len())
        .ok()
}
