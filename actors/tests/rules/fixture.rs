//! A playbook small enough to verify manually, and a test customer.

use compiler::compile::{compile, from_canonical};
use compiler::edition::{Edition, stored_form};
use engine::conversation::respond::ResponseOutcome;
use engine::decision::Decision;
use engine::decision::reasons::explanation::Explanation;
use engine::effects::outbound::OutboundMessage;
use engine::inputs::addresses::AddressLookups;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};

use engine::effects::logged_decision::LoggedDecision;
use engine::inputs::event::{Event, EventOutcome};
use engine::inputs::response::{Presentation, Response};
use engine::inputs::{Turn, UnitsLeft};
use engine::policy::clearance::Objection;
use engine::profile::tags::TagPatch;
use engine::sending::send_and_retry::MessageToSend;
use engine::state::Customer;
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use learning::PriorTable;
use learning::active::PlaybookState;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::identity::{IdentityReply, IdentityStep};
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use playbook::{Dictionary, Playbook, Timestamp};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use std::sync::Arc;

pub const PLAYBOOK: &str = include_str!("playbook.yaml");

/// The fixture's playbook, with some lines replaced.
pub fn playbook_with(changes: &[(&str, &str)]) -> Arc<Playbook> {
    let mut text = PLAYBOOK.to_owned();
    for (from, to) in changes {
        assert!(text.contains(from), "the fixture has no {from}");
        text = text.replace(from, to);
    }
    playbook_of(&text)
}

/// A playbook of one file.
pub fn playbook_of(text: &str) -> Arc<Playbook> {
    playbook_after(&Dictionary::default(), text)
}

/// A one-file playbook as a release with this edition has stored it.
pub fn stored_playbook(text: &str, edition: i64) -> Arc<Playbook> {
    stored_playbook_after(&Dictionary::default(), text, edition)
}

pub fn stored_playbook_after(dictionary: &Dictionary, text: &str, edition: i64) -> Arc<Playbook> {
    let stored = stored_form(&[("playbook.yaml".to_owned(), text.to_owned())], Edition(edition));
    Arc::new(from_canonical(&stored, dictionary).expect("a valid playbook"))
}

/// Compiles a one-file playbook, keeping the tag numbers of `dictionary`.
pub fn playbook_after(dictionary: &Dictionary, text: &str) -> Arc<Playbook> {
    let compiled = compile(&[("playbook.yaml".to_owned(), text.to_owned())], dictionary);
    match compiled {
        Ok(compiled) => Arc::new(compiled.playbook),
        Err(diagnostics) => panic!("{}", diagnostics.iter().map(|m| format!("{m}\n")).collect::<String>()),
    }
}

pub fn playbook() -> Arc<Playbook> {
    playbook_with(&[])
}

pub fn at(text: &str) -> Timestamp {
    Timestamp::parse(text).expect("a time")
}

pub fn id(text: &str) -> CustomerId {
    CustomerId::new(text).expect("an id")
}

/// A consent for all channels, without evidence or an expiry.
pub fn grant(purpose: &str, at: Timestamp) -> ConsentRecord {
    ConsentRecord {
        purpose: purpose.into(),
        channel: "any".into(),
        state: ConsentState::Granted,
        basis: None,
        source: None,
        text_version: None,
        at,
        expires_at: None,
        zone_shift_ms: 0,
        dating: Dating::Stated,
    }
}

pub fn map(fields: &[(&str, Value)]) -> Value {
    Value::Map(fields.iter().map(|(name, value)| ((*name).to_owned(), value.clone())).collect())
}

/// Whether `check` fails for any of 400 deterministic inputs. Verifies that a check detects an injected defect.
pub fn detects_failure<S: Strategy>(
    inputs: &S,
    check: impl Fn(S::Value) -> Result<(), TestCaseError>,
) -> bool {
    let config = Config { cases: 400, failure_persistence: None, max_shrink_iters: 0, ..Config::default() };
    let rng = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    TestRunner::new_with_rng(config, rng).run(inputs, check).is_err()
}

/// A customer under test. As in a shard, the state is decoded from a snapshot for every command.
pub struct Subject {
    pub id: CustomerId,
    pub active: PlaybookState,
    pub now: Timestamp,
    pub snapshot: Vec<u8>,
    pub logged: Vec<LoggedDecision>,
    pub left: Vec<UnitsLeft>,
    /// The cluster version of its turns; `None` follows the process.
    pub version: Option<ClusterVersion>,
    pub lookups: Option<AddressLookups>,
    events: u64,
}

