//! Global caps across shards, with crashes, takeovers, lost replies and retries: never more contacts than units.

use crate::fixture::{grant, id, playbook_with, request, response};
use actors::serving::call::{CallPriority, CallResponse, CustomerCall};
use actors::serving::creation::Creation;
use actors::serving::error::TurnError;
use actors::serving::options::RegionOptions;
use actors::serving::region::Region;
use cluster::{Epoch, Handle, Lease, NodeId, Placement, ShardCount};
use engine::inputs::response::Response;
use engine::turn::{Command, Reply};
use learning::active::{ActivePlaybook, PlaybookState};
use playbook::Timestamp;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use std::sync::Arc;
use std::time::Duration;
use storage::faulty::{Fault, Faulty, Operation};
use storage::memory::Memory;
use storage::{QuotaStore, Store, StoreError};
use tokio::time::Instant;

const LIMIT: usize = 20;
const CUSTOMERS: u64 = 40;

/// One number after another from a seed (a linear congruence, as in Knuth's MMIX).
#[derive(Clone)]
struct SeededRng(u64);

impl SeededRng {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % bound
    }
}

/// Nodes that own all shards one after the other, over one store.
struct World {
    store: Arc<Memory>,
    faulty: Arc<Faulty>,
    region: Region,
    epoch: u64,
    draws: SeededRng,
    faults_percent: u64,
    contacts: Vec<(u64, String)>,
    requests: u64,
}

fn start(store: &Arc<Memory>, epoch: u64) -> (Arc<Faulty>, Region) {
    let faulty = Arc::new(Faulty::new(Arc::clone(store) as Arc<dyn Store>));
    let node = NodeId::new("n1").expect("a name");
    let placement =
        Placement::single_owner(&node, Epoch(epoch), ShardCount::new(16).expect("a power of two"));
    let ownership = Handle::new(node, placement, Lease::until(u64::MAX, 0));
    let now = Timestamp::parse("2026-11-10T12:00:00Z").expect("a time");
    let cap = format!(
        "caps:\n  - {{id: stock, match: \"c.offer == 'coupon'\", subject: offer_total, limit: {LIMIT}}}"
    );
    let playbook = playbook_with(&[("caps:", &cap), ("limit: 4", "limit: 99")]);
    let active = ActivePlaybook::new(PlaybookState::new(playbook, now));
    let region =
        Region::start(RegionOptions::default(), faulty.clone(), active, Arc::new(move || now), ownership);
    (faulty, region)
}

impl World {
    async fn new(seed: u64, faults_percent: u64) -> World {
        let store = Arc::new(Memory::new());
        let (faulty, region) = start(&store, 1);
        let draws = SeededRng(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1);
        let contacts = Vec::new();
        let requests = 0;
        let world = World { store, faulty, region, epoch: 1, draws, faults_percent, contacts, requests };
        for customer in 0..CUSTOMERS {
            let consent = grant("marketing", Timestamp::from_ms(0));
            world.call(customer, Command::PutConsents(vec![consent])).await.expect("noted");
        }
        world
    }

    async fn call(&self, customer: u64, command: Command) -> Result<CallResponse, TurnError> {
        let deadline = Instant::now() + Duration::from_secs(20);
        self.region
            .call(CustomerCall {
                customer: id(&format!("customer {customer}")),
                command: Arc::new(command),
                via: None,
                traceparent: None,
                creation: Creation::Allowed,
                deadline,
                priority: CallPriority::Interactive,
            })
            .await
    }

    /// From now on some calls to the store fail, applied or not.
    fn begin_faults(&self) {
        let mut draws = self.draws.clone();
        let percent = self.faults_percent;
        self.faulty.set_fault_policy(move |call| {
            let counted =
                matches!(call.operation, Operation::Save | Operation::LeaseQuota | Operation::ReleaseQuota);
            match draws.below(100) {
                drawn if !counted || drawn >= percent => Fault::Pass,
                drawn if drawn % 4 == 0 => Fault::ApplyThenUnknown,
                drawn if drawn % 4 == 1 => Fault::SkipThenUnknown,
                drawn if drawn % 4 == 2 => Fault::Busy,
                _ => Fault::FailBefore(StoreError::Unavailable("switched off".into())),
            }
        });
    }

    /// The next node takes over. After a crash nothing was given back.
    async fn take_over(&mut self, crash: Option<StoreError>) {
        match crash {
            Some(error) => self.faulty.set_fault_policy(move |_| Fault::FailBefore(error.clone())),
            None => self.faulty.heal(),
        }
        assert_eq!(self.region.drain(5_000).await, 0);
        self.epoch += 1;
        (self.faulty, self.region) = start(&self.store, self.epoch);
    }

