//! Runs the real region, shard, turn and customer code on the simulation's clock.
//!
//! `actors` runs as in a node, but on one thread in paused time, waiting only for the store ([`crate::store`]) or a timer. This
//! module translates callers' operations into calls, and replies into outcomes.

use crate::callers::{Call, Key, Observation, Op};
use crate::scenario::{Defects, Scenario};
use crate::stock::{self, Quotas};
use crate::store::Client;
use actors::serving::call::{CallPriority, CallResponse, CustomerCall};
use actors::serving::creation::Creation;
use actors::serving::error::TurnError;
use actors::serving::identity::{EntryRequest, EntryRouter};
use actors::serving::options::{Clock, MessageSink, RegionOptions, Uptime};
use actors::serving::region::Region;
use cluster::handle::{DriverQueue, ResultCallback, Shared};
use cluster::placement::policy::Policy;
use cluster::{Epoch, Handle, Lease, OperatorRequest, Refusal, ShardId, View};
use compiler::compile::compile;
use engine::inputs::event::Event;
use engine::inputs::response::Response;
use engine::state::Customer;
use engine::state::dedupe::RecentIds;
use engine::turn::export::{Export, ExportPayload};
use engine::turn::{Command, Reply};
use learning::active::{ActivePlaybook, PlaybookState};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use playbook::{Dictionary, Playbook, Timestamp};
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;
use storage::Store;
use tokio::task::JoinHandle;
use tokio::time::Instant;

/// Contacts with a customer in a month, by the playbook.
pub const CONTACTS_MAX: usize = 3;
/// A call's deadline is this much later than the timeout of a store request.
const DEADLINE_MARGIN_MS: u64 = 200;

pub static PLAYBOOK: LazyLock<Arc<Playbook>> = LazyLock::new(|| compile_with(""));

fn compile_with(cap: &str) -> Arc<Playbook> {
    let text = include_str!("playbook.yaml").replace("caps:\n", &format!("caps:\n{cap}"));
    let compiled = compile(&[("playbook.yaml".to_owned(), text)], &Dictionary::default());
    Arc::new(compiled.unwrap_or_else(|diagnostics| panic!("{diagnostics:?}")).playbook)
}

/// What all processes of a run share.
pub struct Setup {
    pub defects: Defects,
    pub quotas: Arc<Quotas>,
    playbook: Arc<Playbook>,
    deadline: Duration,
}

impl Setup {
    pub fn new(scenario: &Scenario, defects: Defects) -> Setup {
        let quotas = Arc::new(Quotas::default());
        let mut playbook = Arc::clone(&PLAYBOOK);
        if let Some(units) = scenario.stock {
            let limit = stock::LIMIT;
            playbook = compile_with(&format!(
                "  - {{id: stock, match: \"true\", subject: offer_total, limit: {limit}}}\n"
            ));
            quotas.add(stock::NAME, (limit - units) as i64);
        }

        let deadline = Duration::from_millis(scenario.store_timeout_ms + DEADLINE_MARGIN_MS);
        Setup { defects, quotas, playbook, deadline }
    }
}

/// The result of a call, as a process reports it.
pub enum CallOutcome {
    /// What a customer showed after all that was asked for.
    Done(Call, Observation),
    /// Not served here; who is to be asked, if this process knows.
    NotOurs(Call),
    /// Not done, or perhaps.
    Again(Call),
}

/// The shards of a process.
pub struct Actors {
    region: Arc<Region>,
    handle: Handle,
    shown: Arc<Shared>,
    pub store: Arc<Client>,
    outcomes: Arc<Mutex<Vec<CallOutcome>>>,
    sent: Sent,
    released: Released,
    /// Where replies need a look at the lease that messages go without.
    last_look: Option<(Arc<Lease>, Uptime)>,
    deadline: Duration,
    timers: Option<JoinHandle<()>>,
}

impl Drop for Actors {
    fn drop(&mut self) {
        self.timers.iter().for_each(JoinHandle::abort);
    }
}

/// Runs a timer's turn on this node. No customer of the simulation is an alias of another.
struct TimerRouter<'a> {
    region: &'a Region,
    deadline: Instant,
    priority: CallPriority,
}

impl EntryRouter for TimerRouter<'_> {
    type Error = TurnError;

    async fn run_turn(&self, request: EntryRequest) -> Result<CallResponse, TurnError> {
        let EntryRequest { customer, via, command } = request;
        let TimerRouter { region, deadline, priority } = *self;
        region
            .call(CustomerCall {
                customer,
                via,
                traceparent: None,
                creation: Creation::Allowed,
                command,
                deadline,
                priority,
            })
            .await
    }
}

/// Messages that have left, each by its customer and its contact.
type Sent = Arc<Mutex<Vec<(Key, String)>>>;

type Released = Arc<Mutex<Vec<(ShardId, Epoch)>>>;

