//! Old customers: their packed state and their logged decisions come back exactly, and stay small.

use crate::fixture::{ExplainExactly, Subject, id, map, playbook_after, playbook_of, request, response};
use crate::replays::ReplayRng;
use crate::sample_playbook::telco_without_exploring;
use engine::decision::{Decision, PlanTerms};
use engine::effects::logged_decision::LoggedDecision;
use engine::inputs::Turn;
use engine::inputs::event::Event;
use engine::inputs::response::Response;
use engine::profile::tags::TagPatch;
use engine::state::Customer;
use engine::state::section::{Section, SectionFormat};
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use playbook::Playbook;
use playbook::base::decision_request::Direction;
use playbook::base::msgpack;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use std::sync::Arc;

/// A customer whose every turn is checked: the stored state and the logged decisions decode to what the turn held.
pub struct Checked {
    pub subject: Subject,
    rng: ReplayRng,
    /// The frames of the open chain.
    chain: Vec<u8>,
    /// The size of the inputs in the last frame.
    input_bytes: usize,
}

impl Checked {
    pub fn new(playbook: Arc<Playbook>, seed: u64) -> Self {
        Checked {
            subject: Subject::consenting(playbook),
            rng: ReplayRng(seed),
            chain: Vec::new(),
            input_bytes: 0,
        }
    }

    fn apply(&mut self, command: &Command) -> Reply {
        let version = self.subject.version.unwrap_or_else(ClusterVersion::active);
        let mut customer = self.subject.customer();
        let Subject { id, active, now, snapshot, logged, .. } = &mut self.subject;
        let outcome = customer.apply(command, Turn { before: snapshot, ..Turn::new(active, *now, version) });
        if !outcome.effects.changed {
            return outcome.reply;
        }
        for (frame, taken) in
            customer.log_decisions(&outcome.effects.decisions).iter().zip(&outcome.effects.decisions)
        {
            if frame.index == 0 {
                self.chain.clear();
            }
            self.chain.extend_from_slice(&frame.bytes);
            self.input_bytes = frame.bytes.len() - frame.inputs_at;
            let read = LoggedDecision::decode(&self.chain).expect("readable");
            let state = |logged: &LoggedDecision| Customer::decode(id, &logged.snapshot).expect("readable");
            assert_eq!(state(&read), state(taken));
            assert_eq!(read.decision, taken.decision);
            *logged = vec![read];
        }
        *snapshot = customer.encode();
        let read = Customer::decode(id, snapshot).expect("readable");
        assert_eq!(read.derivations, customer.derivations);
        assert_eq!(read.contacts, customer.contacts);
        assert_eq!(read.refusals, customer.refusals);
        assert_eq!(read.plans, customer.plans);
        assert_eq!(read.billing, customer.billing);
        assert_eq!(read.experiments, customer.experiments);
        outcome.reply
    }

    fn event(&mut self, kind: &str, data: &[(&str, Value)], late_ms: i64) {
        let id = format!("e{}", self.rng.below(1 << 40));
        let at = Some(self.subject.now.plus_ms(-late_ms));
        let event =
            Event { id: id.as_str().into(), source: "/test".into(), kind: kind.into(), at, data: map(data) };
        self.apply(&Command::Events(vec![event]));
    }

    fn decide(&mut self, channel: &str, direction: Direction) -> Decision {
        match self.apply(&Command::Decide(Box::new(request(channel, direction)))) {
            Reply::Decision(decision) => (*decision).clone(),
            other => panic!("{other:?}"),
        }
    }

    fn respond(&mut self, contact_id: &str, kind: ResponseKind) -> Reply {
        self.apply(&Command::Respond(Response { contact_id: Some(contact_id.into()), ..response(kind) }))
    }

    fn assert_last_decision_replays(&self) {
        let Subject { id, active, logged, .. } = &self.subject;
        logged[0].explain_exactly(id, &active.playbook, &active.priors).expect("replayed");
    }

