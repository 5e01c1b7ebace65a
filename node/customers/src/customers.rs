//! A customer's data: the 360-degree view, consents, tags, overrides, journeys.

use actix_web::web;
use bytes::Bytes;
use engine::decision::Revision;
use engine::profile::tags::{PatchOutcome, TagPatch};
use engine::state::policy::overrides::OVERRIDE_TEXT_BYTES_MAX;
use engine::state::profile::consent::{ConsentRules, PROFILING};
use engine::turn::{Command, Reply};
use node_api::consent::{ConsentAnswer, ConsentBody, ConsentsAnswer, PutConsentsAnswer, StandingNoAnswer};
use node_api::customer::{CustomerAnswer, TagsAnswer, TagsPatch};
use node_api::journey::{JourneyMoveBody, JourneyRemoval, MoveJourneyAnswer};
use node_api::normalisation::UnderstoodWord;
use node_api::overrides::{OverrideBody, OverrideChangeAnswer, OverrideQuery};
use node_delivery::addresses::push_tokens::{claim_push_tokens, push_tokens};
use node_runtime::routing::Priority;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::require;
use node_web::customer::{RecordedConsents, load_customer, load_view, record_consents};
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult, ReplyOrigin};
use node_web::request::{self, Body};
use node_web::{Core, path_parameter};
use playbook::base::consent::ANY_CHANNEL;
use playbook::base::customer_id::CustomerId;
use playbook::base::version::ClusterVersion;
use playbook::{Name, Playbook};
use std::collections::BTreeSet;

/// Maximum consents per request; enough for all purposes in all channels.
const CONSENTS_MAX: usize = 1000;

/// `GET /v1/customers/{id}`
pub async fn show(core: web::Data<Core>, caller: Caller, customer: CustomerId) -> ApiResult<CustomerAnswer> {
    let (origin, view) = load_view(&core, &customer).await?;
    let mask = TagMask::new(caller, core.node.playbook().map(|active| active.playbook));
    Ok(reply::customer_json(origin, &mask.apply(CustomerAnswer::from_view(&view, origin.revision()))))
}

/// `GET /v1/customers/{id}/consents`
pub async fn consents(core: web::Data<Core>, customer: CustomerId) -> ApiResult<ConsentsAnswer> {
    let (origin, view) = load_view(&core, &customer).await?;
    let stored = load_customer(&core, &view.customer).await?;
    let now = (core.clock)();
    let permitted = |playbook: &Playbook| {
        let channels = playbook.channels.iter().filter(|(_, channel)| !channel.orders_only);
        let channels: Vec<Name> = channels.map(|(id, _)| id.clone()).chain([ANY_CHANNEL.into()]).collect();
        let known_purposes = view.consents.iter().map(|record| record.purpose.clone());
        let known_purposes =
            known_purposes.chain(playbook.default_bases.0.iter().map(|(purpose, _)| purpose.clone()));
        let purposes: BTreeSet<Name> = known_purposes.chain(["marketing".into(), PROFILING.into()]).collect();
        let rules = ConsentRules::for_revision(playbook, Revision::for_version(ClusterVersion::active()));
        let by_channel = |purpose: Name| {
            let permits = |id: &Name| stored.consents.permits(&purpose, id, rules, now);
            (purpose.clone(), channels.iter().map(|id| (id.clone(), permits(id))).collect())
        };
        purposes.into_iter().map(by_channel).collect()
    };
    let response = ConsentsAnswer {
        permitted: core.node.playbook().map(|active| permitted(&active.playbook)).unwrap_or_default(),
        consents: view.consents.iter().map(ConsentAnswer::from_record).collect(),
        history: view.consent_history.iter().map(ConsentAnswer::from_record).collect(),
    };
    Ok(reply::customer_json(origin, &response))
}

/// `PUT /v1/customers/{id}/consents`
///
/// # Errors
/// 400 `bad_consents`, request and call errors, or a rejected command.
pub async fn put_consents(
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
    body: Body<Vec<ConsentBody>>,
) -> ApiResult<PutConsentsAnswer> {
    let body = body.bytes(&core).await?;
    let parse = |body: &Bytes| request::parse_list::<ConsentBody>(body, CONSENTS_MAX);
    let consents = request::parse_body(&core, body, parse).await?.filter(|consents| !consents.is_empty());
    let Some(consents) = consents else {
        return Err(Problem::bad_request("bad_consents", format!("expected 1 to {CONSENTS_MAX} consents")));
    };
    let now = (core.clock)();
    let to_record = |(ix, consent): (usize, ConsentBody)| {
        consent
            .into_record(now)
            .map_err(|error| Problem::bad_request("bad_consents", format!("[{ix}].{}", error.detail)))
    };
    let mut records = consents.into_iter().enumerate().map(to_record).collect::<Result<Vec<_>, _>>()?;
    let has_opt_out = records.iter().any(|record| record.state.is_opt_out());
    if records.iter().any(|record| !record.state.is_opt_out())
        && let Err(forbidden) = require(&caller, Right::Consents)
    {
        if !has_opt_out {
            return Err(forbidden);
        }
        records.retain(|record| record.state.is_opt_out());
        record_consents(&core, &customer, records, Priority::Event).await?;
        let detail =
            format!("the opt-outs are recorded, and nothing else: {}", forbidden.to_document().detail);
        return Err(forbidden.with_detail(detail));
    }
    let active = core.node.playbook();
    let normalised_names = active
        .map(|active| UnderstoodWord::in_consents(&records, &active.playbook.vocabulary))
        .unwrap_or_default();
    let RecordedConsents { origin, recorded, prevailing_opt_outs, matched, is_superseded } =
        record_consents(&core, &customer, records, Priority::Event).await?;
    let remaining_opt_outs = prevailing_opt_outs.iter().map(StandingNoAnswer::from_record).collect();
    Ok(reply::customer_json(
        origin,
        &PutConsentsAnswer {
            noted: recorded,
            matched: has_opt_out.then_some(matched),
            understood: normalised_names,
            not_undone: remaining_opt_outs,
            superseded: is_superseded,
        },
    ))
}

