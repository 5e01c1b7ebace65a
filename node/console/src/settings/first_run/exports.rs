//! Sets up an empty node from an operator's exports: publishes a playbook for them, imports them, and starts learning.

mod choices;
mod questions;
mod review;

use super::{PATH, needs_setup};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::capitalize;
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
use node_playbooks::recipes::setup::questions::{Answers, Question};
use node_playbooks::recipes::setup::{BASES, FileNames, Inputs, Mappings, Setup, SetupError};
use node_tables::export::Role;
use node_tables::fields::RowKind;
use node_tables::numbers::Decimal;
use node_web::access::rights::Right;
use node_web::personal_rows::digest;
use playbook::alias_kinds::{countries, is_country};
use playbook::base::zones::find_zone;
use review::Review;
use serde_json::{Value as Json, json};

const TITLE: &str = "Start from your files";
/// The hidden field with the hash of the mappings that the page has described.
const REVIEWED: &str = "reviewed";
/// The hidden field with the hash of the guesses that the choices correct. Another sheet or answer leads to other ones.
const GUESSED: &str = "guessed";
const NO_OBJECTIONS: &str = "no-objections";
const COUNTRY: &str = "country";
/// The attributes by which an agent finds a caller.
const ADDRESS_TAGS: [&str; 2] = ["phone", "email"];
/// Each file's field is called after its role.
const FILES: [(Role, &str); 4] = [
    (
        Role::Customers,
        "One row each, with the ID, any attributes, and columns such as Plan, Marketing consent and Profiling consent.",
    ),
    (Role::Plans, "Tariffs, of which a customer has one. Each is offered only as an upgrade."),
    (
        Role::Products,
        "Bundles, add-ons and goods: one row each, with the ID, and columns such as Name, Category and Price.",
    ),
    (
        Role::Purchases,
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
    let Some(uploads) = read_uploads(&context, &form).await else { return Ok(choice_page(&context, &form)) };
    let inputs = read_inputs(&context, &uploads, &mut form);

    // The user may have answered that the products are plans.
    let read_as = |role| if inputs.export(role).is_some() { role } else { Role::Plans };
    let files = Vec::from_iter(uploads.iter().map(|(role, upload)| (read_as(*role), upload)));
    let mut review = Review { uploads: &uploads, choices: Vec::new(), question: None, setup: None };

    let copy = inputs.clone();
    if let Some(mut mappings) = derive(&form, &mut review.question, move || Mappings::guess(&copy)).await {
        let is_new_guess = form.text(GUESSED) != fingerprint(&mappings);
        form.set(GUESSED, fingerprint(&mappings));
        for file in &files {
            review.choices.push(FileChoices::apply(*file, is_new_guess, &mut mappings, &mut form).await);
        }
        review.setup =
            derive(&form, &mut review.question, move || Setup::from_mappings(&inputs, mappings)).await;
    }

    if let Some(setup) = &review.setup {
        // The same files may be sent again, to finish an interrupted setup.
        let playbook_files = setup.files.clone();
        let id = context.core.blocking_pool.run(move || id_of(&playbook_files)).await?;
        if !needs_setup(&context) && context.formatter.playbook().map(|active| &active.id) != id.as_ref() {
            return Ok(
                context.redirect_with_notice(PATH, "A playbook is already active, and stays as it is.")
            );
        }
        if form.text("do") == "publish" && is_confirmed(&form, setup) {
            return Ok(page(&context, &form, &Box::pin(apply(&context, &form, &files, setup)).await?));
        }
    }
    Ok(page(&context, &form, &review.render(&context, &form)))
}

/// Runs a step unless the form has errors. If it fails, it leaves a question or another error.
async fn derive<T: Send + 'static>(
    form: &Form,
    question: &mut Option<Question>,
    step: impl FnOnce() -> Result<T, SetupError> + Send + 'static,
) -> Option<T> {
    if !form.is_valid() {
        return None;
    }
    match run_blocking(form, "", move || Ok(step())).await? {
        Ok(result) => return Some(result),
        Err(SetupError::Open(open)) => *question = Some(open),
        Err(SetupError::Unusable(role, error)) => {
            form.fail("", format!("{}: {error}.", capitalize(role.as_str())));
        }
    }
    None
}