    /// Plays rounds of two days with the sample playbook: usage, a top-up, a decision, and a message that gets some response.
    pub fn play_sample(&mut self, rounds: u64) {
        use ResponseKind::{Accepted, Clicked, Delivered, Rejected};
        for round in 0..rounds {
            self.subject.wait(2 * DAY_MS + self.rng.below(MINUTE_MS as u64) as i64);
            let amount = Value::Number(self.rng.below(9_000) as f64 / 100.0);
            self.event(
                "telco.usage.data",
                &[("mb", amount.clone()), ("roaming", Value::Bool(round % 9 == 0))],
                0,
            );
            self.event("telco.topup.completed", &[("amount", amount.clone()), ("balance", amount)], 0);
            let channel = self.rng.pick(&["app", "web", "desk"]);
            self.decide(channel, Direction::Inbound);
            let sent = self.decide("email", Direction::Outbound);
            if let Some(contact_id) = sent.items.first().and_then(|item| item.contact_id.as_ref()) {
                let kind = [Accepted, Clicked, Delivered, Rejected, Rejected][self.rng.below(5) as usize];
                self.respond(contact_id, kind);
            }
        }
        self.assert_last_decision_replays();
    }
}

pub fn encoded(section: &impl SectionFormat) -> Vec<u8> {
    let mut bytes = Vec::new();
    section.encode_section(&mut bytes);
    bytes
}

#[test]
fn months_with_the_sample_playbook_come_back_exactly_and_are_packed() {
    let mut ann = Checked::new(telco_without_exploring(), 0x5eed_a6ed);
    ann.play_sample(70);
    let customer = ann.subject.customer();
    let mut rest = customer.clone();
    (rest.experiments, rest.plans) = Default::default();
    let stored_bytes = ann.subject.snapshot.len() - rest.encode().len();
    let plain_bytes = msgpack::to_vec(&(&customer.experiments.experiments, &customer.plans.0)).len()
        + msgpack::to_vec_named(&customer.experiments.results).len();
    assert!(stored_bytes * 2 < plain_bytes, "{stored_bytes} of {plain_bytes} bytes");
}

#[test]
#[ignore = "long"]
fn holdings_add_at_most_three_percent_to_a_year_old_customer() {
    let mut ann = Checked::new(telco_without_exploring(), 0x5eed_a6ed);
    ann.play_sample(183);
    let mut earlier = ann.subject.customer();
    earlier.purchases = earlier.latest_purchases().clone().into();
    earlier.holdings = Section::default();

    let [before, after] = [earlier.encode().len(), ann.subject.snapshot.len()];
    println!("{before} bytes without holdings, {after} with");
    assert!(after * 100 <= before * 103);
}

#[test]
fn a_customer_of_0_3_0_gets_records() {
    for name in ["sample-playbook", "impressions"] {
        let stored =
            std::fs::read(format!("../tests/data/released/old-customers-0.3.0/{name}.packed.bin")).unwrap();
        let customer = Customer::decode(&id("ann"), &stored).expect("readable");

        let converted = customer.snapshot();
        assert_ne!(**converted.bytes(), *stored, "{name}");
        assert!(
            converted.len() < stored.len() * 11 / 10,
            "{name}: {} of {} bytes",
            converted.len(),
            stored.len()
        );
        assert_eq!(Customer::decode(&id("ann"), converted.bytes()).expect("readable"), customer, "{name}");
    }
}

#[test]
fn a_sweep_rewrites_only_the_sections_that_have_expired_data() {
    let mut ann = Checked::new(telco_without_exploring(), 0x5eed_5ca9);
    ann.play_sample(5);
    let Subject { active, now, .. } = &ann.subject;
    for (days, is_untouched) in [(1, true), (200, false)] {
        let mut customer = ann.subject.customer();
        customer.refresh(&active.playbook, now.plus_ms(days * DAY_MS));
        assert_eq!(Section::is_untouched(&customer.contacts), is_untouched, "after {days} days");
    }
}

#[test]
fn a_scan_reads_the_same_tags_and_rewrites_no_other_section() {
    let mut ann = Checked::new(telco_without_exploring(), 0x5eed_5ca9);
    ann.play_sample(10);
    let Subject { id, active, now, snapshot, .. } = &ann.subject;
    for days in [0, 1, 8, 45, 400] {
        let now = now.plus_ms(days * DAY_MS);
        let mut scanned = Customer::decode_lazily(id, &snapshot.as_slice().into()).expect("readable");
        scanned.refresh_tags(&active.playbook, now);
        let mut refreshed = ann.subject.customer();
        refreshed.refresh(&active.playbook, now);
        for number in active.playbook.tags.keys() {
            let tags =
                [&scanned, &refreshed].map(|customer| customer.fresh_tag(*number, &active.playbook, now));
            assert_eq!(tags[0], tags[1], "{number:?} after {days} days");
        }
        assert!(Section::is_untouched(&scanned.contacts) && Section::is_untouched(&scanned.refusals));
    }
    let mut damaged = snapshot.clone();
    damaged[snapshot.len() / 2] ^= 1;
    assert!(Customer::decode_lazily(id, &damaged.into()).is_err());
}

