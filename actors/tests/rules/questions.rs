//! A step's question across versions, merges and gateway failures, and the checks of `answers`.
//!
//! Whole conversations are in `tests/scenarios/questions`.

use crate::fixture::{Subject, map, playbook_of};
use compiler::compile::compile;
use engine::conversation::text_reply::TextOutcome;
use engine::effects::Effects;
use engine::inputs::event::Event;
use engine::inputs::response::TextReply;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use playbook::replies::ReplyIntent;
use playbook::{Dictionary, Value};

const PLAYBOOK: &str = "
tenant: {zone: UTC}
tags: [{id: age, type: int}]
explore: {start: 0, steady: 0, ramp: 1d}
events: [{type: trial}, {type: sell}, {type: silent}, {type: topped-up}]
channels: {sms: {kind: webhook, url: 'http://127.0.0.1:9/sms'}}
replies: {en: {'yes': ['yes'], stop: [halt], start: [resume]}}
offers:
  - {id: pass, journey_only: true, value: {clv: 1}, content: {sms: {text: Pass}}}
  - {id: bonus, journey_only: true, value: {clv: 1}, accepted_by: {event: topped-up, within: 7d}, content: {sms: {text: Bonus}}}
journeys:
  - {id: sell, entry: {on: sell}, steps: [{id: offer, offer: pass, send: sms, arbitrate: false, on_ignore: {after: 3d, then: end}}]}
  - {id: win-back, entry: {on: silent}, steps: [{id: offer, offer: bonus, send: sms, arbitrate: false, on_ignore: {after: 7d, then: end}}]}
  - id: trial
    purpose: service
    entry: {on: trial}
    steps:
      - id: ask
        message: {channel: sms, purpose: service, content: {text: Reply CANCEL}}
        answers: [{words: [cancel], then: cancelled}]
        on_ignore: {after: 1d, then: charged}
      - {id: cancelled, exit: cancelled}
      - {id: charged, exit: charged}
";
const ANSWERS: &str = "[{words: [cancel], then: cancelled}]";

/// A customer, and a gateway that accepts messages while it is up.
struct Case {
    ann: Subject,
    is_gateway_up: bool,
    sent_count: usize,
}

impl Case {
    fn new() -> Self {
        Case { ann: Subject::consenting(playbook_of(PLAYBOOK)), is_gateway_up: true, sent_count: 0 }
    }

    fn asked() -> Self {
        let mut case = Case::new();
        case.event("trial");
        case
    }

    fn event(&mut self, kind: &str) {
        let event =
            Event { id: kind.into(), source: "/test".into(), kind: kind.into(), at: None, data: map(&[]) };
        let effects = self.ann.apply(&Command::Events(vec![event])).effects;
        self.report_dispatches(&effects);
        self.run_for(MINUTE_MS);
    }

    fn reply(&mut self, id: &str, text: &str) -> TextOutcome {
        let reply = TextReply {
            reply_id: id.into(),
            channel: "sms".into(),
            address: Some("+491705550100".into()),
            text: text.into(),
            at: None,
            contact_id: None,
            language: None,
            line: None,
        };
        match self.ann.apply(&Command::ReceiveText(Box::new(reply))).reply {
            Reply::TextReceived(outcome) => outcome,
            other => panic!("{other:?}"),
        }
    }

    fn publish(&mut self, text: &str) {
        let former = self.ann.active.clone();
        let next = PlaybookState::new(playbook_of(text), self.ann.now);
        self.ann.active = next.with_former_journeys(former.playbook.journeys.iter());
    }

    fn run_for(&mut self, ms: i64) {
        let until = self.ann.now.plus_ms(ms);
        for _ in 0..1_000 {
            let Some(due) = self.ann.customer().next_due().filter(|due| *due <= until) else {
                self.ann.now = until;
                return;
            };
            self.ann.now = self.ann.now.max(due);
            let effects = self.ann.apply(&Command::Timer(due)).effects;
            self.report_dispatches(&effects);
        }
        panic!("the timers never end");
    }

    fn report_dispatches(&mut self, effects: &Effects) {
        for dispatch in &effects.dispatches {
            let result = if self.is_gateway_up {
                self.sent_count += 1;
                DispatchResult::Sent
            } else {
                DispatchResult::NotSent { reason: "503".into(), not_before: None }
            };
            let contact_id = dispatch.contact_id.clone();
            let report = DispatchReport {
                contact_id,
                attempt: dispatch.attempt,
                result,
                at: self.ann.now,
                returned: None,
            };
            self.ann.apply(&Command::Dispatched(report));
        }
    }

