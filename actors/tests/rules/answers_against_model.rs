//! Model-based test of responses. Messages, receipts, replies, consents and playbooks arrive in any order, gateways are slow,
//! fail or answer late, and the process crashes before and after saves.
//!
//! The model tracks what the customer received and replied. Invariants: no refusal is lost, no offer is repeated after an
//! acceptance or rejection, nothing follows a STOP, and no cap is exceeded.

use crate::answers::playbook_with;
use crate::delivery::to_deliver;
use crate::fixture::{Subject, detects_failure, gateway_report, map, response};
use engine::effects::outbound::OutboundMessage;
use engine::inputs::event::Event;
use engine::inputs::response::{Response, TextReply};
use engine::policy::windows::calendar_window;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use playbook::base::consent::ConsentState;
use playbook::base::decision_request::Direction;
use playbook::base::response::ResponseKind;
use playbook::base::timestamp::{DAY_MS, HOUR_MS, MINUTE_MS};
use playbook::base::value::Value;
use playbook::contact_rules::CalendarUnit;
use playbook::{Playbook, Timestamp};
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, LazyLock};

/// The fixture's cap.
const MONTH_MAX: usize = 4;
/// Every offer can be answered so long at least, in whatever playbook.
const ANSWERED_MS: i64 = 3 * DAY_MS;
/// Messages older than this may be forgotten.
const REMEMBERED_MS: i64 = 90 * DAY_MS;
const CHANNELS: [&str; 3] = ["sms", "push", "email"];
/// Suppresses an offer permanently once it is accepted or rejected.
const FOR_EVER: &str = "suppress:\n  - {on: accepted, scope: offer, then: forever}\n  - {on: rejected, scope: offer, then: forever}";
const JOURNEY: &str = "journeys:\n  - {id: hello, entry: {on: usage, reentry: 1d}, \
    steps: [{id: s1, message: {channel: sms, purpose: marketing, content: {text: hi}}, then: end}]}\n";

/// Playbooks that follow each other in any order, with these rules of suppression.
fn playbooks(suppress: &str) -> Vec<Arc<Playbook>> {
    let of = |changes: &[(&str, &str)]| {
        let own = "  - {on: rejected, count: 1, scope: offer, then: forever}\n";
        let mut all = vec![(own, ""), ("suppress:", suppress), ("journeys:\n", JOURNEY)];
        all.extend(changes);
        playbook_with(&all)
    };
    let draft = "family_max: 3\nuse_cases: [{id: plans, stage: draft}]";
    vec![
        of(&[]),
        of(&[("id: data-s\n", "id: data-t\n"), ("id: hello", "id: goodbye")]),
        of(&[("family_max: 3", draft), ("  - id: coupon\n", "  - id: coupon\n    use_case: plans\n")]),
        of(&[("  - id: data-s\n", "  - id: data-s\n    answer_within: 3d\n")]),
    ]
}

static PLAYBOOKS: LazyLock<Vec<Arc<Playbook>>> = LazyLock::new(|| playbooks(FOR_EVER));

#[derive(Clone, Copy, Debug)]
enum Step {
    /// We go to the customer, by one of the channels.
    Ask(usize),
    /// The customer opens the app.
    Show,
    /// Something happens that a journey answers to.
    Use,
    /// A gateway looks at a message: which, and what becomes of it.
    Gateway(usize, usize),
    /// A gateway's report arrives, possibly as a duplicate.
    Report(usize),
    /// A receipt of a message that the customer has.
    Receipt(usize, ResponseKind),
    /// The customer writes back, by one of the channels.
    Write(usize, ResponseKind),
    /// The customer answers a message, or an offer in the app, by naming it.
    Answer(usize, ResponseKind),
    /// The customer writes STOP.
    Stop(usize),
    Consent(bool),
    Playbook(usize),
    Wait(i64),
    /// A crash after a save, which loses in-flight messages and reports.
    Crash,
}