/// The format must not change once it is released.
#[test]
fn many_plans_keep_their_bytes() {
    let mut customer = Subject::new(playbook_of(DERIVED_TAGS)).customer();
    let start = crate::fixture::at("2026-11-10T12:00:00Z");
    for number in 0..16 {
        let at = start.plus_ms(number * number * HOUR_MS);
        let terms = PlanTerms {
            instance: format!("p-{number:032x}").into(),
            plan: ["small", "large"][number as usize % 2].into(),
            offer: "own".into(),
            unit: "GB".into(),
            volume: (number / 3) as f64 / 10.0,
            price_minor: 880 + number / 3,
            price_decimals: 2,
            currency: "EUR".into(),
            line: None,
            playbook: "of-then".into(),
            valid_from: at,
            valid_to: at.plus_ms(30 * DAY_MS),
            accept_until: at.plus_ms(7 * DAY_MS),
        };
        customer.plans.mark_presented(&terms, &format!("d-{number:032x}"), "own");
    }
    let snapshot = customer.encode();
    assert_eq!((snapshot.len(), xxhash_rust::xxh3::xxh3_64(&snapshot)), (1_072, 14_087_151_330_892_603_084));
}

const DERIVED_TAGS: &str = "
tags:
  - {id: sum, type: number}
  - {id: count, type: int}
  - {id: mean, type: number}
  - {id: least, type: number}
  - {id: month, type: number}
  - {id: recent, type: number}
  - {id: kinds, type: int}
  - {id: calls, type: int}
