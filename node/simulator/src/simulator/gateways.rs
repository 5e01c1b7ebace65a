//! Gateways and fulfilment systems that respond at once, behind the node's circuit breaker.

use super::Simulator;
use crate::timeline::{RecordKind, SentMessage};
use actors::serving::backlog::breaker::{Attempt, Breaker};
use engine::effects::outbound::OutboundMessage;
use engine::orders::OrderReport;
use engine::rendering::large_content::expand;
use engine::rendering::plain_text::with_plain_text;
use engine::sending::at_most_once::AttemptClaim;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::state::sending::wait::WaitReason;
use engine::state::sending::wait_text;
use engine::turn::{Command, Reply};
use node_api::value::to_json;
use playbook::vouchers::voucher_pool_name;
use playbook::{Name, Timestamp};
use std::collections::{BTreeMap, BTreeSet, VecDeque};

playbook::string_enum! {
    /// How the system behind a channel responds.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum GatewayBehaviour {
        Accept = "accept",
        /// Also reports each order as done.
        Done = "done",
        /// Also reports each order as failed.
        Fail = "fail",
        Refuse = "refuse",
        Unavailable = "unavailable",
        Timeout = "timeout",
    }
}

#[derive(Default)]
pub struct Gateways {
    /// By channel. Other channels accept everything, and other voucher pools always have a code.
    pub behaviours: BTreeMap<Name, GatewayBehaviour>,
    /// Whether all channels refuse orders.
    pub refuse_orders: bool,
    pub(super) queue: VecDeque<OutboundMessage>,
    breakers: BTreeMap<Name, Breaker>,
    received_orders: BTreeSet<Name>,
}

impl Simulator {
    /// Makes one delivery attempt, and reports its result to the customer. Returns false if nothing is queued.
    pub fn deliver_next(&mut self) -> bool {
        let Some(message) = self.gateways.queue.pop_front() else { return false };
        if let Some(report) = self.attempt_delivery(&message) {
            self.run_turn(&message.customer, &report, None);
        }
        true
    }

    fn attempt_delivery(&mut self, message: &OutboundMessage) -> Option<Command> {
        let at = self.now;
        let contact_id = || message.contact_id.clone();
        let attempt = message.attempt;
        let report = |result| {
            Command::Dispatched(DispatchReport {
                contact_id: contact_id(),
                attempt,
                result,
                at,
                returned: None,
            })
        };
        let is_voucher = voucher_pool_name(&message.channel).is_some();
        let behaviour = match self.gateways.behaviours.get(&message.channel) {
            _ if self.gateways.refuse_orders && message.order.is_some() => GatewayBehaviour::Refuse,
            Some(behaviour) => *behaviour,
            None if is_voucher => GatewayBehaviour::Done,
            None => GatewayBehaviour::Accept,
        };
        if let Err(probe_at) = self.pass_breaker(message, behaviour) {
            let reason = wait_text::sentence(WaitReason::GatewayDown).unwrap_or_default().to_owned();
            return Some(report(DispatchResult::NotSent { reason, not_before: Some(probe_at) }));
        }
        if message.is_at_most_once {
            let claim = Command::ClaimAttempt(AttemptClaim { contact_id: contact_id(), attempt });
            if self.run_turn(&message.customer, &claim, None) != (Reply::Dispatched { recorded: true }) {
                return None;
            }
        }
        if let Some(order) = &message.order
            && self.facts.is_none()
            && self.gateways.received_orders.insert(Name::clone(&order.key))
        {
            self.record(Some(&message.customer), RecordKind::Order(order.clone()));
        }
        let reason = format!("simulated: {}", behaviour.as_str());
        Some(match behaviour {
            GatewayBehaviour::Refuse => report(DispatchResult::Refused { reason }),
            GatewayBehaviour::Unavailable => report(DispatchResult::NotSent { reason, not_before: None }),
            GatewayBehaviour::Timeout => report(DispatchResult::Doubtful { reason }),
            GatewayBehaviour::Done | GatewayBehaviour::Fail if message.order.is_some() => {
                let is_done = behaviour == GatewayBehaviour::Done;
                let code = (is_voucher && is_done).then(|| "TEST-CODE".to_owned());
                Command::ReportOrder(OrderReport {
                    order_id: contact_id(),
                    is_done,
                    reason: None,
                    at: None,
                    code,
                })
            }
            _ => {
                if message.order.is_none() && message.instruction.is_none() && self.facts.is_none() {
                    self.record_message(message);
                }
                report(DispatchResult::Sent)
            }
        })
    }

    /// Counts an attempt, or returns when its group may probe the channel.
    fn pass_breaker(
        &mut self,
        message: &OutboundMessage,
        behaviour: GatewayBehaviour,
    ) -> Result<(), Timestamp> {
        let breaker = self.gateways.breakers.entry(Name::clone(&message.channel)).or_default();
        if let Some(adapter) = self.active.playbook.adapter(&message.channel) {
            breaker.admit(message, adapter, self.now)?;
        }

        let result = match behaviour {
            GatewayBehaviour::Unavailable => {
                DispatchResult::NotSent { reason: String::new(), not_before: None }
            }
            GatewayBehaviour::Timeout => DispatchResult::Doubtful { reason: String::new() },
            _ => DispatchResult::Sent,
        };
        let is_slow = behaviour == GatewayBehaviour::Timeout;
        breaker.record(&Attempt { is_slow, ..Attempt::new(message, self.now) }, &result, self.now);
        Ok(())
    }

    fn record_message(&mut self, message: &OutboundMessage) {
        let customer = self.customer(&message.customer);
        let content = expand(&message.content, &self.active.playbook).unwrap_or_default().into_owned();
        let sent = SentMessage {
            contact_id: message.contact_id.clone(),
            channel: Name::clone(&message.channel),
            offer: Name::clone(&message.offer),
            origin: customer.contacts.get(&message.contact_id).and_then(|contact| contact.origin.clone()),
            to: message.to.clone(),
            content: to_json(&with_plain_text(content)),
        };
        self.record(Some(&message.customer), RecordKind::Message(Box::new(sent)));
    }
}
