//! Counters recorded by turns, summed by day and group, and by day alone.
//!
//! Facts of different logs are added in any order, so a retraction may precede what it retracts. Group counts therefore wrap
//! below zero until a reader [settles](GroupCounts::settle) them.

use node_api::origin::MessageTotals;
use playbook::Name;
use playbook::base::origin::campaign_key;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Maximum distinct offers, channels, segments and arms per day. Further offers are reported in the row `none`.
const PARTS_PER_DAY_MAX: usize = 5_000;
/// Maximum distinct agent reasons per offer and day. Further ones count as `other`.
const REASONS_MAX: usize = 32;

/// What a fact says that reports are made of.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
pub struct CountedBody {
    /// What it adds for the customer.
    pub counts: Vec<CountEntry>,
    channel: Option<Name>,
    offers: Vec<OfferShown>,
    withheld: Vec<Name>,
    response: Option<Name>,
    state: Option<Name>,
    offer: Option<Name>,
    applied: Option<bool>,
    outcome: Option<Name>,
    amount: Option<f64>,
    worth: Option<f64>,
    segments: Vec<Name>,
    experiment: Option<Name>,
    experiment_arm: Option<Name>,
    cost: Option<f64>,
    message_cost: f64,
    parts: f64,
    /// `None` for a contact that was made before origins were recorded.
    pub origin: Option<Name>,
    campaign: Option<Name>,
    /// The change in the number of its origin's waiting messages.
    waiting: f64,
    code: Option<Name>,
    retracted: bool,
    partner: Option<Name>,
    partner_pays: Option<f64>,
    /// The stages of a message that the fact is the first to prove; `None`: its state alone says how far it came.
    reached: Option<Vec<Name>>,
    by: Option<Name>,
    reason_code: Option<Name>,
    event: Option<Name>,
    journey: Option<Name>,
    step: Option<Name>,
    migrated: bool,
}

impl CountedBody {
    /// Whether a fact of this kind records that a consent was withdrawn.
    pub fn is_withdrawal(&self, kind: &str) -> bool {
        kind == "consent" && self.state.as_deref() == Some("withdrawn")
    }

    /// The journey and the step that a fact of this kind records an arrival at.
    pub fn arrival(&self, kind: &str) -> Option<(&Name, &Name)> {
        let is_arrival =
            kind == "journey" && matches!(self.event.as_deref(), Some("entered" | "step")) && !self.migrated;
        self.journey.as_ref().zip(self.step.as_ref()).filter(|_| is_arrival)
    }

    /// The keys of the lifetime totals that it adds to: its origin's, and that of the run that entered its journey.
    pub fn origin_keys(&self) -> impl Iterator<Item = String> {
        let own = self.origin.as_deref().map(str::to_owned);
        let of_run = self.campaign.as_deref().map(campaign_key).filter(|key| Some(key) != own.as_ref());
        own.into_iter().chain(of_run)
    }

    /// What a fact of this kind adds to those totals.
    pub fn totals(&self, kind: &str) -> MessageTotals {
        let ActivityCounts {
            offered,
            sent,
            delivered,
            opened,
            clicked,
            accepted,
            rejected,
            parts,
            message_cost,
            cost,
            ..
        } = self.activity(kind);
        let change = if self.retracted { 1_u64.wrapping_neg() } else { 1 };
        let by_code = |state: &str| {
            let code =
                self.code.as_deref().filter(|_| kind == "delivery" && self.state.as_deref() == Some(state));
            BTreeMap::from_iter(code.map(|code| (code.to_owned(), change)))
        };
        MessageTotals {
            withheld: by_code("withheld"),
            waiting: self.waiting as i64 as u64,
            not_sent: by_code("not_sent"),
            offered,
            sent,
            delivered,
            opened,
            clicked,
            accepted,
            rejected,
            parts,
            message_cost,
            cost,
        }
    }

