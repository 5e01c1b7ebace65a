//! The words that sources have sent in place of a consent's state. Once a mapping gives one a meaning, a scan applies that to the customers
//! who have the word.

use engine::state::Customer;
use engine::turn::Command;
use node_api::import_problems::UnreadableWord;
use node_runtime::jobs::{Job, JobResult};
use node_runtime::random;
use node_tables::consent_line::NO_CHOICE;
use node_tables::source::consent_meanings;
use node_web::Core;
use node_web::error::Problem;
use node_web::import_problems::unreadable_words;
use node_web::scan::writing::{NoOutcome, WritingScan, count_outcomes, outcome_of_error};
use node_web::scan::{self, NewScan, PartPage, ScanCounters, ScanKind, ScanPart, ScanStart};
use playbook::base::consent::{ConsentRecord, ConsentState, UNREADABLE};
use playbook::base::customer_id::CustomerId;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;
use tracing::warn;

/// Since `ClusterVersion::V7`.
pub(crate) const SCAN: ScanKind = ScanKind {
    name: "consent_meanings",
    is_read_only: false,
    run: |core, part| Box::pin(run(core, part)),
    on_end: None,
};
const INTERVAL: Duration = Duration::from_secs(10);
const PAGE_ROWS: usize = 1_000;
const WORDS_MAX: usize = 100;
/// More different words are the cells of another column, such as names.
const WORDS_PER_SOURCE_MAX: usize = 10;
/// A longer text, or one with more digits, may be somebody's data, which an erasure could not find in the list.
const WORD_BYTES_MAX: usize = 32;
const WORD_DIGITS_MAX: usize = 2;

/// Lists words, each given with its source. The customers are protected already, so a failure is only logged.
pub(crate) async fn list(core: &Core, words: Vec<(String, String)>) {
    let words = BTreeSet::from_iter(words);
    let add = |listed: &mut Vec<UnreadableWord>| {
        for (source, word) in &words {
            let is_word = word.len() <= WORD_BYTES_MAX
                && !word.contains('@')
                && word.matches(char::is_numeric).count() <= WORD_DIGITS_MAX;
            let has_room =
                listed.iter().filter(|other| other.source == *source).count() < WORDS_PER_SOURCE_MAX;
            let is_listed =
                |word: &str| listed.iter().any(|other| other.source == *source && other.word == word);

            let shown = if is_word && (has_room || is_listed(word)) { word } else { "" };
            if !is_listed(shown) && listed.len() < WORDS_MAX {
                listed.push(UnreadableWord::new(source, shown));
            }
        }
    };
    if let Err(error) = unreadable_words(core).update(add).await {
        warn!(%error, "could not list the unreadable states of consents");
    }
}

/// Starts a scan if these `values` of a mapping explain a listed word of their source.
pub(crate) async fn apply_meanings(
    core: &Core,
    source: &str,
    meanings: &BTreeMap<String, String>,
) -> Result<(), Problem> {
    let is_explained =
        |listed: &UnreadableWord| listed.source == source && meanings.contains_key(&listed.word);
    if meanings.is_empty() || !unreadable_words(core).peek_or_default().await?.iter().any(is_explained) {
        return Ok(());
    }

    let id = new_scan_id();
    let params = json!([source, meanings]);
    scan::start(core, NewScan { id: &id, kind: SCAN.name, params, start: ScanStart::Beginning }).await?;
    Ok(unreadable_words(core).update(|words| words.retain(|word| !is_explained(word))).await?)
}

/// Watches the mappings of folders and topics.
pub(crate) fn start_job(core: &Arc<Core>) {
    core.singleton(Job::periodic("consent_meanings", INTERVAL), async |core, _| {
        let Some(active) = core.node.playbook() else { return Ok(()) };
        for (source, meanings) in consent_meanings(&active.playbook) {
            apply_meanings(core, &source, &meanings).await?;
        }
        Ok(())
    });
}

async fn run(core: &Core, part: &mut ScanPart) -> JobResult {
    let (source, meanings) = serde_json::from_value(part.scan().params.clone())?;
    part.write_all(&Meanings { core, source, meanings }).await
}

struct Meanings<'a> {
    core: &'a Core,
    source: String,
    meanings: BTreeMap<String, String>,
}

impl WritingScan for Meanings<'_> {
    type Item = (CustomerId, Vec<ConsentRecord>);
    type Outcome = String;

    async fn read(&self, part: &mut ScanPart) -> JobResult<Option<PartPage<Self::Item>>> {
        let (source, meanings) = (Some(self.source.clone()), self.meanings.clone());
        let explained = move |customer: Customer| {
            let of_source = customer.consents.unreadable().filter(|record| record.source == source);
            let records = Vec::from_iter(
                of_source.filter_map(|record| with_meaning(record, meanings.get(record.unreadable_word()?)?)),
            );
            (!records.is_empty()).then(|| (customer.customer_id().clone(), records))
        };
        part.read(PAGE_ROWS, explained).await
    }

    async fn attempt(&self, (customer, records): &Self::Item, _: Duration) -> Result<String, NoOutcome> {
        let response = self.core.router.call_scanned(customer, Command::PutConsents(records.clone())).await;
        response.map_or_else(outcome_of_error, |_| Ok("updated".to_owned()))
    }

    async fn count(&self, _: &PartPage<Self::Item>, outcomes: Vec<String>) -> JobResult<ScanCounters> {
        Ok(count_outcomes(outcomes))
    }
}

/// The record that replaces an unreadable one. A grant is undated, since the stored time may be that of the import.
fn with_meaning(record: &ConsentRecord, meaning: &str) -> Option<ConsentRecord> {
    if meaning == NO_CHOICE {
        return Some(ConsentRecord { basis: Some(UNREADABLE.to_owned()), ..record.clone() });
    }
    let state = ConsentState::from_name(meaning)?;
    let at = if state == ConsentState::Granted { ConsentRecord::undated() } else { record.at };
    Some(ConsentRecord { state, at, basis: None, ..record.clone() })
}

/// Since `ClusterVersion::V7`.
fn new_scan_id() -> String {
    format!("{}:{:x}", SCAN.name, random::nonce())
}
