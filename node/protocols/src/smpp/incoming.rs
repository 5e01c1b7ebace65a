//! Handles receipts and customers' texts from an SMSC. Either may arrive on any bind of the account, so all state is in the store.
//!
//! A customer's text is acknowledged only when its effect is durable. After a failure the SMSC is asked to deliver it again.

use super::bind::BindSettings;
use super::link::Link;
use super::pdu::{self, Deliver, Pdu};
use super::receipt::{DELIVERED, Receipt};
use super::text::{self, Segment};
use crate::metrics::count_smpp;
use node_api::response::{ResponseReport, ResponseWord};
use node_api::text_reply::{ReplyReport, TEXT_BYTES_MAX};
use node_customers::replies::find_customer_by_address;
use node_customers::{callbacks, sms_text};
use node_delivery::gateway_ids;
use node_runtime::random::random;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::error::Problem;
use node_web::personal_rows::{self, RowWrites, digest};
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::HOUR_MS;
use playbook::phone;
use playbook::protocols::SmppAccount;
use playbook::replies::ReplyIntent;
use playbook::{Destination, Name, Playbook};
use std::cell::Cell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::{Mutex, Semaphore};
use tokio::time::{Instant, sleep};
use tracing::warn;

/// The maximum number of deliveries that one bind processes concurrently. Receipts may use only half of the slots, so that they can't crowd
/// out a STOP.
const IN_PROGRESS_MAX: usize = 1_024;
/// The initial delay before a receipt's id is looked up again. It doubles each time.
const LOOKUP_RETRY_DELAY: Duration = Duration::from_millis(25);
/// A receipt whose id is still unknown after this is acknowledged: it may be another system's, and blocks the SMSC's window.
const ACKNOWLEDGE_AFTER: Duration = Duration::from_millis(300);
/// How long the parts of a customer's text wait for each other.
const PARTS_WAIT_MS: i64 = HOUR_MS;

/// Processes the deliveries of one bind.
pub struct Incoming {
    core: Arc<Core>,
    account: SmppAccount,
    timeout: Duration,
    slots: Arc<Semaphore>,
    /// Striped locks that apply the texts of one number in order, because the order of START and STOP matters.
    sender_locks: [Mutex<()>; 32],
}

impl Incoming {
    pub fn new(core: &Arc<Core>, settings: &BindSettings) -> Self {
        Incoming {
            core: Arc::clone(core),
            account: settings.account.clone(),
            timeout: settings.timeout,
            slots: Arc::new(Semaphore::new(IN_PROGRESS_MAX)),
            sender_locks: Default::default(),
        }
    }

    /// Applies a `deliver_sm` or `data_sm` in a task of its own, and responds to it.
    pub fn receive(self: &Rc<Self>, link: &Arc<Link>, request: Pdu) {
        let Some(message) = Deliver::parse(&request) else {
            return link.respond(&request, pdu::INVALID_LENGTH);
        };
        let receipt = Receipt::parse(&message, self.account.receipt_ids);
        let has_capacity = receipt.is_none() || self.slots.available_permits() > IN_PROGRESS_MAX / 2;
        let Some(permit) = Arc::clone(&self.slots).try_acquire_owned().ok().filter(|_| has_capacity) else {
            count_smpp("deferred");
            return link.respond(&request, pdu::TRY_LATER);
        };
        let incoming = Rc::clone(self);
        let link = Arc::clone(link);
        drop(actix_web::rt::spawn(async move {
            let has_responded = Cell::new(false);
            let respond = |status| {
                if !has_responded.replace(true) {
                    link.respond(&request, status);
                }
            };
            let result = match receipt {
                Some(receipt) => Box::pin(incoming.apply_receipt(&receipt, &|| respond(pdu::OK))).await,
                None => Box::pin(incoming.apply_text(&message)).await,
            };
            match result {
                Err(problem) if problem.status().is_server_error() || problem.status().as_u16() == 429 => {
                    count_smpp("deferred");
                    respond(pdu::TRY_LATER);
                }
                Err(problem) => {
                    warn!(code = problem.code(), "dropped a receipt or a text that an SMSC delivered");
                    if problem.code() == "undecodable_text" {
                        respond(pdu::REJECTED);
                    }
                }
                Ok(()) => {}
            }
            respond(pdu::OK);
            drop(permit);
        }));
    }

    /// A receipt can arrive before its message id is stored, possibly by another node, so the lookup is retried until the attempt timeout.
    async fn apply_receipt(&self, receipt: &Receipt, acknowledge: &dyn Fn()) -> Result<(), Problem> {
        let Some(state) = receipt.final_state else { return Ok(()) };
        let channels = self.channels(&self.core.node.require_playbook()?.playbook, "");
        let started = Instant::now();
        let mut delay = LOOKUP_RETRY_DELAY;
        while started.elapsed() < self.timeout {
            for id in &receipt.ids {
                for channel in &channels {
                    let Some(sent) = gateway_ids::find(&self.core, channel, id).await? else { continue };
                    if receipt.matches_recipient(&sent.to) {
                        count_smpp("receipt");
                        if state == DELIVERED && !sent.record_delivered_part(&self.core, id).await? {
                            return Ok(());
                        }
                        let status =
                            if state == DELIVERED { ResponseWord::Delivered } else { ResponseWord::Failed };
                        let contact_id = Some(sent.contact_id);
                        let reason = (state != DELIVERED).then(|| state.to_owned());
                        let report = ResponseReport { contact_id, reason, ..ResponseReport::new(status) };
                        return callbacks::record_receipt(
                            &self.core,
                            &Caller::Anonymous,
                            Some(sent.customer),
                            report,
                        )
                        .await
                        .map(drop);
                    }
                }
            }
            if started.elapsed() >= ACKNOWLEDGE_AFTER {
                acknowledge();
            }
            sleep(delay).await;
            delay *= 2;
        }
        count_smpp("unknown_receipt");
        Ok(())
    }

