//! Personal price plans: their terms, rating at a given time, and the ledger.

use crate::enums::{EnumStr, LedgerWord, NoPlanWord};
use crate::lenient;
use crate::limits::FieldError;
use crate::response::ByWord;
use crate::time::Time;
use engine::decision::PlanTerms;
use engine::offers::plans::PlanCancel;
use engine::state::offers::plans::{IssuedPlan, LedgerEntry, NoPlan, Rate};
use engine::state::orders::billing::BillingState;
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use playbook::base::response::ResponseBy;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The maximum length of a cancellation reason.
const REASON_BYTES_MAX: usize = 256;

/// A plan as offered to one customer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PlanAnswer {
    /// The plan's globally unique id, and billing's idempotency key.
    pub instance: Name,
    /// The kind of plan.
    pub id: Name,
    /// The included volume.
    pub volume: f64,
    /// The unit of `volume`.
    pub unit: Name,
    /// The price for the whole validity period, in minor currency units.
    pub price_minor: i64,
    /// The price in major currency units.
    pub price: f64,
    /// ISO 4217 code.
    pub currency: Name,
    /// The line it is for; null: all of them.
    pub line: Option<Name>,
    /// The start of the validity period.
    pub valid_from: Time,
    /// The end of the validity period, exclusive.
    pub valid_to: Time,
    /// The deadline for acceptance, exclusive.
    pub accept_until: Time,
    /// The playbook whose formulas computed the plan.
    pub playbook: Name,
}

impl PlanAnswer {
    /// Converts a plan's terms to their API form.
    pub fn from_terms(terms: &PlanTerms) -> Self {
        PlanAnswer {
            instance: terms.instance.clone(),
            id: terms.plan.clone(),
            volume: terms.volume,
            unit: terms.unit.clone(),
            price_minor: terms.price_minor,
            price: terms.price(),
            currency: terms.currency.clone(),
            line: terms.line.clone(),
            valid_from: Time(terms.valid_from),
            valid_to: Time(terms.valid_to),
            accept_until: Time(terms.accept_until),
            playbook: terms.playbook.clone(),
        }
    }
}

/// An accepted plan.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct IssuedAnswer {
    /// The agreed terms.
    #[serde(flatten, deserialize_with = "lenient::flattened")]
    pub plan: PlanAnswer,
    /// The offer that carried the plan.
    pub offer: Name,
    /// The id it was issued to.
    pub holder: String,
    /// When it was accepted.
    pub accepted_at: Time,
    /// When the plan takes effect.
    pub begins_at: Time,
    /// When the plan ends (exclusive), unless a newer plan replaces it earlier.
    pub ends_at: Time,
    /// When it was cancelled.
    pub cancelled_at: Option<Time>,
}

impl IssuedAnswer {
    /// Converts an issued plan to its API form.
    pub fn from_issued(issued: &IssuedPlan) -> Self {
        IssuedAnswer {
            plan: PlanAnswer::from_terms(&issued.terms),
            offer: issued.terms.offer.clone(),
            holder: issued.holder.as_str().to_owned(),
            accepted_at: Time(issued.accepted_at),
            begins_at: Time(issued.begins_at()),
            ends_at: Time(issued.ends_at()),
            cancelled_at: issued.cancelled_at.map(Time),
        }
    }
}

/// Selects the time for rating.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RateQuery {
    /// The time; default: now.
    pub at: Option<Time>,
}

/// The price plans that apply to a customer at a given time.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RatesAnswer {
    /// The customer's id.
    pub customer: String,
    /// The time at which the rates apply.
    pub at: Time,
    /// One entry for each unit and line that ever had a plan; empty: no plan was ever issued.
    pub rates: Vec<RateAnswer>,
    /// Billing's backlog; null: it has received everything, or is not notified.
    pub billing: Option<BillingAnswer>,
}

/// Instructions that billing has not received yet.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BillingAnswer {
    /// The number of queued instructions.
    pub waiting: usize,
    /// The number of delivery attempts of the oldest instruction.
    pub attempts: u32,
    /// The last error.
    pub last_error: Option<Name>,
}

impl BillingAnswer {
    /// Converts the billing state, or returns `None` if there is no backlog.
    pub fn from_state(state: BillingState) -> Option<Self> {
        let BillingState { waiting, attempts, last_error } = state;
        (waiting > 0).then_some(BillingAnswer { waiting, attempts, last_error })
    }
}

