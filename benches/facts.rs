//! The cost of writing a turn's facts (the outbound event log).
//!
//! Size: 400 customers with the consents of the sample playbook, 32 served concurrently. The turns are an inbound decision, a
//! click on its offer, and a consent change. Each covers everything but HTTP: open, apply, encode, and save in an embedded store
//! in the target directory. Baseline, in alternating rounds: the same turns without facts. Budget: 15 % more CPU. `--only with`
//! and `--only without` run `--turns N` on one side, for instruction counters; `--test` runs a few turns and checks no budget.

#[path = "facts/sample.rs"]
mod sample;

use actors::serving::shard::decision_rows;
use benches::cpu_seconds;
use engine::command::outcome::{Outcome, Turn};
use engine::command::respond::Response;
use engine::command::{Command, Reply};
use engine::customer::Customer;
use engine::customer::fact;
use engine::customer::snapshot::Snapshot;
use engine::customer::trace::row_with_steps;
use futures_util::future::join_all;
use learning::active::Active;
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::response::ResponseKind;
use playbook::{Name, Timestamp};
use sample::playbook;
use std::process::ExitCode;
use std::sync::Arc;
use storage::{
    ContactRow, CustomerKey, CustomerStore, Embedded, EmbeddedOptions, FactRow, Fence, OwnerCheck, Save,
    StoredCustomer,
};
use tempfile::TempDir;
use tokio::runtime::Runtime;

const CUSTOMERS: usize = 400;
const AT_ONCE: usize = 32;
const ROUNDS: usize = 15;
const RATIO_MAX: f64 = 1.15;

fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().collect();
    let quick = arguments.iter().any(|argument| argument == "--test");
    let after =
        |flag: &str| arguments.iter().position(|one| one == flag).and_then(|ix| arguments.get(ix + 1));
    let active = Active::new(playbook(), start());
    if let Some(side) = after("--only") {
        let turns = after("--turns").map_or(CUSTOMERS, |count| count.parse().expect("a count"));
        Side::new(&active, side == "with").round(&active, turns);
        return ExitCode::SUCCESS;
    }
    let (rounds, turns) = if quick { (1, AT_ONCE) } else { (ROUNDS, 8 * CUSTOMERS) };
    let mut sides = [true, false].map(|with_facts| Side::new(&active, with_facts));
    let mut ratios: Vec<f64> = (0..rounds)
        .map(|round| {
            let mut cpu = [0.0; 2];
            for side in [round % 2, (round + 1) % 2] {
                cpu[side] = sides[side].round(&active, turns);
            }
            cpu[0] / cpu[1].max(f64::EPSILON)
        })
        .collect();
    ratios.sort_by(f64::total_cmp);
    let median = ratios[ratios.len() / 2];
    println!(
        "CPU of turns with their facts beside the same without: {median:.3} (of {} rounds)",
        ratios.len()
    );
    if median <= RATIO_MAX || quick { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn start() -> Timestamp {
    Timestamp::parse("2026-11-10T12:00:00Z").expect("a time")
}

/// A customer as its shard keeps it between two turns.
struct Served {
    id: CustomerId,
    snapshot: Snapshot,
    stored: Option<StoredCustomer>,
    /// The offer it was shown last, and by which decision.
    shown: Option<(String, Name)>,
    turns: usize,
}

/// Customers in a store of their own, whose facts are written or not.
struct Side {
    with_facts: bool,
    customers: Vec<Served>,
    store: Embedded,
    runtime: Runtime,
    /// Gone with the store.
    _dir: TempDir,
}

impl Side {
    fn new(active: &Active, with_facts: bool) -> Side {
        let target = concat!(env!("CARGO_MANIFEST_DIR"), "/../target");
        std::fs::create_dir_all(target).expect("the target directory");
        let dir = tempfile::tempdir_in(target).expect("a directory on disk");
        let store = Embedded::open(dir.path(), EmbeddedOptions::default()).expect("an empty directory");
        let customers = (0..CUSTOMERS)
            .map(|number| {
                let id = CustomerId::new(&format!("c{number}")).expect("an id");
                let snapshot = Customer::new(&id).snapshot();
                Served { id, snapshot, stored: None, shown: None, turns: 0 }
            })
            .collect();
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
        let mut side = Side { with_facts, customers, store, runtime, _dir: dir };
        // The first turn of each gives the consents that the others need.
        side.round(active, CUSTOMERS);
        side
    }

    /// So many turns, and the CPU seconds they took.
    fn round(&mut self, active: &Active, turns: usize) -> f64 {
        let began = cpu_seconds();
        for first in (0..turns).step_by(AT_ONCE) {
            let from = first % self.customers.len();
            let to = (from + AT_ONCE).min(self.customers.len());
            let saves: Vec<Save> =
                self.customers[from..to].iter_mut().map(|one| one.turn(active, self.with_facts)).collect();
            let saved = join_all(saves.into_iter().map(|save| self.store.save(save)));
            for saved in self.runtime.block_on(saved) {
                saved.expect("saved");
            }
        }
        cpu_seconds() - began
    }
}

impl Served {
    fn turn(&mut self, active: &Active, with_facts: bool) -> Save {
        let now = start().plus_ms(self.turns as i64 * 60_000);
        let command = self.next_command(now);
        let mut customer = self.snapshot.open(&self.id);
        let before = self.snapshot.bytes();
        let mut outcome = customer.apply(&command, Turn { active, now, before, left: &[], addresses: None });
        outcome.frames = customer.log_decisions(&outcome.decisions);
        assert!(outcome.changed && !outcome.facts.is_empty(), "{command:?}: {:?}", outcome.reply);
        if let Reply::Decision(decision) = &outcome.reply {
            self.shown =
                decision.items.first().map(|item| (decision.decision_id.clone(), item.offer.clone()));
        }
        self.snapshot = customer.snapshot();
        self.turns += 1;
        let stored = StoredCustomer {
            fence: Fence(1),
            revision: self.turns as u64,
            snapshot: Arc::clone(self.snapshot.bytes()),
        };
        let before = self.stored.replace(stored.clone());
        Save {
            customer: CustomerKey { hash: self.id.hash64(), id: self.id.to_arc() },
            fence: stored.fence,
            revision: stored.revision,
            snapshot: stored.snapshot,
            before,
            contacts: contact_rows(&outcome),
            decisions: decision_rows(&outcome),
            plans: Vec::new(),
            facts: with_facts.then(|| fact_row(&outcome, now)),
        }
    }

    /// Consents first, then a decision and a click on it in turn, and now and then another consent.
    fn next_command(&mut self, now: Timestamp) -> Command {
        if self.turns.is_multiple_of(8) {
            let purposes = ["marketing", "profiling"].into_iter();
            return Command::PutConsents(purposes.map(|purpose| granted(purpose, now)).collect());
        }
        match self.shown.take() {
            Some((decision_id, offer)) => Command::Respond(Response {
                contact_id: None,
                decision_id: Some(decision_id),
                offer: Some(offer.to_string()),
                shown: Some(vec![offer]),
                ..Response::to_contact("", ResponseKind::Clicked, now)
            }),
            None => Command::Decide(Box::new(DecisionRequest::plain("app", Direction::Inbound))),
        }
    }
}

fn granted(purpose: &str, at: Timestamp) -> ConsentRecord {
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
    }
}

fn contact_rows(outcome: &Outcome) -> Vec<ContactRow> {
    let row = |contact: &engine::customer::contact_history::Contact| ContactRow {
        contact_id: contact.id.clone(),
        at_ms: contact.reserved_at.ms(),
        body: row_with_steps(contact, &[]).into(),
    };
    outcome.contacts.iter().map(row).collect()
}

fn fact_row(outcome: &Outcome, now: Timestamp) -> FactRow {
    let (body, personal) = fact::encode(&outcome.facts);
    FactRow { at_ms: now.ms(), body: body.into(), personal: personal.into(), owner: OwnerCheck::always() }
}
