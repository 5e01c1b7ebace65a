//! Lists, creates and revokes access tokens.

use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{capitalize, humanize};
use crate::layout::MenuItem;
use crate::page_context::Visit;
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
        .route("/settings/tokens/new", web::get().to(async |visit: Visit| form_page(&visit, &visit.query())))
        .route("/settings/tokens/new", web::post().to(create));
}

async fn list(visit: Visit) -> Result<HttpResponse, ApiError> {
    let (TokensAnswer { tokens }, now) = (visit.api.get(API).await?, (visit.core.clock)());
    let table = Table::new("tokens", &tokens)
        .column("Name", |one| Cell::text(&one.name).note(&one.id))
        .column("Role", |one| Cell::text(capitalize(&one.role.replace(':', " "))))
        .status("Status", |one| match (one.revoked_at, one.expires_at) {
            (Some(_), _) => ("Revoked", Tone::Neutral),
            (_, Some(end)) if end.0 <= now => ("Expired", Tone::Warn),
            _ => ("Active", Tone::Good),
        })
        .column("Last used", |one| Cell::time(&visit.formatter, one.used_at))
        .column("Expires", |one| Cell::time(&visit.formatter, one.expires_at))
        .actions(|one| {
            let fields = [("id", &*one.id), ("name", &*one.name)];
            html! { @if one.revoked_at.is_none() { (visit.button(PATH, "Revoke", "small", &fields)) } }
        })
        .search("Search tokens")
        .empty(ui::empty("No tokens yet", "Create one for each person, system and partner.", ""));
    let new = ui::link_button(&format!("{PATH}/new"), "New token", "primary");
    let header = Header::new("Access tokens").back("Settings", "/console/settings").actions(new);
    let body = html! { (header) (table.show(&visit)) };
    Ok(visit.page("Access tokens", MenuItem::Settings, &body))
}

fn form_page(visit: &Visit, form: &Form) -> Result<HttpResponse, ApiError> {
    visit.require(Right::Access)?;
    let partners = visit.formatter.playbook().into_iter().flat_map(|playbook| &playbook.partners);
    let partners = partners
        .map(|one| (format!("partner:{}", one.id), format!("Partner: {}", capitalize(&humanize(&one.id)))));
    let roles = ROLES.into_iter().map(|(role, label)| (role.to_owned(), label.to_owned())).chain(partners);
    let body = html! {
        (Header::new("New token").back("Access tokens", PATH))
        form.card.narrow method="post" action={ (PATH) "/new" } {
            (visit.form_fields()) (form.errors())
            div.fields {
                (form.field("name", "Name").hint("The person or system that will use it.").required().text())
                (form.field("role", "Role").select(roles))
                (form.field("days", "Expires").select(LIFETIMES))
                (form.field("team", "Team").hint("A team sees the private attributes that it owns.").text())
            }
            div.actions { button.primary { "Create token" } }
        }
    };
    Ok(visit.form_page("New token", MenuItem::Settings, &body, form))
}

async fn create(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let form = visit.read_form(payload).await?;
    let end = |days: u16| Time((visit.core.clock)().plus_ms(i64::from(days) * DAY_MS));
    let (team, expires_at) =
        (form.has("team").then(|| form.text("team")), form.text("days").parse().ok().map(end));
    let wanted =
        json!({"name": form.text("name"), "role": form.text("role"), "team": team, "expires_at": expires_at});
    let made: MadeTokenAnswer = match visit.api.post(API, &wanted).await {
        Ok(made) => made,
        Err(why) => {
            form.add_api_error(&why, &[("role", "role"), ("team", "team"), ("name", "name")]);
            return form_page(&visit, &form);
        }
    };
    let body = html! {
        (Header::new("Token created").back("Access tokens", PATH))
        section.card.narrow {
            p { "Copy it now, and give it only to " bdi { (form.text("name")) } ". It can't be looked up later." }
            p { code.secret { (made.token) } }
            @if let Some(secret) = &made.site_secret { p { "For the site's server only: " code.secret { (secret) } } }
        }
    };
    Ok(visit.page("Token created", MenuItem::Settings, &body))
}

async fn revoke(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    visit.require(Right::Access)?;
    let form = visit.read_form(payload).await?;
    if !form.is_confirmed() {
        let body = html! { p { bdi { (form.text("name")) } " loses access at once. This can't be undone." } };
        let step = Confirm::danger("Revoke this token?", body, "Revoke", PATH);
        return Ok(visit.confirm(&form, MenuItem::Settings, &step));
    }
    visit.api.send(Method::DELETE, &format!("{API}/{}", encode(form.text("id"))), &()).await?;
    Ok(visit.done(PATH, "The token is revoked."))
}
