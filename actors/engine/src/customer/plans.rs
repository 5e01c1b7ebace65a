//! Plans made for this customer: what was told and may yet be accepted, and what was issued.
//!
//! An acceptance issues the very terms that were told, once, and enters them in the ledger; so does a cancellation. The ledger is
//! only added to, and an entry of it is also the instruction to whoever bills: the same entry twice is one plan. At any
//! moment the plan that began last counts, for its unit and line; where that one has ended there is none, for what a newer
//! plan has replaced does not come back. What is remembered here follows from the set of entries, never from the order in which
//! they were heard.

use crate::customer::Customer;
use crate::customer::billing::BillingState;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{Link, LinkState};
use playbook::base::msgpack;
use playbook::base::response::ResponseBy;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use playbook::price_plans::in_unit;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Plans that may yet be accepted, kept for one customer: the newest 16. A decision tells 13 at most, and most tell none.
const TOLD_MAX: usize = 16;
/// Decisions that told the same plan, remembered for it: the first, which a message may have carried, and the newest 15.
const TELLINGS_MAX: usize = 16;
/// Issued plans kept with the customer, about 300 bytes each: two years of monthly plans. Older ones are in the ledger.
pub const ISSUED_MAX: usize = 24;
/// An acceptance may be heard this long after it happened.
const LATE_ACCEPTANCE_MS: i64 = 7 * DAY_MS;

/// What a customer remembers of plans.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Plans {
    told: Vec<OfferedPlan>,
    /// By beginning and name.
    issued: Vec<Issued>,
    /// Entries written to the ledger under the customer's own id.
    entered: u64,
    /// Some plans that ended before this are no longer here.
    complete_since: Option<Timestamp>,
}

/// A plan that may be accepted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct OfferedPlan {
    pub(crate) terms: PlanTerms,
    /// The decisions that told it. Where that was with another offer than its terms name, the offer follows after a line break.
    decisions: Vec<String>,
}

/// A plan that was accepted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Issued {
    /// What was agreed.
    pub terms: PlanTerms,
    /// The id of the customer it was issued to, as it was then.
    pub holder: CustomerId,
    /// When it was accepted.
    pub accepted_at: Timestamp,
    /// Who said so.
    pub by: ResponseBy,
    /// When it was cancelled.
    pub cancelled_at: Option<Timestamp>,
}

/// Plans issued to a customer, as it shows them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IssuedPlans {
    /// In the order of their beginnings.
    pub issued: Vec<Issued>,
    /// Since when they are complete; `None`: from the beginning.
    pub complete_since: Option<Timestamp>,
    /// How far billing is behind.
    #[serde(default)]
    pub billing: BillingState,
}

/// An entry in the ledger. Entries are written once and never changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum LedgerEntry {
    /// A plan was issued: it is to be rated by.
    Issued(Issued),
    /// A plan was cancelled: it is not to be rated by any more.
    Cancelled(Cancelled),
}

/// A cancellation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Cancelled {
    /// The plan.
    pub instance: Name,
    /// From when on.
    pub at: Timestamp,
    /// Why.
    pub reason: Option<Name>,
    /// Who said so.
    pub by: ResponseBy,
}

/// What an acceptance came to for the plan it was about.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Acceptance {
    /// The plan; `None` when no plan of that offer is known any more.
    pub instance: Option<Name>,
    /// Whether the plan is issued, now or before.
    pub issued: bool,
    /// Why it is not: `too_late`, `not_told`, `too_many_plans` or `billing_behind`.
    #[serde(deserialize_with = "playbook::base::word::known_if_any")]
    pub reason: Option<playbook::base::word::Word>,
}

/// How to rate at a moment: for one unit, on one line.
#[derive(Clone, Debug, PartialEq)]
pub struct Rate<'a> {
    /// What is counted.
    pub unit: &'a Name,
    /// On which line; `None`: on any that has no plan of its own.
    pub line: Option<&'a Name>,
    /// By this plan, or why by none.
    pub plan: Result<&'a Issued, NoPlan>,
}

/// Why no plan counts.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoPlan {
    /// The first one begins then.
    NotBegun(Timestamp),
    /// The last one's time ended then.
    Expired(Timestamp),
    /// The last one was cancelled then.
    Cancelled(Timestamp),
}

impl OfferedPlan {
    /// The decisions that told it, each with the offer that it was told with.
    pub(crate) fn tellings(&self) -> impl Iterator<Item = (&str, &str)> {
        self.decisions.iter().map(|one| one.split_once('\n').unwrap_or((one, &self.terms.offer)))
    }
}

impl LedgerEntry {
    /// Unique within the customer; what it tells happens once, however often it is heard.
    pub fn id(&self) -> String {
        match self {
            LedgerEntry::Issued(issued) => issued.terms.instance.to_string(),
            LedgerEntry::Cancelled(cancelled) => format!("{}/cancelled", cancelled.instance),
        }
    }

