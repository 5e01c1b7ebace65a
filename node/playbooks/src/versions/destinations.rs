//! Confines the destinations of a playbook's feeds, channels and sources to what the node's [`Allowlist`] allows.
//!
//! An address that the active playbook or the `--playbook` directory uses stays allowed, with a warning, so that an upgrade or a new option
//! interrupts nothing. The node's own files are always refused.

use crate::files::directory::read_directory;
use crate::{PlaybookError, PlaybookFiles, Playbooks, run_blocking};
use compiler::compile::compile_stored;
use node_outbound::allowlist::{Allowlist, AllowlistError, OutboundTarget, address};
use node_runtime::options::NodeOptions;
use playbook::{Destination, Diagnostic, Dictionary, Playbook, Severity};
use std::path::PathBuf;
use std::sync::Arc;

/// The node options that restrict destinations.
pub(crate) struct DestinationPolicy {
    allowlist: Allowlist,
    playbook_dir: Option<PathBuf>,
}

impl DestinationPolicy {
    pub(crate) fn from_options(options: &NodeOptions) -> Self {
        DestinationPolicy {
            allowlist: node_web::allowlist(options),
            playbook_dir: options.playbook_dir.clone(),
        }
    }

    /// Each address in a playbook that the allowlist refuses, with its destination and the feed, channel or source that uses it.
    fn violations<'p>(
        &self,
        playbook: &'p Playbook,
    ) -> Vec<(String, &'p Destination, OutboundTarget, AllowlistError)> {
        let mut violations = Vec::new();
        for (owner, destination) in destinations(playbook) {
            for target in self.allowlist.targets(destination) {
                let refusal = self
                    .allowlist
                    .check(&target)
                    .err()
                    .filter(|reason| *reason != AllowlistError::NoEndpoint);
                violations.extend(refusal.map(|reason| (owner.clone(), destination, target, reason)));
            }
        }
        violations
    }

    fn diagnose(&self, next: &Playbook, active: Option<&Playbook>, files: &PlaybookFiles) -> Vec<Diagnostic> {
        let targets = |playbook| self.violations(playbook).into_iter().map(|(_, _, target, _)| target);
        let violations = self.violations(next);
        let mut inherited = active.into_iter().flat_map(targets).collect::<Vec<_>>();
        if violations.iter().any(|(_, _, target, _)| !inherited.contains(target)) {
            inherited.extend(self.refused_in_directory().unwrap_or_default());
        }
        let diagnostic =
            |(owner, destination, target, reason): (String, &Destination, OutboundTarget, AllowlistError)| {
                let (message, fix) = reason.explain();
                let (severity, suffix) =
                    if reason != AllowlistError::ReservedFile && inherited.contains(&target) {
                        (
                            Severity::Warning,
                            ", and is accepted only because the active playbook or --playbook names it",
                        )
                    } else {
                        (Severity::Error, "")
                    };
                let message = format!("{owner}: {target} {message}{suffix}");
                Diagnostic::new(
                    severity,
                    "forbidden_destination",
                    locate(destination, files),
                    message,
                    fix.to_owned(),
                )
            };
        violations.into_iter().map(diagnostic).collect()
    }

    /// The refused addresses in the `--playbook` directory; `None` if there is no readable directory.
    fn refused_in_directory(&self) -> Option<Vec<OutboundTarget>> {
        let files = read_directory(self.playbook_dir.as_deref()?).ok()?;
        let playbook = compile_stored(&files.files, &Dictionary::default()).ok()?.playbook;
        Some(self.violations(&playbook).into_iter().map(|(_, _, target, _)| target).collect())
    }
}

impl Playbooks {
    /// Warns of unsubscribe links that this node can't sign.
    pub(crate) fn check_links(&self, next: &Playbook, files: &PlaybookFiles) -> Option<Diagnostic> {
        self.policy.as_ref().filter(|_| next.has_unsubscribe_links && next.links_url().is_none())?;
        let at = crate::find_line(files, "unsubscribe_url");
        let message = "messages with an unsubscribe link are not sent".to_owned();
        let fix = "set tenant.links_url, or the node option links_url".to_owned();
        Some(Diagnostic::new(Severity::Warning, "no_links_url", at, message, fix))
    }

