//! Real turns on a real server, whose writes arrive late, in every order.
//!
//! Calls A and B and a retry of A each leave their write in doubt. The retry's write is a rewrite if A's has arrived. A second retry
//! is acknowledged. Each write arrives at any point after its call, and the shard may change its owner before any call but the first.

use super::keyspace;
use crate::harness::cql_proxy::{CqlProxy, HeldRequest};
use ::scylla::client::session_builder::SessionBuilder;
use actors::serving::call::{CallPriority, CallResponse, CustomerCall};
use actors::serving::creation::Creation;
use actors::serving::error::TurnError;
use actors::serving::history;
use actors::serving::options::RegionOptions;
use actors::serving::region::Region;
use cluster::{Epoch, Handle, Lease, NodeId, Placement, ShardCount};
use compiler::compile::compile;
use engine::inputs::response::Response;
use engine::state::policy::contact_history::Contact;
use engine::state::sending::trace::read_row_with_steps;
use engine::state::{Customer, fact};
use engine::turn::{Command, Reply};
use futures_util::future::{LocalBoxFuture, join_all};
use learning::active::{ActivePlaybook, PlaybookState};
use node_web::customer_rows::{first_page, storage_key};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::{Dictionary, Timestamp};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use std::time::Duration;
use storage::shared_log::LogCluster;
use storage::{CustomerStore, DecisionLog, FactLog, Scylla, ScyllaOptions, StoredCustomer, StoredFacts};
use tokio::time::Instant;

const PLAYBOOK: &str = r#"
tenant: {zone: UTC, currency: EUR}
tags: [{id: unused, type: int}]
offers:
  - id: notice
    kind: service
    purpose: service
    value: {clv: "10"}
    content: {sms: {text: "Hello"}, push: {text: "Hello"}}
quiet_hours: []
"#;
const TIMEOUT: Duration = Duration::from_secs(60);
const CONCURRENT_CASES: usize = 16;
/// A, B, and two retries of A. The writes of all but the last are held back.
const CALL_COUNT: usize = 4;

/// Calls and their writes, by number.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Step {
    Call(usize),
    Arrive(usize),
}

#[derive(Clone, Copy, Debug)]
enum Calls {
    /// Each adds rows of its own.
    Decisions,
    /// Both change the same contact's row.
    Receipts,
    /// A creates the customer, and B is a timer, which finalises the customer or its absence.
    Creation,
}

#[derive(Debug)]
struct Case {
    customer: CustomerId,
    calls: Calls,
    steps: Vec<Step>,
    /// The first call that the successor serves. With [`CALL_COUNT`], there is no handover.
    handover_at: usize,
}

struct Owner {
    store: Arc<Scylla>,
    region: Region,
}

struct Rig {
    server: String,
    proxy: CqlProxy,
    /// The ids of the prepared statements that write a snapshot or a delta.
    state_statements: Vec<Vec<u8>>,
    /// The first owner and its successor.
    owners: [Owner; 2],
    cases: Vec<Case>,
}

#[actix::test]
async fn no_order_of_late_writes_changes_what_was_acknowledged() {
    tests::needs!("cql");
    let rig = Rig::start().await;
    assert_eq!(rig.cases.len(), 3 * 4 * 48);

    let mut acknowledged = Vec::new();
    for cases in rig.cases.chunks(CONCURRENT_CASES) {
        acknowledged.extend(join_all(cases.iter().map(|case| rig.play(case))).await);
    }

    let facts = rig.published_facts().await;
    for (case, acknowledged) in rig.cases.iter().zip(&acknowledged) {
        rig.check(case, acknowledged, &facts[case.customer.as_str()]).await;
    }
    let revisions = BTreeSet::from_iter(acknowledged.iter().map(|stored| stored.revision));
    assert_eq!(
        revisions,
        BTreeSet::from([1, 2, 3]),
        "B is committed in some orders, and superseded in others"
    );
}

fn all_cases() -> Vec<Case> {
    let mut orders = vec![Vec::from_iter((0..CALL_COUNT).map(Step::Call))];
    for write in 0..CALL_COUNT - 1 {
        for order in std::mem::take(&mut orders) {
            let sent_at = order.iter().position(|step| *step == Step::Call(write)).unwrap();
            for at in sent_at + 1..=order.len() {
                orders.push([&order[..at], &[Step::Arrive(write)], &order[at..]].concat());
            }
        }
    }

    let mut cases = Vec::new();
    for calls in [Calls::Decisions, Calls::Receipts, Calls::Creation] {
        for handover_at in 1..=CALL_COUNT {
            for steps in &orders {
                let customer = CustomerId::new(&format!("customer-{:04}", cases.len())).unwrap();
                cases.push(Case { customer, calls, steps: steps.clone(), handover_at });
            }
        }
    }
    cases
}

fn decide(channel: &str, request_id: &str) -> Command {
    let request_id = Some(request_id.to_owned());
    Command::Decide(Box::new(DecisionRequest {
        request_id,
        ..DecisionRequest::new(channel, Direction::Outbound)
    }))
}