    /// Several customers at once ask, some of them twice with the same request.
    async fn decide(&mut self) {
        let asked: Vec<(u64, u64)> = (0..6)
            .map(|_| {
                self.requests += self.draws.below(3).min(1);
                (self.draws.below(CUSTOMERS), self.requests)
            })
            .collect();
        let calls = asked.iter().map(|(customer, number)| {
            let mut decision_request = request("sms", Direction::Outbound);
            decision_request.purpose = Some("marketing".into());
            decision_request.request_id = Some(format!("r{number}"));
            self.call(*customer, Command::Decide(Box::new(decision_request)))
        });
        let answers = futures_util::future::join_all(calls).await;
        for ((customer, _), answer) in asked.into_iter().zip(answers) {
            let Ok(CallResponse { reply: Reply::Decision(decision), .. }) = answer else { continue };
            let contact = decision.items.first().and_then(|item| item.contact_id.clone());
            self.contacts.extend(contact.map(|contact| (customer, contact)));
        }
    }

    async fn receipt(&mut self) {
        let count = self.contacts.len() as u64;
        if count == 0 {
            return;
        }
        let (customer, contact) = self.contacts[self.draws.below(count) as usize].clone();
        let kind =
            [ResponseKind::Sent, ResponseKind::Failed, ResponseKind::Cancelled][self.draws.below(3) as usize];
        let about = Response { contact_id: Some(contact), ..response(kind) };
        for _ in 0..1 + self.draws.below(2) {
            let _ = self.call(customer, Command::Respond(about.clone())).await;
        }
    }

    /// Contacts of all customers that hold their slot.
    async fn held(&self) -> usize {
        let mut held = 0;
        for customer in 0..CUSTOMERS {
            match self.call(customer, Command::View).await.expect("a view").reply {
                Reply::View(view) => {
                    let given_up = ["failed", "cancelled", "expired"];
                    held += view.contacts.iter().filter(|contact| !given_up.contains(&contact.state)).count();
                }
                other => panic!("{other:?}"),
            }
        }
        held
    }

    async fn granted(&self) -> usize {
        self.store.granted_quota("stock@").await.expect("a total") as usize
    }
}

/// The contacts held after a random history, and whether there ever were more than units.
async fn overshot(seed: u64, faults_percent: u64, spoil: bool) -> bool {
    let mut world = World::new(seed, faults_percent).await;
    let mut overshot = false;
    for round in 0..14 {
        world.begin_faults();
        for _ in 0..4 {
            world.decide().await;
            world.receipt().await;
        }
        if spoil {
            // A unit that somebody uses is given back as well.
            world.store.release_quota("stock@", 1).await.expect("given back");
        }
        match world.draws.below(3) {
            0 => world.take_over(None).await,
            1 => world.take_over(Some(StoreError::Unavailable("the node is dead".into()))).await,
            _ => world.faulty.heal(),
        }
        let held = world.held().await;
        overshot |= held > LIMIT;
        assert!(
            spoil || held <= world.granted().await,
            "seed {seed}, round {round}: {held} hold units not granted"
        );
    }
    world.take_over(None).await;
    overshot | (world.held().await > LIMIT)
}

#[actix::test]
async fn without_crashes_every_unit_is_used_and_none_twice() {
    let mut world = World::new(7, 0).await;
    for _ in 0..20 {
        world.decide().await;
    }
    assert_eq!((world.held().await, world.granted().await), (LIMIT, LIMIT));
    let failed = world.contacts[0].clone();
    let about = Response { contact_id: Some(failed.1), ..response(ResponseKind::Failed) };
    world.call(failed.0, Command::Respond(about)).await.expect("heard");
    assert_eq!(world.granted().await, LIMIT - 1, "a shard keeps no unit of a small total for itself");
    world.take_over(None).await;
    for _ in 0..20 {
        world.decide().await;
    }
    assert_eq!((world.held().await, world.granted().await), (LIMIT, LIMIT));
}

#[actix::test]
async fn dry_run_reads_the_remaining_units_and_takes_none() {
    let world = World::new(1, 0).await;
    let mut decision_request = request("sms", Direction::Outbound);
    decision_request.purpose = Some("marketing".into());
    let look = Command::DryRun(Box::new(decision_request.clone()));
    let shows = async |customer: u64, command: &Command| match world.call(customer, command.clone()).await {
        Ok(CallResponse { reply: Reply::DryRun(looked), .. }) => !looked.decision.items.is_empty(),
        Ok(CallResponse { reply: Reply::Decision(decision), .. }) => !decision.items.is_empty(),
        other => panic!("{other:?}"),
    };
    for customer in 0..CUSTOMERS {
        assert!(shows(customer, &look).await, "customer {customer}");
    }
    let decide = Command::Decide(Box::new(decision_request));
    let mut reached = 0;
    for customer in 0..CUSTOMERS {
        reached += usize::from(shows(customer, &decide).await);
    }
    assert_eq!(reached, LIMIT);
    assert!(!shows(CUSTOMERS - 1, &look).await, "nothing is left");
}

mod slow {
    use super::*;

    #[actix::test]
    async fn no_crash_takeover_or_lost_answer_leads_to_more_contacts_than_units() {
        for seed in 0..10 {
            assert!(!overshot(seed, 15, false).await, "seed {seed}");
        }
    }

    #[actix::test]
    async fn check_detects_a_unit_that_is_released_and_used() {
        let mut seen = false;
        for seed in 0..4 {
            seen |= overshot(seed, 0, true).await;
        }
        assert!(seen);
    }
}
