//! The ready-made journeys of the sample playbook, each played from its first event to its end: events go in, what is handed to
//! the channels comes out, and people answer it.

use crate::fixture::{Subject, map, response};
use crate::journeys::{assert_at_step, ended, positions, tag};
use crate::sample_playbook::telco_without_exploring;
use engine::effects::outbound::OutboundMessage;
use engine::inputs::UnitsLeft;
use engine::inputs::event::Event;
use engine::inputs::response::Response;
use engine::orders::OrderReport;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use playbook::base::value::Value;

/// A customer and everything that left for them, each message taken by its gateway at once.
struct Scenario {
    who: Subject,
    sent: Vec<OutboundMessage>,
    /// Orders that other systems have taken.
    ordered: Vec<OutboundMessage>,
    events: u32,
}

impl Scenario {
    /// A customer who consents to everything, at noon of a day.
    fn on(day: &str, tags: &[(&str, Value)]) -> Scenario {
        let mut who = Subject::named("ann", telco_without_exploring());
        who.now = crate::fixture::at(&format!("{day}T12:00:00Z"));
        who.consent_all();
        for (tag, value) in tags {
            who.tag(tag, value.clone());
        }
        Scenario { who, sent: Vec::new(), ordered: Vec::new(), events: 0 }
    }

    fn apply(&mut self, command: &Command) -> Outcome {
        let mut outcome = self.who.apply(command);
        let mut leaving = std::mem::take(&mut outcome.effects.dispatches);
        while !leaving.is_empty() {
            let dispatch = leaving.remove(0);
            let report = DispatchReport {
                contact_id: dispatch.contact_id.clone(),
                attempt: dispatch.attempt,
                result: DispatchResult::Sent,
                at: self.who.now,
                returned: None,
            };
            if dispatch.order.is_some() { &mut self.ordered } else { &mut self.sent }.push(dispatch);
            leaving.extend(self.who.apply(&Command::Dispatched(report)).effects.dispatches);
        }
        outcome
    }

    fn record_event(&mut self, kind: &str, data: &[(&str, Value)]) {
        self.events += 1;
        let event = Event {
            id: format!("p{}", self.events).into(),
            source: "/play".into(),
            kind: kind.into(),
            at: Some(self.who.now),
            data: map(data),
        };
        let outcome = self.apply(&Command::Events(vec![event]));
        assert_eq!(
            outcome.reply,
            Reply::Events(vec![engine::inputs::event::EventOutcome::Accepted]),
            "{kind}"
        );
        self.advance_time(0);
    }

    fn uses(&mut self, mb: i64, roaming: bool) {
        self.record_event("telco.usage.data", &[("mb", Value::Int(mb)), ("roaming", Value::Bool(roaming))]);
    }

    /// Time goes by; what is due is done at its time.
    fn advance_time(&mut self, ms: i64) {
        let until = self.who.now.plus_ms(ms);
        for wakes in 0.. {
            let Some(at) = self.who.customer().next_due().filter(|at| *at <= until) else { break };
            self.who.now = at.max(self.who.now);
            self.apply(&Command::Timer(at));
            assert!(wakes < 1_000, "woken for ever");
        }
        self.who.now = until;
    }

    /// To noon of another day.
    fn advance_to(&mut self, day: &str) {
        let then = crate::fixture::at(&format!("{day}T12:00:00Z"));
        self.advance_time(then.since_ms(self.who.now));
    }

    /// What was sent since the last look: about what, and by which channel.
    fn receives(&mut self) -> Vec<(String, String)> {
        self.sent.drain(..).map(|message| (message.offer.to_string(), message.channel.to_string())).collect()
    }

    /// What was ordered since the last look, and from whom.
    fn orders(&mut self) -> Vec<(String, String)> {
        let name = |message: &OutboundMessage| {
            message.order.as_ref().map_or_else(String::new, |order| order.order.to_string())
        };
        self.ordered.drain(..).map(|message| (name(&message), message.channel.to_string())).collect()
    }

    /// The system reports what became of the last order.
    fn report_result(&mut self, is_done: bool) {
        let order_id = self.who.customer().orders().all().last().expect("an order").key.to_string();
        self.apply(&Command::ReportOrder(OrderReport {
            order_id,
            is_done,
            reason: None,
            at: None,
            code: None,
        }));
        self.advance_time(0);
    }

