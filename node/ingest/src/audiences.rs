//! The playbook's audiences, and the members of list audiences.
//!
//! Each member stores the number of the last load that included it. A replacement takes the next number and stages its customers. After the
//! commit, a scan adds them and removes the members with a lower number. Without a commit, nothing changes.

pub(crate) mod sizes;
pub(crate) mod backfill;

use crate::batches;
use crate::lines::group_by_customer;
use actix_web::{HttpRequest, web};
use engine::profile::audiences::{Membership, MembershipChange};
use engine::state::Customer;
use engine::turn::{Command, Reply};
use node_api::audience::{
    AudienceAnswer, AudienceChange, AudienceChangeAnswer, AudienceLoadAnswer, AudienceMembersPage,
    AudiencesAnswer, CUSTOMERS_MAX,
};
use node_api::import_problems::CommitQuery;
use node_api::scan::{EngagedQuery, ListFilter};
use node_runtime::call_error::Applied;
use node_runtime::jobs::JobResult;
use node_runtime::store::kv::Document;
use node_tables::fields::RowKind;
use node_tables::list::ListCounts;
use node_web::bulk::while_awaited;
use node_web::error::Problem;
use node_web::list_loads::Load;
use node_web::reply::{self, ApiResult, JsonResponse};
use node_web::request::Body;
use node_web::scan::lists::committed_load;
use node_web::scan::writing::{NoOutcome, WritingScan, count_outcomes, outcome_of_error};
use node_web::scan::{self, NewScan, PartPage, Scan, ScanCounters, ScanKind, ScanPart, ScanStart};
use node_web::{Core, path_parameter};
use playbook::Name;
use playbook::audiences::{Audience, AudienceLabel};
use playbook::base::customer_id::CustomerId;
use serde_json::json;
use std::time::Duration;

path_parameter!(AudiencePath, "id", "the audience's id");
path_parameter!(LoadPath, "load", "the load");

/// Applies a committed load.
pub const SWEEP: ScanKind = ScanKind {
    name: "audience",
    is_read_only: false,
    run: |core, part| Box::pin(sweep(core, part)),
    on_end: None,
};
/// Customers that the sweep reads at once.
const PAGE_ROWS: usize = 1_000;
/// The name of the counter of removed members.
const REMOVED: &str = "removed";
/// The load number of a list that was never replaced.
const FIRST_LOAD: i64 = 1;

/// `GET /v1/audiences`
pub async fn list(core: web::Data<Core>) -> ApiResult<AudiencesAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let to_response = |(id, audience): (&Name, &Audience)| {
        let rule = match audience {
            Audience::Rule { public_text, .. } => Some(Name::clone(public_text)),
            Audience::List(_) => None,
        };
        let AudienceLabel { title, archived, .. } = playbook.audience_labels[id].clone();
        AudienceAnswer { id: Name::clone(id), list: rule.is_none(), rule, title, archived }
    };
    Ok(reply::json(&AudiencesAnswer { audiences: playbook.audiences.iter().map(to_response).collect() }))
}

/// `GET /v1/audiences/{id}/members`
pub async fn members(
    core: web::Data<Core>,
    query: web::Query<EngagedQuery>,
    AudiencePath(id): AudiencePath,
) -> ApiResult<AudienceMembersPage> {
    let mut page = query.page()?;
    let list = find_list(&id, &core)?;
    let playbook = core.node.require_playbook()?.playbook;
    let lists = Vec::from_iter(playbook.audiences.get(&list).and_then(Audience::list_tag));
    page.filter = ListFilter { lists, since_ms: (core.clock)().ms() };
    let member =
        move |customer: Customer| customer.lists(&playbook).contains(&list).then(|| customer.id().to_owned());
    let (customers, _, next_cursor) = scan::scan_page(&core, page, member).await?;
    Ok(reply::json(&AudienceMembersPage { customers, next_cursor }))
}

