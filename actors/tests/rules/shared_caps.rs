//! Caps of an address, an account or a household: counted over all customers who share it, on whatever shard they are.

use crate::fixture::{Subject, grant, id, map, playbook_of, request};
use crate::{answers, fixture};
use actors::serving::call::{CallPriority, CustomerCall};
use actors::serving::creation::Creation;
use actors::serving::options::RegionOptions;
use actors::serving::region::Region;
use cluster::{Epoch, Handle, Lease, NodeId, Placement, ShardCount};
use engine::inputs::event::Event;
use engine::inputs::response::Response;
use engine::profile::tags::TagPatch;
use engine::turn::{Command, Reply};
use learning::active::{ActivePlaybook, PlaybookState};
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::base::value::Value;
use playbook::{Playbook, Timestamp};
use std::sync::Arc;
use std::time::Duration;
use storage::memory::Memory;
use tokio::time::Instant;

const TAG: (&str, &str) = ("tags:\n", "tags:\n  - {id: home, type: string}\n");
const JOURNEY: (&str, &str) = (
    "journeys:\n",
    "journeys:\n  - {id: hello, entry: {on: usage}, \
     steps: [{id: s1, message: {channel: sms, purpose: marketing, content: {text: hi}}, then: end}]}\n",
);

/// Two marketing contacts for each home.
fn playbook(window: &str) -> Arc<Playbook> {
    let cap = format!(
        "caps:\n  - {{id: home2, match: \"c.purpose == 'marketing'\", subject: {{tag: t.home}}, limit: 2, window: {{{window}}}}}"
    );
    answers::playbook_with(&[TAG, JOURNEY, ("caps:", &cap), ("limit: 4", "limit: 99")])
}

fn units(home: Option<&str>, window: &str) -> Vec<String> {
    let mut ann = Subject::consenting(playbook(window));
    if let Some(home) = home {
        ann.tag("home", Value::Text(home.into()));
    }
    let mut decision_request = request("sms", Direction::Outbound);
    decision_request.purpose = Some("marketing".into());
    let outcome = ann.apply(&Command::Decide(Box::new(decision_request)));
    outcome.effects.units.taken.iter().map(|taking| taking.unit.name().to_string()).collect()
}

#[test]
fn customers_at_one_address_share_units_in_any_spelling() {
    let month = "calendar: month";
    let of = |home: &str| units(Some(home), month);
    assert_eq!(of("Main Street 7").len(), 1);
    assert_eq!(of("Main Street 7"), of(" main street  7"));
    assert_ne!(of("Main Street 7"), of("Main Street 8"));
    assert!(!of("Main Street 7")[0].to_lowercase().contains("main"), "the store learns no address");
    assert_eq!(units(None, month), [""; 0], "who has no home shares none");
    assert_eq!(units(Some("Main Street 7"), "rolling: 7d").len(), 2, "each week lies in one of them");
}

#[test]
fn a_wrong_subject_is_refused_with_the_fix() {
    let check = |subject: &str, window: &str, expected: &str| {
        let cap = format!(
            "caps:\n  - {{id: home2, match: \"true\", subject: {subject}, limit: 2, window: {{{window}}}}}"
        );
        let text = fixture::PLAYBOOK.replace("caps:", &cap).replace(TAG.0, TAG.1);
        let files = [("p.yaml".to_owned(), text)];
        let dictionary = playbook::Dictionary::default();
        let found = compiler::compile::compile(&files, &dictionary).expect_err("refused");
        assert!(
            found.iter().any(|diagnostic| diagnostic.to_string().contains(expected)),
            "{expected}: {found:?}"
        );
    };
    check("{tag: t.hom}", "calendar: month", "did you mean home?");
    check("{tags: t.home}", "calendar: month", "did you mean tag?");
    check("{tag: t.home}", "rolling: 1h", "give a day or more");
    check("household", "calendar: month", "household is not known");
}

struct Town {
    region: Region,
}

impl Town {
    fn new(playbook: Arc<Playbook>) -> Town {
        let node = NodeId::new("n1").expect("a name");
        let placement =
            Placement::single_owner(&node, Epoch(1), ShardCount::new(16).expect("a power of two"));
        let ownership = Handle::new(node, placement, Lease::until(u64::MAX, 0));
        let now = Timestamp::parse("2026-11-10T12:00:00Z").expect("a time");
        let active = ActivePlaybook::new(PlaybookState::new(playbook, now));
        let store = Arc::new(Memory::new());
        let region = Region::start(RegionOptions::default(), store, active, Arc::new(move || now), ownership);
        Town { region }
    }

