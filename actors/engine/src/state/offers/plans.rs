//! A customer's presented and issued price plans.
//!
//! An acceptance issues exactly the presented terms, once. Issues and cancellations go to an append-only ledger, whose entries
//! are also idempotent instructions to billing. For each unit and line, the plan that began last applies. Once it ends none does:
//! a replaced plan never resumes. The state depends on the set of entries, not on their arrival order.

use crate::state::Customer;
use crate::state::encoding::records::record;
use crate::state::orders::billing::BillingState;
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use playbook::base::identity::{Link, LinkState};
use playbook::base::msgpack;
use playbook::base::response::ResponseBy;
use playbook::base::sort::SharedSort;
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::unreadable::Unreadable;
use playbook::price_plans::to_major_units;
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
    #[serde(rename = "told")]
    presented: Vec<OfferedPlan>,
    /// Sorted by start time and name.
    issued: Vec<IssuedPlan>,
    /// Entries written to the ledger under the customer's own id.
    #[serde(rename = "entered")]
    ledger_entry_count: u64,
    /// Some plans that ended before this time have been evicted.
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
pub struct IssuedPlan {
    pub terms: PlanTerms,
    /// The customer's id at the time of issue.
    pub holder: CustomerId,
    pub accepted_at: Timestamp,
    /// The party that reported the acceptance.
    pub by: ResponseBy,
    pub cancelled_at: Option<Timestamp>,
}

/// A view of a customer's issued plans.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct IssuedPlans {
    /// Sorted by start time.
    pub issued: Vec<IssuedPlan>,
    /// The time from which the list is complete, or `None` if nothing has been evicted.
    pub complete_since: Option<Timestamp>,
    /// The customer's billing backlog.
    #[serde(default)]
    pub billing: BillingState,
}

/// An entry in the ledger. Entries are written once and never changed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum LedgerEntry {
    /// A plan was issued, and applies to rating.
    Issued(IssuedPlan),
    /// A plan was cancelled, and no longer applies.
    Cancelled(CancelledPlan),
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CancelledPlan {
    /// The plan's instance id.
    pub instance: Name,
    /// The effective time.
    pub at: Timestamp,
    pub reason: Option<Name>,
    /// The party that reported the cancellation.
    pub by: ResponseBy,
}

/// The result of accepting a plan.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Acceptance {
    /// The plan; `None` when no plan of that offer is known any more.
    pub instance: Option<Name>,
    /// Whether the plan is issued, now or before.
    pub issued: bool,
    /// The reason if it was not issued: `too_late`, `not_told`, `too_many_plans` or `billing_behind`.
    #[serde(deserialize_with = "playbook::base::word::deserialize_interned_option")]
    pub reason: Option<playbook::base::word::InternedStr>,
}

/// The plan that applies to one unit and line at a given time.
#[derive(Clone, Debug, PartialEq)]
pub struct Rate<'a> {
    /// The unit of usage.
    pub unit: &'a Name,
    /// `None` covers every line without a plan of its own.
    pub line: Option<&'a Name>,
    /// The plan, or why none applies.
    pub plan: Result<&'a IssuedPlan, NoPlan>,
}

/// The reason why no plan applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum NoPlan {
    /// The first plan starts at this time.
    NotBegun(Timestamp),
    /// The last plan expired at this time.
    Expired(Timestamp),
    /// The last plan was cancelled at this time.
    Cancelled(Timestamp),
}

record!(Plans {} optional { presented, issued, ledger_entry_count, complete_since });
record!(OfferedPlan { terms, decisions } optional {});
record!(IssuedPlan { terms, holder, accepted_at, by } optional { cancelled_at });
record!(PlanTerms {
    instance, plan, offer, unit, volume, price_minor, price_decimals, currency, playbook, valid_from, accept_until, valid_to,
} optional { line });

