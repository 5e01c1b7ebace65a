//! Validates, stores and activates playbooks, and loads old ones to explain past decisions.
//!
//! An area uses only those after it: [`http`] and the jobs, [`review`], [`publishing`], [`versions`], the connected [`catalogue`],
//! [`recipes`], and [`files`]. This file has the types that they share.
//!
//! The compiler defines what is valid. For how turns switch playbooks, see [`node_runtime::routing::node_state`].
//!
//! * Offers from a product catalogue are activated (ADR 30): `catalogue.rs`,
//!   `versions/catalogue_versions.rs`.
//! * A draft stores edits, and applies them to the playbook that is active when it is published:
//!   `publishing/named_drafts.rs`.
//! * Undoing a publication is a draft of its reverse edits; new journeys get the campaigns' launch check:
//!   `review/undo.rs`, `node/campaigns/src/check/edits.rs`.
//! * One rule finds what a changed id forgets; a new section needs a row: `review/breaks/sections.rs`.

pub mod http;
mod jobs;
pub mod review;
pub mod publishing;
pub mod versions;
pub mod catalogue;
pub mod recipes;
pub mod files;

use crate::catalogue::Catalogue;
pub use crate::publishing::schedule::ScheduledPlaybook;
use crate::publishing::{approvals, normalized_aliases};
pub use crate::review::preflight::as_if_active;
use crate::versions::archive::Archive;
use crate::versions::candidates::EditingCache;
use crate::versions::catalogue_versions::{authored_id, parse_catalogue_version};
use crate::versions::compiled::CompiledPlaybooks;
use crate::versions::destinations::DestinationPolicy;
use crate::versions::endpoints::Overrides;
pub use crate::versions::lineage::draft_hidden_tag_usage;
use crate::versions::uploaded_files::UploadedFiles;
use crate::versions::{build_features, endpoints, learning_windows, reconcile, stored, uploaded_files};
use actors::serving::options::Clock;
use actors::serving::shard::definitions::DefinitionSource;
use cluster::state::Refusal;
use compiler::compile::from_canonical;
use compiler::source::Source;
use futures_util::future::BoxFuture;
use learning::active::PlaybookState;
use node_api::preflight::PreflightAnswer;
use node_outbound::kafka;
use node_runtime::blocking::spawn_blocking;
use node_runtime::error::NodeError;
use node_runtime::options::NodeOptions;
use node_web::feature::Feature;
use parking_lot::Mutex;
use playbook::{Diagnostic, Dictionary, Name, Playbook};
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use storage::{PlaybookRow, Store, StoreError, StoredDictionary};
use tokio::time::Instant;

/// Playbooks, the catalogue, preflights and partners' proposals.
pub const FEATURE: Feature = Feature {
    routes: http::ROUTES,
    init: |setup| {
        setup.states.insert(Playbooks::from_options(setup.options, setup.store, setup.clock)?);
        Ok(())
    },
    start_jobs: jobs::start,
    scans: &[normalized_aliases::SCAN],
    reconcile: Some(|store, clock| Box::pin(reconcile::reconcile(store, clock))),
    ..Feature::NONE
};

/// Maximum compile attempts when another node changes the dictionary concurrently.
const DICTIONARY_ATTEMPTS_MAX: usize = 5;

/// A playbook's files: name and text.
pub type PlaybookFiles = Vec<(String, String)>;

