//! Grants and opt-outs whose responses are lost, with other calls before their retries.
//!
//! A customer who gets every retry that the router's rule allows must end up like one who got each call once.

use crate::actors::{PLAYBOOK, id};
use engine::inputs::Turn;
use engine::state::Customer;
use engine::turn::Command;
use learning::active::PlaybookState;
use playbook::Timestamp;
use playbook::base::consent::{ConsentRecord, ConsentState, Dating};
use playbook::base::version::ClusterVersion;
use std::sync::Arc;
use tests::rng::Rng;

const CALLS: i64 = 8;
const START_MS: i64 = 1_800_000_000_000;

#[test]
fn no_retry_changes_a_consent() {
    for seed in 0..1_000 {
        assert!(retries_are_harmless(seed, Command::is_idempotent), "seed {seed}");
    }
}

#[test]
fn retrying_every_grant_is_noticed() {
    assert!((0..100).any(|seed| !retries_are_harmless(seed, |_| true)));
}

fn retries_are_harmless(seed: u64, may_retry: fn(&Command) -> bool) -> bool {
    let mut rng = Rng::from_seed(seed);
    let active = PlaybookState::new(Arc::clone(&PLAYBOOK), Timestamp::from_ms(0));
    let mut once = Customer::new(&id(0));
    let mut retried = Customer::new(&id(0));
    let mut unanswered = Vec::new();

    (0..CALLS).all(|second| {
        let turn = Turn::new(&active, Timestamp::from_ms(START_MS + second * 1_000), ClusterVersion::LATEST);
        let command = draw_call(&mut rng, turn.now);
        once.apply(&command, turn);
        retried.apply(&command, turn);
        unanswered.extend(may_retry(&command).then_some(command));

        let now = turn.now.plus_ms(500);
        for command in unanswered.iter().filter(|_| rng.percent(30)) {
            retried.apply(command, Turn { now, ..turn });
        }
        let permits = |customer: &Customer| customer.consents.permits("marketing", "sms", &**PLAYBOOK, now);
        permits(&retried) == permits(&once)
    })
}

fn draw_call(rng: &mut Rng, now: Timestamp) -> Command {
    let state = [ConsentState::Granted, ConsentState::Denied, ConsentState::Withdrawn][rng.below(3) as usize];
    let at = match rng.percent(50) {
        true => now,
        false if state.is_opt_out() => engine::profile::undated::marker(rng.below(u64::MAX)),
        false => ConsentRecord::undated(),
    };

    Command::PutConsents(vec![ConsentRecord {
        purpose: "marketing".into(),
        channel: if rng.percent(70) { "any" } else { "sms" }.into(),
        state,
        basis: None,
        source: Some(if rng.percent(70) { "app" } else { "crm" }.into()),
        text_version: None,
        at,
        expires_at: None,
        zone_shift_ms: 0,
        dating: Dating::Stated,
    }])
}
