//! The arrivals and message totals of a journey's steps.

use crate::results::rows::{missed_entries_key, read_arrivals};
use actix_web::web;
use futures_util::future::try_join_all;
use node_api::delivery::{JourneyMessages, StepMessages};
use node_api::origin::MessageTotals;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::{Core, origin_totals, path_parameter};
use playbook::Name;
use playbook::base::origin::Origin;
use playbook::journeys::Action;

path_parameter!(JourneyPath, "journey", "the journey's id");

/// `GET /v1/journeys/{journey}/messages`
pub async fn show(core: web::Data<Core>, JourneyPath(id): JourneyPath) -> ApiResult<JourneyMessages> {
    let playbook = core.node.require_playbook()?.playbook;
    let journey = playbook.journeys.get(&id);
    let reached = read_arrivals(&*core.store, &id).await?;
    let step_ids: Vec<Name> = match journey {
        Some(journey) => {
            let sending = journey
                .steps
                .iter()
                .filter(|step| matches!(step.action, Action::Message(_) | Action::Offer(_)));
            sending.map(|step| Name::clone(&step.id)).collect()
        }
        None if reached.is_empty() => {
            return Err(Problem::not_found(
                "unknown_journey",
                format!("the active playbook has no journey {id}"),
            ));
        }
        // Customers continue in a journey that was removed.
        None => reached.keys().map(|step| Name::from(&**step)).collect(),
    };

    let read = async |step: Name| {
        let origin =
            Origin::Journey { journey: id.as_str().into(), step: Name::clone(&step), entered_by: None };
        let messages = origin_totals::read(&*core.store, &origin.to_string()).await?;
        Ok::<_, Problem>(StepMessages { step, messages })
    };
    let mut steps = try_join_all(step_ids.into_iter().map(read)).await?;
    steps.retain(|step| journey.is_some() || step.messages != MessageTotals::default());

    let missed = read_arrivals(&*core.store, &missed_entries_key(&id)).await?;
    Ok(reply::json(&JourneyMessages { steps, missed, reached }))
}
