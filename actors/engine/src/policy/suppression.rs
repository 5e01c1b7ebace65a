//! Selects the responses and first places that a suppression rule counts.

use crate::effects::Decision;
use crate::policy::PolicyMut;
use crate::state::policy::contact_history::MESSAGE;
use crate::state::policy::suppression::JOURNEY_PREFIX;
use crate::state::{Contact, Refusals, ResponseSubject, Sale, SuppressionInput};
use playbook::base::case_folding::is_same_name;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::contact_rules::{SuppressScope, SuppressionRule};
use playbook::vocabulary::OWN;
use playbook::{Playbook, RuleInputs, Scalar, Timestamp};

impl PolicyMut<'_> {
    /// Applies the playbook's suppression rules to a response. Returns what became suppressed, as `scope:id`.
    pub(crate) fn record_for_suppression(
        &mut self,
        input: SuppressionInput,
        subject: &ResponseSubject,
        contact: Option<&Contact>,
        playbook: &Playbook,
    ) -> Vec<String> {
        let is_message = contact.is_some_and(|contact| *contact.kind == *MESSAGE);
        let mut subject = subject.clone();
        if is_message && playbook.offer(&subject.offer).is_some() {
            subject.offer = format!("{JOURNEY_PREFIX}{}", subject.offer).into();
        }
        let extras = playbook.offer(&subject.offer).and_then(|offer| offer.extras.as_ref());
        if let Some(extras) =
            extras.filter(|extras| extras.partner_pays.is_some() && input.kind == ResponseKind::Accepted)
        {
            self.refusals_mut().suppress_after_lead(&subject.offer, input.at, extras.repeat_after_ms);
        }

        let is_counted = |rule: &SuppressionRule, subject: &ResponseSubject| {
            counts_offer(rule, subject, playbook, input.at)
        };
        self.refusals_mut().record(input, &subject, &playbook.suppress, &is_counted)
    }

    /// Applies the rules with `on: shown` to the first offer of a decision that the customer sees.
    pub(crate) fn record_first_place(&mut self, decision: &Decision, playbook: &Playbook) {
        if decision.direction != Direction::Inbound {
            return;
        }

        for rule in playbook.suppress.iter().filter(|rule| rule.on == ResponseKind::Seen) {
            let Some(offer) = decision.items.first().and_then(|first| playbook.offer(&first.offer)) else {
                return;
            };
            let subject = ResponseSubject::from(offer);
            let is_in_channel = rule.channels.is_empty() || rule.channels.contains(&decision.channel);
            if is_in_channel
                && counts_offer(rule, &subject, playbook, decision.at)
                && self.first_places_mut().record(rule, &subject, decision.at)
            {
                self.refusals_mut().suppress_after_first_places(rule, &subject, decision.at);
                self.invalidate_recommendations();
            }
        }
    }

    /// A click or a response resets the counts of first places. The last of them suppresses before the customer can react, so
    /// interest also undoes that.
    pub(crate) fn reset_first_places(&mut self, kind: ResponseKind, subject: &ResponseSubject) {
        let shows_interest = matches!(kind, ResponseKind::Clicked | ResponseKind::Accepted);
        if (shows_interest || kind == ResponseKind::Rejected) && !self.first_places.is_empty() {
            self.first_places_mut().reset(subject);
        }
        if shows_interest && self.refusals_mut().lift_after_first_places(subject) {
            self.invalidate_recommendations();
        }
    }

    /// Like [`Self::record_for_suppression`], for an acceptance whose suppressions a failed order may lift.
    pub(crate) fn record_releasable(
        &mut self,
        sale_id: u64,
        input: SuppressionInput,
        subject: &ResponseSubject,
        contact: Option<&Contact>,
        playbook: &Playbook,
    ) -> Vec<String> {
        let earlier = self.refusals_mut().begin_sale();
        let suppressed = self.record_for_suppression(input, subject, contact, playbook);
        self.refusals_mut().end_sale(sale_id, earlier);
        suppressed
    }

    /// Removes and returns what a sale's acceptance suppressed.
    pub(crate) fn lift_suppressions(&mut self, sale: &Sale) -> Refusals {
        self.refusals_mut().lift(sale.terms.sale_id(), &sale.terms.offer, sale.accepted_at)
    }

    pub(crate) fn restore_suppressions(&mut self, lifted: &Refusals) {
        self.refusals_mut().absorb(lifted);
    }
}

fn counts_offer(
    rule: &SuppressionRule,
    subject: &ResponseSubject,
    playbook: &Playbook,
    now: Timestamp,
) -> bool {
    if rule.scope == SuppressScope::Partner && is_same_name(&subject.owner, OWN) {
        return false;
    }

    // A removed offer has unknown fields, and its rejection must still count.
    let inputs = SubjectInputs { subject, playbook, now };
    rule.matches.as_ref().is_none_or(|matches| matches.holds(&inputs) != Some(false))
}

struct SubjectInputs<'a> {
    subject: &'a ResponseSubject,
    playbook: &'a Playbook,
    now: Timestamp,
}

impl RuleInputs for SubjectInputs<'_> {
    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        let id: &str = &self.subject.offer;
        let journey = self.playbook.journeys.get(id.strip_prefix(JOURNEY_PREFIX).unwrap_or(id));
        let name: &str = match (path, self.playbook.offer(id), journey) {
            ("offer", ..) => id,
            ("family", ..) => &self.subject.family,
            ("group", ..) => &self.subject.group,
            ("owner", ..) => &self.subject.owner,
            ("purpose", Some(offer), _) => &offer.purpose,
            ("purpose", None, Some(journey)) => &journey.purpose,
            ("kind", Some(offer), _) => offer.kind.as_str(),
            ("kind", None, Some(_)) => MESSAGE,
            _ => return None,
        };
        Some(Scalar::Name(name))
    }

    fn now(&self) -> Timestamp {
        self.now
    }
}
