//! `rapport export outcomes`: the training set for models of one's own.
//!
//! The log of facts is read twice: for what came of offers, of which a few bytes each are kept, and then for the decisions. So a node keeps
//! nothing between two pages.

use super::facts::page;
use crate::client::{Client, raw_items};
use crate::clock;
use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::output::{format_count, print_raw, say};
use actors::Timestamp;
use clap::Args;
use node_analytics::learner::news::{OfferNews, ShowingFact};
use node_api::fact::FactAnswer;
use node_api::showing::{ShowingAnswer, ShowingsPage, ShowingsQuery};
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs::File;
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::io::Write;
use std::path::PathBuf;

/// `rapport export outcomes`.
#[derive(Debug, Args)]
pub struct ExportOutcomesArgs {
    /// Only decisions behind this position of a fact. From the first that is kept when left out
    #[arg(long, value_name = "POSITION")]
    after: Option<String>,
    /// File that is replaced when all lines are there; they are printed when left out
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    #[command(flatten)]
    call: CallArgs,
}

/// When offers reached customers, by the hash of both, and whether they said yes.
struct Reactions(BTreeSet<(u64, Timestamp, bool)>);

/// Exports.
pub fn run(args: &ExportOutcomesArgs) -> Result<(), Failure> {
    let client = args.call.open().0.surviving_restarts()?;
    let Some(path) = &args.out else {
        return export(&client, args.after.clone(), |lines| Ok(print_raw(lines)));
    };
    let (begun, trouble) = (path.with_added_extension("part"), |error| file_failure("write", path, &error));
    let mut file = File::create(&begun).map_err(trouble)?;
    export(&client, args.after.clone(), |lines| file.write_all(lines).map(|()| true).map_err(trouble))?;
    file.sync_data().and_then(|()| std::fs::rename(&begun, path)).map_err(trouble)
}

/// `write` says whether anybody reads on.
fn export(
    client: &Client,
    mut position: Option<String>,
    mut write: impl FnMut(&[u8]) -> Result<bool, Failure>,
) -> Result<(), Failure> {
    let now = clock::now();
    let reactions = Reactions::read(client, position.clone(), now)?;
    let (mut count, mut unripe) = (0, 0);
    loop {
        let page = client
            .query::<ShowingsPage>("/v1/learning/showings", &ShowingsQuery { after: position.clone() })?;
        let (ripe, others): (Vec<_>, Vec<_>) =
            page.showings.iter().zip(raw_items!(page.showings)).partition(|(one, _)| one.ripe_at.0 <= now);
        let lines: Vec<String> = ripe.into_iter().filter_map(|(one, raw)| reactions.line(one, raw)).collect();
        (count, unripe) = (count + lines.len() as u64, unripe + others.len() as u64);
        let next = page.position.clone();
        if !write(lines.concat().as_bytes())? || is_end(position.as_deref(), next.as_deref(), now) {
            say(&format_args!(
                "{} outcomes; {} more can still be answered",
                format_count(count),
                format_count(unripe)
            ));
            return Ok(());
        }
        position = next;
    }
}

impl Reactions {
    fn read(client: &Client, mut position: Option<String>, now: Timestamp) -> Result<Reactions, Failure> {
        let mut found = BTreeSet::new();
        loop {
            let page = page(client, position.as_deref(), Some("contact,response"))?;
            for fact in serde_json::Deserializer::from_slice(&page.lines).into_iter::<FactAnswer>() {
                let fact = fact.map_err(|error| Failure::Failed(format!("a fact can't be read: {error}")))?;
                let news =
                    ShowingFact::deserialize(&Value::Object(fact.data)).ok().and_then(ShowingFact::reached);
                if let (Some(customer), Some(OfferNews::Reached { offer, is_yes })) = (&fact.subject, news) {
                    // When the node heard it: a channel's own clock may put a yes before its decision.
                    let heard_at = time_of_position(&fact.position);
                    found.extend(heard_at.map(|at| (key(customer, &offer), at, is_yes)));
                }
            }
            if is_end(position.as_deref(), page.position.as_deref(), now) {
                return Ok(Reactions(found));
            }
            position = page.position;
        }
    }

    /// A showing with its result; `None`: it was to be sent, and never was.
    fn line(&self, showing: &ShowingAnswer, mut line: Value) -> Option<String> {
        let key = key(&showing.customer, &showing.offer);
        let in_time = self.0.range((key, showing.at.0, false)..=(key, showing.ripe_at.0, true));
        let heard = in_time.map(|(.., is_yes)| *is_yes).max();
        line["accepted"] = heard.or((showing.direction == "inbound").then_some(false))?.into();
        Some(format!("{line}\n"))
    }
}

/// The log of a busy node has no end: what came after the export began is left out.
fn is_end(before: Option<&str>, next: Option<&str>, began: Timestamp) -> bool {
    next == before || next.and_then(time_of_position).is_none_or(|at| at > began)
}

fn time_of_position(text: &str) -> Option<Timestamp> {
    Some(node_api::fact::FactPosition::read_text(text).ok()?.at())
}

fn key(customer: &str, offer: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one((customer, offer))
}