/// Why a playbook was not accepted or not found.
#[derive(Debug, thiserror::Error)]
pub enum PlaybookError {
    /// The playbook is invalid; nothing was changed.
    #[error("the playbook has {} errors", .0.len())]
    Invalid(Vec<Diagnostic>),
    /// No playbook has this id.
    #[error("no playbook {0}")]
    Unknown(String),
    /// A use case would skip a stage; nothing was changed.
    #[error("{}", .0.join("; "))]
    StageSkipped(Vec<String>),
    /// These holdouts and experiments would be adjusted by values that their treatment has changed; nothing was changed.
    #[error(
        "adjust_by of {} needs a new salt: customers were treated under this one, which may have changed the tag",
        .0.join(" and ")
    )]
    SaltUsed(Vec<String>),
    /// The draft's base is outdated, so it would revert changes in the active playbook.
    #[error(
        "playbook {active} was activated after this draft began from {base}, and would be undone: \
         it changed {changed}"
    )]
    OutdatedBase {
        /// The active playbook.
        active: String,
        /// The draft's base.
        base: String,
        /// The differences between the two.
        changed: String,
    },
    /// The uploaded files would revert changes made through drafts.
    #[error(
        "these files would undo what was changed in playbook {active}: {undone}; `rapport playbook patch` prints the change for them"
    )]
    RevertsChanges {
        /// The active playbook.
        active: String,
        /// The sections that would be reverted.
        undone: String,
    },
    /// A scheduled playbook would overwrite changes made after it was scheduled.
    #[error(
        "it would overwrite what was changed after it was scheduled ({0}); add these changes to its files and schedule those, or \
         schedule it again as it is"
    )]
    Overwrites(String),
    /// The active playbook requires more approvals.
    #[error(
        "playbook {id} is stored and waits until {}: `rapport playbook approve {}`",
        approvals::describe_missing_approvals(*.missing),
        approvals::short_id(.id)
    )]
    NotApproved {
        id: String,
        /// The number of approvals still required.
        missing: usize,
    },
    /// Submitters can't approve their own playbook.
    #[error("{0} submitted this playbook; somebody else has to approve it")]
    SelfApproval(String),
    /// The playbook sends to Kafka, which this build does not support; nothing was changed.
    #[error("{} to Kafka; {}", build_features::describe_senders(.0), kafka::NOT_BUILT_MESSAGE)]
    NotBuilt(Vec<Name>),
    /// The schedule is full; nothing was changed.
    #[error("{0} playbooks are scheduled already; cancel one first")]
    TooManyScheduled(usize),
    /// A source, a feed or TLS to Kafka needs a feature that this build lacks; nothing was changed.
    #[error("{0}")]
    SourceNotBuilt(String),
    /// Another member can't compile the playbook; nothing was activated.
    #[error(
        "not activated, because {node} can't compile it: {error}. Install the same build on all nodes, or change the playbook"
    )]
    MemberFailed { node: cluster::NodeId, error: String },
    /// No majority has compiled the playbook in time; nothing was activated. Safe to retry.
    #[error(
        "not activated, and the active playbook is unchanged: {} did not compile it within two minutes. Check the log and the store \
         of each, and publish it again",
        .0.join(", ")
    )]
    MembersLate(Vec<String>),
    /// A rollback came while the publication waited; nothing was activated.
    #[error(
        "not activated, because a rollback cancelled it while it waited; publish it again if it is still wanted"
    )]
    RolledBack,
    /// The cluster definitely rejected the activation. Follow the advice in the message, then retry.
    #[error("not activated, and the active playbook is unchanged: {0}")]
    Refused(Refusal),
    /// This node is not a cluster member; nothing was activated.
    #[error(
        "not activated, and the active playbook is unchanged: this node has not joined the cluster; \
         activate the playbook on a member"
    )]
    NotAdmitted,
    /// The outcome of the activation is unknown. Retry to resolve it.
    #[error("the playbook may or may not be activated: {0}; repeat the call to make sure")]
    Unconfirmed(String),
    /// A draft is missing or does not apply; nothing was changed.
    #[error(transparent)]
    Draft(#[from] node_web::error::Problem),
    /// The store failed. Storing is idempotent, so a retry is safe.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The stored data is corrupt and needs an operator's attention.
    #[error("a stored playbook can't be read: {0}")]
    Unreadable(String),
}