/// The plan that applies to one unit on one line.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RateAnswer {
    /// The unit of usage.
    pub unit: Name,
    /// The line; null: any line that has no plan of its own.
    pub line: Option<Name>,
    /// The plan to rate by.
    pub plan: Option<IssuedAnswer>,
    /// The reason that no plan applies: `not_begun`, `expired` or `cancelled`.
    #[schemars(with = "Option<NoPlanWord>")]
    pub reason: Option<EnumStr>,
    /// If no plan applies: when the first plan begins, or the last one ended.
    pub since: Option<Time>,
}

impl RateAnswer {
    /// Converts a rate to its API form.
    pub fn from_rate(rate: &Rate<'_>) -> Self {
        let (reason, since) = match rate.plan {
            Ok(_) => (None, None),
            Err(NoPlan::NotBegun(at)) => (Some("not_begun"), Some(at)),
            Err(NoPlan::Expired(at)) => (Some("expired"), Some(at)),
            Err(NoPlan::Cancelled(at)) => (Some("cancelled"), Some(at)),
        };
        RateAnswer {
            unit: rate.unit.clone(),
            line: rate.line.cloned(),
            plan: rate.plan.ok().map(IssuedAnswer::from_issued),
            reason: reason.map(Into::into),
            since: since.map(Time),
        }
    }
}

/// Options for cancelling a plan.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CancelQuery {
    /// When the cancellation takes effect; default: now.
    pub at: Option<Time>,
    /// The reason, as a code or free text.
    pub reason: Option<Name>,
    /// The party that cancels; default: the customer.
    pub by: Option<ByWord>,
}

impl CancelQuery {
    /// Validates the query and converts it to the engine's cancellation.
    pub fn into_cancel(self, instance: Name) -> Result<PlanCancel, FieldError> {
        if self.reason.as_ref().is_some_and(|reason| reason.len() > REASON_BYTES_MAX) {
            return Err(FieldError::new(
                "text_too_long",
                format!("reason is longer than {REASON_BYTES_MAX} bytes"),
            ));
        }
        let by = self.by.map_or(ResponseBy::Customer, ResponseBy::from);
        Ok(PlanCancel { instance, at: self.at.map(|at| at.0), reason: self.reason, by })
    }
}

/// The result of a cancellation.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CancelAnswer {
    /// The plan.
    pub instance: Name,
    /// False if the plan was already cancelled or had ended.
    pub applied: bool,
}

/// Selects a page of the ledger.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LedgerQuery {
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

/// A page of the ledger of all plans. A page may be empty without being the last.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LedgerPage {
    /// Entries, customer by customer, newest first.
    pub entries: Vec<LedgerEntryAnswer>,
    /// Customers scanned.
    pub customers: u64,
    /// Entries that should exist according to customer state, but are missing from the ledger. Any value above 0 needs investigation.
    pub missing: u64,
    /// Customers whose state can't be read.
    pub unreadable: u64,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// An entry in the ledger.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "EntryAnswer")]
pub struct LedgerEntryAnswer {
    /// The customer id under which the entry was written.
    pub customer: String,
    /// Unique for the customer.
    pub entry_id: String,
    /// issued or cancelled.
    #[schemars(with = "LedgerWord")]
    pub entry: EnumStr,
    /// When it happened.
    pub at: Time,
    /// The plan.
    pub instance: Name,
    /// For `issued`: the agreed plan.
    pub plan: Option<IssuedAnswer>,
    /// For `cancelled`: the reason.
    pub reason: Option<Name>,
}

impl LedgerEntryAnswer {
    /// Converts a customer's ledger entry to its API form.
    pub fn new(customer: &CustomerId, entry: &LedgerEntry) -> Self {
        let (kind, instance, plan, reason) = match entry {
            LedgerEntry::Issued(issued) => {
                ("issued", &issued.terms.instance, Some(IssuedAnswer::from_issued(issued)), None)
            }
            LedgerEntry::Cancelled(cancelled) => {
                ("cancelled", &cancelled.instance, None, cancelled.reason.clone())
            }
        };
        LedgerEntryAnswer {
            customer: customer.as_str().to_owned(),
            entry_id: entry.id(),
            entry: kind.into(),
            at: Time(entry.at()),
            instance: instance.clone(),
            plan,
            reason,
        }
    }
}
