//! Imports an uploaded table of attributes or consents: choose the file, map its columns, check a dry run, and read the result.

mod columns;
mod meanings;
mod dry_run;

use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{format_count, pluralize};
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::playbook::change::{self, Change};
use crate::ui::{self, Header, Tone};
use crate::upload::{Upload, run_blocking};
use actix_web::{HttpResponse, web};
use columns::{Columns, NewAttribute};
use dry_run::DryRun;
use maud::{Markup, html};
use meanings::Meanings;
use node_api::import::ImportAnswer;
use node_api::url::encode;
use node_tables::cell_values::bare_id;
use node_tables::cells::quoted;
use node_tables::column_plan::TableSchema;
use node_tables::fields::{FieldKind, RowKind};
use node_tables::proposal::ProposedMapping;
use node_tables::table_layout::TableRecord;
use node_web::access::rights::Right;
use playbook::Playbook;
use ring::digest::{SHA256, digest};
use std::collections::HashSet;

const PATH: &str = "/console/import";
/// Maximum rejected rows shown in the result.
const REJECTED_ROWS_MAX: usize = 20;
/// The hidden field with the hash of the mapping whose dry run the page has shown.
const PREVIEWED: &str = "previewed";
const KINDS: [(&str, &str, Right); 2] =
    [("tags", "Attributes", Right::Ingest), ("consents", "Consents", Right::LoadConsents)];

/// The link to the page, for those who may use it.
pub fn link(context: &PageContext) -> Markup {
    html! { @if require(context).is_ok() { (ui::link_button(PATH, "Upload customers", "")) } }
}

/// The file upload form, which is the first step.
pub fn file_card(context: &PageContext, form: &Form) -> Markup {
    let kinds = KINDS.into_iter().filter(|kind| context.may(kind.2)).map(|kind| (kind.0, kind.1));
    html! {
        form.card.narrow method="post" action=(PATH) enctype="multipart/form-data" {
            h2 { "Many customers" }
            p { "A file of attributes has a column with the customer ID, and one for each attribute. A file of consents has the columns "
                code { "customer,purpose,channel,state,at" } ", as in " code { "c-1,marketing,any,granted,2026-01-31" }
                " and " code { "c-1,profiling,any,granted,2026-01-31" }
                ". Offers need consent to marketing, and rules and audiences that read attributes also need consent to profiling. You can check and map the columns before anything is imported." }
            (context.form_fields())
            (form.field("kind", "The file contains").select(kinds))
            (form.field("file", "CSV file").hint("Or a workbook (.xlsx). Up to 8 MB. Load larger files with `rapport import`.").required().input("file"))
            (form.field("sheet", "Sheet of the workbook").placeholder("Detect").text())
            div.actions { button { "Upload" } }
        }
    }
}

/// `GET /console/import`
pub async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    require(&context)?;
    Ok(page(&context, &Form::default(), &file_card(&context, &Form::default())))
}

