//! TMF644 `partyPrivacyProfile`: what a customer consented to.
//!
//! A profile is the customer's consents, a characteristic each: its name is a channel, or a use such as `Profiling`. What the playbook has
//! no word for is kept as it was said, and permits nothing. Leaves out agreements, and how consents are weighed.

use super::consent_mapping::{
    CHARACTERISTICS, SOURCE, consent_scope, expire_grants, has_ended, parse_consents, same_name,
    to_characteristic, validity_bound, with_current_consents,
};
use super::ids::IdPath;
use super::party::Party;
use super::query::ResourceQuery;
use super::resource_store::{PRIVACY, Resource, check_size};
use super::{ids, responses};
use actix_web::{HttpRequest, web};
use node_api::merge_patch::merged;
use node_api::time::Time;
use node_runtime::routing::Priority;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::customer::{load_view, record_consents};
use node_web::error::Problem;
use node_web::reply::ApiResult;
use node_web::request::Body;
use playbook::Timestamp;
use playbook::base::consent::{ANY_CHANNEL, ConsentRecord, ConsentState, MARKETING};
use playbook::base::customer_id::CustomerId;
use serde_json::{Map, Value as Json, json};

const COLLECTION: &str = "privacyManagement/v4/partyPrivacyProfile";
pub(super) const KIND: &str = "partyPrivacyProfile";
const SPECIFICATIONS: &str = "privacyManagement/v4/partyPrivacyProfileSpecification";
/// The one specification there is.
const SPECIFICATION: &str = "marketing-consent";
/// A customer has one profile.
pub(super) const NAME: &str = "consent";
/// Marks withdrawals caused by deleting a profile, which responses omit.
const DELETED: &str = "tmf644-deleted";
/// Profiles of a list that names no customer.
const LATEST_MAX: usize = 100;

/// `POST /tmf-api/privacyManagement/v4/partyPrivacyProfile`
///
/// # Errors
/// 400 `bad_request`, `bad_consents`, `bad_customer_id`, those of the request and the call, and a refusal of the customer's.
pub async fn create(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let submitted = body.read(&core).await?;
    for name in [CHARACTERISTICS, "partyPrivacyProfileSpecification"] {
        if submitted.get(name).is_none_or(Json::is_null) {
            return Err(Problem::bad_request("bad_request", format!("{name} is missing")));
        }
    }
    let customer = party_of(&submitted)?;
    let profile = note(&request, &core, &customer, &submitted, submitted.clone()).await?;
    Ok(responses::created(&profile))
}

/// `PATCH /tmf-api/privacyManagement/v4/partyPrivacyProfile/{id}`: characteristics that are not named stay as they are.
pub async fn update(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    IdPath(id): IdPath,
    body: Body<Map<String, Json>>,
) -> ApiResult<Json> {
    let patch = body.read(&core).await?;
    let (Some(customer), Some(_)) = (customer_of(&id), find(&request, &core, &id).await?) else {
        return Err(responses::not_found(KIND, &id));
    };
    let kept = PRIVACY.first(&core, &Party::resolve(&core, &customer).await?.ids, NAME).await?;
    let kept = kept.map_or_else(|| json!({}), |kept| kept.body);
    let mut submitted = patch.clone();
    if let Some(changed) = patch.get(CHARACTERISTICS).and_then(Json::as_array) {
        let is_named = |one: &&Json| changed.iter().any(|other| same_name(other, one));
        let others = kept[CHARACTERISTICS].as_array().into_iter().flatten().filter(|one| !is_named(one));
        submitted.insert(CHARACTERISTICS.into(), others.chain(changed).cloned().collect());
    }
    let Json::Object(whole) = merged(kept, &submitted) else { return Err(responses::not_found(KIND, &id)) };
    let mut profile = note(&request, &core, &customer, &patch, whole).await?;
    if caller.has_right(Right::SeeCustomer) {
        return Ok(responses::single(
            &find(&request, &core, &id).await?.unwrap_or(profile),
            &ResourceQuery::default(),
        ));
    }
    if let Some(characteristics) = profile.get_mut(CHARACTERISTICS).and_then(Json::as_array_mut) {
        let submitted = patch.get(CHARACTERISTICS).and_then(Json::as_array);
        characteristics
            .retain(|one| submitted.into_iter().flatten().any(|other| other["name"] == one["name"]));
    }
    Ok(responses::changed(&profile, &patch, false))
}