/// `POST /v1/audiences/{id}`
pub async fn change(
    request: HttpRequest,
    core: web::Data<Core>,
    AudiencePath(id): AudiencePath,
    body: Body<AudienceChange>,
) -> ApiResult<AudienceChangeAnswer> {
    let audience = find_list(&id, &core)?;
    let body = body.read(&core).await?;
    if body.add.is_empty() && body.remove.is_empty() {
        return Err(Problem::bad_request(
            "bad_request",
            "add and remove are both empty; name a customer in one",
        ));
    }
    let current = last_load(&core, &audience).get().await?.unwrap_or(FIRST_LOAD);
    let mut changes = Vec::new();
    let add = match (body.staged, body.load) {
        (false, _) => MembershipChange::Add(current),
        (true, Some(load)) => MembershipChange::Stage {
            load,
            committed: committed_load(&core, &audience).get_or_default().await?,
        },
        (true, None) => {
            return Err(Problem::bad_request("bad_request", "staged needs load; start a load first"));
        }
    };
    let remove = MembershipChange::RemoveBefore(i64::MAX);
    for (field, ids, change) in [("add", &body.add, add), ("remove", &body.remove, remove)] {
        if ids.len() > CUSTOMERS_MAX {
            return Err(Problem::bad_request(
                "bad_request",
                format!("{field} has more than {CUSTOMERS_MAX} ids; send them in parts"),
            ));
        }
        for (ix, id) in ids.iter().enumerate() {
            let detail = || format!("{field}[{ix}] must be 1 to 128 bytes without control characters");
            changes.push((
                CustomerId::new(id).ok_or_else(|| Problem::bad_request("bad_customer_id", detail()))?,
                change,
            ));
        }
    }
    if let Some(load) = body.load.filter(|load| *load != current) {
        return Err(unknown_load(load));
    }

    let response = while_awaited(&core, &request, apply(&core, &audience, changes)).await?;
    if let Some(number) = body.load {
        let counts = ListCounts { accepted: response.matched, unknown: response.unknown, rejected: 0 };
        Load { core: &core, kind: RowKind::Customers, list: &audience, number }.count(counts).await?;
    }
    Ok(reply::json(&response))
}

/// `POST /v1/audiences/{id}/loads`
pub async fn begin_load(
    core: web::Data<Core>,
    AudiencePath(id): AudiencePath,
) -> ApiResult<AudienceLoadAnswer> {
    let audience = find_list(&id, &core)?;
    let next = |load: &mut Option<i64>| Ok::<_, Problem>(*load.insert(load.unwrap_or(FIRST_LOAD) + 1));
    Ok(load_response(last_load(&core, &audience).update_option(next).await?, None))
}

/// `POST /v1/audiences/{id}/loads/{load}/commit`. Safe to repeat.
pub async fn commit_load(
    core: web::Data<Core>,
    query: web::Query<CommitQuery>,
    AudiencePath(id): AudiencePath,
    load: Result<LoadPath, Problem>,
) -> ApiResult<AudienceLoadAnswer> {
    let (audience, load, id) = find_load(&id, load, &core).await?;
    if committed_load(&core, &audience).get_or_default().await? < load {
        Load { core: &core, kind: RowKind::Customers, list: &audience, number: load }
            .judge(&query, None)
            .await?;
    }

    let params = json!([audience, load]);
    let scan = scan::start(&core, NewScan { id: &id, kind: SWEEP.name, params, start: ScanStart::Beginning })
        .await?;
    committed_load(&core, &audience).update(|committed| *committed = load.max(*committed)).await?;
    Ok(load_response(load, Some(scan)))
}

/// `GET /v1/audiences/{id}/loads/{load}`
pub async fn show_load(
    core: web::Data<Core>,
    AudiencePath(id): AudiencePath,
    load: Result<LoadPath, Problem>,
) -> ApiResult<AudienceLoadAnswer> {
    let (_, load, id) = find_load(&id, load, &core).await?;
    Ok(load_response(load, scan::get(&core, &id).await?))
}

async fn sweep(core: &Core, part: &mut ScanPart) -> JobResult {
    let (audience, load) = serde_json::from_value(part.scan().params.clone())?;
    part.write_all(&Sweep { core, commit: Membership { audience, change: MembershipChange::Commit(load) } })
        .await
}

struct Sweep<'a> {
    core: &'a Core,
    commit: Membership,
}

