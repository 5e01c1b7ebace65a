//! Shard handover as callers see it, with two regions over one store and manual placement.

use crate::fixture::{id, map, playbook};
use ::playbook::Playbook;
use ::playbook::Timestamp;
use ::playbook::base::value::Value;
use actors::serving::call::{CallPriority, CallResponse, CustomerCall};
use actors::serving::creation::Creation;
use actors::serving::error::TurnError;
use actors::serving::identity::{EntryRequest as EntryAsk, EntryRouter, add_alias};
use actors::serving::options::RegionOptions;
use actors::serving::region::Region;
use cluster::command::{Admission, Command as Step, Move, OperatorRequest, PROTOCOL};
use cluster::handle::{DriverQueue, ResultCallback as Responder, Shared};
use cluster::id::{ClusterId, DiskId};
use cluster::placement::policy::Policy;
use cluster::state::{Refusal, State};
use cluster::view::{JoinState, View};
use cluster::{Epoch, Handle, Incarnation, Lease, NodeId, ShardCount, ShardId};
use engine::inputs::event::Event;
use engine::turn::{Command, Reply};
use futures_util::future::join;
use learning::active::{ActivePlaybook, PlaybookState};
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;
use storage::faulty::{Fault, Faulty, Gate, Operation};
use storage::memory::Memory;
use storage::{Fence, Store, TimerIndex, TimerRow};
use tokio::time::{Instant, sleep, timeout};

type Released = Arc<Mutex<Vec<(ShardId, Epoch)>>>;

struct Confirmations(Released);

impl DriverQueue for Confirmations {
    fn submit(&self, _: OperatorRequest, _: Option<u64>, responder: Responder) {
        responder(Err(Refusal::Standalone));
    }

    fn confirm_handover(&self, shard: ShardId, epoch: Epoch) {
        self.0.lock().expect("not poisoned").push((shard, epoch));
    }
}

struct Node {
    id: NodeId,
    region: Arc<Region>,
    store: Arc<Faulty>,
    shared: Arc<Shared>,
    released: Released,
}

/// Two nodes and what they agreed; steps are agreed by the test.
struct Bench {
    state: State,
    nodes: Vec<Node>,
}

fn node_id(name: &str) -> NodeId {
    NodeId::new(name).expect("a name")
}

fn admission(name: &str) -> Admission {
    Admission {
        node: node_id(name),
        disk: DiskId(name.len() as u64 + u64::from(name.as_bytes()[1])),
        incarnation: Incarnation(1),
        address: format!("{name}:1"),
        zone: String::new(),
        protocol: PROTOCOL,
        release: cluster::Release::first(),
        cluster: None,
        store_cluster: ClusterId(7),
    }
}

fn view(viewer: &NodeId, state: &State) -> View {
    View {
        node: viewer.clone(),
        join_state: JoinState::Member,
        state: Arc::new(state.clone()),
        applied: 1,
        term: 1,
        leader: Some(node_id("n1")),
        silent_ms: BTreeMap::new(),
        reachability: Default::default(),
    }
}

impl Bench {
    fn new() -> Bench {
        Bench::with(&playbook(), &RegionOptions::default())
    }

    fn with(playbook: &Arc<Playbook>, options: &RegionOptions) -> Bench {
        let mut state =
            State::initial(ClusterId(7), ShardCount::new(16).expect("a power of two"), &admission("n1"));
        state.apply(&Step::Admit(admission("n2"))).expect("let in");
        state.apply(&Step::Ready { node: node_id("n2"), incarnation: Incarnation(1) }).expect("ready");
        let memory: Arc<dyn Store> = Arc::new(Memory::new());
        let start = |name| Node::start(name, &state, &memory, playbook, options.clone());
        let nodes = ["n1", "n2"].map(start).into();
        Bench { state, nodes }
    }

    fn commit(&mut self, step: &Step) {
        self.state.apply(step).expect("it fits");
        for node in &self.nodes {
            node.shared.publish(view(&node.id, &self.state));
        }
    }

    fn epoch(&self, shard: ShardId) -> Epoch {
        self.state.placement.epoch(shard).expect("a shard")
    }

    fn begin(&mut self, shard: ShardId) -> Epoch {
        let epoch = self.epoch(shard);
        self.commit(&Step::BeginHandovers(vec![Move { shard, epoch, to: node_id("n2") }]));
        epoch
    }
}

impl Node {
    fn start(
        name: &str,
        state: &State,
        memory: &Arc<dyn Store>,
        playbook: &Arc<Playbook>,
        options: RegionOptions,
    ) -> Node {
        let id = node_id(name);
        let released = Released::default();
        let lease = Arc::new(Lease::until(u64::MAX, 0));
        let intake = Box::new(Confirmations(Arc::clone(&released)));
        let ownership = Handle::from_parts(view(&id, state), lease, Policy::default(), Some(intake));
        let shared = ownership.shared();
        let store = Arc::new(Faulty::new(Arc::clone(memory)));
        let now = Timestamp::parse("2026-11-10T12:00:00Z").expect("a time");
        let active = ActivePlaybook::new(PlaybookState::new(Arc::clone(playbook), now));
        let clock = Arc::new(move || now);
        let region = Arc::new(Region::start(options, store.clone(), active, clock, ownership));
        Node { id, region, store, shared, released }
    }

