//! One connection to a relay: the greeting, TLS, authentication, and commands with their replies. The caller bounds the time.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use node_outbound::socket::{Connector, Socket};
use playbook::protocols::{Smtp, SmtpTls};
use std::fmt;
use std::io::{self, ErrorKind};
use tokio::io::{AsyncBufRead, AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::time::Instant;

/// Many times the longest reply to `EHLO`.
const REPLY_BYTES_MAX: u64 = 16 << 10;

/// A connection on which the next command may be `MAIL`.
pub struct Session {
    socket: BufReader<Socket>,
    /// The reply to `EHLO`, in upper case.
    extensions: String,
}

/// A relay's reply to a command.
#[derive(Debug, PartialEq, Eq)]
pub struct Reply {
    pub code: u16,
    /// Its lines, without their codes.
    pub text: String,
}

impl Session {
    /// Connects, and signs in if there is a password.
    pub async fn open(
        connector: &Connector,
        smtp: &Smtp,
        password: Option<&[u8]>,
        deadline: Instant,
    ) -> io::Result<Session> {
        let mut socket = connector.connect(&smtp.host, smtp.port, deadline).await?;
        if smtp.tls == SmtpTls::Implicit {
            socket = connector.secure(socket, &smtp.host).await?;
        }
        let mut session = Session { socket: BufReader::new(socket), extensions: String::new() };
        Reply::read(&mut session.socket).await?.require(2, "the connection")?;
        session.greet(smtp).await?;
        if smtp.tls == SmtpTls::StartTls {
            if session.extension("STARTTLS").is_none() {
                return Err(io::Error::other("it does not offer STARTTLS; check port and tls"));
            }
            session.command("STARTTLS").await?.require(2, "STARTTLS")?;
            // Discard any plaintext that was buffered before the handshake.
            session.socket = BufReader::new(connector.secure(session.socket.into_inner(), &smtp.host).await?);
            session.greet(smtp).await?;
        }
        if let Some(password) = password {
            session.authenticate(smtp.user.as_bytes(), password).await?;
        }
        Ok(session)
    }

    /// Sends a line, and reads the reply.
    pub async fn command(&mut self, line: &str) -> io::Result<Reply> {
        self.socket.write_all(format!("{line}\r\n").as_bytes()).await?;
        self.socket.flush().await?;
        Reply::read(&mut self.socket).await
    }

    /// The parameters of an extension that the relay offers.
    pub fn extension(&self, name: &str) -> Option<&str> {
        self.extensions.lines().skip(1).find_map(|line| line.strip_prefix(name))
    }

    async fn greet(&mut self, smtp: &Smtp) -> io::Result<()> {
        let reply = self.command(&format!("EHLO {}", smtp.from.domain())).await?.require(2, "EHLO")?;
        self.extensions = reply.text.to_ascii_uppercase();
        Ok(())
    }

    async fn authenticate(&mut self, user: &[u8], password: &[u8]) -> io::Result<()> {
        let mechanisms = self.extension("AUTH").unwrap_or_default();
        let reply = if mechanisms.contains("PLAIN") {
            self.command(&format!("AUTH PLAIN {}", STANDARD.encode([&[], user, password].join(&0)))).await?
        } else if mechanisms.contains("LOGIN") {
            self.command("AUTH LOGIN").await?.require(3, "AUTH")?;
            self.command(&STANDARD.encode(user)).await?.require(3, "the user")?;
            self.command(&STANDARD.encode(password)).await?
        } else {
            return Err(io::Error::other(
                "it offers neither AUTH PLAIN nor LOGIN; check tls, or remove the secret",
            ));
        };
        // The reply's text is left out: it may repeat the command.
        let text = "check user and the channel's secret".to_owned();
        Reply { text, ..reply }.require(2, "the password").map(drop)
    }
}

impl Reply {
    /// Reads one reply, which may span several lines.
    pub async fn read(input: impl AsyncBufRead + Unpin) -> io::Result<Reply> {
        let mut input = input.take(REPLY_BYTES_MAX);
        let mut lines = Vec::new();
        loop {
            let mut bytes = Vec::new();
            if input.read_until(b'\n', &mut bytes).await? == 0 && input.limit() > 0 {
                return Err(io::Error::new(ErrorKind::UnexpectedEof, "it closed the connection"));
            }
            let line = String::from_utf8_lossy(&bytes);
            let code =
                line.get(..3).and_then(|code| code.parse().ok()).filter(|code| (200..600).contains(code));
            let Some(code) = code.filter(|_| line.ends_with('\n')) else {
                return Err(io::Error::other("its reply is not SMTP, or too long; check host, port and tls"));
            };
            lines.push(line.get(4..).unwrap_or_default().trim().replace(char::is_control, " "));
            if !line[3..].starts_with('-') {
                return Ok(Reply { code, text: lines.join("\n") });
            }
        }
    }

    /// An error unless the code begins with `class`.
    pub fn require(self, class: u16, subject: &str) -> io::Result<Reply> {
        if self.code / 100 == class {
            Ok(self)
        } else {
            Err(io::Error::other(format!("it refused {subject}: {self}")))
        }
    }
}

impl fmt::Display for Reply {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {:.200}", self.code, self.text.replace('\n', " "))
    }
}
