//! Does live learning improve on the history of a large catalogue, how soon is a new offer found, and what does a decision cost?
//!
//! Size: 20,000 offers, customers with 600 tags, one core; see `large_catalogue/world.rs`. Visitors see the first offer of a real
//! decision, and one rejection in eight is learned from. Gains are the true acceptance rates of first places, for other customers.
//!
//! Baselines in the same run: the history alone, and 30 declared affinities per offer. Budget: learned weights, and a catalogue of
//! identical offers, take at most 1.3 times as long as that. The argument is the number of visits, by default 200,000.
//!
//! With `--unsold` there are 1,000 offers, and the history has lowered the last one, which nobody bought. Half of the customers
//! are its fans, instead of 5 %.

#[path = "large_catalogue/world.rs"]
mod world;

use benches as _;
use engine::decision::{Decision, DecisionEnv, Revision, decide};
use engine::turn::examples::training_tags;
use learning::TrainingExample;
use learning::active::PlaybookState;
use learning::history::LatestPurchase;
use learning::supplement::TableSupplement;
use playbook::affinity::logit;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::splitmix::SplitMix64;
use std::hint::black_box;
use std::sync::Arc;
use std::time::{Duration, Instant};
use training::history::{HistorySample, TrainingOptions};
use training::interactions::accumulate;
use training::regression::OnlineRegression;
use training::round::{ChallengerChecks, Training};
use training::sampling::oversampling;
use world::{PRIOR, TODAY, Visitor, World, today};

/// One rejection in two to this power is kept.
const SAMPLING_LEVEL: u32 = 3;

fn main() {
    let quick = std::env::args().any(|argument| argument == "--test");
    let is_unsold = std::env::args().any(|argument| argument == "--unsold");
    let (offers, customers, batch_size) = match (quick, is_unsold) {
        (true, _) => (200, 40, 20),
        (false, true) => (1_000, 4_000, 2_000),
        (false, false) => (20_000, 40_000, 6_000),
    };
    let visits = std::env::args().find_map(|argument| argument.parse().ok());
    let visits = visits.unwrap_or(if quick { 200 } else { 200_000 });
    let world = World::new(offers, if is_unsold { 50 } else { 5 });
    let [earlier, playbook] =
        [offers - usize::from(!is_unsold), offers].map(|count| World::playbook(count, |_| String::new()));

    let started_at = now();
    let mut sample = HistorySample::new(Arc::clone(&earlier));
    (0..customers).for_each(|n| sample.add(world.history(n, &earlier)));
    let (history, report) = sample.train(today(), TrainingOptions::default());
    let history = Arc::new(history.expect("purchases"));
    println!(
        "history: {} bytes, {:.0?} with its simulation\n{report:?}",
        history.bytes().len(),
        started_at.elapsed()
    );

    let untrained = PlaybookState::new(Arc::clone(&playbook), today());
    let mut active =
        untrained.clone().with_models(Arc::new(training::interactions::with_history(None, history)));
    let judged: Vec<Visitor> =
        (0..customers / 20).map(|n| world.visitor(2 * customers + n, &active)).collect();
    let visitors: Vec<Visitor> = (0..customers / 2).map(|n| world.visitor(n, &active)).collect();
    print_gain("nothing", &world, &judged, &untrained);
    print_gain("history", &world, &judged, &active);

    let mut rng = SplitMix64::new(1);
    let mut sums = OnlineRegression::default();
    let mut batch = Vec::new();
    for visit in 1..=visits {
        let visitor = &visitors[rng.below(visitors.len() as u64) as usize];
        let offer = first_offer(&decision(visitor, &active, visit), &active);
        let accepted = rng.random_bool(world.acceptance(visitor, offer));
        if accepted || rng.below(1 << SAMPLING_LEVEL) == 0 {
            batch.push(example(visitor, offer, accepted, &active));
        }
        if batch.len() == batch_size {
            active = learn(&mut sums, &std::mem::take(&mut batch), active);
            print_gain(&format!("{visit} visits"), &world, &judged, &active);
        }
    }

    let declared = |tags: u64| {
        PlaybookState::new(World::playbook(offers, |offer| world::affinities(offer, tags)), today())
    };
    let methods = [
        ("30 affinities", declared(world::TAGS)),
        ("30 affinities, a tenth of them present", declared(10 * world::TAGS)),
        ("learned", active),
        ("identical offers", untrained),
    ];
    print_costs(&methods, &judged);
}

