//! The channel kind `smpp`: submits a message as a text over one of the binds that this node holds.
//!
//! Reading order: the assignment of binds to nodes ([`binds`]), a bind's session (`bind`, `pacer`, `link`), encoding (`pdu`, `text`), and
//! inbound traffic (`incoming`, `receipt`).

pub(crate) mod binds;
mod bind;
mod probe;
mod pacer;
mod link;
mod pdu;
mod text;
mod incoming;
mod receipt;
#[cfg(test)]
mod tests;

use bind::{Bind, State};
use binds::{Binds, POLL_INTERVAL};
use bytes::Bytes;
use engine::effects::outbound::OutboundMessage;
use futures_util::future::LocalBoxFuture;
use node_delivery::gateway_ids;
use node_delivery::kinds::{ChannelKind, FailureCause, Outgoing, Probe, SendOutcome};
use node_web::Core;
use playbook::phone::{self, national_digits};
use playbook::protocols::{Smpp, TLV_BYTES_MAX, tlv_tag};
use playbook::text_message::{count_parts, text_message};
use playbook::{Adapter, Value};
use std::cell::Cell;
use std::sync::Arc;
use tokio::time::{Instant, sleep};
use tracing::warn;

/// An attempt is claimed before its text is submitted, and reported afterwards, so it takes several attempts per slot to keep the window
/// full.
const ATTEMPTS_PER_WINDOW_SLOT: usize = 4;

/// A channel of kind `smpp` on one node.
pub(crate) struct SmppChannel {
    core: Arc<Core>,
    smpp: Arc<Smpp>,
    /// Counts texts, to select binds round-robin.
    round_robin: Cell<usize>,
}

impl ChannelKind for SmppChannel {
    fn send<'a>(&'a self, outgoing: &'a Outgoing<'a>) -> LocalBoxFuture<'a, SendOutcome> {
        Box::pin(async move { self.submit(outgoing).await.unwrap_or_else(|failure| failure) })
    }

    fn test_connection<'a>(&'a self, probe: &'a Probe) -> LocalBoxFuture<'a, Result<String, String>> {
        Box::pin(probe::test(&self.core, &self.smpp.account, probe))
    }

    fn session_keys(&self) -> Vec<String> {
        binds::keys(&self.smpp.account).collect()
    }

    fn cost(&self, message: &OutboundMessage) -> usize {
        count_parts(&message.content, self.smpp.account.alphabet)
    }

    fn concurrency(&self, adapter: &Adapter) -> usize {
        // Under a rate limit, further attempts would only wait at the bind, where an opt-out no longer stops them.
        let quarter_second =
            adapter.rate.map_or(usize::MAX, |rate| (rate / self.smpp.account.binds) as usize / 4);
        quarter_second.clamp(adapter.in_flight_max, adapter.in_flight_max * ATTEMPTS_PER_WINDOW_SLOT)
    }

    fn check_ready(&self) -> Result<(), String> {
        self.usable_binds().map(drop)
    }
}

impl SmppChannel {
    pub fn new(core: &Arc<Core>, smpp: &Arc<Smpp>) -> Self {
        SmppChannel { core: Arc::clone(core), smpp: Arc::clone(smpp), round_robin: Cell::new(0) }
    }

    async fn submit(&self, outgoing: &Outgoing<'_>) -> Result<SendOutcome, SendOutcome> {
        let message = outgoing.message;
        let start_deadline = Instant::now() + outgoing.timeout() / 2;
        let parts = self.parts(outgoing)?;
        let bind = loop {
            let binds = self.usable_binds().map_err(SendOutcome::not_sent)?;
            let round_robin = self.round_robin.replace(self.round_robin.get().wrapping_add(1));
            match round_robin.checked_rem(binds.len()) {
                Some(index) => break Arc::clone(&binds[index]),
                None if Instant::now() < start_deadline => sleep(POLL_INTERVAL).await,
                None => return Err(SendOutcome::not_sent("this node is not bound to the SMSC yet")),
            }
        };
        // A STOP may be waiting at the SMSC. Service texts are still sent, so this must not open the breaker.
        let needs_consent = !outgoing.is_test()
            && message.hold_attributes.as_ref().is_some_and(|attributes| attributes.needs_consent);
        if let Some(reason) = bind.receiver_failure().filter(|_| needs_consent) {
            return Err(SendOutcome::not_sent(reason).with_cause(FailureCause::Recipient));
        }
        let (attempt, ids) = bind.submit(&parts, &self.smpp.permanent_statuses, start_deadline).await;
        let is_complete = ids.len() == parts.len();
        let mut ids: Vec<String> =
            ids.iter().filter(|id| !id.is_empty()).map(|id| receipt::canonical_id(id)).collect();
        // Some SMSCs give all parts one id.
        ids.dedup();
        let receipt_count = if is_complete {
            if self.smpp.has_receipt_per_part { ids.len() } else { 1 }
        } else {
            // Require more receipts than can arrive, so that a text with a missing part never counts as delivered.
            parts.len()
        };
        if !outgoing.is_test()
            && let Err(error) = gateway_ids::record_parts(&self.core, message, &ids, receipt_count).await
        {
            warn!(%error, channel = %message.channel, "the id of a text was not stored, so its receipt will be dropped");
        }
        Ok(attempt)
    }

