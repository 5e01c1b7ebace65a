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
const DRY_RUN: &str = "?dry_run=true";
const CHECK: &str = "?dry_run=true&check=true";
/// For rows whose dry run has passed as a whole.
const FORCE: &str = "?force=true";

#[derive(Serialize, Deserialize)]
struct SpooledRow {
    customer: String,
    line: u64,
    json: String,
    raw: Option<String>,
}

struct Upload {
    client: Client,
    path: &'static str,
    partitions: Vec<File>,
}

/// Takes a rejected row.
type RejectSink<'a> = &'a mut dyn FnMut(&Reject) -> Result<(), Failure>;

pub fn run(file: &mut OpenedFile, args: &PurchasesArgs, matches: &mut OfferMatches) -> Result<(), Failure> {
    let transfer = &args.transfer;
    let (client, format) = transfer.call.client_and_format();
    let mut rejects = Rejects::open(transfer.rejects.as_deref(), file.path(), file.rejects_format())?;
    let (partitions, mut counts) =
        spool(file, &mut |reject| rejects.record(reject), &mut |row| matches.count(row))?;

    let path = if args.replace { "/v1/imports/purchases/replace" } else { "/v1/imports/purchases/remove" };
    let upload = Upload { client: client.for_playbooks(), path, partitions };
    let query = if transfer.dry_run || transfer.force { DRY_RUN } else { CHECK };
    let preview = upload.send_all(query, &mut |reject| rejects.record(reject))?;
    rejects.finish()?;

    counts.rejected += preview.rejected_count;
    if args.replace && counts.rejected > 0 {
        return Err(Failure::Failed(format!(
            "nothing was replaced, since {} of {} rows are invalid; correct or delete them",
            format_count(counts.rejected),
            format_count(counts.rows)
        )));
    }

    let objection = match &preview.objection {
        _ if transfer.force => None,
        Some(reason) => Some(format!("{reason}. Correct the file, or add --force")),
        None if args.remove => object_to_filter(file, &upload, &preview)?,
        None => None,
    };
    if transfer.dry_run {
        print_totals(&counts, &preview, format);
        objection.iter().for_each(|objection| print_status(&format_args!("warning: {objection}")));
        print_status(&"nothing was changed: omit --dry-run to apply this");
        return transfer.check_rejected(&counts);
    }
    if let Some(objection) = objection {
        return Err(Failure::Failed(format!("nothing was changed, because {objection}")));
    }

    let totals = upload.send_all(FORCE, &mut |_| Ok(())).map_err(|failure| {
        Failure::Failed(format!(
            "{failure}\neach customer is either corrected or unchanged; run the command again"
        ))
    })?;
    print_totals(&counts, &totals, format);
    if totals.customers > 0 {
        print_status(&"to correct what was learned from these purchases, run `rapport learning history`");
    }
    transfer.check_rejected(&counts)
}

/// A `when` that picks the refunds of an export would leave their paid rows stored. The node never sees the rows that it skips.
fn object_to_filter(
    file: &mut OpenedFile,
    upload: &Upload,
    preview: &CorrectionAnswer,
) -> Result<Option<String>, Failure> {
    let advice = "To take refunds back, import the file without --remove, with its status as `{field: state}`. \
        To remove its other rows, add --force";
    if !file.drop_filter() {
        return Ok(None);
    }
    if !file.is_rereadable() {
        return Ok(Some(
            "the rows that `when` skips can't be checked in a pipe. Save them to a file, or add --force"
                .to_owned(),
        ));
    }

    let (partitions, _) = spool(file, &mut |_| Ok(()), &mut |_| {})?;
    let unfiltered = Upload { client: upload.client.clone(), path: upload.path, partitions };
    let removed = unfiltered.send_all(DRY_RUN, &mut |_| Ok(()))?.removed;
    let kept = removed.saturating_sub(preview.removed);
    Ok((kept > 0).then(|| format!("stored rows that `when` skips would stay: {kept}. {advice}")))
}

fn spool(
    file: &mut OpenedFile,
    on_reject: RejectSink<'_>,
    on_row: &mut dyn FnMut(&Row),
) -> Result<(Vec<File>, RowCounts), Failure> {
    let writers = (0..PARTITION_COUNT).map(|_| tempfile::tempfile().map(BufWriter::new));
    let mut writers = writers.collect::<io::Result<Vec<_>>>().map_err(spool_failure)?;
    let mut counts = RowCounts::default();

    let (rows, bar) = file.rows()?;
    for row in rows {
        let row = row.map_err(|error| file_failure("read", file.path(), &error))?;
        on_row(&row);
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
                on_reject(&reject)?;
            }
        }
    }
    bar.finish_and_clear();

    let partitions = writers.into_iter().map(|writer| writer.into_inner().map_err(spool_failure));
    Ok((partitions.collect::<Result<_, _>>()?, counts))
}

impl Upload {
    fn send_all(&self, query: &str, on_reject: RejectSink<'_>) -> Result<CorrectionAnswer, Failure> {
        let mut totals = CorrectionAnswer::default();
        let mut request = Vec::new();
        for partition in &self.partitions {
            for rows in read_by_customer(partition).map_err(spool_failure)?.into_values() {
                if request.len() + rows.len() > CORRECTION_LINES_MAX {
                    self.send(&std::mem::take(&mut request), query, &mut totals, on_reject)?;
                }
                request.extend(rows);
            }
        }
        self.send(&request, query, &mut totals, on_reject)?;
        Ok(totals)
    }

    fn send(
        &self,
        rows: &[SpooledRow],
        query: &str,
        totals: &mut CorrectionAnswer,
        on_reject: RejectSink<'_>,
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
        totals.objection = totals.objection.take().or(response.objection);

        for rejected in response.rejected {
            let Some(row) = rows.get(rejected.index as usize) else { continue };
            let raw = row.raw.as_ref().unwrap_or(&row.json).clone();
            on_reject(&Reject {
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