    /// Answers the contact about an offer.
    fn respond_to(&mut self, offer: &str, kind: ResponseKind) {
        let customer = self.who.customer();
        let contact = customer.contacts.iter().rev().find(|contact| &*contact.offer == offer);
        let id = contact.unwrap_or_else(|| panic!("no contact about {offer}")).id.clone();
        let customer_response = Response { contact_id: Some(id), ..response(kind) };
        let reply = self.apply(&Command::Respond(customer_response)).reply;
        assert!(matches!(&reply, Reply::Response(outcome) if outcome.applied), "{reply:?}");
        self.advance_time(0);
    }

    fn reached(&self, journey: &str) -> Vec<String> {
        let customer = self.who.customer();
        let past = customer.journeys.past().filter(|past| &*past.journey == journey);
        let under_way = customer.journeys.running().filter(|instance| &*instance.journey == journey);
        let goals = past
            .flat_map(|instance| instance.goals.clone())
            .chain(under_way.flat_map(|instance| instance.goals.clone()));
        goals.map(|goal| goal.to_string()).collect()
    }
}

fn text(text: &str) -> Value {
    Value::Text(text.into())
}

fn pairs(expected: &[(&str, &str)]) -> Vec<(String, String)> {
    expected.iter().map(|(left, right)| ((*left).to_owned(), (*right).to_owned())).collect()
}

/// Three months of usage, then 82 % of the data in one go.
fn with_three_months_of(mb: i64) -> Scenario {
    let mut ann = Scenario::on("2026-08-10", &[("data_allowance_mb", Value::Int(5000))]);
    for day in ["2026-08-11", "2026-09-11", "2026-10-11"] {
        ann.advance_to(day);
        ann.uses(mb, false);
    }
    ann.advance_to("2026-11-11");
    ann.receives();
    ann.uses(4100, false);
    ann
}

#[test]
fn one_off_bill_shock_gets_a_single_top_up() {
    let mut ann = with_three_months_of(1000);
    assert_eq!(ann.receives(), pairs(&[("bill-shock", "sms"), ("shock-top-up", "sms")]));
    assert_at_step(&ann.who, "bill-shock", "top-up");
    ann.respond_to("shock-top-up", ResponseKind::Accepted);
    assert_eq!(ann.reached("bill-shock"), ["no-bill-shock"]);
    assert_eq!(ann.orders(), pairs(&[("add-data", "charging")]));
    ann.uses(1000, false);
    assert_eq!(ann.receives(), pairs(&[("data-used-up", "sms")]), "at 100 %");
    ann.uses(1000, false);
    assert_eq!(ann.receives(), [], "told once a month");
    ann.advance_to("2026-12-05");
    ann.uses(4200, false);
    assert_eq!(ann.receives()[0].0, "bill-shock", "another month, another warning");
}

#[test]
fn recurring_bill_shock_gets_a_plan_or_after_rejection_a_top_up() {
    let mut ann = with_three_months_of(5200);
    assert_eq!(ann.receives(), pairs(&[("bill-shock", "sms"), ("shock-next-size", "sms")]));
    ann.respond_to("shock-next-size", ResponseKind::Rejected);
    ann.advance_time(HOUR_MS);
    assert_eq!(ann.receives(), pairs(&[("shock-top-up", "sms")]));
    ann.respond_to("shock-top-up", ResponseKind::Rejected);
    assert_eq!(positions(&ann.who), []);
}

#[test]
fn bill_shock_without_consent_warns_and_sells_nothing() {
    let mut ann = Scenario::on("2026-11-10", &[("data_allowance_mb", Value::Int(5000))]);
    ann.who.consent("marketing", "any", ConsentState::Withdrawn);
    ann.uses(4100, false);
    assert_eq!(ann.receives(), pairs(&[("bill-shock", "sms")]));
    ann.advance_time(6 * DAY_MS);
    assert_eq!(ann.receives(), [], "asked again each day, in vain");
    assert_eq!(ended(&ann.who), pairs(&[("bill-shock", "end")]));
}

fn lands(ann: &mut Scenario, zone: &str) {
    ann.record_event("telco.roaming.started", &[("country", text("TR")), ("zone", text(zone))]);
}

