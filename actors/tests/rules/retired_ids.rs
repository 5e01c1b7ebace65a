//! A number gets a new owner: nothing of the former one goes along, and the former one keeps everything.

use crate::delivery::{to_deliver, with_channels};
use crate::fixture::{Subject, at, id};
use crate::identities::{World, outcome_name};
use actors::serving::error::TurnError;
use actors::serving::identity::{add_alias, merge, retire_alias};
use engine::turn::outcome::Outcome;
use engine::turn::{Command, Reply};
use playbook::base::decision_request::DecisionRequest;
use playbook::base::identity::{AliasRoute, IdentityReply, IdentityStep};
use playbook::base::timestamp::{DAY_MS, Timestamp};
use playbook::base::value::Value;

const NUMBER: &str = "msisdn:1";

impl World {
    async fn retire(&self, customer: &str, alias: &str) -> Result<String, TurnError> {
        outcome_name(retire_alias(self, &id(customer), &id(alias), Timestamp::MAX).await)
    }
}

#[actix::test]
async fn the_next_call_by_a_retired_number_is_a_new_customers() {
    let world = World::new();
    world.record("ann").await.expect("heard");
    add_alias(&world, &id("ann"), &id(NUMBER), None).await.expect("asked").expect("added");
    assert_eq!(world.record(NUMBER).await, Ok(id("ann")));
    assert_eq!(world.retire(NUMBER, NUMBER).await, Ok("done".into()), "the number may name its customer");
    assert_eq!(world.record(NUMBER).await, Ok(id(NUMBER)));
    assert_eq!((world.count(NUMBER).await, world.count("ann").await), (1, 2));
    assert!(world.view("ann").await.links.is_empty());
    assert_eq!(world.retire("ann", NUMBER).await, Ok("done".into()), "again, there is nothing to do");
    assert_eq!(world.count(NUMBER).await, 1, "and the next owner keeps what is his");
}

#[actix::test]
async fn a_number_that_was_a_customer_of_its_own_before_a_merge_is_retired_as_well() {
    let world = World::new();
    world.record("ann").await.expect("heard");
    world.record(NUMBER).await.expect("heard");
    merge(&world, &id("ann"), &id(NUMBER), "m".into()).await.expect("asked").expect("merged");
    assert_eq!(world.retire("ann", NUMBER).await, Ok("done".into()));
    assert_eq!((world.record(NUMBER).await, world.count(NUMBER).await), (Ok(id(NUMBER)), 1));
    assert_eq!(world.count("ann").await, 2, "what both did stays with her");
    assert!(world.view("ann").await.links.is_empty());
}

#[actix::test]
async fn retiring_an_inseparable_number_is_rejected() {
    let world = World::new();
    world.record("ann").await.expect("heard");
    world.record(NUMBER).await.expect("heard");
    assert_eq!(world.retire(NUMBER, NUMBER).await, Ok("alias_is_the_customer".into()));
    assert_eq!(world.retire("nobody", "nobody").await, Ok("done".into()), "nothing is known of it");
    add_alias(&world, &id(NUMBER), &id("mail:a"), None).await.expect("asked").expect("added");
    merge(&world, &id("ann"), &id(NUMBER), "m".into()).await.expect("asked").expect("merged");
    assert_eq!(world.retire("ann", NUMBER).await, Ok("alias_leads_on".into()));
    assert_eq!(world.record("mail:a").await, Ok(id("ann")), "nothing was changed");
}

/// A customer with a number, and messages on their way.
fn ann() -> Subject {
    let mut ann = Subject::consenting(with_channels(&[]));
    ann.tag("age", Value::Int(34));
    let alias = || id(NUMBER);
    let noted = step(&mut ann, IdentityStep::RecordAlias { alias: alias(), line: Some("mobile".into()) });
    let Reply::Identity(IdentityReply::Recorded(pointer)) = noted.reply else { panic!("{noted:?}") };
    step(
        &mut ann,
        IdentityStep::ConfirmAlias(AliasRoute { alias: alias(), link_number: pointer.link_number }),
    );
    ann
}

fn step(subject: &mut Subject, step: IdentityStep) -> Outcome {
    subject.apply(&Command::Identity(Box::new(step)))
}

fn retire(subject: &mut Subject, reassigned_at: Timestamp) -> Outcome {
    step(subject, IdentityStep::RetireAlias { alias: id(NUMBER), reassigned_at: Some(reassigned_at) })
}

#[test]
fn messages_that_could_reach_the_next_owner_are_cancelled_and_give_their_slots_back() {
    let check = |line: Option<&str>, is_cancelled: bool| {
        let mut ann = ann();
        ann.now = at("2026-11-10T22:00:00Z");
        let decision_request = DecisionRequest { line: line.map(Into::into), ..to_deliver("sms") };
        ann.apply(&Command::Decide(Box::new(decision_request.clone())));
        ann.now = at("2026-11-11T08:00:00Z");
        let held_by_caller = DecisionRequest { delivery: Default::default(), ..decision_request };
        let contact = ann.decide_with(held_by_caller).items[0].contact_id.clone().expect("reserved");
        let now = ann.now;
        retire(&mut ann, now);
        let customer = ann.customer();
        assert_eq!(customer.outbox.deferred().count() == 0, is_cancelled, "{line:?}");
        assert_eq!(customer.contacts.get(&contact).expect("kept").holds_slot(), !is_cancelled, "{line:?}");
        let given_up = customer.outbox.unsent().iter().filter(|unsent| &*unsent.code == "id_retired").count();
        assert_eq!(given_up, usize::from(is_cancelled), "{line:?}");
    };
    check(Some("mobile"), true);
    check(None, true);
    check(Some("fixed"), false);
}

#[test]
fn late_retirement_does_not_take_the_number_from_its_next_owner() {
    let mut ann = ann();
    let before = ann.now.plus_ms(-DAY_MS);
    let late = retire(&mut ann, before);
    assert_eq!((late.reply, late.effects.changed), (Reply::Identity(IdentityReply::NotFound), false));
}