    /// Refuses a new mapping that reads an opt-out as a grant, and returns the warnings.
    pub(crate) async fn check_consent_sources(
        &self,
        next: &Playbook,
        files: &PlaybookFiles,
    ) -> Result<Vec<Diagnostic>, PlaybookError> {
        let check = |earlier: Option<&Playbook>| {
            into_warnings(node_tables::source::check_consent_guesses(next, earlier, files))
        };
        if let Ok(warnings) = check(None) {
            return Ok(warnings);
        }
        if self.store.playbook(&next.id).await?.is_some() {
            return check(Some(next));
        }
        check(self.last_activated_playbook().await?.as_deref())
    }

    /// Checks a playbook's destinations and its sources' mappings, and returns the warnings. `files` is used to find line numbers for
    /// diagnostics.
    pub(crate) async fn check_destinations(
        &self,
        next: &Arc<Playbook>,
        files: Arc<PlaybookFiles>,
    ) -> Result<Vec<Diagnostic>, PlaybookError> {
        let mapping_errors = node_tables::source::check_mappings(next, &files);
        if !mapping_errors.is_empty() {
            return Err(PlaybookError::Invalid(mapping_errors));
        }
        let Some(policy) = self.policy.clone().filter(|policy| !policy.violations(next).is_empty()) else {
            return Ok(Vec::new());
        };
        let active = self.last_activated_playbook().await?;
        let next = Arc::clone(next);
        let diagnostics = run_blocking(move || policy.diagnose(&next, active.as_deref(), &files)).await?;
        into_warnings(diagnostics)
    }
}

fn into_warnings(diagnostics: Vec<Diagnostic>) -> Result<Vec<Diagnostic>, PlaybookError> {
    let (errors, warnings): (Vec<_>, _) =
        diagnostics.into_iter().partition(|diagnostic| diagnostic.severity == Severity::Error);
    if errors.is_empty() { Ok(warnings) } else { Err(PlaybookError::Invalid(errors)) }
}

/// Describes, for the audit log, the feeds and channels of `next` whose destination differs from that in `active`.
pub(crate) fn new_addresses(next: &Playbook, active: Option<&Playbook>) -> Option<String> {
    let existing: Vec<_> = active.into_iter().flat_map(destinations).collect();
    let new = destinations(next).filter(|destination| !existing.contains(destination));
    new.map(|(owner, destination)| format!("{owner} to {}", address(destination)))
        .reduce(|joined, description| format!("{joined}, {description}"))
}

pub(crate) fn destinations(playbook: &Playbook) -> impl Iterator<Item = (String, &Destination)> {
    let feeds = playbook.feeds.iter().map(|feed| (format!("feed {}", feed.id), &feed.destination));
    let channel = |(name, adapter): (&str, _)| Some((format!("channel {name}"), adapter?));
    let folders =
        playbook.folders.iter().map(|folder| (format!("source {}", folder.id), &folder.destination));
    let topics = playbook.sources.iter().flat_map(|source| {
        let addresses = std::iter::once(&source.destination).chain(&source.schema_registry);
        addresses.map(move |destination| (format!("source {}", source.id), destination))
    });
    folders.chain(topics).chain(feeds).chain(
        playbook.adapters().map(|(name, adapter)| (name, adapter.destination.as_ref())).filter_map(channel),
    )
}

/// The first line that names a destination.
fn locate(destination: &Destination, files: &PlaybookFiles) -> (String, usize) {
    let text = address(destination);
    let text = match destination {
        Destination::Kafka { brokers, .. } => &*brokers.addresses,
        Destination::Smpp(smpp) => &*smpp.account.host,
        Destination::Smtp(smtp) => &*smtp.host,
        _ => text.as_str(),
    };
    crate::find_line(files, text)
}