    fn activity(&self, kind: &str) -> ActivityCounts {
        let mut one = ActivityCounts::default();
        match kind {
            // The decision that it replaces has counted the offer.
            "decision" if self.state.as_deref() == Some("repeated") => one.decisions = 1,
            "decision" => (one.decisions, one.offered) = (1, u64::from(!self.offers.is_empty())),
            "response" | "contact" => {
                let said = self.response.as_deref().or(self.state.as_deref());
                let is = |word: &str| u64::from(said == Some(word) && self.applied != Some(false));
                let reached =
                    |stage: &str| Some(u64::from(self.reached.as_ref()?.iter().any(|one| **one == *stage)));
                one.sent = reached("sent").unwrap_or_else(|| is("sent"));
                one.sent_with_origin = if self.origin.is_some() { one.sent } else { 0 };
                (one.delivered, one.opened) =
                    (reached("delivered").unwrap_or(0), reached("opened").unwrap_or(0));
                (one.clicked, one.accepted, one.rejected) = (is("clicked"), is("accepted"), is("rejected"));
                (one.parts, one.message_cost) = (self.parts as u64, self.message_cost);
                one.cost = self.cost.unwrap_or(0.0);
            }
            _ => {}
        }
        one
    }

    /// What the fact is counted for beside everything: `offer:data-xl`, `segment:young`.
    fn parts(&self, offer: Option<&Name>) -> Vec<String> {
        let named = |by: &str, id: &Name| format!("{by}:{id}");
        let arm = self.experiment.as_ref().zip(self.experiment_arm.as_ref());
        let arm = arm.map(|(experiment, arm)| format!("arm:{experiment}/{arm}"));
        let offer = offer.map(|id| named("offer", id));
        let channel = self.channel.as_ref().map(|id| named("channel", id));
        let segments = self.segments.iter().map(|id| named("segment", id));
        let origin = self.origin.as_ref().map(|key| named("origin", key));
        offer.into_iter().chain(channel).chain(origin).chain(arm).chain(segments).collect()
    }
}

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default)]
struct OfferShown {
    offer: Name,
}

/// What a customer adds to one group.
#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct CountEntry {
    /// What it is about: `offer`, `use_case` ..
    pub kind: String,
    pub id: String,
    /// The customer's group.
    pub group: String,
    /// The channel of the first decision.
    pub channel: String,
    /// The day of the first decision.
    pub day: String,
    /// `customers`, `accepted`, `outcome:purchase` ..
    pub what: String,
    /// Whether it is the customer's first of this.
    pub first: bool,
    /// What it is worth.
    pub amount: Option<f64>,
    /// What all of the customer's are worth by now.
    pub total: Option<f64>,
    /// The chance to be dealt to this group.
    pub chance: Option<f64>,
    /// For how many events it stands; one when left out.
    pub events: Option<f64>,
    /// What it gains, in the tenant's currency.
    pub worth: f64,
    /// The customer's gains less losses and costs by now.
    pub net: f64,
    /// In how many earlier rounds of the run the customer counted.
    pub repeats: f64,
    /// The version of the exposure rule; `None`: the earlier one.
    pub rule: Option<f64>,
    /// The customer's segments at its exposure.
    pub segments: Vec<String>,
    /// Whether it is taken out of the counts instead.
    pub retracted: bool,
}

/// Customers who came to something on one day, by group and by the channel of their first decision.
pub type GroupsOfDay = BTreeMap<String, BTreeMap<String, GroupCounts>>;

