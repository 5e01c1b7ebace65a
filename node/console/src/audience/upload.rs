//! Loading the members of a list audience from an uploaded table, as `rapport import audience` does.

use super::{page, path, title};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{format_count, percent, pluralize};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::ui::{self, Header, Tone};
use crate::upload::{COLUMNS_MAX, Upload, run_blocking};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::audience::{AudienceChange, AudienceChangeAnswer, AudienceLoadAnswer};
use node_api::url::encode;
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::mapping::Mapping;
use node_tables::row::Row;
use node_web::access::rights::Right;
use serde_json::json;

/// Bounded because the browser waits while each row takes a customer turn.
const ROWS_MAX: usize = 200_000;
/// Ids in one request, well below the limit of a body.
const REQUEST_IDS_MAX: usize = 1_000;
/// Maximum unmatched rows shown in the result.
const UNMATCHED_ROWS_MAX: usize = 1_000;

/// The rows of an upload, each with its line.
struct IdFile {
    name: String,
    column: String,
    ids: Vec<(u64, String)>,
    /// Line numbers with error messages.
    unreadable: Vec<(u64, String)>,
}

pub(super) fn card(context: &PageContext, id: &str, form: &Form) -> Html {
    if !context.may(Right::LoadAudiences) {
        return ui::card(
            "Members",
            html! { p.quiet { "This is an uploaded list. A publisher can change its members." } },
        );
    }
    let rows = format_count(ROWS_MAX as u64);
    let hint =
        format!("Customer ids, phone numbers or e-mail addresses, one per row. Up to {rows} rows and 8 MB.");
    let content = html! {
        form method="post" action={ (path(id)) "/upload" } enctype="multipart/form-data" {
            (context.form_fields()) (form.errors())
            (form.field("file", "CSV file").required().hint(&hint).input("file"))
            div.actions { button { "Upload" } }
        }
    };
    ui::card("Change the members", content)
}

/// `POST /console/audiences/id/{id}/upload`
pub(super) async fn submit(
    context: PageContext,
    id: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    context.require(Right::LoadAudiences)?;
    let mut form = context.read_form(payload).await?;
    let subject = TableSchema::plain(RowKind::Customers);
    let Some(upload) = Upload::read(&context.core, &form, subject.clone()).await else {
        return page(&context, &id, &form, &html! {}).await;
    };
    let file = upload.clone();
    let column = form.text("column").to_owned();
    if form.file("file").is_some() {
        if let Ok(Ok(table)) = web::block(move || file.export.table(&Mapping::default(), &subject)).await {
            form.set("column", table.id_column());
        }
    } else if let Some(file) = run_blocking(&form, "column", move || parse(&file, &column)).await {
        return load(&context, &id, &form, &file).await;
    }
    Ok(preview(&context, &id, &form, &upload))
}

fn preview(context: &PageContext, id: &str, form: &Form, upload: &Upload) -> HttpResponse {
    let modes =
        [("add", "Add them to the members"), ("replace", "Replace the members"), ("remove", "Remove them")];
    let names = upload.columns().iter().take(COLUMNS_MAX).filter(|name| !name.is_empty());
    let columns = [("", "Choose…")].into_iter().chain(names.map(|name| (name.as_str(), name.as_str())));
    let body = html! {
        (Header::new("Change the members").back(&title(context, id), &path(id)))
        form method="post" action={ (path(id)) "/upload" } {
            (context.form_fields()) (form.errors()) (upload.preview())
            div.card.fields {
                (form.field("column", "Column with the ids").hint("The other columns are skipped.").required().select(columns))
                (form.field("mode", "What to do with these customers").select(modes))
                (form.field("force", "Replace them even if the file is much shorter, or has invalid or unknown ids").checkbox())
            }
            div.actions { button.primary { "Import" } }
        }
    };
    context.form_page("Change the members", MenuItem::Audiences, &body, form)
}

fn parse(upload: &Upload, column: &str) -> Result<IdFile, TableError> {
    let mapping = Mapping { customer: (!column.is_empty()).then(|| column.to_owned()), ..Mapping::default() };
    let table = upload.export.table(&mapping, &TableSchema::plain(RowKind::Customers))?;
    let name = upload.name.clone();
    let column = table.id_column().to_owned();
    let mut file = IdFile { name, column, ids: Vec::new(), unreadable: Vec::new() };
    for row in table.rows(upload.export.reader()?) {
        match row? {
            Row::Ready(row) => file.ids.push((row.line, row.customer.as_str().to_owned())),
            Row::Rejected(reject) => file.unreadable.push((reject.line, reject.detail)),
        }
        if file.ids.len() + file.unreadable.len() > ROWS_MAX {
            let fix = "Upload it in parts, or load it with `rapport import audience`";
            return Err(TableError::Format(format!("the file has more than {ROWS_MAX} rows. {fix}")));
        }
    }
    match (file.ids.is_empty(), file.unreadable.first()) {
        (false, _) => Ok(file),
        (_, Some((line, reason))) => {
            Err(TableError::Format(format!("no row can be read. Line {line}: {reason}")))
        }
        _ => Err(TableError::Format("the file has no rows".to_owned())),
    }
}

