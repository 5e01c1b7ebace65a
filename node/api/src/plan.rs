//! Price plans made for one customer: their terms, how to rate at a moment, and the ledger.

use crate::enums::{LedgerWord, NoPlanWord, Word};
use crate::lenient;
use crate::limits::FieldError;
use crate::response::ByWord;
use crate::time::Time;
use engine::command::plans::PlanCancel;
use engine::customer::billing::BillingState;
use engine::customer::plans::{IssuedPlan, LedgerEntry, NoPlan, Rate};
use engine::decision::PlanTerms;
use playbook::Name;
use playbook::base::customer_id::CustomerId;
use playbook::base::response::ResponseBy;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// A reason for a cancellation may be this long.
const REASON_BYTES_MAX: usize = 256;

/// A plan as offered to one customer.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct PlanAnswer {
    /// The plan's globally unique id, and billing's idempotency key.
    pub instance: Name,
    /// The kind of plan.
    pub id: Name,
    /// How much it holds.
    pub volume: f64,
    /// What the volume is counted in.
    pub unit: Name,
    /// What it costs for its whole time, in the currency's smallest parts.
    pub price_minor: i64,
    /// The same in the currency.
    pub price: f64,
    /// ISO 4217 code.
    pub currency: Name,
    /// The line it is for; null: all of them.
    pub line: Option<Name>,
    /// From when on it may be used.
    pub valid_from: Time,
    /// The first moment at which it may not.
    pub valid_to: Time,
    /// The first moment at which it can't be accepted any more.
    pub accept_until: Time,
    /// The playbook whose formulas made it.
    pub playbook: Name,
}

impl PlanAnswer {
    /// As JSON.
    pub fn of(terms: &PlanTerms) -> Self {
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
    /// What was agreed.
    #[serde(flatten, deserialize_with = "lenient::flattened")]
    pub plan: PlanAnswer,
    /// The offer it was offered by.
    pub offer: Name,
    /// The id it was issued to.
    pub holder: String,
    /// When it was accepted.
    pub accepted_at: Time,
    /// From when on it counts.
    pub begins_at: Time,
    /// The first moment at which it counts no more, unless a newer one replaces it before.
    pub ends_at: Time,
    /// When it was cancelled.
    pub cancelled_at: Option<Time>,
}

impl IssuedAnswer {
    /// As JSON.
    pub fn of(issued: &IssuedPlan) -> Self {
        IssuedAnswer {
            plan: PlanAnswer::of(&issued.terms),
            offer: issued.terms.offer.clone(),
            holder: issued.holder.as_str().to_owned(),
            accepted_at: Time(issued.accepted_at),
            begins_at: Time(issued.begins_at()),
            ends_at: Time(issued.ends_at()),
            cancelled_at: issued.cancelled_at.map(Time),
        }
    }
}

/// Which moment to rate.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RateQuery {
    /// The moment; default: now.
    pub at: Option<Time>,
}

/// How to rate a customer at a moment.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RatesAnswer {
    /// Whom.
    pub customer: String,
    /// The moment.
    pub at: Time,
    /// One entry for each unit and line that ever had a plan; empty: no plan was ever issued.
    pub rates: Vec<RateAnswer>,
    /// Billing's backlog; null: it has received everything, or is not notified.
    pub billing: Option<BillingAnswer>,
}

/// Instructions that billing has not received yet.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct BillingAnswer {
    /// How many.
    pub waiting: usize,
    /// How often the first of them was dispatched.
    pub attempts: u32,
    /// The last error.
    pub last_error: Option<Name>,
}

impl BillingAnswer {
    /// As JSON.
    pub fn of(state: BillingState) -> Option<Self> {
        let BillingState { waiting, attempts, last_error } = state;
        (waiting > 0).then_some(BillingAnswer { waiting, attempts, last_error })
    }
}

/// How to rate one unit on one line.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct RateAnswer {
    /// What is counted.
    pub unit: Name,
    /// On which line; null: on any that has no plan of its own.
    pub line: Option<Name>,
    /// The plan to rate by.
    pub plan: Option<IssuedAnswer>,
    /// Why there is none: `not_begun`, `expired` or `cancelled`.
    #[schemars(with = "Option<NoPlanWord>")]
    pub reason: Option<Word>,
    /// When the first one begins, or the last one ended.
    pub since: Option<Time>,
}

impl RateAnswer {
    /// As JSON.
    pub fn of(rate: &Rate<'_>) -> Self {
        let (reason, since) = match rate.plan {
            Ok(_) => (None, None),
            Err(NoPlan::NotBegun(at)) => (Some("not_begun"), Some(at)),
            Err(NoPlan::Expired(at)) => (Some("expired"), Some(at)),
            Err(NoPlan::Cancelled(at)) => (Some("cancelled"), Some(at)),
        };
        RateAnswer {
            unit: rate.unit.clone(),
            line: rate.line.cloned(),
            plan: rate.plan.ok().map(IssuedAnswer::of),
            reason: reason.map(Into::into),
            since: since.map(Time),
        }
    }
}

/// How a plan is cancelled.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CancelQuery {
    /// From when on; default: now.
    pub at: Option<Time>,
    /// Why, as a code or in words.
    pub reason: Option<Name>,
    /// The source; default: the customer.
    pub by: Option<ByWord>,
}

impl CancelQuery {
    /// The cancellation as the actors know it.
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

/// What a cancellation did.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct CancelAnswer {
    /// The plan.
    pub instance: Name,
    /// False when it was cancelled or over already.
    pub applied: bool,
}

/// Where the ledger goes on.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct LedgerQuery {
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

/// A part of the ledger of all plans. It may hold no entry before the end.
#[derive(Clone, Debug, Default, Serialize, Deserialize, JsonSchema)]
pub struct LedgerPage {
    /// Entries, customer by customer, newest first.
    pub entries: Vec<LedgerEntryAnswer>,
    /// Customers scanned.
    pub customers: u64,
    /// Entries that customers have made and the ledger does not hold: an alarm.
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
    /// Under whose id it was written.
    pub customer: String,
    /// Unique for the customer.
    pub entry_id: String,
    /// issued or cancelled.
    #[schemars(with = "LedgerWord")]
    pub entry: Word,
    /// When it happened.
    pub at: Time,
    /// The plan.
    pub instance: Name,
    /// For `issued`: what was agreed.
    pub plan: Option<IssuedAnswer>,
    /// For `cancelled`: why.
    pub reason: Option<Name>,
}

impl LedgerEntryAnswer {
    /// As JSON.
    pub fn of(customer: &CustomerId, entry: &LedgerEntry) -> Self {
        let (word, instance, plan, reason) = match entry {
            LedgerEntry::Issued(issued) => {
                ("issued", &issued.terms.instance, Some(IssuedAnswer::of(issued)), None)
            }
            LedgerEntry::Cancelled(cancelled) => {
                ("cancelled", &cancelled.instance, None, cancelled.reason.clone())
            }
        };
        LedgerEntryAnswer {
            customer: customer.as_str().to_owned(),
            entry_id: entry.id(),
            entry: word.into(),
            at: Time(entry.at()),
            instance: instance.clone(),
            plan,
            reason,
        }
    }
}