impl OfferedPlan {
    /// The (decision, offer) pairs that presented it.
    pub(crate) fn presentations(&self) -> impl Iterator<Item = (&str, &str)> {
        self.decisions
            .iter()
            .map(|presentation| presentation.split_once('\n').unwrap_or((presentation, &self.terms.offer)))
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

    /// The time of the acceptance or cancellation.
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

    /// Decodes a ledger row.
    ///
    /// # Errors
    /// [`Unreadable`] if the row is corrupt or from a newer version.
    pub fn from_row(row: &[u8]) -> Result<Self, Unreadable> {
        msgpack::from_slice(row).map_err(|error| Unreadable::new("entry in the ledger of plans", error))
    }
}

impl IssuedPlan {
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
        self.cancelled_at = Some(self.cancelled_at.map_or(at, |existing| existing.min(at)));
    }
}

/// The applicable plan per unit and line. Exact for any time for which `issued` is complete, in any order.
pub fn rates<'a>(issued: impl IntoIterator<Item = &'a IssuedPlan>, at: Timestamp) -> Vec<Rate<'a>> {
    let mut by_unit_and_line: BTreeMap<(&Name, Option<&Name>), Vec<&IssuedPlan>> = BTreeMap::new();
    for plan in issued.into_iter().filter(|plan| plan.ever_begins()) {
        by_unit_and_line.entry((&plan.terms.unit, plan.terms.line.as_ref())).or_default().push(plan);
    }
    let rate = |((unit, line), plans): ((&'a Name, Option<&'a Name>), Vec<&'a IssuedPlan>)| {
        let latest_started = plans.iter().filter(|plan| plan.begins_at() <= at).max_by_key(|plan| plan.key());
        let plan = match latest_started {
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
    by_unit_and_line.into_iter().map(rate).collect()
}

/// Reconstructs the issued plans from ledger entries in any order.
pub fn issued_from_ledger(entries: impl IntoIterator<Item = LedgerEntry>) -> Vec<IssuedPlan> {
    let mut plans = Plans::default();
    let mut cancelled = Vec::new();
    for entry in entries {
        match entry {
            LedgerEntry::Issued(issued) => plans.upsert(&issued),
            LedgerEntry::Cancelled(cancellation) => cancelled.push(cancellation),
        }
    }
    for cancellation in cancelled {
        if let Some(plan) = plans.issued.iter_mut().find(|plan| plan.terms.instance == cancellation.instance)
        {
            plan.cancel(cancellation.at);
        }
    }
    plans.issued
}

impl Plans {
    /// The retained issued plans, sorted by start time.
    pub fn issued(&self) -> &[IssuedPlan] {
        &self.issued
    }

    /// The time from which [`Plans::issued`] is complete, or `None` if nothing has been evicted.
    pub fn complete_since(&self) -> Option<Timestamp> {
        self.complete_since
    }

    /// Entries that the ledger holds under the customer's own id.
    pub fn ledger_entry_count(&self) -> u64 {
        self.ledger_entry_count
    }

    /// Records that a decision presented a plan with an offer. A repeated plan becomes the newest.
    pub fn mark_presented(&mut self, terms: &PlanTerms, decision_id: &str, offer: &str) {
        let existing = self.presented.iter().position(|offered| offered.terms.instance == terms.instance);
        let mut offered = match existing {
            Some(ix) => self.presented.remove(ix),
            None => OfferedPlan { terms: terms.clone(), decisions: Vec::new() },
        };
        if offered.decisions.len() >= PRESENTATIONS_MAX {
            offered.decisions.remove(1);
        }
        offered.decisions.push(if *offer == *terms.offer {
            decision_id.to_owned()
        } else {
            format!("{decision_id}\n{offer}")
        });
        self.presented.push(offered);
    }

    /// The decisions whose plans may still be accepted.
    pub(crate) fn presenting_decisions(&self) -> impl Iterator<Item = &str> {
        self.presented.iter().flat_map(OfferedPlan::presentations).map(|(decision_id, _)| decision_id)
    }

    /// Evicts excess presented plans: the oldest that is not in use, or else the oldest.
    pub(crate) fn evict_surplus(&mut self, is_in_use: impl Fn(&OfferedPlan) -> bool) {
        while self.presented.len() > PRESENTED_MAX {
            let evict_ix = self.presented.iter().position(|offered| !is_in_use(offered)).unwrap_or(0);
            self.presented.remove(evict_ix);
        }
    }

    /// Whether the plan presented with this decision and offer is issued; `None` if no such plan is known.
    pub fn acceptance(&self, decision_id: &str, offer: &str) -> Option<Acceptance> {
        let terms = self.presented_terms(decision_id, offer)?;
        let issued = self.issued_for(terms);
        let instance = Name::clone(&issued.map_or(terms, |issued| &issued.terms).instance);
        Some(Acceptance { instance: Some(instance), issued: issued.is_some(), reason: None })
    }

    /// The issued plan that satisfies these terms: the same instance, or one of the same kind accepted after they were presented.
    /// Accepting both issues one plan.
    fn issued_for(&self, terms: &PlanTerms) -> Option<&IssuedPlan> {
        let is_same = |issued: &&IssuedPlan| issued.terms.instance == terms.instance;
        let is_equivalent = |issued: &&IssuedPlan| {
            let is_same_kind = issued.terms.plan == terms.plan && issued.terms.line == terms.line;
            is_same_kind && terms.valid_from <= issued.accepted_at && issued.cancelled_at.is_none()
        };
        self.issued.iter().find(is_same).or_else(|| self.issued.iter().find(is_equivalent))
    }

    /// The acceptance deadline of the plan presented with this decision and offer.
    pub fn accept_until(&self, decision_id: &str, offer: &str) -> Option<Timestamp> {
        Some(self.presented_terms(decision_id, offer)?.accept_until)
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
        let Some(terms) = self.presented_terms(decision_id, offer).cloned() else {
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
        let issued = IssuedPlan { terms, holder: holder.clone(), accepted_at: at, by, cancelled_at: None };
        if !self.has_capacity(at) {
            return refused(Some(instance), "too_many_plans");
        }
        self.upsert(&issued);
        self.trim();
        self.ledger_entry_count += 1;
        (accepted(instance), Some(LedgerEntry::Issued(issued)))
    }

    /// Cancels an issued plan. Returns `None` if it is unknown, already cancelled, or over by that time.
    pub fn cancel(&mut self, cancelled: CancelledPlan) -> Option<LedgerEntry> {
        let plan = self.issued.iter_mut().find(|plan| plan.terms.instance == cancelled.instance)?;
        if cancelled.at >= plan.ends_at() || plan.cancelled_at.is_some() {
            return None;
        }
        plan.cancel(cancelled.at);
        self.ledger_entry_count += 1;
        Some(LedgerEntry::Cancelled(cancelled))
    }

    /// Issues a cancelled plan again on the same terms. It needs a new instance id, because a cancellation is final.
    pub fn reissue(&mut self, cancelled: &Name, instance: Name) -> Option<LedgerEntry> {
        let mut plan = self.issued.iter().find(|plan| plan.terms.instance == *cancelled)?.clone();
        plan.terms.instance = instance;
        plan.cancelled_at = None;
        self.upsert(&plan);
        self.trim();
        self.ledger_entry_count += 1;
        Some(LedgerEntry::Issued(plan))
    }

    /// Merges those of another customer's issued plans whose holder matches.
    pub fn absorb(&mut self, other: &Plans, is_holder: impl Fn(&CustomerId) -> bool) {
        for plan in other.issued.iter().filter(|plan| is_holder(&plan.holder)) {
            self.upsert(plan);
        }
        self.complete_since = self.complete_since.max(other.complete_since);
        self.trim();
    }

    /// Merges another customer's presented plans.
    pub fn absorb_presented(&mut self, other: &Plans) {
        for offered in &other.presented {
            if !self.presented.iter().any(|existing| existing.terms.instance == offered.terms.instance) {
                self.presented.push(offered.clone());
            }
        }
        self.presented.shared_sort_by(|a, b| {
            (a.terms.valid_from, &a.terms.instance).cmp(&(b.terms.valid_from, &b.terms.instance))
        });
        let surplus = self.presented.len().saturating_sub(PRESENTED_MAX);
        self.presented.drain(..surplus);
    }

    /// Whether [`Plans::remove_expired`] would drop something.
    pub fn has_expired(&self, now: Timestamp) -> bool {
        self.presented.iter().any(|offered| is_expired(offered, now))
    }

    /// Drops presented plans for which even a late acceptance can no longer arrive.
    pub fn remove_expired(&mut self, now: Timestamp) {
        self.presented.retain(|offered| !is_expired(offered, now));
    }

    /// The plan presented with this decision and offer, while it may be accepted.
    pub fn presented_terms(&self, decision_id: &str, offer: &str) -> Option<&PlanTerms> {
        let offered = self
            .presented
            .iter()
            .find(|offered| offered.presentations().any(|presentation| presentation == (decision_id, offer)));
        offered.map(|offered| &offered.terms)
    }

    /// Inserts a plan in order, or updates a known one.
    fn upsert(&mut self, plan: &IssuedPlan) {
        match self.issued.iter_mut().find(|existing| existing.terms.instance == plan.terms.instance) {
            Some(existing) => {
                if let Some(at) = plan.cancelled_at {
                    existing.cancel(at);
                }
            }
            None => {
                let ix = self.issued.partition_point(|existing| existing.key() < plan.key());
                self.issued.insert(ix, plan.clone());
            }
        }
    }

    /// Whether another plan can be stored, if necessary by evicting one that no longer applies.
    pub(crate) fn has_capacity(&self, at: Timestamp) -> bool {
        let applies = |ix: usize| self.replaced_at(ix).is_none() && at < self.issued[ix].ends_at();
        self.issued.len() < ISSUED_MAX || !(0..self.issued.len()).all(applies)
    }

    /// Evicts excess plans: the oldest replaced one, or else the one that ends first.
    fn trim(&mut self) {
        while self.issued.len() > ISSUED_MAX {
            let indexes = 0..self.issued.len();
            let replaced = indexes.clone().find(|ix| self.replaced_at(*ix).is_some());
            let evict_ix =
                replaced.or_else(|| indexes.min_by_key(|ix| self.issued[*ix].ends_at())).unwrap_or(0);
            let ended_at = self.issued[evict_ix].ends_at();
            let ended_at = self.replaced_at(evict_ix).map_or(ended_at, |at| at.min(ended_at));
            self.complete_since = self.complete_since.max(Some(ended_at));
            self.issued.remove(evict_ix);
        }
    }

    /// When the next plan of the same unit and line began.
    fn replaced_at(&self, ix: usize) -> Option<Timestamp> {
        let terms = &self.issued[ix].terms;
        let next = self.issued[ix + 1..].iter().find(|plan| {
            plan.ever_begins() && plan.terms.unit == terms.unit && plan.terms.line == terms.line
        });
        next.map(IssuedPlan::begins_at)
    }
}

impl Customer {
    /// Whether `holder` is this customer's own id or an active linked one, so that its plans belong here.
    pub(crate) fn owns_id(&self, holder: &CustomerId) -> bool {
        let is_linked = |link: Link| link.state == LinkState::Active && link.alias == *holder;
        self.id == *holder || self.identity.links(&self.id).any(is_linked)
    }
}

fn is_expired(offered: &OfferedPlan, now: Timestamp) -> bool {
    now.since_ms(offered.terms.accept_until) > LATE_ACCEPTANCE_MS
}

/// The immutable terms of a plan offered to one customer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PlanTerms {
    /// Unique across all customers.
    pub instance: Name,
    /// The kind of plan.
    pub plan: Name,
    pub offer: Name,
    /// The unit of the volume.
    pub unit: Name,
    /// The included volume.
    pub volume: f64,
    /// The price in minor currency units.
    pub price_minor: i64,
    /// The number of decimal places of the currency.
    pub price_decimals: u8,
    /// ISO 4217 code.
    pub currency: Name,
    /// The line to which the plan applies, or `None` for all lines.
    pub line: Option<Name>,
    /// The playbook whose formulas computed the terms.
    pub playbook: Name,
    pub valid_from: Timestamp,
    /// Exclusive.
    pub valid_to: Timestamp,
    /// The acceptance deadline, exclusive.
    pub accept_until: Timestamp,
}

impl PlanTerms {
    /// The price in major currency units.
    pub fn price(&self) -> f64 {
        to_major_units(self.price_minor, self.price_decimals)
    }
}
