//! A customer's data: the 360-degree view, consents, tags, overrides, journeys.

use actix_web::web;
use bytes::Bytes;
use engine::command::tags::{PatchOutcome, TagPatch};
use engine::command::{Command, Reply};
use engine::customer::consent::PROFILING;
use engine::customer::overrides::OVERRIDE_TEXT_BYTES_MAX;
use node_api::consent::{ConsentAnswer, ConsentBody, ConsentsAnswer, PutConsentsAnswer, StandingNoAnswer};
use node_api::customer::{CustomerAnswer, TagsAnswer, TagsPatch};
use node_api::journey::{JourneyMoveBody, MoveJourneyAnswer};
use node_api::overrides::{OverrideBody, OverrideChangeAnswer, OverrideQuery};
use node_api::understood::UnderstoodWord;
use node_runtime::routing::Priority;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::require;
use node_web::customer::{RecordedConsents, load_customer, load_view, record_consents};
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::reply::{self, ApiResult, ReplyOrigin};
use node_web::request::{self, Body};
use playbook::base::consent::ANY_CHANNEL;
use playbook::base::customer_id::CustomerId;
use playbook::{Name, Playbook};
use std::collections::BTreeSet;

/// Consents in one request at most: all purposes in all channels fit.
const CONSENTS_MAX: usize = 1000;

/// `GET /v1/customers/{id}`
pub async fn show(core: web::Data<Core>, caller: Caller, customer: CustomerId) -> ApiResult<CustomerAnswer> {
    let (origin, view) = load_view(&core, &customer).await?;
    let mask = TagMask::new(caller, core.node.playbook().map(|active| active.playbook));
    Ok(reply::customer_json(origin, &mask.apply(CustomerAnswer::of(&view, origin.revision()))))
}

/// `GET /v1/customers/{id}/consents`
pub async fn consents(core: web::Data<Core>, customer: CustomerId) -> ApiResult<ConsentsAnswer> {
    let (origin, view) = load_view(&core, &customer).await?;
    let (stored, now) = (load_customer(&core, &view.customer).await?, (core.clock)());
    let permitted = |playbook: &Playbook| {
        let channels = playbook.channels.iter().filter(|(_, channel)| !channel.orders_only);
        let channels: Vec<Name> = channels.map(|(id, _)| id.clone()).chain([ANY_CHANNEL.into()]).collect();
        let named = view.consents.iter().map(|record| record.purpose.clone());
        let named = named.chain(playbook.default_bases.0.iter().map(|(purpose, _)| purpose.clone()));
        let purposes: BTreeSet<Name> = named.chain(["marketing".into(), PROFILING.into()]).collect();
        let by_channel = |purpose: Name| {
            let permits = |id: &Name| stored.consents.permits(&purpose, id, &playbook.default_bases, now);
            (purpose.clone(), channels.iter().map(|id| (id.clone(), permits(id))).collect())
        };
        purposes.into_iter().map(by_channel).collect()
    };
    let answer = ConsentsAnswer {
        permitted: core.node.playbook().map(|active| permitted(&active.playbook)).unwrap_or_default(),
        consents: view.consents.iter().map(ConsentAnswer::of).collect(),
        history: view.consent_history.iter().map(ConsentAnswer::of).collect(),
    };
    Ok(reply::customer_json(origin, &answer))
}

/// `PUT /v1/customers/{id}/consents`
///
/// # Errors
/// 400 `bad_consents`, those of the request and the call, and a refusal of the customer's.
pub async fn put_consents(
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
    body: Body<Vec<ConsentBody>>,
) -> ApiResult<PutConsentsAnswer> {
    let body = body.bytes(&core).await?;
    let read = |body: &Bytes| request::parse_list::<ConsentBody>(body, CONSENTS_MAX);
    let notes = request::parse_body(&core, body, read).await?.filter(|notes| !notes.is_empty());
    let Some(notes) = notes else {
        return Err(Problem::bad_request("bad_consents", format!("expected 1 to {CONSENTS_MAX} consents")));
    };
    let now = (core.clock)();
    let record = |(place, note): (usize, ConsentBody)| {
        note.into_record(now)
            .map_err(|error| Problem::bad_request("bad_consents", format!("[{place}].{}", error.detail)))
    };
    let mut records = notes.into_iter().enumerate().map(record).collect::<Result<Vec<_>, _>>()?;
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
    let understood = active
        .map(|active| UnderstoodWord::in_consents(&records, &active.playbook.vocabulary))
        .unwrap_or_default();
    let RecordedConsents { origin, recorded, prevailing_opt_outs, matched } =
        record_consents(&core, &customer, records, Priority::Event).await?;
    let not_undone = prevailing_opt_outs.iter().map(StandingNoAnswer::of).collect();
    Ok(reply::customer_json(
        origin,
        &PutConsentsAnswer {
            noted: recorded,
            matched: has_opt_out.then_some(matched),
            understood,
            not_undone,
        },
    ))
}

/// `PUT /v1/customers/{id}/overrides`
///
/// # Errors
/// 400 `bad_text`, those of the request and the call, and a refusal of the customer's.
pub async fn put_override(
    core: web::Data<Core>,
    caller: Caller,
    customer: CustomerId,
    body: Body<OverrideBody>,
) -> ApiResult<OverrideChangeAnswer> {
    let body = body.read(&core).await?;
    let mut wanted = body.into_override((core.clock)())?;
    // A desk's tool has one token for all of its agents, so the name that it sends is kept, behind the token's.
    if caller.token().is_some() && *wanted.by != *caller.name() {
        let by = format!("{} for {}", caller.name(), wanted.by);
        wanted.by = by[..by.floor_char_boundary(OVERRIDE_TEXT_BYTES_MAX)].into();
    }
    change_override(&core, &customer, Command::PutOverride(wanted)).await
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
    let answer = core.router.call(customer, command, Priority::Care).await?;
    let origin = ReplyOrigin::from(&answer);
    match answer.reply {
        Reply::Overridden { applied } => Ok(reply::customer_json(origin, &OverrideChangeAnswer { applied })),
        other => Err(reply::into_problem(other)),
    }
}

/// `PATCH /v1/customers/{id}/tags`
///
/// # Errors
/// Those of the request and the call, and a refusal of the customer's.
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
///
/// # Errors
/// Those of the call, and a refusal of the customer's.
pub async fn patch_customer_tags(
    core: &Core,
    customer: &CustomerId,
    patch: TagPatch,
) -> Result<(ReplyOrigin, PatchOutcome), Problem> {
    let answer = core.router.call(customer, Command::PatchTags(patch), Priority::Event).await?;
    let origin = ReplyOrigin::from(&answer);
    match answer.reply {
        Reply::Tags(outcome) => Ok((origin, outcome)),
        other => Err(reply::into_problem(other)),
    }
}

/// `POST /v1/customers/{id}/journeys`: leads the customer out of an older version of a journey.
///
/// # Errors
/// Those of the request, the call, and a refusal of the customer's: `unknown_journey`, `unknown_step`.
pub async fn move_journey(
    core: web::Data<Core>,
    customer: CustomerId,
    body: Body<JourneyMoveBody>,
) -> ApiResult<MoveJourneyAnswer> {
    let body = body.read(&core).await?;
    let wanted = body.into_move()?;
    let command = Command::MoveJourney(Box::new(wanted));
    let answer = core.router.call(&customer, command, Priority::Event).await?;
    let origin = (&answer).into();
    match answer.reply {
        Reply::JourneyMoved { moved } => Ok(reply::customer_json(origin, &MoveJourneyAnswer { moved })),
        other => Err(reply::into_problem(other)),
    }
}