#[derive(Clone)]
pub struct AcceptedPlaybook {
    pub playbook: Arc<Playbook>,
    /// The canonical form, as stored.
    pub canonical: Arc<[u8]>,
    pub warnings: Vec<Diagnostic>,
    pub source: Arc<Source>,
    pub files: Arc<PlaybookFiles>,
}

/// The playbooks of a node.
pub struct Playbooks {
    store: Arc<dyn Store>,
    clock: Clock,
    catalogue: Catalogue,
    /// `None`: any destination is allowed.
    policy: Option<Arc<DestinationPolicy>>,
    /// Applied to every playbook before it is returned.
    overrides: Overrides,
    retentions: Vec<learning_windows::Retention>,
    /// Serialises uploads, which take seconds, and must not delay an activation.
    upload_lock: tokio::sync::Mutex<()>,
    /// Serialises changes of the active playbook.
    change_lock: tokio::sync::Mutex<()>,
    /// The rollbacks of a standalone node.
    own_rollback_count: AtomicU64,
    cache: CompiledPlaybooks,
    /// The last preflight that this node ran on request and that passed, with when it ended.
    passed_preflight: Mutex<Option<(Instant, PreflightAnswer)>>,
    editing: EditingCache,
    archive: Arc<Archive>,
}

impl Playbooks {
    pub fn new(store: Arc<dyn Store>, clock: Clock) -> Self {
        Playbooks {
            catalogue: Catalogue::new(Arc::clone(&store), Arc::clone(&clock)),
            archive: Arc::new(Archive::new(Arc::clone(&store), Arc::clone(&clock))),
            policy: None,
            overrides: Overrides::default(),
            retentions: Vec::new(),
            store,
            clock,
            upload_lock: tokio::sync::Mutex::default(),
            change_lock: tokio::sync::Mutex::default(),
            own_rollback_count: AtomicU64::new(0),
            cache: CompiledPlaybooks::default(),
            passed_preflight: Mutex::default(),
            editing: EditingCache::default(),
        }
    }

    /// The playbook last recorded as active; `None` before the first.
    pub async fn last_activated(&self) -> Result<Option<PlaybookState>, PlaybookError> {
        let activations = self.store.activations().await?;
        let Some(last) = activations.last() else { return Ok(None) };
        let playbook = self.with_catalogue(&last.playbook_id).await?;
        Ok(Some(PlaybookState::new(playbook, self.learning_since(&activations))))
    }

    /// The last activated playbook, without catalogue offers.
    async fn last_activated_playbook(&self) -> Result<Option<Arc<Playbook>>, PlaybookError> {
        let Some(last) = self.store.activations().await?.pop() else { return Ok(None) };
        self.by_id_if_readable(&last.playbook_id).await
    }

    /// `None` if this node can't compile the playbook, which must not prevent its replacement.
    async fn by_id_if_readable(&self, id: &str) -> Result<Option<Arc<Playbook>>, PlaybookError> {
        match self.by_id(id).await {
            Err(PlaybookError::Unreadable(_)) => Ok(None),
            result => result.map(Some),
        }
    }

    /// Like [`Self::new`], with a node's endpoints and its limits on destinations. Fails if those options are invalid.
    pub fn from_options(
        options: &NodeOptions,
        store: &Arc<dyn Store>,
        clock: &Clock,
    ) -> Result<Playbooks, NodeError> {
        endpoints::check::validate(options)?;
        let overrides = Overrides {
            endpoints: options.endpoints.clone(),
            links_url: options.links_url.as_deref().map(Into::into),
            is_staging: options.staging,
        };
        Ok(Playbooks {
            policy: Some(Arc::new(DestinationPolicy::from_options(options))),
            overrides,
            retentions: learning_windows::Retention::all(options),
            ..Playbooks::new(Arc::clone(store), Arc::clone(clock))
        })
    }

    /// The journey versions and removed offers of all playbooks.
    pub fn definitions(&self) -> Arc<dyn DefinitionSource> {
        Arc::clone(&self.archive) as _
    }