/// `GET /tmf-api/privacyManagement/v4/partyPrivacyProfile/{id}`
pub async fn show(
    request: HttpRequest,
    core: web::Data<Core>,
    query: ResourceQuery,
    IdPath(id): IdPath,
) -> ApiResult<Json> {
    responses::single_or_not_found(find(&request, &core, &id).await?.as_ref(), &query, (KIND, &id))
}

/// `GET /tmf-api/privacyManagement/v4/partyPrivacyProfile`: that of a customer, or those that were changed last from here.
pub async fn list(
    request: HttpRequest,
    core: web::Data<Core>,
    mut query: ResourceQuery,
) -> ApiResult<[Json]> {
    let mut named = query.wanted("id").to_vec();
    if named.is_empty() {
        named = match query.take_parties(&["applicableForParty.id", "agreedByParty.id"])? {
            Some(parties) => parties.iter().map(|party| ids::resource_id(party, NAME)).collect(),
            None => {
                let latest = PRIVACY.latest(&core, LATEST_MAX).await?;
                latest.iter().filter_map(|one| one.body["id"].as_str()).map(str::to_owned).collect()
            }
        };
    }
    let mut profiles = Vec::new();
    for id in named {
        profiles.extend(find(&request, &core, &id).await?);
    }
    Ok(responses::list(&request, &query, profiles))
}

/// `DELETE /tmf-api/privacyManagement/v4/partyPrivacyProfile/{id}`: withdraws everything that was granted. Each no stays.
pub async fn remove(request: HttpRequest, core: web::Data<Core>, IdPath(id): IdPath) -> Result<(), Problem> {
    let (Some(customer), Some(_)) = (customer_of(&id), find(&request, &core, &id).await?) else {
        return Err(responses::not_found(KIND, &id));
    };
    withdraw(&core, &customer, None).await?;
    Ok(())
}

/// Withdraws what was said up to a time, and forgets the profile; `None`: all of it.
pub(super) async fn withdraw(
    core: &Core,
    customer: &CustomerId,
    until: Option<Timestamp>,
) -> Result<(), Problem> {
    let records = withdrawals(core, customer, until, DELETED).await?;
    if !records.is_empty() {
        record_consents(core, customer, records, Priority::Event).await?;
    }
    let stored = PRIVACY.get(core, &Party::resolve(core, customer).await?.ids, NAME).await?;
    PRIVACY.remove(core, &stored).await
}

/// The records that end what was said up to a time, and what a default basis permits.
async fn withdrawals(
    core: &Core,
    customer: &CustomerId,
    until: Option<Timestamp>,
    source: &str,
) -> Result<Vec<ConsentRecord>, Problem> {
    let at = until.unwrap_or_else(&*core.clock);
    let (playbook, (_, view)) = (core.node.require_playbook()?.playbook, load_view(core, customer).await?);
    let is_meant = |record: &&ConsentRecord| {
        // A deletion hides the opt-outs too.
        let needs_ending =
            if source == DELETED { is_visible(record) } else { record.state == ConsentState::Granted };
        needs_ending && until.is_none_or(|until| record.at <= until)
    };
    let ended = |record: &ConsentRecord| {
        ConsentRecord::withdrawal(&record.purpose, &record.channel, source, at.max(record.at.plus_ms(1)))
    };
    let by_default = playbook
        .default_bases
        .0
        .iter()
        .map(|(purpose, _)| ConsentRecord::withdrawal(purpose, ANY_CHANNEL, source, at));
    Ok(view.consents.iter().filter(is_meant).map(ended).chain(by_default).collect())
}

