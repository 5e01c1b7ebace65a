//! Customers' positions in a journey, and their migration to a newer version.

pub mod preview;

use crate::limits;
use crate::limits::{FieldError, NAME_BYTES_MAX};
use crate::scan;
use crate::scan::ScanPage;
use crate::strict;
use crate::time::Time;
use engine::journeys::change_version::JourneyMigration;
use engine::state::journey::JourneyInstance;
use playbook::Name;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Maximum step mappings per migration, equal to a journey's step limit.
const STEPS_MAX: usize = 64;

/// Selects a journey and a page of customers.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "StandingQuery")]
pub struct JourneyPositionsQuery {
    /// The journey's id.
    pub journey: String,
    /// Customers to scan, 1 to 1000; default: 200.
    #[schemars(range(min = 1, max = 1000))]
    #[serde(default, deserialize_with = "strict::integer_in_query")]
    pub limit: Option<i64>,
    /// `next_cursor` of the previous page.
    pub cursor: Option<String>,
}

impl JourneyPositionsQuery {
    /// The page to read.
    pub fn page(&self) -> Result<ScanPage, FieldError> {
        scan::parse_page(self.limit, self.cursor.as_ref())
    }
}

/// The customers in a journey.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "StandingPage")]
pub struct JourneyPositionsPage {
    /// The journey.
    pub journey: String,
    /// The active version; null: the active playbook has no such journey.
    pub version: Option<Name>,
    /// The steps of the active version.
    pub steps: Vec<Name>,
    /// Customers in the journey.
    pub standing: Vec<JourneyPositionAnswer>,
    /// Customers scanned for this page.
    pub walked: usize,
    /// Cursor of the next page; null: this was the last.
    pub next_cursor: Option<String>,
}

/// A customer in a journey.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "StandingAnswer")]
pub struct JourneyPositionAnswer {
    /// The customer's id; empty for callers who may only count them.
    pub customer: String,
    /// The version that the customer is in.
    pub version: Name,
    /// The step that the customer is at.
    pub step: Name,
    /// When the customer came to this step.
    pub since: Time,
}

impl JourneyPositionAnswer {
    /// Describes a customer's position in a journey.
    pub fn new(customer: &str, instance: &JourneyInstance) -> Self {
        let version = Name::clone(&instance.version);
        let step = Name::clone(&instance.step);
        JourneyPositionAnswer { customer: customer.to_owned(), version, step, since: Time(instance.since) }
    }
}

/// How to migrate customers from an older version of a journey.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct JourneyMoveBody {
    /// The journey's id.
    #[schemars(length(min = 1, max = 128))]
    pub journey: Name,
    /// Maps each old step to a step of the active version, or to `end`.
    #[serde(deserialize_with = "strict::typed_map")]
    pub steps: BTreeMap<Name, Name>,
}

impl JourneyMoveBody {
    /// Validates the body and converts it to the engine's command.
    pub fn into_move(self) -> Result<JourneyMigration, FieldError> {
        check_steps(&self.journey, &self.steps, 1)?;
        Ok(JourneyMigration { journey: self.journey, steps: self.steps })
    }
}

/// The outcome of a migrated instance, in a migration's job.
pub const MOVED: &str = "moved";
/// The outcome of an instance whose step has no successor.
pub const STAYED: &str = "stayed";
/// The target that ends a journey.
pub const END: &str = "end";
const RATE_MAX: u32 = 100_000;

/// A migration of all customers in older versions of a journey. Since `ClusterVersion::V4`.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct JourneyMigrationBody {
    /// The journey's id.
    #[schemars(length(min = 1, max = 128))]
    pub journey: Name,
    /// Maps old steps to steps of the active version, or to `end`. Customers at other steps continue at the step of the same name, or stay.
    #[serde(default, deserialize_with = "strict::typed_map")]
    pub steps: BTreeMap<Name, Name>,
    /// Customers per second in the whole cluster, 1 to 100,000.
    #[schemars(range(min = 1, max = 100_000))]
    pub rate: u32,
}

impl JourneyMigrationBody {
    /// Validates what does not depend on the playbook.
    pub fn check(&self) -> Result<(), FieldError> {
        if !(1..=RATE_MAX).contains(&self.rate) {
            return Err(FieldError::new("bad_request", format!("rate must be 1 to {RATE_MAX}")));
        }
        check_steps(&self.journey, &self.steps, 0)
    }
}

fn check_steps(journey: &str, steps: &BTreeMap<Name, Name>, count_min: usize) -> Result<(), FieldError> {
    limits::check_name("journey", journey, NAME_BYTES_MAX)?;
    if !(count_min..=STEPS_MAX).contains(&steps.len()) {
        return Err(FieldError::new(
            "bad_request",
            format!("steps must hold {count_min} to {STEPS_MAX} steps"),
        ));
    }
    for (from, to) in steps {
        limits::check_name("steps", from, NAME_BYTES_MAX)?;
        limits::check_name(&format!("steps.{from}"), to, NAME_BYTES_MAX)?;
    }
    Ok(())
}

/// The result of the migration.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[schemars(rename = "JourneyMoved")]
pub struct MoveJourneyAnswer {
    /// How many of the customer's journeys were migrated to the active version.
    pub moved: usize,
}

/// The result of removing a customer from a journey.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct JourneyRemoval {
    /// How many instances were ended; 0 if the customer was not in the journey.
    pub removed: usize,
    /// How many of the journey's queued messages were cancelled.
    pub cancelled: usize,
}
