//! Imports an uploaded table of attributes, consents or purchases: choose the file, map its columns, check a dry run, and read the result.

pub mod columns;
pub mod meanings;
pub mod kept;
mod dry_run;
pub mod delivery;

use crate::api_client::ApiError;
use crate::customer::identifiers;
use crate::form::Form;
use crate::formatting::{capitalize, format_count, pluralize, with_code_spans};
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::playbook::change::{self, Change};
use crate::ui::{self, Header, Tone};
use crate::upload::{COLUMNS_MAX, Upload, run_blocking};
use actix_web::{HttpResponse, web};
use aws_lc_rs::digest::{SHA256, digest};
use columns::{Columns, NewAttribute};
use delivery::Delivery;
use dry_run::DryRun;
use kept::Kept;
use maud::{Html, html};
use meanings::Meanings;
use node_api::import::ImportAnswer;
use node_tables::cell_values::bare_id;
use node_tables::cells::quoted;
use node_tables::column_plan::TableSchema;
use node_tables::consent_column::ConsentGuess;
use node_tables::fields::{FieldKind, RowKind};
use node_tables::proposal::ProposedMapping;
use node_tables::proposal::consents::ConsentColumn;
use node_tables::table_layout::TableRecord;
use node_web::access::rights::Right;
use playbook::Playbook;
use std::collections::HashSet;

pub const PATH: &str = "/console/import";
/// Maximum rejected rows shown in the result.
const REJECTED_ROWS_MAX: usize = 20;
/// The hidden field with the hash of the mapping whose dry run the page has shown.
const PREVIEWED: &str = "previewed";
/// The hidden field with the column of consents that the purpose and the channel are about.
const STATE_COLUMN: &str = "state-column";
/// The checkbox that accepts a file without some columns of its kept mapping.
const WITHOUT_COLUMNS: &str = "without-columns";
const KINDS: [(RowKind, &str, &str, Right); 3] = [
    (RowKind::Tags, "tags", "Attributes", Right::Ingest),
    (RowKind::Consents, "consents", "Consents", Right::LoadConsents),
    (RowKind::Purchases, "purchases", "Purchases", Right::Ingest),
];

/// The link to the page, for those who may use it.
pub fn link(context: &PageContext) -> Html {
    html! { @if require(context).is_ok() { (ui::link_button(PATH, "Upload customers", "")) } }
}