/// Records what a create, a patch or an event says. `whole` is the profile with that applied, and `at` the time of an event.
pub(super) async fn record_profile(
    core: &Core,
    customer: &CustomerId,
    submitted: &Map<String, Json>,
    whole: &Map<String, Json>,
    at: Option<Timestamp>,
) -> Result<(), Problem> {
    let (playbook, now) = (core.node.require_playbook()?.playbook, (core.clock)());
    let mut records = parse_consents(core, &playbook.vocabulary, submitted)?;
    for opt_out in records.iter_mut().filter(|record| record.state.is_opt_out()) {
        // Not from the start of the profile: a grant may have come in between.
        opt_out.at = at.unwrap_or(now);
    }
    match validity_bound(whole, "endDateTime")?.map(|end| end.0) {
        _ if has_ended(whole, now) => {
            for record in &mut records {
                (record.state, record.at, record.expires_at) =
                    (ConsentState::Denied, at.unwrap_or(now), None);
            }
            records.extend(withdrawals(core, customer, at, SOURCE).await?);
        }
        Some(end) => {
            records
                .iter_mut()
                .filter(|one| one.state == ConsentState::Granted)
                .for_each(|one| one.expires_at = Some(end));
            // Of two grants of one time, the one that ends sooner counts.
            let lasts_longer = |one: &ConsentRecord| {
                one.state == ConsentState::Granted
                    && one.at < end
                    && one.expires_at.is_none_or(|own| own > end)
                    && at.is_none_or(|at| one.at <= at)
            };
            let grants = load_view(core, customer).await?.1.consents.into_iter().filter(lasts_longer);
            records.extend(grants.map(|grant| ConsentRecord { expires_at: Some(end), ..grant }));
        }
        None => {}
    }
    if !records.is_empty() {
        record_consents(core, customer, records, Priority::Event).await?;
    }
    Ok(())
}

/// `GET /tmf-api/privacyManagement/v4/partyPrivacyProfileSpecification`
pub async fn specifications(
    request: HttpRequest,
    core: web::Data<Core>,
    query: ResourceQuery,
) -> ApiResult<[Json]> {
    Ok(responses::list(&request, &query, vec![specification(&request, &core)?]))
}

/// `GET /tmf-api/privacyManagement/v4/partyPrivacyProfileSpecification/{id}`
pub async fn show_specification(
    request: HttpRequest,
    core: web::Data<Core>,
    query: ResourceQuery,
    IdPath(id): IdPath,
) -> ApiResult<Json> {
    match id {
        id if id == SPECIFICATION => Ok(responses::single(&specification(&request, &core)?, &query)),
        id => Err(responses::not_found("partyPrivacyProfileSpecification", &id)),
    }
}

/// What can be consented to: each channel and each use of the playbook.
fn specification(request: &HttpRequest, core: &Core) -> Result<Json, Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    let words = &playbook.vocabulary;
    let characteristic = |name: &str, purpose: &str| {
        json!({
            "name": name,
            "privacyUsagePurpose": purpose,
            "valueType": "string",
            "configurable": true,
            "partyPrivacyProfileSpecCharacteristicValue": [{"value": "Yes"}, {"value": "No"}],
        })
    };
    let channels = words.channels.iter().map(|channel| characteristic(channel, MARKETING));
    let uses = words.purposes.iter().map(|purpose| characteristic(purpose, purpose));
    Ok(json!({
        "id": SPECIFICATION,
        "href": ids::href(request, SPECIFICATIONS, SPECIFICATION),
        "name": "Consent to marketing, by channel, and to other uses",
        "status": "active",
        "version": "1",
        "partyPrivacyProfileSpecCharacteristic": channels.chain(uses).collect::<Vec<_>>(),
        "@type": "PartyPrivacyProfileSpecification",
    }))
}

/// Whose consents a profile holds.
pub(super) fn party_of(submitted: &Map<String, Json>) -> Result<CustomerId, Problem> {
    let about = submitted.get("applicableForParty").filter(|party| party.get("id").is_some());
    let party = ids::parse_party(about.or(submitted.get("agreedByParty")), "agreedByParty")?;
    let party = party.or_else(|| customer_of(submitted.get("id")?.as_str()?));
    party.ok_or_else(|| {
        Problem::bad_request("bad_request", "agreedByParty.id is missing: it identifies the customer")
    })
}