/// A process's clocks, readable from inside.
pub struct Clocks {
    pub uptime: Uptime,
    pub wall: Clock,
}

struct Confirmations(Released);

impl DriverQueue for Confirmations {
    fn submit(&self, _: OperatorRequest, _: Option<u64>, responder: ResultCallback) {
        responder(Err(Refusal::Standalone));
    }

    fn confirm_handover(&self, shard: ShardId, epoch: Epoch) {
        self.0.lock().unwrap().push((shard, epoch));
    }
}

impl Actors {
    /// Must be called on a thread with an actix system. `keeps` says whether customers stay in memory after their turns.
    pub fn start(view: View, lease: Arc<Lease>, setup: &Setup, clocks: Clocks, keeps: Keeps) -> Actors {
        let defects = setup.defects;
        let last_look =
            defects.no_lease_check_of_messages.then(|| (Arc::clone(&lease), clocks.uptime.clone()));
        // Without a look at the lease is: with one that never ends.
        let unchecked = defects.no_lease_check || defects.no_lease_check_of_messages;
        let lease = if unchecked { Arc::new(Lease::never_expiring()) } else { lease };
        let released = Released::default();
        let intake = Box::new(Confirmations(Arc::clone(&released)));
        let handle = Handle::from_parts(view, lease, Policy::default(), Some(intake));
        let wall = Arc::clone(&clocks.wall);
        let store = Arc::new(Client::new(defects, Arc::clone(&setup.quotas), move || wall().ms() as u64));
        let active =
            ActivePlaybook::new(PlaybookState::new(Arc::clone(&setup.playbook), Timestamp::from_ms(0)));
        let sent = Sent::default();
        let leaving = Arc::clone(&sent);
        let way_out = MessageSink::new(move |dispatch, _| {
            let key = dispatch.customer.as_str()[1..].parse().expect("as we named it");
            leaving.lock().unwrap().push((key, dispatch.contact_id));
        });
        let options = RegionOptions {
            thread_count: 0,
            dispatcher: way_out,
            resident_bytes_max: if keeps == Keeps::Nobody { 1 } else { 1 << 20 },
            uptime: clocks.uptime,
            ..RegionOptions::default()
        };
        let shared_store = Arc::clone(&store) as Arc<dyn Store>;
        let region = Region::start(options, shared_store, active, clocks.wall, handle.clone());
        let shown = handle.shared();
        Actors {
            region: Arc::new(region),
            handle,
            shown,
            store,
            outcomes: Arc::default(),
            sent,
            released,
            last_look,
            deadline: setup.deadline,
            timers: None,
        }
    }

    /// Reads and fires timers for as long as the process lives.
    pub fn start_timers(&mut self) {
        let region = Arc::clone(&self.region);
        let timeout = self.deadline;
        self.timers = Some(tokio::task::spawn_local(async move {
            let region = &*region;
            region
                .run_timers(|priority| TimerRouter { region, deadline: Instant::now() + timeout, priority })
                .await;
        }));
    }

    /// The process's view changed.
    pub fn set_view(&self, view: View) {
        self.shown.publish(view);
    }

    /// Begins a call.
    pub fn call(&self, call: Call, routed: Epoch) {
        let region = Arc::clone(&self.region);
        let outcomes = Arc::clone(&self.outcomes);
        let last_look = self.last_look.clone();
        let handle = self.handle.clone();
        let deadline = Instant::now() + self.deadline;
        tokio::task::spawn_local(async move {
            // As `Handle::is_leased_owner` has it: the lease first.
            let may_speak = |answer: &CallResponse| {
                last_look.as_ref().is_none_or(|(lease, uptime)| {
                    let epoch = Some(Epoch(answer.epoch));
                    lease.is_valid_at(uptime.ms()) && handle.owned_epoch(ShardId(answer.shard)) == epoch
                })
            };
            let answer = serve(&region, &call, routed, deadline, may_speak).await;
            outcomes.lock().unwrap().push(match answer {
                Ok(seen) => CallOutcome::Done(call, seen),
                Err(TurnError::NotOwner { .. }) => CallOutcome::NotOurs(call),
                Err(TurnError::Corrupt(detail)) => panic!("a customer became unreadable: {detail}"),
                Err(_) => CallOutcome::Again(call),
            });
        });
    }

    /// Takes the outcomes produced since the last call.
    pub fn take_outcomes(&self) -> Vec<CallOutcome> {
        std::mem::take(&mut *self.outcomes.lock().unwrap())
    }

    /// Messages that have left since the last time.
    pub fn take_sent(&self) -> Vec<(Key, String)> {
        std::mem::take(&mut *self.sent.lock().unwrap())
    }

    /// Handovers that were confirmed since the last time.
    pub fn take_released(&self) -> Vec<(ShardId, Epoch)> {
        std::mem::take(&mut *self.released.lock().unwrap())
    }

