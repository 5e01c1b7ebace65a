//! Routes that pause sending: globally, or for a channel, campaign, offer, journey or campaign run.

use crate::gateway::holds::{CustomerListChunk, HoldError, HoldRegistry, run_key};
use actix_web::{HttpRequest, web};
use compiler::text::suggestion_suffix;
use engine::policy::holds::id_keys;
use node_api::hold::{
    HeldAnswer, HeldCustomersAnswer, HeldCustomersBody, HoldAnswer, HoldBody, HoldsAnswer, ReleaseQuery,
};
use node_playbooks::Playbooks;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::{audit_change, require};
use node_web::error::Problem;
use node_web::origin_totals::was_entered;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter};
use playbook::base::customer_id::CustomerId;
use playbook::base::hold::{Hold, HoldCause, HoldScope};
use playbook::base::version::ClusterVersion;
use playbook::{Name, Playbook, Timestamp};
use std::collections::BTreeSet;

path_parameter!(HoldPath, "hold", "hold");

/// `GET /v1/holds`
pub async fn list(core: web::Data<Core>) -> ApiResult<HoldsAnswer> {
    Ok(reply::json(&HoldsAnswer::from_holds(&*core.state::<HoldRegistry>().refresh(&core.node).await?)))
}

/// `POST /v1/holds`
///
/// # Errors
/// 422 `unknown_channel`, `unknown_campaign`, `unknown_offer`, `unknown_journey` or `unknown_experiment` if the active playbook lacks the
/// subject; 422 `unknown_run`; 409 `too_many_holds`.
pub async fn hold(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<HoldBody>,
) -> ApiResult<HeldAnswer> {
    let body = body.read(&core).await?;
    let mut new_hold = body.into_hold((core.clock)())?;
    if new_hold.scope == HoldScope::Stop {
        require(&caller, Right::Stop)?;
    }
    if caller.token().is_some() {
        new_hold.by = caller.name().into();
    }
    if new_hold.scope == HoldScope::Run && core.store.value(&run_key(&new_hold.subject)).await?.is_none() {
        let detail =
            format!("there is no campaign run {}; `rapport campaign list` shows them", new_hold.subject);
        return Err(Problem::invalid("unknown_run", detail));
    }
    let is_journey = new_hold.scope == HoldScope::Journey && new_hold.cause() != HoldCause::Experiment;
    let may_have_customers = is_journey && was_entered(&*core.store, &new_hold.subject).await?;
    if new_hold.scope != HoldScope::All && !may_have_customers {
        check_subject(&new_hold, &core.node.require_playbook()?.playbook)?;
    }
    if new_hold.scope == HoldScope::Stop
        && ClusterVersion::V7.is_active()
        && let Some(offer) = core.node.require_playbook()?.playbook.offer(&new_hold.subject)
    {
        core.state::<HoldRegistry>().note_terms(offer).await?;
    }
    let active_hold = core.state::<HoldRegistry>().hold(&new_hold, &core.node).await?;
    audit_change(&request, None, Some(active_hold.id()));
    let is_standalone = core.node.ownership().is_standalone();
    let in_flight = is_standalone.then(|| core.state::<HoldRegistry>().in_flight.count(&active_hold));
    Ok(reply::json(&HeldAnswer { hold: HoldAnswer::from_hold(&active_hold), in_flight }))
}

/// `POST /v1/holds/{hold}/customers`: limits the hold of a consent import to the listed customers.
///
/// # Errors
/// 404 `unknown_hold`, 409 `part_missing`, 413 `too_many_customers`. The hold then still applies to everybody.
pub async fn add_customers(
    core: web::Data<Core>,
    HoldPath(hold): HoldPath,
    body: Body<HeldCustomersBody>,
) -> ApiResult<HeldCustomersAnswer> {
    let body = body.read(&core).await?;
    if let Some(index) = body.customers.iter().position(|id| CustomerId::new(id.as_str()).is_none()) {
        let detail = format!("customers[{index}] must be 1 to 128 bytes without control characters");
        return Err(Problem::bad_request("bad_customer_id", detail));
    }
    let playbook = core.node.require_playbook()?.playbook;
    let chunk = core.blocking_pool.run(move || CustomerListChunk {
        offset: body.after,
        id_count: body.customers.len() as u64,
        keys: body.customers.iter().flat_map(|id| id_keys(id, &playbook)).collect(),
        is_last: body.last,
    });
    let customers =
        core.state::<HoldRegistry>().add_customers(&hold, chunk.await?, (core.clock)(), &core.node).await?;
    Ok(reply::json(&HeldCustomersAnswer { hold, customers }))
}

