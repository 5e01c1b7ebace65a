//! `/v1/blocklists`: loading and changing the lists.

use crate::addresses::lists::ListState;
use crate::addresses::{Addresses, SuppressionCause, SuppressionLift};
use actix_web::{HttpRequest, web};
use actors::serving::address_book::AddressBook;
use compiler::text::suggestion_suffix;
use node_api::blocklist::{
    ADDRESSES_MAX, AddressLookup, BlocklistAnswer, BlocklistChange, BlocklistChangeAnswer, BlocklistLift,
    BlocklistLiftAnswer, BlocklistLoadAnswer, BlocklistsAnswer, LiftedCause, ListedAnswer, RejectedAddress,
};
use node_api::import_problems::CommitQuery;
use node_api::time::Time;
use node_runtime::store::kv::Document;
use node_tables::fields::RowKind;
use node_tables::list::ListCounts;
use node_web::admission::audit_change;
use node_web::error::Problem;
use node_web::list_loads::Load;
use node_web::reply::{self, ApiResult};
use node_web::request::Body;
use node_web::{Core, path_parameter};
use playbook::addresses::{ADDRESS_BYTES_MAX, AddressKind, Blocklist, SUPPRESSION, all_readings};
use playbook::phone;
use playbook::{Playbook, Timestamp};
use std::sync::Arc;

path_parameter!(BlocklistPath, "id", "the blocklist's id");
path_parameter!(LoadPath, "load", "the load");

/// A list of the active playbook.
#[derive(Clone)]
struct ResolvedBlocklist {
    playbook: Arc<Playbook>,
    /// `None`: the built-in one.
    declared: Option<Blocklist>,
}

impl ResolvedBlocklist {
    fn find(id: &str, core: &Core) -> Result<ResolvedBlocklist, Problem> {
        let playbook = core.node.require_playbook()?.playbook;
        let declared = playbook.blocklists.iter().find(|list| *list.id == *id).cloned();
        if declared.is_none() && id != SUPPRESSION {
            let suggestion =
                suggestion_suffix(id, playbook.blocklists.iter().map(|list| &*list.id).chain([SUPPRESSION]));
            return Err(Problem::not_found(
                "unknown_blocklist",
                format!("the playbook has no blocklist {id}{suggestion}"),
            ));
        }
        Ok(ResolvedBlocklist { playbook, declared })
    }

    fn id(&self) -> &str {
        self.declared.as_ref().map_or(SUPPRESSION, |list| &list.id)
    }

    /// The readings of an address: one, unless it is an ambiguous number. The built-in list takes addresses of every kind.
    fn normalize(&self, input: &str) -> Result<Vec<String>, &'static str> {
        if !(1..=ADDRESS_BYTES_MAX).contains(&input.trim().len()) {
            return Err("an address has 1 to 254 bytes");
        }
        if input.trim().contains(char::is_control) {
            return Err("an address has no control characters");
        }
        let country = self.country();
        let numbers = phone::readings(input, country);
        if numbers.len() > 1 && self.declared.as_ref().is_none_or(|list| list.kind == AddressKind::Phone) {
            return Ok(numbers);
        }
        let Some(list) = &self.declared else { return Ok(vec![self.playbook.normalize_address(input).0]) };
        list.kind.normalize(input, country).map(|address| vec![address]).ok_or(match (list.kind, country) {
            (AddressKind::Email, _) => "not an e-mail address",
            (AddressKind::Phone, Some(_)) => "not a phone number",
            (AddressKind::Phone, None) => {
                "not a phone number with a calling code; for national numbers give the list a country"
            }
        })
    }

    /// Only additions are checked against numbering plans, so that any entry can be looked up and removed.
    fn normalize_addition(&self, input: &str) -> Result<Vec<String>, &'static str> {
        let addresses = self.normalize(input)?;
        if self.declared.as_ref().is_none_or(|list| list.kind != AddressKind::Phone) {
            return Ok(addresses);
        }
        Some(phone::register_readings(input, self.country())).filter(|numbers| !numbers.is_empty()).ok_or(
            "not a phone number, or an incomplete or ambiguous one; write it in one column, with `+`, calling \
             code and area code",
        )
    }

    /// The readings to look up or remove, including that of an earlier release.
    fn stored_readings(&self, input: &str) -> Result<Vec<String>, &'static str> {
        let mut addresses = self.normalize(input)?;
        let mut others = all_readings(input, self.country());
        others.retain(|number| !addresses.contains(number));
        addresses.append(&mut others);
        Ok(addresses)
    }

    fn country(&self) -> Option<&str> {
        self.declared.as_ref().and_then(|list| list.country.as_deref()).or(self.playbook.phone_country())
    }

    fn load<'a>(&'a self, core: &'a Core, number: i64) -> Load<'a> {
        Load { core, kind: RowKind::Addresses, list: self.id(), number }
    }

    /// The addresses of a load that is stopped are still added: they may be new opt-outs.
    async fn judge(&self, core: &Core, load: i64, query: &CommitQuery) -> Result<(), Problem> {
        let state = self.state(core).await?;
        if state.loading != Some(load) {
            return Ok(());
        }

        let verdict = self.load(core, load).judge(query, state.loaded_count).await;
        if verdict.as_ref().is_err_and(|problem| !problem.is_transient()) {
            let add = |state: &mut ListState| {
                state.stopped_load.get_or_insert(load);
                Ok(())
            };
            Addresses::from_core(core).lists.update(self.id(), &add).await?;
        }
        verdict
    }

    async fn state(&self, core: &Core) -> Result<ListState, Problem> {
        Ok(Addresses::from_core(core).lists.read().await?.get(self.id()).copied().unwrap_or_default())
    }

    fn to_response(&self, state: ListState, now: Timestamp) -> BlocklistAnswer {
        let addressed_channels = || self.playbook.channels.iter().filter(|(_, channel)| channel.to.is_some());
        let channels = self.declared.as_ref().map(|list| list.channels.clone());
        BlocklistAnswer {
            id: self.id().into(),
            channels: channels
                .unwrap_or_else(|| addressed_channels().map(|(name, _)| name.clone()).collect()),
            updated_at: state.updated_at_ms.map(|at_ms| Time(Timestamp::from_ms(at_ms))),
            stale: self.declared.as_ref().is_some_and(|list| state.is_stale(list, now)),
            load: state.loading,
            loaded_count: state.loaded_count,
        }
    }
}

