//! Compiles each candidate once, valid or not. A review, its impact, its launch check and its publication share the result.

use crate::versions::recent::{Recent, files_bytes, playbook_bytes, source_bytes};
use crate::{AcceptedPlaybook, PlaybookError, PlaybookFiles, Playbooks, run_blocking};
use compiler::compile::{CompiledPlaybook, InvalidPlaybook, Previous, compile_after, compile_stored};
use compiler::source::Source;
use playbook::base::version::ClusterVersion;
use playbook::{Dictionary, Name, Playbook};
use std::sync::Arc;

/// What the requests of an editor would otherwise compute again.
#[derive(Default)]
pub(crate) struct EditingCache {
    compilations: Recent<Arc<Compilation>>,
    /// By the playbook's id.
    sources: Recent<(Name, Arc<Source>)>,
    /// By the hashes of their chunks.
    pub files: Recent<(Vec<String>, Arc<PlaybookFiles>)>,
    /// Files of an earlier edition, and the same in the current one.
    pub conversions: Recent<Arc<[PlaybookFiles; 2]>>,
    /// A candidate, a catalogue's sale number, and their combination.
    pub combinations: Recent<(Arc<Playbook>, u64, Arc<Playbook>)>,
}

struct Compilation {
    files: Arc<PlaybookFiles>,
    /// The other inputs: the encoded dictionary, and the version that limits the language.
    environment: (Vec<u8>, ClusterVersion),
    result: Result<AcceptedPlaybook, InvalidPlaybook>,
}

impl EditingCache {
    pub fn evict_idle(&self) {
        self.compilations.evict_idle();
        self.sources.evict_idle();
        self.files.evict_idle();
        self.conversions.evict_idle();
        self.combinations.evict_idle();
    }

    fn last_valid(&self) -> Option<AcceptedPlaybook> {
        self.compilations.find(|compilation| compilation.result.is_ok())?.result.clone().ok()
    }
}

impl Playbooks {
    /// Compiles files. An already stored playbook is accepted even with unresolved names, which were allowed when it was stored.
    pub(crate) async fn compile_new_or_stored(
        &self,
        files: Arc<PlaybookFiles>,
        dictionary: Dictionary,
    ) -> Result<AcceptedPlaybook, PlaybookError> {
        let dictionary = Arc::new(dictionary);
        let compilation = self.compile_once(Arc::clone(&files), Arc::clone(&dictionary)).await?;

        match compilation.result.clone() {
            Ok(accepted) => Ok(accepted),
            Err(InvalidPlaybook { id: Some(id), .. }) if self.store.playbook(&id).await?.is_some() => {
                let input = Arc::clone(&files);
                let compiled = run_blocking(move || compile_stored(&input, &dictionary)).await?;
                Ok(self.adopt(compiled.map_err(PlaybookError::Invalid)?, files))
            }
            Err(invalid) => Err(PlaybookError::Invalid(invalid.diagnostics)),
        }
    }

    /// The source of a stored playbook, for comparisons. Its positions mean nothing.
    pub(crate) async fn source(&self, id: &str) -> Result<Arc<Source>, PlaybookError> {
        let id = crate::versions::catalogue_versions::authored_id(id);
        if let Some((_, source)) = self.editing.sources.find(|(other, _)| **other == *id) {
            return Ok(source);
        }

        let compiled = self.editing.last_valid().map(|accepted| accepted.source);
        let similar = compiled.or_else(|| Some(self.editing.sources.find(|_| true)?.1));
        let share = move |mut source: Source| {
            source.share_offers_with(&similar.unwrap_or_default());
            Arc::new(source)
        };
        let source = self.with_source(id, share).await?;
        self.remember_source(id, &source);
        Ok(source)
    }

    /// `id` is that of a stored playbook.
    pub(crate) fn remember_source(&self, id: &str, source: &Arc<Source>) {
        self.editing
            .sources
            .insert((id.into(), Arc::clone(source)), source_bytes(source), |(other, _)| **other == *id);
    }

    async fn compile_once(
        &self,
        files: Arc<PlaybookFiles>,
        dictionary: Arc<Dictionary>,
    ) -> Result<Arc<Compilation>, PlaybookError> {
        let compilations = &self.editing.compilations;
        let environment = (dictionary.encode(), ClusterVersion::active());
        if let Some(found) =
            compilations.find(|other| other.environment == environment && other.files == files)
        {
            return Ok(found);
        }

        let last_valid = self.editing.last_valid();
        let input = Arc::clone(&files);
        let compiled = run_blocking(move || {
            let previous =
                last_valid.as_ref().map(|last| Previous { files: &last.files, source: &last.source });
            compile_after(previous, &input, &dictionary)
        });

        let result = compiled.await?.map(|compiled| self.adopt(compiled, Arc::clone(&files)));
        let compiled_bytes =
            |accepted: &AcceptedPlaybook| playbook_bytes(&accepted.playbook) + source_bytes(&accepted.source);
        let size_bytes = files_bytes(&files) + result.as_ref().map_or(0, compiled_bytes);
        let compilation = Arc::new(Compilation { files, environment, result });
        compilations.insert(Arc::clone(&compilation), size_bytes, |other| other.files == compilation.files);
        Ok(compilation)
    }

    fn adopt(&self, compiled: CompiledPlaybook, files: Arc<PlaybookFiles>) -> AcceptedPlaybook {
        let CompiledPlaybook { playbook, canonical, warnings, source } = compiled;
        AcceptedPlaybook { playbook: self.overrides.apply(playbook), canonical, warnings, source, files }
    }
}
