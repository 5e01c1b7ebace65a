//! Merging and unmerging lose no protective state, even with crashes between steps.

use crate::fixture::{id, request, response};
use crate::identities::{CrashPoint, World, outcome_name};
use actors::serving::error::TurnError;
use actors::serving::identity::{add_alias, call, erase, merge, unmerge};
use engine::inputs::event::EventOutcome;
use engine::inputs::response::Response;
use engine::profile::tags::TagPatch;
use engine::turn::view::CustomerView;
use engine::turn::{Command, Reply};
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::Direction;
use playbook::base::response::{ResponseBy, ResponseKind};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Value;
use proptest::prelude::*;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

impl World {
    async fn merge(&self, into: &str, from: &str, merge_id: &str) -> Result<String, TurnError> {
        outcome_name(merge(self, &id(into), &id(from), merge_id.into()).await)
    }

    async fn unmerge(&self, into: &str, merge_id: &str) -> Result<String, TurnError> {
        outcome_name(unmerge(self, &id(into), merge_id.into()).await)
    }

    async fn send_command(&self, customer: &str, command: Command) -> Result<(CustomerId, Reply), TurnError> {
        let answer = call(self, &id(customer), Arc::new(command)).await?;
        Ok((answer.customer, answer.reply))
    }

    async fn consent(&self, customer: &str, purpose: &str, state: ConsentState, at_ms: i64) {
        self.put_consent(customer, purpose, state, at_ms).await.expect("noted");
    }

    /// The record says by which id it was given. It differs from earlier ones, so that it is not folded as a repeat.
    async fn put_consent(
        &self,
        customer: &str,
        purpose: &str,
        state: ConsentState,
        at_ms: i64,
    ) -> Result<String, TurnError> {
        let record = ConsentRecord {
            purpose: purpose.into(),
            channel: "any".into(),
            state,
            basis: None,
            source: Some(customer.to_owned()),
            text_version: Some(at_ms.to_string()),
            at: Timestamp::from_ms(at_ms),
            expires_at: None,
            zone_shift_ms: 0,
            dating: Dating::Stated,
        };
        self.send_command(customer, Command::PutConsents(vec![record])).await.map(|_| "noted".to_owned())
    }

    async fn consenting(&self, customer: &str) {
        for purpose in ["marketing", "profiling"] {
            self.consent(customer, purpose, ConsentState::Granted, 1).await;
        }
    }

    /// The contact of an outbound decision; `None` when the caps allow none.
    async fn contact(&self, customer: &str) -> Result<Option<String>, TurnError> {
        let mut asked = request("sms", Direction::Outbound);
        asked.purpose = Some("marketing".into());
        match self.send_command(customer, Command::Decide(Box::new(asked))).await?.1 {
            Reply::Decision(decision) => Ok(decision.items.first().and_then(|item| item.contact_id.clone())),
            other => panic!("{other:?}"),
        }
    }

    async fn refuse(&self, customer: &str, offer: &str) -> Result<(), TurnError> {
        let refusal = Response {
            decision_id: Some("d".into()),
            offer: Some(offer.into()),
            shown: Some(vec![offer.into()]),
            ..response(ResponseKind::Rejected)
        };
        match self.send_command(customer, Command::Respond(refusal)).await?.1 {
            Reply::Response(_) => Ok(()),
            other => panic!("{other:?}"),
        }
    }

    async fn tag(&self, customer: &str, tag: &str, value: i64, as_of_ms: i64) {
        let patch = TagPatch {
            source: "test".into(),
            as_of: Some(Timestamp::parse("2026-11-01T00:00:00Z").expect("a time").plus_ms(as_of_ms)),
            set: vec![(tag.into(), Value::Int(value))],
            unset: vec![],
        };
        self.send_command(customer, Command::PatchTags(patch)).await.expect("set");
    }

    async fn value(&self, customer: &str, tag: &str) -> Option<Value> {
        let view = self.view(customer).await;
        view.tags.iter().find(|known| &*known.id == tag).map(|known| known.value.clone())
    }

    /// By which ids the consents were given that the customer's messages rest on.
    async fn grants(&self, customer: &str) -> BTreeSet<String> {
        let view = self.view(customer).await;
        let granted = view.consent_history.iter().filter(|record| record.state == ConsentState::Granted);
        granted.filter_map(|record| record.source.clone()).collect()
    }