/// Customers of one group, and what came of them.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct GroupCounts {
    /// Each once.
    #[serde(rename = "n")]
    pub customers: u64,
    /// For each of them one divided by the chance to be dealt to the group.
    #[serde(rename = "c", default, skip_serializing_if = "is_nothing")]
    pub inverse_chances: f64,
    /// Retracted customers whose chance is not known, and so is still in that sum.
    #[serde(rename = "u", default, skip_serializing_if = "is_nothing")]
    pub unknown_chances: f64,
    /// What came of them, by its name.
    #[serde(rename = "t", default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tallies: BTreeMap<String, ResultCount>,
    /// Of the customers, those counted under today's exposure rule.
    #[serde(rename = "v", default)]
    pub current: u64,
    /// For each of them the earlier rounds in which it counted, added up.
    #[serde(rename = "r", default, skip_serializing_if = "is_nothing")]
    pub repeats: f64,
    /// The squares of each customer's gains less losses and costs, added up.
    #[serde(rename = "q", default, skip_serializing_if = "is_nothing")]
    pub net_squares: f64,
    /// The same counts for each segment.
    #[serde(rename = "s", default, skip_serializing_if = "BTreeMap::is_empty")]
    pub segments: BTreeMap<String, GroupCounts>,
    /// Whether its messages, if it has any, include some without an origin. That holds for rows that lack the field.
    #[serde(rename = "l", default = "always")]
    pub lacks_origins: bool,
}

/// What came of customers, of one kind.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ResultCount {
    /// Customers with at least one.
    #[serde(rename = "n")]
    pub customers: u64,
    /// How often.
    #[serde(rename = "e")]
    pub events: u64,
    /// What all are worth.
    #[serde(rename = "s", default, skip_serializing_if = "is_nothing")]
    pub sum: f64,
    /// The squares of what each customer's are worth, added up.
    #[serde(rename = "q", default, skip_serializing_if = "is_nothing")]
    pub squares: f64,
    /// What all gain in the tenant's currency; costs are negative.
    #[serde(rename = "w", default, skip_serializing_if = "is_nothing")]
    pub worth: f64,
}

fn always() -> bool {
    true
}

fn is_nothing(sum: &f64) -> bool {
    *sum == 0.0
}

impl GroupCounts {
    /// Adds what a fact says, or takes it out.
    pub fn add(&mut self, entry: &CountEntry) {
        let mut one = GroupCounts::default();
        // By how much the square of a customer's total grows.
        let growth = |total: f64, added: f64| total * total - (total - added) * (total - added);
        if entry.what == "customers" {
            one.customers = 1;
            one.current = u64::from(entry.rule.is_some());
            one.repeats = entry.repeats;
            // A customer of the earlier rule does not remember its chance.
            let inverse = entry.chance.filter(|chance| *chance > 0.0).map(f64::recip);
            one.inverse_chances = inverse.unwrap_or(0.0);
            one.unknown_chances = -f64::from(entry.retracted && inverse.is_none());
        } else {
            let (sum, total) = entry.amount.zip(entry.total).unwrap_or_default();
            let (customers, events) =
                (u64::from(entry.first), entry.events.map_or(1, |events| events as u64));
            let count =
                ResultCount { customers, events, sum, squares: growth(total, sum), worth: entry.worth };
            one.tallies.insert(entry.what.clone(), count);
            one.net_squares = growth(entry.net, entry.worth);
        }
        let sign = if entry.retracted { -1 } else { 1 };
        self.add_signed(&one, sign);
        for segment in &entry.segments {
            self.segments.entry(segment.clone()).or_default().add_signed(&one, sign);
        }
    }

    /// Adds other customers.
    pub fn absorb(&mut self, other: &GroupCounts) {
        self.add_signed(other, 1);
        for (segment, counts) in &other.segments {
            self.segments.entry(segment.clone()).or_default().add_signed(counts, 1);
        }
    }

    /// Makes stored counts fit to be read: nothing is negative, and a retracted customer of unknown chance had the mean one.
    pub fn settle(&mut self) {
        let clamp = |count: &mut u64| *count = (*count as i64).max(0) as u64;
        [&mut self.customers, &mut self.current].into_iter().for_each(clamp);
        if self.unknown_chances > 0.0 {
            let customers = self.customers as f64;
            self.inverse_chances *= customers / (customers + std::mem::take(&mut self.unknown_chances));
        }
        self.tallies.retain(|_, tally| {
            [&mut tally.customers, &mut tally.events].into_iter().for_each(clamp);
            tally.events > 0
        });
        self.segments.values_mut().for_each(GroupCounts::settle);
    }

    /// Whether it has customers of the earlier exposure rule.
    pub fn is_legacy(&self) -> bool {
        self.current < self.customers
    }

