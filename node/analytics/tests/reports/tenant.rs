//! A tenant without a node: customers, a clock, and a store with their facts.

use compiler::compile::compile;
use engine::effects::logged_decision::LoggedDecision;
use engine::inputs::Turn;
use engine::inputs::event::Event;
use engine::inputs::response::{Presentation, Response};
use engine::profile::tags::TagPatch;
use engine::sending::dispatch_report::{DispatchReport, DispatchResult};
use engine::state::Customer;
use engine::state::fact::encode;
use engine::state::measurement::results::ReportKind;
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use node_analytics::counting::{delta::Submission, merger::Merger, progress::Progress};
use node_analytics::results::kpis::{KpisBy, PeriodActivity, compute_kpis};
use node_analytics::results::overview::build_overview;
use node_analytics::results::query::build_report;
use node_analytics::results::watch;
use node_api::report::{GroupAnswer, KpiAnswer, OverviewAnswer, ResultsAnswer, ResultsQuery};
use node_runtime::consumer::Consumer;
use node_web::masks::counts::Rounding;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::customer_id::CustomerId;
use playbook::base::day::{Day, TimeZone};
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::identity::{IdentityReply, IdentityStep};
use playbook::base::origin::{Origin, RunRound};
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use playbook::{Dictionary, Timestamp, Value};
use std::sync::Arc;
use std::time::Duration;
use storage::memory::Memory;
use storage::{FactOffset, Store, StoredFacts};

/// 2026-01-01T00:00:00Z.
const BEGIN_MS: i64 = 1_767_225_600_000;

pub fn day(day: f64) -> Timestamp {
    Timestamp::from_ms(BEGIN_MS + (day * DAY_MS as f64) as i64)
}

pub fn active(playbook: &str) -> PlaybookState {
    let compiled = compile(&[("playbook.yaml".to_owned(), playbook.to_owned())], &Dictionary::default());
    let compiled = compiled
        .unwrap_or_else(|errors| panic!("{}", String::from_iter(errors.iter().map(|it| format!("{it}\n")))));
    PlaybookState::new(Arc::new(compiled.playbook), day(0.0))
}

pub fn group<'a>(report: &'a ResultsAnswer, id: &str) -> &'a GroupAnswer {
    report.groups.iter().find(|group| group.id == id).unwrap_or_else(|| panic!("no {id} in {report:#?}"))
}

/// The runs of a long test: 200, or `RAPPORT_TEST_RUNS`.
pub fn long_runs() -> u32 {
    std::env::var("RAPPORT_TEST_RUNS").map_or(200, |runs| runs.parse().expect("a whole number"))
}

pub struct Person {
    pub id: CustomerId,
    pub snapshot: Vec<u8>,
}

pub struct Tenant {
    pub active: PlaybookState,
    pub now: Timestamp,
    pub store: Arc<dyn Store>,
    /// Whether the gateway reports that it has sent a message.
    pub has_receipts: bool,
    uncounted: Vec<StoredFacts>,
    serial: i64,
    logged_us: i64,
}

impl Tenant {
    pub fn new(playbook: &str) -> Self {
        let store = Arc::new(Memory::default());
        Tenant {
            active: active(playbook),
            now: day(0.5),
            store,
            has_receipts: true,
            uncounted: Vec::new(),
            serial: 0,
            logged_us: 0,
        }
    }

    /// A new customer who consents to everything.
    pub fn person(&mut self, id: &str, age: i64) -> Person {
        let mut person = Person { id: CustomerId::new(id).expect("an id"), snapshot: Vec::new() };
        self.consent(&mut person, &["marketing", "profiling"], ConsentState::Granted);
        let set = vec![("age".into(), Value::Int(age))];
        self.apply(
            &mut person,
            &Command::PatchTags(TagPatch { source: "crm".into(), as_of: None, set, unset: vec![] }),
        );
        person
    }

    pub fn consent(&mut self, person: &mut Person, purposes: &[&str], state: ConsentState) {
        let records = purposes.iter().map(|purpose| self.record(purpose, state)).collect();
        self.apply(person, &Command::PutConsents(records));
    }

