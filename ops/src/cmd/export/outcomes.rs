//! `rapport export outcomes`: exports a training set for external models.
//!
//! The fact log is read twice: first for responses and outcomes, which take a few bytes of memory each, and then for the decisions. The
//! node therefore keeps no state between pages.

use super::facts::fetch_page;
use crate::client::{Client, raw_items};
use crate::clock;
use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::output::{format_count, print_raw, print_status};
use clap::Args;
use node_analytics::learner::offer_events::{ImpressionFact, OfferEvent};
use node_api::fact::FactAnswer;
use node_api::impression::{ShowingAnswer, ShowingsPage, ShowingsQuery};
use playbook::{Name, Timestamp};
use serde::Deserialize;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::Write;
use std::path::PathBuf;

/// `rapport export outcomes`.
#[derive(Debug, Args)]
pub struct ExportOutcomesArgs {
    /// Only decisions after this `position` (offset) [default: the oldest retained fact]
    #[arg(long, value_name = "POSITION")]
    after: Option<String>,
    /// Output file, replaced when the export is complete [default: stdout]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Add the decisions that withheld an offer from a control group, to train an uplift model
    #[arg(long)]
    with_control: bool,
    #[command(flatten)]
    call: CallArgs,
}

/// The responses and outcomes that followed decisions. Keys start with a hash of the customer and the offer or outcome id.
#[derive(Default)]
struct Reactions {
    /// When each offer reached a customer, and whether it was accepted.
    offers: BTreeSet<(u64, Timestamp, bool)>,
    /// The count, amount and worth of the outcomes at each time.
    outcomes: BTreeMap<(u64, Timestamp), (u64, f64, f64)>,
}

pub fn run(args: &ExportOutcomesArgs) -> Result<(), Failure> {
    let client = args.call.client().with_reconnects()?;
    let Some(path) = &args.out else {
        return export(&client, args, |lines| Ok(print_raw(lines)));
    };
    let temp_path = path.with_added_extension("part");
    let write_failure = |error| file_failure("write", path, &error);
    let mut file = File::create(&temp_path).map_err(write_failure)?;
    export(&client, args, |lines| file.write_all(lines).map(|()| true).map_err(write_failure))?;
    file.sync_data().and_then(|()| std::fs::rename(&temp_path, path)).map_err(write_failure)
}

/// `write` returns `false` once the reader has closed the output.
fn export(
    client: &Client,
    args: &ExportOutcomesArgs,
    mut write: impl FnMut(&[u8]) -> Result<bool, Failure>,
) -> Result<(), Failure> {
    let now = clock::now();
    let mut position = args.after.clone();
    let reactions = Reactions::read(client, position.clone(), now)?;
    let mut count = 0;
    let mut pending_count = 0;
    loop {
        let query =
            ShowingsQuery { after: position.clone(), with_control: args.with_control.then_some(true) };
        let page = client.query::<ShowingsPage>("/v1/learning/showings", &query)?;
        let (matured, pending): (Vec<_>, Vec<_>) = page
            .showings
            .iter()
            .zip(raw_items!(page.showings))
            .partition(|(impression, _)| impression.ripe_at.0 <= now);
        let line = |(impression, raw)| reactions.line(impression, raw, &page.outcome_windows_ms, now);
        let lines: Vec<String> = matured.into_iter().filter_map(line).collect();
        (count, pending_count) = (count + lines.len() as u64, pending_count + pending.len() as u64);
        let next = page.position.clone();
        if !write(lines.concat().as_bytes())? || is_end(position.as_deref(), next.as_deref(), now) {
            print_status(&format_args!(
                "{} outcomes; {} more are still in their response window",
                format_count(count),
                format_count(pending_count)
            ));
            return Ok(());
        }
        position = next;
    }
}

impl Reactions {
    fn read(client: &Client, mut position: Option<String>, now: Timestamp) -> Result<Reactions, Failure> {
        let mut reactions = Reactions::default();
        loop {
            let page = fetch_page(client, position.as_deref(), Some("contact,response,outcome"))?;
            for fact in serde_json::Deserializer::from_slice(&page.lines).into_iter::<FactAnswer>() {
                let fact = fact.map_err(|error| Failure::Failed(format!("a fact can't be read: {error}")))?;
                reactions.add(fact);
            }
            if is_end(position.as_deref(), page.position.as_deref(), now) {
                return Ok(reactions);
            }
            position = page.position;
        }
    }

    fn add(&mut self, fact: FactAnswer) {
        let Some(customer) = &fact.subject else { return };
        let data = Value::Object(fact.data);
        if let Some(outcome) = data["outcome"].as_str() {
            let (count, amount, worth) =
                self.outcomes.entry((key(customer, outcome), fact.time.0)).or_default();
            match data["correction"].as_str() {
                None => *count += 1,
                Some("withdrawn") => *count = count.saturating_sub(1),
                Some(_) => {}
            }
            *amount += data["amount"].as_f64().unwrap_or(0.0);
            *worth += data["worth"].as_f64().unwrap_or(0.0);
        } else if let Some(OfferEvent::Presented { offer, is_accepted }) =
            ImpressionFact::deserialize(&data).ok().and_then(ImpressionFact::into_presented)
        {
            // Use the time of receipt: a channel's clock may date an acceptance before its decision.
            let received_at = time_of_position(&fact.position);
            self.offers.extend(received_at.map(|at| (key(customer, &offer), at, is_accepted)));
        }
    }

    /// An impression with its results; `None` for a message that was never sent. An outcome whose window is still open is null.
    fn line(
        &self,
        impression: &ShowingAnswer,
        mut line: Value,
        windows_ms: &BTreeMap<Name, i64>,
        now: Timestamp,
    ) -> Option<String> {
        let offer_key = key(&impression.customer, &impression.offer);
        let at = impression.at.0;
        let in_window = self.offers.range((offer_key, at, false)..=(offer_key, impression.ripe_at.0, true));
        let accepted = in_window.map(|(.., is_accepted)| *is_accepted).max();
        line["accepted"] =
            accepted.or((impression.control || impression.direction == "inbound").then_some(false))?.into();
        let outcome = |(id, window_ms): (&Name, &i64)| {
            let key = key(&impression.customer, id);
            let window_end = at.plus_ms(*window_ms);
            let in_window = self.outcomes.range((key, at)..=(key, window_end));
            let (count, amount, worth) = in_window.fold((0, 0.0, 0.0), |sum, (_, totals)| {
                (sum.0 + totals.0, sum.1 + totals.1, sum.2 + totals.2)
            });
            (
                id.to_string(),
                (window_end <= now).then(|| json!({"count": count, "amount": amount, "worth": worth})),
            )
        };
        line["outcomes"] = windows_ms.iter().map(outcome).collect();
        Some(format!("{line}\n"))
    }
}

/// Stops at the time when the export started, because a busy node's log keeps growing.
fn is_end(previous: Option<&str>, next: Option<&str>, started_at: Timestamp) -> bool {
    next == previous || next.and_then(time_of_position).is_none_or(|at| at > started_at)
}

fn time_of_position(text: &str) -> Option<Timestamp> {
    Some(node_api::fact::FactPosition::parse(text).ok()?.at())
}

fn key(customer: &str, offer: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((customer, offer))
}