impl WritingScan for Sweep<'_> {
    /// With the outcome that the commit has for the customer.
    type Item = (CustomerId, &'static str);
    type Outcome = String;

    const CONCURRENCY: usize = 256;

    async fn read(&self, part: &mut ScanPart) -> JobResult<Option<PartPage<Self::Item>>> {
        let playbook = self.core.node.require_playbook()?.playbook;
        let Some(tag) = playbook.audiences.get(&self.commit.audience).and_then(Audience::list_tag) else {
            return Ok(None);
        };
        part.restrict_to_lists(vec![tag]);

        let change = self.commit.change;
        let affected = move |customer: Customer| {
            let stored = customer.list_load(tag);
            let outcome = if stored > Some(0) { REMOVED } else { "updated" };
            (change.apply(stored) != stored).then(|| (customer.customer_id().clone(), outcome))
        };
        part.read(PAGE_ROWS, affected).await
    }

    async fn attempt(&self, (customer, outcome): &Self::Item, _: Duration) -> Result<String, NoOutcome> {
        let response =
            self.core.router.call_scanned(customer, Command::SetMembership(self.commit.clone())).await;
        match response.map(|response| response.reply) {
            Ok(Reply::Membership { matched: true, .. }) => Ok((*outcome).to_owned()),
            Ok(Reply::Membership { .. }) => Ok("unknown_customer".to_owned()),
            Ok(Reply::Refused(refusal)) if refusal.code != "unknown_audience" => Ok(refusal.code.to_owned()),
            // The owner may not have the list's playbook yet.
            Ok(other) => Err(NoOutcome::Failure(reply::into_problem(other).into())),
            Err(error) => outcome_of_error(error),
        }
    }

    async fn count(&self, _: &PartPage<Self::Item>, outcomes: Vec<String>) -> JobResult<ScanCounters> {
        if !outcomes.is_empty() {
            sizes::invalidate(self.core).await?;
        }
        Ok(count_outcomes(outcomes))
    }
}

/// Fails if any change did; all are safe to repeat.
async fn apply(
    core: &Core,
    audience: &Name,
    changes: Vec<(CustomerId, MembershipChange)>,
) -> Result<AudienceChangeAnswer, Problem> {
    let numbered = changes.into_iter().enumerate().map(|(index, (customer, change))| {
        (customer, (index, Command::SetMembership(Membership { audience: Name::clone(audience), change })))
    });
    let by_customer = group_by_customer(numbered.collect());
    let commands = by_customer.into_iter().map(|(customer, commands)| (customer, commands.into_iter()));
    let mut replies = Vec::new();
    batches::run_commands(core, commands, Applied::No, |_, index, reply| replies.push((index, reply))).await;
    if !replies.is_empty() {
        sizes::invalidate(core).await?;
    }
    let mut response = AudienceChangeAnswer::default();
    for (index, reply) in replies {
        match reply? {
            Reply::Membership { matched: true, changed } => {
                response.matched += 1;
                response.changed += u64::from(changed);
            }
            Reply::Membership { .. } => response.unknown_indexes.push(index),
            other => return Err(reply::into_problem(other)),
        }
    }
    response.unknown_indexes.sort_unstable();
    response.unknown = response.unknown_indexes.len() as u64;
    Ok(response)
}

pub(crate) fn find_list(id: &str, core: &Core) -> Result<Name, Problem> {
    let detail = match core.node.require_playbook()?.playbook.audiences.get(id) {
        Some(Audience::List(_)) => return Ok(id.into()),
        Some(Audience::Rule { .. }) => {
            format!("audience {id} is defined by a rule; only one with `list: true` has members to change")
        }
        None => {
            format!("the active playbook has no audience {id}; declare it under audiences, with `list: true`")
        }
    };
    Err(Problem::not_found("unknown_audience", detail))
}

/// Returns the list, the load number and the load's job id. Fails unless the load is the newest.
async fn find_load(
    id: &str,
    load: Result<LoadPath, Problem>,
    core: &Core,
) -> Result<(Name, i64, String), Problem> {
    let audience = find_list(id, core)?;
    let load = load?.0.parse::<i64>();
    let load = load.map_err(|_| {
        Problem::bad_request("bad_id", "the load must be the number that was returned when it was started")
    })?;
    if last_load(core, &audience).get().await? != Some(load) {
        return Err(unknown_load(load));
    }
    let job = format!("audience:{audience}:{load}");
    Ok((audience, load, job))
}

fn last_load<'a>(core: &'a Core, audience: &str) -> Document<'a, i64> {
    Document::new(&*core.store, &format!("audience {audience}"))
}

fn load_response(load: i64, scan: Option<Scan>) -> JsonResponse<AudienceLoadAnswer> {
    let removed = scan.as_ref().and_then(|scan| scan.counters.get(REMOVED).copied()).unwrap_or(0);
    let (job, state) = scan.map(|scan| (scan.id, scan.state)).unzip();
    reply::json(&AudienceLoadAnswer { load, job, state, removed })
}

fn unknown_load(load: i64) -> Problem {
    let detail = format!("load {load} is not the newest of this audience; import the file again");
    Problem::conflict("unknown_load", detail)
}
