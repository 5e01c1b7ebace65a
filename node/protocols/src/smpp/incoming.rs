//! What an SMSC delivers: receipts and customers' texts. Either may arrive on any bind of the account, so all state is in the store.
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
use playbook::addresses::AddressKind;
use playbook::base::customer_id::CustomerId;
use playbook::base::timestamp::HOUR_MS;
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

/// Deliveries that one bind works on at most. Receipts get half of the places, so that they crowd out no STOP.
const IN_PROGRESS_MAX: usize = 1_024;
/// The pause before a receipt's id is looked up again. Doubles with each time.
const LOOKUP_PAUSE: Duration = Duration::from_millis(25);
/// A receipt whose id is still unknown after this is acknowledged: it may be another system's, and blocks the SMSC's window.
const ACKNOWLEDGE_AFTER: Duration = Duration::from_millis(300);
/// How long the parts of a customer's text wait for each other.
const PARTS_WAIT_MS: i64 = HOUR_MS;

/// Takes the deliveries of one bind.
pub struct Incoming {
    core: Arc<Core>,
    account: SmppAccount,
    timeout: Duration,
    places: Arc<Semaphore>,
    /// The texts of one number are applied in order: START after STOP is not the same as before it.
    in_order: [Mutex<()>; 32],
}

impl Incoming {
    pub fn new(core: &Arc<Core>, settings: &BindSettings) -> Self {
        Incoming {
            core: Arc::clone(core),
            account: settings.account.clone(),
            timeout: settings.timeout,
            places: Arc::new(Semaphore::new(IN_PROGRESS_MAX)),
            in_order: Default::default(),
        }
    }