/// `GET /v1/blocklists`
pub async fn list(core: web::Data<Core>) -> ApiResult<BlocklistsAnswer> {
    let playbook = core.node.require_playbook()?.playbook;
    let states = Addresses::from_core(&core).lists.read().await?;
    let to_response = |declared| {
        let list = ResolvedBlocklist { playbook: Arc::clone(&playbook), declared };
        list.to_response(states.get(list.id()).copied().unwrap_or_default(), (core.clock)())
    };
    let lists = playbook.blocklists.iter().cloned().map(Some).chain([None]);
    Ok(reply::json(&BlocklistsAnswer { blocklists: lists.map(to_response).collect() }))
}

/// `GET /v1/blocklists/{id}`
pub async fn show(core: web::Data<Core>, BlocklistPath(id): BlocklistPath) -> ApiResult<BlocklistAnswer> {
    let list = ResolvedBlocklist::find(&id, &core)?;
    Ok(reply::json(&list.to_response(list.state(&core).await?, (core.clock)())))
}

/// `POST /v1/blocklists/{id}`
pub async fn change(
    request: HttpRequest,
    core: web::Data<Core>,
    BlocklistPath(id): BlocklistPath,
    body: Body<BlocklistChange>,
) -> ApiResult<BlocklistChangeAnswer> {
    let list = ResolvedBlocklist::find(&id, &core)?;
    let body = body.read(&core).await?;
    let addition_count = body.add.len();
    let count = body.add.len() + body.remove.len();
    let load = body.load;
    if !(1..=ADDRESSES_MAX).contains(&count) {
        return Err(Problem::bad_request(
            "bad_request",
            format!("add and remove must hold 1 to {ADDRESSES_MAX} addresses, and hold {count}"),
        ));
    }
    if load.is_some() && !body.remove.is_empty() {
        return Err(Problem::bad_request(
            "bad_request",
            "a load takes only add: it removes whatever it does not name",
        ));
    }
    let worker_list = list.clone();
    let (add, remove, rejected) =
        core.blocking_pool.run(move || normalize_change(&worker_list, &body)).await?;
    let addresses = Addresses::from_core(&core);
    let state = list.state(&core).await?;
    let applied = count - rejected.len();
    let added = addition_count - rejected.iter().filter(|address| address.index < addition_count).count();
    match load {
        Some(load) if state.loading == Some(load) => {
            addresses.load(list.id(), &state, load, &add).await?;
            let add_to_size = |size: &mut (i64, u64)| {
                *size = (load, added as u64 + if size.0 == load { size.1 } else { 0 });
            };
            load_size(&core, list.id()).update(add_to_size).await?;
            let counts = ListCounts { accepted: added as u64, unknown: 0, rejected: rejected.len() as u64 };
            list.load(&core, load).count(counts).await?;
        }
        Some(load) => return Err(unknown_load(load)),
        None if applied == 0 => {}
        None => {
            let version = addresses.change(&core.router, list.id(), &state, &add, &remove).await?;
            let now = (core.clock)();
            let touch = |state: &mut ListState| {
                state.record_change(version, now);
                Ok(())
            };
            addresses.lists.update(list.id(), &touch).await?;
        }
    }
    audit_change(&request, None, Some(format!("{added} added, {} removed", applied - added)));
    Ok(reply::json(&BlocklistChangeAnswer { applied, rejected }))
}

