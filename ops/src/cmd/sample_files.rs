//! Reads a sample of the customers in an operator's files, with the import's readers and mappings, for the commands that need no node.

use crate::clock;
use crate::cmd::import::TableArgs;
use crate::cmd::import::opened_file::OpenedFile;
use crate::cmd::playbook::files;
use crate::error::{Failure, file_failure};
use crate::output::{Show, print_status, progress_bar};
use clap::Args;
use compiler::compile::compile;
use indicatif::ProgressDrawTarget;
use node_ingest::events::read_line;
use node_ingest::imports::read_profile_line;
use node_ingest::lines::Line;
use node_simulator::playback::{Rejections, Sample, Sampler};
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::reject_causes::RejectCauses;
use node_tables::row::{ReadyRow, Reject, Row};
use node_tables::source::{NO_ID, folder_mapping};
use playbook::sources::FolderSource;
use playbook::{Dictionary, Playbook, Severity};
use std::hash::{BuildHasher, BuildHasherDefault, DefaultHasher};
use std::path::{Path, PathBuf};
use wildmatch::WildMatch;

/// Files of events, and how all files are read.
#[derive(Debug, Args)]
pub struct EventFiles {
    /// Files of events in any order, as for `rapport import events`
    #[arg(long, value_name = "FILE", num_args = 1..)]
    pub events: Vec<PathBuf>,
    /// Mapping file of the events; or of the files whose names match, as in 'usage-*=usage.yaml'. May be repeated [default: that of the folder source whose pattern matches]
    #[arg(long, value_name = "[PATTERN=]FILE")]
    mapping: Vec<String>,
    /// The sheet of a workbook [default: the only visible one that matches]
    #[arg(long, value_name = "NAME")]
    sheet: Option<String>,
}

/// Files that say who the customers are.
#[derive(Debug, Default, Args)]
pub struct ProfileFiles {
    /// Files of tags and addresses, as for `rapport import tags` [default: everybody has an address]
    #[arg(long, value_name = "FILE", num_args = 1..)]
    pub customers: Vec<PathBuf>,
    /// Files of consents, as for `rapport import consents` [default: everybody consents to everything]
    #[arg(long, value_name = "FILE", num_args = 1..)]
    pub consents: Vec<PathBuf>,
}

/// Compiles a playbook's directory, or prints its errors.
pub fn compile_directory(dir: &Path) -> Result<Playbook, Failure> {
    match compile(&files::read(dir)?, &Dictionary::default()) {
        Ok(compiled) => Ok(compiled.playbook),
        Err(diagnostics) => {
            let errors = diagnostics.iter().filter(|diagnostic| diagnostic.severity == Severity::Error);
            errors.for_each(|error| print_status(error));
            Err(Failure::Failed(format!("{} is not a valid playbook", dir.display())))
        }
    }
}

impl EventFiles {
    /// Keeps the rows of at most `customers_max` customers. The caller should show [`Sample::rejected`].
    pub fn read(
        &self,
        playbook: &Playbook,
        customers_max: usize,
        profiles: &ProfileFiles,
    ) -> Result<Sample, Failure> {
        let by_kind = [
            (RowKind::Consents, &profiles.consents),
            (RowKind::Tags, &profiles.customers),
            (RowKind::Events, &self.events),
        ];
        let files = Vec::from_iter(
            by_kind
                .into_iter()
                .flat_map(|(kind, paths)| paths.iter().map(move |path| (kind, path.as_path()))),
        );
        self.check_patterns(&files)?;

        let mut sampler = Sampler::new(playbook, customers_max);
        let mut rejected = Rejections::default();
        let bar = progress_bar(files.len() as u64, "files");
        for (kind, path) in bar.wrap_iter(files.iter().copied()) {
            for mut file in self.open(path, kind, playbook)? {
                let has_own_bar = files.len() == 1;
                read_file(&mut file, kind, has_own_bar, playbook, &mut sampler, &mut rejected)?;
            }
        }
        bar.finish_and_clear();

        let mut sample =
            sampler.finish().ok_or_else(|| Failure::Usage("the files have no events".to_owned()))?;
        sample.rejected = rejected;
        Ok(sample)
    }

    /// Opens the file once for each of its mappings, of which only consents have several.
    fn open(&self, path: &Path, kind: RowKind, playbook: &Playbook) -> Result<Vec<OpenedFile>, Failure> {
        let for_name = self.patterns().find(|(pattern, _)| is_match(pattern, path)).map(|(_, file)| file);
        let for_events =
            self.mapping.iter().find(|text| kind == RowKind::Events && split_pattern(text).is_none());
        let mapping = for_name.or(for_events.map(String::as_str)).map(PathBuf::from);
        let table = TableArgs { mapping, sheet: self.sheet.clone() };
        let mappings =
            if kind == RowKind::Consents { table.read_mappings()? } else { vec![table.read_mapping()?] };
        let as_import = || -> Result<Vec<_>, Failure> {
            mappings.iter().map(|mapping| open_as_import(path, mapping, kind, playbook)).collect()
        };

        match folder_source(path, kind, playbook).filter(|_| table.mapping.is_none()) {
            // A pattern such as `*.csv` also matches files that are not the source's.
            Some((source, mapping, schema)) => match OpenedFile::open(path, &mapping, schema) {
                Ok(file) => Ok(vec![file.without_frame(source)?]),
                Err(failure) => as_import().map_err(|_| failure),
            },
            None => as_import(),
        }
    }