#[test]
fn roaming_welcome_depends_on_earlier_trip_lengths() {
    let check = |days: i64, pass: &str| {
        let mut often = Scenario::on("2026-07-10", &[]);
        for day in ["2026-07-10", "2026-08-20"] {
            often.advance_to(day);
            lands(&mut often, "world");
            often.advance_time(days * DAY_MS);
            often.record_event("telco.roaming.ended", &[("country", text("TR"))]);
        }
        often.advance_to("2026-11-11");
        often.receives();
        lands(&mut often, "world");
        assert_eq!(often.receives(), pairs(&[("roaming-welcome", "sms"), (pass, "sms")]), "{days} days");
        often
    };
    check(1, "welcome-pass-small");
    check(20, "welcome-pass-month");
    let mut often = check(7, "welcome-pass-large");
    often.respond_to("welcome-pass-large", ResponseKind::Accepted);
    assert_eq!(often.reached("roaming-welcome"), ["pass-bought"]);
    let bought = [("offer", text("welcome-pass-large")), ("amount", Value::Number(24.9))];
    often.record_event("telco.purchase.completed", &bought);
    often.record_event("telco.roaming.ended", &[("country", text("TR"))]);
    often.advance_time(2 * DAY_MS);
    lands(&mut often, "world");
    assert_eq!(often.receives(), pairs(&[("roaming-welcome", "sms")]), "who has a pass is sold none");

    let mut first = Scenario::on("2026-11-10", &[]);
    lands(&mut first, "world");
    assert_eq!(first.receives(), pairs(&[("roaming-welcome", "sms")]), "prices first, nothing sold");
    first.advance_time(2 * HOUR_MS);
    first.uses(25, true);
    assert_eq!(first.receives(), pairs(&[("welcome-pass-small", "sms")]));

    let mut near = Scenario::on("2026-11-10", &[]);
    lands(&mut near, "eu");
    near.uses(25, true);
    assert_eq!(near.receives(), pairs(&[("roaming-welcome", "sms")]));
    assert_eq!(positions(&near.who), []);
}

fn walks_past(ann: &mut Scenario) {
    for _ in 0..2 {
        ann.record_event(
            "telco.location.seen",
            &[("lat", Value::Number(52.5226)), ("lon", Value::Number(13.4024))],
        );
        ann.advance_time(4 * MINUTE_MS);
    }
}

#[test]
fn a_coupon_nearby_needs_the_place_its_hours_and_consent() {
    let mut ann = Scenario::on("2026-11-10", &[]);
    walks_past(&mut ann);
    assert_eq!(ann.receives(), pairs(&[("near-coffee", "push")]));
    ann.respond_to("near-coffee", ResponseKind::Accepted);
    assert_eq!(ann.reached("coffee-nearby"), ["coupon-used"]);
    walks_past(&mut ann);
    assert_eq!(ann.receives(), [], "once a day");

    let mut late = Scenario::on("2026-11-10", &[]);
    late.advance_time(7 * HOUR_MS);
    walks_past(&mut late);
    late.advance_time(3 * HOUR_MS);
    assert_eq!(late.receives(), [], "closed");
    assert_eq!(ended(&late.who), pairs(&[("coffee-nearby", "end")]));

    let mut private = Scenario::on("2026-11-10", &[]);
    private.who.consent("location", "any", ConsentState::Withdrawn);
    walks_past(&mut private);
    assert_eq!((private.receives(), positions(&private.who)), (vec![], vec![]));
}

fn loses_three_calls(ann: &mut Scenario) {
    for _ in 0..3 {
        ann.record_event("telco.network.call_dropped", &[("cell", text("c1"))]);
    }
    ann.record_event("telco.network.cell_fault", &[("cell", text("c1"))]);
}

/// Whether marketing rests.
fn is_paused(ann: &mut Scenario) -> bool {
    let decision = ann.who.decide("app", Direction::Inbound);
    decision.withheld.iter().any(|withheld| &*withheld.code == "paused")
}

#[test]
fn dropped_calls_are_addressed_first_and_nothing_is_sold_for_a_week() {
    let mut ann = Scenario::on("2026-11-10", &[]);
    assert!(!is_paused(&mut ann));
    loses_three_calls(&mut ann);
    assert_eq!(ann.receives(), pairs(&[("dropped-calls", "sms")]));
    assert!(is_paused(&mut ann));
    ann.advance_time(6 * DAY_MS);
    assert!(is_paused(&mut ann));
    ann.advance_time(2 * DAY_MS);
    assert!(!is_paused(&mut ann));
    assert_eq!(ann.reached("dropped-calls"), ["no-complaint"]);

    let mut angry = Scenario::on("2026-11-10", &[]);
    loses_three_calls(&mut angry);
    angry.record_event("telco.complaint.opened", &[("topic", text("network"))]);
    assert_eq!(ended(&angry.who), pairs(&[("dropped-calls", "complained")]));
    assert!(is_paused(&mut angry), "as long as the complaint is open");
}

