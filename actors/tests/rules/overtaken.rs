//! Nothing is sent or sold after it was paused, stopped or outgrown, in any order of events.

use crate::delivery::to_deliver;
use crate::fixture::{Subject, playbook_of};
use engine::effects::outbound::OutboundMessage;
use engine::inputs::response::Response;
use engine::sending::dispatch_report::DispatchResult;
use engine::turn::Command;
use playbook::base::decision_request::{DecisionRequest, OfferFilter, RunParams};
use playbook::base::hold::{Hold, HoldScope, Holds, ReleasedStops, StoppedTerms, TermsAtStops};
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{HOUR_MS, MINUTE_MS};
use playbook::{Name, Timestamp, Value};
use proptest::prelude::*;
use std::sync::Arc;

/// The cheapest first. Only `m` is stopped, and changes its text.
const PLANS: [&str; 3] = ["s", "m", "l"];
const PLAYBOOK: &str = r#"
tags: [{id: age, type: int}]
events: [{type: billed, data: {plan: string}, updates: [{own: data.plan}]}]
explore: {start: 0, steady: 0, ramp: 1d}
channels: {sms: {kind: webhook, url: "http://gateway/", question_gap: 0s}, crm: {kind: webhook, url: "http://crm/"}}
quiet_hours: [{match: "c.purpose == 'marketing'", local: ["21:00-08:00"], expire: 24h}]
orders: [{id: book, to: crm, report_within: 30d}]
offers:
  - {id: s, family: mobile, price: 10, value: {clv: 10}, replaces: family, order: book}
  - {id: m, family: mobile, price: 20, value: {clv: 20}, replaces: family, order: book, content: {sms: {text: WORDING}}}
  - {id: l, family: mobile, price: 30, value: {clv: 30}, replaces: family, order: book, content: {sms: {text: Large}}}
"#;

#[derive(Clone, Debug)]
enum Step {
    Offer(usize),
    TogglePause,
    ToggleStop,
    Reword,
    Own(usize),
    /// To the message with this number, modulo their count.
    Yes(usize),
    Wait(i64),
    ToggleOutage,
    /// Reports the last order as done, but not yet as owned.
    Fulfil,
}

struct Text {
    message: OutboundMessage,
    wording: u32,
    /// Whether a stop has found this wording in place, after the text was sent.
    was_stopped: bool,
}

struct World {
    ann: Subject,
    is_paused: bool,
    is_stopped: bool,
    is_down: bool,
    wording: u32,
    released: ReleasedStops,
    terms: TermsAtStops,
    /// The dearest plan that Ann owns or has ordered.
    best_plan: usize,
    texts: Vec<Text>,
    orders: Vec<Name>,
}

impl World {
    fn run(steps: &[Step]) -> World {
        let mut world = World {
            ann: Subject::consenting(playbook_of(&PLAYBOOK.replace("WORDING", "w0"))),
            is_paused: false,
            is_stopped: false,
            is_down: false,
            wording: 0,
            released: ReleasedStops::new(),
            terms: TermsAtStops::new(),
            best_plan: 0,
            texts: Vec::new(),
            orders: Vec::new(),
        };
        for step in [Step::Own(0)].iter().chain(steps) {
            world.ann.wait(MINUTE_MS);
            world.take(step);
        }
        world
    }

    fn take(&mut self, step: &Step) {
        match *step {
            Step::Offer(plan) => {
                let run = Some(Box::new(RunParams { run: "sale".into(), ..RunParams::default() }));
                let offer_filter = Some(OfferFilter::Offers(vec![PLANS[plan].into()]));
                self.apply(&Command::Decide(Box::new(DecisionRequest {
                    run,
                    offer_filter,
                    ..to_deliver("sms")
                })));
            }
            Step::TogglePause => self.is_paused = !self.is_paused,
            Step::ToggleStop => self.toggle_stop(),
            Step::Reword => {
                self.wording += 1;
                self.ann.active.playbook =
                    playbook_of(&PLAYBOOK.replace("WORDING", &format!("w{}", self.wording)));
            }
            Step::Own(plan) => {
                self.best_plan = self.best_plan.max(plan);
                self.ann.event("billed", &[("plan", Value::Text(PLANS[plan].into()))]);
            }
            Step::Yes(number) if !self.texts.is_empty() => self.accept(number % self.texts.len()),
            Step::Yes(_) => {}
            Step::Wait(hours) => self.fire_timers(self.ann.now.plus_ms(hours * HOUR_MS)),
            Step::ToggleOutage => self.is_down = !self.is_down,
            Step::Fulfil => {
                if let Some(order) = self.ann.customer().orders().all().last() {
                    crate::orders::report(&mut self.ann, &order.key, true, None);
                }
            }
        }

        let hold = |scope, subject| Hold::new(scope, subject, "ops", "a test", Timestamp::from_ms(0));
        let pause = self.is_paused.then(|| hold(HoldScope::Run, "sale"));
        let stop = self.is_stopped.then(|| hold(HoldScope::Stop, "m").with_orders(true));
        let holds = Holds::new(pause.into_iter().chain(stop).collect());
        self.ann.active.holds =
            Arc::new(holds.with_released_stops(self.released.clone(), self.terms.clone()));
    }