    async fn call(&self, customer: &str, command: Command) -> Result<CallResponse, TurnError> {
        self.routed(Epoch(0), customer, command).await
    }

    async fn routed(
        &self,
        epoch: Epoch,
        customer: &str,
        command: Command,
    ) -> Result<CallResponse, TurnError> {
        let deadline = Instant::now() + Duration::from_secs(20);
        let call = CustomerCall {
            customer: id(customer),
            via: None,
            traceparent: None,
            creation: Creation::Allowed,
            command: Arc::new(command),
            deadline,
            priority: CallPriority::Interactive,
        };
        self.region.call_with_epoch(call, epoch).await
    }

    async fn count(&self, customer: &str) -> Value {
        match self.call(customer, Command::View).await.expect("a view").reply {
            Reply::View(view) => {
                view.tags.iter().find(|tag| &*tag.id == "calls").map_or(Value::Null, |tag| tag.value.clone())
            }
            other => panic!("{other:?}"),
        }
    }

    async fn confirmed(&self, shard: ShardId, epoch: Epoch) {
        let seen = async {
            while !self.released.lock().expect("not poisoned").contains(&(shard, epoch)) {
                sleep(Duration::from_millis(1)).await;
            }
        };
        timeout(Duration::from_secs(20), seen).await.expect("the handover is confirmed");
    }
}

/// The entries of both nodes, each asked where it is.
struct Everywhere<'a>(&'a Bench);

impl EntryRouter for Everywhere<'_> {
    type Error = TurnError;

    async fn run_turn(&self, ask: EntryAsk) -> Result<CallResponse, TurnError> {
        let EntryAsk { customer, via, command } = ask;
        let owner = self.0.state.placement.owner(shard_of(customer.as_str())).expect("owned").node;
        let node = self.0.nodes.iter().find(|node| node.id == owner).expect("one of the two");
        let deadline = Instant::now() + Duration::from_secs(20);
        node.region
            .call(CustomerCall {
                customer,
                via,
                traceparent: None,
                creation: Creation::Allowed,
                command,
                deadline,
                priority: CallPriority::Interactive,
            })
            .await
    }
}

fn usage(event: &str) -> Command {
    Command::Events(vec![Event {
        id: event.into(),
        source: "/test".into(),
        kind: "usage".into(),
        at: None,
        data: map(&[("mb", Value::Int(1))]),
    }])
}

fn shard_of(customer: &str) -> ShardId {
    ShardCount::new(16).expect("a power of two").shard_of(id(customer).hash64())
}

/// Somebody who lives in another shard than `customer`.
fn elsewhere(customer: &str) -> String {
    let names = (0..).map(|n| format!("other {n}"));
    names.into_iter().find(|name| shard_of(name) != shard_of(customer)).expect("one of many")
}

/// A turn of ann's is held at her node's store; done with it, the turn goes on when the gate is opened.
async fn hold(node: &Node, gate: &Gate) -> tokio::task::JoinHandle<Result<CallResponse, TurnError>> {
    node.store.queue(Operation::Save, Fault::HoldBefore(gate.clone()));
    let region = Arc::clone(&node.region);
    let turn = actix::spawn(async move {
        let deadline = Instant::now() + Duration::from_secs(20);
        let command = Arc::new(usage("held"));
        region
            .call(CustomerCall {
                customer: id("ann"),
                via: None,
                traceparent: None,
                creation: Creation::Allowed,
                command,
                deadline,
                priority: CallPriority::Interactive,
            })
            .await
    });
    gate.wait_for_arrival().await;
    turn
}

#[actix::test]
async fn a_moving_shard_finishes_its_turns_parks_new_calls_and_nobody_else_waits() {
    let mut bench = Bench::new();
    let shard = shard_of("ann");
    let gate = Gate::new();
    let held = hold(&bench.nodes[0], &gate).await;
    let epoch = bench.begin(shard);
    let n1 = &bench.nodes[0];
    let n2 = &bench.nodes[1];
    let region = Arc::clone(&n1.region);
    let parked = actix::spawn(async move {
        let deadline = Instant::now() + Duration::from_secs(20);
        let command = Arc::new(usage("parked"));
        region
            .call(CustomerCall {
                customer: id("ann"),
                via: None,
                traceparent: None,
                creation: Creation::Allowed,
                command,
                deadline,
                priority: CallPriority::Interactive,
            })
            .await
    });
    n1.call(&elsewhere("ann"), usage("e")).await.expect("only the moving shard waits");
    assert!(n1.released.lock().expect("not poisoned").is_empty(), "a turn is in flight");
    assert!(!parked.is_finished());
    gate.release();
    assert_eq!(held.await.expect("no panic").expect("acknowledged").revision, 1);
    n1.confirmed(shard, epoch).await;
    assert!(!parked.is_finished(), "it waits until the shard has gone");
    assert!(matches!(n2.call("ann", usage("early")).await, Err(TurnError::NotOwner { .. })));

    bench.commit(&Step::CompleteHandovers(vec![(shard, epoch)]));
    let n1 = &bench.nodes[0];
    let n2 = &bench.nodes[1];
    assert!(matches!(parked.await.expect("no panic"), Err(TurnError::NotOwner { .. })), "to be forwarded");
    n2.call("ann", usage("parked")).await.expect("served by the next owner");
    assert_eq!(n2.count("ann").await, Value::Int(2));
    assert!(matches!(n1.call("ann", usage("late")).await, Err(TurnError::NotOwner { .. })));
    let gone = async {
        while n1.region.residency().customers > 1 {
            sleep(Duration::from_millis(1)).await;
        }
    };
    timeout(Duration::from_secs(20), gone).await.expect("the former owner forgets her, and keeps the other");
}

