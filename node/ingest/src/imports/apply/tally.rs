//! Applies the lines of one format, and counts their outcomes.

use super::relay::{ImportFormat, PartialResult};
use super::{ByCustomer, Change, ImportLines, RowTally, rejected_line, source_lines};
use crate::batches;
use crate::events::REJECTED_LISTED_MAX;
use crate::imports::record::words;
use crate::lines::{self, Line};
use engine::offers::response_window::REPEATED;
use engine::turn::{Command, Reply};
use node_api::attention::UNREADABLE_STATE;
use node_api::import::{ImportAnswer, RejectedLine};
use node_api::import_history::ImportCounts;
use node_api::normalisation::UnderstoodWord;
use node_runtime::call_error::{Applied, CallError};
use node_tables::row::Reject;
use node_web::Core;
use node_web::error::Problem;
use node_web::reply::{self, ApiResult};
use playbook::Vocabulary;
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::customer_id::CustomerId;
use playbook::sources::UnknownSubjects;

/// Maximum examples of normalised names. A tool uses only a few spellings per field.
const EXAMPLES_MAX: usize = 10;

/// Counts the outcomes of lines of one format.
pub(crate) struct ImportTally<F> {
    format: F,
    pub response: ImportAnswer,
    pub failed_count: u64,
    pub first_failure: Option<CallError>,
    pub earlier_attempt: Applied,
    /// The `unknown_subjects` of the source whose rows these are.
    source: Option<UnknownSubjects>,
}

impl<F: ImportLines> RowTally for ImportTally<F> {
    fn take_header(&mut self, lines: &mut Vec<Line>) -> Result<(), Problem> {
        self.format.take_header(lines)
    }

    async fn apply(&mut self, core: &Core, lines: Vec<Line>) -> Result<(), Problem> {
        let listed_max = self.listed_max().saturating_sub(self.response.rejected.len());
        let mut parsed = lines::parse_lines(core, self.format.clone(), lines, listed_max).await?;
        self.response.rejected_count += parsed.unlisted_count;
        if let Some(policy) = self.source {
            parsed
                .rejected
                .extend(Box::pin(source_lines::admit::<F>(core, policy, &mut parsed.by_customer)).await);
        }
        parsed.rejected.into_iter().for_each(|rejected| self.add_rejected(rejected));
        Change::apply_all(core, parsed.by_customer, self).await;
        Ok(())
    }

    fn set_earlier_attempt(&mut self, applied: Applied) {
        self.earlier_attempt = applied;
    }

    fn reject(&mut self, core: &Core, reject: Reject) {
        reject.tag().iter().for_each(|tag| core.node.record_refused_values(tag, 1));
        self.add_rejected(rejected_line(reject.line - 1, reject.customer, &reject.code, reject.detail));
    }

    fn set_detected_format(&mut self, description: Option<String>, ignored: Vec<String>) {
        self.response.found = description;
        self.response.ignored = ignored;
    }

    fn set_unknown_customers(&mut self, count: u64) {
        self.response.unknown_customers = count;
    }

    fn format(&self) -> ImportFormat {
        let rows = self.format.format();
        match self.source {
            Some(policy) => ImportFormat::Source {
                rows: Box::new(rows),
                rejects_unknown: policy == UnknownSubjects::Reject,
            },
            None => rows,
        }
    }

    fn has_failures(&self) -> bool {
        self.first_failure.is_some()
    }

    fn counts(&self) -> ImportCounts {
        ImportCounts::from(&self.response)
    }

    fn merge(&mut self, partial: &[u8]) -> Option<()> {
        let other: ImportAnswer =
            PartialResult::decode(partial, &mut self.failed_count, &mut self.first_failure)?;
        self.response.applied += other.applied;
        self.response.unchanged += other.unchanged;
        self.response.created += other.created;
        self.response.unmatched += other.unmatched;
        self.response.older_than_stored += other.older_than_stored;
        self.response.granted += other.granted;
        self.response.withdrawn += other.withdrawn;
        self.response.opt_outs_undone += other.opt_outs_undone;
        self.response.understood_count += other.understood_count;
        self.response.rejected_count += other.rejected_count.saturating_sub(other.rejected.len() as u64);
        other.rejected.into_iter().for_each(|rejected| self.add_rejected(rejected));
        self.response.waiting_count += other.waiting_count.saturating_sub(other.waiting.len() as u64);
        other.waiting.into_iter().for_each(|line| self.add_waiting(line));
        self.add_examples(other.understood);
        Some(())
    }
}

impl<F> ImportTally<F> {
    pub fn new(format: F) -> Self {
        ImportTally::with_source(format, None)
    }

    pub fn with_source(format: F, source: Option<UnknownSubjects>) -> Self {
        ImportTally {
            format,
            response: ImportAnswer::default(),
            failed_count: 0,
            first_failure: None,
            earlier_attempt: Applied::No,
            source,
        }
    }

    /// How many rejected lines the response lists. A source accounts for each.
    fn listed_max(&self) -> usize {
        if self.source.is_some() { usize::MAX } else { REJECTED_LISTED_MAX }
    }

    fn record_normalised_names(&mut self, command: &Command, vocabulary: &Vocabulary) {
        let normalised = match command {
            Command::RecordExternalContact(contact) => UnderstoodWord::in_contact(contact, vocabulary),
            Command::PutConsents(records) => UnderstoodWord::in_consents(records, vocabulary),
            _ => return,
        };
        self.response.understood_count += u64::from(!normalised.is_empty());
        self.add_examples(normalised);
    }

