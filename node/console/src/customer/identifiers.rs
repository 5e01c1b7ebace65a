//! The further ids by which a customer is found, such as phone numbers, and retiring one that has a new owner.

use super::actions::button;
use super::{display_name, path, search};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::ui::{self, Confirm, Tone};
use actix_web::HttpResponse;
use maud::{Html, html};
use node_api::customer::CustomerAnswer;
use node_api::identity::AliasAnswer;
use node_api::import::ImportAnswer;
use node_api::time::Time;
use node_api::url::{customer_path, encode};
use node_web::access::rights::Right;

/// The fragment of the card's address.
const ANCHOR: &str = "ids";
/// The links that an upload's result shows.
const LINKS_MAX: usize = 20;

pub(super) fn card(context: &PageContext, customer: &CustomerAnswer) -> Html {
    let may_retire = context.may(Right::Identify);
    let added = |since: Time| html! { span.quiet.small { "Added " (context.formatter.timestamp(since)) } };
    let body = html! {
        ul.plain.identifiers {
            @for link in &customer.links {
                li {
                    span { bdi { (link.alias) } (added(link.since)) }
                    @if may_retire { (button(context, "retire", "Retire", "small quiet", &[("alias", &link.alias)])) }
                }
            }
        }
        @if may_retire { p.quiet.small { "Retire a number or an address that now belongs to somebody else." } }
    };
    html! { @if !customer.links.is_empty() { section.card id=(ANCHOR) { h2 { "Further IDs" } (body) } } }
}

/// Retires the form's alias, or shows the confirmation step first.
pub(super) async fn retire(
    context: &PageContext,
    form: &Form,
    customer: &CustomerAnswer,
) -> Result<HttpResponse, ApiError> {
    context.require(Right::Identify)?;
    let alias = form.text("alias");
    // The page may have been opened by this very alias, which will no longer lead to it.
    let page = search::page_url(context, &customer.customer);

    if !form.is_confirmed() {
        let is_merged = customer.links.iter().any(|link| link.alias == alias && link.merged);
        let details =
            [("Customer", html! { bdi { (display_name(customer)) } }), ("ID", html! { bdi { (alias) } })];
        let body = html! {
            (ui::properties(&details))
            p.quiet {
                "It no longer finds this customer, and nothing is sent to them there. Queued messages that could reach it are cancelled. "
                "The customer keeps everything else, and the ID's next owner inherits nothing."
                @if is_merged { " It was a customer of its own before a merge, and its contacts from that time are deleted." }
            }
        };
        let step =
            Confirm { title: "Retire this ID?", body, button: "Retire ID", tone: Tone::Bad, back: &page };
        return Ok(context.confirm(form, MenuItem::Customers, &step));
    }

    let request = customer_path(&customer.customer, &format!("/aliases/{}/retire", encode(alias)));
    let retired: AliasAnswer = context.api.post(&request, &()).await?;
    let notice = if retired.applied {
        "The ID is retired. To give it to its new owner, upload the file of customers again."
    } else {
        "The customer no longer has this ID."
    };
    Ok(context.redirect_with_notice(&page, notice))
}

/// Links to the present holders of the aliases that an import of `table`, with the columns `customer` and `alias`, could not give away.
pub fn links_to_holders(table: &str, report: &ImportAnswer) -> Html {
    let taken = Vec::from_iter(report.rejected.iter().filter(|line| line.code == "alias_taken"));
    let alias = |index: u64| Some(table.lines().nth(usize::try_from(index).ok()?)?.rsplit_once(',')?.1);
    let text = html! {
        "If one of these has been reassigned, retire it on the page of its former owner, and upload the file again:"
        ul {
            @for alias in taken.iter().take(LINKS_MAX).filter_map(|line| alias(line.index)) {
                li { a href={ (path(alias)) "#" (ANCHOR) } { bdi { (alias) } } }
            }
        }
        @if taken.len() > LINKS_MAX { "The next upload lists the others." }
    };
    html! { @if !taken.is_empty() { (ui::notice(Tone::Warn, text)) } }
}
