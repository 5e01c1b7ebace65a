//! A customer's history: contacts, decisions and their explanations.

use crate::decisions::{find_decision, with_titles};
use actix_web::{HttpRequest, web};
use actors::serving::outcome_counts::load_outcome_counts;
use engine::effects::logged_decision::LoggedDecision;
use engine::state::sending::trace::view_from_row;
use learning::PriorTable;
use learning::priors::LearnedTiers;
use learning::tiers::Scorer;
use node_api::cursor::write_row_cursor;
use node_api::customer::ContactAnswer;
use node_api::decision::DecisionAnswer;
use node_api::explanation::ExplanationAnswer;
use node_api::history::{ContactsPage, DecisionsPage, OfferQuery, PageQuery};
use node_delivery::content::{expand_decision, read_decisions};
use node_playbooks::Playbooks;
use node_runtime::store::model_tables::read_table;
use node_runtime::store::partial;
use node_web::customer::load_view;
use node_web::customer_rows::CustomerRows;
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult};
use node_web::{Core, path_parameter};
use playbook::Playbook;
use playbook::base::customer_id::CustomerId;
use std::sync::Arc;
use storage::ContactRow;

path_parameter!(DecisionPath, "decision_id", "decision_id");

/// `GET /v1/customers/{id}/contacts`
pub async fn contacts(
    core: web::Data<Core>,
    query: web::Query<PageQuery>,
    customer: CustomerId,
) -> ApiResult<ContactsPage> {
    let page = query.page()?;
    let (origin, view) = load_view(&core, &customer).await?;
    let row_page = CustomerRows::from_view(&view).contacts(&*core.store, &page).await?;
    let next_cursor = row_page.next.map(|(at_ms, id)| write_row_cursor(at_ms, &id));
    let contacts = partial::collect(row_page.rows.iter().map(|row| contact_response(&core, row)))?;
    Ok(reply::customer_json(origin, &ContactsPage { contacts, next_cursor }))
}

/// `GET /v1/customers/{id}/decisions`
pub async fn decisions(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<PageQuery>,
    customer: CustomerId,
) -> ApiResult<DecisionsPage> {
    let page = query.page()?;
    let (origin, view) = load_view(&core, &customer).await?;
    let row_page = CustomerRows::from_view(&view).decisions(&*core.store, &page).await?;
    let next_cursor = row_page.next.map(|(at_ms, id)| write_row_cursor(at_ms, &id));
    let mask = TagMask::from_request(&request, &core);
    let to_response = |logged: &LoggedDecision| {
        with_titles(&core, mask.mask_decision(DecisionAnswer::new(&view.customer, &logged.decision)))
    };
    let decisions = read_decisions(&core, &row_page.rows).await?.iter().map(to_response).collect();
    Ok(reply::customer_json(origin, &DecisionsPage { decisions, next_cursor }))
}

/// `GET /v1/customers/{id}/decisions/{decision_id}`: replays a logged decision, with the result for every offer.
pub async fn explain(
    request: HttpRequest,
    core: web::Data<Core>,
    query: web::Query<OfferQuery>,
    customer: CustomerId,
    DecisionPath(decision_id): DecisionPath,
) -> ApiResult<ExplanationAnswer> {
    let (origin, view) = load_view(&core, &customer).await?;
    let (customer, logged) = find_decision(&core, &CustomerRows::from_view(&view), &decision_id).await?;
    let mask = TagMask::from_request(&request, &core);
    let response = explain_logged(&core, mask, customer, logged, query.into_inner().offer).await?;
    Ok(reply::customer_json(origin, &response))
}

/// Replays and explains a logged decision. With `offer`, only that offer's result is included.
///
/// # Errors
/// 404 `unknown_offer`, store errors, or 500 for unreadable data.
pub(super) async fn explain_logged(
    core: &Core,
    mask: TagMask,
    customer: CustomerId,
    logged: LoggedDecision,
    offer: Option<String>,
) -> Result<ExplanationAnswer, Problem> {
    let playbook = core.state::<Playbooks>().by_id(&logged.decision.playbook).await?;
    if logged.inputs_expired {
        let logged = expand_decision(core, logged).await?;
        let response =
            mask.mask_explanation(ExplanationAnswer::without_replay(&customer, &logged), &playbook);
        return Ok(ExplanationAnswer { decision: with_titles(core, response.decision), ..response });
    }
    let priors = load_priors(core, &playbook, &logged).await.map_err(|error| match error {
        storage::StoreError::Corrupt(detail) => Problem::not_found("decision_unavailable", detail),
        error => Problem::from(error),
    })?;
    // Explaining every offer of a large catalogue is slow, so keep it off the request thread.
    let task = web::block(move || {
        let explanation = logged.explain(&customer, &playbook, &priors)?;
        let response = ExplanationAnswer::new(&customer, &logged.request, &explanation, offer.as_deref());
        let response = response.map(|response| mask.mask_explanation(response, &playbook));
        let response =
            response.map(|response| ExplanationAnswer { time_zones: logged.time_zones.clone(), ..response });
        response
            .ok_or_else(|| Problem::not_found("unknown_offer", "the decision's playbook has no such offer"))
    });
    task.await.map_err(|error| Problem::internal("internal", error.to_string()))?
}

/// Loads the priors that a decision used.
async fn load_priors(
    core: &Core,
    playbook: &Playbook,
    logged: &LoggedDecision,
) -> Result<Arc<PriorTable>, storage::StoreError> {
    let priors = match logged.evidence.as_deref() {
        None => PriorTable::from_playbook(playbook),
        Some(id) => PriorTable::from_outcome_counts(playbook, &load_outcome_counts(&*core.store, id).await?),
    };
    let learned = match logged.interactions.as_deref() {
        None => LearnedTiers::default(),
        Some(name) => {
            let (id, scorer) = Scorer::parse_name(name);
            let history = core.node.playbook().and_then(|active| active.history().cloned());
            let table = read_table(&*core.store, id, history.as_ref()).await?;
            LearnedTiers::new(playbook, &Arc::new(table), scorer)
        }
    };
    Ok(Arc::new(priors.with_learned_tiers(learned)))
}

/// A stored contact as the API shows it.
pub fn contact_response(core: &Core, row: &ContactRow) -> Result<ContactAnswer, Problem> {
    let view = view_from_row(&row.body, (core.clock)())?;
    let active = core.node.playbook().filter(|_| view.journey.is_none());
    let offer = active.as_ref().and_then(|active| active.playbook.offer(&view.offer));
    Ok(ContactAnswer { title: offer.map(|offer| offer.title.clone()), ..ContactAnswer::from_view(&view) })
}
