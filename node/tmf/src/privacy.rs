//! TMF644 `partyPrivacyProfile`: a customer's consents.
//!
//! Each consent is a characteristic, named after a channel or a purpose such as `Profiling`. Characteristics outside the playbook's
//! vocabulary are stored as sent and permit nothing. Agreements and consent evaluation are not handled here.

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
/// The id of the only specification.
const SPECIFICATION: &str = "marketing-consent";
/// The resource name is fixed, since each customer has one profile.
pub(super) const NAME: &str = "consent";
/// Marks withdrawals caused by deleting a profile, which responses omit.
const DELETION_SOURCE: &str = "tmf644-deleted";
/// The maximum length of a list that is not filtered by customer.
const LATEST_MAX: usize = 100;

/// `POST /tmf-api/privacyManagement/v4/partyPrivacyProfile`
///
/// # Errors
/// 400 `bad_request`, `bad_consents` or `bad_customer_id`, or an error from updating the customer.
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
    let profile = save_profile(&request, &core, &customer, &submitted, submitted.clone()).await?;
    Ok(responses::created(&profile))
}

/// `PATCH /tmf-api/privacyManagement/v4/partyPrivacyProfile/{id}`. Omitted characteristics are unchanged.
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
    let stored = PRIVACY.first(&core, &Party::resolve(&core, &customer).await?.ids, NAME).await?;
    let stored = stored.map_or_else(|| json!({}), |stored| stored.body);
    let mut submitted = patch.clone();
    if let Some(changed) = patch.get(CHARACTERISTICS).and_then(Json::as_array) {
        let is_patched =
            |characteristic: &&Json| changed.iter().any(|other| same_name(other, characteristic));
        let unchanged = stored[CHARACTERISTICS]
            .as_array()
            .into_iter()
            .flatten()
            .filter(|characteristic| !is_patched(characteristic));
        submitted.insert(CHARACTERISTICS.into(), unchanged.chain(changed).cloned().collect());
    }
    let Json::Object(full_profile) = merged(stored, &submitted) else {
        return Err(responses::not_found(KIND, &id));
    };
    let mut profile = save_profile(&request, &core, &customer, &patch, full_profile).await?;
    if caller.has_right(Right::SeeCustomer) {
        return Ok(responses::single(
            &find(&request, &core, &id).await?.unwrap_or(profile),
            &ResourceQuery::default(),
        ));
    }
    if let Some(characteristics) = profile.get_mut(CHARACTERISTICS).and_then(Json::as_array_mut) {
        let submitted = patch.get(CHARACTERISTICS).and_then(Json::as_array);
        characteristics.retain(|characteristic| {
            submitted.into_iter().flatten().any(|other| other["name"] == characteristic["name"])
        });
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

/// `GET /tmf-api/privacyManagement/v4/partyPrivacyProfile`: a customer's profile, or the profiles most recently changed through this API.
pub async fn list(
    request: HttpRequest,
    core: web::Data<Core>,
    mut query: ResourceQuery,
) -> ApiResult<[Json]> {
    let mut profile_ids = query.filter_values("id").to_vec();
    if profile_ids.is_empty() {
        profile_ids = match query.take_parties(&["applicableForParty.id", "agreedByParty.id"])? {
            Some(parties) => parties.iter().map(|party| ids::resource_id(party, NAME)).collect(),
            None => {
                let latest = PRIVACY.latest(&core, LATEST_MAX).await?;
                latest.iter().filter_map(|resource| resource.body["id"].as_str()).map(str::to_owned).collect()
            }
        };
    }
    let mut profiles = Vec::new();
    for id in profile_ids {
        profiles.extend(find(&request, &core, &id).await?);
    }
    Ok(responses::list(&request, &query, profiles))
}

/// `DELETE /tmf-api/privacyManagement/v4/partyPrivacyProfile/{id}`: withdraws all grants. Opt-outs remain in effect.
pub async fn remove(request: HttpRequest, core: web::Data<Core>, IdPath(id): IdPath) -> Result<(), Problem> {
    let (Some(customer), Some(_)) = (customer_of(&id), find(&request, &core, &id).await?) else {
        return Err(responses::not_found(KIND, &id));
    };
    withdraw(&core, &customer, None).await?;
    Ok(())
}

/// Withdraws the consents recorded up to `until` (all if `None`), and deletes the stored profile.
pub(super) async fn withdraw(
    core: &Core,
    customer: &CustomerId,
    until: Option<Timestamp>,
) -> Result<(), Problem> {
    let records = withdrawals(core, customer, until, DELETION_SOURCE).await?;
    if !records.is_empty() {
        record_consents(core, customer, records, Priority::Event).await?;
    }
    let stored = PRIVACY.get(core, &Party::resolve(core, customer).await?.ids, NAME).await?;
    PRIVACY.remove(core, &stored).await
}

/// Builds withdrawals for the consents recorded up to `until`, and for purposes with a default lawful basis.
async fn withdrawals(
    core: &Core,
    customer: &CustomerId,
    until: Option<Timestamp>,
    source: &str,
) -> Result<Vec<ConsentRecord>, Problem> {
    let at = until.unwrap_or_else(&*core.clock);
    let default_at = until.unwrap_or_else(ConsentRecord::undated);
    let playbook = core.node.require_playbook()?.playbook;
    let (_, view) = load_view(core, customer).await?;
    let is_affected = |record: &&ConsentRecord| {
        // A deletion hides the opt-outs too.
        let needs_withdrawal = if source == DELETION_SOURCE {
            is_visible(record)
        } else {
            record.state == ConsentState::Granted
        };
        needs_withdrawal && until.is_none_or(|until| record.at <= until)
    };
    let to_withdrawal = |record: &ConsentRecord| {
        ConsentRecord::withdrawal(&record.purpose, &record.channel, source, at.max(record.at.plus_ms(1)))
    };
    let default_withdrawals = playbook
        .default_bases
        .0
        .iter()
        .map(|(purpose, _)| ConsentRecord::withdrawal(purpose, ANY_CHANNEL, source, default_at));
    Ok(view.consents.iter().filter(is_affected).map(to_withdrawal).chain(default_withdrawals).collect())
}

/// Records the consents of a create, patch or event. `full_profile` has `submitted` already applied, and `at` is the event's time.
pub(super) async fn record_profile(
    core: &Core,
    customer: &CustomerId,
    submitted: &Map<String, Json>,
    full_profile: &Map<String, Json>,
    at: Option<Timestamp>,
) -> Result<(), Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    let now = (core.clock)();
    let mut records = parse_consents(core, &playbook.vocabulary, submitted)?;
    // Do not backdate to the profile's start: a grant may have been recorded since.
    let opted_out_at = at.unwrap_or_else(ConsentRecord::undated);
    for opt_out in records.iter_mut().filter(|record| record.state.is_opt_out()) {
        opt_out.at = opted_out_at;
    }
    match validity_bound(full_profile, "endDateTime")?.map(|end| end.0) {
        _ if has_ended(full_profile, now) => {
            for record in &mut records {
                (record.state, record.at, record.expires_at) = (ConsentState::Denied, opted_out_at, None);
            }
            records.extend(withdrawals(core, customer, at, SOURCE).await?);
        }
        Some(end) => {
            records
                .iter_mut()
                .filter(|record| record.state == ConsentState::Granted)
                .for_each(|record| record.expires_at = Some(end));
            // Between two grants with the same timestamp, the earlier expiry wins.
            let lasts_longer = |record: &ConsentRecord| {
                record.state == ConsentState::Granted
                    && record.at < end
                    && record.expires_at.is_none_or(|expiry| expiry > end)
                    && at.is_none_or(|at| record.at <= at)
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

/// Builds the specification, which lists each channel and purpose of the playbook.
fn specification(request: &HttpRequest, core: &Core) -> Result<Json, Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    let vocabulary = &playbook.vocabulary;
    let characteristic = |name: &str, purpose: &str| {
        json!({
            "name": name,
            "privacyUsagePurpose": purpose,
            "valueType": "string",
            "configurable": true,
            "partyPrivacyProfileSpecCharacteristicValue": [{"value": "Yes"}, {"value": "No"}],
        })
    };
    let channels = vocabulary.channels.iter().map(|channel| characteristic(channel, MARKETING));
    let purposes = vocabulary.purposes.iter().map(|purpose| characteristic(purpose, purpose));
    Ok(json!({
        "id": SPECIFICATION,
        "href": ids::href(request, SPECIFICATIONS, SPECIFICATION),
        "name": "Consent to marketing, by channel, and to other uses",
        "status": "active",
        "version": "1",
        "partyPrivacyProfileSpecCharacteristic": channels.chain(purposes).collect::<Vec<_>>(),
        "@type": "PartyPrivacyProfileSpecification",
    }))
}

/// Returns the customer that a profile applies to.
pub(super) fn party_of(submitted: &Map<String, Json>) -> Result<CustomerId, Problem> {
    let applicable_party = submitted.get("applicableForParty").filter(|party| party.get("id").is_some());
    let party = ids::parse_party(applicable_party.or(submitted.get("agreedByParty")), "agreedByParty")?;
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
    record.state != ConsentState::Unknown && record.source.as_deref() != Some(DELETION_SOURCE)
}

/// Records the consents and stores the profile as sent. Returns its current state.
async fn save_profile(
    request: &HttpRequest,
    core: &Core,
    customer: &CustomerId,
    submitted: &Map<String, Json>,
    mut full_profile: Map<String, Json>,
) -> Result<Json, Problem> {
    let playbook = core.node.require_playbook()?.playbook;
    check_size(&full_profile)?;
    record_profile(core, customer, submitted, &full_profile, None).await?;
    let id = ids::resource_id(customer, NAME);
    full_profile.insert("href".into(), json!(ids::href(request, COLLECTION, &id)));
    full_profile.insert("id".into(), json!(id));
    for (name, default_value) in default_attributes(customer, (core.clock)()) {
        full_profile.entry(name).or_insert(default_value);
    }
    let profile = Json::Object(full_profile);
    let party = Party::resolve(core, customer).await?;
    let existing = PRIVACY.first(core, &party.ids, NAME).await?;
    let holder = existing.as_ref().map_or_else(|| party.holder(), |existing| existing.holder.clone());
    PRIVACY
        .put(core, Resource::new(holder, NAME, (core.clock)().ms(), profile.clone()), existing.as_ref())
        .await?;
    // Respond with the effective consents: a stale grant does not override an opt-out.
    let records = expire_grants((core.clock)(), party.view.consents);
    Ok(with_current_consents(profile, &playbook.vocabulary, &records))
}

fn default_attributes(customer: &CustomerId, created_at: Timestamp) -> [(&'static str, Json); 5] {
    [
        ("agreedByParty", ids::reference(customer)),
        ("partyPrivacyProfileSpecification", json!({"id": SPECIFICATION})),
        ("creationDate", json!(Time(created_at))),
        ("status", json!("agreed")),
        ("@type", json!("PartyPrivacyProfile")),
    ]
}

/// Loads a profile and appends the consents that it does not list. A customer with consents but no profile gets a default one.
async fn find(request: &HttpRequest, core: &Core, id: &str) -> Result<Option<Json>, Problem> {
    let Some(customer) = customer_of(id) else { return Ok(None) };
    let playbook = core.node.require_playbook()?.playbook;
    let vocabulary = &playbook.vocabulary;
    let Party { ids: holders, view, .. } = Party::resolve(core, &customer).await?;
    let records = expire_grants((core.clock)(), view.consents);
    let records: Vec<ConsentRecord> = records.into_iter().filter(is_visible).collect();
    let stored = PRIVACY.first(core, &holders, NAME).await?.map(|stored| stored.body);
    if records.is_empty() && stored.is_none() {
        return Ok(None);
    }
    let created_at = records.iter().map(|record| record.at).min().unwrap_or_else(&*core.clock);
    let profile = stored.unwrap_or_else(|| default_attributes(&customer, created_at).into_iter().collect());
    let mut profile = with_current_consents(profile, vocabulary, &records);
    profile["id"] = json!(id);
    profile["href"] = json!(ids::href(request, COLLECTION, id));
    let submitted: Vec<Json> = profile[CHARACTERISTICS].as_array().cloned().unwrap_or_default();
    let is_listed = |record: &&ConsentRecord| {
        submitted.iter().any(|characteristic| {
            consent_scope(vocabulary, characteristic)
                == Some((record.purpose.clone(), record.channel.clone()))
        })
    };
    let unlisted = records.iter().filter(|record| !is_listed(record)).map(to_characteristic);
    profile[CHARACTERISTICS] = submitted.iter().cloned().chain(unlisted).collect();
    Ok(Some(profile))
}