/// Applies a file as the form's `mode` says, and shows the audience's page with the result.
async fn load(context: &PageContext, id: &str, form: &Form, file: &IdFile) -> Result<HttpResponse, ApiError> {
    let outcome = Box::pin(apply(context, id, form, file)).await.unwrap_or_else(|error| {
        let fix = "Some rows may have been applied. Upload the file again: repeating it is safe.";
        ui::notice(Tone::Bad, format!("The upload stopped: {}. {fix}", error.detail()))
    });
    Box::pin(page(context, id, form, &outcome)).await
}

async fn apply(context: &PageContext, id: &str, form: &Form, file: &IdFile) -> Result<Html, ApiError> {
    let mode = form.text("mode");
    let route = format!("/v1/audiences/{}", encode(id));
    let load = match mode {
        "replace" => {
            Some(context.api.post::<AudienceLoadAnswer>(&format!("{route}/loads"), &json!({})).await?.load)
        }
        _ => None,
    };
    let mut matched = 0;
    let mut changed = 0;
    let mut unknown = Vec::new();
    for rows in file.ids.chunks(REQUEST_IDS_MAX) {
        let ids = rows.iter().map(|(_, id)| id.clone()).collect();
        let (add, remove) = if mode == "remove" { (Vec::new(), ids) } else { (ids, Vec::new()) };
        let response: AudienceChangeAnswer =
            context.api.post(&route, &AudienceChange { add, remove, load, staged: load.is_some() }).await?;
        (matched, changed) = (matched + response.matched, changed + response.changed);
        unknown.extend(response.unknown_indexes.iter().filter_map(|index| rows.get(*index)));
    }
    let mut refusal = None;
    if let Some(load) = load {
        let path = format!(
            "{route}/loads/{load}/commit?force={}&unreadable={}",
            form.has("force"),
            file.unreadable.len()
        );
        match context.api.post::<AudienceLoadAnswer>(&path, &json!({})).await {
            Err(error) if error.problem.code == "import_stopped" => refusal = Some(error),
            committed => drop(committed?),
        }
    }

    let rows = (file.ids.len() + file.unreadable.len()) as u64;
    let mut unmatched: Vec<_> = file.unreadable.iter().chain(unknown.iter().copied()).collect();
    unmatched.sort_unstable();
    unmatched.truncate(UNMATCHED_ROWS_MAX);
    let change_summary = match mode {
        "replace" => String::new(),
        "remove" => format!(" · {} removed", pluralize(changed, "customer")),
        _ => format!(" · {} added", pluralize(changed, "customer")),
    };
    let content = html! {
        div.reach {
            p.quiet { bdi { (file.name) } ": " (pluralize(rows, "row")) ", column “" bdi { (file.column) } "”." }
            div.figures {
                (ui::figure("Matched", format_count(matched), format!("{} of rows{change_summary}", percent(matched as f64 / rows as f64))))
                (ui::figure("Unknown", format_count(unknown.len() as u64), "No customer has these ids"))
                (ui::figure("Unreadable", format_count(file.unreadable.len() as u64), "Rows without a usable id"))
            }
            @if matched == 0 {
                (ui::notice(Tone::Warn, "No row names a customer, so the members are unchanged. Check the file and its column."))
            } @else if let Some(refusal) = &refusal {
                (ui::notice(Tone::Warn, format!("The members are unchanged, because {}.", refusal.detail())))
            } @else if load.is_some() {
                p { "The members are being replaced in the background." }
            }
            @if !unmatched.is_empty() {
                details {
                    summary { "Show the " @if rows - matched > UNMATCHED_ROWS_MAX as u64 { "first " (format_count(UNMATCHED_ROWS_MAX as u64)) " " } "rows without a match" }
                    pre.scroll tabindex="0" { @for (line, text) in unmatched { "Line " (line) ": " (text) "\n" } }
                }
            }
        }
    };
    Ok(ui::card("Upload result", content))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_id_column_is_detected_or_must_be_chosen() {
        let read = |text: &'static str, column: &str| {
            let upload = Upload::from_text(text, &TableSchema::plain(RowKind::Customers));
            let file = upload.and_then(|upload| parse(&upload, column)).map_err(|error| error.to_string())?;
            let ids: Vec<String> = file.ids.into_iter().map(|(_, id)| id).collect();
            Ok::<_, String>((ids.join("|"), file.unreadable.len()))
        };
        assert_eq!(read("0170 1234567\n+491701234568\n", ""), Ok(("0170 1234567|+491701234568".into(), 0)));
        assert_eq!(
            read("\u{feff}Name;Phone\r\nAnn;'0170\r\nBo;4.91703E+11\r\nCy;\r\n", ""),
            Ok(("0170".into(), 2))
        );
        assert_eq!(read("Name,Kunde\nAnn,c-1\n", "kunde"), Ok(("c-1".into(), 0)));
        assert_eq!(read("ID,E-Mail\n1,a@example.com\n", ""), Ok(("a@example.com".into(), 0)));
        assert!(read("Name,Kunde\nAnn,c-1\n", "").unwrap_err().contains("Name, Kunde"));
        assert!(read("c-1,Ann\nc-2,Bo\n", "").is_err(), "a first data row must not be mistaken for a header");
        assert!(read("customer\n", "").is_err());
    }
}