/// `PUT /v1/customers/{id}/overrides`
///
/// # Errors
/// 400 `bad_text`, request and call errors, or a rejected command.
pub async fn put_override(
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
    body: Body<OverrideBody>,
) -> ApiResult<OverrideChangeAnswer> {
    let body = body.read(&core).await?;
    let mut new_override = body.into_override((core.clock)())?;
    // A care desk tool shares one token among its agents, so the agent's name is appended to the token's.
    if caller.token().is_some() && *new_override.by != *caller.name() {
        let by = format!("{} for {}", caller.name(), new_override.by);
        new_override.by = by[..by.floor_char_boundary(OVERRIDE_TEXT_BYTES_MAX)].into();
    }
    change_override(&core, &customer, Command::PutOverride(new_override)).await
}

/// `DELETE /v1/customers/{id}/overrides`
pub async fn remove_override(
    core: web::Data<Core>,
    query: web::Query<OverrideQuery>,
    customer: CustomerId,
) -> ApiResult<OverrideChangeAnswer> {
    let Some(offer) = query.into_inner().offer else {
        return Err(Problem::bad_request(
            "bad_query",
            "offer is missing: name the offer whose override is to end",
        ));
    };
    change_override(&core, &customer, Command::RemoveOverride(offer)).await
}

async fn change_override(
    core: &Core,
    customer: &CustomerId,
    command: Command,
) -> ApiResult<OverrideChangeAnswer> {
    let response = core.router.call(customer, command, Priority::Care).await?;
    let origin = ReplyOrigin::from(&response);
    match response.reply {
        Reply::Overridden { applied } => Ok(reply::customer_json(origin, &OverrideChangeAnswer { applied })),
        other => Err(reply::into_problem(other)),
    }
}

/// `PATCH /v1/customers/{id}/tags`
pub async fn patch_tags(
    core: web::Data<Core>,
    customer: CustomerId,
    body: Body<TagsPatch>,
) -> ApiResult<TagsAnswer> {
    let patch = body.read(&core).await?;
    let patch = patch.into_patch()?;
    let (origin, outcome) = patch_customer_tags(&core, &customer, patch).await?;
    Ok(reply::customer_json(origin, &TagsAnswer::from(outcome)))
}

/// Sets and unsets tags of a customer.
pub async fn patch_customer_tags(
    core: &Core,
    customer: &CustomerId,
    patch: TagPatch,
) -> Result<(ReplyOrigin, PatchOutcome), Problem> {
    let tokens = core.node.playbook().map_or_else(Vec::new, |active| push_tokens(&patch, &active.playbook));
    let set_at = patch.as_of.unwrap_or_else(|| (core.clock)());
    let response = core.router.call(customer, Command::PatchTags(patch), Priority::Event).await?;
    let origin = ReplyOrigin::from(&response);
    match response.reply {
        Reply::Tags(outcome) => {
            if !tokens.is_empty() && !outcome.is_older {
                Box::pin(claim_push_tokens(core, &response.customer, &tokens, set_at)).await?;
            }
            Ok((origin, outcome))
        }
        other => Err(reply::into_problem(other)),
    }
}

path_parameter!(JourneyPath, "journey", "the journey's id");

/// `DELETE /v1/customers/{id}/journeys/{journey}`
///
/// # Errors
/// `unknown_journey`, or call errors.
pub async fn leave_journey(
    core: web::Data<Core>,
    customer: CustomerId,
    JourneyPath(journey): JourneyPath,
) -> ApiResult<JourneyRemoval> {
    let response =
        core.router.call(&customer, Command::LeaveJourney(journey.into()), Priority::Event).await?;
    let origin = (&response).into();
    match response.reply {
        Reply::JourneyLeft { removed, cancelled } => {
            Ok(reply::customer_json(origin, &JourneyRemoval { removed, cancelled }))
        }
        other => Err(reply::into_problem(other)),
    }
}

/// `POST /v1/customers/{id}/journeys`: migrates the customer from an older version of a journey.
///
/// # Errors
/// `unknown_journey`, `unknown_step`, or request and call errors.
pub async fn move_journey(
    core: web::Data<Core>,
    customer: CustomerId,
    body: Body<JourneyMoveBody>,
) -> ApiResult<MoveJourneyAnswer> {
    let body = body.read(&core).await?;
    let journey_move = body.into_move()?;
    let command = Command::MoveJourney(Box::new(journey_move));
    let response = core.router.call(&customer, command, Priority::Event).await?;
    let origin = (&response).into();
    match response.reply {
        Reply::JourneyMoved { moved } => Ok(reply::customer_json(origin, &MoveJourneyAnswer { moved })),
        other => Err(reply::into_problem(other)),
    }
}