    /// Whether it has messages that were credited by offer and charged as one part.
    pub fn has_legacy_messages(&self) -> bool {
        self.lacks_origins && self.tallies.contains_key("sent")
    }

    /// What has happened of one kind.
    pub fn tally(&self, what: &str) -> ResultCount {
        self.tallies.get(what).copied().unwrap_or_default()
    }

    fn add_signed(&mut self, other: &GroupCounts, sign: i8) {
        let plus = |count: u64, other: u64| {
            if sign < 0 { count.wrapping_sub(other) } else { count.wrapping_add(other) }
        };
        let sign = f64::from(sign);
        self.lacks_origins = self.has_legacy_messages() || other.has_legacy_messages();
        self.customers = plus(self.customers, other.customers);
        self.current = plus(self.current, other.current);
        self.inverse_chances += sign * other.inverse_chances;
        self.unknown_chances += sign * other.unknown_chances;
        self.repeats += sign * other.repeats;
        self.net_squares += sign * other.net_squares;
        for (what, count) in &other.tallies {
            let tally = self.tallies.entry(what.clone()).or_default();
            tally.customers = plus(tally.customers, count.customers);
            tally.events = plus(tally.events, count.events);
            tally.sum += sign * count.sum;
            tally.squares += sign * count.squares;
            tally.worth += sign * count.worth;
        }
    }
}

/// One day's activity across all customers.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Activity {
    /// Of everything.
    #[serde(default)]
    pub all: ActivityCounts,
    /// Of single offers, channels, arms and segments: `offer:data-xl`, `arm:push-growth/more`.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub parts: BTreeMap<String, ActivityCounts>,
    /// How many decisions each reason kept offers away from.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub withheld: BTreeMap<String, u64>,
    /// Events that count.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub outcomes: BTreeMap<String, ResultCount>,
    /// The same of single arms and segments.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub outcomes_of: BTreeMap<String, Outcomes>,
    /// What partners owe for their offers, by partner and offer.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub leads: BTreeMap<String, BTreeMap<String, LeadCount>>,
    /// What agents did with recommendations, by offer.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub feedback: BTreeMap<String, FeedbackCount>,
}

/// What agents did with the recommendations of one offer.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct FeedbackCount {
    /// How many they followed.
    #[serde(rename = "f")]
    pub followed: u64,
    /// How many they dismissed, by reason.
    #[serde(rename = "d")]
    pub dismissed: BTreeMap<String, u64>,
}

/// Events that count, by what they count as.
pub type Outcomes = BTreeMap<String, ResultCount>;

/// Acceptances that a partner pays for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LeadCount {
    /// How many.
    #[serde(rename = "n")]
    pub leads: u64,
    /// What it owes for all of them.
    #[serde(rename = "s")]
    pub amount: f64,
}

/// How often.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ActivityCounts {
    /// Questions answered.
    #[serde(rename = "d", default)]
    pub decisions: u64,
    /// Of those, with an offer; it is the first one that counts.
    #[serde(rename = "o", default)]
    pub offered: u64,
    /// Messages sent.
    #[serde(rename = "m", default)]
    pub sent: u64,
    /// Messages delivered.
    #[serde(rename = "v", default)]
    pub delivered: u64,
    /// Messages opened.
    #[serde(rename = "s", default)]
    pub opened: u64,
    /// Offers followed.
    #[serde(rename = "f", default)]
    pub clicked: u64,
    /// Offers accepted.
    #[serde(rename = "a", default)]
    pub accepted: u64,
    /// Offers refused.
    #[serde(rename = "r", default)]
    pub rejected: u64,
    /// Turns in which a customer withdrew consents.
    #[serde(rename = "x", default)]
    pub opt_outs: u64,
    /// What the messages and the accepted offers cost.
    #[serde(rename = "c", default, skip_serializing_if = "is_nothing")]
    pub cost: f64,
    /// What the messages alone cost.
    #[serde(rename = "k", default, skip_serializing_if = "is_nothing")]
    pub message_cost: f64,
    /// The parts of the sent messages.
    #[serde(rename = "p", default)]
    pub parts: u64,
    /// Less than `sent` if some were counted before origins and parts were.
    #[serde(rename = "g", default)]
    pub sent_with_origin: u64,
}