/// The file upload form, which is the first step.
pub fn file_card(context: &PageContext, form: &Form) -> Html {
    let kinds = KINDS.into_iter().filter(|kind| context.may(kind.3)).map(|kind| (kind.1, kind.2));
    html! {
        form.card.narrow method="post" action=(PATH) enctype="multipart/form-data" {
            h2 { "Many customers" }
            p { "A file of attributes has a column with the customer ID, and one for each attribute. A file of consents has the columns "
                code { "customer,purpose,channel,state,at" } ", as in " code { "c-1,marketing,any,granted,2026-01-31" }
                " and " code { "c-1,profiling,any,granted,2026-01-31" }
                ". Offers need consent to marketing, and rules and audiences that read attributes also need consent to profiling. A file of purchases has the customer, the product and the date." }
            p { "A file with the columns of an earlier one is read in the same way. You can check that before anything is imported." }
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
    let form = Form::from_pairs(&[("kind", context.query().text("kind"))]);
    Ok(page(&context, &form, &file_card(&context, &form)))
}

/// `POST /console/import`
pub async fn submit(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    require(&context)?;
    let mut form = context.read_form(payload).await?;
    let (kind, .., right) = kind_of(&form);
    context.require(right)?;
    let schema = subject(&context, &form, &[]);
    let Some(upload) = Upload::read(&context.core, &form, schema.clone()).await else {
        return Ok(page(&context, &form, &file_card(&context, &form)));
    };

    let kept = kept::find(&context.core, kind, &upload).await?;
    let is_kept = kept.is_some();
    let Kept { mapping: base, mut consents, new_columns, missing_columns } = match kept {
        Some(kept) => kept,
        None => Kept {
            mapping: guess(&upload, &schema, &form).await,
            consents: Vec::new(),
            new_columns: Vec::new(),
            missing_columns: Vec::new(),
        },
    };
    let is_new = form.file("file").is_some();
    if is_new && is_kept {
        columns::prefill_kept(&context, &upload, &base, &new_columns, &mut form);
    } else if is_new {
        columns::prefill(&context, &upload, &schema, base.clone(), &mut form);
    }

    // What a proposal leaves open is no error of the user's.
    let mut checked_form = form.clone();
    let mut columns = columns::read(&upload, &schema, base, &checked_form);
    let mut meanings = read_meanings(&upload, &mut columns.mapping, &mut checked_form).await;
    if context.may(Right::LoadConsents) {
        for mapping in &mut consents {
            mapping.id = columns.mapping.id.or(mapping.id);
            meanings.extend(ask_meanings(&upload, mapping, false, &mut checked_form).await);
        }
    }
    let dry_run = check(&context, &upload, &columns, &checked_form).await;
    form = if is_new { Form::from_pairs(&as_pairs(&checked_form)) } else { checked_form };

    let mut preview = None;
    if let Some(dry_run) = dry_run {
        let hash = hex::encode(digest(&SHA256, columns.mapping_text().as_bytes()));
        let delivery = Delivery::new(&context, &form);
        let (consent_counts, mappings) = check_consents(&context, &upload, &columns, &consents, &form).await;
        let (findings, is_stopped) = Box::pin(delivery.judge(&upload, &mappings, &form)).await;

        if change::is_submitted(&form) {
            if !missing_columns.is_empty() && !form.has(WITHOUT_COLUMNS) {
                form.fail(WITHOUT_COLUMNS, "Confirm this, or upload a file with these columns.");
            } else if is_stopped && !delivery.is_forced() {
                form.fail("", "Nothing was imported. Correct the file, or confirm below that it is right.");
            } else if form.has(PREVIEWED) && form.text(PREVIEWED) != hash {
                form.fail("", "Your choices have changed. Check the new dry run, and import again.");
            } else if let Some(response) =
                Box::pin(apply(&context, &delivery, &upload, (&columns, &dry_run), &consents, &mut form))
                    .await?
            {
                return Ok(response);
            }
        }
        columns.mapping.add_settings(dry_run.settled_formats.iter().cloned());
        preview = Some(
            html! { input type="hidden" name=(PREVIEWED) value=(hash); (dry_run.card(&columns.mapping_text())) (consent_counts) (dry_run.unknown_products(context.formatter.playbook())) (findings) },
        );
    }

    let body = html! {
        form method="post" action=(PATH) {
            (context.form_fields())
            @for name in ["kind", "sheet", STATE_COLUMN] { input type="hidden" name=(name) value=(form.text(name)); }
            @if is_kept { (kept_notice(&context, &upload, &consents)) }
            @if !missing_columns.is_empty() {
                (ui::notice(Tone::Warn, html! { "The last file also had " bdi { (missing_columns.join(", ")) } ". Nothing is imported from these columns." }))
                (form.field(WITHOUT_COLUMNS, "Import the file without them").checkbox())
            }
            @for warning in &columns.mapping.warnings { (ui::notice(Tone::Warn, html! { (with_code_spans(&capitalize(warning))) "." })) }
            (upload.preview())
            (columns::fields(&context, &upload, &subject(&context, &form, &[]), &form))
            (meanings_card(kind, &meanings, &form))
            @if let Some(preview) = &preview { (preview) }
            @if kind == RowKind::Tags { p.quiet { "New attributes are reviewed first. The file is imported when you publish them." } }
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

fn kind_of(form: &Form) -> (RowKind, &'static str, &'static str, Right) {
    KINDS.into_iter().find(|kind| kind.1 == form.text("kind")).unwrap_or(KINDS[0])
}

fn as_pairs(form: &Form) -> Vec<(&str, &str)> {
    form.pairs().iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
}

async fn guess(upload: &Upload, schema: &TableSchema, form: &Form) -> ProposedMapping {
    let mut by_names = ProposedMapping::empty(&upload.export, schema.kind);
    by_names.id = None;
    if upload.columns().len() > COLUMNS_MAX && schema.kind != RowKind::Purchases {
        return by_names;
    }

    let (export, owned_schema) = (upload.export.clone(), schema.clone());
    let guess = run_blocking(form, "", move || {
        let mut mapping = ProposedMapping::new(&export, &owned_schema);
        let doubtful = mapping.doubtful_columns(&export).filter(|_| owned_schema.kind == RowKind::Purchases);
        mapping
            .warnings
            .extend(doubtful.map(|list| format!("skipped, but may be a status, price or date: {list}")));
        Ok(mapping)
    });
    guess.await.unwrap_or(by_names)
}

fn kept_notice(context: &PageContext, upload: &Upload, consents: &[ProposedMapping]) -> Html {
    let columns =
        consents.iter().filter_map(|mapping| Some(upload.columns()[mapping.column_of("state")?].as_str()));
    let columns = Vec::from_iter(columns).join(", ");
    html! {
        (ui::notice(Tone::Info, html! {
            "This file is read like the last one with these columns."
            @if !columns.is_empty() && context.may(Right::LoadConsents) { " The consents in " bdi { (columns) } " are imported too." }
        }))
        @if !columns.is_empty() && !context.may(Right::LoadConsents) {
            (ui::notice(Tone::Warn, html! {
                "The consents in " bdi { (columns) } " are not imported. That needs one of the roles " (Right::LoadConsents.allowed_roles()) "."
            }))
        }
    }
}

/// Applies the user's choices for the values of the status, and for the purpose and the channel of consents.
async fn read_meanings(upload: &Upload, mapping: &mut ProposedMapping, form: &mut Form) -> Vec<Meanings> {
    let is_named_like_a_choice = |index: usize| ConsentGuess::from_name(&upload.columns()[index]).is_some();
    let is_consents = mapping.kind() == RowKind::Consents;
    // A column such as `state` has the words of the API.
    let needs_answers =
        mapping.column_of("state").is_some_and(|index| !is_consents || is_named_like_a_choice(index));

    let all = ask_meanings(upload, mapping, needs_answers, form).await;

    if let Some(index) = mapping.column_of("state").filter(|_| is_consents) {
        // Otherwise a newly chosen column about SMS would grant consent in every channel.
        let was_chosen = if form.has(STATE_COLUMN) {
            form.text(STATE_COLUMN) == index.to_string()
        } else {
            form.has("channel")
        };
        let export = upload.export.clone();
        let column = run_blocking(form, "", move || Ok(ConsentColumn::read(&export, index))).await.flatten();
        if let Some(column) = column.filter(|_| !was_chosen) {
            form.set("purpose", column.purpose);
            form.set("channel", column.channel);
        }
        form.set(STATE_COLUMN, index);
    }
    if is_consents {
        let constants = ["purpose", "channel"].into_iter().filter(|name| form.has(name));
        mapping.settings.retain(|(key, _)| *key != "constants");
        mapping.set_constants(&Vec::from_iter(constants.map(|name| (name, form.text(name)))));
    }
    all
}

/// Applies the user's answers about the values of a status column. Unless `is_always_asked`, only for consents that have a new word.
async fn ask_meanings(
    upload: &Upload,
    mapping: &mut ProposedMapping,
    is_always_asked: bool,
    form: &mut Form,
) -> Vec<Meanings> {
    let (export, copy) = (upload.export.clone(), mapping.clone());
    let read = move || {
        let states = copy.column_of("state").filter(|_| copy.kind() == RowKind::Consents);
        let is_asked = is_always_asked || states.is_some_and(|index| copy.has_new_words(&export, index));
        Ok(if is_asked { Meanings::read(&export, &copy) } else { Vec::new() })
    };

    let all = run_blocking(form, "", read).await.unwrap_or_default();
    for meanings in &all {
        meanings.apply(mapping, form);
        meanings.require(form);
    }
    all
}

/// Counts the consents in a table of customers. Also returns the mappings that the node can judge already.
async fn check_consents(
    context: &PageContext,
    upload: &Upload,
    columns: &Columns,
    consents: &[ProposedMapping],
    form: &Form,
) -> (Html, Vec<(RowKind, String)>) {
    let schema = subject(context, &Form::from_pairs(&[("kind", "consents")]), &[]);
    let mut mappings =
        Vec::from_iter(columns.created.is_empty().then(|| (columns.mapping.kind(), columns.mapping_text())));
    let mut counts = Vec::new();

    for mapping in consents.iter().filter(|_| context.may(Right::LoadConsents)) {
        mappings.push((RowKind::Consents, mapping.to_string()));
        let (file, text, schema) = (upload.clone(), mapping.to_string(), schema.clone());
        let dry_run = run_blocking(form, "", move || DryRun::new(&file, &text, &schema)).await;
        let column = mapping.column_of("state").map(|index| &upload.columns()[index]);
        counts.extend(column.zip(dry_run.and_then(|dry_run| dry_run.consents())));
    }
    (
        html! { @for (column, text) in counts { p { "The column " bdi { (column) } " has " (text) "." } } },
        mappings,
    )
}

fn meanings_card(kind: RowKind, meanings: &[Meanings], form: &Form) -> Html {
    let fields = html! {
        div.fields {
            @for meanings in meanings { (meanings.fields(form)) }
            @if kind == RowKind::Consents {
                (form.field("purpose", "Purpose, if no column has it").placeholder("marketing").text())
                (form.field("channel", "Channel, if no column has it").placeholder("any").text())
            }
        }
    };
    html! { @if kind == RowKind::Consents || !meanings.is_empty() { (ui::card("What the rows record", fields)) } }
}

/// Reads the playbook again, because this request may have published attributes.
fn subject(context: &PageContext, form: &Form, created: &[NewAttribute]) -> TableSchema {
    let active = context.core.node.playbook();
    let zone = active.as_ref().and_then(|active| active.playbook.tenant.import_zone.clone());
    let kind = kind_of(form).0;
    if kind == RowKind::Purchases {
        let currency = active.map(|active| active.playbook.tenant.currency.to_string());
        return TableSchema { zone, currency, ..TableSchema::plain(kind) };
    }
    if kind == RowKind::Consents {
        return TableSchema {
            defaults: TableSchema::opt_out("console".to_owned(), None),
            zone,
            ..TableSchema::plain(RowKind::Consents)
        };
    }
    let tags = active.iter().flat_map(|active| {
        active.playbook.tags.values().filter(|tag| {
            tag.derived.is_none() && !tag.has_formula && !active.playbook.is_list_tag(tag.number)
        })
    });
    let declared = tags.map(|tag| (tag.id.to_string(), FieldKind::from_tag_kind(tag.kind)));
    let declared_fields = declared.chain(created.iter().map(|new| (new.edit.id.clone(), new.kind))).collect();
    TableSchema { declared_fields, zone, ..TableSchema::plain(RowKind::Tags) }
}

/// Reads the file with the user's choices. `None` if the form has errors.
async fn check(context: &PageContext, upload: &Upload, columns: &Columns, form: &Form) -> Option<DryRun> {
    if !form.is_valid() {
        return None;
    }

    let upload = upload.clone();
    let mapping = columns.mapping_text();
    let schema = subject(context, form, &columns.created);
    run_blocking(form, "", move || DryRun::new(&upload, &mapping, &schema)).await
}

/// `None` if the form has errors.
async fn apply(
    context: &PageContext,
    delivery: &Delivery<'_>,
    upload: &Upload,
    (columns, dry_run): (&Columns, &DryRun),
    consents: &[ProposedMapping],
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
    let sent = delivery.send(upload, columns.mapping.kind(), &columns.mapping_text()).await;
    let Ok(report) = sent.map_err(|error| form.add_api_error(&error, &[])) else { return Ok(None) };

    let mut mapping = columns.mapping.clone();
    mapping.add_settings(dry_run.settled_formats.iter().cloned());
    let kept = if mapping.id.is_some() {
        kept::keep(&context.core, upload, &mapping, consents).await
    } else {
        Ok(())
    };

    let body = html! {
        (result(&upload.name, &report))
        @for mapping in consents.iter().filter(|_| context.may(Right::LoadConsents)) {
            @match delivery.send(upload, RowKind::Consents, &mapping.to_string()).await {
                Ok(report) => { (result("Consents", &report)) }
                Err(error) => { (error_notice("The result for consents", &error)) }
            }
        }
        @if let Err(error) = &kept { (error_notice("The mapping for the next file", error)) }
        @if let Some(columns) = aliases.clone() { (import_aliases(context, upload, form, columns, &report).await) }
        (file_card(context, &Form::default()))
    };
    Ok(Some(page(context, form, &body)))
}

/// Makes the addresses in some columns further ids of their customers, by which an agent finds them.
pub async fn import_aliases(
    context: &PageContext,
    upload: &Upload,
    form: &Form,
    columns: (usize, Vec<usize>),
    imported: &ImportAnswer,
) -> Html {
    let Some(table) = alias_table(context, upload, form, columns, imported).await else { return html! {} };
    match context.api.post_table("/v1/imports/aliases", table.as_bytes()).await {
        Ok(report) => {
            html! { (result("Further IDs", &report)) (identifiers::links_to_holders(&table, &report)) }
        }
        Err(error) => error_notice("The result for further IDs", &error),
    }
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

pub fn result(name: &str, report: &ImportAnswer) -> Html {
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
        @for note in &report.notes { " " (with_code_spans(&capitalize(note))) "." }
        @if report.waiting_count > 0 { " Returns that match no purchase, and wait for it: " (format_count(report.waiting_count)) "." }
        @if !report.waiting.is_empty() {
            ul { @for line in report.waiting.iter().take(REJECTED_ROWS_MAX) {
                li { "Line " (line.index + 1) @if let Some(id) = &line.customer { ", customer " bdi { (id) } } }
            } }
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

fn page(context: &PageContext, form: &Form, body: &Html) -> HttpResponse {
    let title = if kind_of(form).0 == RowKind::Purchases { "Upload purchases" } else { "Upload customers" };
    let header = Header::new(title).back("Setup", "/console/setup");
    context.form_page(title, MenuItem::Customers, &html! { (header) (form.errors()) (body) }, form)
}
