//! Loading the members of a list audience from an uploaded table, as `rapport import audience` does.

use super::{page, path};
use crate::form::Form;
use crate::formatting::{grouped, many, percent, sentence};
use crate::own_api::ApiRefusal;
use crate::playbook::change;
use crate::ui::{self, Tone};
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use bytes::Bytes;
use maud::{Markup, html};
use node_api::audience::{AudienceChange, AudienceChangeAnswer, AudienceLoadAnswer};
use node_api::url::encode;
use node_tables::TableError;
use node_tables::column_plan::TableSubject;
use node_tables::fields::RowKind;
use node_tables::list::ListCounts;
use node_tables::mapping::Mapping;
use node_tables::row::Row;
use node_tables::table::Table;
use node_tables::text_form::{TextForm, check_unpacked};
use node_web::access::rights::Right;
use serde_json::json;
use std::io::{self, Cursor, Read};

/// Rows of one upload: the browser waits while each takes a turn of its customer.
const ROWS_MAX: usize = 200_000;
/// Bytes that a compressed upload may unpack to.
const UNPACKED_BYTES_MAX: u64 = 64 << 20;
/// Ids in one request, well below the limit of a body.
const REQUEST_IDS_MAX: usize = 1_000;
/// Rows without a match that the result lists.
const LISTED_MAX: usize = 1_000;

/// The rows of an upload, each with its line.
pub(super) struct IdFile {
    name: String,
    column: String,
    ids: Vec<(u64, String)>,
    /// With the reason.
    unreadable: Vec<(u64, String)>,
}

/// The file's fields for a new audience. A list can be loaded only once it is published.
pub(super) fn first_fields(visit: &Visit, form: &Form) -> Markup {
    if visit.may(Right::LoadAudiences) && change::direct_action(visit) == "publish" {
        return fields(form);
    }
    ui::notice(
        Tone::Info,
        "This creates an empty list. Once it is published, a publisher uploads the file on its page.",
    )
}

fn fields(form: &Form) -> Markup {
    let rows = grouped(ROWS_MAX as u64);
    let hint =
        format!("Customer ids, phone numbers or e-mail addresses, one per row. Up to {rows} rows and 8 MB.");
    html! {
        div {
            (form.field("file", "CSV file").required().hint(&hint).input("file"))
            (form.field("column", "Column with the ids").hint("Only needed if it is not found by its name.").text())
        }
    }
}

pub(super) fn card(visit: &Visit, id: &str, form: &Form) -> Markup {
    if !visit.may(Right::LoadAudiences) {
        return ui::card(
            "Members",
            html! { p.quiet { "This is an uploaded list. A publisher can change its members." } },
        );
    }
    let modes =
        [("add", "Add them to the members"), ("replace", "Replace the members"), ("remove", "Remove them")];
    let content = html! {
        form method="post" action={ (path(id)) "/upload" } enctype="multipart/form-data" {
            (visit.form_fields()) (form.errors()) (fields(form))
            (form.field("mode", "What to do with these customers").select(modes))
            div.actions { button { "Upload" } }
        }
    };
    ui::card("Change the members", content)
}

/// `POST /console/audiences/id/{id}/upload`
pub(super) async fn again(
    visit: Visit,
    id: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::LoadAudiences)?;
    let form = visit.read_form(payload).await?;
    match read(&form).await {
        Some(file) => load(&visit, &id, &form, &file).await,
        None => page(&visit, &id, &form, &html! {}).await,
    }
}

/// The form's file; `None` if the form now has an error instead.
pub(super) async fn read(form: &Form) -> Option<IdFile> {
    let Some((name, bytes)) = form.file("file") else {
        form.fail("file", "Choose a file.");
        return None;
    };
    let (name, bytes, column) =
        (name.to_owned(), Bytes::copy_from_slice(bytes), form.text("column").to_owned());
    let read = web::block(move || parse(name, &bytes, &column).map_err(|error| error.to_string())).await;
    let read = read.unwrap_or_else(|error| Err(error.to_string()));
    read.map_err(|error| form.fail("file", format!("{}.", sentence(&error)))).ok()
}

fn parse(name: String, bytes: &Bytes, column: &str) -> Result<IdFile, TableError> {
    let open = || -> io::Result<Box<dyn Read + Send>> { Ok(Box::new(Cursor::new(bytes.clone()))) };
    check_unpacked(&open, UNPACKED_BYTES_MAX)?;
    let mapping = Mapping { customer: (!column.is_empty()).then(|| column.to_owned()), ..Mapping::default() };
    let table =
        Table::find(&open, TextForm::find(&open, None)?, &mapping, &TableSubject::plain(RowKind::Customers))?;
    let mut file =
        IdFile { name, column: table.id_column().to_owned(), ids: Vec::new(), unreadable: Vec::new() };
    for row in table.rows(open()?) {
        match row? {
            Row::Ready(row) => file.ids.push((row.line, row.customer.as_str().to_owned())),
            Row::Rejected(reject) => file.unreadable.push((reject.line, reject.detail)),
        }
        if file.ids.len() + file.unreadable.len() > ROWS_MAX {
            let fix = "Upload it in parts, or load it with `rapport import audience`";
            return Err(TableError::Unclear(format!("the file has more than {ROWS_MAX} rows. {fix}")));
        }
    }
    match (file.ids.is_empty(), file.unreadable.first()) {
        (false, _) => Ok(file),
        (_, Some((line, why))) => Err(TableError::Unclear(format!("no row can be read. Line {line}: {why}"))),
        _ => Err(TableError::Unclear("the file has no rows".to_owned())),
    }
}

