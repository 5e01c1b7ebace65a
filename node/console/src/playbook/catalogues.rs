//! Downloads a catalogue's table, and refreshes it from an uploaded file.

use super::{active_playbook, change};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, pluralize};
use crate::import::kept::{self, Kept};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Header, Tone};
use crate::upload::{Upload, run_blocking};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::url::encode;
use node_playbooks::files::product_tables::refresh::Refresh;
use node_playbooks::files::product_tables::{
    catalogues, conventions, declaration, first_defaults, read_table,
};
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::export::{Export, Role};
use node_tables::fields::RowKind;
use node_tables::ids::unique_slug;
use node_tables::mapping::Mapping;
use node_tables::products::new_mapping::{new_mapping, warn_of_missing};
use node_tables::products::{ProductFile, spreadsheet};
use node_tables::proposal::ProposedMapping;
use node_web::access::rights::Right;
use node_web::error::Problem;
use std::collections::BTreeMap;

pub(super) const PATH: &str = "/console/offers/catalogues";
const TITLE: &str = "Product tables";
/// Of each kind of change.
const SHOWN_MAX: usize = 10;

/// `GET /console/offers/catalogues`, or with `download=ID` that catalogue's table.
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Draft)?;
    let query = context.query();
    if query.has("download") {
        let id = query.text("download").to_owned();
        let files = change::files_of(&context, &change::active_id(&context)).await?;
        let write = move || read_table(&files, &id).map(|(_, table)| spreadsheet::write(&table));
        let file = context
            .core
            .blocking_pool
            .run(write)
            .await?
            .map_err(|detail| Problem::not_found("not_found", detail))?;
        context.attach_csv(query.text("download"), file);
    }
    list_page(&context, &Form::default())
}

/// `POST /console/offers/catalogues`: shows what the file changes, and then saves that.
pub(super) async fn upload(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    context.require(Right::Draft)?;
    let form = context.read_form(payload).await?;
    let catalogue = form.required("catalogue");
    let Some(upload) = Upload::read(&context.core, &form, TableSchema::plain(RowKind::Products))
        .await
        .filter(|_| form.is_valid())
    else {
        return list_page(&context, &form);
    };

    let kept = kept::find(&context.core, RowKind::Products, &upload).await?;
    let base = change::active_id(&context);
    let before = change::files_of(&context, &base).await?;
    let (id, mut files, export, now) =
        (catalogue.to_owned(), before.clone(), upload.export.clone(), (context.core.clock)());
    let refresh = run_blocking(&form, "file", move || {
        let conventions = conventions(&files);
        let mut proposal = match kept {
            Some(kept) => note_new_columns(kept, &export),
            None => new_mapping(&export, &Mapping::default(), &conventions.kpi)?,
        };
        let file = ProductFile::read_new(&export, &proposal, &conventions, now)?;
        if !catalogues(&files).iter().any(|entry| entry.id.value == id) {
            warn_of_missing(&export, &mut proposal);
            let stem =
                unique_slug(&id, |stem| files.iter().any(|(name, _)| name.split('.').next() == Some(stem)));
            files.push((
                format!("{stem}.yaml"),
                declaration(&[(&id, &format!("{stem}.csv"), first_defaults(&file, &conventions.kpi))]),
            ));
        }

        let description = file.description.clone();
        let refresh = Refresh::new(&files, &id, file, now).map_err(TableError::Format)?;
        Ok((description, proposal.warnings, refresh))
    });
    let Some((description, warnings, refresh)) = refresh.await else { return list_page(&context, &form) };

    let may_save = refresh.files != before && refresh.errors.is_empty();
    if may_save && form.text("do") == "save" && (refresh.objections.is_empty() || form.has("force")) {
        let summary = format!("Refresh {catalogue}: {}", refresh.summary());
        return change::save_version(&context, base, refresh.files, &summary).await;
    }

    let body = html! {
        form method="post" action=(PATH) {
            (context.form_fields())
            input type="hidden" name="catalogue" value=(catalogue);
            @if refresh.files == before { (ui::notice(Tone::Info, "This file changes nothing.")) }
            @if refresh.files.len() > before.len() {
                (ui::notice(Tone::Info, "The catalogue is new. An acceptance orders nothing until its defaults name an order."))
            }
            @for warning in &warnings { (ui::notice(Tone::Warn, html! { "Products: " bdi { (warning) } "." })) }
            (changes(&context, &refresh))
            (upload.preview())
            @for line in description.lines() { p.quiet { bdi { (capitalize(line)) } "." } }
            @if may_save && !refresh.objections.is_empty() {
                (form.field("force", "I have checked the warnings above").required().checkbox())
            }
            div.actions {
                @if may_save { button.primary name="do" value="save" { "Save as draft" } }
                (ui::link_button(PATH, "Choose another file", ""))
            }
        }
    };
    Ok(page(&context, &form, &body))
}

