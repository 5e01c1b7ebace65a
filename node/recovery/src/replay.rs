//! `POST /v1/journal/replay`: applies facts again. Each is idempotent, so the journal may begin long before the backup.
//!
//! The caller resolves erasures to their customers, and omits consents that were followed by an erasure.

use actix_web::{HttpRequest, web};
use engine::turn::journal::{BlocklistEntries, Erasure, Revocation};
use futures_util::{StreamExt, stream};
use node_api::consent::ConsentBody;
use node_api::fact::FactAnswer;
use node_api::journal::{JournalAnswer, JournalLines, LINES_MAX, RejectedFact};
use node_api::time::Time;
use node_customers::erasure_requests;
use node_customers::identity::erase_customer;
use node_delivery::addresses::Addresses;
use node_delivery::gateway::holds::HoldRegistry;
use node_delivery::vouchers::VoucherPools;
use node_runtime::options::StoreKind;
use node_runtime::routing::Priority;
use node_web::admission::audit_change;
use node_web::customer::record_consents;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, journal};
use playbook::base::consent::{ConsentRecord, Dating};
use playbook::base::customer_id::CustomerId;
use playbook::{Name, Timestamp};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value as Json;

/// Facts in flight. Their order does not matter: consents are ordered by their times, blocklist entries by their versions.
const FACTS_IN_FLIGHT_MAX: usize = 16;
/// The tables of a keyspace are copied at different moments.
const NEEDS_SINCE: &str = "the keyspace records this erasure as complete, but its snapshot may still hold the customer; \
    replay with --since and a time before the backup began";

/// The effect of replaying one fact.
enum ReplayEffect {
    Consents(usize),
    Erased,
    ErasureRequest,
    Revoked,
    BlocklistEntries(usize),
    Vouchers(u64),
    Nothing,
}

/// The `data` of a consent.
#[derive(Deserialize)]
struct Consent {
    #[serde(default)]
    zone_shift_ms: f64,
    #[serde(default)]
    merged: Vec<String>,
    /// `basis` and `source` quote the text and the id of a STOP, so they can exceed the API's limits.
    basis: Option<String>,
    source: Option<String>,
    /// Since `ClusterVersion::V7`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    dated_by: Option<String>,
}

/// The `data` of a voucher.
#[derive(Deserialize)]
struct Voucher {
    pool: Name,
    code: String,
}

pub async fn replay(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<JournalLines>,
) -> ApiResult<JournalAnswer> {
    let JournalLines { lines, since, is_last } = body.read(&core).await?;
    if lines.len() > LINES_MAX || lines.is_empty() && !is_last {
        return Err(Problem::bad_request("bad_request", format!("lines must hold 1 to {LINES_MAX} facts")));
    }
    let results = stream::iter(&lines).map(|line| apply(&core, line, since)).buffered(FACTS_IN_FLIGHT_MAX);
    let mut response = JournalAnswer::default();
    for (index, result) in results.collect::<Vec<_>>().await.into_iter().enumerate() {
        match result {
            Ok(ReplayEffect::Consents(count)) => response.consents += count as u64,
            Ok(ReplayEffect::Erased) => response.erased += 1,
            Ok(ReplayEffect::ErasureRequest) => response.erasure_requests += 1,
            Ok(ReplayEffect::Revoked) => response.revoked += 1,
            Ok(ReplayEffect::BlocklistEntries(count)) => response.blocklist_entries += count as u64,
            Ok(ReplayEffect::Vouchers(count)) => response.vouchers += count,
            Ok(ReplayEffect::Nothing) => {}
            Err(problem) if problem.is_transient() => return Err(problem),
            Err(problem) => {
                response.rejected.push(RejectedFact { index, detail: problem.to_document().detail });
            }
        }
    }
    if is_last && response.rejected.is_empty() {
        core.state::<HoldRegistry>().note_replay().await?;
    }
    let JournalAnswer { consents, erased, revoked, .. } = response;
    audit_change(&request, None, Some(format!("{consents} consents, {erased} erased, {revoked} revoked")));
    Ok(reply::json(&response))
}