fn buys_a_phone() -> Scenario {
    let mut ann = Scenario::on("2026-11-10", &[]);
    let phone = [("offer", text("phone-iphone-17")), ("amount", Value::Int(900))];
    ann.record_event("telco.purchase.completed", &phone);
    assert_at_step(&ann.who, "new-phone", "enjoy");
    ann.advance_time(2 * DAY_MS);
    assert_eq!(ann.receives(), pairs(&[("new-phone-insurance", "email")]));
    ann
}

#[test]
fn a_new_phone_is_insured_then_asked_about_and_the_answer_is_remembered() {
    let mut ann = buys_a_phone();
    ann.respond_to("new-phone-insurance", ResponseKind::Accepted);
    ann.advance_time(10 * DAY_MS);
    assert_eq!(ann.receives(), pairs(&[("new-phone-survey", "email")]));
    ann.respond_to("new-phone-survey", ResponseKind::Accepted);
    ann.record_event("telco.nps.answered", &[("score", Value::Int(10))]);
    assert_eq!(tag(&ann.who, "new_phone_fan"), Some(Value::Bool(true)));
    assert_eq!(tag(&ann.who, "nps"), Some(Value::Int(10)));
    assert_eq!(ann.reached("new-phone"), ["insured"]);
}

#[test]
fn a_new_phone_that_disappoints_is_called_about() {
    let mut ann = buys_a_phone();
    ann.respond_to("new-phone-insurance", ResponseKind::Rejected);
    ann.advance_time(10 * DAY_MS);
    assert_eq!(ann.receives(), pairs(&[("new-phone-survey", "email")]));
    ann.record_event("telco.nps.answered", &[("score", Value::Int(3))]);
    ann.respond_to("new-phone-survey", ResponseKind::Accepted);
    assert_eq!(ann.receives(), pairs(&[("new-phone", "sms")]), "we call back");
    assert_eq!(tag(&ann.who, "new_phone_fan"), None);
}

#[test]
fn from_the_first_4g_to_a_heavy_user_goal_by_goal() {
    let mut ann = Scenario::on("2026-08-10", &[]);
    ann.record_event("telco.network.first_4g", &[]);
    assert_eq!(ann.receives(), pairs(&[("first-4g", "sms")]));
    assert_at_step(&ann.who, "first-4g", "tries");
    ann.advance_time(3 * DAY_MS);
    ann.uses(700, false);
    assert_eq!(ann.receives(), pairs(&[("fast-video-month", "push")]));
    ann.respond_to("fast-video-month", ResponseKind::Accepted);
    assert_at_step(&ann.who, "first-4g", "grows");
    ann.advance_time(5 * DAY_MS);
    ann.uses(9000, false);
    assert_eq!(ann.reached("first-4g"), ["adopter", "heavy-user"]);
    assert_eq!(tag(&ann.who, "heavy_user"), Some(Value::Bool(true)));

    let mut shy = Scenario::on("2026-08-10", &[]);
    shy.record_event("telco.network.first_4g", &[]);
    shy.receives();
    shy.advance_time(22 * DAY_MS);
    assert_eq!(shy.receives(), pairs(&[("fast-free-weekend", "push")]));
    shy.advance_time(90 * DAY_MS);
    assert_eq!(ended(&shy.who), pairs(&[("first-4g", "stays-light")]));
}

fn wants_to_leave() -> Scenario {
    Scenario::on("2026-11-10", &[("monthly_charges", Value::Number(40.0))])
}

fn asks_to_leave(ann: &mut Scenario) {
    ann.record_event("telco.portout.requested", &[("to_operator", text("Nachbarfunk"))]);
}

#[test]
fn staying_too_late_sends_no_confirmation_that_the_number_stays() {
    let mut ann = wants_to_leave();
    asks_to_leave(&mut ann);
    ann.respond_to("port-out-half-price", ResponseKind::Accepted);
    ann.receives();
    ann.orders();
    ann.report_result(false);
    assert_eq!(ann.orders(), pairs(&[("call-about-number", "crm")]));
    assert_eq!(ann.receives(), pairs(&[("port-out", "sms")]), "one of us calls");
    assert!(ann.reached("port-out").is_empty());
}

