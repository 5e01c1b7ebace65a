//! The channel kind `smtp`: hands a message to a relay as one mail, over a connection that is reused while it is busy.
//!
//! The relay signs and delivers the mail. Bounces and complaints are handled by [`reports`].

pub(crate) mod reports;
mod session;
mod mail;
mod mime;
mod rejection;
mod bounce;
#[cfg(test)]
mod tests;

use engine::sending::dispatch_report::DispatchResult;
use futures_util::future::LocalBoxFuture;
use mail::Mail;
use node_delivery::gateway_ids;
use node_delivery::kinds::{ChannelKind, FailureCause, Outgoing, Probe, SendOutcome};
use node_outbound::socket::Connector;
use node_web::Core;
use playbook::protocols::{Mailbox, Smtp, SmtpTls};
use rejection::RejectionKind;
use session::{Reply, Session};
use std::cell::{Cell, RefCell};
use std::io;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::{Instant, timeout_at};
use tracing::warn;

/// How long an idle connection may be reused. A connection that a firewall has silently dropped would hang.
const IDLE_MAX: Duration = Duration::from_secs(5);
/// The wait for the reply to the final dot, as a multiple of the channel's timeout. A relay scans the mail first, and giving up leaves it
/// in doubt (RFC 5321, section 4.5.3.2.6).
const FINAL_REPLY_TIMEOUTS: u32 = 6;

/// A channel of kind `smtp` on one node. The channel's `in_flight` bounds its connections.
pub(crate) struct SmtpChannel {
    core: Arc<Core>,
    smtp: Arc<Smtp>,
    connector: Connector,
    /// Idle sessions with the time at which they became idle, oldest first.
    idle: RefCell<Vec<(Instant, Session)>>,
    has_checked_settings: Cell<bool>,
}

impl ChannelKind for SmtpChannel {
    fn send<'a>(&'a self, outgoing: &'a Outgoing<'a>) -> LocalBoxFuture<'a, SendOutcome> {
        Box::pin(async move { self.send_mail(outgoing).await.unwrap_or_else(|failure| failure) })
    }

    fn test_connection<'a>(&'a self, probe: &'a Probe) -> LocalBoxFuture<'a, Result<String, String>> {
        Box::pin(async move {
            let password = probe.transport.secret(&probe.channel).await?;
            let deadline = Instant::now() + probe.timeout;
            let check_sender = async {
                let mut session =
                    Session::open(&self.connector, &self.smtp, password.as_deref(), deadline).await?;
                let reply = session.command(&format!("MAIL FROM:<{}>", self.smtp.return_path)).await?;
                let _ = session.command("QUIT").await;
                reply.require(2, "the sender")
            };
            Box::pin(check_sender).await.map_err(|error| error.to_string())?;
            let login = if password.is_some() { "and the password" } else { "without a password" };
            Ok(format!("the relay accepts the sender {login}"))
        })
    }

    fn close_idle(&self) {
        self.idle.borrow_mut().retain(|(since, _)| since.elapsed() < IDLE_MAX);
    }
}

impl SmtpChannel {
    pub fn new(core: &Arc<Core>, smtp: &Arc<Smtp>) -> Self {
        let connector = Connector::new(&core.outbound.options().authorities);
        SmtpChannel {
            core: Arc::clone(core),
            smtp: Arc::clone(smtp),
            connector,
            idle: RefCell::default(),
            has_checked_settings: Cell::new(false),
        }
    }