    /// Applies a `deliver_sm` or `data_sm` in a task of its own, and responds to it.
    pub fn receive(self: &Rc<Self>, link: &Arc<Link>, request: Pdu) {
        let Some(message) = Deliver::read(&request) else {
            return link.respond(&request, pdu::INVALID_LENGTH);
        };
        let receipt = Receipt::read(&message, self.account.receipt_ids);
        let has_room = receipt.is_none() || self.places.available_permits() > IN_PROGRESS_MAX / 2;
        let Some(place) = Arc::clone(&self.places).try_acquire_owned().ok().filter(|_| has_room) else {
            count_smpp("deferred");
            return link.respond(&request, pdu::TRY_LATER);
        };
        let (incoming, link) = (Rc::clone(self), Arc::clone(link));
        drop(actix_web::rt::spawn(async move {
            let has_responded = Cell::new(false);
            let respond = |status| {
                if !has_responded.replace(true) {
                    link.respond(&request, status);
                }
            };
            let applied = match receipt {
                Some(receipt) => Box::pin(incoming.apply_receipt(&receipt, &|| respond(pdu::OK))).await,
                None => Box::pin(incoming.apply_text(&message)).await,
            };
            match applied {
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
            drop(place);
        }));
    }

    /// A receipt can overtake the storing of its id, also on another node, so it is looked up again for as long as an attempt takes.
    async fn apply_receipt(&self, receipt: &Receipt, acknowledge: &dyn Fn()) -> Result<(), Problem> {
        let Some(state) = receipt.final_state else { return Ok(()) };
        let channels = self.channels(&self.core.node.require_playbook()?.playbook, "");
        let (began, mut pause) = (Instant::now(), LOOKUP_PAUSE);
        while began.elapsed() < self.timeout {
            for id in &receipt.ids {
                for channel in &channels {
                    let Some(sent) = gateway_ids::find(&self.core, channel, id).await? else { continue };
                    if receipt.may_be_about(&sent.to) {
                        count_smpp("receipt");
                        if state == DELIVERED && !sent.record_delivered_part(&self.core, id).await? {
                            return Ok(());
                        }
                        let word =
                            if state == DELIVERED { ResponseWord::Delivered } else { ResponseWord::Failed };
                        let (contact_id, reason) =
                            (Some(sent.contact_id), (state != DELIVERED).then(|| state.to_owned()));
                        let report = ResponseReport { contact_id, reason, ..ResponseReport::new(word) };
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
            if began.elapsed() >= ACKNOWLEDGE_AFTER {
                acknowledge();
            }
            sleep(pause).await;
            pause *= 2;
        }
        count_smpp("unknown_receipt");
        Ok(())
    }

    async fn apply_text(&self, message: &Deliver) -> Result<(), Problem> {
        let _in_order =
            self.in_order[CustomerId::hash_of(&message.source) as usize % self.in_order.len()].lock().await;
        let (core, playbook) = (&*self.core, self.core.node.require_playbook()?.playbook);
        let international =
            (message.source_type == pdu::INTERNATIONAL).then(|| format!("+{}", message.source));
        let address = international.and_then(|number| AddressKind::Phone.normalize(&number, None));
        let address = address.unwrap_or_else(|| playbook.normalize_address(&message.source).0);
        let decode = |bytes: &[u8]| sms_text::decode(bytes, message.data_coding, self.account.alphabet);
        let (data, segment) = text::user_data(message);
        let Some(Segment { reference, count, number }) = segment else {
            let id = random::<12>().map_err(|why| Problem::internal("internal", why))?;
            return self.reply(&playbook, message, &address, &hex::encode(id), &decode(&data)).await;
        };
        let partition =
            format!("smpp-parts/{}", digest(&format!("{} {address} {reference} {count}", self.account.id())));
        let customers = Vec::from_iter(find_customer_by_address(core, &address, &playbook).await?);
        let mut writes = RowWrites::new(core, 0);
        writes.expires_at_ms = Some((core.clock)().ms() + PARTS_WAIT_MS);
        // The number comes first, because an empty value would delete the row.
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
                self.reply(&playbook, message, &address, &id, &decode(&data)).await
            } else {
                Ok(())
            };
        }
        let whole: Vec<u8> = parts.iter().flat_map(|part| &part.value[1..]).copied().collect();
        self.reply(&playbook, message, &address, &id, &decode(&whole)).await?;
        let mut deletions = RowWrites::new(core, version);
        parts.iter().for_each(|part| deletions.put_shared(&customers, &partition, &part.key, Vec::new()));
        Ok(deletions.commit().await?)
    }

    /// YES and NO go to the first channel with an offer to answer. STOP and START cover all channels to the address by themselves.
    async fn reply(
        &self,
        playbook: &Playbook,
        message: &Deliver,
        address: &str,
        id: &str,
        text: &str,
    ) -> Result<(), Problem> {
        let text = &text[..text.floor_char_boundary(TEXT_BYTES_MAX)];
        let means = playbook.replies.classify(text, None);
        for (place, channel) in self.channels(playbook, &message.destination).into_iter().enumerate() {
            let report = ReplyReport {
                reply_id: format!("smpp-{id}-{place}"),
                address: Some(address.to_owned()),
                channel,
                text: text.to_owned(),
                ..ReplyReport::default()
            };
            let answer = callbacks::record_reply(&self.core, report).await?;
            if answer.applied || !matches!(means, ReplyIntent::Yes | ReplyIntent::No) {
                break;
            }
        }
        count_smpp("reply");
        Ok(())
    }

    /// The account's channels with this sender, or else all of them.
    fn channels(&self, playbook: &Playbook, sender: &str) -> Vec<Name> {
        let of_account = playbook.adapters().filter_map(|(channel, adapter)| match &adapter.destination {
            Some(Destination::Smpp(smpp)) if smpp.account.id() == self.account.id() => {
                Some((channel, smpp.sender.trim_start_matches('+') == sender.trim_start_matches('+')))
            }
            _ => None,
        });
        let all: Vec<(&str, bool)> = of_account.collect();
        let is_any_named = all.iter().any(|(_, is_named)| *is_named);
        all.into_iter()
            .filter(|(_, is_named)| *is_named == is_any_named)
            .map(|(channel, _)| channel.into())
            .collect()
    }
}