fn decision(visitor: &Visitor, active: &PlaybookState, serial: u64) -> Decision {
    let env = DecisionEnv {
        now: today(),
        decision_id: format!("d-{serial}"),
        learning_since: today(),
        units_left: Vec::new(),
        priors: Arc::clone(&active.priors),
        holds: Arc::default(),
        address: None,
        revision: Revision::R5,
        assumes_full_rollout: false,
    };
    decide(&visitor.customer, &active.playbook, &DecisionRequest::new("app", Direction::Inbound), &env)
        .decision
}

fn first_offer(decision: &Decision, active: &PlaybookState) -> usize {
    active.playbook.offer_ix(&decision.items[0].offer).expect("an offer")
}

fn example(visitor: &Visitor, offer_ix: usize, accepted: bool, active: &PlaybookState) -> TrainingExample {
    let (customer, playbook) = (&visitor.customer, &*active.playbook);
    let tags = training_tags(customer, playbook, today());
    let purchases = customer
        .latest_purchases()
        .iter()
        .filter_map(|(product, purchase)| LatestPurchase::new(product, purchase.days()));
    let history = active.priors.ranking().history.as_ref().expect("published");
    let tag = |tag| customer.fresh_tag(tag, playbook, today());
    let features = history.customer_features(TODAY, purchases, tag);

    TrainingExample {
        customer: customer.customer_id().hash64(),
        offer: playbook.offers[offer_ix].id.clone(),
        family: playbook.offers[offer_ix].family.clone(),
        channel: "app".into(),
        prior_logit: logit(PRIOR),
        history_logit: history.logit(offer_ix, &features),
        has_history: history.knows(offer_ix),
        weights_logit: active.priors.ranking().weights_logit(offer_ix, "app", tag),
        tags,
        accepted,
        weight: if accepted { 1.0 } else { f64::from(1 << SAMPLING_LEVEL) },
        oversampling: oversampling(SAMPLING_LEVEL, 0),
        at: today(),
        ..TrainingExample::default()
    }
}

fn learn(sums: &mut OnlineRegression, batch: &[TrainingExample], active: PlaybookState) -> PlaybookState {
    accumulate(sums, batch);
    let training = Training {
        training_examples: batch,
        online: Some(sums),
        outcomes: sums.rows,
        previous: active.interactions.as_deref(),
        playbook: &active.playbook,
        now: today(),
        supplement: TableSupplement::default(),
    };
    let table = training.run(&mut ChallengerChecks::new(None));
    active.with_models(Arc::new(table))
}

fn print_gain(title: &str, world: &World, judged: &[Visitor], active: &PlaybookState) {
    let mut gain = 0.0;
    let [mut fans, mut served] = [0; 2];
    for (visitor, serial) in judged.iter().zip(0..) {
        let offer = first_offer(&decision(visitor, active, serial), active);
        gain += world.acceptance(visitor, offer) / judged.len() as f64;
        fans += u32::from(visitor.is_fan);
        served += u32::from(visitor.is_fan && offer == world.new_offer());
    }
    let bytes = active.interactions.as_ref().map_or(0, |table| table.bytes().len());
    println!(
        "{title:<16} gain {gain:.3}, new offer first for {served} of {fans} fans, table of {bytes} bytes"
    );
}

/// Prints median times. The methods take turns, so that machine noise affects all alike.
fn print_costs(methods: &[(&str, PlaybookState)], visitors: &[Visitor]) {
    let mut times: Vec<Vec<Duration>> = vec![Vec::new(); methods.len()];
    for (block, serial) in visitors.chunks(50).zip(0..) {
        for ((_, active), times) in methods.iter().zip(&mut times) {
            for visitor in block {
                let started_at = now();
                black_box(decision(visitor, active, serial));
                times.push(started_at.elapsed());
            }
        }
    }

    times.iter_mut().for_each(|times| times.sort_unstable());
    let median = |method: usize| times[method][times[method].len() / 2];
    for (method, (name, _)) in methods.iter().enumerate() {
        println!("{name:<40} {:>9.1?}  {:.2} x", median(method), median(method).div_duration_f64(median(0)));
    }
}

#[allow(clippy::disallowed_methods, reason = "a benchmark reads the clock")]
fn now() -> Instant {
    Instant::now()
}
