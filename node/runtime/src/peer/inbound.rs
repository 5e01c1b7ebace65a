//! Inbound peer connections.
//!
//! Reading never waits for replies, so a lease renewal is not blocked by a slow customer. Calls over the limit are rejected
//! individually; an undecodable frame closes the connection with a reason.

use super::PeerContext;
use super::frame::{self, CallOutcome, Frame, RoutedCall};
use super::tls::{ONLY_HERE, ONLY_THERE, Socket, begins_with_tls, explain, plain};
use crate::call_error::CallError;
use actors::serving::error::TurnError;
use bytes::Bytes;
use futures_util::future::OptionFuture;
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt, TryFutureExt};
use parking_lot::Mutex;
use playbook::base::version::ClusterVersion;
use std::collections::HashMap;
use std::net::{IpAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, mpsc};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::codec::{Framed, LengthDelimitedCodec};
use tracing::{debug, warn};

/// Connections of others at most: one for each node of a large cluster, and as many again that are about to
/// end.
const CONNECTIONS_MAX: usize = 512;
/// How long a handshake may take.
const HANDSHAKE_MAX: Duration = Duration::from_secs(2);
/// A node that is silent for this long is gone: nodes ping each other twice a second.
const SILENCE_MAX: Duration = Duration::from_secs(10);
/// Calls may wait this long at most, whatever they say.
const PATIENCE_MAX: Duration = Duration::from_secs(600);
/// More than the first words of any node take, with TLS or without.
const HELLO_BYTES: usize = 4 << 10;
/// A node that is refused comes back twice a second: the same reason is logged this often.
const COMPLAIN_EVERY: Duration = Duration::from_secs(60);
/// Reasons remembered for that at most.
const COMPLAINTS_MAX: usize = 256;
/// When there are no sockets left, accepting waits a moment.
const ACCEPT_AGAIN: Duration = Duration::from_millis(100);

/// Why connections were closed lately, by where they came from.
#[derive(Default)]
pub(super) struct Complaints(Mutex<HashMap<(IpAddr, String), Instant>>);

impl Complaints {
    fn is_news(&self, from: IpAddr, why: &str) -> bool {
        let mut known = self.0.lock();
        known.retain(|_, logged_at| logged_at.elapsed() < COMPLAIN_EVERY);
        let complaint = (from, why.to_owned());
        if known.contains_key(&complaint) {
            return false;
        }
        if known.len() < COMPLAINTS_MAX {
            known.insert(complaint, Instant::now());
        }
        true
    }
}

/// A connection cut into frames.
pub(super) type Stream = Framed<Socket, LengthDelimitedCodec>;

/// Cuts a connection into frames: four bytes of length, then so many bytes.
pub(super) fn framed(socket: Socket, frame_bytes_max: usize) -> Stream {
    LengthDelimitedCodec::builder().max_frame_length(frame_bytes_max).new_framed(socket)
}

/// Accepts connections for ever.
pub(super) async fn accept(context: Arc<PeerContext>, listener: TcpListener) {
    let listener = match tokio::net::TcpListener::from_std(listener) {
        Ok(listener) => listener,
        Err(error) => return warn!(%error, "can't listen for other nodes"),
    };
    loop {
        match listener.accept().await {
            Ok((socket, from)) => {
                let context = Arc::clone(&context);
                tokio::spawn(async move {
                    let before = context.connection_count.fetch_add(1, Ordering::AcqRel);
                    if before < CONNECTIONS_MAX {
                        match open_socket(&context, socket)
                            .and_then(|it| serve_connection(&context, it))
                            .await
                        {
                            Ok(()) => debug!(%from, "a node closed its connection"),
                            Err(why) if context.complaints.is_news(from.ip(), &why) => {
                                warn!(%from, reason = why, "closed a connection");
                            }
                            Err(why) => debug!(%from, reason = why, "closed a connection"),
                        }
                    } else {
                        warn!(%from, "refused a connection: too many are open");
                    }
                    context.connection_count.fetch_sub(1, Ordering::AcqRel);
                });
            }
            Err(error) => {
                warn!(%error, "can't accept a connection");
                sleep(ACCEPT_AGAIN).await;
            }
        }
    }
}