/// `DELETE /v1/holds/{hold}`
///
/// # Errors
/// 404 `unknown_hold`, 409 `replay_needed`.
pub async fn release(
    core: web::Data<Core>,
    query: web::Query<ReleaseQuery>,
    HoldPath(hold): HoldPath,
) -> ApiResult<HoldAnswer> {
    let registry = core.state::<HoldRegistry>();
    if !query.force && registry.awaits_replay(&hold).await? {
        let detail = "the store was restored, and lacks the opt-outs, erasures and revocations since its backup: these customers would \
            be contacted. Run `rapport store replay` with the journal. Without one, import the opt-outs and blocklists from your other \
            systems, repeat the erasures and revocations, and then resume with --force or force=true";
        return Err(Problem::conflict("replay_needed", detail));
    }
    let void_until = end_of_former_terms(&core, &hold).await?;
    registry.note_release_of_stop(&hold, (core.clock)(), void_until).await?;
    let released = registry.release(&hold, &core.node).await?;
    Ok(reply::json(&HoldAnswer::from_hold(&released)))
}

/// An offer may have been corrected before it was stopped. This is looked up at the release, since a stop must be quick.
async fn end_of_former_terms(core: &Core, hold_id: &str) -> Result<Option<Timestamp>, Problem> {
    let holds = core.state::<HoldRegistry>().refresh(&core.node).await?;
    let Some(stop) = holds.stops().find(|stop| stop.id() == hold_id) else { return Ok(None) };
    let playbook = core.node.require_playbook()?.playbook;
    let Some(offer) = playbook.offer(&stop.subject) else { return Ok(None) };
    Ok(core.state::<Playbooks>().end_of_former_terms(offer).await?)
}

/// Rejects a subject that the playbook does not have, because a typo would silently pause nothing.
pub fn check_subject(hold: &Hold, playbook: &Playbook) -> Result<(), Problem> {
    let offers = || playbook.offers.iter();
    let subjects: BTreeSet<&Name> = match hold.scope {
        HoldScope::All | HoldScope::Run => return Ok(()),
        HoldScope::Channel => {
            playbook.channels.keys().chain(offers().flat_map(|offer| offer.channels.iter())).collect()
        }
        HoldScope::Campaign => {
            let offer_campaigns = offers().filter_map(|offer| offer.campaign());
            playbook.calendar.iter().map(|entry| &entry.id).chain(offer_campaigns).collect()
        }
        HoldScope::Offer | HoldScope::Stop => offers().map(|offer| &offer.id).collect(),
        HoldScope::Journey if hold.cause() == HoldCause::Experiment => {
            playbook.experiments.iter().map(|experiment| &experiment.id).collect()
        }
        HoldScope::Journey => playbook.journeys.iter().map(|journey| &journey.id).collect(),
    };
    if subjects.contains(&hold.subject) {
        return Ok(());
    }
    let suggestion = suggestion_suffix(&hold.subject, subjects.iter().map(|name| &***name));
    let detail = format!("the playbook has no {} {}{suggestion}", hold.scope_name(), hold.subject);
    Err(match hold.scope {
        HoldScope::Journey if hold.cause() == HoldCause::Experiment => {
            Problem::invalid("unknown_experiment", detail)
        }
        HoldScope::Journey => Problem::invalid("unknown_journey", detail),
        HoldScope::Campaign => Problem::invalid("unknown_campaign", detail),
        HoldScope::Offer | HoldScope::Stop => Problem::invalid("unknown_offer", detail),
        HoldScope::Channel | HoldScope::All | HoldScope::Run => Problem::invalid("unknown_channel", detail),
    })
}

impl From<HoldError> for Problem {
    fn from(error: HoldError) -> Self {
        let text = error.to_string();
        match error {
            HoldError::Unknown { .. } => Problem::not_found("unknown_hold", text),
            HoldError::TooMany => Problem::conflict("too_many_holds", text),
            HoldError::ChunkMissing { .. } => Problem::conflict("part_missing", text),
            HoldError::TooManyCustomers => Problem::too_large("too_many_customers", text),
            HoldError::Store(error) => error.into(),
        }
    }
}