fn receipt(contact_id: &str, kind: ResponseKind) -> Command {
    let response_id = Some(kind.as_str().to_owned());
    Command::Respond(Response {
        at: None,
        response_id,
        ..Response::to_contact(contact_id, kind, Timestamp::from_ms(0))
    })
}

impl Owner {
    async fn start(options: &ScyllaOptions, epoch: u64, now_ms: &Arc<AtomicI64>) -> Owner {
        let name = format!("n{epoch}");
        let store = Arc::new(Scylla::connect(options.clone()).await.unwrap());
        store.shared_log().unwrap().set_node(&name);

        let now_ms = Arc::clone(now_ms);
        let clock = Arc::new(move || Timestamp::from_ms(now_ms.fetch_add(1, Ordering::Relaxed)));
        let compiled = compile(&[("playbook.yaml".to_owned(), PLAYBOOK.to_owned())], &Dictionary::default());
        let active = ActivePlaybook::new(PlaybookState::new(Arc::new(compiled.unwrap().playbook), clock()));

        let node = NodeId::new(&name).unwrap();
        let placement = Placement::single_owner(&node, Epoch(epoch), ShardCount::new(4).unwrap());
        let ownership = Handle::new(node, placement, Lease::never_expiring());
        let region = Region::start(RegionOptions::default(), store.clone(), active, clock, ownership);
        Owner { store, region }
    }

    async fn call(&self, customer: &CustomerId, command: &Command) -> Result<CallResponse, TurnError> {
        let call = CustomerCall {
            customer: customer.clone(),
            via: None,
            traceparent: None,
            creation: Creation::Allowed,
            command: Arc::new(command.clone()),
            deadline: Instant::now() + TIMEOUT,
            priority: CallPriority::Interactive,
        };
        self.region.call(call).await
    }
}

impl Rig {
    async fn start() -> Rig {
        let (server, keyspace) = keyspace();
        let session =
            SessionBuilder::new().known_node(&server).fetch_schema_metadata(false).build().await.unwrap();
        let mut state_statements = Vec::new();
        for column in ["state", "c2", "c3"] {
            let text = format!("UPDATE {keyspace}.customers USING TIMESTAMP ? SET {column} = ? WHERE id = ?");
            state_statements.push(session.prepare(text).await.unwrap().get_id().to_vec());
        }

        let proxy = CqlProxy::start(&server);
        let timeout_ms = TIMEOUT.as_millis() as u64;
        let options = ScyllaOptions {
            hosts: vec![proxy.address.clone()],
            keyspace,
            request_timeout_ms: timeout_ms,
            connect_timeout_ms: timeout_ms,
            keepalive_ms: timeout_ms,
            ..ScyllaOptions::default()
        };
        let now_ms = Arc::new(AtomicI64::new(Timestamp::parse("2026-11-10T12:00:00Z").unwrap().ms()));
        let owners = [Owner::start(&options, 1, &now_ms).await, Owner::start(&options, 2, &now_ms).await];
        Rig { server, proxy, state_statements, owners, cases: all_cases() }
    }

    fn owner(&self, case: &Case, call: usize) -> &Owner {
        &self.owners[usize::from(call >= case.handover_at)]
    }

    /// Returns the commands A and B, and creates the customer if they need one.
    async fn prepare(&self, case: &Case) -> (Command, Command) {
        let create = async || {
            let response = self.owners[0].call(&case.customer, &decide("sms", "first")).await.unwrap();
            let Reply::Decision(decision) = response.reply else { panic!("{response:?}") };
            decision.items[0].contact_id.clone().unwrap()
        };

        match case.calls {
            Calls::Decisions => {
                create().await;
                (decide("sms", "a"), decide("push", "b"))
            }
            Calls::Receipts => {
                let contact_id = create().await;
                (receipt(&contact_id, ResponseKind::Delivered), receipt(&contact_id, ResponseKind::Seen))
            }
            Calls::Creation => (decide("sms", "a"), Command::Timer(Timestamp::from_ms(0))),
        }
    }

    /// Returns the state that was stored at the first acknowledgement.
    async fn play(&self, case: &Case) -> StoredCustomer {
        let (a, b) = self.prepare(case).await;

        let mut held: BTreeMap<usize, HeldRequest> = BTreeMap::new();
        let mut acknowledged = None;
        for step in &case.steps {
            match *step {
                Step::Call(number) => {
                    let hold =
                        (number + 1 < CALL_COUNT).then(|| self.proxy.hold_next(self.writes_state_of(case)));
                    let owner = self.owner(case, number);
                    let result = owner.call(&case.customer, if number == 1 { &b } else { &a }).await;

                    if let Some(request) = hold.and_then(|hold| hold.try_recv().ok()) {
                        assert!(result.is_err(), "{case:?}: {result:?}");
                        held.insert(number, request);
                    } else if acknowledged.is_none() {
                        result.unwrap_or_else(|error| panic!("{case:?}: {error}"));
                        acknowledged = owner.store.load(&storage_key(&case.customer)).await.unwrap();
                    }
                }
                Step::Arrive(number) => {
                    held.remove(&number).into_iter().for_each(|request| request.deliver(&self.server));
                }
            }
        }
        acknowledged.unwrap()
    }