/// Accepts connections of the same process until the network is gone.
pub(super) async fn accept_in_process(context: Arc<PeerContext>, mut connections: mpsc::Receiver<Socket>) {
    while let Some(socket) = connections.recv().await {
        let context = Arc::clone(&context);
        tokio::spawn(async move { serve_connection(&context, socket).await });
    }
}

/// Serves one connection to its end; an error says why this node closed it.
async fn serve_connection(context: &Arc<PeerContext>, socket: Socket) -> Result<(), String> {
    let stream = open_stream(context, socket).await?;
    let (out, incoming) = stream.split();
    let (answers, queue) = mpsc::channel::<Bytes>(context.bounds.in_flight_max.max(1));
    // Ends when the last answer is written, which may be after the connection was read to its end.
    drop(tokio::spawn(write_answers(out, queue)));
    let ended = read_frames(context, incoming, &answers).await;
    if let Err(why) = &ended {
        let _ = answers.try_send(frame::encode(&Frame::Refused(why.clone())));
    }
    ended
}

/// Encrypts the connection if need be.
async fn open_socket(context: &PeerContext, socket: TcpStream) -> Result<Socket, String> {
    socket.set_nodelay(true).map_err(|error| error.to_string())?;
    timeout(HANDSHAKE_MAX, secure(context, socket)).await.map_err(|_| no_hello_in_time())?
}

/// Shakes hands.
async fn open_stream(context: &PeerContext, socket: Socket) -> Result<Stream, String> {
    let mut stream = framed(socket, context.bounds.frame_bytes_max);
    let checked = timeout(HANDSHAKE_MAX, shake_hands(context, &mut stream)).await;
    if let Err(why) = checked.unwrap_or_else(|_| Err(no_hello_in_time())) {
        refuse(&mut stream, &why).await;
        return Err(why);
    }
    Ok(stream)
}

/// As both sides want it; refused where only one of them speaks TLS.
async fn secure(context: &PeerContext, socket: TcpStream) -> Result<Socket, String> {
    let (why, told) = match (&context.tls, begins_with_tls(&socket).await?) {
        (None, false) => return Ok(plain(socket)),
        (Some(tls), true) => return tls.accept(socket).await,
        (Some(_), false) => (ONLY_HERE, ONLY_THERE),
        (None, true) => (ONLY_THERE, ONLY_HERE),
    };
    // What is left unread when a connection is closed can cost the other side our last words.
    let _ = socket.try_read(&mut [0; HELLO_BYTES]);
    // Always reply in plaintext: a TLS client infers from it that we don't use TLS.
    refuse(&mut framed(plain(socket), context.bounds.frame_bytes_max), told).await;
    Err(why.to_owned())
}

/// Writes answers until nobody makes any more, or the other node is gone.
async fn write_answers(mut out: SplitSink<Stream, Bytes>, mut queue: mpsc::Receiver<Bytes>) {
    while let Some(bytes) = queue.recv().await {
        let mut written = out.feed(bytes).await;
        while let Ok(bytes) = queue.try_recv() {
            written = written.and(out.feed(bytes).await);
        }
        if written.is_err() || out.flush().await.is_err() {
            return;
        }
    }
    // The other node may have closed the connection before.
    let _ = out.close().await;
}