    /// Why the trial has ended; empty while it runs.
    fn trial_end(&self) -> String {
        let customer = self.ann.customer();
        let past = customer.journeys.past().find(|past| &*past.journey == "trial");
        past.map(|past| past.reason.to_string()).unwrap_or_default()
    }
}

#[test]
fn an_answered_cancel_blocks_no_address_even_if_the_gateway_repeats_it() {
    let mut case = Case::asked();

    let first = case.reply("r1", "Cancel");
    assert_eq!((first.meaning, first.applied), (ReplyIntent::Answer, true));
    assert_eq!((first.withdrawn, first.address), (None, None));
    assert_eq!(case.trial_end(), "cancelled");

    let again = case.reply("r1", "Cancel");
    assert_eq!((again.applied, again.code), (false, Some("repeated")));
    assert_eq!((again.withdrawn, again.address), (None, None));
}

#[test]
fn a_question_that_has_not_left_takes_no_answer_and_starts_no_wait() {
    let mut case = Case { is_gateway_up: false, ..Case::new() };
    case.event("trial");
    case.run_for(10 * HOUR_MS);
    assert_eq!(case.reply("r1", "cancel").meaning, ReplyIntent::Stop);

    case.is_gateway_up = true;
    case.run_for(23 * HOUR_MS);
    assert_eq!((case.sent_count, case.trial_end().as_str()), (1, ""));

    case.run_for(2 * HOUR_MS);
    assert_eq!(case.trial_end(), "charged");
}

#[test]
fn an_open_question_takes_the_words_of_its_own_and_of_the_active_version() {
    for word in ["cancel", "leave"] {
        let mut case = Case::asked();
        case.publish(&PLAYBOOK.replace("[cancel]", "[leave]"));

        assert!(case.reply("r1", word).applied, "{word}");
        assert_eq!(case.trial_end(), "cancelled", "{word}");
    }
}

#[test]
fn a_migrated_question_is_not_sent_again_and_keeps_its_start() {
    let newer = PLAYBOOK
        .replace("entry: {on: trial}", "entry: {on: trial}\n    migrate: {ask: ask}")
        .replace("after: 1d", "after: 2d")
        .replace("exit: cancelled", "exit: left");

    let mut answered = Case::asked();
    answered.publish(&newer);
    assert!(answered.reply("r1", "cancel").applied);
    assert_eq!((answered.sent_count, answered.trial_end().as_str()), (1, "left"));

    let mut silent = Case::asked();
    silent.publish(&newer);
    silent.run_for(2 * DAY_MS - HOUR_MS);
    assert_eq!(silent.trial_end(), "");
    silent.run_for(HOUR_MS);
    assert_eq!((silent.sent_count, silent.trial_end().as_str()), (1, "charged"));
}

#[test]
fn a_second_yes_buys_no_older_offer_after_its_step_has_left_the_playbook() {
    let mut case = Case::new();
    case.publish(&PLAYBOOK.replace("[cancel]", "['yes']"));
    case.event("sell");
    case.event("trial");
    assert!(case.reply("r1", "yes").applied);

    case.publish(&PLAYBOOK.replace("id: ask", "id: inquire"));
    assert_eq!(case.reply("r2", "yes").code, Some("repeated"));
}

#[test]
fn a_word_that_has_become_a_stop_keyword_opts_out() {
    let mut case = Case::asked();
    case.publish(&PLAYBOOK.replace("[cancel]", "[leave]").replace("[halt]", "[cancel]"));

    assert!(case.reply("r1", "cancel").withdrawn.is_some());
}

#[test]
fn an_open_question_survives_a_merge() {
    let asked = Case::asked();
    let mut survivor = Case { ann: Subject::named("bob", playbook_of(PLAYBOOK)), ..Case::new() };
    survivor.ann.now = asked.ann.now;
    survivor.ann.consent_all();
    survivor.ann.absorb(&asked.ann);

    assert_eq!(survivor.reply("r1", "cancel").meaning, ReplyIntent::Answer);
    assert_eq!(survivor.trial_end(), "cancelled");
}

#[test]
fn a_yes_passes_an_offer_that_only_an_event_accepts() {
    let mut case = Case::new();
    case.event("sell");
    case.event("silent");

    assert_eq!(case.sent_count, 2);
    assert_eq!(case.reply("r1", "yes").code, None);
}