    /// What protects a customer: refusals, contacts, denials of consent.
    async fn protection(&self, customer: &str) -> BTreeSet<String> {
        let view = self.view(customer).await;
        let refusals = view.refusals.iter().map(|refusal| format!("refusal {}", refusal.id));
        let contacts = view.contacts.iter().map(|contact| format!("contact {}", contact.contact_id));
        let consents = view
            .consent_history
            .iter()
            .filter(|record| record.state != ConsentState::Granted)
            .map(|record| format!("consent {} {:?} {}", record.purpose, record.state, record.at));
        refusals.chain(contacts).chain(consents).collect()
    }
}

#[actix::test]
async fn two_merged_customers_are_one_under_both_ids() {
    let world = World::new();
    for name in ["ann", "bob"] {
        world.consenting(name).await;
    }
    world.refuse("bob", "data-xl").await.expect("refused");
    world.record_again("bob", 900).await.expect("heard");
    add_alias(&world, &id("bob"), &id("msisdn:1"), None).await.expect("added").expect("not refused");
    let ours = world.protection("ann").await;
    let theirs = world.protection("bob").await;
    assert_eq!(world.merge("ann", "bob", "m1").await, Ok("done".into()));
    for name in ["ann", "bob", "msisdn:1"] {
        assert_eq!(world.view(name).await.customer, id("ann"), "{name}");
        assert!(world.protection(name).await.is_superset(&(&ours | &theirs)), "{name}");
        let again = world.record_again(name, 900).await.expect("heard");
        assert_eq!(again, (id("ann"), EventOutcome::Duplicate), "{name}: one event has one effect");
    }
    assert_eq!(world.merge("ann", "bob", "m1").await, Ok("done".into()), "repeated");
    for (into, from, merge_id, expected) in [
        ("ann", "bob", "m2", "same_customer"),
        ("ann", "nobody", "m3", "unknown_customer"),
        ("nobody", "ann", "m4", "unknown_customer"),
    ] {
        assert_eq!(world.merge(into, from, merge_id).await.as_deref(), Ok(expected), "{into} {from}");
    }
    assert_eq!(world.view("ann").await.customer, id("ann"), "what was refused left nobody waiting");
}

#[actix::test]
async fn a_cap_counts_the_contacts_of_both() {
    let world = World::new();
    for (name, contacts) in [("ann", 3), ("bob", 2)] {
        world.consenting(name).await;
        for _ in 0..contacts {
            assert!(world.contact(name).await.expect("decided").is_some(), "{name}");
        }
    }
    world.merge("ann", "bob", "m1").await.expect("merged");
    assert_eq!(world.view("bob").await.contacts.len(), 5);
    for name in ["ann", "bob"] {
        assert_eq!(world.contact(name).await, Ok(None), "{name}: four a month");
    }
    world.unmerge("ann", "m1").await.expect("undone");
    for name in ["ann", "bob"] {
        assert_eq!(world.view(name).await.customer, id(name));
        assert_eq!(world.contact(name).await, Ok(None), "{name}: what was counted stays counted");
    }
}

#[actix::test]
async fn merge_keeps_agent_feedback_of_both() {
    let world = World::new();
    for (name, offer) in [("ann", "data-xl"), ("bob", "phone")] {
        let agent_response = Response {
            decision_id: Some("d".into()),
            offer: Some(offer.into()),
            shown: Some(vec![offer.into()]),
            by: ResponseBy::Agent,
            ..response(ResponseKind::Rejected)
        };
        world.send_command(name, Command::Respond(agent_response)).await.expect("heard");
    }
    world.merge("ann", "bob", "m1").await.expect("merged");
    let feedback_in = |view: &CustomerView| -> BTreeSet<String> {
        view.feedback.iter().map(|word| word.offer.to_string()).collect()
    };
    let both = BTreeSet::from(["data-xl".to_owned(), "phone".to_owned()]);
    assert_eq!(feedback_in(&*world.view("bob").await), both);
    world.unmerge("ann", "m1").await.expect("undone");
    for name in ["ann", "bob"] {
        assert_eq!(feedback_in(&*world.view(name).await), both, "{name}");
    }
}

