//! One bind of an account on the node that holds it: connecting, keep-alive, reconnecting, the window, and graceful shutdown.

use super::incoming::Incoming;
use super::link::{Link, NoResponse};
use super::pacer::Pacer;
use super::pdu::{self, describe};
use crate::metrics;
use bytes::Bytes;
use engine::sending::dispatch_report::DispatchResult;
use futures_util::FutureExt;
use futures_util::future::OptionFuture;
use node_delivery::kinds::{FailureCause, SendOutcome};
use node_outbound::socket::{Connector, Socket};
use node_outbound::transport::Transport;
use node_web::Core;
use playbook::Name;
use playbook::protocols::SmppAccount;
use std::fmt;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, Notify, Semaphore, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tracing::{info, warn};

/// The initial and maximum delay before rebinding. SMSCs lock accounts that try too often.
const RECONNECT_BACKOFF: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(16));
/// How long a closing bind waits for the texts in flight, and then for the response to its `unbind`.
const CLOSE_TIMEOUTS: (Duration, Duration) = (Duration::from_secs(2), Duration::from_millis(500));

/// Why a session failed after its connection was established.
pub enum SessionError {
    /// The SMSC responded to the bind with this error status.
    BindRefused(u32),
    /// A bind or keep-alive request got no response, for this reason.
    NoResponse(&'static str),
}

impl fmt::Display for SessionError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            SessionError::BindRefused(status) => {
                write!(f, "the SMSC refused the bind with {}", describe(*status))
            }
            SessionError::NoResponse(reason) => f.write_str(reason),
        }
    }
}

/// The settings of a bind. It is restarted when any of them changes.
#[derive(Clone, Debug, PartialEq)]
pub struct BindSettings {
    pub key: String,
    /// The first of the account's channels: its secret is the password.
    pub channel: Name,
    pub account: SmppAccount,
    pub window: usize,
    /// This bind's share of the account's rate.
    pub rate: Option<u32>,
    pub timeout: Duration,
}

/// The state of a bind's connection.
#[derive(Clone)]
pub enum State {
    /// The first connection attempt is still in progress.
    Connecting,
    Bound(Arc<Link>),
    /// Disconnected, with the reason.
    Down(String),
}

pub struct Bind {
    pub settings: BindSettings,
    /// The state of the connection that submits texts.
    pub state: watch::Sender<State>,
    /// The state of the receiver connection, with `bind: separate`.
    receiver: watch::Sender<State>,
    /// A text has one part in flight at a time, and holds one permit from its first part to its last.
    pub window: Semaphore,
    pub pacer: Pacer,
    /// Lets only one new text wait at the pacer, so that partly submitted texts finish quickly.
    new_text_gate: Mutex<()>,
    /// Triggers an immediate `enquire_link`.
    probe_now: Notify,
    is_closing: AtomicBool,
}

impl Bind {
    pub fn new(settings: BindSettings) -> Bind {
        Bind {
            state: watch::Sender::new(State::Connecting),
            receiver: watch::Sender::new(State::Connecting),
            window: Semaphore::new(settings.window),
            pacer: Pacer::new(settings.rate),
            new_text_gate: Mutex::default(),
            probe_now: Notify::new(),
            is_closing: AtomicBool::new(false),
            settings,
        }
    }

    /// Submits the parts of a text in order, unless the first can't be sent by `start_deadline`. Returns the result and the ids of the
    /// parts that the SMSC accepted. Only a part that the SMSC has rejected is resubmitted.
    pub async fn submit(
        &self,
        parts: &[Bytes],
        permanent_statuses: &[u32],
        start_deadline: Instant,
    ) -> (SendOutcome, Vec<String>) {
        let mut ids = Vec::new();
        let Ok(Ok(_permit)) = timeout_at(start_deadline, self.window.acquire()).await else {
            return (SendOutcome::not_sent("the SMSC is too slow: the bind's window stayed full"), ids);
        };
        for part in parts {
            let is_first = ids.is_empty();
            let deadline = if is_first { start_deadline } else { Instant::now() + self.settings.timeout };
            match self
                .submit_part(part, permanent_statuses, is_first.then_some(&self.new_text_gate), deadline)
                .await
            {
                Ok(id) => ids.push(id),
                Err(SendOutcome {
                    result: DispatchResult::NotSent { reason, .. } | DispatchResult::Refused { reason },
                    cause,
                    ..
                }) if !is_first => {
                    let reason =
                        format!("only {} of {} parts were submitted: {reason}", ids.len(), parts.len());
                    return (SendOutcome { cause, ..SendOutcome::maybe_sent(reason) }, ids);
                }
                Err(failure) => return (failure, ids),
            }
        }
        (DispatchResult::Sent.into(), ids)
    }