/// Normalizes a change into the addresses to add, those to remove, and the rejected inputs.
fn normalize_change(
    list: &ResolvedBlocklist,
    body: &BlocklistChange,
) -> (Vec<String>, Vec<String>, Vec<RejectedAddress>) {
    let mut add = Vec::new();
    let mut remove = Vec::new();
    let mut rejected = Vec::new();
    for (index, input) in body.add.iter().chain(&body.remove).enumerate() {
        let is_addition = index < body.add.len();
        let addresses =
            if is_addition { list.normalize_addition(input) } else { list.stored_readings(input) };
        match addresses {
            Ok(addresses) if is_addition => add.extend(addresses),
            Ok(addresses) => remove.extend(addresses),
            Err(detail) => rejected.push(RejectedAddress { index, detail: detail.to_owned() }),
        }
    }
    (add, remove, rejected)
}

/// `POST /v1/blocklists/{id}/loads`
pub async fn begin_load(
    core: web::Data<Core>,
    BlocklistPath(id): BlocklistPath,
) -> ApiResult<BlocklistLoadAnswer> {
    let list = ResolvedBlocklist::find(&id, &core)?;
    let addresses = Addresses::from_core(&core);
    if list.declared.is_none() {
        return Err(Problem::bad_request(
            "bad_request",
            "replacing the built-in list would lose its bounces and complaints; add or remove addresses",
        ));
    }
    let begin = |state: &mut ListState| {
        state.loading = Some(addresses.next_version(state.latest_version()));
        Ok(())
    };
    let state = addresses.lists.update(list.id(), &begin).await?;
    Ok(reply::json(&BlocklistLoadAnswer { load: state.loading.unwrap_or_default() }))
}

/// `POST /v1/blocklists/{id}/loads/{load}/commit`. Safe to repeat.
pub async fn commit_load(
    core: web::Data<Core>,
    query: web::Query<CommitQuery>,
    BlocklistPath(id): BlocklistPath,
    load: Result<LoadPath, Problem>,
) -> ApiResult<BlocklistAnswer> {
    let list = ResolvedBlocklist::find(&id, &core)?;
    let now = (core.clock)();
    let load = load?.0.parse::<i64>().ok().filter(|load| *load > 0);
    let load = load.ok_or_else(|| {
        Problem::bad_request("bad_id", "the load must be the number that was returned when it was started")
    })?;
    list.judge(&core, load, &query).await?;

    let (counted_load, count) = load_size(&core, list.id()).get_or_default().await?;
    let commit = |state: &mut ListState| {
        if state.loading == Some(load) {
            *state = ListState {
                active: load,
                is_side_b: !state.is_side_b,
                loading: None,
                stopped_load: None,
                updated_at_ms: Some(now.ms()),
                loaded_count: (counted_load == load).then_some(count),
                ..*state
            };
        }
        if state.active == load { Ok(()) } else { Err(unknown_load(load)) }
    };
    Ok(reply::json(
        &list.to_response(Addresses::from_core(&core).lists.update(list.id(), &commit).await?, now),
    ))
}

/// `POST /v1/blocklists/{id}/lookup`
pub async fn look_up(
    core: web::Data<Core>,
    BlocklistPath(id): BlocklistPath,
    body: Body<AddressLookup>,
) -> ApiResult<ListedAnswer> {
    let list = ResolvedBlocklist::find(&id, &core)?;
    let query = body.read(&core).await?;
    let mut readings = list
        .stored_readings(&query.address)
        .map_err(|reason| Problem::bad_request("bad_request", format!("address: {reason}")))?;
    let mut listed = false;
    for address in &readings {
        let record = Addresses::from_core(&core).look_up(address, &list.playbook).await?;
        listed |= record.blocklist_status.lists.iter().any(|id| **id == *list.id());
    }
    Ok(reply::json(&ListedAnswer { listed, address: readings.swap_remove(0) }))
}

/// `POST /v1/blocklists/suppression/lifts`
pub async fn lift(
    request: HttpRequest,
    core: web::Data<Core>,
    body: Body<BlocklistLift>,
) -> ApiResult<BlocklistLiftAnswer> {
    let BlocklistLift { cause, from: Time(from), to } = body.read(&core).await?;
    let latest = (core.clock)().plus_ms(1);
    let to = to.map_or(latest, |Time(to)| to.min(latest));
    if from >= to {
        return Err(Problem::bad_request("bad_request", "from must be in the past, and before to"));
    }
    let cause = match cause {
        LiftedCause::Bounced => SuppressionCause::Bounced,
        LiftedCause::Complained => SuppressionCause::Complained,
    };
    Addresses::from_core(&core)
        .lists
        .lift(SuppressionLift { cause, from_ms: from.ms(), to_ms: to.ms() })
        .await?;
    audit_change(&request, None, Some(format!("{} from {from} to {to}", cause.as_str())));
    Ok(reply::json(&BlocklistLiftAnswer { from: Time(from), to: Time(to) }))
}

/// A list's latest load and its number of addresses. It is not part of the list's state, whose changes are pushed to every node.
fn load_size<'a>(core: &'a Core, list: &str) -> Document<'a, (i64, u64)> {
    Document::new(&*core.store, &format!("load of blocklist {list}"))
}

fn unknown_load(load: i64) -> Problem {
    let detail = format!(
        "load {load} is not open: another one has begun since, or it is committed. The list is unchanged"
    );
    Problem::conflict("unknown_load", detail)
}
