//! Imports an uploaded table of attributes or consents: choose the file, map its columns, and read the result.

mod columns;

use crate::form::Form;
use crate::formatting::{grouped, many};
use crate::layout::{Place, refusal};
use crate::own_api::ApiRefusal;
use crate::playbook::change::{self, Change};
use crate::ui::{self, Header, Tone};
use crate::upload::{Upload, off_thread};
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use columns::{Columns, NewAttribute};
use maud::{Markup, html};
use node_api::import::ImportAnswer;
use node_api::url::encode;
use node_tables::TableError;
use node_tables::cells::quoted;
use node_tables::column_plan::TableSubject;
use node_tables::fields::{FieldKind, RowKind};
use node_tables::mapping::Mapping;
use node_tables::table_form::TableRecord;
use node_tables::words::bare_id;
use node_web::access::rights::Right;
use playbook::Playbook;
use std::collections::HashSet;

const PATH: &str = "/console/import";
/// Rejected rows that a result lists.
const LISTED_MAX: usize = 20;
const KINDS: [(&str, &str, Right); 2] =
    [("tags", "Attributes", Right::Ingest), ("consents", "Consents", Right::LoadConsents)];

/// The link to the page, for those who may use it.
pub fn link(visit: &Visit) -> Markup {
    html! { @if require(visit).is_ok() { (ui::link_button(PATH, "Upload customers", "")) } }
}

/// The first step.
pub fn file_card(visit: &Visit, form: &Form) -> Markup {
    let kinds = KINDS.into_iter().filter(|kind| visit.may(kind.2)).map(|kind| (kind.0, kind.1));
    html! {
        form.card.narrow method="post" action=(PATH) enctype="multipart/form-data" {
            h2 { "Many customers" }
            p { "A file of attributes has a column with the customer ID, and one for each attribute. A file of consents has the columns "
                code { "customer,purpose,channel,state,at" } ", as in " code { "c-1,marketing,any,granted,2026-01-31" }
                ". You can check and map the columns before anything is imported." }
            (visit.form_fields())
            (form.field("kind", "The file contains").select(kinds))
            (form.field("file", "CSV file").hint("Up to 8 MB. Load larger files with `rapport import`.").required().input("file"))
            div.actions { button { "Upload" } }
        }
    }
}

/// `GET /console/import`
pub async fn show(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    require(&visit)?;
    Ok(page(&visit, &Form::default(), &file_card(&visit, &Form::default())))
}

/// `POST /console/import`
pub async fn submit(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    require(&visit)?;
    let mut form = visit.read_form(payload).await?;
    visit.require(KINDS[usize::from(is_consents(&form))].2)?;
    let Some(upload) = Upload::read(&form, subject(&visit, &form, &[])).await else {
        return Ok(page(&visit, &form, &file_card(&visit, &form)));
    };
    if form.file("file").is_some() {
        columns::propose(&visit, &upload, &subject(&visit, &form, &[]), &mut form);
    } else if change::is_submitted(&form)
        && let Some(response) = Box::pin(apply(&visit, &upload, &mut form)).await?
    {
        return Ok(response);
    }
    let body = html! {
        form method="post" action=(PATH) {
            (visit.form_fields())
            input type="hidden" name="kind" value=(form.text("kind"));
            (upload.preview())
            (columns::fields(&visit, &upload, &subject(&visit, &form, &[]), &form))
            p.quiet { "New attributes are reviewed first. The file is imported when you publish them." }
            div.actions {
                button.primary name="do" value="review" { "Import" }
                (ui::link_button(PATH, "Choose another file", ""))
            }
        }
    };
    Ok(page(&visit, &form, &body))
}

/// A phone number or an e-mail address in the form that the customer search looks for.
pub fn address(visit: &Visit, text: &str) -> Option<String> {
    normalized(visit.formatter.playbook()?, text)
}

fn normalized(playbook: &Playbook, text: &str) -> Option<String> {
    let (address, kind) = playbook.normalize_address(bare_id(text));
    kind.map(|_| address)
}

/// Refuses a user who may import neither attributes nor consents.
pub fn require(visit: &Visit) -> Result<(), ApiRefusal> {
    visit.require(Right::LoadConsents).or_else(|_| visit.require(Right::Ingest))
}

fn is_consents(form: &Form) -> bool {
    form.text("kind") == "consents"
}