    /// When it happened.
    pub fn at(&self) -> Timestamp {
        match self {
            LedgerEntry::Issued(issued) => issued.accepted_at,
            LedgerEntry::Cancelled(cancelled) => cancelled.at,
        }
    }

    /// The entry as a row beside its customer. Named fields: it is read for longer than most programs live.
    pub fn to_row(&self) -> Vec<u8> {
        msgpack::to_vec_named(self)
    }

    /// Reads a row.
    ///
    /// # Errors
    /// [`Unreadable`] when it is damaged or of a newer version.
    pub fn of_row(row: &[u8]) -> Result<Self, Unreadable> {
        msgpack::from_slice(row).map_err(|error| Unreadable::new("entry in the ledger of plans", error))
    }
}

impl Issued {
    /// From when on it counts: what was accepted is never valid before.
    pub fn begins_at(&self) -> Timestamp {
        self.terms.valid_from.max(self.accepted_at)
    }

    /// The first moment at which it counts no more, unless a newer one replaces it before.
    pub fn ends_at(&self) -> Timestamp {
        self.cancelled_at.map_or(self.terms.valid_to, |at| at.min(self.terms.valid_to))
    }

    /// One that was cancelled before it began never was.
    fn ever_begins(&self) -> bool {
        self.ends_at() > self.begins_at()
    }

    fn key(&self) -> (Timestamp, &Name) {
        (self.begins_at(), &self.terms.instance)
    }

    fn cancel(&mut self, at: Timestamp) {
        self.cancelled_at = Some(self.cancelled_at.map_or(at, |known| known.min(at)));
    }
}

/// How to rate at a moment, by unit and line. Exact for every moment that `issued` is complete for, in whatever order it comes.
pub fn rates<'a>(issued: impl IntoIterator<Item = &'a Issued>, at: Timestamp) -> Vec<Rate<'a>> {
    let mut kinds: BTreeMap<(&Name, Option<&Name>), Vec<&Issued>> = BTreeMap::new();
    for plan in issued.into_iter().filter(|plan| plan.ever_begins()) {
        kinds.entry((&plan.terms.unit, plan.terms.line.as_ref())).or_default().push(plan);
    }
    let rate = |((unit, line), plans): ((&'a Name, Option<&'a Name>), Vec<&'a Issued>)| {
        let begun = plans.iter().filter(|plan| plan.begins_at() <= at).max_by_key(|plan| plan.key());
        let plan = match begun {
            None => {
                let first = plans.iter().map(|plan| plan.begins_at()).min().unwrap_or(at);
                Err(NoPlan::NotBegun(first))
            }
            Some(last) if at < last.ends_at() => Ok(*last),
            Some(last) if last.ends_at() < last.terms.valid_to => Err(NoPlan::Cancelled(last.ends_at())),
            Some(last) => Err(NoPlan::Expired(last.ends_at())),
        };
        Rate { unit, line, plan }
    };
    kinds.into_iter().map(rate).collect()
}

/// The plans that a ledger's entries tell, in whatever order they come.
pub fn issued_by(entries: impl IntoIterator<Item = LedgerEntry>) -> Vec<Issued> {
    let mut plans = Plans::default();
    let mut cancelled = Vec::new();
    for entry in entries {
        match entry {
            LedgerEntry::Issued(issued) => plans.note(&issued),
            LedgerEntry::Cancelled(one) => cancelled.push(one),
        }
    }
    for one in cancelled {
        if let Some(plan) = plans.issued.iter_mut().find(|plan| plan.terms.instance == one.instance) {
            plan.cancel(one.at);
        }
    }
    plans.issued
}

impl Plans {
    /// Issued plans that are still here, in the order of their beginnings.
    pub fn issued(&self) -> &[Issued] {
        &self.issued
    }

    /// Since when [`Plans::issued`] is complete; `None`: from the beginning.
    pub fn complete_since(&self) -> Option<Timestamp> {
        self.complete_since
    }

    /// Entries that the ledger holds under the customer's own id.
    pub fn entered(&self) -> u64 {
        self.entered
    }

    /// Notes that a decision told a plan with an offer. One that is told again is as new as any.
    pub fn tell(&mut self, terms: &PlanTerms, decision_id: &str, offer: &str) {
        let known = self.told.iter().position(|told| told.terms.instance == terms.instance);
        let mut told = match known {
            Some(place) => self.told.remove(place),
            None => OfferedPlan { terms: terms.clone(), decisions: Vec::new() },
        };
        if told.decisions.len() >= TELLINGS_MAX {
            told.decisions.remove(1);
        }
        told.decisions.push(match *offer == *terms.offer {
            true => decision_id.to_owned(),
            false => format!("{decision_id}\n{offer}"),
        });
        self.told.push(told);
    }