/// `POST /console/import`
pub async fn submit(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    require(&context)?;
    let mut form = context.read_form(payload).await?;
    context.require(KINDS[usize::from(is_consents(&form))].2)?;
    let Some(upload) = Upload::read(&context.core, &form, subject(&context, &form, &[])).await else {
        return Ok(page(&context, &form, &file_card(&context, &form)));
    };
    let schema = subject(&context, &form, &[]);
    let is_new = form.file("file").is_some();
    if is_new {
        let export = upload.export.clone();
        let owned_schema = schema.clone();
        if let Some(proposal) =
            run_blocking(&form, "", move || Ok(ProposedMapping::new(&export, &owned_schema))).await
        {
            columns::prefill(&context, &upload, &schema, proposal, &mut form);
        }
    }
    let meanings = if is_consents(&form) { Some(Meanings::read(&upload, &mut form).await) } else { None };

    // What a proposal leaves open is no error of the user's.
    let discarded = is_new.then(|| form.clone());
    let checked = check(&context, &upload, meanings.as_ref(), discarded.as_ref().unwrap_or(&form)).await;

    let mut preview = None;
    if let Some((mut columns, dry_run)) = checked {
        let hash = hex::encode(digest(&SHA256, columns.mapping_text().as_bytes()));
        if change::is_submitted(&form) {
            if form.has(PREVIEWED) && form.text(PREVIEWED) != hash {
                form.fail("", "Your choices have changed. Check the new dry run, and import again.");
            } else if let Some(response) = Box::pin(apply(&context, &upload, &columns, &mut form)).await? {
                return Ok(response);
            }
        }
        columns.mapping.settings.extend(dry_run.settled_formats.iter().cloned());
        preview = Some(
            html! { input type="hidden" name=(PREVIEWED) value=(hash); (dry_run.card(&columns.mapping_text())) },
        );
    }

    let body = html! {
        form method="post" action=(PATH) {
            (context.form_fields())
            @for name in ["kind", "sheet"] { input type="hidden" name=(name) value=(form.text(name)); }
            (upload.preview())
            (columns::fields(&context, &upload, &subject(&context, &form, &[]), &form))
            @if let Some(meanings) = &meanings { (meanings.fields(&form)) }
            @if let Some(preview) = &preview { (preview) }
            p.quiet { "New attributes are reviewed first. The file is imported when you publish them." }
            div.actions {
                // The Enter key presses the first button, which must not import.
                button.primary[preview.is_none()] name="do" value="preview" { "Preview" }
                @if preview.is_some() { button.primary name="do" value="review" { "Import" } }
                (ui::link_button(PATH, "Choose another file", ""))
            }
        }
    };
    Ok(page(&context, &form, &body))
}

/// Normalises a phone number or an e-mail address as the customer search does.
pub fn normalize_address(context: &PageContext, text: &str) -> Option<String> {
    normalized(context.formatter.playbook()?, text)
}

fn normalized(playbook: &Playbook, text: &str) -> Option<String> {
    let (address, kind) = playbook.normalize_address(bare_id(text));
    kind.map(|_| address)
}

/// Refuses a user who may import neither attributes nor consents.
pub fn require(context: &PageContext) -> Result<(), ApiError> {
    context.require(Right::LoadConsents).or_else(|_| context.require(Right::Ingest))
}

fn is_consents(form: &Form) -> bool {
    form.text("kind") == "consents"
}

/// Reads the playbook again, because this request may have published attributes.
fn subject(context: &PageContext, form: &Form, created: &[NewAttribute]) -> TableSchema {
    let active = context.core.node.playbook();
    let zone = active.as_ref().and_then(|active| active.playbook.tenant.import_zone.clone());
    if is_consents(form) {
        return TableSchema {
            defaults: TableSchema::opt_out("console".to_owned(), None),
            zone,
            ..TableSchema::plain(RowKind::Consents)
        };
    }
    let tags = active.iter().flat_map(|active| {
        active
            .playbook
            .tags
            .values()
            .filter(|tag| tag.derived.is_none() && !active.playbook.is_list_tag(tag.number))
    });
    let declared = tags.map(|tag| (tag.id.to_string(), FieldKind::from_tag_kind(tag.kind)));
    let declared_fields = declared.chain(created.iter().map(|new| (new.edit.id.clone(), new.kind))).collect();
    TableSchema { declared_fields, zone, ..TableSchema::plain(RowKind::Tags) }
}

/// Reads the user's choices, and the file with them. `None` if the form has errors.
async fn check(
    context: &PageContext,
    upload: &Upload,
    meanings: Option<&Meanings>,
    form: &Form,
) -> Option<(Columns, DryRun)> {
    let mut columns = columns::read(upload, &subject(context, form, &[]), form);
    if let Some(meanings) = meanings {
        meanings.add_to(&mut columns.mapping, form);
    }
    if !form.is_valid() {
        return None;
    }

    let upload = upload.clone();
    let mapping = columns.mapping_text();
    let schema = subject(context, form, &columns.created);
    let dry_run = run_blocking(form, "", move || DryRun::new(&upload, &mapping, &schema)).await?;
    Some((columns, dry_run))
}

