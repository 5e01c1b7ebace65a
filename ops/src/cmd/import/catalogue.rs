//! `rapport import offers --catalogue`: writes or refreshes a catalogue's table in a playbook's directory. It connects to no node.

use super::input_file::open_export;
use super::offers::{OffersArgs, rejects_json};
use super::opened_file::table_failure;
use super::send::TableArgs;
use crate::clock;
use crate::error::{Failure, file_failure};
use crate::output::{Show, Table, print, print_json, print_status, shell_quote};
use node_playbooks::files::directory::{is_visible_path, list_directory};
use node_playbooks::files::product_tables::refresh::Refresh;
use node_playbooks::files::product_tables::{catalogues, conventions, declaration, first_defaults};
use node_tables::export::Role;
use node_tables::ids::unique_slug;
use node_tables::products::{Conventions, ProductFile};
use serde_json::json;
use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

/// Of each kind of change. `--json` has all.
const SHOWN_MAX: usize = 10;

pub fn run(catalogue: &str, args: &OffersArgs) -> Result<(), Failure> {
    let dir = &args.out;
    let before = if dir.exists() {
        list_directory(dir).map_err(|error| Failure::Usage(error.to_string()))?.files
    } else {
        Vec::new()
    };
    let conventions = conventions(&before);
    let file = read(catalogue, args, &conventions)?;

    let mut files = before.clone();
    if !catalogues(&files).iter().any(|entry| entry.id.value == catalogue) {
        let name = free_name(dir, catalogue, "yaml");
        print_status(&format_args!(
            "the catalogue is new; an acceptance orders nothing until its defaults in {name} have an `order`"
        ));
        files.push((
            name,
            declaration(&[(
                catalogue,
                &free_name(dir, catalogue, "csv"),
                first_defaults(&file, &conventions.kpi),
            )]),
        ));
    }

    let refresh = Refresh::new(&files, catalogue, file, clock::now()).map_err(Failure::Usage)?;
    let is_stopped = !refresh.objections.is_empty() && !args.force;
    let is_written = !is_stopped && !args.dry_run && refresh.files != before;
    // The table precedes the entry that names it.
    for (name, text) in refresh.files.iter().rev().filter(|file| is_written && !before.contains(file)) {
        if !is_visible_path(name) {
            return Err(Failure::Usage(format!(
                "the file of catalogue {catalogue} must be a plain path within {}",
                dir.display()
            )));
        }
        let path = dir.join(name);
        replace_file(&path, text).map_err(|error| file_failure("write", &path, &error))?;
        print_status(&format_args!("wrote {}", path.display()));
    }

    for error in refresh.errors.iter().take(SHOWN_MAX) {
        print_status(&format_args!("the playbook is not valid: {error}"));
    }
    if args.json {
        let Refresh { added, ended, repriced, changed_count, rejected, objections, .. } = &refresh;
        print_json(&json!({
            "catalogue": catalogue, "written": is_written, "added": added, "ended": ended, "repriced": repriced,
            "changed": changed_count, "rejected": rejects_json(rejected), "objections": objections,
        }));
    } else {
        print_changes(&refresh);
    }

    if is_stopped {
        return Err(Failure::Failed(format!(
            "nothing was written, because {}. Correct the file, or add --force",
            refresh.objections.join("; ")
        )));
    }
    refresh
        .objections
        .iter()
        .for_each(|objection| print_status(&format_args!("warning: {}", objection.show())));
    let apply = format!("publish it with `rapport playbook apply {}`", shell_quote(&dir.to_string_lossy()));
    print_status(&if is_written { &apply } else { "nothing was written" });
    Ok(())
}

/// A name for a catalogue's file that replaces nothing, such as the export itself.
pub fn free_name(dir: &Path, catalogue: &str, extension: &str) -> String {
    format!("{}.{extension}", unique_slug(catalogue, |stem| dir.join(format!("{stem}.{extension}")).exists()))
}

fn read(catalogue: &str, args: &OffersArgs, conventions: &Conventions) -> Result<ProductFile, Failure> {
    let kept_mapping = Some(args.out.join(format!("{catalogue}.mapping.yaml"))).filter(|path| path.is_file());
    let mapping = TableArgs { mapping: args.table.mapping.clone().or(kept_mapping), ..args.table.clone() }
        .read_mapping()?;
    let export = open_export(&args.file, &mapping, Role::Products)?;
    if let Some(id) = mapping.customer.as_ref().filter(|_| args.table.mapping.is_some())
        && !export.columns().iter().any(|name| mapping.is_id_column(name))
    {
        return Err(Failure::Usage(format!(
            "{}: no column is called {id}; correct the mapping",
            args.file.display()
        )));
    }

    let file = ProductFile::read(&export, &mapping, conventions, clock::now())
        .map_err(|error| table_failure(&args.file, error))?;
    for line in export
        .text
        .sheet
        .map(|sheet| format!("the sheet {sheet}"))
        .as_deref()
        .into_iter()
        .chain(file.description.lines())
    {
        print_status(&format_args!("{}: {}", args.file.display(), line.show()));
    }
    Ok(file)
}

/// A crash leaves the old file or the new one.
fn replace_file(path: &Path, text: &str) -> io::Result<()> {
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    let unfinished = path.with_added_extension(format!("{}.tmp", std::process::id()));
    let mut file = File::create(&unfinished)?;
    file.write_all(text.as_bytes())?;
    file.sync_all()?;
    fs::rename(unfinished, path)
}

fn print_changes(refresh: &Refresh) {
    for reject in refresh.rejected.iter().take(SHOWN_MAX) {
        print_status(&format_args!("line {}: {} ({})", reject.line, reject.detail.show(), reject.code));
    }

    print(&refresh.summary());
    for (label, ids) in [("added", &refresh.added), ("ended", &refresh.ended)] {
        let (shown, others) = ids.split_at(ids.len().min(SHOWN_MAX));
        let more = if others.is_empty() { String::new() } else { format!(" and {} more", others.len()) };
        if !shown.is_empty() {
            print(&format_args!("{label}: {}{more}", shown.join(", ").show()));
        }
    }

    if !refresh.repriced.is_empty() {
        let mut table = Table::new(&["largest price changes", "before>", "after>"]);
        for change in refresh.repriced.iter().take(SHOWN_MAX) {
            let [before, after] = [change.before, change.after]
                .map(|price| price.map_or_else(|| "none".to_owned(), |price| price.to_string()));
            table.row([change.id.show(), before, after]);
        }
        print(&table);
    }
}