    /// Lets the surplus of told plans go: the oldest that nothing holds, else the oldest.
    pub(crate) fn let_surplus_go(&mut self, is_held: impl Fn(&OfferedPlan) -> bool) {
        while self.told.len() > TOLD_MAX {
            let gone = self.told.iter().position(|told| !is_held(told)).unwrap_or(0);
            self.told.remove(gone);
        }
    }

    /// Whether the plan that the decision told with the offer is issued; `None` when it told none that is known.
    pub fn acceptance(&self, decision_id: &str, offer: &str) -> Option<Acceptance> {
        let terms = self.told_by(decision_id, offer)?;
        let issued = self.issued_for(terms);
        let instance = Name::clone(&issued.map_or(terms, |issued| &issued.terms).instance);
        Some(Acceptance { instance: Some(instance), issued: issued.is_some(), reason: None })
    }

    /// The plan that the customer has by accepting these terms: the same, or the one that it took of the same kind after it was
    /// told these. Whoever says yes to both has one.
    fn issued_for(&self, terms: &PlanTerms) -> Option<&Issued> {
        let is_same = |issued: &&Issued| issued.terms.instance == terms.instance;
        let is_instead = |issued: &&Issued| {
            let is_same_kind = issued.terms.plan == terms.plan && issued.terms.line == terms.line;
            is_same_kind && terms.valid_from <= issued.accepted_at && issued.cancelled_at.is_none()
        };
        self.issued.iter().find(is_same).or_else(|| self.issued.iter().find(is_instead))
    }

    /// Until when the plan can be accepted that the decision told with the offer.
    pub fn accept_until(&self, decision_id: &str, offer: &str) -> Option<Timestamp> {
        Some(self.told_by(decision_id, offer)?.accept_until)
    }

    /// Issues the plan that the decision told with the offer, unless it is issued already.
    pub fn accept(
        &mut self,
        decision_id: &str,
        offer: &str,
        holder: &CustomerId,
        at: Timestamp,
        by: ResponseBy,
    ) -> (Acceptance, Option<LedgerEntry>) {
        let refused = |instance, reason| (Acceptance { instance, issued: false, reason: Some(reason) }, None);
        let Some(terms) = self.told_by(decision_id, offer).cloned() else { return refused(None, "not_told") };
        let accepted = |instance| Acceptance { instance: Some(instance), issued: true, reason: None };
        if let Some(issued) = self.issued_for(&terms) {
            return (accepted(Name::clone(&issued.terms.instance)), None);
        }
        let instance = Name::clone(&terms.instance);
        if at >= terms.accept_until {
            return refused(Some(instance), "too_late");
        }
        let issued = Issued { terms, holder: holder.clone(), accepted_at: at, by, cancelled_at: None };
        if !self.has_room(at) {
            return refused(Some(instance), "too_many_plans");
        }
        self.note(&issued);
        self.trim();
        self.entered += 1;
        (accepted(instance), Some(LedgerEntry::Issued(issued)))
    }

    /// Cancels an issued plan from `at` on; `None` when that says nothing new: the plan is cancelled or over by then, or is not here.
    pub fn cancel(&mut self, cancelled: Cancelled) -> Option<LedgerEntry> {
        let plan = self.issued.iter_mut().find(|plan| plan.terms.instance == cancelled.instance)?;
        if cancelled.at >= plan.ends_at() || plan.cancelled_at.is_some() {
            return None;
        }
        plan.cancel(cancelled.at);
        self.entered += 1;
        Some(LedgerEntry::Cancelled(cancelled))
    }

    /// Takes in what another remembers of plans issued to these holders.
    pub fn absorb(&mut self, other: &Plans, of: impl Fn(&CustomerId) -> bool) {
        for plan in other.issued.iter().filter(|plan| of(&plan.holder)) {
            self.note(plan);
        }
        self.complete_since = self.complete_since.max(other.complete_since);
        self.trim();
    }

    /// Takes in what another was told and may yet accept.
    pub fn absorb_presented(&mut self, other: &Plans) {
        for told in &other.told {
            if !self.told.iter().any(|known| known.terms.instance == told.terms.instance) {
                self.told.push(told.clone());
            }
        }
        self.told.shared_sort_by(|a, b| {
            (a.terms.valid_from, &a.terms.instance).cmp(&(b.terms.valid_from, &b.terms.instance))
        });
        let surplus = self.told.len().saturating_sub(TOLD_MAX);
        self.told.drain(..surplus);
    }

    /// Whether [`Plans::forget_old`] would drop something.
    pub fn has_old(&self, now: Timestamp) -> bool {
        self.told.iter().any(|told| is_old(told, now))
    }

