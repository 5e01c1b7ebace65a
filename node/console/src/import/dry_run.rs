//! Reads an upload as its import would, and shows the outcome. Nothing is stored.

use crate::formatting::{capitalize, format_count, pluralize, with_code_spans};
use crate::ui::{self, Tone};
use crate::upload::Upload;
use maud::{Html, html};
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::consent_line::{is_opt_out, is_readable};
use node_tables::fields::RowKind;
use node_tables::input::Input;
use node_tables::mapping::Mapping;
use node_tables::reject_causes::RejectCauses;
use node_tables::row::{Reject, Row};
use node_tables::row_file::RowFile;
use playbook::Playbook;
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// Enough rows of each outcome to spot a misread column.
const SHOWN_MAX: usize = 5;

#[derive(Default)]
pub(super) struct DryRun {
    pub(super) settled_formats: Vec<(&'static str, Json)>,
    description: String,
    ready_count: u64,
    rejected_count: u64,
    grant_count: u64,
    opt_out_count: u64,
    /// Consents whose state has no known meaning.
    unreadable_count: u64,
    /// The first rows, with their lines.
    ready: Vec<(u64, String)>,
    rejected: Vec<Reject>,
    causes: RejectCauses,
    /// For purchases: the rows of each product.
    products: BTreeMap<String, u64>,
}

impl DryRun {
    /// Reads the whole file. Blocks.
    pub(super) fn new(upload: &Upload, mapping: &str, schema: &TableSchema) -> Result<DryRun, TableError> {
        let mapping = Mapping::parse(mapping).map_err(TableError::Format)?;
        let file =
            RowFile::open(&Input::new(upload.format, upload.export.text.clone(), 1), &mapping, schema)?;

        let mut run = DryRun::default();
        if let Some(table) = file.table() {
            run.description = table.to_string();
            run.settled_formats.clone_from(&table.settled_formats);
        }
        for row in file.rows(upload.export.reader()?) {
            run.add(row?, schema.kind);
        }
        Ok(run)
    }

    /// Such as `2 opt-outs and 1 grant`; `None` if the rows have no consents.
    pub(super) fn consents(&self) -> Option<String> {
        let mut text = format!(
            "{} and {}",
            pluralize(self.opt_out_count, "opt-out"),
            pluralize(self.grant_count, "grant")
        );
        if self.unreadable_count > 0 {
            text += &format!(
                ", and {} of unknown meaning, which will withhold marketing",
                pluralize(self.unreadable_count, "state")
            );
        }
        (self.grant_count + self.opt_out_count + self.unreadable_count > 0).then_some(text)
    }

    /// Names the commonest products that are no offers, which shows a file with the wrong IDs.
    pub(super) fn unknown_products(&self, playbook: Option<&Playbook>) -> Html {
        let is_unknown = |product: &str| playbook.is_none_or(|playbook| playbook.offer(product).is_none());
        let mut unknown = Vec::from_iter(self.products.iter().filter(|(product, _)| is_unknown(product)));
        unknown.sort_by_key(|(_, row_count)| std::cmp::Reverse(**row_count));
        let examples = Vec::from_iter(unknown.iter().take(SHOWN_MAX).map(|(product, _)| product.as_str()));
        let tone = if unknown.len() * 2 > self.products.len() { Tone::Warn } else { Tone::Info };

        html! { @if !unknown.is_empty() {
            (ui::notice(tone, html! {
                "Unknown products: " (format_count(unknown.len() as u64)) " of " (format_count(self.products.len() as u64))
                ", such as " bdi { (examples.join(", ")) } ". They are imported, but match no offer."
            }))
        } }
    }

    pub(super) fn card(&self, mapping: &str) -> Html {
        let body = html! {
            p {
                "Nothing is imported yet. " (pluralize(self.ready_count, "row")) " can be read, and " (format_count(self.rejected_count)) " cannot."
                @if let Some(consents) = self.consents() { " The file has " (consents) "." }
            }
            p.quiet { (with_code_spans(&capitalize(&self.description))) "." }
            @if let Some(advice) = self.causes.advice(self.ready_count + self.rejected_count) {
                (ui::notice(Tone::Warn, html! { (with_code_spans(&capitalize(&advice))) "." }))
            }
            pre.scroll tabindex="0" {
                @for (line, row) in &self.ready { "Line " (line) ": " (row) "\n" }
                @for reject in &self.rejected { "Line " (reject.line) " is rejected: " (reject.detail) "\n" }
            }
            details {
                summary { "Show the mapping, for " code { "rapport import --mapping" } }
                pre.scroll tabindex="0" { (mapping) }
            }
        };
        ui::card("Dry run", body)
    }

    fn add(&mut self, row: Row, kind: RowKind) {
        match row {
            Row::Ready(row) => {
                self.ready_count += 1;
                if kind == RowKind::Consents {
                    let consent: Json = serde_json::from_slice(&row.json).unwrap_or_default();
                    self.grant_count += u64::from(consent["state"] == "granted");
                    self.opt_out_count += u64::from(consent["state"].as_str().is_some_and(is_opt_out));
                    self.unreadable_count += u64::from(!consent["state"].as_str().is_some_and(is_readable));
                }
                if kind == RowKind::Purchases
                    && let Some(product) =
                        serde_json::from_slice::<Json>(&row.json).unwrap_or_default()["product"].as_str()
                {
                    *self.products.entry(product.to_owned()).or_default() += 1;
                }
                if self.ready.len() < SHOWN_MAX {
                    self.ready.push((row.line, String::from_utf8_lossy(&row.json).into_owned()));
                }
            }
            Row::Rejected(reject) => {
                self.rejected_count += 1;
                self.causes.add(&reject);
                if self.rejected.len() < SHOWN_MAX {
                    self.rejected.push(reject);
                }
            }
        }
    }
}
