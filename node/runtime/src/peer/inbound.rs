//! Inbound peer connections.
//!
//! A connection starts on the control thread, and moves to the data threads with its first call. So its plane needs no announcement,
//! and the single connection of an earlier release is served too.
//!
//! Reading never waits for replies. Calls over the limit are rejected individually; an undecodable frame closes the connection with a
//! reason.

use super::PeerContext;
use super::frame::{self, CallOutcome, Frame, RoutedCall};
use super::tls::{
    Socket, TLS_ONLY_LOCAL, TLS_ONLY_REMOTE, begins_with_tls, describe_error, move_to_current_runtime, plain,
};
use crate::call_error::CallError;
use actors::serving::error::TurnError;
use bytes::{Bytes, BytesMut};
use futures_util::future::OptionFuture;
use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt, StreamExt, TryFutureExt};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, TcpListener};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::net::TcpStream;
use tokio::sync::{Semaphore, mpsc, watch};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::codec::{Framed, LengthDelimitedCodec};
use tracing::{debug, warn};

/// Maximum inbound connections: two per node of a large cluster, doubled to allow for connections that are closing.
const CONNECTIONS_MAX: usize = 1_024;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);
/// A peer that is silent for this long is considered dead: nodes ping each other twice a second.
const READ_TIMEOUT: Duration = Duration::from_secs(10);
/// Upper bound on the timeout that a caller can request.
const CALL_TIMEOUT_MAX: Duration = Duration::from_secs(600);
/// Larger than any peer's first message, with or without TLS.
const HELLO_BYTES: usize = 4 << 10;
/// Minimum interval between warnings with the same reason. A rejected node reconnects twice a second.
const LOG_INTERVAL: Duration = Duration::from_secs(60);
/// Maximum entries in the log throttle.
const THROTTLE_ENTRIES_MAX: usize = 256;
/// The delay after a failed `accept`, such as when file descriptors run out.
const ACCEPT_RETRY_DELAY: Duration = Duration::from_millis(100);

/// Rate-limits warnings about closed connections, per source address and reason.
#[derive(Default)]
pub(super) struct LogThrottle(Mutex<HashMap<(IpAddr, String), Instant>>);

impl LogThrottle {
    fn should_log(&self, from: IpAddr, reason: &str) -> bool {
        let mut recent = self.0.lock();
        recent.retain(|_, logged_at| logged_at.elapsed() < LOG_INTERVAL);
        let key = (from, reason.to_owned());
        if recent.contains_key(&key) {
            return false;
        }
        if recent.len() < THROTTLE_ENTRIES_MAX {
            recent.insert(key, Instant::now());
        }
        true
    }
}

/// A framed connection.
pub(super) type Stream = Framed<Socket, LengthDelimitedCodec>;

/// Frames a connection with a four-byte length prefix.
pub(super) fn framed(socket: Socket, frame_bytes_max: usize) -> Stream {
    LengthDelimitedCodec::builder().max_frame_length(frame_bytes_max).new_framed(socket)
}

/// Runs the accept loop.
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
                    let open_count = context.connection_count.fetch_add(1, Ordering::AcqRel);
                    if open_count < CONNECTIONS_MAX {
                        match open_socket(&context, socket)
                            .and_then(|socket| serve_connection(&context, socket))
                            .await
                        {
                            Ok(()) => debug!(%from, "a node closed its connection"),
                            Err(reason) if context.log_throttle.should_log(from.ip(), &reason) => {
                                warn!(%from, reason = reason, "closed a connection");
                            }
                            Err(reason) => debug!(%from, reason = reason, "closed a connection"),
                        }
                    } else {
                        warn!(%from, "refused a connection: too many are open");
                    }
                    context.connection_count.fetch_sub(1, Ordering::AcqRel);
                });
            }
            Err(error) => {
                warn!(%error, "can't accept a connection");
                sleep(ACCEPT_RETRY_DELAY).await;
            }
        }
    }
}

/// Accepts in-process connections until the network is dropped.
pub(super) async fn accept_in_process(context: Arc<PeerContext>, mut connections: mpsc::Receiver<Socket>) {
    while let Some(socket) = connections.recv().await {
        let context = Arc::clone(&context);
        tokio::spawn(async move { serve_connection(&context, socket).await });
    }
}

/// Serves a connection until it closes. An error is this node's reason for closing it.
async fn serve_connection(context: &Arc<PeerContext>, socket: Socket) -> Result<(), String> {
    let mut stream = open_stream(context, socket).await?;
    // Notifications were lost while the other node had no connection.
    context.handler.get().inspect(|handler| handler.on_record_changed(None));

    match read_until_call(context, &mut stream).await {
        Ok(Some(first_call)) => {
            let served = context.data_threads.spawn(serve_data(Arc::clone(context), stream, first_call));
            served.await.map_err(|error| error.to_string())?
        }
        Ok(None) => {
            // The peer may already have closed the connection.
            let _ = timeout(HANDSHAKE_TIMEOUT, SinkExt::<Bytes>::close(&mut stream)).await;
            Ok(())
        }
        Err(reason) => {
            reject(&mut stream, &reason).await;
            Err(reason)
        }
    }
}