    pub fn record(&self, purpose: &str, state: ConsentState) -> ConsentRecord {
        ConsentRecord {
            purpose: purpose.into(),
            channel: "any".into(),
            state,
            basis: None,
            source: None,
            text_version: None,
            at: self.now,
            expires_at: None,
            zone_shift_ms: 0,
            dating: Dating::Stated,
        }
    }

    /// One turn, from snapshot to snapshot as in a shard, and the gateway's receipts with the messages that they release.
    pub fn apply(&mut self, person: &mut Person, command: &Command) -> Outcome {
        let mut customer = if person.snapshot.is_empty() {
            Customer::new(&person.id)
        } else {
            Customer::decode(&person.id, &person.snapshot).expect("a snapshot")
        };
        let mut outcome = customer.apply(
            command,
            Turn { before: &person.snapshot, ..Turn::new(&self.active, self.now, ClusterVersion::active()) },
        );
        assert!(!matches!(outcome.reply, Reply::Refused(_)), "{command:?}: {:?}", outcome.reply);
        if outcome.effects.changed {
            person.snapshot = customer.encode();
        }
        self.serial += 1;
        if !outcome.effects.facts.is_empty() {
            let (body, personal) = encode(&outcome.effects.facts);
            let place = FactOffset { at_us: (self.now.ms() * 1_000).max(self.logged_us + 1), log: 0 };
            self.logged_us = place.at_us;
            self.uncounted.push(StoredFacts {
                offset: place,
                customer: None,
                personal: personal.into(),
                body: body.into(),
            });
        }
        let has_receipts = self.has_receipts;
        let mut released = Vec::new();
        for message in outcome.effects.dispatches.iter().filter(|_| has_receipts) {
            let contact_id = message.contact_id.clone();
            let attempt = message.attempt;
            let report = DispatchReport {
                contact_id,
                attempt,
                result: DispatchResult::Sent,
                at: self.now,
                returned: None,
            };
            released.extend(self.apply(person, &Command::Dispatched(report)).effects.dispatches);
        }
        outcome.effects.dispatches.extend(released);
        outcome
    }

    pub fn event(&mut self, person: &mut Person, kind: &str, number: f64) -> Outcome {
        self.event_at(person, kind, Value::Number(number), self.now)
    }

    pub fn event_at(&mut self, person: &mut Person, kind: &str, x: Value, at: Timestamp) -> Outcome {
        let id = self.serial.to_string().into();
        let data = Value::Map([("x".to_owned(), x)].into());
        let event = Event { id, source: "/test".into(), kind: kind.into(), at: Some(at), data };
        self.apply(person, &Command::Events(vec![event]))
    }

    pub fn visit(&mut self, person: &mut Person, channel: &str) -> LoggedDecision {
        let request = DecisionRequest { limit: 2, ..DecisionRequest::new(channel, Direction::Inbound) };
        self.apply(person, &Command::Decide(Box::new(request))).effects.decisions.remove(0)
    }

    /// A round of the run `weekly` evaluates the customer. Returns the contact that it sends.
    pub fn run(&mut self, person: &mut Person, round: u32) -> Option<String> {
        let request = DecisionRequest {
            request_id: Some(format!("campaign:weekly:{round}:{}", person.id.as_str())),
            explicit_origin: Some(Box::new(Origin::Campaign(RunRound { run: "weekly".into(), round }))),
            delivery: Delivery::OutboxNow,
            limit: 1,
            ..DecisionRequest::new("sms", Direction::Outbound)
        };
        let outcome = self.apply(person, &Command::Decide(Box::new(request)));
        outcome.effects.dispatches.first().map(|message| message.contact_id.clone())
    }

    pub fn receipt(&mut self, person: &mut Person, contact_id: &str, kind: ResponseKind) {
        self.apply(person, &Command::Respond(Response::to_contact(contact_id, kind, self.now)));
    }

