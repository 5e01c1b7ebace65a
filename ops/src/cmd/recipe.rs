//! `rapport recipe`: lists the programmes that the binary contains, and adds one to a playbook's directory.

use super::playbook::files;
use crate::error::{Failure, file_failure};
use crate::output::{Table, print, print_json, print_status};
use clap::Subcommand;
use node_playbooks::recipes::{self, Dependency, RECIPES, RecipeError};
use serde_json::json;
use std::fs;
use std::path::{Path, PathBuf};

#[derive(Debug, Subcommand)]
pub enum RecipeCommand {
    /// List the recipes
    List {
        /// Print one JSON document instead of a table
        #[arg(long)]
        json: bool,
    },
    /// Add a recipe, its scenarios and the declarations that it needs to a playbook
    Add {
        /// The recipe's name, from `rapport recipe list`
        name: String,
        /// Directory of the playbook
        dir: PathBuf,
    },
}

pub fn run(command: &RecipeCommand) -> Result<(), Failure> {
    match command {
        RecipeCommand::List { json: true } => {
            let recipes = RECIPES.iter().map(|recipe| {
                json!({"name": recipe.name, "title": recipe.title(), "summary": recipe.summary(), "needs": recipe.needs()})
            });
            print_json(&json!({"recipes": Vec::from_iter(recipes)}));
        }
        RecipeCommand::List { json: false } => {
            let mut table = Table::new(&["recipe", "what it does"]);
            RECIPES.iter().for_each(|recipe| table.row([recipe.name, recipe.summary()].map(str::to_owned)));
            print(&table);
        }
        RecipeCommand::Add { name, dir } => add(name, dir)?,
    }
    Ok(())
}

fn add(name: &str, dir: &Path) -> Result<(), Failure> {
    let recipe = recipes::find(name).map_err(|error| Failure::Usage(error.to_string()))?;
    let directory = files::read_all(dir)?;
    let mut changed = directory.files.clone();
    let refused = |error: RecipeError| Failure::Failed(format!("{name} was not added: {error}"));
    let plan = recipe.add_to(&mut changed).map_err(refused)?;
    changed.retain(|file| !directory.files.contains(file));
    changed.extend(Some(recipe.scenario_file()).filter(|(name, _)| !dir.join(name).exists()));
    if changed.is_empty() {
        print(&format_args!("{} already has the recipe {name}", dir.display()));
        return Ok(());
    }
    for (name, text) in &changed {
        let path = dir.join(name);
        let verb = if path.exists() { "changed" } else { "created" };
        replace_file(&path, text).map_err(|error| file_failure("write", &path, &error))?;
        print(&format_args!("{verb} {}", path.display()));
    }
    print_status(&format_args!("\nNeeds: {}", recipe.needs()));
    plan.warnings.iter().for_each(|warning| print_status(&warning.text));
    for (id, path) in &plan.file_channels {
        print_status(&format_args!(
            "The new channel `{id}` writes to the file `{path}` until you connect your system to it."
        ));
    }
    // The scenarios use the recipe's ids, so the files keep them.
    for Dependency { id, default, is_open, .. } in recipe.dependencies(&directory.files) {
        if is_open && default != id {
            print_status(&format_args!(
                "Your `{default}` may be what the recipe calls `{id}`. If so, use it instead."
            ));
        }
    }
    print_status(&format_args!(
        "\nAdjust its amounts and texts, then run:\n\n    rapport playbook test {} {name}",
        dir.display()
    ));
    Ok(())
}

/// Writes through a hidden file, so that an interruption leaves the user's file whole. Repeating the command completes the rest.
fn replace_file(path: &Path, text: &str) -> std::io::Result<()> {
    let path = fs::canonicalize(path).unwrap_or_else(|_| path.to_owned());
    let temporary = path.with_file_name(".recipe.tmp");
    path.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::write(&temporary, text)?;
    if let Ok(metadata) = fs::metadata(&path) {
        fs::set_permissions(&temporary, metadata.permissions())?;
    }
    fs::rename(temporary, path)
}
