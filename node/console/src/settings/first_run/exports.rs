//! Sets up an empty node from three exports: publishes a playbook for them, imports them, and starts learning.

mod choices;

use super::{PATH, needs_setup};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, with_code_spans};
use crate::import::delivery::Delivery;
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::ui::{self, Header, Tone};
use crate::upload::{Upload, run_blocking};
use crate::{customer, import};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use choices::FileChoices;
use compiler::compile::id_of;
use maud::{Html, html};
use node_playbooks::recipes::setup::{BASES, CATALOGUE, FileNames, Inputs, Mappings, Setup, SetupError};
use node_tables::TableError;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::numbers::Decimal;
use node_web::access::rights::Right;
use node_web::personal_rows::digest;
use playbook::base::zones::find_zone;
use serde_json::{Value as Json, json};

const TITLE: &str = "Start from your files";
/// The hidden field with the hash of the mappings that the page has described.
const REVIEWED: &str = "reviewed";
const NO_OBJECTIONS: &str = "no-objections";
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
    let mut form = context.read_form(payload).await?;
    let Some((uploads, inputs)) = read(&context, &form).await else {
        return Ok(choice_page(&context, &form));
    };
    let copy = inputs.clone();
    let Some(mut mappings) = run_blocking(&form, "", move || Mappings::guess(&copy).map_err(name_file)).await
    else {
        return Ok(choice_page(&context, &form));
    };

    let mut choices = Vec::new();
    for ((field, kind, _), upload) in FILES.into_iter().zip(&uploads) {
        choices.push(FileChoices::apply((field, kind, upload), &mut mappings, &mut form).await);
    }
    let derive = move || Setup::from_mappings(&inputs, mappings).map_err(name_file);
    let setup = if form.is_valid() { run_blocking(&form, "", derive).await } else { None };

    if let Some(setup) = &setup {
        // The same files may be sent again, to finish an interrupted setup.
        let files = setup.files.clone();
        let id = context.core.blocking_pool.run(move || id_of(&files)).await?;
        if !needs_setup(&context) && context.formatter.playbook().map(|active| &active.id) != id.as_ref() {
            return Ok(
                context.redirect_with_notice(PATH, "A playbook is already active, and stays as it is.")
            );
        }
        if form.text("do") == "publish" && is_confirmed(&form, setup) {
            return Ok(page(&context, &form, &Box::pin(apply(&context, &uploads, setup)).await?));
        }
    }
    Ok(page(&context, &form, &review(&context, &form, &uploads, &choices, setup.as_ref())))
}

/// Records what is missing as form errors.
fn is_confirmed(form: &Form, setup: &Setup) -> bool {
    if form.text(REVIEWED) != fingerprint(setup) {
        form.fail("", "Your choices have changed. Check how the files are read now, and publish again.");
    } else if setup.overridden_columns.is_some() && !form.has(NO_OBJECTIONS) {
        form.fail(NO_OBJECTIONS, "Confirm this, or choose the column as a consent.");
    }
    form.is_valid()
}

fn fingerprint(setup: &Setup) -> String {
    digest(&String::from_iter(setup.mappings.files().into_iter().map(|(_, text)| text)))
}

fn name_file((kind, error): SetupError) -> TableError {
    let file = FILES.iter().find(|(_, other, _)| *other == kind).map_or("", |(field, ..)| field);
    TableError::Format(format!("{file}: {error}"))
}

/// `None` if the form has errors.
async fn read(context: &PageContext, form: &Form) -> Option<([Upload; 3], Inputs)> {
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
        file_names: FileNames { purchases: uploads[2].name.clone(), neighbours: Vec::new() },
        table_file,
        zone: zone?,
        currency,
        decimal: Decimal::parse(form.text("decimal")),
        basis: BASES.into_iter().find(|basis| *basis == form.text("basis")).map(str::to_owned),
        now: (context.core.clock)(),
    };
    Some((uploads, inputs))
}

/// `setup` is `None` if the choices have errors.
fn review(
    context: &PageContext,
    form: &Form,
    uploads: &[Upload],
    choices: &[FileChoices<'_>],
    setup: Option<&Setup>,
) -> Html {
    html! {
        form method="post" {
            (context.form_fields())
            @for name in ["zone", "currency", "id", "decimal", "basis"] { input type="hidden" name=(name) value=(form.text(name)); }
            @if let Some(setup) = setup {
                input type="hidden" name=(REVIEWED) value=(fingerprint(setup));
                @for warning in &setup.warnings { (ui::notice(Tone::Warn, html! { (with_code_spans(&capitalize(warning))) "." })) }
                (ui::card("How the files are read", html! {
                    ul {
                        @for note in &setup.notes { li { (with_code_spans(&capitalize(note))) } }
                        li { "Prices are in " (setup.currency) }
                    }
                }))
            }
            @for (upload, choices) in uploads.iter().zip(choices) { (upload.preview()) (choices.card(form)) }

            @if let Some(columns) = setup.and_then(|setup| setup.overridden_columns.as_ref()) {
                (form.field(NO_OBJECTIONS, "None of these columns records an objection").hint(columns).checkbox())
            }
            p { "Check the consents above. No message is sent, and orders go to a file until you connect your system." }
            div.actions {
                // The Enter key presses the first button, which must not publish.
                button.primary[setup.is_none()] name="do" value="preview" { "Apply my choices" }
                @if setup.is_some() { button.primary name="do" value="publish" { "Publish and import" } }
                (ui::link_button(context.request.path(), "Choose other files", ""))
            }
        }
    }
}

async fn apply(
    context: &PageContext,
    [customers, products, purchases]: &[Upload; 3],
    setup: &Setup,
) -> Result<Html, ApiError> {
    let files = Json::from_iter(setup.files.iter().map(|(name, text)| json!({"name": name, "text": text})));
    context.api.send(Method::POST, "/v1/playbooks", &json!({"files": files, "activate": true})).await?;

    for (kind, upload) in
        [(RowKind::Tags, customers), (RowKind::Products, products), (RowKind::Purchases, purchases)]
    {
        let consents = if kind == RowKind::Tags { &setup.mappings.consents[..] } else { &[] };
        for mapping in setup.mappings.of_kind(kind) {
            import::kept::keep(&context.core, upload, mapping, consents).await?;
        }
    }

    let imports = [
        ("Customers", RowKind::Tags, customers),
        ("Consents", RowKind::Consents, customers),
        ("Purchases", RowKind::Purchases, purchases),
    ];
    let delivery = Delivery::new(context, &Form::default());
    let mut results = Vec::new();
    for (label, kind, upload) in imports {
        for mapping in setup.mappings.of_kind(kind) {
            results.push(import::result(label, &delivery.send(upload, kind, &mapping.to_string()).await?));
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
        p { "Next week's files are read in the same way: " a href=(import::PATH) { "upload" } " the orders and customers, and " a href="/console/offers/catalogues" { "the products" } "." }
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

fn page(context: &PageContext, form: &Form, body: &Html) -> HttpResponse {
    let header = Header::new(TITLE).back("Setup", PATH);
    context.form_page(TITLE, MenuItem::Home, &html! { (header) (form.errors()) (body) }, form)
}