    /// Drops what can't be accepted any more, however late it is heard.
    pub fn forget_old(&mut self, now: Timestamp) {
        self.told.retain(|told| !is_old(told, now));
    }

    /// The plan that the decision told with the offer, while it may be accepted.
    pub fn told_by(&self, decision_id: &str, offer: &str) -> Option<&PlanTerms> {
        let told =
            self.told.iter().find(|told| told.tellings().any(|telling| telling == (decision_id, offer)));
        told.map(|told| &told.terms)
    }

    /// Adds a plan at its place, or what is new of one that is known.
    fn note(&mut self, plan: &Issued) {
        match self.issued.iter_mut().find(|known| known.terms.instance == plan.terms.instance) {
            Some(known) => {
                if let Some(at) = plan.cancelled_at {
                    known.cancel(at);
                }
            }
            None => {
                let place = self.issued.partition_point(|known| known.key() < plan.key());
                self.issued.insert(place, plan.clone());
            }
        }
    }

    /// Whether another plan can be kept: there is a free place, or one that no longer counts can be let go.
    fn has_room(&self, at: Timestamp) -> bool {
        let counts = |ix: usize| self.replaced_at(ix).is_none() && at < self.issued[ix].ends_at();
        self.issued.len() < ISSUED_MAX || !(0..self.issued.len()).all(counts)
    }

    /// Lets those go that count no more, where there are too many: the oldest that was replaced, else the one that ends first.
    fn trim(&mut self) {
        while self.issued.len() > ISSUED_MAX {
            let all = 0..self.issued.len();
            let replaced = all.clone().find(|ix| self.replaced_at(*ix).is_some());
            let gone = replaced.or_else(|| all.min_by_key(|ix| self.issued[*ix].ends_at())).unwrap_or(0);
            let ended = self.issued[gone].ends_at();
            let ended = self.replaced_at(gone).map_or(ended, |at| at.min(ended));
            self.complete_since = self.complete_since.max(Some(ended));
            self.issued.remove(gone);
        }
    }

    /// When the next plan of the same unit and line began.
    fn replaced_at(&self, ix: usize) -> Option<Timestamp> {
        let terms = &self.issued[ix].terms;
        let next = self.issued[ix + 1..].iter().find(|plan| {
            plan.ever_begins() && plan.terms.unit == terms.unit && plan.terms.line == terms.line
        });
        next.map(Issued::begins_at)
    }
}

impl Customer {
    /// Whether what was issued to this id is this customer's: it is its own id, or one that was merged in.
    pub(crate) fn answers_for(&self, holder: &CustomerId) -> bool {
        let taken_in = |link: Link| link.state == LinkState::Active && link.alias == *holder;
        self.id == *holder || self.identity.links(&self.id).any(taken_in)
    }

    /// Takes in the plans of another that was merged in.
    pub(super) fn unite_plans(&mut self, other: &Customer) {
        if *other.plans != Plans::default() {
            self.plans.absorb_presented(&other.plans);
            self.plans.absorb(&other.plans, |holder| other.answers_for(holder));
        }
    }

    /// Takes back what became of one's own plans while a survivor answered for them.
    pub(super) fn take_back_plans(&mut self, survivor: &Customer) {
        let mut plans = (*self.plans).clone();
        plans.absorb(&survivor.plans, |holder| self.answers_for(holder));
        if *self.plans != plans {
            *self.plans = plans;
        }
    }
}

fn is_old(told: &OfferedPlan, now: Timestamp) -> bool {
    now.since_ms(told.terms.accept_until) > LATE_ACCEPTANCE_MS
}

/// A plan as offered to one customer. Nothing of it changes any more.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PlanTerms {
    /// Names this plan of this customer among all plans of all customers.
    pub instance: Name,
    /// The kind of plan.
    pub plan: Name,
    /// The offer that it was offered by.
    pub offer: Name,
    /// What the volume is counted in.
    pub unit: Name,
    /// How much it holds, in the unit.
    pub volume: f64,
    /// What it costs, in the currency's smallest parts.
    pub price_minor: i64,
    /// Decimals of the currency's smallest part.
    pub price_decimals: u8,
    /// ISO 4217 code.
    pub currency: Name,
    /// The customer's line that it is for; `None`: all of them.
    pub line: Option<Name>,
    /// The playbook whose formulas made it.
    pub playbook: Name,
    /// From when on it may be used.
    pub valid_from: Timestamp,
    /// The first moment at which it may not.
    pub valid_to: Timestamp,
    /// The first moment at which it can't be accepted any more.
    pub accept_until: Timestamp,
}

impl PlanTerms {
    /// What it costs, in the currency.
    pub fn price(&self) -> f64 {
        in_unit(self.price_minor, self.price_decimals)
    }
}