/// Records what is missing as form errors.
fn is_confirmed(form: &Form, setup: &Setup) -> bool {
    let has_numbers = setup.mappings.customers.iter().any(|mapping| mapping.column_of("phone").is_some());
    if form.text(REVIEWED) != fingerprint(&setup.mappings) {
        form.fail("", "Your choices have changed. Check how the files are read now, and publish again.");
    } else if setup.overridden_columns.is_some() && !form.has(NO_OBJECTIONS) {
        form.fail(NO_OBJECTIONS, "Confirm this, or choose the column as a consent.");
    }
    if has_numbers && !is_country(form.text(COUNTRY)) {
        form.fail(COUNTRY, "Choose the country, so that callers are found by their national numbers.");
    }
    form.is_valid()
}

fn fingerprint(mappings: &Mappings) -> String {
    digest(&String::from_iter(mappings.files().into_iter().map(|(name, text)| name + &text)))
}

fn sheet_field(role: Role) -> String {
    format!("{}-sheet", role.as_str())
}

/// `None` if a file is missing or unreadable.
async fn read_uploads(context: &PageContext, form: &Form) -> Option<Vec<(Role, Upload)>> {
    let is_given = |role: Role| form.has(role.as_str()) || form.file(role.as_str()).is_some();
    if !is_given(Role::Plans) && !is_given(Role::Products) {
        form.fail(Role::Products.as_str(), "Choose a file of plans, of products, or both.");
    }

    let mut uploads = Vec::new();
    for role in Role::ALL.into_iter().filter(|role| *role == Role::Customers || is_given(*role)) {
        let upload = Upload::read_export(&context.core, form, role, form.optional(&sheet_field(role))).await;
        uploads.extend(upload.map(|upload| (role, upload)));
    }
    form.is_valid().then_some(uploads)
}

/// Wrong settings become form errors.
fn read_inputs(context: &PageContext, uploads: &[(Role, Upload)], form: &mut Form) -> Inputs {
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

    let upload = |role: Role| uploads.iter().find(|(other, _)| *other == role).map(|(_, upload)| upload);
    let [customers, plans, products, purchases] = Role::ALL.map(|role| Some(upload(role)?.export.clone()));
    let mut inputs = Inputs {
        customers,
        customer_id: form.optional("id"),
        plans,
        products,
        purchases,
        file_names: FileNames::default(),
        answers: Answers::default(),
        table_files: [Role::Plans, Role::Products].map(|role| format!("{}.csv", role.as_str())),
        zone: zone.unwrap_or_default(),
        country: form.optional(COUNTRY).filter(|code: &String| is_country(code)),
        currency,
        decimal: Decimal::parse(form.text("decimal")),
        basis: BASES.into_iter().find(|basis| *basis == form.text("basis")).map(str::to_owned),
        now: (context.core.clock)(),
    };
    questions::take_answers(form).into_iter().for_each(|answer| inputs.add_answer(answer));
    inputs
}