    async fn submit_part(
        &self,
        body: &Bytes,
        permanent_statuses: &[u32],
        new_text_gate: Option<&Mutex<()>>,
        deadline: Instant,
    ) -> Result<String, SendOutcome> {
        let mut reason = "timed out waiting for the channel's rate limit".to_owned();
        loop {
            let admission = async {
                let _gate = OptionFuture::from(new_text_gate.map(Mutex::lock)).await;
                self.pacer.admit().await
            };
            let _admitted =
                timeout_at(deadline, admission).await.map_err(|_| SendOutcome::not_sent(&reason))?;
            let is_closing = new_text_gate.is_some() && self.is_closing();
            let link = match &*self.state.borrow() {
                State::Bound(link) if !is_closing => Arc::clone(link),
                State::Down(reason) => return Err(SendOutcome::not_sent(reason)),
                _ => return Err(SendOutcome::not_sent("the bind is moving to another node")),
            };
            let mut response = match link.call(pdu::SUBMIT_SM, body.clone()).await {
                Ok(response) => response,
                Err(NoResponse::NotSent) => {
                    return Err(SendOutcome::not_sent("the connection to the SMSC has ended"));
                }
                Err(NoResponse::MaybeSent(reason)) => {
                    self.probe_now.notify_waiters();
                    return Err(SendOutcome::maybe_sent(reason));
                }
            };
            if response.status == pdu::OK {
                metrics::count_smpp("part");
                return Ok(pdu::c_string(&mut response.body));
            }
            reason = format!("the SMSC responded with {}", describe(response.status));
            if pdu::PERMANENT.contains(&response.status) || permanent_statuses.contains(&response.status) {
                return Err(SendOutcome::refused(reason).with_cause(FailureCause::Recipient));
            }
            if pdu::VENDOR_SPECIFIC.contains(&response.status) {
                let hint = "if it means a barred or unknown number, add it to permanent_statuses";
                return Err(SendOutcome::not_sent(format!("{reason}; {hint}")));
            }
            if ![pdu::THROTTLED, pdu::QUEUE_FULL].contains(&response.status) {
                return Err(SendOutcome::not_sent(reason));
            }
            metrics::count_smpp("throttled");
            self.pacer.slow_down();
            // The full queue may belong to a single recipient, who must not hold up the others.
            if response.status == pdu::QUEUE_FULL && new_text_gate.is_some() {
                return Err(SendOutcome::not_sent(reason).with_cause(FailureCause::Recipient));
            }
        }
    }

    /// Binds, and binds again whenever a connection ends.
    pub async fn keep_bound(&self, core: &Arc<Core>) -> ! {
        let incoming = Rc::new(Incoming::new(core, &self.settings));
        let maintain = |command| Box::pin(self.keep_connected(core, &incoming, command));
        if self.settings.account.has_separate_binds {
            tokio::join!(maintain(pdu::BIND_TRANSMITTER), maintain(pdu::BIND_RECEIVER)).0
        } else {
            maintain(pdu::BIND_TRANSCEIVER).await
        }
    }

    /// Keeps one connection bound with this command. The servers are tried in turn, starting again with the first after a long-lived
    /// session.
    async fn keep_connected(&self, core: &Core, incoming: &Rc<Incoming>, command: u32) -> ! {
        let BindSettings { key, account, .. } = &self.settings;
        let connector = Connector::new(&core.outbound.options().authorities);
        let role = if command == pdu::BIND_RECEIVER { " as a receiver" } else { "" };
        let mut backoff = RECONNECT_BACKOFF.0;
        let mut last_logged = [String::new(), String::new()];
        loop {
            for ((host, port), last_reason) in account.servers().zip(&mut last_logged) {
                let started = Instant::now();
                let Err(reason) = self.run_session(core, &connector, incoming, (host, port), command).await;
                let reason = format!("not bound to {}@{host}:{port}{role}: {reason}", account.system_id);
                let before = self.connection_state(command).send_replace(State::Down(reason.clone()));
                if self.is_closing() {
                    std::future::pending::<()>().await;
                }
                let was_bound = matches!(before, State::Bound(_));
                if was_bound || reason != *last_reason {
                    warn!(bind = key, error = reason, "an SMPP bind is down, and will be tried again");
                }
                *last_reason = reason;
                if was_bound && started.elapsed() > RECONNECT_BACKOFF.1 {
                    backoff = RECONNECT_BACKOFF.0;
                    break;
                }
            }
            sleep(backoff).await;
            backoff = (backoff * 2).min(RECONNECT_BACKOFF.1);
        }
    }