/// Serves the control plane. Returns the first call, or `None` when the connection is closed.
async fn read_until_call(context: &PeerContext, stream: &mut Stream) -> Result<Option<Frame>, String> {
    loop {
        match next_frame(stream).await? {
            Some(Frame::Ping) => {
                let sent = timeout(READ_TIMEOUT, stream.send(frame::encode(&Frame::Pong))).await;
                sent.map_err(|_| "the node did not read for too long")?.map_err(|error| error.to_string())?;
            }
            call @ (None | Some(Frame::Request { .. } | Frame::Relay { .. })) => return Ok(call),
            Some(message) => receive_message(context, message)?,
        }
    }
}

/// Serves the rest of a connection on the current runtime.
async fn serve_data(context: Arc<PeerContext>, mut stream: Stream, first_call: Frame) -> Result<(), String> {
    move_to_current_runtime(stream.get_mut()).map_err(|error| error.to_string())?;

    let (sink, incoming) = stream.split();
    let (responses, queue) = mpsc::channel::<Bytes>(context.limits.in_flight_max.max(1));
    // The task ends after writing the last response, which may be after the read side has closed.
    drop(tokio::spawn(write_responses(sink, queue)));
    let result = read_frames(&context, first_call, incoming, &responses).await;
    if let Err(reason) = &result {
        let _ = responses.try_send(frame::encode(&Frame::Refused(reason.clone())));
    }
    result
}

/// Configures the socket and negotiates TLS if it is enabled.
async fn open_socket(context: &PeerContext, socket: TcpStream) -> Result<Socket, String> {
    socket.set_nodelay(true).map_err(|error| error.to_string())?;
    timeout(HANDSHAKE_TIMEOUT, negotiate_tls(context, socket)).await.map_err(|_| hello_timeout_error())?
}

/// Frames the socket and performs the handshake.
async fn open_stream(context: &PeerContext, socket: Socket) -> Result<Stream, String> {
    let mut stream = framed(socket, context.limits.frame_bytes_max);
    let result = timeout(HANDSHAKE_TIMEOUT, perform_handshake(context, &mut stream)).await;
    if let Err(reason) = result.unwrap_or_else(|_| Err(hello_timeout_error())) {
        reject(&mut stream, &reason).await;
        return Err(reason);
    }
    Ok(stream)
}

/// Accepts a TLS or plaintext connection. Fails if only one side uses TLS.
async fn negotiate_tls(context: &PeerContext, socket: TcpStream) -> Result<Socket, String> {
    let (reason, reason_for_peer) = match (&context.tls, begins_with_tls(&socket).await?) {
        (None, false) => return Ok(plain(socket)),
        (Some(tls), true) => return tls.accept(socket).await,
        (Some(_), false) => (TLS_ONLY_LOCAL, TLS_ONLY_REMOTE),
        (None, true) => (TLS_ONLY_REMOTE, TLS_ONLY_LOCAL),
    };
    // Closing a socket with unread data can reset it, and the peer would lose our last frame.
    let _ = socket.try_read(&mut [0; HELLO_BYTES]);
    // Always reply in plaintext: a TLS client infers from it that we don't use TLS.
    reject(&mut framed(plain(socket), context.limits.frame_bytes_max), reason_for_peer).await;
    Err(reason.to_owned())
}

/// Writes responses until all senders are dropped or the peer disconnects.
async fn write_responses(mut sink: SplitSink<Stream, Bytes>, mut queue: mpsc::Receiver<Bytes>) {
    while let Some(bytes) = queue.recv().await {
        let mut result = sink.feed(bytes).await;
        while let Ok(bytes) = queue.try_recv() {
            result = result.and(sink.feed(bytes).await);
        }
        if result.is_err() || sink.flush().await.is_err() {
            return;
        }
    }
    // The peer may already have closed the connection.
    let _ = sink.close().await;
}

