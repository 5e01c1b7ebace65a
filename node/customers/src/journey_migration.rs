//! Migrates all customers from older versions of a journey, as a scan. Those in a removed journey can only be moved to its end.

use actix_web::web;
use engine::journeys::change_version::JourneyMigration;
use engine::state::Customer;
use engine::turn::{Command, Reply};
use node_api::job::ScanAnswer;
use node_api::journey::{END, JourneyMigrationBody, MOVED, STAYED};
use node_runtime::jobs::JobResult;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::scan::writing::{NoOutcome, WritingScan, count_outcomes, outcome_of_error};
use node_web::scan::{self, PartGroup, PartPage, ScanCounters, ScanKind, ScanPart};
use node_web::{Core, path_parameter};
use playbook::base::customer_id::CustomerId;
use playbook::{Journey, Name};
use serde::Deserialize;
use serde_json::json;
use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;
use tokio::time::sleep;

path_parameter!(MigrationPath, "id", "the migration's id");

pub(crate) const KIND: ScanKind = ScanKind {
    name: "journey_migration",
    is_read_only: false,
    run: |core, part| Box::pin(run_part(core, part)),
    on_end: None,
};

const PAGE_ROWS: usize = 1_000;

/// `POST /v1/journey-migrations`
pub async fn start(core: web::Data<Core>, body: Body<JourneyMigrationBody>) -> ApiResult<ScanAnswer> {
    let body = body.read(&core).await?;
    body.check()?;
    let playbook = core.node.require_playbook()?.playbook;

    let journey = playbook.journeys.get(&body.journey).map(|journey| &**journey);
    if let Some(step) = body.steps.values().find(|step| ***step != *END && !has_step(journey, step)) {
        let detail = format!(
            "the active playbook has no step {step} in a journey {}; name one of its steps, or end",
            body.journey
        );
        return Err(Problem::invalid("unknown_step", detail));
    }
    Ok(reply::json(&scan::start_count(&core, KIND.name, json!(body)).await?.to_response()))
}

/// `GET /v1/journey-migrations/{id}`
pub async fn show(core: web::Data<Core>, MigrationPath(id): MigrationPath) -> ApiResult<ScanAnswer> {
    Ok(reply::json(&scan::require(&core, &KIND, &id).await?.to_response()))
}

async fn run_part(core: &Core, part: &mut ScanPart) -> JobResult {
    let body = JourneyMigrationBody::deserialize(&part.scan().params)?;
    let group = Rc::clone(part.group());
    part.write_all(&Migration { core, body, group, node_rate: Cell::default() }).await
}

struct Migration<'a> {
    core: &'a Core,
    body: JourneyMigrationBody,
    group: Rc<PartGroup>,
    node_rate: Cell<f64>,
}

struct Selected {
    customer: CustomerId,
    /// `None` if no instance can move.
    command: Option<Command>,
    /// The number of instances that have nowhere to go.
    staying: usize,
}

impl WritingScan for Migration<'_> {
    type Item = Selected;
    /// A code for each instance.
    type Outcome = Vec<String>;

    async fn read(&self, part: &mut ScanPart) -> JobResult<Option<PartPage<Selected>>> {
        self.node_rate.set(f64::from(self.body.rate) * part.node_share());
        let body = self.body.clone();
        let journey = self.core.node.require_playbook()?.playbook.journeys.get(&body.journey).cloned();
        part.read(PAGE_ROWS, move |customer| select(&customer, &body, journey.as_deref())).await
    }

    async fn pace(&self, selected: &Selected) -> JobResult<bool> {
        // Even a sleep of no length takes a timer's tick.
        let wait = async |delay: Duration| {
            if !delay.is_zero() {
                sleep(delay).await;
            }
        };
        if selected.command.is_some() {
            self.group.pace(|| self.node_rate.get(), wait).await;
        }
        Ok(true)
    }

    async fn attempt(&self, selected: &Selected, _: Duration) -> Result<Vec<String>, NoOutcome> {
        let mut codes = vec![STAYED.to_owned(); selected.staying];
        let Some(command) = selected.command.clone() else { return Ok(codes) };

        match self.core.router.call_scanned(&selected.customer, command).await.map(|response| response.reply)
        {
            Ok(Reply::JourneyMoved { moved } | Reply::JourneyLeft { removed: moved, .. }) => {
                codes.extend(vec![MOVED.to_owned(); moved]);
            }
            Ok(other) => codes.push(reply::into_problem(other).code().to_owned()),
            Err(error) => codes.push(outcome_of_error(error)?),
        }
        Ok(codes)
    }

    async fn count(&self, _: &PartPage<Selected>, outcomes: Vec<Vec<String>>) -> JobResult<ScanCounters> {
        Ok(count_outcomes(outcomes.into_iter().flatten()))
    }
}

/// `active` is `None` for a removed journey.
fn select(customer: &Customer, body: &JourneyMigrationBody, active: Option<&Journey>) -> Option<Selected> {
    let older = Vec::from_iter(customer.journeys.running().filter(|instance| {
        instance.journey == body.journey && active.is_none_or(|journey| journey.version != instance.version)
    }));
    if older.is_empty() {
        return None;
    }

    let mut steps = BTreeMap::new();
    let mut staying = 0;
    for step in older.iter().map(|instance| &instance.step) {
        let target = body.steps.get(step).unwrap_or(step);
        if **target == *END || has_step(active, target) {
            steps.insert(Name::clone(step), Name::clone(target));
        } else {
            staying += 1;
        }
    }

    let journey = Name::clone(&body.journey);
    let (command, staying) = match active {
        Some(_) if !steps.is_empty() => {
            (Some(Command::MoveJourney(Box::new(JourneyMigration { journey, steps }))), staying)
        }
        // Leaving ends all of a customer's instances.
        None if staying == 0 => (Some(Command::LeaveJourney(journey)), 0),
        _ => (None, older.len()),
    };
    Some(Selected { customer: customer.customer_id().clone(), command, staying })
}

fn has_step(journey: Option<&Journey>, id: &Name) -> bool {
    journey.is_some_and(|journey| journey.steps.iter().any(|step| step.id == *id))
}