    fn add_examples(&mut self, normalised: Vec<UnderstoodWord>) {
        let examples = &mut self.response.understood;
        let new_examples: Vec<_> = normalised.into_iter().filter(|name| !examples.contains(name)).collect();
        examples.extend(new_examples);
        examples.truncate(EXAMPLES_MAX);
    }

    /// Counts the subsets of applied and unchanged lines.
    fn count_effect(&mut self, reply: &Reply, consent: Option<ConsentState>) {
        self.response.opt_outs_undone +=
            u64::from(matches!(reply, Reply::Consents { undoes_opt_out: true, .. }));
        match reply {
            Reply::Tags(outcome) => self.response.older_than_stored += u64::from(outcome.is_older),
            Reply::Consents { is_superseded: true, .. } => self.response.older_than_stored += 1,
            Reply::Consents { recorded: 1.., .. } => {
                self.response.granted += u64::from(consent == Some(ConsentState::Granted));
                self.response.withdrawn += u64::from(consent.is_some_and(ConsentState::is_opt_out));
            }
            _ => {}
        }
    }

    pub fn add(&mut self, index: u64, customer: &CustomerId, result: Result<Reply, CallError>) {
        let id = || Some(customer.as_str().to_string());
        self.response.unmatched += u64::from(matches!(result, Ok(Reply::Consents { matched: false, .. })));
        match result {
            Ok(Reply::ContactRecorded { applied: true, .. }) => self.response.applied += 1,
            Ok(Reply::ContactRecorded { applied: false, .. }) => self.response.unchanged += 1,
            Ok(Reply::Tags(outcome)) if outcome.changed > 0 => self.response.applied += 1,
            Ok(Reply::Consents { recorded, .. }) if recorded > 0 => self.response.applied += 1,
            Ok(Reply::Tags(_) | Reply::Consents { .. }) => self.response.unchanged += 1,
            Ok(Reply::Response(outcome)) => match outcome.code {
                None if outcome.applied => self.response.applied += 1,
                None | Some(REPEATED) => self.response.unchanged += 1,
                Some(code) => {
                    self.add_rejected(rejected_line(index, id(), code, outcome.detail.unwrap_or_default()));
                }
            },
            Ok(Reply::Refused(refusal)) => {
                self.add_rejected(rejected_line(index, id(), refusal.code, refusal.detail));
            }
            Ok(_) => self.add_rejected(rejected_line(
                index,
                id(),
                "internal",
                reply::unexpected_reply().to_string(),
            )),
            Err(error) => {
                let error = error.after(self.earlier_attempt);
                let rejected = rejected_line(index, id(), error.code(), error.to_string());
                self.add_rejected(RejectedLine { retryable: !error.needs_operator(), ..rejected });
                self.failed_count += 1;
                self.first_failure.get_or_insert(error);
            }
        }
    }

    pub fn add_rejected(&mut self, rejected: RejectedLine) {
        self.response.rejected_count += 1;
        if self.response.rejected.len() < self.listed_max() {
            self.response.rejected.push(rejected);
        }
    }

    pub fn add_waiting(&mut self, line: RejectedLine) {
        self.response.waiting_count += 1;
        if self.response.waiting.len() < self.listed_max() {
            self.response.waiting.push(line);
        }
    }

    pub fn into_response(mut self) -> ApiResult<ImportAnswer> {
        let total = self.response.applied + self.response.unchanged + self.response.rejected_count;
        match self.first_failure {
            Some(error) if self.failed_count == total => Err(error.into()),
            _ => {
                self.response.rejected.sort_by_key(|rejected| rejected.index);
                self.response.waiting.sort_by_key(|line| line.index);
                Ok(reply::json(&self.response))
            }
        }
    }
}

impl Change for Command {
    /// Each line has its own turn. A failed line does not block later ones.
    async fn apply_all<F>(core: &Core, changes: ByCustomer<Self>, tally: &mut ImportTally<F>) {
        if let Some(active) = core.node.playbook() {
            let commands = changes.iter().flat_map(|(_, commands)| commands);
            commands
                .for_each(|(_, command)| tally.record_normalised_names(command, &active.playbook.vocabulary));
        }
        let label = |(index, command): (u64, Command)| {
            let consent = match &command {
                Command::PutConsents(records) => {
                    records.first().map(|record| (record.state, unreadable_word(record)))
                }
                _ => None,
            };
            ((index, consent), command)
        };
        let calls =
            changes.into_iter().map(|(customer, commands)| (customer, commands.into_iter().map(label)));
        let mut words = Vec::new();
        let created = batches::run_commands(
            core,
            calls,
            tally.earlier_attempt,
            |customer, (index, consent), result| {
                let (state, word) = consent.unzip();
                if let (Ok(Reply::Consents { .. }), Some((source, word))) = (&result, word.flatten()) {
                    let detail = format!(
                        "the state `{word}` can't be read, so marketing to this customer is withheld"
                    );
                    let id = Some(customer.as_str().to_owned());
                    words.push((source, word));
                    return tally.add_rejected(rejected_line(index, id, UNREADABLE_STATE, detail));
                }
                if let Ok(reply) = &result {
                    tally.count_effect(reply, state);
                }
                tally.add(index, customer, result);
            },
        )
        .await;
        tally.response.created += created;
        if !words.is_empty() {
            Box::pin(words::list(core, words)).await;
        }
    }
}

/// With its source.
fn unreadable_word(record: &ConsentRecord) -> Option<(String, String)> {
    Some((record.source.clone().unwrap_or_default(), record.unreadable_word()?.to_owned()))
}
