//! The faults by which customers are promised or confirmed something that no system delivers.

use super::faults::finding;
use crate::messages::{Message, journey_messages};
use node_api::campaign_check::LaunchFinding;
use playbook::channels::{Destination, PREFERRED};
use playbook::journeys::{Action, Journey};
use playbook::offer::Offer;
use playbook::orders::{DoneWhen, OrderTexts};
use playbook::{Name, Playbook};
use std::collections::BTreeSet;

/// The orders that a journey or some offers place, and the channels by which they tell customers.
#[derive(Default)]
pub struct Fulfilment {
    orders: BTreeSet<Name>,
    channels: BTreeSet<Name>,
    has_confirmation: bool,
}

impl Fulfilment {
    pub fn from_journey(journey: &Journey, playbook: &Playbook) -> Fulfilment {
        let mut fulfilment = Fulfilment::from_messages(journey_messages(journey, playbook), playbook);
        for step in &journey.steps {
            match &step.action {
                Action::Order(step) => fulfilment.add_order(&step.order, playbook),
                Action::Offer(step) => {
                    if let Some(offer) = playbook.offer(&step.offer) {
                        fulfilment.add_offer(offer, playbook);
                    }
                }
                _ => {}
            }
        }
        fulfilment
    }

    pub fn from_messages<'a>(messages: impl Iterator<Item = Message<'a>>, playbook: &Playbook) -> Fulfilment {
        let mut fulfilment = Fulfilment::default();
        for message in messages {
            fulfilment.channels.extend(message.channels);
            if let Some(offer) = message.offer {
                fulfilment.add_offer(offer, playbook);
            }
        }
        fulfilment
    }

    pub fn from_offer(offer: &Offer, playbook: &Playbook) -> Fulfilment {
        let mut fulfilment = Fulfilment::default();
        fulfilment.add_offer(offer, playbook);
        fulfilment
    }

    /// False in a trial, where all messages go to files.
    pub fn reaches_customers(&self, playbook: &Playbook) -> bool {
        self.channels.iter().any(|channel| file_path(channel, playbook).is_none())
    }

    /// A file may be a real integration, so it only warns. It blocks if real messages leave and either the channel is new, so that nobody
    /// reads the file yet, or writing to it already counts as success. `active` is the playbook before the change.
    pub fn faults(&self, playbook: &Playbook, active: &Playbook) -> Vec<LaunchFinding> {
        let reaches_customers = self.reaches_customers(playbook);
        let mut findings = Vec::new();

        for (id, order) in self.orders.iter().filter_map(|id| playbook.orders.get_key_value(id)) {
            let channel = &order.to;
            let Some(path) = file_path(channel, playbook) else { continue };

            let found = if self.has_confirmation && order.done_when == DoneWhen::Accepted {
                let text = format!(
                    "order {id} is confirmed to customers as soon as it is written to the file {path}; let its system report the result \
                     (done_when)"
                );
                finding("unconfirmed_order", text, reaches_customers)
            } else {
                let consequence = if reaches_customers {
                    "so customers get real messages about something that nobody delivers"
                } else {
                    "so nothing is delivered"
                };
                let text = format!(
                    "orders for {channel} are only written to the file {path}, {consequence} unless a system reads it; connect that system \
                     in the channel's settings"
                );
                finding("orders_to_file", text, reaches_customers && !active.channels.contains_key(channel))
            };
            findings.push(LaunchFinding { channel: Some(channel.clone()), ..found });
        }

        remove_repetitions(&mut findings);
        findings
    }

    /// Warns of each channel whose messages reach no customer by themselves.
    pub fn file_channels(&self, playbook: &Playbook) -> Vec<LaunchFinding> {
        let warning = |channel: &Name| {
            let text = format!(
                "messages by {channel} are only written to the file {}; connect a gateway in the channel's settings",
                file_path(channel, playbook)?
            );
            Some(LaunchFinding { channel: Some(channel.clone()), ..finding("messages_to_file", text, false) })
        };
        self.channels.iter().filter_map(warning).collect()
    }

    fn add_offer(&mut self, offer: &Offer, playbook: &Playbook) {
        if let Some(order) = offer.order() {
            self.add_order(order, playbook);
        }
        if let Some(texts) = offer.order_texts() {
            self.add_texts(texts, playbook);
        }
    }

    fn add_order(&mut self, id: &Name, playbook: &Playbook) {
        self.orders.insert(id.clone());
        if let Some(order) = playbook.orders.get(id) {
            self.add_texts(&order.texts, playbook);
        }
    }

    fn add_texts(&mut self, texts: &OrderTexts, playbook: &Playbook) {
        self.has_confirmation |= texts.on_done.is_some();
        for (_, text) in texts.iter() {
            let channel = text.channel.clone().unwrap_or_else(|| PREFERRED.into());
            self.channels.extend(playbook.sending_channels(&channel).cloned());
        }
    }
}

/// Keeps the first of the findings that have the same text.
pub fn remove_repetitions(findings: &mut Vec<LaunchFinding>) {
    let mut texts = BTreeSet::new();
    findings.retain(|finding| texts.insert(finding.text.clone()));
}

fn file_path<'a>(channel: &str, playbook: &'a Playbook) -> Option<&'a Name> {
    match playbook.adapter(channel)?.destination.as_ref()? {
        Destination::File { path } => Some(path),
        _ => None,
    }
}
