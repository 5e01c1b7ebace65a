//! A customer's presented and issued price plans.
//!
//! An acceptance issues exactly the presented terms, once. Issues and cancellations go to an append-only ledger, whose entries
//! are also idempotent instructions to billing. For each unit and line, the plan that began last applies. Once it ends none does:
//! a replaced plan never resumes. The state depends on the set of entries, not on their arrival order.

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

/// Maximum presented plans per customer; the newest are kept. A decision presents at most 13, and usually none.
const PRESENTED_MAX: usize = 16;
/// Decisions kept per presented plan: the first, which a message may have carried, and the newest 15.
const PRESENTATIONS_MAX: usize = 16;
/// Issued plans kept with the customer, about 300 bytes each: two years of monthly plans. Older ones are in the ledger.
pub const ISSUED_MAX: usize = 24;
/// How late an acceptance may arrive.
const LATE_ACCEPTANCE_MS: i64 = 7 * DAY_MS;

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Plans {
    told: Vec<OfferedPlan>,
    /// Sorted by start time and name.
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
    /// The decisions that presented it. If the offer differs from that in the terms, it follows after a newline.
    decisions: Vec<String>,
}

/// A plan that was accepted.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Issued {
    pub terms: PlanTerms,
    /// The id of the customer it was issued to, as it was then.
    pub holder: CustomerId,
    pub accepted_at: Timestamp,
    /// Who reported the acceptance.
    pub by: ResponseBy,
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

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Cancelled {
    /// The plan.
    pub instance: Name,
    /// From when on.
    pub at: Timestamp,
    pub reason: Option<Name>,
    /// Who reported the cancellation.
    pub by: ResponseBy,
}

/// The result of accepting a plan.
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

/// The plan that applies to one unit and line at a given time.
#[derive(Clone, Debug, PartialEq)]
pub struct Rate<'a> {
    /// What is counted.
    pub unit: &'a Name,
    /// On which line; `None`: on any that has no plan of its own.
    pub line: Option<&'a Name>,
    /// The plan, or why none applies.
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
    /// The (decision, offer) pairs that presented it.
    pub(crate) fn presentations(&self) -> impl Iterator<Item = (&str, &str)> {
        self.decisions.iter().map(|one| one.split_once('\n').unwrap_or((one, &self.terms.offer)))
    }
}

impl LedgerEntry {
    /// Unique within the customer. Duplicates of an entry have no effect.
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

    /// Encodes the entry with named fields, because rows outlive many releases.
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
    /// The start of validity, never before the acceptance.
    pub fn begins_at(&self) -> Timestamp {
        self.terms.valid_from.max(self.accepted_at)
    }

    /// The exclusive end of validity, unless a newer plan replaces it earlier.
    pub fn ends_at(&self) -> Timestamp {
        self.cancelled_at.map_or(self.terms.valid_to, |at| at.min(self.terms.valid_to))
    }

    /// False if it was cancelled before its start.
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

/// The applicable plan per unit and line. Exact for any time for which `issued` is complete, in any order.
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

/// Reconstructs the issued plans from ledger entries in any order.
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

    /// Records that a decision presented a plan with an offer. A repeated plan becomes the newest.
    pub fn mark_presented(&mut self, terms: &PlanTerms, decision_id: &str, offer: &str) {
        let known = self.told.iter().position(|told| told.terms.instance == terms.instance);
        let mut told = match known {
            Some(place) => self.told.remove(place),
            None => OfferedPlan { terms: terms.clone(), decisions: Vec::new() },
        };
        if told.decisions.len() >= PRESENTATIONS_MAX {
            told.decisions.remove(1);
        }
        told.decisions.push(match *offer == *terms.offer {
            true => decision_id.to_owned(),
            false => format!("{decision_id}\n{offer}"),
        });
        self.told.push(told);
    }

    /// Evicts excess presented plans: the oldest that is not held, or else the oldest.
    pub(crate) fn evict_surplus(&mut self, is_held: impl Fn(&OfferedPlan) -> bool) {
        while self.told.len() > PRESENTED_MAX {
            let gone = self.told.iter().position(|told| !is_held(told)).unwrap_or(0);
            self.told.remove(gone);
        }
    }

    /// Whether the plan presented with this decision and offer is issued; `None` if no such plan is known.
    pub fn acceptance(&self, decision_id: &str, offer: &str) -> Option<Acceptance> {
        let terms = self.presented_by(decision_id, offer)?;
        let issued = self.issued_for(terms);
        let instance = Name::clone(&issued.map_or(terms, |issued| &issued.terms).instance);
        Some(Acceptance { instance: Some(instance), issued: issued.is_some(), reason: None })
    }