#[test]
fn invalid_answers_and_gaps_are_refused() {
    let check = |from: &str, to: &str, expected: &str| {
        let files = [("playbook.yaml".to_owned(), PLAYBOOK.replace(from, to))];
        let diagnostics = compile(&files, &Dictionary::default()).map(drop).expect_err(to);
        assert!(diagnostics.iter().any(|error| error.message.contains(expected)), "{to}: {diagnostics:?}");
    };

    for word in ["STOP", "unsubscribe", "opt out", "stop it", "revoke", "halt"] {
        check("[cancel]", &format!("[{word}]"), "always means stop");
    }
    check("[halt]", "[cancel]", "always means stop");
    check("[cancel]", "[start]", "always means start");
    check("[cancel]", "{de: [resume]}", "always means start");
    check("[cancel]", "['?']", "no letter or digit");
    check("[cancel]", "[]", "words of");
    check("[cancel]", "cancel", "words of");

    for (answers, expected) in [
        ("[{words: [a], then: nowhere}]", "unknown step nowhere"),
        ("[{words: [a], then: end}, {words: {de: [A]}, then: end}]", "two answers take a"),
        ("[{range: [0, 6], then: end}, {range: [6, 10], then: end}]", "two answers take 6"),
        ("[{words: [3], then: end}, {range: [0, 10], then: end}]", "two answers take 3"),
        ("[{range: [0.5, 2], then: end}]", "range is [0.5, 2]"),
        ("[{range: [-1, 2], then: end}]", "range is [-1, 2]"),
        ("[{then: end}, {words: [a], then: end}]", "answer is unreachable"),
        ("[{then: end}]\n        then: end", "both answers and then"),
        ("[{then: end}]\n        else: ask", "loop that never waits"),
    ] {
        check(ANSWERS, answers, expected);
    }

    check("after: 1d", "from: step, after: 1d", "counts from sending");
    check(
        "exit: charged",
        "exit: charged, answers: [{then: end}]",
        "answers is for a step that sends a message",
    );
    check("kind: webhook", "question_gap: 7h, kind: webhook", "question_gap is too long");
    check("channels: {", "channels: {app: {kind: inbound, question_gap: 1m}, ", "sends no questions");
}

#[test]
fn the_gap_defaults_to_half_an_hour() {
    for (key, minutes) in [("", 30), ("question_gap: 5m,", 5), ("question_gap: 0s,", 0)] {
        let playbook = playbook_of(&PLAYBOOK.replace("kind: webhook,", &format!("kind: webhook, {key}")));
        assert_eq!(playbook.channels["sms"].question_gap_ms, minutes * MINUTE_MS, "{key}");
    }
}

#[test]
fn an_answer_stores_its_reply_in_its_own_tag() {
    let answers = "[{range: [0, 10], tag: age, then: end}, {tag: reason, then: cancelled}]";
    let text =
        PLAYBOOK.replace(ANSWERS, answers).replace("type: int}", "type: int}, {id: reason, type: string}");
    for (reply, tag, value) in
        [("7!", "age", Value::Int(7)), (" Too dear ", "reason", Value::Text("Too dear".into()))]
    {
        let mut case = Case { ann: Subject::consenting(playbook_of(&text)), ..Case::new() };
        case.event("trial");
        case.reply("r1", reply);
        case.reply("r2", "2");
        let tags = case.ann.customer().view(&case.ann.active.playbook, case.ann.now).tags;
        assert_eq!(Vec::from_iter(tags.iter().map(|stored| (&*stored.id, &stored.value))), [(tag, &value)]);
    }

    let check = |from: &str, to: &str, expected: &str| {
        let result = compile(&[("all.yaml".to_owned(), text.replace(from, to))], &Dictionary::default());
        let found = result.map_or_else(|errors| errors, |compiled| compiled.warnings);
        assert!(found.iter().any(|diagnostic| diagnostic.message.contains(expected)), "{found:?}");
    };
    check("tag: reason", "tag: age", "can't store every reply");
    check("exit: cancelled", "set_tag: {reason: data.text}, then: end", "looks like a formula");
}

#[test]
fn a_machine_that_answers_every_text_gets_twenty_and_the_journey_ends() {
    // The time between two replies, and the texts that 60 replies get.
    for (gap_ms, expected_count, expected_end) in [(MINUTE_MS, 20, "reply_loop"), (2 * HOUR_MS, 61, "")] {
        let mut case = Case::new();
        case.publish(&PLAYBOOK.replace(ANSWERS, "[{words: [cancel], then: cancelled}, {then: ask}]"));
        case.event("trial");
        for number in 0..60 {
            case.reply(&format!("r{number}"), "beep");
            case.run_for(gap_ms);
        }

        assert_eq!((case.sent_count, &*case.trial_end()), (expected_count, expected_end));
        let codes =
            Vec::from_iter(case.ann.customer().outbox.unsent().iter().map(|unsent| unsent.code.to_string()));
        assert_eq!(codes.concat(), expected_end);
    }
}