    async fn call(&self, customer: usize, command: Command) -> Reply {
        let deadline = Instant::now() + Duration::from_secs(20);
        let customer = id(&format!("customer {customer}"));
        let command = Arc::new(command);
        let urgency = CallPriority::Interactive;
        let call = CustomerCall {
            customer,
            command,
            via: None,
            traceparent: None,
            creation: Creation::Allowed,
            deadline,
            priority: urgency,
        };
        self.region.call(call).await.expect("answered").reply
    }

    async fn move_in(&self, customer: usize, home: &str) {
        let consent = grant("marketing", Timestamp::from_ms(0));
        self.call(customer, Command::PutConsents(vec![consent])).await;
        let set = vec![("home".into(), Value::Text(home.into()))];
        let patch = TagPatch { source: "test".into(), as_of: None, set, unset: vec![] };
        self.call(customer, Command::PatchTags(patch)).await;
    }

    /// Whether the customer got an offer.
    async fn offers(&self, customer: usize) -> bool {
        self.contact(customer).await.is_some()
    }

    async fn contact(&self, customer: usize) -> Option<String> {
        let decision_request =
            DecisionRequest { purpose: Some("marketing".into()), ..request("sms", Direction::Outbound) };
        match self.call(customer, Command::Decide(Box::new(decision_request))).await {
            Reply::Decision(decision) => decision.items.first()?.contact_id.clone(),
            other => panic!("{other:?}"),
        }
    }

    /// Whether the customer got the message of the journey.
    async fn greets(&self, customer: usize) -> bool {
        let event = Event {
            id: "e1".into(),
            source: "/test".into(),
            kind: "usage".into(),
            at: None,
            data: map(&[("mb", Value::Int(1))]),
        };
        self.call(customer, Command::Events(vec![event])).await;
        match self.call(customer, Command::View).await {
            Reply::View(view) => view.contacts.iter().any(|contact| &*contact.offer == "hello"),
            other => panic!("{other:?}"),
        }
    }
}

#[actix::test]
async fn a_home_is_never_contacted_more_often_than_its_cap_allows() {
    let town = Town::new(playbook("calendar: month"));
    for customer in 0..12 {
        town.move_in(customer, ["Main Street 7", "Main Street 8"][customer % 2]).await;
    }
    let mut contacts = [0; 2];
    for customer in 0..12 {
        let got = if customer % 3 == 0 { town.greets(customer).await } else { town.offers(customer).await };
        contacts[customer % 2] += usize::from(got);
    }
    assert_eq!(contacts, [2, 2]);
}

#[test]
fn a_cap_shared_by_a_tag_reads_back_from_its_canonical_form() {
    let text = fixture::PLAYBOOK.replace(TAG.0, TAG.1).replace("subject: customer", "subject: {tag: home}");
    let files = [("p.yaml".to_owned(), text.clone())];
    let dictionary = playbook::Dictionary::default();
    let compiled = compiler::compile::compile(&files, &dictionary).expect("sound");
    let read = compiler::compile::from_canonical(&compiled.canonical, &dictionary).expect("sound");
    assert_eq!(read.caps[0].subject, playbook_of(&text).caps[0].subject);
}

#[actix::test]
async fn a_whole_home_is_offered_what_only_one_member_can_accept() {
    for window in ["", ", window: {calendar: month}", ", window: {rolling: 30d}"] {
        let cap = format!(
            "caps:\n  - {{id: one, match: \"true\", subject: {{tag: t.home}}, limit: 1, counts: accepted{window}}}"
        );
        let town = Town::new(answers::playbook_with(&[TAG, JOURNEY, ("caps:", &cap)]));
        let mut contacts = Vec::new();
        for (customer, home) in ["7", "7", "8"].into_iter().enumerate() {
            town.move_in(customer, home).await;
            assert!(town.greets(customer).await, "a message takes no unit");
            contacts.push(town.contact(customer).await.expect("an offer takes no unit"));
        }
        for (customer, code) in [(0, None), (0, Some("repeated")), (1, Some("out_of_stock")), (2, None)] {
            let contact_id = Some(contacts[customer].clone());
            let accept = Response { contact_id, ..fixture::response(ResponseKind::Accepted) };
            let reply = town.call(customer, Command::Respond(accept)).await;
            assert!(matches!(&reply, Reply::Response(outcome) if outcome.code == code), "{window} {reply:?}");
        }
        town.move_in(3, "7").await;
        town.move_in(4, "9").await;
        assert_eq!((town.offers(3).await, town.offers(4).await), (false, true), "{window}");
    }
}