fn any_step() -> impl Strategy<Value = Step> {
    use ResponseKind::{Accepted, Delivered, Failed, Rejected, Seen, Sent};
    let answer = || proptest::sample::select(vec![Accepted, Rejected, Rejected]);
    let receipt = proptest::sample::select(vec![Sent, Delivered, Seen, Failed]);
    let draw = 0..64usize;
    prop_oneof![
        5 => (0..CHANNELS.len()).prop_map(Step::Ask),
        2 => Just(Step::Show),
        1 => Just(Step::Use),
        6 => (draw.clone(), draw.clone()).prop_map(|(which, how)| Step::Gateway(which, how)),
        4 => draw.clone().prop_map(Step::Report),
        2 => (draw.clone(), receipt).prop_map(|(which, kind)| Step::Receipt(which, kind)),
        3 => (0..CHANNELS.len(), answer()).prop_map(|(channel, kind)| Step::Write(channel, kind)),
        2 => (draw, answer()).prop_map(|(which, kind)| Step::Answer(which, kind)),
        1 => (0..CHANNELS.len()).prop_map(Step::Stop),
        2 => any::<bool>().prop_map(Step::Consent),
        2 => (0..4usize).prop_map(Step::Playbook),
        4 => (0..90 * MINUTE_MS).prop_map(Step::Wait),
        3 => (0..6 * DAY_MS).prop_map(Step::Wait),
        1 => Just(Step::Crash),
    ]
}

/// Each step, and whether the process dies before its first save.
fn any_history() -> impl Strategy<Value = Vec<(Step, bool)>> {
    proptest::collection::vec((any_step(), proptest::bool::weighted(0.2)), 1..70)
}

/// A message, or an offer in the app, that the customer has seen.
#[derive(Clone, Debug)]
struct ReceivedMessage {
    /// Names it in an answer.
    named: Response,
    offer: String,
    /// Empty for the app.
    channel: String,
    at: Timestamp,
    was_answered: bool,
}

struct World<'a> {
    ann: Subject,
    playbooks: &'a [Arc<Playbook>],
    on_the_way: Vec<OutboundMessage>,
    reports: Vec<DispatchReport>,
    in_hand: Vec<ReceivedMessage>,
    /// Offers that were answered for good.
    answered: BTreeSet<String>,
    stopped: BTreeSet<String>,
    consented: bool,
    count: usize,
}

