//! The headline of a report: how many customers reached the item's goal.

use crate::results::report::is_treated;
use engine::state::measurement::results::ReportKind;
use node_api::report::{GoalAnswer, GoalKind, GroupAnswer};
use node_delivery::gateway::holds::run_key;
use node_runtime::store::kv::Document;
use playbook::base::decision_request::OfferFilter;
use playbook::goals::{Goal, RunContent};
use playbook::{Name, Playbook};
use serde::{Deserialize, Serialize};
use storage::{Store, StoreError};

/// `None` for an item without a goal, and for one that the playbook no longer has.
pub(super) async fn summarize_goal(
    store: &dyn Store,
    (kind, id): (ReportKind, &str),
    playbook: Option<&Playbook>,
    groups: &[GroupAnswer],
) -> Result<Option<GoalAnswer>, StoreError> {
    let Some(playbook) = playbook else { return Ok(None) };
    let goal = match kind {
        ReportKind::Offer => playbook.offer(id).map(|offer| playbook.offer_goal(offer)),
        ReportKind::Journey => playbook.journeys.get(id).and_then(|journey| playbook.journey_goal(journey)),
        ReportKind::Campaign => read_run(store, id).await?.and_then(|run| playbook.run_goal(run.content())),
        ReportKind::UseCase | ReportKind::Experiment => None,
    };
    Ok(goal.map(|goal| count_reached(&goal, groups)))
}

async fn read_run(store: &dyn Store, id: &str) -> Result<Option<RunGoalFields>, StoreError> {
    Document::<RunGoalFields>::new(store, &run_key(id)).peek().await
}

fn count_reached(goal: &Goal, groups: &[GroupAnswer]) -> GoalAnswer {
    let kind = match goal {
        Goal::Outcome(_) => GoalKind::Outcome,
        Goal::Accepted => GoalKind::Accepted,
        Goal::Journey(_) => GoalKind::Journey,
    };
    let mut total = GoalAnswer { kind, id: goal.id().to_owned(), count: 0, customers: 0 };

    for group in groups.iter().filter(|group| is_treated(&group.id)) {
        total.count += total.result_in(group).map_or(0, |result| result.count);
        total.customers += group.customers;
    }
    total
}

/// The fields of a run's record that determine its goal.
#[derive(Serialize, Deserialize)]
struct RunGoalFields {
    #[serde(rename = "question")]
    spec: SpecFields,
    #[serde(rename = "pace")]
    settings: SettingsFields,
}

#[derive(Serialize, Deserialize)]
struct SpecFields {
    purpose: Name,
    #[serde(rename = "about")]
    offer_filter: Option<OfferFilter>,
    journey: Option<Name>,
}

#[derive(Serialize, Deserialize)]
struct SettingsFields {
    outcome: Option<Name>,
}

impl RunGoalFields {
    fn content(&self) -> RunContent<'_> {
        RunContent {
            outcome: self.settings.outcome.as_deref(),
            journey: self.spec.journey.as_deref(),
            offers: self.spec.offer_filter.as_ref(),
            purpose: &self.spec.purpose,
        }
    }
}