    /// Answers the top recommendation. As in a node, the log is read only if the customer does not remember the decision.
    pub fn respond(
        &mut self,
        person: &mut Person,
        logged: &LoggedDecision,
        kind: ResponseKind,
        agents_reason: Option<&str>,
    ) -> bool {
        let offers = Vec::from_iter(logged.decision.items.iter().map(|item| item.offer.clone()));
        let response = Response {
            contact_id: None,
            decision_id: Some(logged.decision.decision_id.clone()),
            offer: Some(offers[0].to_string()),
            reason: agents_reason.map(str::to_owned),
            by: agents_reason.map_or(ResponseBy::Customer, |_| ResponseBy::Agent),
            ..Response::to_contact("", kind, self.now)
        };
        let mut reply = self.apply(person, &Command::Respond(response.clone())).reply;
        if matches!(reply, Reply::DecisionNotRemembered { .. }) {
            let response =
                Response { shown: Some(offers), presentation: Some(Presentation::from(logged)), ..response };
            reply = self.apply(person, &Command::Respond(response)).reply;
        }
        matches!(reply, Reply::Response(outcome) if outcome.applied)
    }

    pub fn merge(&mut self, survivor: &mut Person, other: &Person) {
        let mut step = |step| self.apply(survivor, &Command::Identity(Box::new(step))).reply;
        let opened = step(IdentityStep::OpenMerge { merge_id: "m".into(), from: other.id.clone() });
        let Reply::Identity(IdentityReply::Merge(merge, _)) = opened else { panic!("{opened:?}") };
        step(IdentityStep::Absorb { link_number: merge.link_number, state: other.snapshot.clone().into() });
        step(IdentityStep::SealMerge { link_number: merge.link_number });
    }

    pub async fn count(&mut self) {
        if self.uncounted.is_empty() {
            return;
        }
        self.store.restore_facts(std::mem::take(&mut self.uncounted)).await.expect("a store");
        let store = &*self.store;
        let now = self.now;
        let merger = Merger::open(Arc::clone(&self.store), 1_830, &TimeZone::UTC, now).await;
        let mut merger = merger.expect("a store").expect("the only merger");
        let position = Progress::read_for_totals(store).await.expect("a store").position(0);
        let mut consumer = Consumer::for_log("test", 0, position);
        while let Some(mut delta) =
            Submission::read(store, &mut consumer, 0, &self.active.playbook, now).await.expect("facts")
        {
            delta.submit(store, now).await.expect("a store");
            merger.merge(Duration::ZERO, now).await.expect("a store");
        }
    }

    pub async fn report(&mut self, kind: ReportKind, id: &str) -> ResultsAnswer {
        self.report_for(kind, id, &ResultsQuery::default()).await
    }

    pub async fn report_for(&mut self, kind: ReportKind, id: &str, query: &ResultsQuery) -> ResultsAnswer {
        self.count().await;
        let today = Day::from_timestamp(self.now, &TimeZone::UTC);
        let report = build_report(
            &*self.store,
            (kind, id),
            query,
            Some(&self.active.playbook),
            today,
            Rounding::default(),
        )
        .await;
        report.unwrap_or_else(|problem| panic!("{problem}"))
    }

    pub async fn overview(&mut self, period: &str) -> Result<OverviewAnswer, String> {
        self.count().await;
        let today = Day::from_timestamp(self.now, &TimeZone::UTC);
        let overview = build_overview(&*self.store, Some(period), Some(&self.active), today).await;
        overview.map_err(|problem| problem.to_string())
    }

    pub async fn days(&mut self) -> PeriodActivity {
        self.count().await;
        watch::read_days(&*self.store, Day::from_timestamp(day(0.0), &TimeZone::UTC), 100, KpisBy::Offer)
            .await
            .expect("a store")
    }

    pub async fn kpis(&mut self, by: KpisBy) -> (KpiAnswer, Vec<KpiAnswer>) {
        compute_kpis(&self.days().await, by, Some(&self.active.playbook))
    }

    pub async fn reason_to_stop(&mut self) -> Option<String> {
        self.count().await;
        let playbook = &self.active.playbook;
        watch::reason_to_stop(&*self.store, &playbook.experiments[0], &self.active).await.expect("a store")
    }
}