fn note_new_columns(Kept { mut mapping, new_columns, .. }: Kept, export: &Export) -> ProposedMapping {
    let names = Vec::from_iter(new_columns.iter().map(|index| export.columns()[*index].as_str())).join(", ");
    if !names.is_empty() {
        mapping
            .warnings
            .push(format!("the file is read as in the setup, so these new columns are skipped: {names}"));
    }

    for index in mapping.status_columns() {
        let mut guesses = mapping.meanings(export, index);
        guesses.retain(|(cell, meaning)| {
            meaning == "true" && mapping.rules[index]["values"].get(cell).is_none()
        });
        let cells = Vec::from_iter(guesses.into_iter().map(|(cell, _)| cell)).join(", ");
        if !cells.is_empty() {
            mapping
                .warnings
                .push(format!("in {}, these count as for sale: {cells}", export.columns()[index]));
        }
    }
    mapping
}

fn changes(context: &PageContext, refresh: &Refresh) -> Html {
    let repriced = Table::new("prices", &refresh.repriced[..refresh.repriced.len().min(SHOWN_MAX)])
        .title("Largest price changes")
        .column("Offer", |change| Cell::text(context.formatter.offer(&change.id)))
        .column("Before", |change| Cell::money(&context.formatter, change.before))
        .column("After", |change| Cell::money(&context.formatter, change.after));

    html! {
        @for objection in &refresh.objections { (ui::notice(Tone::Warn, html! { (capitalize(objection)) "." })) }
        @for error in refresh.errors.iter().take(SHOWN_MAX) { (ui::notice(Tone::Bad, error.to_string())) }
        (ui::card("What changes", html! {
            p { (refresh.summary()) "." }
            @for (label, ids) in [("Added", &refresh.added), ("Ended", &refresh.ended)] {
                @if !ids.is_empty() {
                    p { (label) ": " bdi { (ids[..ids.len().min(SHOWN_MAX)].join(", ")) } @if ids.len() > SHOWN_MAX { ", …" } }
                }
            }
            @for reject in refresh.rejected.iter().take(SHOWN_MAX) { p { "Line " (reject.line) ": " bdi { (reject.detail) } } }
        }))
        @if !refresh.repriced.is_empty() { (repriced.render(context)) }
    }
}

fn list_page(context: &PageContext, form: &Form) -> Result<HttpResponse, ApiError> {
    let mut counts = BTreeMap::<&str, u64>::new();
    for offer in active_playbook(context)?.offers.iter().filter(|offer| offer.is_table_row()) {
        *counts.entry(offer.catalogue().map_or("", |id| id)).or_default() += 1;
    }
    let choices = counts.keys().copied().chain(counts.is_empty().then_some(Role::Products.as_str()));

    let body = html! {
        @for (id, count) in &counts {
            section.card.narrow { div.row {
                span { a href={ (MenuItem::Offers.path()) "?catalogue=" (encode(id)) } { bdi { (id) } } ": " (pluralize(*count, "offer")) }
                a.button href={ (PATH) "?download=" (encode(id)) } download { "Download table" }
            } }
        }
        form.card.narrow method="post" action=(PATH) enctype="multipart/form-data" {
            h2 { "Upload products" }
            p { "Upload an edited table, or your shop's export. A product that the file lacks ends, and a column that it lacks is kept. You see the changes first." }
            (context.form_fields())
            (form.field("catalogue", "Catalogue").select(choices.map(|id| (id, id))))
            (form.field("file", "CSV file").hint("Up to 8 MB. Load larger files with `rapport import offers`.").required().input("file"))
            div.actions { button.primary { "Upload" } }
        }
    };
    Ok(page(context, form, &body))
}

fn page(context: &PageContext, form: &Form, body: &Html) -> HttpResponse {
    let header = Header::new(TITLE).back("Offers", &MenuItem::Offers.path());
    context.form_page(TITLE, MenuItem::Offers, &html! { (header) (form.errors()) (body) }, form)
}
