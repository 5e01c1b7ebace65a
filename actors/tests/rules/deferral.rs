//! Decided offers, offer steps, message steps and replies wait and expire by the same rules.

use crate::delivery::to_deliver;
use crate::fixture::{Subject, at, map, playbook_of};
use engine::effects::Effects;
use engine::inputs::addresses::{AddressLookups, BlocklistStatus};
use engine::inputs::event::Event;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::sending::send_and_retry::MessageToSend;
use engine::turn::Command;
use engine::turn::outcome::Outcome;
use playbook::Playbook;
use playbook::base::consent::ConsentState;
use playbook::base::hold::{Hold, HoldScope, Holds};
use playbook::base::origin::Origin;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS, Timestamp};
use playbook::base::value::Value;
use playbook::replies::REFUSAL_SUBJECT;
use std::sync::Arc;

const PLAYBOOK: &str = "
tenant: {zone: UTC}
kpi: {active: clv}
explore: {start: 0, steady: 0, ramp: 1d}
events: [{type: offer_step}, {type: message_step}]
tags: [{id: phone, type: string}]
channels: {sms: {kind: webhook, url: \"http://gateway/sms\", to: t.phone}, email: {kind: file, path: mail}}
blocklists: [{id: dnd, kind: phone, country: DE, channels: [sms]}]
preferred_channel: {order: [sms, email]}
offers:
  - {id: case, value: {clv: 1}, content: {default: {text: Case}}}
  - {id: bundle, value: {clv: 9}, content: {default: {text: Bundle}}}
journeys:
  - id: sell
    entry: {on: offer_step}
    steps: [{id: sell, offer: bundle, send: sms, on_ignore: {after: 20d, then: end}}]
  - id: greet
    entry: {on: message_step}
    steps: [{id: greet, message: {channel: sms, purpose: marketing, content: {text: Hello}}, then: end}]
";

const NIGHTS: &str = r#"{match: "true", local: ["21:00-08:00"]}"#;
const PHONE: &str = "+491701234567";
const EVENING: &str = "2026-11-10T22:00:00Z";
const MORNING: &str = "2026-11-11T08:00:00Z";

#[derive(Clone, Copy, Debug, PartialEq)]
enum Kind {
    DecidedOffer,
    OfferStep,
    MessageStep,
    Reply,
}

const KINDS: [Kind; 4] = [Kind::DecidedOffer, Kind::OfferStep, Kind::MessageStep, Kind::Reply];

/// A customer with one message, and a gateway that accepts it from `gateway_up_at` on.
struct Case {
    ann: Subject,
    gateway_up_at: Timestamp,
    sent: Vec<(String, Timestamp)>,
}

impl Case {
    fn new(quiet_hours: &str, now: &str) -> Self {
        let mut ann = Subject::consenting(playbook_with_quiet_hours(quiet_hours));
        ann.now = at(now);
        ann.tag("phone", Value::Text(PHONE.into()));
        Case { ann, gateway_up_at: at(now), sent: Vec::new() }
    }

    fn start(&mut self, kind: Kind) {
        let effects = match kind {
            Kind::DecidedOffer => self.ann.apply(&Command::Decide(Box::new(to_deliver("sms")))).effects,
            Kind::OfferStep => self.apply_event("offer_step"),
            Kind::MessageStep => self.apply_event("message_step"),
            Kind::Reply => {
                let reply = MessageToSend {
                    key: "reply".into(),
                    channel: Some("sms".into()),
                    purpose: "service".into(),
                    subject: REFUSAL_SUBJECT.into(),
                    content: Value::Text("Sold out".into()),
                    origin: Some(Origin::Inbound),
                };
                let Ok(Outcome { effects, .. }) = self.ann.send(&reply) else { return };
                effects
            }
        };
        self.answer_dispatches(&effects);

        // An offer step makes its first attempt at a timer.
        self.run_for(0);
    }

    fn apply_event(&mut self, kind: &str) -> Effects {
        let event =
            Event { id: "e1".into(), source: "/test".into(), kind: kind.into(), at: None, data: map(&[]) };
        self.ann.apply(&Command::Events(vec![event])).effects
    }

    /// Advances the clock, and fires each timer when it is due.
    fn run_for(&mut self, ms: i64) {
        let until = self.ann.now.plus_ms(ms);
        for _ in 0..5_000 {
            let Some(due) = self.ann.customer().next_due().filter(|due| *due <= until) else {
                self.ann.now = until;
                return;
            };
            self.ann.now = self.ann.now.max(due);
            let effects = self.ann.apply(&Command::Timer(due)).effects;
            self.answer_dispatches(&effects);
        }
        panic!("the timers never end");
    }

    fn answer_dispatches(&mut self, effects: &Effects) {
        let now = self.ann.now;
        for dispatch in &effects.dispatches {
            let result = if now < self.gateway_up_at {
                DispatchResult::NotSent { reason: "503".into(), not_before: None }
            } else {
                self.sent.push((dispatch.channel.to_string(), now));
                DispatchResult::Sent
            };
            let contact_id = dispatch.contact_id.clone();
            let report =
                DispatchReport { contact_id, attempt: dispatch.attempt, result, at: now, returned: None };
            self.ann.apply(&Command::Dispatched(report));
        }
    }

    fn pause_for(&mut self, ms: i64) {
        let pause = Hold::new(HoldScope::All, "", "ops", "test", self.ann.now);
        self.ann.active.holds = Arc::new(Holds::new(vec![pause]));
        self.run_for(ms);
        self.ann.active.holds = Arc::default();
    }

    /// What becomes of the message in the next ten days: its channel and time, or else the code under which it is listed.
    fn result(mut self) -> String {
        self.run_for(10 * DAY_MS);

        let customer = self.ann.customer();
        match (&self.sent[..], customer.outbox.unsent()) {
            ([(channel, sent_at)], []) => format!("{channel} {}", sent_at.to_jiff().strftime("%d %Hh")),
            ([], [unsent]) => unsent.code.to_string(),
            ([], []) => "refused".to_owned(),
            other => panic!("{other:?}"),
        }
    }
}

fn playbook_with_quiet_hours(quiet_hours: &str) -> Arc<Playbook> {
    playbook_of(&format!("{PLAYBOOK}quiet_hours: [{quiet_hours}]"))
}

/// Compares the results of `KINDS`.
#[track_caller]
fn check(expected: [&str; 4], play: impl Fn(Kind) -> Case) {
    assert_eq!(KINDS.map(|kind| play(kind).result()), expected);
}

fn start_in_the_evening(kind: Kind, quiet_hours: &str) -> Case {
    let mut case = Case::new(quiet_hours, EVENING);
    case.start(kind);
    case
}

#[test]
fn every_message_waits_out_a_night() {
    check(["sms 11 08h"; 4], |kind| start_in_the_evening(kind, NIGHTS));
}

#[test]
fn no_message_is_sent_after_quiet_hours_that_outlast_expire() {
    let holidays =
        r#"{match: "true", local: ["21:00-08:00"], holidays: [2026-11-11, 2026-11-12, 2026-11-13]}"#;
    check(["expired", "expired", "expired", "refused"], |kind| start_in_the_evening(kind, holidays));
}

#[test]
fn expire_counts_from_the_first_deferral() {
    check(["expired"; 4], |kind| {
        let mut case = start_in_the_evening(kind, NIGHTS);

        // The timer of the morning fires in the next night.
        case.ann.wait(DAY_MS - MINUTE_MS);
        case
    });
}

#[test]
fn a_late_timer_sends_no_expired_message() {
    check(["expired"; 4], |kind| {
        let mut case = start_in_the_evening(kind, NIGHTS);
        case.ann.wait(2 * DAY_MS + 12 * HOUR_MS);
        case
    });
}

#[test]
fn a_message_that_is_retried_into_quiet_hours_expires_like_a_new_one() {
    check(["expired"; 4], |kind| {
        let short_expiry = r#"{match: "true", local: ["21:00-08:00"], expire: 2h}"#;
        let mut case = Case::new(short_expiry, "2026-11-10T20:50:00Z");
        case.gateway_up_at = at(MORNING);
        case.start(kind);
        case
    });
}

#[test]
fn quiet_hours_that_drop_a_message_are_final() {
    let holiday = r#"{match: "true", holidays: [2026-11-10], on_hit: drop}"#;
    check(["refused", "quiet_hours", "quiet_hours", "refused"], |kind| start_in_the_evening(kind, holiday));
}

#[test]
fn every_message_switches_its_channel() {
    let switch = r#"{match: "c.channel == 'sms'", local: ["21:00-08:00"], on_hit: switch_channel}"#;
    check(["email 10 22h"; 4], |kind| start_in_the_evening(kind, switch));
}

#[test]
fn a_deferred_message_switches_its_channel_when_it_is_due() {
    let switch = r#"{match: "c.channel == 'sms'", local: ["07:00-09:00"], on_hit: switch_channel}"#;
    check(["email 11 08h"; 4], |kind| {
        let mut case = start_in_the_evening(kind, NIGHTS);
        case.ann.active.playbook = playbook_with_quiet_hours(switch);
        case
    });
}

#[test]
fn only_a_step_outlasts_its_expiry_in_a_pause() {
    check(["expired", "sms 13 10h", "sms 13 10h", "expired"], |kind| {
        let mut case = start_in_the_evening(kind, NIGHTS);
        case.pause_for(2 * DAY_MS + 12 * HOUR_MS);
        case
    });
}

#[test]
fn a_pause_does_not_lift_the_expiry_of_later_quiet_hours() {
    let holidays = r#"{match: "true", local: ["21:00-08:00"], holidays: [2026-11-12, 2026-11-13]}"#;
    check(["expired"; 4], |kind| {
        let mut case = start_in_the_evening(kind, holidays);
        case.pause_for(DAY_MS + HOUR_MS);
        case
    });
}

#[test]
fn no_marketing_waits_for_a_stale_blocklist_for_over_a_day() {
    let service = "sms 10 22h";
    check(["expired", "expired", "expired", service], |kind| {
        let mut case = Case::new("", EVENING);
        let mut lookups = AddressLookups::default();
        lookups.insert(
            PHONE.into(),
            Some(BlocklistStatus { stale: vec!["dnd".into()], ..BlocklistStatus::default() }),
        );
        case.ann.lookups = Some(lookups);
        case.start(kind);

        case.run_for(DAY_MS + 12 * HOUR_MS);
        case.ann.lookups = None;
        case
    });
}

#[test]
fn an_offer_step_waits_for_the_quiet_hours_of_its_own_offer() {
    let own_only = r#"{match: "c.offer == 'bundle'", local: ["21:00-08:00"]}"#;
    assert_eq!(start_in_the_evening(Kind::OfferStep, own_only).result(), "sms 11 08h");
}

#[test]
fn an_offer_step_that_is_withheld_for_another_reason_is_evaluated_again() {
    let short_expiry = r#"{match: "true", local: ["21:00-08:00"], expire: 2h}"#;
    let mut case = Case::new(short_expiry, EVENING);
    case.ann.consent("marketing", "any", ConsentState::Withdrawn);
    case.start(Kind::OfferStep);

    case.run_for(HOUR_MS);
    case.ann.consent("marketing", "any", ConsentState::Granted);
    assert_eq!(case.result(), "sms 11 08h");
}

#[test]
fn an_offer_step_stores_its_deferral() {
    let case = start_in_the_evening(Kind::OfferStep, NIGHTS);
    assert!(case.ann.customer().journeys.running().any(|instance| instance.sending.deferral.is_some()));
}

mod slow {
    use super::*;

    #[test]
    fn no_step_outlasts_a_week_of_a_pause() {
        check(["expired"; 4], |kind| {
            let mut case = start_in_the_evening(kind, NIGHTS);
            case.pause_for(7 * DAY_MS + 12 * HOUR_MS);
            case
        });
    }
}
