//! Runs the real region, shard, turn and customer code on the simulation's clock.
//!
//! `actors` runs as in a node, but on one thread in paused time, waiting only for the store ([`crate::store`]) or a timer. This
//! module translates callers' operations into calls, and replies into outcomes.

use crate::callers::{Call, Observation};
use crate::scenario::Defects;
use crate::store::{Client, Key, Op};
use actors::serving::call::{CallPriority, CustomerCall};
use actors::serving::error::TurnError;
use actors::serving::options::{Clock, MessageSink, RegionOptions, Uptime};
use actors::serving::region::Region;
use cluster::handle::{DriverQueue, ResultCallback, Shared};
use cluster::placement::policy::Policy;
use cluster::{Epoch, Handle, Lease, OperatorRequest, Refusal, ShardId, View};
use compiler::compile::compile;
use engine::command::event::Event;
use engine::command::export::{Export, ExportPayload};
use engine::command::{Command, Reply};
use engine::customer::Customer;
use learning::active::{ActivePlaybook, PlaybookState};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::value::Value;
use playbook::{Dictionary, Playbook, Timestamp};
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock, Mutex};
use std::time::Duration;
use storage::Store;
use tokio::time::Instant;

/// Contacts with a customer in a month, by the playbook.
pub const CONTACTS_MAX: usize = 3;
/// How long a call may take, as its caller waits no longer.
const PATIENCE: Duration = Duration::from_millis(700);

static PLAYBOOK: LazyLock<Arc<Playbook>> = LazyLock::new(|| {
    let text = include_str!("playbook.yaml").to_owned();
    let compiled = compile(&[("playbook.yaml".to_owned(), text)], &Dictionary::default());
    Arc::new(compiled.unwrap_or_else(|diagnostics| panic!("{diagnostics:?}")).playbook)
});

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
    pub fn start(view: View, lease: Arc<Lease>, defects: Defects, clocks: Clocks, keeps: Keeps) -> Actors {
        let last_look =
            defects.no_lease_check_of_messages.then(|| (Arc::clone(&lease), clocks.uptime.clone()));
        // Without a look at the lease is: with one that never ends.
        let unchecked = defects.no_lease_check || defects.no_lease_check_of_messages;
        let lease = if unchecked { Arc::new(Lease::never_expiring()) } else { lease };
        let released = Released::default();
        let intake = Box::new(Confirmations(Arc::clone(&released)));
        let handle = Handle::from_parts(view, lease, Policy::default(), Some(intake));
        let wall = Arc::clone(&clocks.wall);
        let store = Arc::new(Client::new(defects, move || wall().ms() as u64));
        let playbook = crate::stock::playbook().unwrap_or_else(|| Arc::clone(&PLAYBOOK));
        let active = ActivePlaybook::new(PlaybookState::new(playbook, Timestamp::from_ms(0)));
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
        }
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
        tokio::task::spawn_local(async move {
            // As `Handle::is_leased_owner` has it: the lease first.
            let may_speak = |answer: &actors::serving::call::CallResponse| {
                last_look.as_ref().is_none_or(|(lease, uptime)| {
                    let epoch = Some(Epoch(answer.epoch));
                    lease.is_valid_at(uptime.ms()) && handle.owned_epoch(ShardId(answer.shard)) == epoch
                })
            };
            let answer = serve(&region, &call, routed, may_speak).await;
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
    may_speak: impl Fn(&actors::serving::call::CallResponse) -> bool,
) -> Result<Observation, TurnError> {
    let deadline = Instant::now() + PATIENCE;
    let turn = |command: Command| {
        let call = CustomerCall {
            customer: id(call.key),
            via: None,
            traceparent: None,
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
    if let Some(op) = call.op {
        turn(Command::Events(vec![event(op)])).await?;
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
    Observation { list: applied_events(export), count, contacts, contact, arm }
}

/// The events applied to a customer, in order and in stored form.
fn applied_events(export: &Export) -> Vec<Op> {
    let ExportPayload::Local(state) = &export.state else { return Vec::new() };
    let recent = serde_json::to_value(&state.recent).expect("it is written for exports");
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
        let turn = engine::command::outcome::Turn {
            active: &active,
            now: Timestamp::from_ms(0),
            before: &[],
            units_left: &[],
            addresses: None,
        };
        let outcome = customer.apply(&Command::Events(vec![event(number)]), turn);
        assert!(outcome.changed, "it heard the event");
        match customer.apply(&Command::Export, turn).reply {
            Reply::Export(export) => applied_events(&export)[0],
            other => panic!("{other:?}"),
        }
    })
}

fn id(key: u64) -> CustomerId {
    CustomerId::new(&format!("c{key}")).expect("an id")
}

/// Where a customer belongs.
pub fn hash_of(key: u64) -> u64 {
    id(key).hash64()
}

fn event(number: u64) -> Event {
    Event {
        id: format!("{number:x}").into(),
        source: "/sim".into(),
        kind: "sim.op".into(),
        at: None,
        data: Value::Map(BTreeMap::new().into()),
    }
}