    /// Validates a playbook without storing it.
    pub async fn check(&self, files: PlaybookFiles) -> Result<AcceptedPlaybook, PlaybookError> {
        let (_, dictionary) = self.dictionary().await?;
        self.compile(Arc::new(files), dictionary).await
    }

    /// Compiles files, and checks their texts' lengths and where they send data.
    async fn compile(
        &self,
        files: Arc<PlaybookFiles>,
        dictionary: Dictionary,
    ) -> Result<AcceptedPlaybook, PlaybookError> {
        let mut accepted = self.compile_new_or_stored(Arc::clone(&files), dictionary).await?;
        build_features::check_build(&accepted.playbook)?;
        self.check_text_lengths(&accepted.playbook, Arc::clone(&files)).await?;
        accepted.warnings.extend(learning_windows::check(&accepted.playbook, &self.retentions, &files));
        accepted.warnings.extend(self.check_links(&accepted.playbook, &files));
        accepted.warnings.extend(self.check_consent_sources(&accepted.playbook, &files).await?);
        accepted.warnings.extend(self.check_destinations(&accepted.playbook, files).await?);
        Ok(accepted)
    }

    /// Stores a valid playbook with its uploaded files, and adds its new tags to the dictionary.
    pub async fn accept(&self, uploaded: UploadedFiles) -> Result<AcceptedPlaybook, PlaybookError> {
        let accepted = self.accept_draft(uploaded).await?;
        let row = PlaybookRow {
            id: accepted.playbook.id.to_string(),
            stored_at_ms: (self.clock)().ms(),
            body: Arc::clone(&accepted.canonical),
        };
        stored::write(&*self.store, row).await?;
        Ok(accepted)
    }

    /// Like [`Self::accept`], for a version that may never be activated. Stores only the chunks that no other version has.
    async fn accept_draft(&self, uploaded: UploadedFiles) -> Result<AcceptedPlaybook, PlaybookError> {
        let _guard = self.upload_lock.lock().await;
        let accepted = self.compile_with_tag_numbers(uploaded.files.clone()).await?;
        self.store_uploaded_files(&accepted, uploaded).await?;
        self.cache.insert(&accepted.playbook);
        self.remember_source(&accepted.playbook.id, &accepted.source);
        Ok(accepted)
    }

    /// Compiles a stored playbook, with the catalogue version in its id, if any.
    pub fn by_id<'a>(&'a self, id: &'a str) -> BoxFuture<'a, Result<Arc<Playbook>, PlaybookError>> {
        Box::pin(async move {
            if let Some(cached) = self.cache.get(id) {
                return Ok(cached);
            }
            if let Some(number) = parse_catalogue_version(id) {
                let version = self.catalogue.at_sale_number(number).await?;
                return self
                    .with_catalogue_version(
                        id,
                        version.ok_or_else(|| PlaybookError::Unknown(id.to_string()))?,
                    )
                    .await;
            }
            let row = self.load_row(id).await?;
            let (_, dictionary) = self.dictionary().await?;
            let playbook = run_blocking(move || from_canonical(&row.body, &dictionary)).await?;
            let playbook =
                playbook.map_err(|diagnostics| PlaybookError::Unreadable(list_diagnostics(&diagnostics)))?;
            let playbook = self.overrides.apply(playbook);
            self.cache.insert(&playbook);
            Ok(playbook)
        })
    }