    fn patterns(&self) -> impl Iterator<Item = (&str, &str)> {
        self.mapping.iter().filter_map(|text| split_pattern(text))
    }

    /// A mapping that applies to no file is a mistake, which could go unnoticed.
    fn check_patterns(&self, files: &[(RowKind, &Path)]) -> Result<(), Failure> {
        if self.mapping.len() - self.patterns().count() > 1 {
            let message = "several mappings need a pattern each, as in --mapping 'usage-*=usage.yaml'";
            return Err(Failure::Usage(message.to_owned()));
        }
        match self.patterns().find(|(pattern, _)| !files.iter().any(|(_, path)| is_match(pattern, path))) {
            Some((pattern, _)) => Err(Failure::Usage(format!("--mapping: no file's name matches {pattern}"))),
            None => Ok(()),
        }
    }
}

fn split_pattern(text: &str) -> Option<(&str, &str)> {
    text.split_once('=').filter(|_| !Path::new(text).exists())
}

fn is_match(pattern: &str, path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default();
    WildMatch::new(pattern).matches(&name.to_string_lossy()) || Path::new(pattern) == path
}

/// How the playbook reads this file, if it is of exactly one folder source by its name, or else by that and its folder's.
fn folder_source<'a>(
    path: &Path,
    kind: RowKind,
    playbook: &'a Playbook,
) -> Option<(&'a FolderSource, Mapping, TableSchema)> {
    let matching = playbook.folders.iter().filter_map(|source| {
        let (mapping, schema) = folder_mapping(source, playbook).ok()?;
        let is_source = schema.kind == kind && is_match(source.pattern.rsplit('/').next()?, path);
        is_source.then_some((source, mapping, schema))
    });
    let mut matching = Vec::from_iter(matching);
    if matching.len() > 1 {
        let folder = path.parent().and_then(Path::file_name);
        matching.retain(|(source, ..)| Path::new(&*source.path).file_name() == folder);
    }
    let [only] = <[_; 1]>::try_from(matching).ok()?;
    Some(only)
}

fn open_as_import(
    path: &Path,
    mapping: &Mapping,
    kind: RowKind,
    playbook: &Playbook,
) -> Result<OpenedFile, Failure> {
    let source = mapping.source.clone().unwrap_or_else(|| "import".to_owned());
    let defaults = match kind {
        RowKind::Consents => TableSchema::opt_out(source, None),
        RowKind::Events => {
            vec![("specversion", "1.0".to_owned()), ("source", source), ("id", NO_ID.to_owned())]
        }
        _ => vec![("source", source)],
    };
    OpenedFile::open(path, mapping, TableSchema { defaults, ..TableSchema::from_playbook(kind, playbook) })
}

/// Fails if every row is rejected.
fn read_file(
    file: &mut OpenedFile,
    kind: RowKind,
    has_own_bar: bool,
    playbook: &Playbook,
    sampler: &mut Sampler<'_>,
    rejected: &mut Rejections,
) -> Result<(), Failure> {
    let (rows, bar) = file.rows()?;
    if !has_own_bar {
        bar.set_draw_target(ProgressDrawTarget::hidden());
    }

    let path = file.path();
    let describe = |reject: &Reject| format!("{}:{}: {}", path.display(), reject.line, reject.detail);
    let mut causes = RejectCauses::default();
    let mut first_reject = None;
    let mut row_count = 0;
    let mut has_usable_row = false;
    for row in rows {
        row_count += 1;
        let added = match row.map_err(|error| file_failure("read", path, &error))? {
            Row::Ready(row) => add_row(row, kind, playbook, sampler),
            Row::Rejected(reject) => Err(reject),
        };
        has_usable_row |= added.is_ok();
        if let Err(reject) = added {
            causes.add(&reject);
            rejected.add(&reject.code, &describe(&reject));
            first_reject.get_or_insert(reject);
        }
    }
    bar.finish_and_clear();

    match first_reject.filter(|_| !has_usable_row) {
        Some(reject) => {
            let advice = causes
                .advice(row_count)
                .unwrap_or_else(|| "every row is rejected: correct the file or its mapping".to_owned());
            Err(Failure::Usage(format!("{}\n{advice}", describe(&reject).show())))
        }
        None => Ok(()),
    }
}

fn add_row(
    row: ReadyRow,
    kind: RowKind,
    playbook: &Playbook,
    sampler: &mut Sampler<'_>,
) -> Result<(), Reject> {
    let line = Line { index: 0, text: Ok(row.json.into()) };
    let reject = |code: &str, detail: String| Reject::new(row.line, code, detail);
    if kind == RowKind::Events {
        let (id, mut event) = read_line(line.clone()).map_err(|error| reject(error.code, error.detail))?;
        // Equal rows of one file count twice, and those of its copy do not.
        if event.id.as_str() == NO_ID {
            let content = BuildHasherDefault::<DefaultHasher>::new().hash_one((row.line, line.text.ok()));
            event.id = format!("{content:x}").as_str().into();
        }
        return sampler.add_event(id, event).map_err(|error| reject(error.code, error.detail));
    }

    let parsed = read_profile_line(line, kind, playbook, clock::now());
    let (id, command) = parsed.map_err(|error| reject(&error.code, error.detail))?;
    sampler.add_profile(id, &command).map_err(|error| reject(error.code, error.detail))
}