impl ActivityCounts {
    /// Adds others.
    pub fn absorb(&mut self, other: &ActivityCounts) {
        self.decisions += other.decisions;
        self.offered += other.offered;
        self.sent += other.sent;
        self.delivered += other.delivered;
        self.opened += other.opened;
        self.clicked += other.clicked;
        self.accepted += other.accepted;
        self.rejected += other.rejected;
        self.opt_outs += other.opt_outs;
        self.cost += other.cost;
        self.message_cost += other.message_cost;
        self.parts += other.parts;
        self.sent_with_origin += other.sent_with_origin;
    }

    /// What is left without a part of it.
    pub fn without(&self, part: &ActivityCounts) -> ActivityCounts {
        // What rounding leaves is no cost.
        let rest = |all: f64, part: f64| Some(all - part).filter(|left| *left > all * 1e-9).unwrap_or(0.0);
        ActivityCounts {
            decisions: self.decisions.saturating_sub(part.decisions),
            offered: self.offered.saturating_sub(part.offered),
            sent: self.sent.saturating_sub(part.sent),
            delivered: self.delivered.saturating_sub(part.delivered),
            opened: self.opened.saturating_sub(part.opened),
            clicked: self.clicked.saturating_sub(part.clicked),
            accepted: self.accepted.saturating_sub(part.accepted),
            rejected: self.rejected.saturating_sub(part.rejected),
            opt_outs: self.opt_outs.saturating_sub(part.opt_outs),
            cost: rest(self.cost, part.cost),
            message_cost: rest(self.message_cost, part.message_cost),
            parts: self.parts.saturating_sub(part.parts),
            sent_with_origin: self.sent_with_origin.saturating_sub(part.sent_with_origin),
        }
    }
}

fn absorb_outcomes(all: &mut Outcomes, other: &Outcomes) {
    for (id, count) in other {
        let known = all.entry(id.clone()).or_default();
        known.events += count.events;
        known.sum += count.sum;
        known.squares += count.squares;
        known.worth += count.worth;
    }
}

impl Activity {
    /// Adds a fact of this kind. Whether it said anything.
    pub fn add(&mut self, kind: &str, body: &CountedBody) -> bool {
        let one = body.activity(kind);
        let offer = match kind {
            "decision" => {
                // Silence outranks the lesser offers of most lists; it keeps a decision away only when it outranks all.
                for reason in
                    body.withheld.iter().filter(|reason| body.offers.is_empty() || ***reason != *"silence")
                {
                    *self.withheld.entry(reason.to_string()).or_default() += 1;
                }
                body.offers.first().map(|first| &first.offer)
            }
            "outcome" => {
                let Some(id) = &body.outcome else { return false };
                let (sum, worth) = (body.amount.unwrap_or(0.0), body.worth.unwrap_or(0.0));
                let count = ResultCount { customers: 0, events: 1, sum, squares: sum.powi(2), worth };
                let one = Outcomes::from([(id.to_string(), count)]);
                absorb_outcomes(&mut self.outcomes, &one);
                for part in body.parts(None).into_iter().filter(|part| !part.starts_with("channel:")) {
                    absorb_outcomes(self.outcomes_of.entry(part).or_default(), &one);
                }
                return true;
            }
            "response" | "contact" => {
                let is_applied = body.applied != Some(false);
                if is_applied {
                    self.add_feedback(body);
                }
                if one == ActivityCounts::default() {
                    return is_applied && body.by.as_deref() == Some("agent");
                }
                body.offer.as_ref()
            }
            _ => return false,
        };
        if let (Some(partner), Some(pays), Some(offer)) = (&body.partner, body.partner_pays, offer) {
            let offers = self.leads.entry(partner.to_string()).or_default();
            let lead = offers.entry(offer.to_string()).or_default();
            (lead.leads, lead.amount) = (lead.leads + 1, lead.amount + pays);
        }
        self.all.absorb(&one);
        for part in body.parts(offer) {
            if self.parts.len() < PARTS_PER_DAY_MAX
                || !part.starts_with("offer:")
                || self.parts.contains_key(&part)
            {
                self.parts.entry(part).or_default().absorb(&one);
            }
        }
        true
    }