/// Reads frames to the end of the connection. Calls are served by tasks of their own.
async fn read_frames(
    context: &Arc<PeerContext>,
    mut incoming: SplitStream<Stream>,
    answers: &mpsc::Sender<Bytes>,
) -> Result<(), String> {
    let in_flight = Arc::new(Semaphore::new(context.bounds.in_flight_max.max(1)));
    // Notifications were lost while the other node had no connection.
    context.handler.get().inspect(|handler| handler.record_changed(None));
    loop {
        let bytes = match timeout(SILENCE_MAX, incoming.next()).await {
            Err(_) => return Err("the node was silent for too long".to_owned()),
            Ok(None) => return Ok(()),
            Ok(Some(Err(error))) => return Err(error.to_string()),
            Ok(Some(Ok(bytes))) => bytes,
        };
        match frame::decode(&bytes).map_err(|error| error.to_string())? {
            Frame::Ask { id, left_ms, calls } => {
                let deadline = Instant::now() + Duration::from_millis(left_ms).min(PATIENCE_MAX);
                let places = u32::try_from(calls.len()).unwrap_or(u32::MAX);
                match Arc::clone(&in_flight).try_acquire_many_owned(places) {
                    Ok(permit) => {
                        let (context, answers) = (Arc::clone(context), answers.clone());
                        tokio::spawn(async move {
                            let answer = serve_calls(&context, id, calls, deadline).await;
                            // The other node may have closed the connection: it does not wait for the answer.
                            let _ = answers.send(answer).await;
                            drop(permit);
                        });
                    }
                    Err(_) => {
                        let refused = vec![overloaded(); calls.len()];
                        // When the queue is full as well, the caller's deadline ends the call. The caller's
                        // own bound is as large as ours, so it never comes to this.
                        let _ = answers.try_send(answer_frame(id, refused, context.bounds.frame_bytes_max));
                    }
                }
            }
            Frame::Relay { id, work } => {
                // The handler bounds what it takes, and refuses the rest at once.
                let result = context.handler.get().map(|handler| handler.serve_relayed(work));
                let (answers, bytes_max) = (answers.clone(), context.bounds.frame_bytes_max);
                tokio::spawn(async move {
                    let result = OptionFuture::from(result).await.flatten();
                    let outcome = result.map_or_else(overloaded, CallOutcome::Relayed);
                    let _ = answers.send(answer_frame(id, vec![outcome], bytes_max)).await;
                });
            }
            Frame::Cluster(message) => {
                if let Some(handler) = context.handler.get() {
                    handler.receive_cluster_message(message);
                }
            }
            Frame::RecordChanged(key) => {
                if let Some(handler) = context.handler.get() {
                    handler.record_changed(Some(&key));
                }
            }
            Frame::TestRelease if ClusterVersion::TEST.is_supported() => {
                warn!("a peer runs the test release");
            }
            Frame::Ping => {
                // A queue full of answers says as much as a pong.
                let _ = answers.try_send(frame::encode(&Frame::Pong));
            }
            _ => return Err("the node sent an unexpected frame".to_owned()),
        }
    }
}

async fn serve_calls(context: &PeerContext, id: u64, calls: Vec<RoutedCall>, deadline: Instant) -> Bytes {
    let outcomes = match context.handler.get() {
        Some(handler) => handler.serve_calls(calls, deadline).await,
        None => vec![CallOutcome::Failed { error: CallError::NoPlaybook, hint: None }; calls.len()],
    };
    answer_frame(id, outcomes, context.bounds.frame_bytes_max)
}

async fn shake_hands(context: &PeerContext, stream: &mut Stream) -> Result<(), String> {
    let first = stream
        .next()
        .await
        .ok_or("the node closed the connection before its hello")?
        .map_err(|error| explain(&error))?;
    let Frame::Hello(hello) = frame::decode(&first).map_err(|error| error.to_string())? else {
        return Err("the node did not begin with a hello".to_owned());
    };
    let checked = context.handshake.check(&hello);
    if checked.is_ok() || hello.protocol != frame::PROTOCOL {
        // Send our protocol version, so that the other node's operator can diagnose the mismatch.
        let hello = frame::encode(&Frame::Hello(context.handshake.hello()));
        stream.send(hello).await.map_err(|error| error.to_string())?;
    }
    checked
}

async fn refuse(stream: &mut Stream, why: &str) {
    let refused = stream.send(frame::encode(&Frame::Refused(why.to_owned())));
    // Best effort: the peer may not be reading.
    let _ = timeout(HANDSHAKE_MAX, refused).await;
    let _ = timeout(HANDSHAKE_MAX, SinkExt::<Bytes>::close(stream)).await;
}

fn answer_frame(id: u64, outcomes: Vec<CallOutcome>, bytes_max: usize) -> Bytes {
    let count = outcomes.len();
    let bytes = frame::encode(&Frame::Answer { id, outcomes });
    if bytes.len() <= bytes_max {
        return bytes;
    }
    let detail = format!("the response takes {} bytes, too many for a frame between nodes", bytes.len());
    let outcome = CallOutcome::Failed { error: TurnError::MaybeApplied(detail).into(), hint: None };
    frame::encode(&Frame::Answer { id, outcomes: vec![outcome; count] })
}

fn no_hello_in_time() -> String {
    "the node sent no hello in time".to_owned()
}

fn overloaded() -> CallOutcome {
    let error = TurnError::Overloaded { queue: "calls of this peer", retry_after_ms: 1_000 };
    CallOutcome::Failed { error: error.into(), hint: None }
}