#[test]
fn leaving_customer_is_retained_within_budget_or_surveyed() {
    let mut ann = wants_to_leave();
    asks_to_leave(&mut ann);
    assert_eq!(ann.receives(), pairs(&[("port-out-half-price", "sms")]));
    let contact = ann.who.customer().contacts.iter().next().expect("a contact").clone();
    let budget = contact.units_held().next().expect("it takes of the budget").name();
    ann.respond_to("port-out-half-price", ResponseKind::Accepted);
    assert_eq!(ann.orders(), pairs(&[("keep-number", "crm")]));
    assert_eq!(ann.receives(), [], "nobody says that the number stays before it does");
    ann.report_result(true);
    assert_eq!(ann.receives(), pairs(&[("port-out", "sms")]), "thanks");
    assert_eq!(ann.reached("port-out"), ["stays"]);
    assert_eq!(tag(&ann.who, "life_stage"), Some(text("active")));
    let desk = ann.who.decide("desk", Direction::Inbound);
    let discounts = ["out-counter-offer", "out-pause", "port-out-half-price"];
    assert!(desk.items.iter().all(|item| !discounts.contains(&&*item.offer)), "no second discount");

    let mut next = wants_to_leave();
    next.who.left = vec![UnitsLeft { name: budget, units: 0 }];
    asks_to_leave(&mut next);
    assert_eq!(next.receives(), [], "nothing left of the budget");
    next.advance_time(2 * HOUR_MS);
    assert_eq!(next.receives(), pairs(&[("port-out", "sms")]), "asked why");
    assert_at_step(&next.who, "port-out", "answer");
    next.record_event("telco.survey.answered", &[("survey", text("exit")), ("answer", text("too dear"))]);
    assert_eq!(next.reached("port-out"), ["told-us-why"]);
    assert_eq!(tag(&next.who, "exit_reason"), Some(text("too dear")));

    let mut firm = wants_to_leave();
    asks_to_leave(&mut firm);
    firm.respond_to("port-out-half-price", ResponseKind::Rejected);
    assert_at_step(&firm.who, "port-out", "answer");
}

#[test]
fn customer_who_pays_for_twice_the_usage_gets_a_right_sized_plan() {
    let mut ann = Scenario::on("2026-08-10", &[("data_allowance_mb", Value::Int(10_000))]);
    for day in ["2026-08-11", "2026-09-11", "2026-10-11"] {
        ann.advance_to(day);
        ann.uses(2300, false);
    }
    ann.advance_to("2026-11-03");
    let bill = [("amount", Value::Number(29.9)), ("due_at", text("2026-11-20T00:00:00Z"))];
    ann.record_event("telco.bill.issued", &bill);
    let content = ann.sent.last().expect("told").content.clone();
    assert!(format!("{content:?}").contains("2.3 GB for 8.8"), "{content:?}");
    assert_eq!(ann.receives(), pairs(&[("fits-own-size", "sms")]));
    ann.respond_to("fits-own-size", ResponseKind::Accepted);
    assert_eq!(ann.reached("plan-that-fits"), ["right-size"]);
    let Reply::Plans(plans) = ann.apply(&Command::Plans).reply else { panic!("plans") };
    assert!(format!("{plans:?}").contains("volume: 2.3"), "{plans:?}");

    let mut fits = Scenario::on("2026-08-10", &[("data_allowance_mb", Value::Int(4_000))]);
    for day in ["2026-08-11", "2026-09-11", "2026-10-11"] {
        fits.advance_to(day);
        fits.uses(2300, false);
    }
    fits.advance_to("2026-11-03");
    fits.record_event("telco.bill.issued", &bill);
    assert_eq!((fits.receives(), positions(&fits.who)), (vec![], vec![]));
}

#[test]
fn at_night_an_offer_of_a_journey_waits_for_the_morning_and_is_decided_then() {
    let mut ann = wants_to_leave();
    ann.advance_time(10 * HOUR_MS);
    asks_to_leave(&mut ann);
    assert_eq!(ann.receives(), [], "eleven in the evening");
    ann.advance_time(8 * HOUR_MS + 30 * MINUTE_MS);
    assert_eq!(ann.receives(), [], "half past seven");
    ann.advance_time(HOUR_MS);
    assert_eq!(ann.receives(), pairs(&[("port-out-half-price", "sms")]));
}
