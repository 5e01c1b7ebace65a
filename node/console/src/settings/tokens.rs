//! Lists, creates and revokes access tokens.

use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, id_label};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::table::{Cell, Table};
use crate::ui::{self, Confirm, Header, Tone};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::html;
use node_api::access::{MadeTokenAnswer, TokensAnswer};
use node_api::time::Time;
use node_api::url::encode;
use node_web::access::rights::Right;
use playbook::base::timestamp::DAY_MS;
use serde_json::json;

pub const PATH: &str = "/console/settings/tokens";
const API: &str = "/v1/access/tokens";
const ROLES: [(&str, &str); 11] = [
    ("marketer", "Marketer: prepares changes"),
    ("publisher", "Publisher: approves and launches"),
    ("agent", "Agent: serves customers"),
    ("reader", "Reader: sees reports and customers"),
    ("operator", "Operator: runs the nodes"),
    ("admin", "Admin: may do everything"),
    ("ingest", "A system that sends data"),
    ("channel", "A system that requests offers"),
    ("gateway", "A gateway that reports deliveries"),
    ("billing", "A billing system"),
    ("web", "A public web page"),
];
const LIFETIMES: [(&str, &str); 4] =
    [("365", "In a year"), ("90", "In 90 days"), ("7", "In a week"), ("never", "Never")];

pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/settings/tokens", web::get().to(list))
        .route("/settings/tokens", web::post().to(revoke))
        .route(
            "/settings/tokens/new",
            web::get().to(async |context: PageContext| form_page(&context, &context.query())),
        )
        .route("/settings/tokens/new", web::post().to(create));
}

async fn list(context: PageContext) -> Result<HttpResponse, ApiError> {
    let TokensAnswer { tokens } = context.api.get(API).await?;
    let now = (context.core.clock)();
    let table = Table::new("tokens", &tokens)
        .column("Name", |token| Cell::text(&token.name).note(&token.id))
        .column("Role", |token| Cell::text(capitalize(&token.role.replace(':', " "))))
        .status("Status", |token| match (token.revoked_at, token.expires_at) {
            (Some(_), _) => ("Revoked", Tone::Neutral),
            (_, Some(end)) if end.0 <= now => ("Expired", Tone::Warn),
            _ => ("Active", Tone::Good),
        })
        .column("Last used", |token| Cell::time(&context.formatter, token.used_at))
        .column("Expires", |token| Cell::time(&context.formatter, token.expires_at))
        .actions(|token| {
            let fields = [("id", &*token.id), ("name", &*token.name)];
            html! { @if token.revoked_at.is_none() { (context.button(PATH, "Revoke", "small", &fields)) } }
        })
        .search("Search tokens")
        .empty(ui::empty("No tokens yet", "Create one for each person, system and partner.", ""));
    let new_button = ui::link_button(&format!("{PATH}/new"), "New token", "primary");
    let header = Header::new("Access tokens").back_to(MenuItem::Settings).actions(new_button);
    let body = html! { (header) (table.render(&context)) };
    Ok(context.page("Access tokens", MenuItem::Settings, &body))
}

fn form_page(context: &PageContext, form: &Form) -> Result<HttpResponse, ApiError> {
    context.require(Right::Access)?;
    let partners = context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.partners);
    let partners = partners
        .map(|partner| (format!("partner:{}", partner.id), format!("Partner: {}", id_label(&partner.id))));
    let roles = ROLES.into_iter().map(|(role, label)| (role.to_owned(), label.to_owned())).chain(partners);
    let body = html! {
        (Header::new("New token").back("Access tokens", PATH))
        form.card.narrow method="post" action={ (PATH) "/new" } {
            (context.form_fields()) (form.errors())
            div.fields {
                (form.field("name", "Name").hint("The person or system that will use it.").required().text())
                (form.field("role", "Role").select(roles))
                (form.field("days", "Expires").select(LIFETIMES))
                (form.field("team", "Team").hint("A team sees the private attributes that it owns.").text())
            }
            div.actions { button.primary { "Create token" } }
        }
    };
    Ok(context.form_page("New token", MenuItem::Settings, &body, form))
}

async fn create(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = context.read_form(payload).await?;
    let end = |days: u16| Time((context.core.clock)().plus_ms(i64::from(days) * DAY_MS));
    let team = form.has("team").then(|| form.text("team"));
    let expires_at = form.text("days").parse().ok().map(end);
    let spec =
        json!({"name": form.text("name"), "role": form.text("role"), "team": team, "expires_at": expires_at});
    let created: MadeTokenAnswer = match context.api.post(API, &spec).await {
        Ok(created) => created,
        Err(error) => {
            form.add_api_error(&error, &[("role", "role"), ("team", "team"), ("name", "name")]);
            return form_page(&context, &form);
        }
    };
    let body = html! {
        (Header::new("Token created").back("Access tokens", PATH))
        section.card.narrow {
            p { "Copy it now, and give it only to " bdi { (form.text("name")) } ". It can't be looked up later." }
            p { code.secret { (created.token) } }
            @if let Some(secret) = &created.site_secret { p { "For the site's server only: " code.secret { (secret) } } }
        }
    };
    Ok(context.page("Token created", MenuItem::Settings, &body))
}

async fn revoke(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    context.require(Right::Access)?;
    let form = context.read_form(payload).await?;
    if !form.is_confirmed() {
        let body = html! { p { bdi { (form.text("name")) } " loses access at once. This can't be undone." } };
        let confirmation = Confirm::danger("Revoke this token?", body, "Revoke", PATH);
        return Ok(context.confirm(&form, MenuItem::Settings, &confirmation));
    }
    context.api.send(Method::DELETE, &format!("{API}/{}", encode(form.text("id"))), &()).await?;
    Ok(context.redirect_with_notice(PATH, "The token is revoked."))
}