impl World<'_> {
    fn new(playbooks: &[Arc<Playbook>]) -> World<'_> {
        let mut ann = Subject::consenting(Arc::clone(&playbooks[0]));
        ann.tag("age", Value::Int(34));
        World {
            ann,
            playbooks,
            on_the_way: Vec::new(),
            reports: Vec::new(),
            in_hand: Vec::new(),
            answered: BTreeSet::new(),
            stopped: BTreeSet::new(),
            consented: true,
            count: 0,
        }
    }

    fn step(&mut self, step: Step, crashes: bool) -> Result<(), TestCaseError> {
        // No two things happen at once.
        self.ann.wait(1);
        self.count += 1;
        match step {
            Step::Ask(channel) => {
                let request_id = Some(format!("r{}", self.count));
                let decision_request = to_deliver(CHANNELS[channel]);
                let decision_request =
                    playbook::base::decision_request::DecisionRequest { request_id, ..decision_request };
                self.apply(&Command::Decide(Box::new(decision_request)), crashes)?;
            }
            Step::Show => self.show(crashes)?,
            Step::Use => {
                let id = format!("e{}", self.count);
                let data = map(&[("mb", Value::Int(1))]);
                let source = "/test".into();
                let kind = "usage".into();
                let at = Some(self.ann.now);
                self.apply(&Command::Events(vec![Event { id: id.into(), source, kind, at, data }]), crashes)?;
            }
            Step::Gateway(which, how) => self.gateway(which, how),
            Step::Report(which) if !self.reports.is_empty() => {
                let report = self.reports[which % self.reports.len()].clone();
                self.apply(&Command::Dispatched(report), crashes)?;
            }
            Step::Receipt(which, kind) => self.receipt(which, kind, crashes)?,
            Step::Write(channel, kind) => self.write(CHANNELS[channel], kind, crashes)?,
            Step::Answer(which, kind) => self.respond(which, kind, crashes)?,
            Step::Stop(channel) => {
                self.text(CHANNELS[channel], "stop", crashes)?;
                self.stopped.insert(CHANNELS[channel].to_owned());
            }
            Step::Consent(granted) => {
                let state = if granted { ConsentState::Granted } else { ConsentState::Withdrawn };
                self.ann.consent("marketing", "any", state);
                self.consented = granted;
                if granted {
                    self.stopped.clear();
                }
            }
            Step::Playbook(which) => self.ann.active.playbook = Arc::clone(&self.playbooks[which]),
            Step::Wait(ms) => self.wait(ms)?,
            Step::Crash => {
                self.on_the_way.clear();
                self.reports.clear();
            }
            Step::Report(_) => {}
        }
        Ok(())
    }

    /// A caller that gets no reply retries.
    fn apply(&mut self, command: &Command, crashes: bool) -> Result<Reply, TestCaseError> {
        if crashes {
            let before = self.ann.snapshot.clone();
            let _ = self.ann.apply(command);
            self.ann.snapshot = before;
        }
        let outcome = self.ann.apply(command);
        self.check(&outcome)?;
        self.on_the_way.extend(outcome.effects.dispatches);
        Ok(outcome.reply)
    }

    /// Nothing leaves, and nothing is offered, that must not.
    fn check(&self, outcome: &Outcome) -> Result<(), TestCaseError> {
        for message in &outcome.effects.dispatches {
            let OutboundMessage { offer, channel, .. } = message;
            prop_assert!(!self.answered.contains(&**offer), "{offer} was sent again");
            prop_assert!(self.consented, "{offer} left without consent");
            prop_assert!(!self.stopped.contains(&**channel), "{offer} left by {channel} after a stop");
            let playbook = &self.ann.active.playbook;
            let use_case = |id: &str| playbook.offer(id)?.extras.as_ref()?.use_case.as_ref();
            let is_draft = use_case(offer).is_some();
            let is_known = playbook.offer(offer).is_some() || playbook.journeys.get(offer).is_some();
            prop_assert!(is_known && !is_draft, "{offer} left though the playbook took it back");
        }
        for item in outcome.effects.decisions.iter().flat_map(|logged| &logged.decision.items) {
            prop_assert!(!self.answered.contains(&*item.offer), "{} was offered again", item.offer);
        }
        Ok(())
    }

    fn show(&mut self, crashes: bool) -> Result<(), TestCaseError> {
        let decision_request = crate::fixture::request("app", Direction::Inbound);
        let Reply::Decision(decision) = self.apply(&Command::Decide(Box::new(decision_request)), crashes)?
        else {
            return Ok(());
        };
        for item in &decision.items {
            let decision_id = Some(decision.decision_id.clone());
            let offer = Some(item.offer.to_string());
            let named = Response { decision_id, offer, ..response(ResponseKind::Seen) };
            self.take(named, &item.offer, "");
        }
        Ok(())
    }

    fn gateway(&mut self, which: usize, how: usize) {
        if self.on_the_way.is_empty() {
            return;
        }
        let message = self.on_the_way.remove(which % self.on_the_way.len());
        let id = Some(message.contact_id.clone());
        let has_it = self.in_hand.iter().any(|received| received.named.contact_id == id);
        let reason = || "so".to_owned();
        let result = match how % 6 {
            _ if self.ann.now >= message.begin_by => {
                Some(DispatchResult::NotSent { reason: reason(), not_before: None })
            }
            0 if !has_it => Some(DispatchResult::NotSent { reason: reason(), not_before: None }),
            1 if !has_it => Some(DispatchResult::Refused { reason: reason() }),
            2 => Some(DispatchResult::Doubtful { reason: reason() }),
            3 => None,
            _ => Some(DispatchResult::Sent),
        };
        let certainly_not = [Some("not sent"), Some("refused")].contains(&result.as_ref().map(result_name));
        if !has_it && !certainly_not {
            let named = Response { contact_id: id, ..response(ResponseKind::Seen) };
            self.take(named, &message.offer, &message.channel);
        }
        let at = self.ann.now;
        self.reports.extend(result.map(|result| gateway_report(&message, result, at)));
    }

    fn take(&mut self, named: Response, offer: &str, channel: &str) {
        let offer = offer.to_owned();
        let channel = channel.to_owned();
        let at = self.ann.now;
        self.in_hand.push(ReceivedMessage { named, offer, channel, at, was_answered: false });
    }

    /// A gateway reports a failure only of what was answered before: it takes nothing back.
    fn receipt(&mut self, which: usize, kind: ResponseKind, crashes: bool) -> Result<(), TestCaseError> {
        let fits = |received: &&ReceivedMessage| {
            !received.channel.is_empty()
                && (kind != ResponseKind::Failed || received.was_answered)
                && self.is_known(received)
        };
        let messages: Vec<ReceivedMessage> = self.in_hand.iter().filter(fits).cloned().collect();
        let Some(message) = messages.get(which % messages.len().max(1)) else { return Ok(()) };
        let receipt = Response { kind, at: Some(self.ann.now), ..message.named.clone() };
        self.apply(&Command::Respond(receipt), crashes)?;
        Ok(())
    }

    /// YES and NO are about the last offer that came by the channel.
    fn write(&mut self, channel: &str, kind: ResponseKind, crashes: bool) -> Result<(), TestCaseError> {
        let is_offer = |received: &ReceivedMessage| received.offer != "hello" && received.offer != "goodbye";
        let last =
            self.in_hand.iter().rposition(|received| received.channel == channel && is_offer(received));
        let Some(last) = last.filter(|last| self.is_known(&self.in_hand[*last])) else { return Ok(()) };
        let word = if kind == ResponseKind::Accepted { "yes" } else { "no" };
        if kind == ResponseKind::Rejected {
            self.answered.insert(self.in_hand[last].offer.clone());
        }
        let Reply::TextReceived(text_outcome) = self.text(channel, word, crashes)? else {
            panic!("a text is heard")
        };
        // It may be taken for an answer to a message that is still on its way.
        let customer = self.ann.customer();
        let about = text_outcome.contact_id.as_ref().and_then(|id| customer.contacts.get(id));
        prop_assert!(about.is_some(), "{} answered nothing: {:?}", word, text_outcome);
        if text_outcome.applied {
            self.answered.extend(about.map(|contact| contact.offer.to_string()));
        }
        let same = |received: &&mut ReceivedMessage| received.named.contact_id == text_outcome.contact_id;
        self.in_hand.iter_mut().filter(same).for_each(|received| received.was_answered = true);
        Ok(())
    }

    fn text(&mut self, channel: &str, text: &str, crashes: bool) -> Result<Reply, TestCaseError> {
        let text = TextReply {
            address: None,
            reply_id: format!("t{}", self.count),
            channel: channel.into(),
            text: text.into(),
            at: None,
            contact_id: None,
            language: None,
            line: None,
        };
        self.apply(&Command::ReceiveText(Box::new(text)), crashes)
    }

    fn respond(&mut self, which: usize, kind: ResponseKind, crashes: bool) -> Result<(), TestCaseError> {
        let Some(place) = which.checked_rem(self.in_hand.len()) else { return Ok(()) };
        let received = self.in_hand[place].clone();
        if !self.is_known(&received) {
            return Ok(());
        }
        let was_answered = self.answered.contains(&received.offer);
        let response_id = Some(format!("a{}", self.count));
        let answer = Response { kind, response_id, at: Some(self.ann.now), ..received.named };
        if kind == ResponseKind::Rejected {
            self.answered.insert(received.offer.clone());
        }
        let Reply::Response(response_outcome) = self.apply(&Command::Respond(answer), crashes)? else {
            panic!("an answer to what the customer has is heard")
        };
        let time_ms = if received.channel.is_empty() { DAY_MS } else { ANSWERED_MS };
        let in_time = self.ann.now.since_ms(received.at) < time_ms;
        prop_assert!(
            !in_time || response_outcome.applied || was_answered,
            "{one_offer} in time: {response_outcome:?}",
            one_offer = received.offer
        );
        prop_assert_eq!(response_outcome.applied, response_outcome.code.is_none());
        self.in_hand[place].was_answered = true;
        if response_outcome.applied {
            self.answered.insert(received.offer);
        }
        Ok(())
    }

    fn is_known(&self, received: &ReceivedMessage) -> bool {
        self.ann.now.since_ms(received.at) < REMEMBERED_MS
    }

    fn wait(&mut self, ms: i64) -> Result<(), TestCaseError> {
        let until = self.ann.now.plus_ms(ms);
        while let Some(due) = self.ann.customer().next_due().filter(|due| *due <= until) {
            self.ann.now = self.ann.now.max(due);
            self.apply(&Command::Timer(due), false)?;
        }
        self.ann.now = until;
        Ok(())
    }

    /// What the customer has counts, and is no more than the cap allows.
    fn check_caps(&self) -> Result<(), TestCaseError> {
        let customer = self.ann.customer();
        let zone = &self.ann.active.playbook.tenant.zone;
        let mut months: BTreeMap<Timestamp, usize> = BTreeMap::new();
        for received in self.in_hand.iter().filter(|received| !received.channel.is_empty()) {
            let id = received.named.contact_id.as_deref().unwrap_or_default();
            let holds = customer.contacts.get(id).is_none_or(|contact| contact.holds_slot());
            prop_assert!(holds || !self.is_known(received), "{} of {} does not count", id, received.offer);
            let (month, _) = calendar_window(CalendarUnit::Month, received.at, zone);
            *months.entry(month).or_default() += 1;
        }
        prop_assert!(months.values().all(|count| *count <= MONTH_MAX), "{:?}", months);
        Ok(())
    }
}