    async fn apply_text(&self, message: &Deliver) -> Result<(), Problem> {
        let _guard = self.sender_locks
            [CustomerId::hash_of(&message.source) as usize % self.sender_locks.len()]
        .lock()
        .await;
        let core = &*self.core;
        let playbook = self.core.node.require_playbook()?.playbook;
        let international =
            (message.source_type == pdu::INTERNATIONAL).then(|| format!("+{}", message.source));
        let address = international.and_then(|number| phone::parse(&number, None));
        let address = address.unwrap_or_else(|| message.source.trim().to_owned());
        let decode = |bytes: &[u8]| sms_text::decode(bytes, message.data_coding, self.account.alphabet);
        let (data, segment) = text::user_data(message);
        let Some(Segment { reference, count, number }) = segment else {
            let id = random::<12>().map_err(|reason| Problem::internal("internal", reason))?;
            return self.record_reply(&playbook, message, &address, &hex::encode(id), &decode(&data)).await;
        };
        let (sender, _) = playbook.normalize_address(&address);
        let partition =
            format!("smpp-parts/{}", digest(&format!("{} {sender} {reference} {count}", self.account.id())));
        let customers = Vec::from_iter(find_customer_by_address(core, &address, &playbook).await?);
        let mut writes = RowWrites::new(core, 0);
        writes.expires_at_ms = Some((core.clock)().ms() + PARTS_WAIT_MS);
        // Prefix the part's number, because an empty value would delete the row.
        writes.put_shared(&customers, &partition, &format!("{number:03}"), [&[number], &*data].concat());
        writes.commit().await?;
        let parts = personal_rows::read_prefix(core, &partition, "", count.into()).await?;
        let version = parts.iter().map(|part| part.version).max().unwrap_or(0);
        // Two nodes that both find the text complete give it the same id.
        let id = digest(&format!("{partition} {version} {}", parts.len()));
        if parts.len() < usize::from(count) {
            // A STOP does not wait for a part that may never come.
            let is_stop = number == 1 && playbook.replies.classify(&decode(&data), None) == ReplyIntent::Stop;
            return if is_stop {
                self.record_reply(&playbook, message, &address, &id, &decode(&data)).await
            } else {
                Ok(())
            };
        }
        let reassembled: Vec<u8> = parts.iter().flat_map(|part| &part.value[1..]).copied().collect();
        self.record_reply(&playbook, message, &address, &id, &decode(&reassembled)).await?;
        let mut deletions = RowWrites::new(core, version);
        parts.iter().for_each(|part| deletions.put_shared(&customers, &partition, &part.key, Vec::new()));
        Ok(deletions.commit().await?)
    }

    /// YES, NO and a step's answers apply to the first channel with an open question. STOP and START need only one call, as they cover
    /// all channels to the address.
    async fn record_reply(
        &self,
        playbook: &Playbook,
        message: &Deliver,
        address: &str,
        id: &str,
        text: &str,
    ) -> Result<(), Problem> {
        let text = &text[..text.floor_char_boundary(TEXT_BYTES_MAX)];
        let reply = playbook.replies.parse(text, None);
        let mut questions = playbook.journeys.iter().flat_map(|journey| journey.questions());
        let is_answer =
            !reply.is_yes_or_no() && questions.any(|question| question.find_answer(&reply).is_some());

        for (index, channel) in self.channels(playbook, &message.destination).into_iter().enumerate() {
            let report = ReplyReport {
                reply_id: format!("smpp-{id}-{index}"),
                address: Some(address.to_owned()),
                channel,
                text: text.to_owned(),
                ..ReplyReport::default()
            };
            let response = callbacks::record_reply(&self.core, report).await?;
            let is_settled = if is_answer {
                response.applied && *response.means == *ReplyIntent::Answer.as_str()
            } else {
                response.applied || !reply.is_yes_or_no()
            };
            if is_settled {
                break;
            }
        }
        count_smpp("reply");
        Ok(())
    }

    /// The account's channels with this sender, or else all of them.
    fn channels(&self, playbook: &Playbook, sender: &str) -> Vec<Name> {
        let account_channels =
            playbook.adapters().filter_map(|(channel, adapter)| match &adapter.destination {
                Some(Destination::Smpp(smpp)) if smpp.account.id() == self.account.id() => {
                    Some((channel, smpp.sender.trim_start_matches('+') == sender.trim_start_matches('+')))
                }
                _ => None,
            });
        let channels: Vec<(&str, bool)> = account_channels.collect();
        let any_matches = channels.iter().any(|(_, matches_sender)| *matches_sender);
        channels
            .into_iter()
            .filter(|(_, matches_sender)| *matches_sender == any_matches)
            .map(|(channel, _)| channel.into())
            .collect()
    }
}
