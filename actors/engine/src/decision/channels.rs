//! The order in which channels are tried for a decision request.

use crate::state::Customer;
use playbook::base::command_error::CommandError;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::channels::PREFERRED;
use playbook::{Name, Playbook};

impl Customer {
    /// Checks that the request's result can be delivered through the outbox.
    pub(crate) fn check_delivery_channel(
        &self,
        request: &DecisionRequest,
        playbook: &Playbook,
    ) -> Option<CommandError> {
        let refusal = |code, detail: String| Some(CommandError { code, detail });
        if !request.delivery.uses_outbox() && *request.channel != *PREFERRED {
            return None;
        }
        if request.direction == Direction::Inbound {
            return refusal(
                "not_outbound",
                "only outbound decisions are delivered, or have a preferred channel".into(),
            );
        }
        if self.channels_for(request, playbook).is_empty() {
            let detail =
                "no channel can be preferred: the playbook's preferred_channel names none that is outbound";
            return refusal("no_preferred_channel", detail.into());
        }
        if !request.delivery.uses_outbox() {
            return None;
        }
        if *request.channel != *PREFERRED && playbook.adapter(&request.channel).is_none() {
            let detail = format!("channel {} has no adapter; declare it with kind: webhook", request.channel);
            return refusal("no_adapter", detail);
        }
        if self.outbox.is_full() {
            return refusal("outbox_full", "too many messages are already queued for this customer".into());
        }
        None
    }

    /// The request as first evaluated: normalised to the playbook's vocabulary, for one channel.
    pub fn first_request(
        &self,
        original: &DecisionRequest,
        playbook: &Playbook,
    ) -> Result<DecisionRequest, CommandError> {
        let request = playbook.vocabulary.normalize_request(original)?.into_owned();
        if let Some(refusal) = self.check_delivery_channel(&request, playbook) {
            return Err(refusal);
        }
        let first = self.channels_for(&request, playbook).into_iter().next();
        Ok(DecisionRequest { channel: first.unwrap_or_else(|| Name::clone(&request.channel)), ..request })
    }

    /// The candidate channels of a request, in order.
    pub(crate) fn channels_for(&self, request: &DecisionRequest, playbook: &Playbook) -> Vec<Name> {
        if *request.channel == *PREFERRED {
            let order = self.preferred_channels(playbook);
            let is_deliverable =
                |name: &Name| !request.delivery.uses_outbox() || playbook.adapter(name).is_some();
            order.into_iter().filter(is_deliverable).collect()
        } else {
            vec![Name::clone(&request.channel)]
        }
    }

    /// The fallback channels after the chosen one, if the request left the channel open.
    pub(crate) fn channels_after(
        &self,
        channel: &Name,
        request: &DecisionRequest,
        playbook: &Playbook,
    ) -> Vec<Name> {
        if *request.channel == *PREFERRED {
            self.channels_for(request, playbook)
                .into_iter()
                .skip_while(|other| other != channel)
                .skip(1)
                .collect()
        } else {
            Vec::new()
        }
    }

    /// The fallbacks for a channel that is in quiet hours.
    pub(crate) fn channels_instead_of(&self, channel: &str, playbook: &Playbook) -> Vec<Name> {
        let order = self.preferred_channels(playbook);
        order.into_iter().filter(|name| **name != *channel && playbook.adapter(name).is_some()).collect()
    }
}