#[actix::test]
async fn latest_consent_of_both_histories_wins() {
    for (ann_at, bob_at, permitted) in [(10, 20, false), (20, 10, true), (10, 10, false)] {
        let world = World::new();
        world.consent("ann", "profiling", ConsentState::Granted, 1).await;
        world.consent("ann", "marketing", ConsentState::Granted, ann_at).await;
        world.consent("bob", "marketing", ConsentState::Withdrawn, bob_at).await;
        for (into, from) in [("ann", "bob"), ("bob", "ann")] {
            assert_eq!(world.merge(into, from, into).await, Ok("done".into()));
            let contact = world.contact("ann").await.expect("decided");
            assert_eq!(contact.is_some(), permitted, "granted {ann_at}, withdrawn {bob_at}, into {into}");
            world.unmerge(into, into).await.expect("undone");
        }
    }
}

#[actix::test]
async fn unmerge_returns_a_consent_to_its_grantor() {
    for (into, from) in [("ann", "bob"), ("bob", "ann")] {
        let world = World::new();
        add_alias(&world, &id("bob"), &id("msisdn:1"), None).await.expect("added").expect("not refused");
        for name in ["ann", "bob"] {
            world.consent(name, "profiling", ConsentState::Granted, 1).await;
        }
        world.consent("bob", "marketing", ConsentState::Granted, 1).await;
        world.merge(into, from, "m1").await.expect("merged");
        assert!(world.contact("ann").await.expect("decided").is_some(), "one customer, who consented");
        world.consent("msisdn:1", "telesales", ConsentState::Granted, 2).await;
        world.consent("ann", "location", ConsentState::Granted, 2).await;
        world.unmerge(into, "m1").await.expect("undone");
        assert_eq!(world.contact("ann").await, Ok(None), "into {into}: on somebody else's consent");
        assert!(world.contact("bob").await.expect("decided").is_some(), "into {into}");
        assert_eq!(world.grants("ann").await, BTreeSet::from(["ann".into()]), "into {into}");
        assert_eq!(
            world.grants("bob").await,
            BTreeSet::from(["bob".into(), "msisdn:1".into()]),
            "into {into}"
        );
    }
}

#[actix::test]
async fn withdrawal_applies_to_both_after_unmerge() {
    let world = World::new();
    for name in ["ann", "bob"] {
        world.consenting(name).await;
    }
    world.merge("ann", "bob", "m1").await.expect("merged");
    world.consent("ann", "marketing", ConsentState::Withdrawn, 2).await;
    world.unmerge("ann", "m1").await.expect("undone");
    for name in ["ann", "bob"] {
        assert_eq!(world.contact(name).await, Ok(None), "{name}");
    }
}

#[actix::test]
async fn tags_are_the_newest_of_both_and_go_back_to_the_id_that_they_were_set_under() {
    let world = World::new();
    world.tag("ann", "age", 30, 1).await;
    world.tag("ann", "nps", 5, 9).await;
    world.tag("bob", "age", 40, 2).await;
    world.tag("bob", "nps", 7, 8).await;
    world.tag("bob", "open_complaints", 1, 1).await;
    world.tag("bob", "largest_mb", 100, 1).await;
    let check = async |name: &str, expected: [Option<i64>; 4]| {
        for (tag, expected) in ["age", "nps", "open_complaints", "largest_mb"].into_iter().zip(expected) {
            let value = match world.value(name, tag).await {
                Some(Value::Number(number)) => Some(number as i64),
                Some(Value::Int(int)) => Some(int),
                _ => None,
            };
            assert_eq!(value, expected, "{tag} of {name}");
        }
    };
    world.merge("ann", "bob", "m1").await.expect("merged");
    check("bob", [Some(40), Some(5), Some(1), Some(100)]).await;
    world.tag("bob", "open_complaints", 0, 3).await;
    assert_eq!(world.unmerge("bob", "m1").await, Ok("done".into()), "named by either id");
    check("ann", [Some(30), Some(5), None, None]).await;
    check("bob", [Some(40), Some(7), Some(0), Some(100)]).await;
    assert_eq!(world.unmerge("ann", "m1").await, Ok("done".into()), "repeated");
    assert_eq!(world.merge("ann", "bob", "m1").await, Ok("merge_undone".into()));
    assert_eq!(world.unmerge("ann", "m9").await, Ok("unknown_merge".into()));
}

