//! Confines the destinations of a playbook's feeds and channels to what the node's [`Allowlist`] allows.
//!
//! A place that the active playbook or the directory of `--playbook` names stays allowed, with a warning, so that an upgrade or a new
//! option stops nothing. The node's own files are always refused.

use crate::compiling::run_blocking;
use crate::directory::read_directory;
use crate::{PlaybookError, PlaybookFiles, Playbooks};
use compiler::compile::compile_stored;
use node_outbound::allowlist::{Allowlist, Place, Refusal, address};
use node_runtime::options::NodeOptions;
use playbook::{Destination, Diagnostic, Dictionary, Playbook, Severity};
use std::path::PathBuf;
use std::sync::Arc;

/// What a node's options say of destinations.
pub(crate) struct DestinationPolicy {
    allowlist: Allowlist,
    playbook_dir: Option<PathBuf>,
    has_links_url: bool,
}

impl DestinationPolicy {
    pub(crate) fn of(options: &NodeOptions) -> Self {
        DestinationPolicy {
            allowlist: node_web::allowlist(options),
            playbook_dir: options.playbook_dir.clone(),
            has_links_url: options.links_url.is_some(),
        }
    }

    /// Each place of a playbook that the allowlist refuses, with its user and its destination.
    fn refused<'p>(&self, playbook: &'p Playbook) -> Vec<(String, &'p Destination, Place, Refusal)> {
        let mut refused = Vec::new();
        for (user, destination) in destinations(playbook) {
            for place in self.allowlist.places(destination) {
                let refusal = self.allowlist.check(&place).err().filter(|why| *why != Refusal::NoEndpoint);
                refused.extend(refusal.map(|why| (user.clone(), destination, place, why)));
            }
        }
        refused
    }

    fn diagnose(&self, next: &Playbook, active: Option<&Playbook>, files: &PlaybookFiles) -> Vec<Diagnostic> {
        let places = |playbook| self.refused(playbook).into_iter().map(|(_, _, place, _)| place);
        let (refused, mut inherited) =
            (self.refused(next), active.into_iter().flat_map(places).collect::<Vec<_>>());
        if refused.iter().any(|(_, _, place, _)| !inherited.contains(place)) {
            inherited.extend(self.places_of_directory().unwrap_or_default());
        }
        let diagnostic = |(user, destination, place, why): (String, &Destination, Place, Refusal)| {
            let (what, fix) = why.explain();
            let (severity, note) = match why != Refusal::OwnFile && inherited.contains(&place) {
                true => (
                    Severity::Warning,
                    ", and is accepted only because the active playbook or --playbook names it",
                ),
                false => (Severity::Error, ""),
            };
            let (file, line) = locate(destination, files);
            Diagnostic {
                severity,
                file,
                line,
                message: format!("{user}: {place} {what}{note}"),
                fix: fix.to_owned(),
            }
        };
        refused.into_iter().map(diagnostic).collect()
    }

    /// The refused places of `--playbook`; `None` without a readable one.
    fn places_of_directory(&self) -> Option<Vec<Place>> {
        let files = read_directory(self.playbook_dir.as_deref()?).ok()?;
        let playbook = compile_stored(&files.files, &Dictionary::default()).ok()?.playbook;
        Some(self.refused(&playbook).into_iter().map(|(_, _, place, _)| place).collect())
    }
}

impl Playbooks {
    /// Warns of unsubscribe links that this node can't sign.
    pub(crate) fn check_links(&self, next: &Playbook, files: &PlaybookFiles) -> Option<Diagnostic> {
        self.policy.as_ref().filter(|policy| next.has_unsubscribe_links && !policy.has_links_url)?;
        let (file, line) = crate::find_line(files, "unsubscribe_url");
        let what = "messages with an unsubscribe link are not sent".to_owned();
        Some(Diagnostic {
            severity: Severity::Warning,
            file,
            line,
            message: what,
            fix: "set the node option links_url".to_owned(),
        })
    }

    /// Checks a playbook's destinations and the mappings of its folders, and returns the warnings. `files` give the diagnostics their lines.
    pub(crate) async fn check_destinations(
        &self,
        next: &Arc<Playbook>,
        files: Arc<PlaybookFiles>,
    ) -> Result<Vec<Diagnostic>, PlaybookError> {
        let mappings = node_tables::folder::check_mappings(next, &files);
        if !mappings.is_empty() {
            return Err(PlaybookError::Invalid(mappings));
        }
        let Some(policy) = self.policy.clone().filter(|policy| !policy.refused(next).is_empty()) else {
            return Ok(Vec::new());
        };
        let active = self.last_activated_playbook().await?;
        let next = Arc::clone(next);
        let found = run_blocking(move || policy.diagnose(&next, active.as_deref(), &files)).await?;
        let (errors, warnings): (Vec<_>, _) =
            found.into_iter().partition(|one| one.severity == Severity::Error);
        if errors.is_empty() { Ok(warnings) } else { Err(PlaybookError::Invalid(errors)) }
    }
}

/// For the audit: the feeds and channels of `next` whose destination is not that of `active`, each with its address.
pub(crate) fn new_addresses(next: &Playbook, active: Option<&Playbook>) -> Option<String> {
    let known: Vec<_> = active.into_iter().flat_map(destinations).collect();
    let new = destinations(next).filter(|one| !known.contains(one));
    new.map(|(user, destination)| format!("{user} to {}", address(destination)))
        .reduce(|all, one| format!("{all}, {one}"))
}

pub(crate) fn destinations(playbook: &Playbook) -> impl Iterator<Item = (String, &Destination)> {
    let feeds = playbook.feeds.iter().map(|feed| (format!("feed {}", feed.id), &feed.destination));
    let channel = |(name, adapter): (&str, _)| Some((format!("channel {name}"), adapter?));
    let folders =
        playbook.folders.iter().map(|folder| (format!("source {}", folder.id), &folder.destination));
    folders.chain(feeds).chain(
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