async fn apply(
    context: &PageContext,
    form: &Form,
    files: &[(Role, &Upload)],
    setup: &Setup,
) -> Result<Html, ApiError> {
    let playbook =
        Json::from_iter(setup.files.iter().map(|(name, text)| json!({"name": name, "text": text})));
    context.api.send(Method::POST, "/v1/playbooks", &json!({"files": playbook, "activate": true})).await?;

    let mappings = &setup.mappings;
    let files =
        Vec::from_iter(files.iter().filter_map(|&(role, upload)| Some((role, upload, mappings.of(role)?))));
    for &(role, upload, mapping) in &files {
        let consents = if role == Role::Customers { &mappings.consents[..] } else { &[] };
        import::kept::keep(&context.core, upload, mapping, consents).await?;
    }

    let delivery = Delivery::new(context, &Form::default());
    let mut results = Vec::new();
    for &(role, upload, mapping) in &files {
        let mut imported = None;
        if role == Role::Purchases || role == Role::Customers && mappings.has_tags() {
            let report = delivery.send(upload, role.kind(), &mapping.to_string()).await?;
            results.push(import::result(&capitalize(role.as_str()), &report));
            imported = Some(report);
        }
        if role != Role::Customers {
            continue;
        }

        for consents in &mappings.consents {
            results.push(import::result(
                "Consents",
                &delivery.send(upload, RowKind::Consents, &consents.to_string()).await?,
            ));
        }
        let addresses = Vec::from_iter(ADDRESS_TAGS.iter().filter_map(|tag| mapping.column_of(tag)));
        if let Some((id, report)) = mapping.id.zip(imported).filter(|_| !addresses.is_empty()) {
            results.push(import::import_aliases(context, upload, form, (id, addresses), &report).await);
        }
    }
    let learning = match mappings.purchases {
        Some(_) => Some(context.api.send(Method::POST, "/v1/learning/history", &json!({})).await),
        None => None,
    };

    Ok(html! {
        (ui::notice(Tone::Good, "The playbook is published."))
        @for result in &results { (result) }
        @match &learning {
            Some(Ok(())) => { p { "A model is being " a href="/console/reports/learning" { "trained on the purchases" } ". It is used as soon as it is ready." } }
            Some(Err(error)) => { (error_notice("The training", error)) }
            None => {}
        }
        p { "Next week's files are read in the same way: " a href=(import::PATH) { "upload" } " the orders and customers, and " a href="/console/offers/catalogues" { "the plans and products" } "." }
        div.actions {
            @if let Some(id) = &setup.example_customer {
                (ui::link_button(&customer::path(id), "See a customer's offers", "primary"))
            }
            (ui::link_button(&MenuItem::Offers.path(), "See all offers", ""))
        }
    })
}

fn choice_page(context: &PageContext, form: &Form) -> HttpResponse {
    let body = html! {
        form.card.narrow method="post" enctype="multipart/form-data" {
            (context.form_fields())
            p { "Upload your customers, what you sell, and any purchases: CSV files or workbooks, up to 8 MB together. For larger ones, use " code { "rapport init" } "." }
            @for (role, hint) in FILES {
                @let label = capitalize(role.as_str());
                @let field = form.field(role.as_str(), &label).hint(hint);
                (if role == Role::Customers { field.required() } else { field }.input("file"))
            }
            (settings(form))
            div.actions { button.primary { "Upload" } }
        }
    };
    page(context, form, &body)
}

/// The review has them too, so that a mistyped one does not cost the chosen files.
fn settings(form: &Form) -> Html {
    let others = BASES.map(|basis| (basis, capitalize(&basis.replace('_', " "))));
    let bases = [("", "Consent".to_owned())].into_iter().chain(others);
    let mut countries = Vec::from_iter(countries());
    countries.sort_unstable_by_key(|(_, name)| *name);

    html! {
        div.fields {
            (form.field("zone", "Time zone").placeholder("Europe/Berlin").required().text())
            (form.field(COUNTRY, "Country").hint("Of phone numbers without a country code.").select([("", "Choose…")].into_iter().chain(countries)))
            (form.field("currency", "Currency").placeholder("That of the prices, or EUR").text())
            (form.field("id", "Column with the customer ID").placeholder("Detect").text())
            (form.field("decimal", "Decimal separator of prices").select([("", "Detect"), (".", "Point"), (",", "Comma")]))
            (form.field("basis", "Lawful basis of marketing and profiling").hint("Opt-outs always count.").select(bases))
        }
    }
}

fn page(context: &PageContext, form: &Form, body: &Html) -> HttpResponse {
    let header = Header::new(TITLE).back("Setup", PATH);
    context.form_page(TITLE, MenuItem::Home, &html! { (header) (form.errors()) (body) }, form)
}