/// Reads the playbook again, because this request may have published attributes.
fn subject(visit: &Visit, form: &Form, created: &[NewAttribute]) -> TableSubject {
    if is_consents(form) {
        return TableSubject::plain(RowKind::Consents);
    }
    let active = visit.core.node.playbook();
    let tags = active.iter().flat_map(|active| {
        active
            .playbook
            .tags
            .values()
            .filter(|tag| tag.derived.is_none() && !active.playbook.is_list_tag(tag.number))
    });
    let known = tags.map(|tag| (tag.id.to_string(), FieldKind::of_tag(tag.kind)));
    let free_fields = known.chain(created.iter().map(|new| (new.edit.id.clone(), new.kind))).collect();
    TableSubject { free_fields, ..TableSubject::plain(RowKind::Tags) }
}

/// `None` if the form has errors.
async fn apply(visit: &Visit, upload: &Upload, form: &mut Form) -> Result<Option<HttpResponse>, ApiRefusal> {
    let Columns { mapping, aliases, created } = columns::read(upload, &subject(visit, form, &[]), form);
    let (file, parsed, subject) = (upload.clone(), Mapping::parse(&mapping), subject(visit, form, &created));
    let check = move || file.table(&parsed.map_err(TableError::Unclear)?, &subject);
    if !form.is_valid() || off_thread(form, "", check).await.is_none() {
        return Ok(None);
    }
    if !created.is_empty() {
        let summary = format!("Create {} for {}", many(created.len() as u64, "attribute"), upload.name);
        let edits = created.iter().map(|new| new.edit.clone()).collect();
        match change::submit(visit, form, Change { summary, edits, done: PATH.to_owned() }).await? {
            Ok(response) if form.text("do") != "publish" => return Ok(Some(response)),
            Ok(_) => created.iter().for_each(|new| form.set(&new.field, &new.edit.id)),
            Err(rejected) => {
                form.refuse(rejected.refusal(), &[]);
                return Ok(None);
            }
        }
    }
    let kind = KINDS[usize::from(is_consents(form))].0;
    let route = format!("/v1/imports/{kind}?source=console&mapping={}", encode(&mapping));
    let Ok(answer) = visit.api.post_table(&route, &upload.bytes).await.map_err(|why| form.refuse(&why, &[]))
    else {
        return Ok(None);
    };
    let body = html! {
        (result(&upload.name, &answer))
        @if let Some(columns) = aliases && let Some(table) = alias_table(visit, upload, form, columns, &answer).await {
            @match visit.api.post_table("/v1/imports/aliases", table.as_bytes()).await {
                Ok(answer) => { (result("Further IDs", &answer)) }
                Err(why) => { (refusal("The result for further IDs", &why)) }
            }
        }
        (file_card(visit, &Form::default()))
    };
    Ok(Some(page(visit, form, &body)))
}

/// The addresses in one column as a table of aliases, without the rows that are listed as rejected.
async fn alias_table(
    visit: &Visit,
    upload: &Upload,
    form: &Form,
    (id_column, alias_column): (usize, usize),
    imported: &ImportAnswer,
) -> Option<String> {
    let (upload, playbook) = (upload.clone(), visit.core.node.playbook()?.playbook);
    let rejected: HashSet<String> = imported.rejected.iter().filter_map(|row| row.customer.clone()).collect();
    off_thread(form, "", move || {
        let (mut records, mut table) = (upload.records(), "customer,alias\n".to_owned());
        while let Some(record) = records.next_record()? {
            let TableRecord::Cells { cells, .. } = record else { continue };
            let id = bare_id(cells.get(id_column));
            if let Some(alias) =
                normalized(&playbook, cells.get(alias_column)).filter(|_| !rejected.contains(id))
            {
                table += &format!("{},{}\n", quoted(id, ','), quoted(&alias, ','));
            }
        }
        Ok(table)
    })
    .await
}

fn result(name: &str, answer: &ImportAnswer) -> Markup {
    let is_clean = answer.rejected_count == 0 && answer.applied + answer.unchanged > 0;
    let text = html! {
        bdi { (name) } ": " (many(answer.applied, "row")) " applied, " (grouped(answer.unchanged)) " unchanged, "
        (grouped(answer.rejected_count)) " rejected. " (many(answer.created, "customer")) " created."
        @if answer.hold.is_some() { " Marketing is paused until you upload this file again." }
        @if !answer.rejected.is_empty() {
            ul { @for line in answer.rejected.iter().take(LISTED_MAX) {
                li { @if let Some(id) = &line.customer { bdi { (id) } ": " } (line.detail) }
            } }
        }
    };
    ui::notice(if is_clean { Tone::Good } else { Tone::Warn }, text)
}

fn page(visit: &Visit, form: &Form, body: &Markup) -> HttpResponse {
    let header = Header::new("Upload customers").back("Setup", "/console/setup");
    visit.form_page("Upload customers", Place::Customers, &html! { (header) (form.errors()) (body) }, form)
}