    async fn send_mail(&self, outgoing: &Outgoing<'_>) -> Result<SendOutcome, SendOutcome> {
        let message = outgoing.message;
        let deadline = Instant::now() + outgoing.timeout();
        let to = Mailbox::parse(message.to.as_deref().unwrap_or(message.customer.as_str()));
        let to = to.map(mail::with_ascii_domain).ok_or_else(|| {
            SendOutcome::refused("its address is not an e-mail address; check the channel's to")
        })?;
        let password = outgoing.secret().await.map_err(SendOutcome::not_sent)?;
        if !self.has_checked_settings.replace(true) {
            self.warn_of_settings(&message.channel, password.as_deref());
        }
        if !outgoing.is_test() {
            let stored =
                gateway_ids::record(&self.core, message, std::slice::from_ref(&message.contact_id)).await;
            stored.map_err(|error| SendOutcome::not_sent(format!("its id could not be stored: {error}")))?;
        }
        // Redact the address, because errors are logged and a relay's reply may repeat it.
        let relay_error = |cause: &dyn std::fmt::Display| {
            format!("relay {}:{}: {cause}", self.smtp.host, self.smtp.port).replace(&*to.address, "ADDRESS")
        };
        let not_sent = |error: io::Error| SendOutcome::not_sent(relay_error(&error));
        let opening = Box::pin(self.begin_mail(&to, password.as_deref(), deadline));
        let (mut session, rcpt_reply) = with_deadline(deadline, opening).await.map_err(not_sent)?;
        let attempt = if rcpt_reply.code / 100 == 2 {
            let ready = with_deadline(deadline, session.command("DATA")).await;
            ready.and_then(|reply| reply.require(3, "DATA")).map_err(not_sent)?;
            let contact_id = &*message.contact_id;
            let content = &message.content;
            let unsubscribe_url = outgoing.unsubscribe_url.as_deref();
            let mail =
                Mail { smtp: &self.smtp, to: &to, contact_id, content, unsubscribe_url, at: outgoing.now };
            // From the final dot on, only the reply says whether the relay has the mail.
            let deadline = Instant::now() + outgoing.timeout() * FINAL_REPLY_TIMEOUTS;
            let reply = with_deadline(deadline, session.command(&(mail.write() + "."))).await;
            let reply = reply.map_err(|error| SendOutcome::maybe_sent(relay_error(&error)))?;
            match reply.code / 100 {
                2 => DispatchResult::Sent.into(),
                3 => return Err(SendOutcome::maybe_sent(relay_error(&reply))),
                _ => self.classify_failure(&reply, &to, relay_error(&reply)),
            }
        } else {
            let failure = self.classify_failure(&rcpt_reply, &to, relay_error(&rcpt_reply));
            if !with_deadline(deadline, session.command("RSET")).await.is_ok_and(|reply| reply.code == 250) {
                return Ok(failure);
            }
            failure
        };
        self.idle.borrow_mut().push((Instant::now(), session));
        Ok(attempt)
    }

    fn classify_failure(&self, reply: &Reply, to: &Mailbox, reason: String) -> SendOutcome {
        let mentions = |address: &str| reply.text.to_lowercase().contains(&address.to_lowercase());
        let mentions_only_sender =
            (mentions(&self.smtp.return_path) || mentions(&self.smtp.from.address)) && !mentions(&to.address);
        match if mentions_only_sender {
            RejectionKind::Sender
        } else {
            RejectionKind::classify(reply.code, &reply.text)
        } {
            RejectionKind::UnknownRecipient => SendOutcome::hard_bounce(reason),
            RejectionKind::Mail => SendOutcome::refused(reason),
            RejectionKind::Recipient => SendOutcome::not_sent(reason).with_cause(FailureCause::Recipient),
            RejectionKind::Sender => SendOutcome::not_sent(reason),
        }
    }

    /// Warns about problems that the playbook's compiler can't see, because they involve the secret or the node's options.
    fn warn_of_settings(&self, channel: &str, password: Option<&[u8]>) {
        if password.is_some() && self.smtp.tls == SmtpTls::None {
            warn!(channel, "the relay's password is sent unencrypted; set tls to starttls or implicit");
        }
        let active = self.core.node.playbook();
        if active
            .as_ref()
            .and_then(|active| active.playbook.links_url())
            .is_some_and(|url| url.starts_with("http:"))
        {
            warn!(channel, "one-click unsubscribe needs HTTPS (RFC 8058); set links_url to an https address");
        }
    }

    /// Sends `MAIL FROM` and `RCPT TO`, and returns the reply to the latter. An idle connection that has died is replaced.
    async fn begin_mail(
        &self,
        to: &Mailbox,
        password: Option<&[u8]>,
        deadline: Instant,
    ) -> io::Result<(Session, Reply)> {
        self.close_idle();
        let mut idle = self.idle.borrow_mut().pop();
        loop {
            let (is_new, mut session) = match idle.take() {
                Some((_, session)) => (false, session),
                None => (true, Session::open(&self.connector, &self.smtp, password, deadline).await?),
            };
            if !to.address.is_ascii() && session.extension("SMTPUTF8").is_none() {
                return Ok((
                    session,
                    Reply { code: 553, text: "5.6.7 it accepts only ASCII addresses".to_owned() },
                ));
            }
            let parameter = if to.address.is_ascii() { "" } else { " SMTPUTF8" };
            let sender_reply =
                session.command(&format!("MAIL FROM:<{}>{parameter}", self.smtp.return_path)).await;
            match sender_reply.and_then(|reply| reply.require(2, "the sender")) {
                Ok(_) => {
                    let rcpt_reply = session.command(&format!("RCPT TO:<{}>", to.address)).await?;
                    return Ok((session, rcpt_reply));
                }
                Err(error) if is_new => return Err(error),
                Err(_) => {}
            }
        }
    }
}

async fn with_deadline<T>(deadline: Instant, step: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    timeout_at(deadline, step).await.unwrap_or_else(|_| Err(io::Error::other("no reply in time")))
}