fn result_name(result: &DispatchResult) -> &'static str {
    match result {
        DispatchResult::NotSent { .. } => "not sent",
        DispatchResult::Refused { .. } => "refused",
        DispatchResult::Sent => "sent",
        DispatchResult::Doubtful { .. } => "doubtful",
    }
}

fn run_history(history: &[(Step, bool)], playbooks: &[Arc<Playbook>]) -> Result<(), TestCaseError> {
    let mut world = World::new(playbooks);
    for (step, dies) in history {
        world.step(*step, *dies)?;
    }
    world.wait(2 * DAY_MS + HOUR_MS)?;
    world.check_caps()
}

#[test]
#[ignore = "long"]
fn check_detects_a_lost_response() {
    let forgetful = [
        "suppress:\n  - {on: accepted, scope: offer, then: 1d}\n  - {on: rejected, scope: offer, then: forever}",
        "suppress:\n  - {on: accepted, scope: offer, then: forever}\n  - {on: rejected, scope: offer, channels: [sms], then: forever}",
    ];
    for suppress in forgetful {
        let playbooks = playbooks(suppress);
        assert!(
            detects_failure(&any_history(), |life| run_history(&life, &playbooks)),
            "{suppress} went unseen"
        );
    }
}

mod slow {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(48 * crate::fixture::effort() as u32))]

        #[test]
        fn answers_are_kept_a_stop_stops_and_no_cap_is_exceeded(life in any_history()) {
            run_history(&life, &PLAYBOOKS)?;
        }
    }
}
