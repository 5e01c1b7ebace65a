//! The counts: what turns tell of themselves, added up by day and group, and by day alone.
//!
//! Adding is all that happens here. A fact adds to one month of what it names; which facts were added before is told by the rows.

use actors::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Offers, channels, segments and arms told apart on one day at most; what comes beyond them is counted for all together alone.
const PARTS_PER_DAY_MAX: usize = 5_000;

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
    segments: Vec<Name>,
    experiment: Option<Name>,
    experiment_arm: Option<Name>,
    cost: Option<f64>,
    partner: Option<Name>,
    partner_pays: Option<f64>,
}

impl CountedBody {
    /// What the fact is counted for beside everything: `offer:data-xl`, `segment:young`.
    fn parts(&self, offer: Option<&Name>) -> Vec<String> {
        let named = |by: &str, id: &Name| format!("{by}:{id}");
        let arm = self.experiment.as_ref().zip(self.experiment_arm.as_ref());
        let arm = arm.map(|(experiment, arm)| format!("arm:{experiment}/{arm}"));
        let offer = offer.map(|id| named("offer", id));
        let channel = self.channel.as_ref().map(|id| named("channel", id));
        let segments = self.segments.iter().map(|id| named("segment", id));
        offer.into_iter().chain(channel).chain(arm).chain(segments).collect()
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
    /// Its id.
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
    /// What came of them, by its name.
    #[serde(rename = "t", default, skip_serializing_if = "BTreeMap::is_empty")]
    pub tallies: BTreeMap<String, ResultCount>,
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
}

fn is_nothing(sum: &f64) -> bool {
    *sum == 0.0
}

impl GroupCounts {
    /// Adds what a fact says.
    pub fn add(&mut self, entry: &CountEntry) {
        if entry.what == "customers" {
            self.customers += 1;
            self.inverse_chances += entry.chance.filter(|chance| *chance > 0.0).map_or(0.0, f64::recip);
            return;
        }
        let tally = self.tallies.entry(entry.what.clone()).or_default();
        tally.events += 1;
        tally.customers += u64::from(entry.first);
        if let (Some(amount), Some(total)) = (entry.amount, entry.total) {
            tally.sum += amount;
            tally.squares += total * total - (total - amount) * (total - amount);
        }
    }

    /// Adds other customers.
    pub fn absorb(&mut self, other: &GroupCounts) {
        self.customers += other.customers;
        self.inverse_chances += other.inverse_chances;
        for (what, count) in &other.tallies {
            let tally = self.tallies.entry(what.clone()).or_default();
            tally.customers += count.customers;
            tally.events += count.events;
            tally.sum += count.sum;
            tally.squares += count.squares;
        }
    }
}

/// What happened on one day, whoever it happened to.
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
    /// Offers followed.
    #[serde(rename = "f", default)]
    pub clicked: u64,
    /// Offers accepted.
    #[serde(rename = "a", default)]
    pub accepted: u64,
    /// Offers refused.
    #[serde(rename = "r", default)]
    pub rejected: u64,
    /// What the messages and the accepted offers cost.
    #[serde(rename = "c", default, skip_serializing_if = "is_nothing")]
    pub cost: f64,
}

impl ActivityCounts {
    /// Adds others.
    pub fn absorb(&mut self, other: &ActivityCounts) {
        self.decisions += other.decisions;
        self.offered += other.offered;
        self.sent += other.sent;
        self.clicked += other.clicked;
        self.accepted += other.accepted;
        self.rejected += other.rejected;
        self.cost += other.cost;
    }
}

fn absorb_outcomes(all: &mut Outcomes, other: &Outcomes) {
    for (id, count) in other {
        let known = all.entry(id.clone()).or_default();
        known.events += count.events;
        known.sum += count.sum;
        known.squares += count.squares;
    }
}

impl Activity {
    /// Adds a fact of this kind. Whether it said anything.
    pub fn add(&mut self, kind: &str, body: &CountedBody) -> bool {
        let mut one = ActivityCounts { cost: body.cost.unwrap_or(0.0), ..ActivityCounts::default() };
        let offer = match kind {
            "decision" => {
                one.decisions = 1;
                one.offered = u64::from(!body.offers.is_empty());
                for reason in &body.withheld {
                    *self.withheld.entry(reason.to_string()).or_default() += 1;
                }
                body.offers.first().map(|first| &first.offer)
            }
            "outcome" => {
                let Some(id) = &body.outcome else { return false };
                let amount = body.amount.unwrap_or(0.0);
                let count = ResultCount { customers: 0, events: 1, sum: amount, squares: amount.powi(2) };
                let one = Outcomes::from([(id.to_string(), count)]);
                absorb_outcomes(&mut self.outcomes, &one);
                for part in body.parts(None).into_iter().filter(|part| !part.starts_with("channel:")) {
                    absorb_outcomes(self.outcomes_of.entry(part).or_default(), &one);
                }
                return true;
            }
            "response" if body.applied == Some(false) => return false,
            "response" | "contact" => {
                match body.response.as_deref().or(body.state.as_deref()) {
                    Some("sent") => one.sent = 1,
                    Some("clicked") => one.clicked = 1,
                    Some("accepted") => one.accepted = 1,
                    Some("rejected") => one.rejected = 1,
                    _ => return false,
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
            if self.parts.len() < PARTS_PER_DAY_MAX || self.parts.contains_key(&part) {
                self.parts.entry(part).or_default().absorb(&one);
            }
        }
        true
    }

    /// Adds what happened on another day.
    pub fn absorb(&mut self, other: &Activity) {
        self.all.absorb(&other.all);
        for (part, counts) in &other.parts {
            self.parts.entry(part.clone()).or_default().absorb(counts);
        }
        for (reason, count) in &other.withheld {
            *self.withheld.entry(reason.clone()).or_default() += count;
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
    fn a_day_tells_what_happened_by_offer_and_channel() {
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
    fn a_day_tells_segments_and_arms_apart_and_what_was_paid() {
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