/// Applies a file as the form's `mode` says, and shows the audience's page with the result.
pub(super) async fn load(
    visit: &Visit,
    id: &str,
    form: &Form,
    file: &IdFile,
) -> Result<HttpResponse, ApiRefusal> {
    let outcome = Box::pin(apply(visit, id, form.text("mode"), file)).await.unwrap_or_else(|refusal| {
        let fix = "Some rows may have been applied. Upload the file again: repeating it is safe.";
        ui::notice(Tone::Bad, format!("The upload stopped: {}. {fix}", refusal.detail()))
    });
    Box::pin(page(visit, id, form, &outcome)).await
}

async fn apply(visit: &Visit, id: &str, mode: &str, file: &IdFile) -> Result<Markup, ApiRefusal> {
    let route = format!("/v1/audiences/{}", encode(id));
    let load = match mode {
        "replace" => {
            Some(visit.api.post::<AudienceLoadAnswer>(&format!("{route}/loads"), &json!({})).await?.load)
        }
        _ => None,
    };
    let (mut matched, mut changed, mut unknown) = (0, 0, Vec::new());
    for rows in file.ids.chunks(REQUEST_IDS_MAX) {
        let ids = rows.iter().map(|(_, id)| id.clone()).collect();
        let (add, remove) = if mode == "remove" { (Vec::new(), ids) } else { (ids, Vec::new()) };
        let answer: AudienceChangeAnswer =
            visit.api.post(&route, &AudienceChange { add, remove, load, staged: load.is_some() }).await?;
        (matched, changed) = (matched + answer.matched, changed + answer.changed);
        unknown.extend(answer.unknown_indexes.iter().filter_map(|index| rows.get(*index)));
    }
    let counts = ListCounts {
        accepted: matched,
        unknown: unknown.len() as u64,
        rejected: file.unreadable.len() as u64,
    };
    let refusal = load.and_then(|_| counts.check_replacement(RowKind::Customers, None).err());
    if let Some(load) = load.filter(|_| refusal.is_none()) {
        visit.api.post::<AudienceLoadAnswer>(&format!("{route}/loads/{load}/commit"), &json!({})).await?;
    }
    let rows = counts.rows();
    let mut missed: Vec<_> = file.unreadable.iter().chain(unknown.iter().copied()).collect();
    missed.sort_unstable();
    missed.truncate(LISTED_MAX);
    let moved = match mode {
        "replace" => String::new(),
        "remove" => format!(" · {} removed", many(changed, "customer")),
        _ => format!(" · {} added", many(changed, "customer")),
    };
    let content = html! {
        div.reach {
            p.quiet { bdi { (file.name) } ": " (many(rows, "row")) ", column “" bdi { (file.column) } "”." }
            div.figures {
                (ui::figure("Matched", grouped(matched), format!("{} of rows{moved}", percent(matched as f64 / rows as f64))))
                (ui::figure("Unknown", grouped(unknown.len() as u64), "No customer has these ids"))
                (ui::figure("Unreadable", grouped(file.unreadable.len() as u64), "Rows without a usable id"))
            }
            @if matched == 0 {
                (ui::notice(Tone::Warn, "No row names a customer, so the members are unchanged. Check the file and its column."))
            } @else if let Some(why) = &refusal {
                (ui::notice(Tone::Warn, format!("{why}, so the members are unchanged. Correct or delete these rows, and upload the file again.")))
            } @else if load.is_some() {
                p { "The members are being replaced in the background." }
            }
            @if !missed.is_empty() {
                details {
                    summary { "Show the " @if rows - matched > LISTED_MAX as u64 { "first " (grouped(LISTED_MAX as u64)) " " } "rows without a match" }
                    pre.scroll tabindex="0" { @for (line, text) in missed { "Line " (line) ": " (text) "\n" } }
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
    fn the_column_of_ids_is_found_or_asked_for() {
        let read = |text: &'static str, column: &str| {
            let file = parse(String::new(), &text.into(), column).map_err(|error| error.to_string())?;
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
        assert!(read("c-1,Ann\nc-2,Bo\n", "").is_err(), "a first row is not lost as a header");
        assert!(read("customer\n", "").is_err());
    }
}