    fn toggle_stop(&mut self) {
        self.is_stopped = !self.is_stopped;
        if self.is_stopped {
            let digest = self.ann.active.playbook.offer("m").expect("the offer").terms_digest();
            let terms = StoppedTerms::new(digest, self.terms.get("m"), self.released.get("m").copied());
            self.terms.insert("m".into(), terms);
            self.texts.iter_mut().for_each(|text| text.was_stopped |= text.wording == self.wording);
        } else {
            self.released.insert("m".into(), self.ann.now);
        }
    }

    fn accept(&mut self, number: usize) {
        let Text { message, wording, was_stopped } = &self.texts[number];
        let plan = PLANS.iter().position(|plan| *message.offer == **plan).expect("a plan");
        let is_void = plan == 1 && (self.is_stopped || *was_stopped && *wording != self.wording);
        let offer = message.offer.clone();

        let yes = Response::to_contact(&message.contact_id, ResponseKind::Accepted, self.ann.now);
        let count = self.ann.customer().orders().all().len();
        self.apply(&Command::Respond(yes));
        if self.ann.customer().orders().all().len() > count {
            assert!(plan > self.best_plan && !is_void, "{offer} was ordered");
            self.best_plan = plan;
            self.orders.push(offer);
        }
    }

    fn fire_timers(&mut self, until: Timestamp) {
        for _ in 0..200 {
            let Some(due) = self.ann.customer().next_due().filter(|due| *due <= until) else { break };
            self.ann.now = self.ann.now.max(due);
            self.apply(&Command::Timer(due));
        }
        self.ann.now = until;
    }

    /// Plays the gateways, and checks each text that leaves.
    fn apply(&mut self, command: &Command) {
        let mut dispatches = self.ann.apply(command).effects.dispatches;
        while let Some(message) = dispatches.pop() {
            let is_text = message.order.is_none();
            let result = if is_text && self.is_down {
                DispatchResult::NotSent { reason: "down".into(), not_before: None }
            } else {
                DispatchResult::Sent
            };
            dispatches.extend(self.ann.report_result(&message, result).effects.dispatches);
            if !is_text {
                continue;
            }

            let plan = PLANS.iter().position(|plan| *message.offer == **plan).expect("a plan");
            assert!(
                !self.is_paused && plan > self.best_plan && !(plan == 1 && self.is_stopped),
                "{message:?}"
            );
            if !self.is_down {
                self.texts.push(Text { message, wording: self.wording, was_stopped: false });
            }
        }
    }
}

#[test]
fn a_plan_is_sold_only_while_it_is_an_upgrade_and_says_what_the_customer_saw() {
    use Step::{Fulfil, Offer, Own, Reword, ToggleOutage, ToggleStop, Wait, Yes};
    for (steps, expected) in [
        (&[Offer(1), Yes(0)][..], &["m"][..]),
        (&[Offer(1), Offer(1), Yes(0), Yes(1)], &["m"]),
        (&[Offer(2), Yes(0), Fulfil, Offer(1), Offer(2), Yes(1)], &["l"]),
        (&[Offer(2), ToggleOutage, Offer(2), Yes(0), Wait(1)], &["l"]),
        (&[Offer(1), Own(2), Yes(0)], &[]),
        (&[Offer(1), Offer(2), Yes(1), Yes(0)], &["l"]),
        (&[Offer(1), Offer(2), Yes(0), Yes(1)], &["m", "l"]),
        (&[Offer(1), ToggleStop, ToggleStop, Yes(0)], &["m"]),
        (&[Offer(1), ToggleStop, Reword, ToggleStop, Yes(0)], &[]),
    ] {
        let world = World::run(steps);
        assert_eq!(Vec::from_iter(world.orders.iter().map(|offer| &**offer)), expected, "{steps:?}");
    }
}

fn any_step() -> impl Strategy<Value = Step> {
    prop_oneof![
        4 => (1..3_usize).prop_map(Step::Offer),
        2 => Just(Step::TogglePause),
        2 => Just(Step::ToggleStop),
        1 => Just(Step::Reword),
        1 => (0..3_usize).prop_map(Step::Own),
        3 => (0..8_usize).prop_map(Step::Yes),
        // Together less than the week for which a fulfilled order awaits its report.
        3 => (1..8_i64).prop_map(Step::Wait),
        1 => Just(Step::Fulfil),
        1 => Just(Step::ToggleOutage),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(128))]

    #[test]
    fn no_text_leaves_and_no_order_is_placed_after_it_was_overtaken(steps in prop::collection::vec(any_step(), 1..24)) {
        World::run(&steps);
    }
}