    fn add_feedback(&mut self, body: &CountedBody) {
        let (is_agent, is_at_desk) =
            (body.by.as_deref() == Some("agent"), body.channel.as_deref() == Some("desk"));
        let is_followed = match body.response.as_deref() {
            Some("rejected" | "ignored") if is_agent => false,
            Some("accepted" | "rejected") if is_agent || is_at_desk => true,
            _ => return,
        };
        let Some(offer) = body.offer.as_deref() else { return };
        if self.feedback.len() >= PARTS_PER_DAY_MAX && !self.feedback.contains_key(offer) {
            return;
        }
        let count = self.feedback.entry(offer.to_owned()).or_default();
        if is_followed {
            count.followed += 1;
            return;
        }
        let reason = body.reason_code.as_deref().unwrap_or("none");
        let has_room = count.dismissed.len() < REASONS_MAX || count.dismissed.contains_key(reason);
        *count.dismissed.entry(if has_room { reason } else { "other" }.to_owned()).or_default() += 1;
    }

    /// Drops the parts that a stored day has no room for, before they are added to it.
    pub fn trim_to_fit(&mut self, day: &Activity) {
        fn trim<T>(added: &mut BTreeMap<String, T>, known: &BTreeMap<String, T>, prefix: &str, max: usize) {
            let mut room = max.saturating_sub(known.len());
            added.retain(|name, _| {
                let is_new = name.starts_with(prefix) && !known.contains_key(name);
                let has_room = !is_new || room > 0;
                room = room.saturating_sub(usize::from(is_new));
                has_room
            });
        }
        trim(&mut self.parts, &day.parts, "offer:", PARTS_PER_DAY_MAX);
        // Callers can name runs in request ids. Offers leave room for them.
        trim(&mut self.parts, &day.parts, "origin:campaign:", 2 * PARTS_PER_DAY_MAX);
        trim(&mut self.feedback, &day.feedback, "", PARTS_PER_DAY_MAX);
        for (offer, count) in &mut self.feedback {
            let Some(known) = day.feedback.get(offer) else { continue };
            let all: u64 = count.dismissed.values().sum();
            trim(&mut count.dismissed, &known.dismissed, "", REASONS_MAX);
            let others = all - count.dismissed.values().sum::<u64>();
            if others > 0 {
                *count.dismissed.entry("other".to_owned()).or_default() += others;
            }
        }
    }

