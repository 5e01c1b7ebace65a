//! The list of test recipients, and the recipient picker shown beside a preview.

use crate::api_client::ApiError;
use crate::form::Form;
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Header};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::message_test::{TestRecipient, TestRecipients};
use node_api::url::encode;
use node_web::access::rights::Right;

const PATH: &str = "/console/settings/test-recipients";
const API: &str = "/v1/test-recipients";

pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/settings/test-recipients", web::get().to(show))
        .route("/settings/test-recipients", web::post().to(change));
}

/// The field that selects a test recipient. The selection fills `preview_customer` and `test_to` of the returned form, unless the user has
/// entered them.
pub async fn picker(context: &PageContext, form: &Form) -> (Html, Form) {
    let mut filled = form.clone();
    if !context.may(Right::Draft) {
        return (html! {}, filled);
    }
    let recipients = match context.api.get::<TestRecipients>(API).await {
        Ok(response) => response.recipients,
        Err(error) => return (error_notice("The test recipients", &error), filled),
    };
    if let Some(selected) = recipients.get(form.text("test_recipient")) {
        for (name, value) in
            [("preview_customer", selected.customer.as_ref()), ("test_to", Some(&selected.to))]
        {
            if let Some(value) = value.filter(|_| !form.has(name)) {
                filled.set(name, value);
            }
        }
    }
    let mut options = Vec::from_iter(
        recipients
            .iter()
            .map(|(id, recipient)| (id.as_str(), format!("{} ({})", recipient.name, recipient.to))),
    );
    options.sort_by(|left, right| left.1.cmp(&right.1));
    options.insert(0, ("", "None".to_owned()));
    let field = html! {
        @if !recipients.is_empty() {
            div data-transient { (form.field("test_recipient", "Test recipient").select(options)) }
        } @else if !may_send_anywhere(context) {
            p.note { "To send tests, ask an administrator to add " a href=(PATH) { "test recipients" } "." }
        }
    };
    (field, filled)
}

/// Whether the user's tests may go to other addresses than those of test recipients.
pub fn may_send_anywhere(context: &PageContext) -> bool {
    context.may(Right::Publish)
        && context.formatter.playbook().is_none_or(|playbook| playbook.campaign_approvals == 0)
}

async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    page(&context, &Form::default()).await
}

async fn change(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    if form.has("remove") {
        context.api.send(Method::DELETE, &format!("{API}/{}", encode(form.text("remove"))), &()).await?;
        return Ok(context.redirect_with_notice(PATH, "The test recipient is removed."));
    }
    let recipient = TestRecipient {
        name: form.required("name").to_owned(),
        to: form.required("to").to_owned(),
        customer: form.optional("customer"),
    };
    if form.is_valid() {
        match context.api.send(Method::POST, API, &recipient).await {
            Ok(()) => return Ok(context.redirect_with_notice(PATH, "The test recipient is added.")),
            Err(error) => {
                form.add_api_error(&error, &[("customer", "customer"), ("number", "to"), ("name", "name")]);
            }
        }
    }
    page(&context, &form).await
}

async fn page(context: &PageContext, form: &Form) -> Result<HttpResponse, ApiError> {
    let mut rows = Vec::from_iter(context.api.get::<TestRecipients>(API).await?.recipients);
    rows.sort_by(|left, right| left.1.name.cmp(&right.1.name));
    let mut table = Table::new("recipients", &rows)
        .column("Name", |(_, recipient)| Cell::text(&recipient.name))
        .column("Number or address", |(_, recipient)| Cell::text(&recipient.to))
        .column("Customer", |(_, recipient)| recipient.customer.as_ref().map_or_else(Cell::none, Cell::text))
        .empty(ui::empty("No test recipients yet", "An administrator adds them.", ""));
    if context.may(Right::Access) {
        table = table.actions(|(id, _)| context.button(PATH, "Remove", "", &[("remove", id.as_str())]));
    }
    let hint = "Optional. This customer's attributes fill the texts, so every marketer can read them.";
    let body = html! {
        (Header::new("Test recipients").back_to(MenuItem::Settings).description("Marketers can send test messages only to these people. If campaigns need approval, that holds for everybody."))
        (table.render(context))
        @if context.may(Right::Access) {
            form.card.narrow method="post" action=(PATH) {
                h2 { "Add a test recipient" }
                (context.form_fields()) (form.errors())
                (form.field("name", "Name").required().text())
                (form.field("to", "Number or address").required().text())
                (form.field("customer", "Customer ID").hint(hint).text())
                div.actions { button.primary { "Add recipient" } }
            }
        }
    };
    Ok(context.form_page("Test recipients", MenuItem::Settings, &body, form))
}