/// Reads frames until the connection closes, spawning a task per request.
async fn read_frames(
    context: &Arc<PeerContext>,
    first: Frame,
    mut incoming: SplitStream<Stream>,
    responses: &mpsc::Sender<Bytes>,
) -> Result<(), String> {
    let in_flight = Arc::new(Semaphore::new(context.limits.in_flight_max.max(1)));
    // Dropped when the connection ends, which is how the sender of relayed work gives up on a silent node.
    let (connection, _) = watch::channel(());
    let mut next = Some(first);
    while let Some(frame) = next {
        match frame {
            Frame::Request { id, timeout_ms, calls } => {
                let deadline = Instant::now() + Duration::from_millis(timeout_ms).min(CALL_TIMEOUT_MAX);
                let permit_count = u32::try_from(calls.len()).unwrap_or(u32::MAX);
                match Arc::clone(&in_flight).try_acquire_many_owned(permit_count) {
                    Ok(permit) => {
                        let context = Arc::clone(context);
                        let responses = responses.clone();
                        tokio::spawn(async move {
                            let response = serve_calls(&context, id, calls, deadline).await;
                            // Fails only if the peer has disconnected and no longer needs the response.
                            let _ = responses.send(response).await;
                            drop(permit);
                        });
                    }
                    Err(_) => {
                        let outcomes = vec![overloaded(); calls.len()];
                        // If the queue is full too, the call times out. The caller has the same in-flight limit, so this should not happen.
                        let _ =
                            responses.try_send(response_frame(id, outcomes, context.limits.frame_bytes_max));
                    }
                }
            }
            Frame::Relay { id, work } => {
                // The handler limits its own load and rejects excess work immediately.
                let result = context.handler.get().map(|handler| handler.serve_relayed(work));
                let responses = responses.clone();
                let bytes_max = context.limits.frame_bytes_max;
                let mut connection = connection.subscribe();
                tokio::spawn(async move {
                    let result = tokio::select! {
                        result = OptionFuture::from(result) => result.flatten(),
                        _ = connection.changed() => return,
                    };
                    let outcome = result.map_or_else(overloaded, CallOutcome::Relayed);
                    let _ = responses.send(response_frame(id, vec![outcome], bytes_max)).await;
                });
            }
            Frame::Ping => {
                // If the queue is full, the queued responses prove liveness instead.
                let _ = responses.try_send(frame::encode(&Frame::Pong));
            }
            message => receive_message(context, message)?,
        }
        next = next_frame(&mut incoming).await?;
    }
    Ok(())
}

/// `None` when the connection is closed.
async fn next_frame(
    incoming: &mut (impl futures_util::Stream<Item = io::Result<BytesMut>> + Unpin),
) -> Result<Option<Frame>, String> {
    let bytes =
        timeout(READ_TIMEOUT, incoming.next()).await.map_err(|_| "the node was silent for too long")?;
    let Some(bytes) = bytes.transpose().map_err(|error| error.to_string())? else { return Ok(None) };
    frame::decode(&bytes).map(Some).map_err(|error| error.to_string())
}

/// Passes on a frame that has no response.
fn receive_message(context: &PeerContext, frame: Frame) -> Result<(), String> {
    match (frame, context.handler.get()) {
        (Frame::Cluster(message), Some(handler)) => handler.receive_cluster_message(message),
        (Frame::RecordChanged(key), Some(handler)) => handler.on_record_changed(Some(&key)),
        (Frame::Cluster(_) | Frame::RecordChanged(_), None) => {}
        _ => return Err("the node sent an unexpected frame".to_owned()),
    }
    Ok(())
}

async fn serve_calls(context: &PeerContext, id: u64, calls: Vec<RoutedCall>, deadline: Instant) -> Bytes {
    let outcomes = match context.handler.get() {
        Some(handler) => handler.serve_calls(calls, deadline).await,
        None => vec![CallOutcome::Failed { error: CallError::NoPlaybook, hint: None }; calls.len()],
    };
    response_frame(id, outcomes, context.limits.frame_bytes_max)
}

async fn perform_handshake(context: &PeerContext, stream: &mut Stream) -> Result<(), String> {
    let first = stream
        .next()
        .await
        .ok_or("the node closed the connection before its hello")?
        .map_err(|error| describe_error(&error))?;
    let Frame::Hello(hello) = frame::decode(&first).map_err(|error| error.to_string())? else {
        return Err("the node did not begin with a hello".to_owned());
    };
    let result = context.handshake.check(&hello);
    if result.is_ok() || hello.protocol != frame::PROTOCOL {
        // Send our protocol version, so that the other node's operator can diagnose the mismatch.
        let hello = frame::encode(&Frame::Hello(context.handshake.hello()));
        stream.send(hello).await.map_err(|error| error.to_string())?;
    }
    result
}

async fn reject(stream: &mut Stream, reason: &str) {
    let send = stream.send(frame::encode(&Frame::Refused(reason.to_owned())));
    // Best effort: the peer may not be reading.
    let _ = timeout(HANDSHAKE_TIMEOUT, send).await;
    let _ = timeout(HANDSHAKE_TIMEOUT, SinkExt::<Bytes>::close(stream)).await;
}

fn response_frame(id: u64, outcomes: Vec<CallOutcome>, bytes_max: usize) -> Bytes {
    let count = outcomes.len();
    let bytes = frame::encode(&Frame::Response { id, outcomes });
    if bytes.len() <= bytes_max {
        return bytes;
    }
    let detail = format!("the response takes {} bytes, too many for a frame between nodes", bytes.len());
    let outcome = CallOutcome::Failed { error: TurnError::MaybeApplied(detail).into(), hint: None };
    frame::encode(&Frame::Response { id, outcomes: vec![outcome; count] })
}

fn hello_timeout_error() -> String {
    "the node sent no hello in time".to_owned()
}

fn overloaded() -> CallOutcome {
    let error = TurnError::Overloaded { queue: "calls of this peer", retry_after_ms: 1_000 };
    CallOutcome::Failed { error: error.into(), hint: None }
}
