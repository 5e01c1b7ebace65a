//! Sets up an empty node from three exports: publishes a playbook for them, imports them, and starts learning.

use super::{PATH, needs_setup};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, with_code_spans};
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::ui::{self, Header, Tone};
use crate::upload::{Upload, run_blocking};
use crate::{customer, import};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use compiler::compile::id_of;
use maud::{Markup, html};
use node_api::import::ImportAnswer;
use node_api::url::encode;
use node_playbooks::recipes::setup::{BASES, CATALOGUE, Inputs, Setup};
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::numbers::Decimal;
use node_web::access::rights::Right;
use playbook::base::zones::find_zone;
use serde_json::{Value as Json, json};

const TITLE: &str = "Start from your files";
/// Each file's field, rows and hint.
const FILES: [(&str, RowKind, &str); 3] = [
    (
        "customers",
        RowKind::Tags,
        "One row each, with the ID, any attributes, and columns such as Marketing consent and Profiling consent.",
    ),
    (
        "products",
        RowKind::Products,
        "One row each, with the ID, and columns such as Name, Category, Price and Image.",
    ),
    (
        "purchases",
        RowKind::Purchases,
        "One row for each product bought, with the customer, the product and the date. Join order heads and lines first.",
    ),
];

pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Publish)?;
    Ok(choice_page(&context, &Form::default()))
}

pub(super) async fn submit(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    [Right::Publish, Right::Ingest, Right::LoadConsents]
        .into_iter()
        .try_for_each(|right| context.require(right))?;
    let form = context.read_form(payload).await?;
    let Some((uploads, setup)) = read(&context, &form).await else { return Ok(choice_page(&context, &form)) };

    // The same files may be sent again, to finish an interrupted setup.
    let files = setup.files.clone();
    let id = context.core.blocking_pool.run(move || id_of(&files)).await?;
    if !needs_setup(&context) && context.formatter.playbook().map(|active| &active.id) != id.as_ref() {
        return Ok(context.redirect_with_notice(PATH, "A playbook is already active, and stays as it is."));
    }

    let body = if form.text("do") == "publish" {
        Box::pin(apply(&context, &uploads, &setup)).await?
    } else {
        review(&context, &form, &uploads, &setup)
    };
    Ok(page(&context, &form, &body))
}

/// `None` if the form has errors.
async fn read(context: &PageContext, form: &Form) -> Option<([Upload; 3], Setup)> {
    let zone = find_zone(form.required("zone")).and_then(|zone| Some(zone.iana_name()?.to_owned()));
    if zone.is_none() {
        form.fail("zone", "Enter a time zone such as Europe/Berlin.");
    }
    let currency = form.has("currency").then(|| form.text("currency").to_uppercase());
    if currency
        .as_ref()
        .is_some_and(|code| code.len() != 3 || !code.bytes().all(|byte| byte.is_ascii_uppercase()))
    {
        form.fail("currency", "Enter a code of three letters, such as EUR.");
    }

    let mut uploads = Vec::new();
    for (field, kind, _) in FILES {
        uploads.extend(Upload::read_field(&context.core, form, field, TableSchema::plain(kind)).await);
    }
    let uploads = <[Upload; 3]>::try_from(uploads).ok().filter(|_| form.is_valid())?;

    let [customers, products, purchases] = uploads.each_ref().map(|upload| Some(upload.export.clone()));
    let customer_id = form.optional("id");
    let table_file = format!("{CATALOGUE}.csv");
    let inputs = Inputs {
        customers,
        customer_id,
        products,
        purchases,
        table_file,
        zone: zone?,
        currency,
        decimal: Decimal::parse(form.text("decimal")),
        basis: BASES.into_iter().find(|basis| *basis == form.text("basis")).map(str::to_owned),
        now: (context.core.clock)(),
    };
    let setup = run_blocking(form, "", move || {
        Setup::new(&inputs).map_err(|(kind, error)| {
            let file = FILES.iter().find(|(_, other, _)| *other == kind).map_or("", |(field, ..)| field);
            TableError::Format(format!("{file}: {error}"))
        })
    });
    Some((uploads, setup.await?))
}

