//! Sign-ins: they merge no known customer and lose no id, whatever comes in between.

use crate::fixture::id;
use crate::identities::{CrashPoint, World, outcome_name};
use actors::serving::call::CallResponse;
use actors::serving::error::TurnError;
use actors::serving::identity::{EntryRequest, EntryRouter, call, erase, sign_in};
use engine::state::ANONYMOUS_IDS_MAX;
use engine::turn::Command;
use playbook::base::identity::{IdKind, IdentityStep};
use std::sync::Arc;

async fn visit(world: &World, browser: &str) {
    let named = Command::Identity(Box::new(IdentityStep::RecordIdKind(IdKind::Anonymous)));
    call(world, &id(browser), Arc::new(named)).await.expect("named");
}

async fn signs_in(entries: &impl EntryRouter<Error = TurnError>, browser: &str) -> Result<String, TurnError> {
    outcome_name(sign_in(entries, &id("ann"), &id(browser), browser.into()).await)
}

/// Another system writes to the visitor just before it is frozen.
struct Overtaken<'a>(&'a World);

impl EntryRouter for Overtaken<'_> {
    type Error = TurnError;

    async fn run_turn(&self, ask: EntryRequest) -> Result<CallResponse, TurnError> {
        if matches!(&*ask.command, Command::Identity(step) if matches!(**step, IdentityStep::Freeze(_))) {
            self.0.record(ask.customer.as_str()).await?;
        }
        self.0.run_turn(ask).await
    }
}

#[actix::test]
async fn a_visitor_who_becomes_known_during_a_sign_in_is_not_merged() {
    let world = World::new();
    visit(&world, "bob").await;
    assert_eq!(signs_in(&Overtaken(&world), "bob").await.expect("asked"), "alias_is_customer");
    assert_eq!((world.count("bob").await, world.count("ann").await), (1, 0));
    assert_eq!(world.view("ann").await.links, []);
}

#[actix::test]
async fn sign_ins_that_are_cut_short_leave_no_id_behind() {
    let world = World::new();
    let mut browsers = Vec::new();
    let deaths =
        (0..16).flat_map(|turn| [CrashPoint::Before, CrashPoint::After].map(|dies| Some((turn, dies))));
    let deaths = deaths.flat_map(|death| [death, death, None]);
    for death in std::iter::repeat_n(None, ANONYMOUS_IDS_MAX).chain(deaths) {
        let browser = format!("browser-{}", browsers.len());
        if browsers.len() % 2 == 0 {
            visit(&world, &browser).await;
        }
        world.crash_in(death);
        let _ = signs_in(&world, &browser).await;
        world.crash_in(None);
        assert_eq!(signs_in(&world, &browser).await.expect("asked"), "done", "{death:?}");
        assert_eq!(world.view(&browser).await.customer, id("ann"), "{death:?}");
        browsers.push(browser);
    }
    assert_eq!(world.view("ann").await.links.len(), ANONYMOUS_IDS_MAX);
    erase(&world, &id("ann")).await.expect("asked").expect("erased");
    for browser in browsers {
        assert!(world.entry(&browser).await.is_none(), "{browser}");
    }
}
