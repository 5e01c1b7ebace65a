//! One connection to an SMSC: matches responses to requests, and answers the SMSC's own requests. Every queue is bounded.

use super::pdu::{self, Pdu};
use bytes::{Bytes, BytesMut};
use node_outbound::socket::Socket;
use parking_lot::Mutex;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::sync::{mpsc, oneshot};
use tokio::time::timeout;

/// Capacity of the write queue: the largest window, plus the responses to many more deliveries.
const OUTPUT_MAX: usize = 4_096;
const READ_BYTES: usize = 16 << 10;

/// The sending side of a connection.
pub struct Link {
    output: mpsc::Sender<Pdu>,
    /// The last sequence number, and the callers that await a response, by sequence number.
    calls: Mutex<(u32, HashMap<u32, oneshot::Sender<Pdu>>)>,
    timeout: Duration,
}

/// A request that got no response.
pub enum NoResponse {
    /// The SMSC has certainly not received it.
    NotSent,
    /// The SMSC may have received it.
    MaybeSent(&'static str),
}

impl Link {
    /// A link, and the future that moves its bytes and passes messages to `deliver`. That future returns why the connection ended;
    /// dropping it closes the connection.
    pub fn open(
        socket: Socket,
        timeout: Duration,
        deliver: impl Fn(&Arc<Link>, Pdu),
    ) -> (Arc<Link>, impl Future<Output = String>) {
        let (output, queue) = mpsc::channel(OUTPUT_MAX);
        let link = Arc::new(Link { output, calls: Mutex::default(), timeout });
        let driver = Arc::clone(&link);
        (link, async move {
            let (reader, writer) = tokio::io::split(socket);
            tokio::select! {
                reason = driver.read(reader, deliver) => reason,
                reason = driver.write(writer, queue) => reason,
            }
        })
    }

    /// Sends a request once, and waits for its response.
    pub async fn call(&self, command: u32, body: Bytes) -> Result<Pdu, NoResponse> {
        let (reply, response) = oneshot::channel();
        let sequence = {
            let (last, waiting) = &mut *self.calls.lock();
            *last = *last % 0x7FFF_FFFF + 1;
            let request = Pdu { command, status: pdu::OK, sequence: *last, body };
            self.output.try_send(request).map_err(|_| NoResponse::NotSent)?;
            waiting.insert(*last, reply);
            *last
        };
        let response = tokio::select! {
            biased;
            response = timeout(self.timeout, response) => {
                response.ok().and_then(Result::ok).ok_or("the SMSC did not respond in time")
            }
            () = self.output.closed() => Err("the connection ended before the SMSC responded"),
        };
        self.calls.lock().1.remove(&sequence);
        let is_response = |response: &Pdu| match response.command {
            pdu::GENERIC_NACK => response.status != pdu::OK,
            other => other == command | pdu::RESPONSE,
        };
        let response = Some(response.map_err(NoResponse::MaybeSent)?).filter(is_response);
        response.ok_or(NoResponse::MaybeSent("the SMSC responded to another kind of request"))
    }

    /// Responds to a request of the SMSC. If the response is lost, the SMSC repeats the request.
    pub fn respond(&self, request: &Pdu, status: u32) {
        let _ = self.output.try_send(request.response(status));
    }

    async fn read(
        self: &Arc<Self>,
        mut reader: impl AsyncReadExt + Unpin,
        deliver: impl Fn(&Arc<Link>, Pdu),
    ) -> String {
        let mut input = BytesMut::new();
        loop {
            let received = match Pdu::take(&mut input) {
                Err(reason) => return reason,
                Ok(Some(received)) => received,
                Ok(None) => {
                    input.reserve(READ_BYTES);
                    match reader.read_buf(&mut input).await {
                        Ok(0) => return "the SMSC closed the connection".to_owned(),
                        Ok(_) => continue,
                        Err(error) => return error.to_string(),
                    }
                }
            };
            match received.command {
                pdu::DELIVER_SM | pdu::DATA_SM => deliver(self, received),
                pdu::ENQUIRE_LINK | pdu::UNBIND => self.respond(&received, pdu::OK),
                pdu::ALERT_NOTIFICATION => {}
                command if command & pdu::RESPONSE == 0 => self.respond(&received, pdu::INVALID_COMMAND),
                _ => {
                    let is_unbound = received.status == pdu::NOT_BOUND;
                    self.calls.lock().1.remove(&received.sequence).map(|reply| reply.send(received));
                    if is_unbound {
                        return "the SMSC no longer knows the bind".to_owned();
                    }
                }
            }
        }
    }

    async fn write(&self, mut writer: impl AsyncWriteExt + Unpin, mut queue: mpsc::Receiver<Pdu>) -> String {
        let mut batch = Vec::new();
        let mut bytes = Vec::new();
        loop {
            queue.recv_many(&mut batch, OUTPUT_MAX).await;
            let is_last = batch.iter().any(|packet| packet.command == pdu::UNBIND | pdu::RESPONSE);
            bytes.clear();
            batch.drain(..).for_each(|packet| packet.write(&mut bytes));
            let write_batch = async {
                writer.write_all(&bytes).await?;
                writer.flush().await
            };
            match timeout(self.timeout, write_batch).await {
                Err(_) => return "the SMSC does not read".to_owned(),
                Ok(Err(error)) => return error.to_string(),
                Ok(Ok(())) if is_last => return "the SMSC ended the bind".to_owned(),
                Ok(Ok(())) => {}
            }
        }
    }
}