fn customer_of(id: &str) -> Option<CustomerId> {
    ids::split_resource_id(id).filter(|(_, name)| *name == NAME).map(|(customer, _)| customer)
}

/// Hides consents that a deletion withdrew.
fn is_visible(record: &ConsentRecord) -> bool {
    record.state != ConsentState::Unknown && record.source.as_deref() != Some(DELETED)
}

/// Records the consents and stores the profile as sent. Returns its current state.
async fn note(
    request: &HttpRequest,
    core: &Core,
    customer: &CustomerId,
    submitted: &Map<String, Json>,
    mut whole: Map<String, Json>,
) -> Result<Json, Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    check_size(&whole)?;
    record_profile(core, customer, submitted, &whole, None).await?;
    let id = ids::resource_id(customer, NAME);
    whole.insert("href".into(), json!(ids::href(request, COLLECTION, &id)));
    whole.insert("id".into(), json!(id));
    for (name, made) in [
        ("agreedByParty", ids::reference(customer)),
        ("partyPrivacyProfileSpecification", json!({"id": SPECIFICATION})),
        ("creationDate", json!(Time((core.clock)()))),
        ("status", json!("agreed")),
        ("@type", json!("PartyPrivacyProfile")),
    ] {
        whole.entry(name).or_insert(made);
    }
    let profile = Json::Object(whole);
    let party = Party::resolve(core, customer).await?;
    let known = PRIVACY.first(core, &party.ids, NAME).await?;
    let holder = known.as_ref().map_or_else(|| party.holder(), |known| known.holder.clone());
    PRIVACY
        .put(core, Resource::new(holder, NAME, (core.clock)().ms(), profile.clone()), known.as_ref())
        .await?;
    // A yes may come late, and a no stands.
    let records = expire_grants((core.clock)(), party.view.consents);
    Ok(with_current_consents(profile, &playbook.vocabulary, &records))
}

/// The consents that no characteristic of the profile speaks of, and those of a customer without a profile.
async fn find(request: &HttpRequest, core: &Core, id: &str) -> Result<Option<Json>, Problem> {
    let Some(customer) = customer_of(id) else { return Ok(None) };
    let playbook = core.node.require_playbook()?.playbook;
    let words = &playbook.vocabulary;
    let Party { ids: holders, view, .. } = Party::resolve(core, &customer).await?;
    let records = expire_grants((core.clock)(), view.consents);
    let records: Vec<ConsentRecord> = records.into_iter().filter(is_visible).collect();
    let kept = PRIVACY.first(core, &holders, NAME).await?.map(|kept| kept.body);
    if records.is_empty() && kept.is_none() {
        return Ok(None);
    }
    let since = records.iter().map(|record| record.at).min().unwrap_or_else(&*core.clock);
    let profile = kept.unwrap_or_else(|| {
        json!({
            "agreedByParty": ids::reference(&customer),
            "partyPrivacyProfileSpecification": {"id": SPECIFICATION},
            "creationDate": Time(since),
            "status": "agreed",
            "@type": "PartyPrivacyProfile",
        })
    });
    let mut profile = with_current_consents(profile, words, &records);
    profile["id"] = json!(id);
    profile["href"] = json!(ids::href(request, COLLECTION, id));
    let submitted: Vec<Json> = profile[CHARACTERISTICS].as_array().cloned().unwrap_or_default();
    let is_said = |record: &&ConsentRecord| {
        submitted
            .iter()
            .any(|one| consent_scope(words, one) == Some((record.purpose.clone(), record.channel.clone())))
    };
    let others = records.iter().filter(|record| !is_said(record)).map(to_characteristic);
    profile[CHARACTERISTICS] = submitted.iter().cloned().chain(others).collect();
    Ok(Some(profile))
}
