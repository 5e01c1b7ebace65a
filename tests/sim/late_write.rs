//! A fixed schedule in which a former owner's write arrives after its successor has replied.
//!
//! The first owner's save of an event reaches one replica, unacknowledged. The owner reloads the customer from the others,
//! without the event, and issues another save, which is delayed. The second owner reads the event, and reports a retry as a
//! duplicate. Then the delayed write arrives, with the first owner's highest timestamp.

use crate::actors::{Actors, CallOutcome, Clocks, Keeps, Setup, remembered};
use crate::callers::{Call, Observation};
use crate::replica::{REPLICAS, Replica, StoreRequest};
use crate::scenario::{Defects, Scenario};
use crate::world::run_pending_tasks;
use actors::serving::options::Uptime;
use cluster::{Epoch, Lease, NodeId, Placement, ShardCount, View};
use playbook::Timestamp;
use std::sync::Arc;

/// Every replica.
const ALL: [usize; REPLICAS] = [0, 1, 2];
/// The event sent to both owners, and the one in between.
const TWICE: u64 = 1;
const BETWEEN: u64 = 2;

/// Whether the event that was acknowledged is there in the end.
pub async fn survives(defects: Defects) -> bool {
    let mut replicas: [Replica; REPLICAS] = Default::default();
    let first = owner(1, defects);
    first.call(call(Some(TWICE)), Epoch(0));
    // The load, and the journey's timer.
    answer_one(&first, &mut replicas, &ALL).await;
    answer_one(&first, &mut replicas, &ALL).await;
    // The save reaches one replica and is not acknowledged.
    let (doubtful, write) = next_store_request(&first).await;
    apply_to(&mut replicas[0], &write);
    first.store.on_timeout(doubtful);
    run_pending_tasks().await;
    assert!(matches!(first.take_outcomes()[..], [CallOutcome::Again(_)]));

    first.call(call(Some(BETWEEN)), Epoch(0));
    answer_one(&first, &mut replicas, &[1, 2]).await;
    answer_one(&first, &mut replicas, &ALL).await;
    let (_, late) = next_store_request(&first).await;

    let second = owner(2, defects);
    assert!(complete_call(&second, &mut replicas, Some(TWICE)).await.list.contains(&remembered(TWICE)));
    replicas.iter_mut().for_each(|replica| apply_to(replica, &late));
    complete_call(&owner(3, defects), &mut replicas, None).await.list.contains(&remembered(TWICE))
}

/// An owner of all shards under an epoch.
fn owner(epoch: u64, defects: Defects) -> Actors {
    let node = NodeId::new("n0").expect("a name");
    let placement = Placement::single_owner(&node, Epoch(epoch), ShardCount::new(4).expect("a power of two"));
    let clocks = Clocks { uptime: Uptime::new(|| 0), wall: Arc::new(|| Timestamp::from_ms(0)) };
    Actors::start(
        View::standalone(node, placement),
        Arc::new(Lease::never_expiring()),
        &Setup::new(&Scenario::calm(0), defects),
        clocks,
        Keeps::Nobody,
    )
}

fn call(op: Option<u64>) -> Call {
    Call { op, ..Call::default() }
}

/// Asks an owner while every replica answers.
async fn complete_call(owner: &Actors, replicas: &mut [Replica; REPLICAS], op: Option<u64>) -> Observation {
    owner.call(call(op), Epoch(0));
    loop {
        run_pending_tasks().await;
        match owner.take_outcomes().pop() {
            Some(CallOutcome::Done(_, seen)) => return seen,
            Some(_) => panic!("it owns everything, and the store answers"),
            None => answer_one(owner, replicas, &ALL).await,
        }
    }
}

/// The one thing that an owner wants of the store.
async fn next_store_request(owner: &Actors) -> (u64, StoreRequest) {
    run_pending_tasks().await;
    let mut wishes = owner.store.take_requests();
    assert_eq!(wishes.len(), 1, "{wishes:?}");
    wishes.remove(0)
}

/// Lets some replicas answer it.
async fn answer_one(owner: &Actors, replicas: &mut [Replica; REPLICAS], by: &[usize]) {
    let (request, wish) = next_store_request(owner).await;
    for replica in by {
        match &wish {
            StoreRequest::Read(key) => owner.store.on_response(request, replicas[*replica].read(*key)),
            StoreRequest::Write(..) => {
                apply_to(&mut replicas[*replica], &wish);
                owner.store.on_response(request, Arc::default());
            }
        }
    }
}

fn apply_to(replica: &mut Replica, store_request: &StoreRequest) {
    match store_request {
        StoreRequest::Write(key, write) => replica.write(*key, write),
        StoreRequest::Read(_) => panic!("it reads"),
    }
}
