//! A fixed schedule in which a former owner's write arrives after its successor has replied.
//!
//! The first owner's save of an event reaches one replica, unacknowledged. The owner reloads the customer from the others,
//! without the event, and issues another save, which is delayed. The second owner reads the event, and reports a retry as a
//! duplicate. Then the delayed write arrives, with the first owner's highest timestamp.

use crate::actors::{Actors, CallOutcome, Clocks, Keeps, remembered};
use crate::callers::{Call, Seen};
use crate::scenario::Breaks;
use crate::store::{REPLICAS, Replica, Wish};
use crate::world::all_take_turns;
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
pub async fn survives(breaks: Breaks) -> bool {
    let mut replicas: [Replica; REPLICAS] = Default::default();
    let first = owner(1, breaks);
    first.call(call(Some(TWICE)), Epoch(0));
    answer_one(&first, &mut replicas, &ALL).await;
    // The save reaches one replica and is not acknowledged.
    let (doubtful, write) = wished(&first).await;
    reach(&mut replicas[0], &write);
    first.store.timed_out(doubtful);
    all_take_turns().await;
    assert!(matches!(first.take_outcomes()[..], [CallOutcome::Again(_)]));

    first.call(call(Some(BETWEEN)), Epoch(0));
    answer_one(&first, &mut replicas, &[1, 2]).await;
    let (_, late) = wished(&first).await;

    let second = owner(2, breaks);
    assert!(asked(&second, &mut replicas, Some(TWICE)).await.list.contains(&remembered(TWICE)));
    replicas.iter_mut().for_each(|replica| reach(replica, &late));
    asked(&owner(3, breaks), &mut replicas, None).await.list.contains(&remembered(TWICE))
}

/// An owner of all shards under an epoch.
fn owner(epoch: u64, breaks: Breaks) -> Actors {
    let node = NodeId::new("n0").expect("a name");
    let placement = Placement::single_owner(&node, Epoch(epoch), ShardCount::new(4).expect("a power of two"));
    let clocks = Clocks { uptime: Uptime::new(|| 0), wall: Arc::new(|| Timestamp::from_ms(0)) };
    Actors::start(
        View::standalone(node, placement),
        Arc::new(Lease::never_expiring()),
        breaks,
        clocks,
        Keeps::Nobody,
    )
}

fn call(op: Option<u64>) -> Call {
    Call { caller: 0, attempt: 1, key: 0, op, contact: None, hops: 0, routed: 0 }
}

/// Asks an owner while every replica answers.
async fn asked(owner: &Actors, replicas: &mut [Replica; REPLICAS], op: Option<u64>) -> Seen {
    owner.call(call(op), Epoch(0));
    loop {
        all_take_turns().await;
        match owner.take_outcomes().pop() {
            Some(CallOutcome::Done(_, seen)) => return seen,
            Some(_) => panic!("it owns everything, and the store answers"),
            None => answer_one(owner, replicas, &ALL).await,
        }
    }
}

/// The one thing that an owner wants of the store.
async fn wished(owner: &Actors) -> (u64, Wish) {
    all_take_turns().await;
    let mut wishes = owner.store.take_wishes();
    assert_eq!(wishes.len(), 1, "{wishes:?}");
    wishes.remove(0)
}

/// Lets some replicas answer it.
async fn answer_one(owner: &Actors, replicas: &mut [Replica; REPLICAS], by: &[usize]) {
    let (request, wish) = wished(owner).await;
    for replica in by {
        match &wish {
            Wish::Read(key) => owner.store.found(request, replicas[*replica].read(*key)),
            Wish::Write(..) => {
                reach(&mut replicas[*replica], &wish);
                owner.store.stored(request);
            }
        }
    }
}

fn reach(replica: &mut Replica, wish: &Wish) {
    match wish {
        Wish::Write(key, cell) => replica.write(*key, cell.clone()),
        Wish::Read(_) => panic!("it reads"),
    }
}