#[actix::test]
async fn nested_merges_are_undone_outermost_first() {
    let world = World::new();
    for (name, tag) in [("ann", "age"), ("bob", "nps"), ("cid", "open_complaints")] {
        world.tag(name, tag, 1, 1).await;
        add_alias(&world, &id(name), &id(&format!("msisdn:{name}")), None)
            .await
            .expect("added")
            .expect("fine");
    }
    world.merge("bob", "cid", "m1").await.expect("merged");
    world.merge("ann", "msisdn:bob", "m2").await.expect("merged");
    for name in ["cid", "msisdn:cid", "bob", "msisdn:bob", "msisdn:ann"] {
        assert_eq!(world.view(name).await.customer, id("ann"), "{name}");
    }
    assert_eq!(world.view("ann").await.links.len(), 5);
    assert_eq!(world.unmerge("ann", "m1").await, Ok("unknown_merge".into()));
    world.unmerge("ann", "m2").await.expect("undone");
    for (name, owner) in [("cid", "bob"), ("msisdn:cid", "bob"), ("msisdn:bob", "bob"), ("msisdn:ann", "ann")]
    {
        assert_eq!(world.view(name).await.customer, id(owner), "{name}");
    }
    world.unmerge("bob", "m1").await.expect("undone");
    for name in ["ann", "bob", "cid"] {
        assert_eq!(world.view(&format!("msisdn:{name}")).await.customer, id(name));
        assert_eq!(world.view(name).await.links.len(), 1);
    }
}

#[actix::test]
async fn erasure_includes_merged_customers() {
    for named in ["ann", "bob", "cid", "x"] {
        let world = World::new();
        for name in ["ann", "bob", "cid"] {
            world.consenting(name).await;
            world.contact(name).await.expect("decided");
        }
        add_alias(&world, &id("cid"), &id("x"), None).await.expect("added").expect("fine");
        world.merge("bob", "cid", "m1").await.expect("merged");
        world.merge("ann", "bob", "m2").await.expect("merged");
        let answer = erase(&world, &id(named)).await.expect("erased").expect("not refused");
        assert!(matches!(answer.reply, Reply::Erased(receipt) if receipt.removed == [4, 3, 3, 0]), "{named}");
        for name in ["ann", "bob", "cid", "x"] {
            assert_eq!(world.entry(name).await, None, "{name}");
        }
    }
}

/// A change of who is who, or something that protects.
#[derive(Clone, Debug)]
enum Op {
    Receive(usize),
    Refuse(usize, usize),
    Contact(usize),
    Consent(usize, ConsentState),
    Alias(usize, usize),
    Merge(usize, usize, usize),
    Unmerge(usize, usize),
}

const NAMES: [&str; 5] = ["ann", "bob", "cid", "x", "y"];
const OFFERS: [&str; 2] = ["data-xl", "data-s"];

fn histories() -> impl Strategy<Value = Vec<(Op, Option<(u32, CrashPoint)>)>> {
    let name = 0..NAMES.len();
    let merge_id = 0..4usize;
    let op = prop_oneof![
        2 => name.clone().prop_map(Op::Receive),
        2 => (name.clone(), 0..OFFERS.len()).prop_map(|(name, offer)| Op::Refuse(name, offer)),
        2 => name.clone().prop_map(Op::Contact),
        2 => (0..3usize, prop_oneof![3 => Just(ConsentState::Granted), 1 => Just(ConsentState::Withdrawn)])
            .prop_map(|(name, state)| Op::Consent(name, state)),
        1 => (name.clone(), 3..NAMES.len()).prop_map(|(name, alias)| Op::Alias(name, alias)),
        5 => (name.clone(), name.clone(), merge_id.clone()).prop_map(|(into, from, m)| Op::Merge(into, from, m)),
        3 => (name, merge_id).prop_map(|(into, m)| Op::Unmerge(into, m)),
    ];
    let dies = prop_oneof![Just(CrashPoint::Before), Just(CrashPoint::After)];
    prop::collection::vec((op, prop::option::of((0..8u32, dies))), 1..20)
}

/// What every name has been promised so far.
#[derive(Default)]
struct Promised {
    protection: BTreeMap<usize, BTreeSet<String>>,
    events: BTreeMap<usize, BTreeSet<u64>>,
}