/// `None` if the form has errors.
async fn apply(
    context: &PageContext,
    upload: &Upload,
    columns: &Columns,
    form: &mut Form,
) -> Result<Option<HttpResponse>, ApiError> {
    let Columns { aliases, created, .. } = columns;
    if !created.is_empty() {
        let summary = format!("Create {} for {}", pluralize(created.len() as u64, "attribute"), upload.name);
        let edits = created.iter().map(|new| new.edit.clone()).collect();
        match change::submit(context, form, Change { summary, edits, success_path: PATH.to_owned() }).await? {
            Ok(response) if form.text("do") != "publish" => return Ok(Some(response)),
            Ok(_) => created.iter().for_each(|new| form.set(&new.field, &new.edit.id)),
            Err(rejected) => {
                form.add_api_error(rejected.error(), &[]);
                return Ok(None);
            }
        }
    }
    let kind = KINDS[usize::from(is_consents(form))].0;
    let route = format!("/v1/imports/{kind}?source=console&mapping={}", encode(&columns.mapping_text()));
    let Ok(report) =
        context.api.post_table(&route, &upload.bytes).await.map_err(|error| form.add_api_error(&error, &[]))
    else {
        return Ok(None);
    };
    let body = html! {
        (result(&upload.name, &report))
        @if let Some(columns) = aliases.clone() && let Some(table) = alias_table(context, upload, form, columns, &report).await {
            @match context.api.post_table("/v1/imports/aliases", table.as_bytes()).await {
                Ok(report) => { (result("Further IDs", &report)) }
                Err(error) => { (error_notice("The result for further IDs", &error)) }
            }
        }
        (file_card(context, &Form::default()))
    };
    Ok(Some(page(context, form, &body)))
}

/// The addresses in some columns as a table of aliases, without the rows that are listed as rejected.
async fn alias_table(
    context: &PageContext,
    upload: &Upload,
    form: &Form,
    (id_column, alias_columns): (usize, Vec<usize>),
    imported: &ImportAnswer,
) -> Option<String> {
    let upload = upload.clone();
    let playbook = context.core.node.playbook()?.playbook;
    let rejected: HashSet<String> = imported.rejected.iter().filter_map(|row| row.customer.clone()).collect();
    run_blocking(form, "", move || {
        let mut records = upload.export.records()?;
        let mut table = "customer,alias\n".to_owned();
        while let Some(record) = records.next_record()? {
            let TableRecord::Cells { cells, .. } = record else { continue };
            let id = bare_id(cells.get(id_column));
            let columns = alias_columns.iter().filter(|_| !rejected.contains(id));
            for alias in columns.filter_map(|column| normalized(&playbook, cells.get(*column))) {
                table += &format!("{},{}\n", quoted(id, ','), quoted(&alias, ','));
            }
        }
        Ok(table)
    })
    .await
}

pub fn result(name: &str, report: &ImportAnswer) -> Markup {
    let is_clean =
        report.rejected_count == 0 && report.older_than_stored == 0 && report.applied + report.unchanged > 0;
    let text = html! {
        bdi { (name) } ": " (pluralize(report.applied, "row")) " applied, " (format_count(report.unchanged)) " unchanged, "
        (format_count(report.rejected_count)) " rejected. " (pluralize(report.created, "customer")) " created."
        @if report.granted + report.withdrawn > 0 {
            " " (pluralize(report.granted, "consent")) " granted, " (format_count(report.withdrawn)) " withdrawn."
        }
        @if report.older_than_stored > 0 {
            " Older than stored: " (pluralize(report.older_than_stored, "row")) ". The stored values still apply."
        }
        @if report.hold.is_some() { " Marketing is paused until you upload this file again." }
        @if !report.rejected.is_empty() {
            ul { @for line in report.rejected.iter().take(REJECTED_ROWS_MAX) {
                li { @if let Some(id) = &line.customer { bdi { (id) } ": " } (line.detail) }
            } }
        }
    };
    ui::notice(if is_clean { Tone::Good } else { Tone::Warn }, text)
}

fn page(context: &PageContext, form: &Form, body: &Markup) -> HttpResponse {
    let header = Header::new("Upload customers").back("Setup", "/console/setup");
    context.form_page(
        "Upload customers",
        MenuItem::Customers,
        &html! { (header) (form.errors()) (body) },
        form,
    )
}