    /// The issued plan that satisfies these terms: the same instance, or one of the same kind accepted after they were presented.
    /// Accepting both issues one plan.
    fn issued_for(&self, terms: &PlanTerms) -> Option<&Issued> {
        let is_same = |issued: &&Issued| issued.terms.instance == terms.instance;
        let is_instead = |issued: &&Issued| {
            let is_same_kind = issued.terms.plan == terms.plan && issued.terms.line == terms.line;
            is_same_kind && terms.valid_from <= issued.accepted_at && issued.cancelled_at.is_none()
        };
        self.issued.iter().find(is_same).or_else(|| self.issued.iter().find(is_instead))
    }

    /// The acceptance deadline of the plan presented with this decision and offer.
    pub fn accept_until(&self, decision_id: &str, offer: &str) -> Option<Timestamp> {
        Some(self.presented_by(decision_id, offer)?.accept_until)
    }

    /// Issues the plan presented with this decision and offer, unless it is issued already.
    pub fn accept(
        &mut self,
        decision_id: &str,
        offer: &str,
        holder: &CustomerId,
        at: Timestamp,
        by: ResponseBy,
    ) -> (Acceptance, Option<LedgerEntry>) {
        let refused = |instance, reason| (Acceptance { instance, issued: false, reason: Some(reason) }, None);
        let Some(terms) = self.presented_by(decision_id, offer).cloned() else {
            return refused(None, "not_told");
        };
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

    /// Merges another customer's plans that were issued to these holders.
    pub fn absorb(&mut self, other: &Plans, of: impl Fn(&CustomerId) -> bool) {
        for plan in other.issued.iter().filter(|plan| of(&plan.holder)) {
            self.note(plan);
        }
        self.complete_since = self.complete_since.max(other.complete_since);
        self.trim();
    }

    /// Merges another customer's presented plans.
    pub fn absorb_presented(&mut self, other: &Plans) {
        for told in &other.told {
            if !self.told.iter().any(|known| known.terms.instance == told.terms.instance) {
                self.told.push(told.clone());
            }
        }
        self.told.shared_sort_by(|a, b| {
            (a.terms.valid_from, &a.terms.instance).cmp(&(b.terms.valid_from, &b.terms.instance))
        });
        let surplus = self.told.len().saturating_sub(PRESENTED_MAX);
        self.told.drain(..surplus);
    }

    /// Whether [`Plans::forget_old`] would drop something.
    pub fn has_old(&self, now: Timestamp) -> bool {
        self.told.iter().any(|told| is_old(told, now))
    }

    /// Drops presented plans for which even a late acceptance can no longer arrive.
    pub fn forget_old(&mut self, now: Timestamp) {
        self.told.retain(|told| !is_old(told, now));
    }

    /// The plan presented with this decision and offer, while it may be accepted.
    pub fn presented_by(&self, decision_id: &str, offer: &str) -> Option<&PlanTerms> {
        let told =
            self.told.iter().find(|told| told.presentations().any(|telling| telling == (decision_id, offer)));
        told.map(|told| &told.terms)
    }

    /// Inserts a plan in order, or updates a known one.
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

    /// Evicts excess plans: the oldest replaced one, or else the one that ends first.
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

    /// On unmerge, copies the changes to this customer's plans back from the survivor.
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

/// The immutable terms of a plan offered to one customer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PlanTerms {
    /// Unique across all customers.
    pub instance: Name,
    /// The kind of plan.
    pub plan: Name,
    pub offer: Name,
    /// What the volume is counted in.
    pub unit: Name,
    /// How much it holds, in the unit.
    pub volume: f64,
    /// The price in minor currency units.
    pub price_minor: i64,
    /// Decimals of the currency's smallest part.
    pub price_decimals: u8,
    /// ISO 4217 code.
    pub currency: Name,
    /// The customer's line that it is for; `None`: all of them.
    pub line: Option<Name>,
    /// The playbook whose formulas made it.
    pub playbook: Name,
    pub valid_from: Timestamp,
    /// Exclusive.
    pub valid_to: Timestamp,
    /// The acceptance deadline, exclusive.
    pub accept_until: Timestamp,
}

impl PlanTerms {
    /// What it costs, in the currency.
    pub fn price(&self) -> f64 {
        in_unit(self.price_minor, self.price_decimals)
    }
}
