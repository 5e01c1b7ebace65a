//! One bind of an account on the node that holds it: connecting, keep-alive, reconnecting, the window, and an orderly end.

use super::incoming::Incoming;
use super::link::{Link, NoResponse};
use super::pacer::Pacer;
use super::pdu::{self, describe};
use crate::metrics;
use bytes::Bytes;
use engine::command::dispatch_report::DispatchResult;
use futures_util::FutureExt;
use futures_util::future::OptionFuture;
use node_delivery::kinds::SendOutcome;
use node_outbound::socket::{Connector, Socket};
use node_outbound::transport::Transport;
use node_web::Core;
use playbook::Name;
use playbook::protocols::SmppAccount;
use std::convert::Infallible;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::sync::{Mutex, Notify, Semaphore, watch};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tracing::{info, warn};

/// The wait before binding again, at first and at most. SMSCs lock accounts that try too often.
const RECONNECT: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(16));
/// How long a bind that ends waits for the texts in flight, and then for the response to its `unbind`.
const CLOSING: (Duration, Duration) = (Duration::from_secs(2), Duration::from_millis(500));
pub const REFUSED: &str = "the SMSC refused the bind";

/// What a bind is made with. It ends when any of this changes.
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
    /// The first attempt has not ended.
    Connecting,
    Bound(Arc<Link>),
    /// With the reason.
    Down(String),
}

pub struct Bind {
    pub settings: BindSettings,
    /// That of the connection that submits texts.
    pub state: watch::Sender<State>,
    /// That of the second connection of `bind: separate`.
    receiver: watch::Sender<State>,
    /// A text has one part in flight at a time, and holds one permit from its first part to its last.
    pub window: Semaphore,
    pub pacer: Pacer,
    /// Only one new text waits at the pacer, so that those which have begun end soon.
    entrance: Mutex<()>,
    /// Asks for an `enquire_link` now.
    suspicion: Notify,
    is_closing: AtomicBool,
}

impl Bind {
    pub fn new(settings: BindSettings) -> Bind {
        Bind {
            state: watch::Sender::new(State::Connecting),
            receiver: watch::Sender::new(State::Connecting),
            window: Semaphore::new(settings.window),
            pacer: Pacer::new(settings.rate),
            entrance: Mutex::default(),
            suspicion: Notify::new(),
            is_closing: AtomicBool::new(false),
            settings,
        }
    }

    /// Submits the parts of a text in order, unless the first can't leave by `begin_by`. Returns the result and the ids of the parts
    /// that the SMSC has taken. Only a part that the SMSC has turned down is submitted again. `permanent` are the channel's
    /// `permanent_statuses`.
    pub async fn submit(
        &self,
        parts: &[Bytes],
        permanent: &[u32],
        begin_by: Instant,
    ) -> (SendOutcome, Vec<String>) {
        let mut ids = Vec::new();
        let Ok(Ok(_place)) = timeout_at(begin_by, self.window.acquire()).await else {
            return (SendOutcome::not_sent("the SMSC is too slow: the bind's window stayed full"), ids);
        };
        for part in parts {
            let is_first = ids.is_empty();
            let until = if is_first { begin_by } else { Instant::now() + self.settings.timeout };
            match self.submit_part(part, permanent, is_first.then_some(&self.entrance), until).await {
                Ok(id) => ids.push(id),
                Err(SendOutcome {
                    result: DispatchResult::NotSent { reason, .. } | DispatchResult::Refused { reason },
                    is_recipient_error,
                    ..
                }) if !is_first => {
                    let why = format!("only {} of {} parts were submitted: {reason}", ids.len(), parts.len());
                    return (SendOutcome { is_recipient_error, ..SendOutcome::maybe_sent(why) }, ids);
                }
                Err(failure) => return (failure, ids),
            }
        }
        (DispatchResult::Sent.into(), ids)
    }

    async fn submit_part(
        &self,
        body: &Bytes,
        permanent: &[u32],
        entrance: Option<&Mutex<()>>,
        until: Instant,
    ) -> Result<String, SendOutcome> {
        let mut why = "timed out waiting for the channel's rate limit".to_owned();
        loop {
            let admission = async {
                let _first = OptionFuture::from(entrance.map(Mutex::lock)).await;
                self.pacer.admit().await
            };
            let _admitted = timeout_at(until, admission).await.map_err(|_| SendOutcome::not_sent(&why))?;
            let is_closing = entrance.is_some() && self.is_closing();
            let link = match &*self.state.borrow() {
                State::Bound(link) if !is_closing => Arc::clone(link),
                State::Down(why) => return Err(SendOutcome::not_sent(why)),
                _ => return Err(SendOutcome::not_sent("the bind is moving to another node")),
            };
            let mut response = match link.call(pdu::SUBMIT_SM, body.clone()).await {
                Ok(response) => response,
                Err(NoResponse::NotSent) => {
                    return Err(SendOutcome::not_sent("the connection to the SMSC has ended"));
                }
                Err(NoResponse::Lost(why)) => {
                    self.suspicion.notify_waiters();
                    return Err(SendOutcome::maybe_sent(why));
                }
            };
            if response.status == pdu::OK {
                metrics::count_smpp("part");
                return Ok(pdu::c_string(&mut response.body));
            }
            why = format!("the SMSC responded with {}", describe(response.status));
            let about_recipient = |attempt: SendOutcome| SendOutcome { is_recipient_error: true, ..attempt };
            if pdu::PERMANENT.contains(&response.status) || permanent.contains(&response.status) {
                return Err(about_recipient(SendOutcome::refused(why)));
            }
            if pdu::VENDOR_SPECIFIC.contains(&response.status) {
                let hint = "if it means a barred or unknown number, add it to permanent_statuses";
                return Err(about_recipient(SendOutcome::not_sent(format!("{why}; {hint}"))));
            }
            if ![pdu::THROTTLED, pdu::QUEUE_FULL].contains(&response.status) {
                return Err(SendOutcome::not_sent(why));
            }
            metrics::count_smpp("throttled");
            self.pacer.slow_down();
            // The queue may be that of one phone, which must not hold up the others.
            if response.status == pdu::QUEUE_FULL && entrance.is_some() {
                return Err(about_recipient(SendOutcome::not_sent(why)));
            }
        }
    }

