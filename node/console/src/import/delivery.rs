//! Sends an upload to the import routes, which judge it like any other file.

use super::KINDS;
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, format_count, with_code_spans};
use crate::page_context::PageContext;
use crate::playbook::change::is_submitted;
use crate::ui::{self, Tone};
use crate::upload::Upload;
use maud::{Html, html};
use node_api::import::ImportAnswer;
use node_api::url::encode;
use node_runtime::random;
use node_tables::fields::RowKind;

/// The checkbox that overrides the guards.
const FORCE: &str = "force";

/// One import of a file, with any number of mappings.
pub struct Delivery<'a> {
    context: &'a PageContext,
    is_forced: bool,
    /// Makes the opt-outs of one mapping beat the undated grants of another.
    number: u64,
}

impl<'a> Delivery<'a> {
    pub fn new(context: &'a PageContext, form: &Form) -> Self {
        Delivery { context, is_forced: form.has(FORCE), number: random::nonce() }
    }

    pub async fn send(
        &self,
        upload: &Upload,
        kind: RowKind,
        mapping: &str,
    ) -> Result<ImportAnswer, ApiError> {
        self.post(upload, kind, mapping, &format!("force={}&part_of={}", self.is_forced, self.number)).await
    }

    /// What the guards find under each mapping, and whether they would stop any. Other errors are left to the import itself.
    pub async fn judge(&self, upload: &Upload, mappings: &[(RowKind, String)], form: &Form) -> (Html, bool) {
        let mut findings = Vec::new();
        for (kind, mapping) in mappings {
            match self.post(upload, *kind, mapping, "dry_run=true").await {
                Ok(answer) => {
                    findings.extend(answer.notes.into_iter().map(|note| (Tone::Info, note)));
                    if answer.unknown_customers > 0 {
                        let count = format_count(answer.unknown_customers);
                        findings.push((Tone::Warn, format!("unknown customers: {count}. The import creates them, so check the format of their IDs")));
                    }
                }
                Err(error) if error.problem.code == "import_stopped" => {
                    findings.push((Tone::Bad, error.detail().to_string()));
                    // The node then lists the file as at any door, and marketing waits for one of consents.
                    if is_submitted(form) && !self.is_forced {
                        let _ = self.send(upload, *kind, mapping).await;
                    }
                }
                Err(_) => {}
            }
        }

        let is_stopped = findings.iter().any(|(tone, _)| matches!(tone, Tone::Bad));
        let markup = html! {
            @for (tone, text) in findings { (ui::notice(tone, html! { (with_code_spans(&capitalize(&text))) "." })) }
            @if is_stopped { (form.field(FORCE, "The file is right: import it anyway").checkbox()) }
        };
        (markup, is_stopped)
    }

    pub fn is_forced(&self) -> bool {
        self.is_forced
    }

    async fn post(
        &self,
        upload: &Upload,
        kind: RowKind,
        mapping: &str,
        query: &str,
    ) -> Result<ImportAnswer, ApiError> {
        let route = KINDS.iter().find(|other| other.0 == kind).map_or("tags", |kind| kind.1);
        let route = format!("/v1/imports/{route}?source=console&{query}&mapping={}", encode(mapping));
        self.context.api.post_table(&route, &upload.bytes).await
    }
}