    /// The bodies of a message's `submit_sm` PDUs.
    fn parts(&self, outgoing: &Outgoing<'_>) -> Result<Vec<Bytes>, SendOutcome> {
        let message = outgoing.message;
        let smpp = &*self.smpp;
        let active = self.core.node.playbook();
        let country = active.as_ref().and_then(|active| active.playbook.phone_country());
        let id = message.customer.as_str();
        let number = match message.to.as_deref() {
            Some(to) => phone::parse(to, country),
            None => country
                .and_then(|country| phone::repair_id(id, country))
                .or_else(|| phone::parse(id, country)),
        };
        let number = number.ok_or_else(|| {
            SendOutcome::refused("its address is not a phone number, or is ambiguous; check the channel's to")
        })?;
        let reference =
            message.contact_id.bytes().fold(0_u8, |sum, byte| sum.wrapping_mul(31).wrapping_add(byte));
        let text = text::encode(
            &text_message(&message.content, str::to_owned),
            smpp.account.alphabet,
            smpp.concatenation,
            reference,
        );
        let text = text.ok_or_else(|| SendOutcome::refused("the text has more than 255 parts"))?;
        let valid_until = message.expires_at;
        if !outgoing.is_test() && valid_until <= outgoing.now {
            return Err(SendOutcome::not_sent("it has expired, or quiet hours have begun"));
        }
        let mut tlvs: Vec<(u16, String)> =
            smpp.tlvs.iter().map(|(tag, value)| (*tag, value.to_string())).collect();
        if let Some(Value::Map(message_tlvs)) = message.content.at("tlvs") {
            for (key, value) in message_tlvs.iter() {
                let value = value.as_text().filter(|value| value.len() <= TLV_BYTES_MAX);
                let invalid = || {
                    SendOutcome::refused(format!(
                        "{key} in its tlvs needs a tag such as 0x1401, and text in quotes"
                    ))
                };
                let (tag, value) = tlv_tag(key).zip(value).ok_or_else(invalid)?;
                tlvs.retain(|(other, _)| *other != tag);
                tlvs.push((tag, value.to_owned()));
            }
        }
        let national = country.and_then(|country| national_digits(&number, country));
        let (number, destination_type) = match (smpp.destination_type, national) {
            ([pdu::NATIONAL, _], Some(national)) => (national, smpp.destination_type),
            ([pdu::NATIONAL, plan], None) => (&number[1..], [pdu::INTERNATIONAL, plan]),
            (configured, _) => (&number[1..], configured),
        };
        let submit = pdu::Submit {
            sender: &smpp.sender,
            source_type: smpp.source_type,
            number,
            destination_type,
            service_type: &smpp.service_type,
            valid_until: smpp.sends_validity.then_some(valid_until),
            wants_receipt: !outgoing.is_test(),
            esm_class: text.esm_class,
            data_coding: text.data_coding,
            tlvs: &tlvs,
        };
        Ok(text.parts.iter().map(|part| submit.body(part)).collect())
    }

    /// This node's binds that are up. Empty while they are still connecting, and an error if there is none to wait for.
    fn usable_binds(&self) -> Result<Vec<Arc<Bind>>, String> {
        self.core.node.check_ready().map_err(|reason| format!("this node holds no bind now: {reason}"))?;
        let mut usable = self.core.state::<Binds>().for_account(&self.smpp.account);
        let mut failure = None;
        usable.retain(|bind| match &*bind.state.borrow() {
            State::Bound(_) => true,
            State::Connecting => false,
            State::Down(reason) => {
                failure = Some(reason.clone());
                false
            }
        });
        failure.filter(|_| usable.is_empty()).map_or(Ok(usable), Err)
    }
}