    /// The process's view, as its actors have it.
    pub fn handle(&self) -> &Handle {
        &self.handle
    }
}

/// Whether customers stay in memory.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Keeps {
    Everybody,
    Nobody,
}

/// Runs the caller's operation turn by turn, then reads the customer. Withholds a result that may not be acknowledged after its
/// turn.
async fn serve(
    region: &Region,
    call: &Call,
    routed: Epoch,
    deadline: Instant,
    may_speak: impl Fn(&CallResponse) -> bool,
) -> Result<Observation, TurnError> {
    let turn = |command: Command| {
        let call = CustomerCall {
            customer: id(call.key),
            via: None,
            traceparent: None,
            creation: Creation::Allowed,
            command: Arc::new(command),
            deadline,
            priority: CallPriority::Interactive,
        };
        let answered = region.call_with_epoch(call, routed);
        async {
            let answer = answered.await?;
            if may_speak(&answer) {
                Ok(answer)
            } else {
                Err(TurnError::MaybeApplied("the lease ran out".to_owned()))
            }
        }
    };

    if let Some(contact_id) = &call.failure {
        let receipt = Response::to_contact(contact_id, ResponseKind::Failed, Timestamp::from_ms(0));
        let response_id = Some(format!("failed {contact_id}"));
        turn(Command::Respond(Response { at: None, response_id, ..receipt })).await?;
    }
    if let Some(op) = call.op {
        turn(Command::Events(vec![event(call.key, op)])).await?;
    }

    let mut contact = None;
    let mut arm = None;
    if let Some(request) = &call.contact {
        // In one channel, a message waits for the result of the previous one.
        let channel = if request.bytes().last().is_some_and(|last| last % 2 == 0) { "sms" } else { "push" };
        let request = DecisionRequest {
            request_id: Some(request.clone()),
            delivery: Delivery::OutboxNow,
            ..DecisionRequest::new(channel, Direction::Outbound)
        };
        if let Reply::Decision(decision) = turn(Command::Decide(Box::new(request))).await?.reply {
            contact = decision.items.first().and_then(|item| item.contact_id.clone());
            arm = Some(format!("{:?}", decision.arm));
        }
    }
    match turn(Command::Export).await?.reply {
        Reply::Export(export) => Ok(observe(&export, contact, arm)),
        other => Err(TurnError::Corrupt(format!("{other:?}"))),
    }
}

fn observe(export: &Export, contact: Option<String>, arm: Option<String>) -> Observation {
    let count = export.view.tags.iter().find(|tag| &*tag.id == "heard").map(|tag| tag.value.clone());
    let count = match count {
        Some(Value::Int(count)) => count as usize,
        _ => 0,
    };
    let contacts = export.view.contacts.iter().map(|contact| contact.contact_id.clone()).collect();
    let failed = export.view.contacts.iter().filter(|contact| contact.state == "failed");
    let failed = failed.map(|contact| contact.contact_id.clone()).collect();
    let ExportPayload::Local(state) = &export.state else { panic!("the export was made in this process") };
    Observation { list: applied_events(&state.recent), count, contacts, failed, contact, arm }
}

/// The events applied to a customer, in order and in stored form.
pub fn applied_events(recent: &RecentIds) -> Vec<Op> {
    let recent = serde_json::to_value(recent).expect("it is written for exports");
    let hash = |pair: &serde_json::Value| {
        u64::from_str_radix(pair[1].as_str().expect("a hash"), 16).expect("in hexadecimal")
    };
    recent["events"].as_array().expect("a list").iter().map(hash).collect()
}

/// The stored form of an event, obtained by applying it to a new customer.
pub fn remembered(number: u64) -> Op {
    static KNOWN: Mutex<BTreeMap<u64, Op>> = Mutex::new(BTreeMap::new());
    *KNOWN.lock().unwrap().entry(number).or_insert_with(|| {
        let active = PlaybookState::new(Arc::clone(&PLAYBOOK), Timestamp::from_ms(0));
        let mut customer = Customer::new(&id(0));
        let turn = engine::inputs::Turn::new(&active, Timestamp::from_ms(0), ClusterVersion::active());
        let outcome = customer.apply(&Command::Events(vec![event(0, number)]), turn);
        assert!(outcome.effects.changed, "it heard the event");
        applied_events(&customer.recent)[0]
    })
}

pub fn id(key: u64) -> CustomerId {
    CustomerId::new(&format!("c{key}")).expect("an id")
}

/// Where a customer belongs.
pub fn hash_of(key: u64) -> u64 {
    id(key).hash64()
}

fn event(key: Key, number: u64) -> Event {
    Event {
        id: format!("{number:x}").into(),
        source: "/sim".into(),
        kind: "sim.op".into(),
        at: None,
        data: Value::Map(BTreeMap::from([("home".into(), Value::Text(format!("h{key}")))]).into()),
    }
}