impl Subject {
    pub fn new(playbook: Arc<Playbook>) -> Self {
        Subject::named("ann", playbook)
    }

    pub fn named(name: &str, playbook: Arc<Playbook>) -> Self {
        let now = at("2026-11-10T12:00:00Z");
        let active = PlaybookState::new(playbook, at("2026-01-01T00:00:00Z"));
        Subject {
            id: id(name),
            active,
            now,
            snapshot: Vec::new(),
            logged: Vec::new(),
            left: Vec::new(),
            version: None,
            lookups: None,
            events: 0,
        }
    }

    /// A customer who consented to everything by every channel.
    pub fn consenting(playbook: Arc<Playbook>) -> Self {
        let mut subject = Subject::new(playbook);
        subject.consent_all();
        subject
    }

    pub fn consent_all(&mut self) {
        for purpose in ["marketing", "profiling", "location"] {
            self.consent(purpose, "any", ConsentState::Granted);
        }
    }

    pub fn customer(&self) -> Customer {
        if self.snapshot.is_empty() {
            Customer::new(&self.id)
        } else {
            Customer::decode(&self.id, &self.snapshot).expect("a readable snapshot")
        }
    }

    pub fn turn(&self) -> Turn<'_> {
        Turn {
            before: &self.snapshot,
            units_left: &self.left,
            addresses: self.lookups.as_ref(),
            ..Turn::new(&self.active, self.now, self.version.unwrap_or_else(ClusterVersion::active))
        }
    }

    pub fn apply(&mut self, command: &Command) -> Outcome {
        let command = &self.with_logged_decision(command.clone());
        let mut customer = self.customer();
        let turn = self.turn();
        let outcome = customer.apply(command, turn);
        if outcome.effects.changed {
            self.snapshot = customer.encode();
        }
        self.logged.extend(outcome.effects.decisions.iter().cloned());
        outcome
    }

    /// Sends a message as a journey does, then dispatches the due messages as at the end of a turn.
    pub fn send(&mut self, message: &MessageToSend) -> Result<Outcome, Objection> {
        let mut customer = self.customer();
        let turn = self.turn();
        let mut sent = customer.as_sending().send_message(message, turn)?;
        customer.as_sending().send_due_messages(turn, &mut sent);
        self.snapshot = customer.encode();
        Ok(Outcome::new(Reply::Dispatched { recorded: true }, sent))
    }

    /// Adds the logged decision's offers and presentation to a response, as the node does.
    fn with_logged_decision(&self, command: Command) -> Command {
        let Command::Respond(response) = command else { return command };
        let is_referenced =
            |logged: &&LoggedDecision| Some(&logged.decision.decision_id) == response.decision_id.as_ref();
        let offers =
            |logged: &LoggedDecision| logged.decision.items.iter().map(|item| item.offer.clone()).collect();
        let found = self.logged.iter().find(is_referenced);
        let presentation = response.presentation.clone().or(found.map(Presentation::from));
        Command::Respond(Response { shown: response.shown.or(found.map(offers)), presentation, ..response })
    }

    pub fn owns(&self, product: &str) -> bool {
        self.customer().owns(product, &self.active.playbook, self.now)
    }

    pub fn wait(&mut self, ms: i64) {
        self.now = self.now.plus_ms(ms);
    }

    pub fn consent(&mut self, purpose: &str, channel: &str, state: ConsentState) {
        let record = ConsentRecord { channel: channel.into(), state, ..grant(purpose, self.now) };
        self.apply(&Command::PutConsents(vec![record]));
    }

    pub fn tag(&mut self, tag: &str, value: Value) -> Reply {
        self.apply(&Command::PatchTags(TagPatch {
            source: "test".into(),
            as_of: Some(self.now),
            set: vec![(tag.into(), value)],
            unset: vec![],
        }))
        .reply
    }

    pub fn event(&mut self, kind: &str, data: &[(&str, Value)]) -> EventOutcome {
        self.events += 1;
        let event = Event {
            id: format!("e{}", self.events).into(),
            source: "/test".into(),
            kind: kind.into(),
            at: Some(self.now),
            data: map(data),
        };
        self.record(event)
    }

    pub fn record(&mut self, event: Event) -> EventOutcome {
        match self.apply(&Command::Events(vec![event])).reply {
            Reply::Events(mut outcomes) => outcomes.remove(0),
            other => panic!("{other:?}"),
        }
    }

    pub fn decide(&mut self, channel: &str, direction: Direction) -> Decision {
        self.decide_with(request(channel, direction))
    }

    pub fn decide_with(&mut self, request: DecisionRequest) -> Decision {
        match self.apply(&Command::Decide(Box::new(request))).reply {
            Reply::Decision(decision) => (*decision).clone(),
            other => panic!("{other:?}"),
        }
    }

    pub fn top_offer(&mut self, channel: &str) -> String {
        let decision = self.decide(channel, Direction::Inbound);
        decision.items.first().map_or_else(String::new, |item| item.offer.to_string())
    }

    pub fn respond(&mut self, response: Response) -> ResponseOutcome {
        match self.apply(&Command::Respond(response)).reply {
            Reply::Response(outcome) => outcome,
            other => panic!("{other:?}"),
        }
    }

    /// Merges the other customer's state into this one, and returns the merge proof.
    pub fn absorb(&mut self, other: &Subject) -> u64 {
        let open = IdentityStep::OpenMerge { merge_id: "m1".into(), from: other.id.clone() };
        let Reply::Identity(opened) = self.step(open) else { panic!("opened") };
        let IdentityReply::Merge(merge, _) = opened else { panic!("a merge") };
        let proof = merge.link_number;
        self.step(IdentityStep::Absorb { link_number: proof, state: other.snapshot.clone().into() });
        self.step(IdentityStep::SealMerge { link_number: proof });
        proof
    }

    /// Undoes [`Self::absorb`].
    pub fn release(&mut self, proof: u64) {
        self.step(IdentityStep::Release { link_number: proof });
    }

    fn step(&mut self, step: IdentityStep) -> Reply {
        self.apply(&Command::Identity(Box::new(step))).reply
    }

    pub fn report_result(&mut self, message: &OutboundMessage, result: DispatchResult) -> Outcome {
        self.apply(&Command::Dispatched(gateway_report(message, result, self.now)))
    }

    pub fn receipt(&mut self, contact_id: &str, kind: ResponseKind) -> ResponseOutcome {
        self.respond(Response { contact_id: Some(contact_id.into()), at: Some(self.now), ..response(kind) })
    }
}