impl Promised {
    /// Names that are one customer have been promised the same, and its consents were given by one of them.
    async fn check(&mut self, world: &World) {
        let mut owners: BTreeMap<CustomerId, Vec<usize>> = BTreeMap::new();
        for (ix, name) in NAMES.iter().enumerate() {
            owners.entry(world.view(name).await.customer).or_default().push(ix);
        }
        for names in owners.values() {
            let protection: BTreeSet<String> =
                names.iter().flat_map(|ix| self.protection.entry(*ix).or_default().clone()).collect();
            let events: BTreeSet<u64> =
                names.iter().flat_map(|ix| self.events.entry(*ix).or_default().clone()).collect();
            for ix in names {
                let there = world.protection(NAMES[*ix]).await;
                let missing: Vec<_> = protection.difference(&there).collect();
                assert!(missing.is_empty(), "{} lost {missing:?}", NAMES[*ix]);
                self.protection.insert(*ix, there);
                self.events.insert(*ix, events.clone());
            }
            let grants = world.grants(NAMES[names[0]]).await;
            let own = names.iter().map(|ix| NAMES[*ix].to_owned()).collect();
            let of_others: Vec<_> = grants.difference(&own).collect();
            assert!(of_others.is_empty(), "{own:?} has consents of {of_others:?}");
        }
    }
}

/// Follows a history; a caller that died asks again only every other time.
async fn run_history(history: Vec<(Op, Option<(u32, CrashPoint)>)>) {
    let world = World::new();
    let mut promised = Promised::default();
    for name in &NAMES[..3] {
        world.consenting(name).await;
    }
    for (turn, (op, death)) in history.into_iter().enumerate() {
        let event = 1_000 + turn as u64;
        for attempt in 0..2 {
            world.crash_in(death.filter(|_| attempt == 0));
            let done = match &op {
                Op::Receive(name) => {
                    world.record_again(NAMES[*name], event).await.map(|_| "heard".to_owned())
                }
                Op::Refuse(name, offer) => {
                    world.refuse(NAMES[*name], OFFERS[*offer]).await.map(|()| "refused".into())
                }
                Op::Contact(name) => world.contact(NAMES[*name]).await.map(|contact| format!("{contact:?}")),
                Op::Consent(name, state) => {
                    world.put_consent(NAMES[*name], "marketing", *state, 2 + turn as i64).await
                }
                Op::Alias(name, alias) => {
                    outcome_name(add_alias(&world, &id(NAMES[*name]), &id(NAMES[*alias]), None).await)
                }
                Op::Merge(into, from, m) => world.merge(NAMES[*into], NAMES[*from], &format!("m{m}")).await,
                Op::Unmerge(into, m) => world.unmerge(NAMES[*into], &format!("m{m}")).await,
            };
            world.crash_in(None);
            match (&op, done.as_deref()) {
                (Op::Receive(name), Ok(_)) => {
                    promised.events.entry(*name).or_default().insert(event);
                }
                (Op::Refuse(name, offer), Ok(_)) => {
                    promised
                        .protection
                        .entry(*name)
                        .or_default()
                        .insert(format!("refusal {}", OFFERS[*offer]));
                }
                _ => {}
            }
            promised.check(&world).await;
            if done.is_ok() || turn % 2 == 0 {
                break;
            }
        }
    }
    for (ix, events) in &promised.events {
        for event in events {
            let (_, outcome) = world.record_again(NAMES[*ix], *event).await.expect("heard");
            assert_eq!(outcome, EventOutcome::Duplicate, "event {event} again by {}", NAMES[*ix]);
        }
    }
}

/// The check above sees a merge that forgets.
#[actix::test]
async fn check_detects_a_lost_refusal() {
    let world = World::new();
    let mut promised = Promised::default();
    world.refuse("ann", "data-s").await.expect("refused");
    promised.check(&world).await;
    erase(&world, &id("ann")).await.expect("erased").expect("fine");
    assert!(!world.protection("ann").await.is_superset(&promised.protection[&0]));
}

mod slow {
    use super::*;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

        #[test]
        fn merge_and_unmerge_keep_protections_across_crashes_between_steps(history in histories()) {
            actix::System::new().block_on(run_history(history));
        }
    }
}