    /// Applies `transform` to the source of a stored playbook, with its defaults written out. Runs on the blocking pool, since a large
    /// catalogue takes seconds.
    pub async fn with_source<T: Send + 'static>(
        &self,
        id: &str,
        transform: impl FnOnce(Source) -> T + Send + 'static,
    ) -> Result<T, PlaybookError> {
        let row = self.load_row(id).await?;
        let with_defaults = |mut source| {
            compiler::edition::write_old_defaults(&mut source);
            source
        };
        let result =
            run_blocking(move || Source::from_canonical(&row.body).map(with_defaults).map(transform)).await?;
        result.map_err(|error| PlaybookError::Unreadable(error.to_string()))
    }

    /// Compiles and makes sure that the store's dictionary has every tag's number before the playbook is
    /// used.
    async fn compile_with_tag_numbers(
        &self,
        files: PlaybookFiles,
    ) -> Result<AcceptedPlaybook, PlaybookError> {
        let files = Arc::new(files);
        let mut attempts = 1;
        loop {
            let (version, dictionary) = self.dictionary().await?;
            let before = dictionary.encode();
            let accepted = self.compile(Arc::clone(&files), dictionary).await?;
            let after = accepted.playbook.dictionary.encode();
            if version > 0 && after == before {
                return Ok(accepted);
            }
            let next = StoredDictionary { version: version + 1, body: after.into() };
            match self.store.put_dictionary(next).await {
                Ok(()) => return Ok(accepted),
                Err(StoreError::Conflict { .. }) if attempts < DICTIONARY_ATTEMPTS_MAX => attempts += 1,
                Err(error) => return Err(error.into()),
            }
        }
    }

    async fn load_row(&self, id: &str) -> Result<PlaybookRow, PlaybookError> {
        match stored::read(&*self.store, authored_id(id)).await? {
            Some(row) => Ok(row),
            None => Box::pin(uploaded_files::chunked_row(&*self.store, id)).await,
        }
    }

    async fn dictionary(&self) -> Result<(u64, Dictionary), PlaybookError> {
        read_dictionary(&*self.store).await
    }
}

/// Formats diagnostics, one per line.
pub fn list_diagnostics(diagnostics: &[Diagnostic]) -> String {
    diagnostics.iter().map(Diagnostic::to_string).collect::<Vec<_>>().join("\n")
}

/// The first file and line that contain a text. A compiled playbook keeps no positions.
fn find_line(files: &PlaybookFiles, text: &str) -> (String, usize) {
    let location = files
        .iter()
        .filter(|(_, lines)| lines.contains(text))
        .find_map(|(name, lines)| Some((name, lines.lines().position(|line| line.contains(text))?)));
    location.map_or_else(|| ("playbook".to_owned(), 1), |(name, index)| (name.clone(), index + 1))
}

/// The stored dictionary and its version.
async fn read_dictionary(store: &dyn Store) -> Result<(u64, Dictionary), PlaybookError> {
    match store.dictionary().await? {
        None => Ok((0, Dictionary::default())),
        Some(stored) => Dictionary::decode(&stored.body)
            .map(|dictionary| (stored.version, dictionary))
            .map_err(|error| PlaybookError::Unreadable(error.to_string())),
    }
}

/// Runs CPU-bound work on the blocking pool. A large catalogue takes a second to compile.
async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, PlaybookError> {
    let result = spawn_blocking(work).await;
    result.map_err(|error| PlaybookError::Unreadable(format!("the compiler stopped: {error}")))
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    #[test]
    fn an_area_imports_only_those_after_it() {
        let declarations = include_str!("lib.rs").lines().map(|line| line.trim_start_matches("pub "));
        let areas =
            Vec::from_iter(declarations.filter_map(|line| line.strip_prefix("mod ")?.strip_suffix(';')));
        assert_eq!(areas.len(), 8);

        for (rank, area) in areas.iter().enumerate() {
            let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src").join(area);
            let mut paths = vec![folder.with_extension("rs"), folder];
            while let Some(path) = paths.pop() {
                paths.extend(fs::read_dir(&path).into_iter().flatten().map(|entry| entry.unwrap().path()));
                let text = fs::read_to_string(&path).unwrap_or_default();
                for above in &areas[..rank] {
                    assert!(
                        !text.contains(&format!("\nuse crate::{above}")),
                        "{} uses {above}",
                        path.display()
                    );
                }
            }
        }
    }
}
