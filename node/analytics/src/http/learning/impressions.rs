//! First-position impressions, with the tags at decision time. Their outcomes are in the fact log.

use crate::learner::offer_events::{load_decision, response_window_end};
use actix_web::web;
use engine::decision::script::external_value;
use engine::policy::holdout::MarketingAction;
use node_api::fact::{FactAnswer, FactsQuery};
use node_api::impression::{ShowingAnswer, ShowingsPage, ShowingsQuery};
use node_api::time::Time;
use node_api::value::to_json;
use node_facts::http::facts::read_problem;
use node_facts::reader::FactReader;
use node_playbooks::Playbooks;
use node_web::Core;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use playbook::base::decision_request::Delivery;
use playbook::{Objective, Playbook};
use std::sync::Arc;

const TURNS_PER_PAGE: usize = 500;

/// `GET /v1/learning/showings`
pub async fn list(query: web::Query<ShowingsQuery>, core: web::Data<Core>) -> ApiResult<ShowingsPage> {
    let ShowingsQuery { after, with_control } = query.into_inner();
    let facts_query = FactsQuery { after, types: Some("decision".to_owned()), limit: None, follow: None };
    let mut reader =
        FactReader::new(Arc::clone(&core.store), facts_query.position()?, facts_query.filter()?, None);
    let active = core.node.require_playbook()?.playbook;
    let facts = reader.read_next(TURNS_PER_PAGE, TURNS_PER_PAGE).await;
    let mut impressions = Vec::new();
    for fact in facts.map_err(|error| read_problem(error, core.options.facts_days))? {
        impressions.extend(impression(&core, fact, &active, with_control == Some(true)).await?);
    }
    let outcome_windows_ms =
        active.results.outcomes.iter().map(|outcome| (outcome.id.clone(), outcome.within_ms)).collect();
    let page = ShowingsPage {
        showings: impressions,
        position: reader.position().map(|position| position.encode()),
        outcome_windows_ms,
    };
    Ok(reply::json_bytes(core.blocking_pool.run(move || serde_json::to_vec(&page)).await?))
}

async fn impression(
    core: &Core,
    fact: FactAnswer,
    active: &Playbook,
    with_control: bool,
) -> Result<Option<ShowingAnswer>, Problem> {
    let decision_id = fact.data.get("decision_id").and_then(|id| id.as_str());
    let Some((customer, decision_id)) = fact.subject.zip(decision_id) else { return Ok(None) };
    let Some((id, row)) = load_decision(&*core.store, &customer, decision_id).await? else { return Ok(None) };
    let decision = &row.decision;
    let playbook = core.state::<Playbooks>().by_id(&row.decision.playbook).await?;
    let withheld = match &row.trial {
        Some(trial) => (!trial.is_treated).then_some(&trial.offer),
        None => decision
            .counterfactual
            .as_ref()
            .filter(|_| decision.items.is_empty() && row.request.delivery != Delivery::Prefetch),
    };
    let withheld = withheld.filter(|_| with_control);
    let item = row.impression().filter(|_| withheld.is_none());
    let Some(offer) = withheld.or(item.map(|item| &item.offer)).and_then(|id| playbook.offer(id)) else {
        return Ok(None);
    };
    let treatment_probability = match playbook.objective {
        Objective::Acceptance => {
            Some(MarketingAction::from_offer(offer, &playbook, decision.at).treated_share())
        }
        Objective::Incremental { .. } => row.trial.as_ref().map(|trial| trial.probability),
    };
    let learnable = row.features(&id, &playbook)?.into_iter().filter(|(tag, _)| active.is_learnable(*tag));
    let features = learnable.map(|(tag, value)| {
        (playbook.tags[&tag].id.to_string(), to_json(&external_value(&playbook, tag, &value)))
    });
    Ok(Some(ShowingAnswer {
        customer,
        decision_id: decision_id.to_owned(),
        at: Time(decision.at),
        ripe_at: Time(response_window_end(offer, &decision.channel, decision.direction, decision.at)),
        channel: decision.channel.clone(),
        direction: decision.direction.as_str().into(),
        offer: offer.id.clone(),
        control: withheld.is_some(),
        treatment_probability,
        propensity: item.map_or(0.0, |item| item.propensity),
        shown_probability: item.map_or(0.0, |item| item.shown_probability),
        value: item.map_or(0.0, |item| item.value),
        features: features.collect(),
    }))
}