#[actix::test]
async fn cancelled_handover_serves_parked_calls_locally() {
    let mut bench = Bench::new();
    let shard = shard_of("ann");
    bench.nodes[0].call("ann", usage("e1")).await.expect("served");
    let epoch = bench.begin(shard);
    bench.nodes[0].confirmed(shard, epoch).await;
    let region = Arc::clone(&bench.nodes[0].region);
    let parked = actix::spawn(async move {
        let deadline = Instant::now() + Duration::from_secs(20);
        let command = Arc::new(usage("e2"));
        region
            .call(CustomerCall {
                customer: id("ann"),
                via: None,
                traceparent: None,
                creation: Creation::Allowed,
                command,
                deadline,
                priority: CallPriority::Interactive,
            })
            .await
    });
    bench.commit(&Step::CancelHandovers(vec![(shard, epoch)]));
    let answer = parked.await.expect("no panic").expect("served");
    assert_eq!((answer.revision, answer.epoch), (2, epoch.0 + 1));
}

#[actix::test]
async fn a_turn_in_flight_when_the_shard_is_lost_is_not_acknowledged() {
    let mut bench = Bench::new();
    let shard = shard_of("ann");
    let gate = Gate::new();
    let held = hold(&bench.nodes[0], &gate).await;
    let epoch = bench.epoch(shard);
    bench.commit(&Step::Lost { node: node_id("n1"), incarnation: Incarnation(1) });
    bench.commit(&Step::Reassign(vec![Move { shard, epoch, to: node_id("n2") }]));
    bench.nodes[1].call("ann", usage("e1")).await.expect("served by the next owner");
    gate.release();
    let result = held.await.expect("no panic");
    assert!(
        matches!(
            result,
            Err(TurnError::MaybeApplied(_) | TurnError::NotOwner { .. } | TurnError::Unavailable(_))
        ),
        "{result:?}"
    );
    assert_eq!(
        bench.nodes[1].count("ann").await,
        Value::Int(1),
        "and has no effect on what was acknowledged"
    );
}

#[actix::test]
async fn call_that_precedes_the_ownership_update_waits_for_it() {
    let mut bench = Bench::new();
    let shard = shard_of("ann");
    let epoch = bench.begin(shard);
    bench.nodes[0].confirmed(shard, epoch).await;
    let region = Arc::clone(&bench.nodes[1].region);
    let early = async move {
        let deadline = Instant::now() + Duration::from_secs(20);
        let command = Arc::new(usage("e1"));
        let call = CustomerCall {
            customer: id("ann"),
            via: None,
            traceparent: None,
            creation: Creation::Allowed,
            command,
            deadline,
            priority: CallPriority::Interactive,
        };
        region.call_with_epoch(call, Epoch(epoch.0 + 1)).await
    };
    let news = async {
        sleep(Duration::from_millis(5)).await;
        bench.commit(&Step::CompleteHandovers(vec![(shard, epoch)]));
    };
    let (answer, ()) = join(early, news).await;
    assert_eq!(answer.expect("served").epoch, epoch.0 + 1);
}

/// Moves a shard from n1 to n2.
async fn moved(bench: &mut Bench, shard: ShardId) {
    let epoch = bench.begin(shard);
    bench.nodes[0].confirmed(shard, epoch).await;
    bench.commit(&Step::CompleteHandovers(vec![(shard, epoch)]));
}

#[actix::test]
async fn a_timer_under_an_alias_fires_for_a_customer_on_another_node() {
    let mut bench = Bench::new();
    let ann = "ann";
    let alias = elsewhere("ann");
    moved(&mut bench, shard_of(ann)).await;
    let linked = add_alias(&Everywhere(&bench), &id(ann), &id(&alias), None).await.expect("asked");
    linked.expect("an alias of ann's");
    let due =
        TimerRow { shard: shard_of(&alias).0, at_ms: 0, customer: alias.as_str().into(), key: "wake".into() };
    let n1 = &bench.nodes[0];
    n1.store.put_timers(Fence(1), vec![due]).await.expect("noted");
    let round = n1.region.fire_due_timers_through(|_| Everywhere(&bench)).await;
    assert_eq!((round.fired, round.failed), (1, 0));
}
