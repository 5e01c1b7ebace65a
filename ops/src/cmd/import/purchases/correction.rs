//! `--remove` and `--replace`. The whole file is read and checked first, and a request has all rows of its customers.

use super::PurchasesArgs;
use super::matches::OfferMatches;
use crate::client::Client;
use crate::cmd::import::opened_file::OpenedFile;
use crate::cmd::import::rejects::Rejects;
use crate::cmd::import::transfer::RowCounts;
use crate::error::{Failure, file_failure};
use crate::output::{OutputFormat, format_count, print, print_json, print_status};
use node_api::purchase::{CORRECTION_LINES_MAX, CorrectionAnswer};
use node_tables::row::{Reject, Row};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufReader, BufWriter, Seek};

/// The rows wait in this many temporary files, by customer, and one of these is in memory at a time.
const PARTITION_COUNT: usize = 128;

#[derive(Serialize, Deserialize)]
struct SpooledRow {
    customer: String,
    line: u64,
    json: String,
    raw: Option<String>,
}

struct Upload<'a> {
    client: Client,
    path: &'static str,
    partitions: Vec<File>,
    rejects: &'a mut Rejects,
}

pub fn run(file: &mut OpenedFile, args: &PurchasesArgs, matches: &mut OfferMatches) -> Result<(), Failure> {
    let transfer = &args.transfer;
    let (client, format) = transfer.call.client_and_format();
    let mut rejects = Rejects::open(transfer.rejects.as_deref(), file.path(), file.rejects_format())?;
    let (partitions, mut counts) = spool(file, &mut rejects, matches)?;

    let path = if args.replace { "/v1/imports/purchases/replace" } else { "/v1/imports/purchases/remove" };
    let mut upload = Upload { client: client.for_playbooks(), path, partitions, rejects: &mut rejects };
    let mut totals = CorrectionAnswer::default();
    if transfer.dry_run || args.replace {
        totals = upload.send_all("?dry_run=true")?;
    }

    let is_refused = args.replace && counts.rejected + totals.rejected_count > 0;
    if !transfer.dry_run && !is_refused {
        totals = upload.send_all("").map_err(|failure| {
            Failure::Failed(format!(
                "{failure}\neach customer is either corrected or unchanged; run the command again"
            ))
        })?;
    }

    rejects.finish()?;
    counts.rejected += totals.rejected_count;
    if is_refused {
        return Err(Failure::Failed(format!(
            "nothing was replaced, since {} of {} rows are invalid; correct or delete them",
            format_count(counts.rejected),
            format_count(counts.rows)
        )));
    }

    print_totals(&counts, &totals, format);
    if transfer.dry_run {
        print_status(&"nothing was changed: omit --dry-run to apply this");
    } else if totals.customers > 0 {
        print_status(&"to correct what was learned from these purchases, run `rapport learning history`");
    }
    transfer.check_rejected(&counts)
}

fn spool(
    file: &mut OpenedFile,
    rejects: &mut Rejects,
    matches: &mut OfferMatches,
) -> Result<(Vec<File>, RowCounts), Failure> {
    let writers = (0..PARTITION_COUNT).map(|_| tempfile::tempfile().map(BufWriter::new));
    let mut writers = writers.collect::<io::Result<Vec<_>>>().map_err(spool_failure)?;
    let mut counts = RowCounts::default();

    let (rows, bar) = file.rows()?;
    for row in rows {
        let row = row.map_err(|error| file_failure("read", file.path(), &error))?;
        matches.count(&row);
        counts.rows += 1;
        match row {
            Row::Ready(row) => {
                let writer = &mut writers[row.customer.hash64() as usize % PARTITION_COUNT];
                let json = String::from_utf8_lossy(&row.json).into_owned();
                let row = SpooledRow {
                    customer: row.customer.as_str().to_owned(),
                    line: row.line,
                    json,
                    raw: row.raw,
                };
                serde_json::to_writer(writer, &row).map_err(spool_failure)?;
            }
            Row::Rejected(reject) => {
                counts.rejected += 1;
                rejects.record(&reject)?;
            }
        }
    }
    bar.finish_and_clear();

    let partitions = writers.into_iter().map(|writer| writer.into_inner().map_err(spool_failure));
    Ok((partitions.collect::<Result<_, _>>()?, counts))
}

impl Upload<'_> {
    fn send_all(&mut self, query: &str) -> Result<CorrectionAnswer, Failure> {
        let mut totals = CorrectionAnswer::default();
        let mut request = Vec::new();
        for ix in 0..PARTITION_COUNT {
            for rows in read_by_customer(&self.partitions[ix]).map_err(spool_failure)?.into_values() {
                if request.len() + rows.len() > CORRECTION_LINES_MAX {
                    self.send(&std::mem::take(&mut request), query, &mut totals)?;
                }
                request.extend(rows);
            }
        }
        self.send(&request, query, &mut totals)?;
        Ok(totals)
    }

    fn send(
        &mut self,
        rows: &[SpooledRow],
        query: &str,
        totals: &mut CorrectionAnswer,
    ) -> Result<(), Failure> {
        let body = String::from_iter(rows.iter().flat_map(|row| [&row.json, "\n"]));
        let response = self
            .client
            .post_lines::<CorrectionAnswer>(&format!("{}{query}", self.path), body.as_bytes())?
            .into_inner();

        totals.customers += response.customers;
        totals.removed += response.removed;
        totals.added += response.added;
        totals.unknown_source += response.unknown_source;
        totals.rejected_count += response.rejected_count;

        for rejected in response.rejected {
            let Some(row) = rows.get(rejected.index as usize) else { continue };
            let raw = row.raw.as_ref().unwrap_or(&row.json).clone();
            self.rejects.record(&Reject {
                customer: rejected.customer,
                raw,
                ..Reject::new(row.line, &rejected.code, rejected.detail)
            })?;
        }
        Ok(())
    }
}

fn read_by_customer(mut partition: &File) -> io::Result<BTreeMap<String, Vec<SpooledRow>>> {
    partition.rewind()?;
    let mut by_customer = BTreeMap::<_, Vec<_>>::new();
    for row in serde_json::Deserializer::from_reader(BufReader::new(partition)).into_iter::<SpooledRow>() {
        let row = row?;
        by_customer.entry(row.customer.clone()).or_default().push(row);
    }
    Ok(by_customer)
}

fn spool_failure(error: impl std::fmt::Display) -> Failure {
    Failure::Failed(format!(
        "can't keep the rows in a temporary file: {error}; set TMPDIR to a folder with room"
    ))
}

fn print_totals(counts: &RowCounts, totals: &CorrectionAnswer, format: OutputFormat) {
    match format {
        OutputFormat::Json => print_json(&serde_json::json!({
            "in": counts.rows, "rejected": counts.rejected, "customers": totals.customers,
            "removed": totals.removed, "added": totals.added, "unknown_source": totals.unknown_source,
        })),
        OutputFormat::Text => {
            let [rows, rejected, customers, removed, added] =
                [counts.rows, counts.rejected, totals.customers, totals.removed, totals.added]
                    .map(format_count);
            print(&format_args!(
                "{rows} in, {rejected} rejected: {removed} removed and {added} added; customers affected: {customers}"
            ));
        }
    }

    if totals.unknown_source > 0 {
        print_status(&format_args!(
            "kept, since an earlier release stored them and their source is unknown: {}. To take such rows back, use --remove with their file",
            format_count(totals.unknown_source)
        ));
    }
}