    fn writes_state_of(&self, case: &Case) -> impl Fn(&[u8]) -> bool + use<> {
        let customer = case.customer.as_str().as_bytes().to_vec();
        let statements = self.state_statements.clone();
        move |frame| {
            let contains = |bytes: &Vec<u8>| frame.windows(bytes.len()).any(|window| window == bytes);
            contains(&customer) && statements.iter().any(contains)
        }
    }

    /// Settles the turns in doubt, and reads the whole fact log.
    async fn published_facts(&self) -> BTreeMap<String, Vec<StoredFacts>> {
        for owner in &self.owners {
            let log = owner.store.shared_log().unwrap();
            log.resolve_local_in_doubt(self).await.unwrap();
            log.release().await.unwrap();
        }

        let mut facts: BTreeMap<String, Vec<StoredFacts>> = BTreeMap::new();
        let mut after = None;
        loop {
            let page = self.owners[1].store.facts(after, 500).await.unwrap();
            if page.turns.is_empty() {
                return facts;
            }
            after = Some(page.next);
            for turn in page.turns {
                facts.entry(turn.customer.as_deref().unwrap().to_owned()).or_default().push(turn);
            }
        }
    }

    async fn check(&self, case: &Case, acknowledged: &StoredCustomer, turns: &[StoredFacts]) {
        let store = &*self.owners[1].store;
        let id = &case.customer;
        let key = storage_key(id);
        assert!(store.load(&key).await.unwrap().as_ref() == Some(acknowledged), "the state of {case:?}");

        let customer = Customer::decode(id, &acknowledged.snapshot).unwrap();
        let contacts = Vec::from_iter(customer.contacts.iter().rev().cloned());
        let has_a = match case.calls {
            Calls::Decisions => contacts.iter().filter(|contact| &*contact.channel == "sms").count() == 2,
            Calls::Receipts => contacts[0].has_received(ResponseKind::Delivered),
            Calls::Creation => contacts.len() == 1,
        };
        assert!(has_a, "{case:?}: {contacts:?}");

        let rows = history::contacts(store, id, id, &first_page()).await.unwrap();
        let in_rows = Vec::from_iter(rows.iter().map(|row| read_row_with_steps(&row.body).unwrap().0));
        assert_eq!(in_rows, contacts, "the contacts of {case:?}");

        let decision_ids = Vec::from_iter(contacts.iter().map(|contact| contact.decision_id.clone()));
        let rows = store.decisions(&key, first_page()).await.unwrap();
        assert_eq!(
            Vec::from_iter(rows.into_iter().map(|row| row.decision_id)),
            decision_ids,
            "the decisions of {case:?}"
        );
        for decision_id in &decision_ids {
            let row = store.decision(&key, decision_id).await.unwrap();
            assert!(row.is_some_and(|row| row.is_available()), "{decision_id} of {case:?}");
        }

        check_facts(case, turns, acknowledged.revision, &contacts);
    }
}

/// There is one entry per committed turn, and together they report the stored decisions and receipts.
fn check_facts(case: &Case, turns: &[StoredFacts], revision: u64, contacts: &[Contact]) {
    let mut revisions = Vec::from_iter(turns.iter().map(|turn| fact::revision(&turn.personal).unwrap()));
    revisions.sort_unstable();
    assert_eq!(revisions, Vec::from_iter(1..=revision), "the facts of {case:?}");

    let mut reported = BTreeSet::new();
    for fact in turns.iter().flat_map(|turn| fact::decode::<Value>(&turn.body, &turn.personal).unwrap()) {
        let fields =
            [&fact.personal.unwrap_or_default()["decision_id"], &fact.body["state"]].map(Value::clone);
        reported.extend(fields.iter().filter_map(|field| Some(field.as_str()?.to_owned())));
    }
    reported.remove("reserved");

    let mut stored = BTreeSet::new();
    for contact in contacts {
        stored.insert(contact.decision_id.clone());
        let receipts = [ResponseKind::Delivered, ResponseKind::Seen]
            .into_iter()
            .filter(|kind| contact.has_received(*kind));
        stored.extend(receipts.map(|kind| kind.as_str().to_owned()));
    }
    assert_eq!(reported, stored, "the facts of {case:?}");
}

/// Only the settling of a node's own turns is used.
impl LogCluster for Rig {
    fn node(&self) -> &str {
        unreachable!()
    }

    fn is_serving(&self, _: &str) -> bool {
        unreachable!()
    }

    fn owner(&self, _: &str) -> String {
        unreachable!()
    }

    fn finalize_state<'a>(&'a self, customer: &'a str) -> LocalBoxFuture<'a, bool> {
        let case = self.cases.iter().find(|case| case.customer.as_str() == customer).unwrap();
        let timer = Command::Timer(Timestamp::from_ms(0));
        Box::pin(async move { self.owner(case, CALL_COUNT - 1).call(&case.customer, &timer).await.is_ok() })
    }
}