    /// Binds, and binds again whenever a connection ends.
    pub async fn keep_bound(&self, core: &Arc<Core>) -> Infallible {
        let incoming = Rc::new(Incoming::new(core, &self.settings));
        let keep = |command| Box::pin(self.keep_connected(core, &incoming, command));
        if !self.settings.account.has_separate_binds {
            return keep(pdu::BIND_TRANSCEIVER).await;
        }
        tokio::select! {
            never = keep(pdu::BIND_TRANSMITTER) => never,
            never = keep(pdu::BIND_RECEIVER) => never,
        }
    }

    /// Keeps one connection bound with this command. The servers take turns, and after a lasting session the first is tried first.
    async fn keep_connected(&self, core: &Core, incoming: &Rc<Incoming>, command: u32) -> Infallible {
        let BindSettings { key, account, .. } = &self.settings;
        let connector = Connector::new(&core.outbound.options().authorities);
        let role = if command == pdu::BIND_RECEIVER { " as a receiver" } else { "" };
        let (mut pause, mut logged) = (RECONNECT.0, [String::new(), String::new()]);
        loop {
            for ((host, port), logged) in account.servers().zip(&mut logged) {
                let began = Instant::now();
                let Err(why) = self.run_session(core, &connector, incoming, (host, port), command).await;
                let why = format!("not bound to {}@{host}:{port}{role}: {why}", account.system_id);
                let before = self.state_of(command).send_replace(State::Down(why.clone()));
                if self.is_closing() {
                    return std::future::pending().await;
                }
                let was_bound = matches!(before, State::Bound(_));
                if was_bound || why != *logged {
                    warn!(bind = key, error = why, "an SMPP bind is down, and will be tried again");
                }
                *logged = why;
                if was_bound && began.elapsed() > RECONNECT.1 {
                    pause = RECONNECT.0;
                    break;
                }
            }
            sleep(pause).await;
            pause = (pause * 2).min(RECONNECT.1);
        }
    }

    fn state_of(&self, bind_command: u32) -> &watch::Sender<State> {
        if bind_command == pdu::BIND_RECEIVER { &self.receiver } else { &self.state }
    }

    /// Why replies can't arrive, if a separate receiver is down.
    pub fn receiver_failure(&self) -> Option<String> {
        match &*self.receiver.borrow() {
            State::Down(why) => Some(why.clone()),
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
    ) -> Result<Infallible, String> {
        let BindSettings { key, channel, account, timeout: patience, .. } = &self.settings;
        let password = Transport::new(Arc::clone(&core.outbound)).secret(channel).await?.unwrap_or_default();
        let socket = connect(connector, account, (host, port), *patience).await?;
        let (link, connection) =
            Link::open(socket, *patience, |link, request| incoming.receive(link, request));
        let call = async |command, body| match link.call(command, body).await {
            Ok(response) => Ok(response.status),
            Err(NoResponse::Lost(why)) => Err(why),
            Err(NoResponse::NotSent) => Err("the SMSC does not read"),
        };
        let session = async {
            let status = call(bind_command, pdu::bind(account, &password)).await?;
            if status != pdu::OK {
                return Err(format!("{REFUSED} with {}", describe(status)));
            }
            info!(bind = key, host, port, "bound to an SMSC");
            self.state_of(bind_command).send_replace(State::Bound(Arc::clone(&link)));
            let keep_alive = Duration::from_millis(account.keep_alive_ms.unsigned_abs());
            loop {
                let _ = timeout(keep_alive, self.suspicion.notified()).await;
                call(pdu::ENQUIRE_LINK, Bytes::new()).await?;
            }
        };
        tokio::pin!(session);
        let closed = tokio::select! {
            ended = &mut session => return ended,
            why = connection => why,
        };
        // An SMSC that refuses a bind closes the connection at once. Its reason is the better one.
        let refusal = session.now_or_never().and_then(Result::err);
        Err(refusal.filter(|why| why.starts_with(REFUSED)).unwrap_or(closed))
    }

    /// Lets the texts that have begun end, and unbinds. [`Bind::keep_bound`] has to run meanwhile.
    pub async fn close(&self) {
        self.is_closing.store(true, Ordering::Release);
        let _ = timeout(CLOSING.0, self.window.acquire_many(self.settings.window as u32)).await;
        let unbind = async |state: &watch::Sender<State>| {
            let last = state.send_replace(State::Down("the bind is moving to another node".to_owned()));
            if let State::Bound(link) = last {
                let _ = timeout(CLOSING.1, link.call(pdu::UNBIND, Bytes::new())).await;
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
    patience: Duration,
) -> Result<Socket, String> {
    let deadline = Instant::now() + patience;
    let connect = async {
        let socket = connector.connect(host, port, deadline).await?;
        if account.is_tls { connector.secure(socket, host).await } else { Ok(socket) }
    };
    let socket = timeout_at(deadline, connect).await.map_err(|_| "no connection in time")?;
    socket.map_err(|error| format!("no connection: {error}"))
}
