//! Every fact counts once, whoever counts and whatever fails between two rows.

use crate::results::counter::Counting;
use crate::results::report::{Filter, Groups, Span, add_up};
use crate::results::rows::{activity_of, counter_state, months_of};
use actors::Timestamp;
use actors::base::day::{Day, TimeZone};
use actors::customer::fact::{Fact, FactFields, FactKind, encode};
use std::sync::Arc;
use storage::faulty::{Fault, Faulty, Operation};
use storage::memory::Memory;
use storage::{FactPlace, Store, StoreError, StoredFacts};

const DAY_MS: i64 = 86_400_000;
const BEGIN_MS: i64 = 1_767_225_600_000;

/// A fixed stream of numbers.
struct Draws(u64);

impl Draws {
    fn below(&mut self, end: u64) -> u64 {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) % end
    }
}

/// A turn that lets customer number `n` come to an offer, or buy something there.
fn turn(n: u64, draws: &mut Draws) -> StoredFacts {
    let at = Timestamp::from_ms(BEGIN_MS + n as i64 * DAY_MS / 50);
    let day = Day::of(at, &TimeZone::UTC).to_string();
    let offer = format!("offer-{}", draws.below(4));
    let group = if draws.below(10) == 0 { "universal" } else { "optimised" };
    let count = |what: &str| {
        FactFields::new()
            .with("kind", "offer")
            .with("id", &offer)
            .with("group", group)
            .with("channel", "app")
            .with("day", &day)
            .with("what", what)
            .with("first", true)
    };
    let bought = count("outcome:purchase").with("amount", 5.0).with("total", 5.0);
    let body = FactFields::new().with("channel", "app").with("counts", vec![count("customers"), bought]);
    let fact = Fact { kind: FactKind::Decision, at, body, personal: FactFields::new() };
    let (body, personal) = encode(&[fact]);
    let place = FactPlace { at_us: at.ms() * 1_000 + n as i64 + 1, log: 0 };
    StoredFacts { place, customer: None, personal: personal.into(), body: body.into() }
}

async fn counted(store: &dyn Store) -> (Vec<Groups>, u64) {
    let state = counter_state(store).await.expect("a state");
    let span = Span::default();
    let (first, last) = (state.first_day.expect("counted"), state.last_day.expect("counted"));
    let months = span.months(&first, &last);
    let mut all = Vec::new();
    for offer in 0..4 {
        let rows = months_of(store, "offer", &format!("offer-{offer}"), &months).await.expect("rows");
        all.push(add_up(&rows, &span, Filter::default()));
    }
    let mut decisions = 0;
    for day in 0..60 {
        let day = Day::of(Timestamp::from_ms(BEGIN_MS + day * DAY_MS), &TimeZone::UTC);
        let activity = activity_of(store, &day.to_string()).await.expect("a row");
        decisions += activity.map_or(0, |activity| activity.all.decisions);
    }
    (all, decisions)
}

async fn count_all(store: Arc<dyn Store>) -> Result<bool, StoreError> {
    let mut counting = Counting::begin(store, TimeZone::UTC).await?;
    while counting.read_on().await? {}
    counting.write().await
}

#[tokio::test]
async fn counts_equal_a_recount_though_every_third_write_fails() {
    let mut draws = Draws(11);
    let turns: Vec<StoredFacts> = (0..2_400).map(|n| turn(n, &mut draws)).collect();
    let undisturbed: Arc<dyn Store> = Arc::new(Memory::default());
    undisturbed.restore_facts(turns.clone()).await.expect("a store");
    assert!(count_all(Arc::clone(&undisturbed)).await.expect("counted"));
    let expected = counted(&*undisturbed).await;
    assert_eq!(expected.1, 2_400);
    assert_eq!(expected.0.iter().flat_map(Groups::values).map(|group| group.customers).sum::<u64>(), 2_400);

    let inner: Arc<dyn Store> = Arc::new(Memory::default());
    let faulty = Arc::new(Faulty::new(Arc::clone(&inner)));
    let mut chance = Draws(12);
    faulty.decide_by(move |call| match (call.operation, chance.below(9)) {
        (Operation::WriteRecord, 0) => Fault::FailBefore(StoreError::Unavailable("away".into())),
        (Operation::WriteRecord, 1) => Fault::ApplyThenUnknown,
        (Operation::WriteRecord, 2) => Fault::SkipThenUnknown,
        _ => Fault::Pass,
    });
    let store: Arc<dyn Store> = faulty;
    // Two count at once, each until something goes wrong; now and then both begin anew.
    let mut counters: [Option<Counting>; 2] = [None, None];
    let (mut turns, mut failures) = (turns.into_iter(), 0);
    for round in 0..4_000u64 {
        inner.restore_facts(turns.by_ref().take(7).collect()).await.expect("a store");
        let counter = &mut counters[(round % 2) as usize];
        let mut counting = match counter.take() {
            Some(counting) => counting,
            None => Counting::begin(Arc::clone(&store), TimeZone::UTC).await.expect("a state"),
        };
        counting.read_on().await.expect("readable");
        match draws.below(3) {
            0 => *counter = Some(counting),
            _ => match counting.write().await {
                Ok(true) if draws.below(20) > 0 => *counter = Some(counting),
                Ok(_) => {}
                Err(_) => failures += 1,
            },
        }
    }
    assert!(failures > 100, "{failures} writes failed");
    assert!(count_all(inner.clone()).await.expect("counted"));
    assert_eq!(counted(&*inner).await, expected);
}
