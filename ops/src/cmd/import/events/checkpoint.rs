//! How far an import of events has come. The node keeps that, so the same command resumes on any machine.

use super::EventsArgs;
use crate::client::Client;
use crate::error::Failure;
use crate::output::print_status;
use node_api::import_parts::{CheckpointAnswer, CheckpointBody};
use node_ingest::imports::read::sample::hash_of;
use serde::{Deserialize, Serialize};
use serde_json::json;
use std::fs::File;

/// The part that is being sent. All earlier files and parts are complete.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(super) struct Position {
    /// An index into the command's files.
    pub first_file: usize,
    /// The files that are sent together.
    pub file_count: usize,
    pub is_history: bool,
    /// `None` if these files have yet to begin.
    pub part: Option<u32>,
}

pub(super) struct Checkpoint {
    client: Client,
    /// `None` if a file is a pipe, whose rows may be others next time.
    import: Option<String>,
    /// Where an earlier run of the command has stopped.
    pub found: Option<Position>,
}

impl Checkpoint {
    pub fn read(args: &EventsArgs) -> Result<Checkpoint, Failure> {
        let mut checkpoint =
            Checkpoint { client: args.transfer.call.client(), import: import_id(args), found: None };
        let stored = checkpoint.post(CheckpointBody::default())?;
        checkpoint.found = stored.and_then(|position| serde_json::from_str(&position).ok());

        if let Some(path) = checkpoint.found.and_then(|position| args.files.get(position.first_file)) {
            print_status(&format_args!(
                "resuming an interrupted import at {}; rows that it has completed are not sent or counted again",
                path.display()
            ));
        }
        Ok(checkpoint)
    }

    /// The position of the earlier run, if it was sending this file.
    pub fn resumed_at(&self, file_ix: usize) -> Option<Position> {
        self.found.filter(|found| {
            found.part.is_some() && (found.first_file..found.first_file + found.file_count).contains(&file_ix)
        })
    }

    pub fn save(&self, position: Position) -> Result<(), Failure> {
        self.post(CheckpointBody { position: Some(json!(position).to_string()), ..CheckpointBody::default() })
            .map(drop)
    }

    pub fn delete(&self) -> Result<(), Failure> {
        self.post(CheckpointBody { position: Some(String::new()), ..CheckpointBody::default() }).map(drop)
    }

    /// Makes the node stop a later repeat of any of these files.
    pub fn remember_files(&self, files: Vec<String>, only: Option<String>) -> Result<(), Failure> {
        let import = self.import.clone().unwrap_or_else(|| files[0].clone());
        self.client
            .post::<CheckpointAnswer>(PATH, &CheckpointBody { import, position: None, files, only })?;
        Ok(())
    }

    fn post(&self, body: CheckpointBody) -> Result<Option<String>, Failure> {
        let Some(import) = self.import.clone() else { return Ok(None) };
        Ok(self
            .client
            .post::<CheckpointAnswer>(PATH, &CheckpointBody { import, ..body })?
            .into_inner()
            .position)
    }
}

const PATH: &str = "/v1/imports/events/checkpoint";

/// A hash of everything that decides which rows a part has.
fn import_id(args: &EventsArgs) -> Option<String> {
    let table = &args.transfer.table;
    let paths = args.files.iter().chain(&table.mapping);
    let hashes =
        paths.map(|path| hash_of(&mut File::open(Some(path).filter(|path| path.is_file())?).ok()?).ok());

    let description = json!([hashes.collect::<Option<Vec<_>>>()?, table.sheet, args.history, args.only]);
    hash_of(&mut description.to_string().as_bytes()).ok()
}