events:
  - type: used
    data: {mb: number}
    updates:
      - {tag: sum, sum: data.mb, window: 30d}
      - {tag: count, count: true, window: 7d}
      - {tag: mean, avg: data.mb, window: 14d}
      - {tag: least, min: data.mb, window: 3d}
      - {tag: month, sum: data.mb, months: 3}
      - {tag: recent, ewma: data.mb, half_life: 7d}
  - {type: called, data: {mb: number}, updates: [{tag: calls, count: true, window: 10d}, {tag: kinds, distinct: data.mb, window: 5d}]}
  - {type: bought, data: {mb: number}, updates: [{own: \"'pass'\"}]}
  - {type: reset, data: {mb: number}, updates: [{tag: calls, unset: true}]}
offers: [{id: more, value: {clv: \"t.sum + 100000.0\"}}]
";

#[test]
fn logged_windows_come_back_exactly_after_late_events_resets_and_new_lengths() {
    for seed in 1..=6_u64 {
        let mut ann = Checked::new(playbook_of(DERIVED_TAGS), seed.wrapping_mul(0x9e37_79b9_7f4a_7c15));
        for _ in 0..250 {
            // The clock also stands still and steps back.
            ann.subject.wait((ann.rng.below(14) as i64 - 1) * HOUR_MS);
            let divisor = [1.0, 10.0, 7.0][ann.rng.below(3) as usize];
            let mb = Value::Number((ann.rng.below(900) as f64 - 50.0) / divisor);
            let late_ms = if ann.rng.below(4) == 0 { ann.rng.below(34 * DAY_MS as u64) as i64 } else { 0 };
            match ann.rng.below(60) {
                0 => ann.event("reset", &[("mb", mb)], late_ms),
                1 | 2 => ann.event("bought", &[("mb", mb)], late_ms),
                3 => {
                    let set = vec![(ann.rng.pick(&["sum", "month"]).into(), mb)];
                    ann.apply(&Command::PatchTags(TagPatch {
                        source: "crm".into(),
                        as_of: None,
                        set,
                        unset: vec![],
                    }));
                }
                4 | 5 => {
                    let text = DERIVED_TAGS
                        .replace("window: 30d", ann.rng.pick(&["window: 30d", "window: 9d", "month: 0"]));
                    let text = text.replace("window: 14d", ann.rng.pick(&["window: 14d", "window: 40d"]));
                    let playbook = playbook_after(&ann.subject.active.playbook.dictionary, &text);
                    ann.subject.active = PlaybookState::new(playbook, ann.subject.now);
                }
                6..12 => ann.event("called", &[("mb", mb)], late_ms),
                12..40 => ann.event("used", &[("mb", mb)], late_ms),
                _ => drop(ann.decide("app", Direction::Inbound)),
            }
        }
    }
}

#[test]
fn a_decision_logs_only_the_buckets_that_changed() {
    let mut ann = Checked::new(playbook_of(DERIVED_TAGS), 7);
    for _ in 0..200 {
        ann.subject.wait(4 * HOUR_MS);
        let mb = Value::Number(ann.rng.below(9_000) as f64 / 7.0);
        ann.event("used", &[("mb", mb)], 0);
    }
    ann.decide("app", Direction::Inbound);
    let whole_bytes = encoded(&*ann.subject.customer().derivations).len();
    ann.subject.wait(DAY_MS);
    ann.event("used", &[("mb", Value::Int(5))], 0);
    ann.decide("app", Direction::Inbound);
    assert!(ann.input_bytes * 2 < whole_bytes, "{} of {whole_bytes} bytes", ann.input_bytes);
    ann.assert_last_decision_replays();
}

#[test]
fn a_list_is_not_logged_again_after_a_decision_in_another_channel() {
    let mut ann = Checked::new(telco_without_exploring(), 7);
    let logged_bytes = |channel: &str| {
        let before = ann.chain.len();
        ann.decide(channel, Direction::Inbound);
        ann.chain.len() - before - ann.input_bytes
    };
    let [first, _, _, again] = ["app", "desk", "ivr", "app"].map(logged_bytes);
    assert!(again * 3 < first * 2, "{again} of {first} bytes");
}

/// Thirteen offers under a cap on impressions with this window.
pub fn impression_playbook(window: &str) -> Arc<Playbook> {
    let offers = String::from_iter((1..=13).map(|n| format!("  - {{id: offer-{n}, value: {{clv: {n}}}}}\n")));
    playbook_of(&format!(
        "tags: [{{id: a, type: number}}]
caps: [{{id: shown, match: \"c.purpose == 'marketing'\", limit: 9000, window: {{rolling: {window}}}, counts: shown}}]
explore: {{start: 0, steady: 0, ramp: 60d}}
offers:\n{offers}"
    ))
}

/// Shows all offers every `apart_ms`. Returns the contact ids of each decision.
pub fn show(subject: &mut Subject, decisions: usize, apart_ms: i64) -> Vec<Vec<String>> {
    let show_once = |_| {
        subject.wait(apart_ms);
        let items = subject.decide("app", Direction::Inbound).items;
        Vec::from_iter(items.into_iter().map(|item| item.contact_id.expect("an impression")))
    };
    (0..decisions).map(show_once).collect()
}

#[test]
fn impressions_under_a_one_day_cap_stay_small_and_can_be_answered_for_35_days() {
    let mut ann = Subject::consenting(impression_playbook("1d"));
    let shown = show(&mut ann, 3 * 48, 8 * HOUR_MS);
    assert!(shown.iter().all(|contacts| contacts.len() == 13));
    assert!(ann.snapshot.len() < 10_000, "{} bytes", ann.snapshot.len());
    let stored = ann.customer();
    assert!(stored.contacts.len() <= 39 * 45 && stored.contacts.get(&shown[0][0]).is_none());
    let answerable = &shown[shown.len() - 1 - 3 * 35..];
    assert!(
        stored
            .contacts
            .iter()
            .rev()
            .map(|contact| &contact.id)
            .take(13 * answerable.len())
            .eq(answerable.iter().flatten().rev())
    );
    ann.receipt(&answerable[0][5], ResponseKind::Clicked);
    let clicked = ann.customer().contacts.get(&answerable[0][5]).cloned().expect("stored");
    assert!(clicked.has_received(ResponseKind::Clicked));
}

#[test]
fn impressions_stay_while_a_cap_counts_them_or_one_of_their_list_was_accepted() {
    let check = |window: &str, expected: [bool; 3]| {
        let mut ann = Subject::consenting(impression_playbook(window));
        let first = show(&mut ann, 1, HOUR_MS).remove(0);
        let second = show(&mut ann, 1, HOUR_MS).remove(0);
        assert!(ann.receipt(&second[4], ResponseKind::Accepted).applied);
        show(&mut ann, 1, 59 * DAY_MS);
        let contacts = ann.customer().contacts;
        assert_eq!(
            [&first[0], &second[0], &second[4]].map(|id| contacts.get(id).is_some()),
            expected,
            "{window}"
        );
    };
    check("1d", [false, true, true]);
    check("60d", [true, true, true]);
}