    fn connection_state(&self, bind_command: u32) -> &watch::Sender<State> {
        if bind_command == pdu::BIND_RECEIVER { &self.receiver } else { &self.state }
    }

    /// Why replies can't arrive, if a separate receiver is down.
    pub fn receiver_failure(&self) -> Option<String> {
        match &*self.receiver.borrow() {
            State::Down(reason) => Some(reason.clone()),
            State::Connecting | State::Bound(_) => None,
        }
    }

    async fn run_session(
        &self,
        core: &Core,
        connector: &Connector,
        incoming: &Rc<Incoming>,
        (host, port): (&str, u16),
        bind_command: u32,
    ) -> Result<!, String> {
        let BindSettings { key, channel, account, timeout: io_timeout, .. } = &self.settings;
        let password = Transport::new(Arc::clone(&core.outbound)).secret(channel).await?.unwrap_or_default();
        let socket = connect(connector, account, (host, port), *io_timeout).await?;
        let (link, connection) =
            Link::open(socket, *io_timeout, |link, request| incoming.receive(link, request));
        let call = async |command, body| match link.call(command, body).await {
            Ok(response) => Ok(response.status),
            Err(NoResponse::MaybeSent(reason)) => Err(SessionError::NoResponse(reason)),
            Err(NoResponse::NotSent) => Err(SessionError::NoResponse("the SMSC does not read")),
        };
        let session = async {
            let status = call(bind_command, pdu::bind(account, &password)).await?;
            if status != pdu::OK {
                return Err(SessionError::BindRefused(status));
            }
            info!(bind = key, host, port, "bound to an SMSC");
            self.connection_state(bind_command).send_replace(State::Bound(Arc::clone(&link)));
            let keep_alive = Duration::from_millis(account.keep_alive_ms.unsigned_abs());
            loop {
                let _ = timeout(keep_alive, self.probe_now.notified()).await;
                call(pdu::ENQUIRE_LINK, Bytes::new()).await?;
            }
        };
        tokio::pin!(session);
        let close_reason = tokio::select! {
            result = &mut session => return result.map_err(|error| error.to_string()),
            reason = connection => reason,
        };
        // An SMSC that refuses a bind closes the connection immediately. Prefer the refusal, which is more informative.
        match session.now_or_never() {
            Some(Err(refusal @ SessionError::BindRefused(_))) => Err(refusal.to_string()),
            _ => Err(close_reason),
        }
    }

    /// Waits for the texts in flight, and unbinds. [`Bind::keep_bound`] must keep running meanwhile.
    pub async fn close(&self) {
        self.is_closing.store(true, Ordering::Release);
        let _ = timeout(CLOSE_TIMEOUTS.0, self.window.acquire_many(self.settings.window as u32)).await;
        let unbind = async |state: &watch::Sender<State>| {
            let last = state.send_replace(State::Down("the bind is moving to another node".to_owned()));
            if let State::Bound(link) = last {
                let _ = timeout(CLOSE_TIMEOUTS.1, link.call(pdu::UNBIND, Bytes::new())).await;
            }
        };
        tokio::join!(unbind(&self.state), unbind(&self.receiver));
    }

    pub fn is_closing(&self) -> bool {
        self.is_closing.load(Ordering::Acquire)
    }
}

/// Connects to one of an account's servers.
pub async fn connect(
    connector: &Connector,
    account: &SmppAccount,
    (host, port): (&str, u16),
    io_timeout: Duration,
) -> Result<Socket, String> {
    let deadline = Instant::now() + io_timeout;
    let connect = async {
        let socket = connector.connect(host, port, deadline).await?;
        if account.is_tls { connector.secure(socket, host).await } else { Ok(socket) }
    };
    let socket = timeout_at(deadline, connect).await.map_err(|_| "no connection in time")?;
    socket.map_err(|error| format!("no connection: {error}"))
}