/// What a node reports after an attempt at the gateway.
pub fn gateway_report(message: &OutboundMessage, result: DispatchResult, at: Timestamp) -> DispatchReport {
    DispatchReport {
        contact_id: message.contact_id.clone(),
        attempt: message.attempt,
        result,
        at,
        returned: None,
    }
}

pub fn request(channel: &str, direction: Direction) -> DecisionRequest {
    DecisionRequest::new(channel, direction)
}

pub fn response(kind: ResponseKind) -> Response {
    Response {
        contact_id: None,
        decision_id: None,
        offer: None,
        kind,
        at: None,
        response_id: None,
        reason: None,
        by: ResponseBy::Customer,
        shown: None,
        presentation: None,
    }
}

/// Within one release a replay is byte-identical (I11), which is stricter than `replay_matches`.
pub trait ExplainExactly {
    /// [`LoggedDecision::explain`], asserting that the replay has the bytes of the logged decision.
    fn explain_exactly(
        &self,
        id: &CustomerId,
        playbook: &Playbook,
        priors: &Arc<PriorTable>,
    ) -> Result<Explanation, Unreadable>;
}

impl ExplainExactly for LoggedDecision {
    fn explain_exactly(
        &self,
        id: &CustomerId,
        playbook: &Playbook,
        priors: &Arc<PriorTable>,
    ) -> Result<Explanation, Unreadable> {
        let explanation = self.explain(id, playbook, priors)?;
        let replayed = self.replay(id, playbook, priors)?;
        let bytes = |decision: &Decision| rmp_serde::to_vec(decision).expect("plain data");
        assert!(
            bytes(&replayed) == bytes(&self.decision),
            "{replayed:?}\nwas logged as\n{:?}",
            self.decision
        );
        Ok(explanation)
    }
}

/// A multiplier for the case counts of the most expensive tests: 3 in `./tests/run --long`.
pub fn effort() -> usize {
    if std::env::var_os("RAPPORT_TEST_LONG").is_some() { 3 } else { 1 }
}