fn review(context: &PageContext, form: &Form, uploads: &[Upload], setup: &Setup) -> Markup {
    html! {
        form method="post" {
            (context.form_fields())
            @for name in ["zone", "currency", "id", "decimal", "basis"] { input type="hidden" name=(name) value=(form.text(name)); }
            @for warning in &setup.warnings { (ui::notice(Tone::Warn, html! { (with_code_spans(&capitalize(warning))) "." })) }
            (ui::card("How the files are read", html! {
                ul {
                    @for note in &setup.notes { li { (with_code_spans(&capitalize(note))) } }
                    li { "Prices are in " (setup.currency) }
                }
            }))
            @for upload in uploads { (upload.preview()) }
            p { "Check the consents above. No message is sent, and orders go to a file until you connect your system." }
            div.actions {
                button.primary name="do" value="publish" { "Publish and import" }
                (ui::link_button(context.request.path(), "Choose other files", ""))
            }
        }
    }
}

async fn apply(
    context: &PageContext,
    [customers, _, purchases]: &[Upload; 3],
    setup: &Setup,
) -> Result<Markup, ApiError> {
    let files = Json::from_iter(setup.files.iter().map(|(name, text)| json!({"name": name, "text": text})));
    context.api.send(Method::POST, "/v1/playbooks", &json!({"files": files, "activate": true})).await?;

    let imports = [
        ("Customers", "tags", customers, setup.customers_mapping.as_slice()),
        ("Consents", "consents", customers, &setup.consent_mappings),
        ("Purchases", "purchases", purchases, setup.purchases_mapping.as_slice()),
    ];
    let mut results = Vec::new();
    for (label, kind, upload, mappings) in imports {
        for mapping in mappings {
            let route = format!("/v1/imports/{kind}?source=console&mapping={}", encode(mapping));
            results.push(import::result(
                label,
                &context.api.post_table::<ImportAnswer>(&route, &upload.bytes).await?,
            ));
        }
    }
    let learning = context.api.send(Method::POST, "/v1/learning/history", &json!({})).await;

    Ok(html! {
        (ui::notice(Tone::Good, "The playbook is published."))
        @for result in &results { (result) }
        @match &learning {
            Ok(()) => { p { "A model is being " a href="/console/reports/learning" { "trained on the purchases" } ". It is used as soon as it is ready." } }
            Err(error) => { (error_notice("The training", error)) }
        }
        div.actions {
            @if let Some(id) = &setup.example_customer {
                (ui::link_button(&customer::path(id), "See a customer's offers", "primary"))
            }
            (ui::link_button(&MenuItem::Offers.path(), "See all offers", ""))
        }
    })
}

fn choice_page(context: &PageContext, form: &Form) -> HttpResponse {
    let others = BASES.map(|basis| (basis, capitalize(&basis.replace('_', " "))));
    let bases = [("", "Consent".to_owned())].into_iter().chain(others);
    let body = html! {
        form.card.narrow method="post" enctype="multipart/form-data" {
            (context.form_fields())
            p { "Upload three CSV files or workbooks from your systems, up to 8 MB together. For larger ones, use " code { "rapport init" } "." }
            @for (field, _, hint) in FILES { (form.field(field, &capitalize(field)).hint(hint).required().input("file")) }
            div.fields {
                (form.field("zone", "Time zone").placeholder("Europe/Berlin").required().text())
                (form.field("currency", "Currency").placeholder("That of the prices, or EUR").text())
                (form.field("id", "Column with the customer ID").placeholder("Detect").text())
                (form.field("decimal", "Decimal separator of prices").select([("", "Detect"), (".", "Point"), (",", "Comma")]))
                (form.field("basis", "Lawful basis of marketing and profiling").hint("Opt-outs always count.").select(bases))
            }
            div.actions { button.primary { "Upload" } }
        }
    };
    page(context, form, &body)
}

fn page(context: &PageContext, form: &Form, body: &Markup) -> HttpResponse {
    let header = Header::new(TITLE).back("Setup", PATH);
    context.form_page(TITLE, MenuItem::Home, &html! { (header) (form.errors()) (body) }, form)
}