    /// Adds what happened at another time.
    pub fn absorb(&mut self, other: &Activity) {
        self.all.absorb(&other.all);
        for (partner, offers) in &other.leads {
            for (offer, count) in offers {
                let known = self.leads.entry(partner.clone()).or_default().entry(offer.clone()).or_default();
                (known.leads, known.amount) = (known.leads + count.leads, known.amount + count.amount);
            }
        }
        for (part, counts) in &other.parts {
            self.parts.entry(part.clone()).or_default().absorb(counts);
        }
        for (reason, count) in &other.withheld {
            *self.withheld.entry(reason.clone()).or_default() += count;
        }
        for (offer, count) in &other.feedback {
            let known = self.feedback.entry(offer.clone()).or_default();
            known.followed += count.followed;
            for (reason, count) in &count.dismissed {
                *known.dismissed.entry(reason.clone()).or_default() += count;
            }
        }
        absorb_outcomes(&mut self.outcomes, &other.outcomes);
        for (part, outcomes) in &other.outcomes_of {
            absorb_outcomes(self.outcomes_of.entry(part.clone()).or_default(), outcomes);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(what: &str, first: bool, amount: Option<f64>, total: Option<f64>) -> CountEntry {
        CountEntry { what: what.into(), first, amount, total, chance: Some(0.5), ..CountEntry::default() }
    }

    #[test]
    fn stored_messages_without_origins_stay_marked_as_legacy() {
        let mut new = GroupCounts::default();
        new.add(&entry("sent", true, None, None));
        assert!(!new.has_legacy_messages());
        for (stored, is_legacy) in
            [(r#"{"n": 1}"#, false), (r#"{"n": 1, "t": {"sent": {"n": 1, "e": 1}}}"#, true)]
        {
            let mut counts: GroupCounts = serde_json::from_str(stored).unwrap();
            counts.absorb(&new);
            assert_eq!(counts.has_legacy_messages(), is_legacy, "{stored}");
        }
    }

    #[test]
    fn squares_are_those_of_customers_and_not_of_events() {
        let mut counts = GroupCounts::default();
        counts.add(&entry("customers", true, None, None));
        counts.add(&entry("customers", true, None, None));
        counts.add(&entry("outcome:purchase", true, Some(10.0), Some(10.0)));
        counts.add(&entry("outcome:purchase", false, Some(20.0), Some(30.0)));
        counts.add(&entry("outcome:purchase", true, Some(5.0), Some(5.0)));
        let purchases = counts.tallies["outcome:purchase"];
        assert_eq!((counts.customers, counts.inverse_chances), (2, 4.0));
        assert_eq!((purchases.customers, purchases.events), (2, 3));
        assert_eq!((purchases.sum, purchases.squares), (35.0, 30.0 * 30.0 + 5.0 * 5.0));
        let mut both = counts.clone();
        both.absorb(&counts);
        assert_eq!((both.customers, both.tallies["outcome:purchase"].events), (4, 6));
    }

    #[test]
    fn daily_activity_is_split_by_offer_and_channel() {
        let mut day = Activity::default();
        let shown = vec![OfferShown { offer: "xl".into() }, OfferShown { offer: "s".into() }];
        let decision = CountedBody {
            channel: Some("app".into()),
            offers: shown,
            withheld: vec!["cap".into()],
            ..CountedBody::default()
        };
        assert!(day.add("decision", &decision));
        let answer = CountedBody {
            response: Some("accepted".into()),
            offer: Some("xl".into()),
            applied: Some(true),
            ..CountedBody::default()
        };
        assert!(day.add("response", &answer));
        assert!(!day.add("response", &CountedBody { applied: Some(false), ..answer }));
        assert_eq!((day.all.decisions, day.all.offered, day.all.accepted), (1, 1, 1));
        assert_eq!((day.parts["offer:xl"].accepted, day.parts["channel:app"].offered), (1, 1));
        assert!(!day.parts.contains_key("offer:s"), "the first one counts");
        assert_eq!(day.withheld["cap"], 1);
    }

    #[test]
    fn daily_activity_has_segments_arms_and_payments() {
        let mut day = Activity::default();
        let marked = CountedBody {
            segments: vec!["young".into(), "city".into()],
            experiment: Some("push".into()),
            experiment_arm: Some("more".into()),
            ..CountedBody::default()
        };
        let answer = CountedBody {
            response: Some("accepted".into()),
            offer: Some("coffee".into()),
            cost: Some(0.5),
            partner: Some("beans".into()),
            partner_pays: Some(2.0),
            ..marked.clone()
        };
        assert!(day.add("response", &answer) && day.add("response", &answer));
        let bought = CountedBody { outcome: Some("purchase".into()), amount: Some(9.0), ..marked };
        assert!(day.add("outcome", &bought));
        assert_eq!((day.parts["segment:city"].accepted, day.parts["arm:push/more"].cost), (2, 1.0));
        assert_eq!(day.leads["beans"]["coffee"], LeadCount { leads: 2, amount: 4.0 });
        assert_eq!(day.outcomes_of["segment:young"]["purchase"].sum, 9.0);
        let mut both = day.clone();
        both.absorb(&day);
        assert_eq!(both.outcomes_of["arm:push/more"]["purchase"].events, 2);
    }
}