async fn apply(core: &Core, line: &str, since: Option<Time>) -> Result<ReplayEffect, Problem> {
    let fact: FactAnswer = serde_json::from_str(line).map_err(unreadable)?;
    let subject = fact.subject.as_deref().map(customer_id).transpose()?;
    match (fact.kind.strip_prefix("rapport."), subject) {
        (Some("consent"), Some(customer)) => replay_consent(core, &customer, fact).await,
        (Some("erasure"), Some(customer)) => {
            let Erasure { hashes, key_id, .. } = data(&fact)?;
            let key = journal::JournalKey::all(&core.options).into_iter().find(|key| key.id() == key_id);
            if !key.is_some_and(|key| hashes.contains(&key.hash(customer.as_str()))) {
                return Err(unreadable(
                    "none of its hashes is that of its subject under this node's journal_key or journal_old_keys",
                ));
            }
            let is_due = since.is_some_and(|since| fact.time >= since);
            if !is_due && journal::is_erased_since(core, customer.as_str(), fact.time.0).await? {
                if since.is_none() && core.options.store == StoreKind::Scylla {
                    return Err(Problem::bad_request("bad_request", NEEDS_SINCE));
                }
                return Ok(ReplayEffect::Nothing);
            }
            erase_customer(core, &customer).await.map(|_| ReplayEffect::Erased)
        }
        (Some("erasure_request"), Some(_)) => {
            erasure_requests::apply(core, &data(&fact)?).await.map(|()| ReplayEffect::ErasureRequest)
        }
        (Some("revocation"), _) => {
            let Revocation { token, ends_at } = data(&fact)?;
            let ends_at =
                Timestamp::parse(&ends_at).ok_or_else(|| unreadable("ends_at is not a valid time"))?;
            let tokens = core.access.list().await?;
            // A token that was created after the backup is unknown here.
            if !tokens.iter().any(|(existing, _)| *existing.id == *token && existing.is_valid(ends_at)) {
                return Ok(ReplayEffect::Nothing);
            }
            core.access.revoke(&token).await?;
            Ok(ReplayEffect::Revoked)
        }
        (Some("blocklist"), _) => {
            let entries: BlocklistEntries = data(&fact)?;
            Addresses::from_core(core).replay(&entries).await?;
            Ok(ReplayEffect::BlocklistEntries(entries.hashes.len()))
        }
        (Some("voucher"), _) => {
            let Voucher { pool, code } = data(&fact)?;
            Ok(ReplayEffect::Vouchers(core.state::<VoucherPools>().mark_issued(&pool, &[code]).await?))
        }
        _ => Ok(ReplayEffect::Nothing),
    }
}

async fn replay_consent(
    core: &Core,
    customer: &CustomerId,
    mut fact: FactAnswer,
) -> Result<ReplayEffect, Problem> {
    let Consent { zone_shift_ms, dated_by, merged, basis, source } = data(&fact)?;
    let fields = ["purpose", "channel", "state", "text_version", "expires_at"];
    fact.data.retain(|name, _| fields.contains(&name.as_str()));
    let body = ConsentBody { at: Some(fact.time), ..data(&fact)? };
    let dating =
        [Dating::Request, Dating::Import].into_iter().find(|dating| dating.dated_by() == dated_by.as_deref());
    let record = ConsentRecord {
        zone_shift_ms: zone_shift_ms as i32,
        dating: dating.unwrap_or_default(),
        basis,
        source,
        ..body.into_record(fact.time.0)?
    };
    let mut recorded_count =
        record_consents(core, customer, vec![record.clone()], Priority::Event).await?.recorded;
    for id in merged.iter().filter(|_| record.state.is_opt_out()) {
        recorded_count +=
            record_consents(core, &customer_id(id)?, vec![record.clone()], Priority::Event).await?.recorded;
    }
    Ok(ReplayEffect::Consents(recorded_count))
}

fn data<T: DeserializeOwned>(fact: &FactAnswer) -> Result<T, Problem> {
    serde_json::from_value(Json::Object(fact.data.clone())).map_err(unreadable)
}

fn customer_id(text: &str) -> Result<CustomerId, Problem> {
    CustomerId::new(text).ok_or_else(|| unreadable("it names no valid customer id"))
}

fn unreadable(reason: impl std::fmt::Display) -> Problem {
    Problem::bad_request("bad_request", format!("not a fact of this journal: {reason}"))
}
