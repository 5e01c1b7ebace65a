//! One search over offers, campaigns, journeys, audiences and customers, each for the roles that may open it.

use crate::api_client::ApiError;
use crate::formatting::{format_count, id_label};
use crate::layout::{MenuItem, error_notice};
use crate::page_context::PageContext;
use crate::playbook::{journey_path, offer_path};
use crate::ui::{self, Header};
use crate::{audience, campaigns, customer};
use actix_web::HttpResponse;
use maud::{Html, html};
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::base::customer_id::CustomerId;

/// The maximum number of results listed for each kind.
const LISTED_MAX: usize = 20;
/// Words of a query beyond this number are ignored.
const WORDS_MAX: usize = 12;

struct Hit {
    title: String,
    id: String,
    path: String,
}

/// The search box of the menu.
pub fn field(context: &PageContext) -> Html {
    html! {
        @if context.may(Right::SeePlaybooks) {
            form.search action={ (CONSOLE_PREFIX) "/search" } role="search" aria-label="Whole console" {
                input type="search" name="q" placeholder="Search" aria-label="Search everything" dir="auto";
            }
        }
    }
}

/// `GET /console/search?q=WORDS`
pub async fn page(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::SeePlaybooks)?;
    let form = context.query();
    let mut groups = if form.has("q") { find(&context, form.text("q")).await } else { Vec::new() };
    groups.retain(|(_, hits)| !hits.as_ref().is_ok_and(Vec::is_empty));
    let hint = if context.may(Right::SeeCustomer) {
        "Part of a name, or a customer's whole ID, phone number or e-mail address."
    } else {
        "Part of the name of an offer, a campaign, a journey or an audience."
    };
    let body = html! {
        (Header::new("Search"))
        div.narrow {
            form.card role="search" {
                (form.field("q", "Search for").hint(hint).required().input("search"))
                button.primary { "Search" }
            }
            @if form.has("q") && groups.is_empty() {
                (ui::card("", ui::empty("Nothing found", "Check the spelling, or use fewer words.", "")))
            }
            @for (kind, hits) in &groups {
                @match hits {
                    Ok(hits) => { (ui::card(kind, list(hits))) }
                    Err(error) => { (error_notice(kind, error)) }
                }
            }
        }
    };
    Ok(context.page("Search", MenuItem::NoItem, &body))
}

/// `GET /console/search/offers?q=WORDS`: the options that a script suggests for a field with `data-offers`.
pub async fn offer_suggestions(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::SeePlaybooks)?;
    let hits = matching_offers(&context, context.query().text("q"));

    let options =
        html! { @for hit in hits.iter().take(LISTED_MAX) { option value=(hit.id) { (hit.title) } } };
    Ok(context.respond(&options))
}

async fn find(context: &PageContext, query: &str) -> Vec<(&'static str, Result<Vec<Hit>, ApiError>)> {
    let Some(playbook) = context.formatter.playbook() else { return Vec::new() };
    let mut groups = Vec::new();
    if context.may(Right::SeeCustomer) && CustomerId::new(query).is_some() {
        let matches = customer::matches(context, query).await;
        let hit = |id: String| Hit { title: id.clone(), path: customer::path(&id), id };
        groups.push(("Customers", matches.map(|matches| matches.into_iter().map(hit).collect())));
    }
    groups.push(("Offers", Ok(matching_offers(context, query))));
    if context.may(Right::Report) {
        let hits = campaigns::all_runs(context).await.map(|runs| {
            matching(query, runs.iter().map(|run| (&*run.run, campaigns::title(run))), campaigns::path)
        });
        groups.push(("Campaigns", hits));
        let hits = campaigns::drafts::load(context).await.map(|drafts| {
            let items = drafts.iter().map(|draft| (&*draft.id, campaigns::drafts::title(draft).to_owned()));
            matching(query, items, |id| campaigns::drafts::step_path(id, 0))
        });
        groups.push(("Campaign drafts", hits));
    }
    let journeys = playbook.journeys.iter().map(|journey| (&*journey.id, id_label(&journey.id)));
    groups.push(("Journeys", Ok(matching(query, journeys, journey_path))));
    if context.may(Right::Count) {
        let audiences = playbook.audiences.keys().map(|id| (&**id, audience::title(context, id)));
        groups.push(("Audiences", Ok(matching(query, audiences, audience::path))));
    }
    groups
}

fn matching_offers(context: &PageContext, query: &str) -> Vec<Hit> {
    let offers = context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.offers);
    matching(query, offers.map(|offer| (&*offer.id, offer.title.to_string())), offer_path)
}

/// The items whose id or title has all words of the query. The shortest title is the closest match.
fn matching<'a>(
    query: &str,
    items: impl Iterator<Item = (&'a str, String)>,
    path: fn(&str) -> String,
) -> Vec<Hit> {
    let words = Vec::from_iter(query.split_whitespace().take(WORDS_MAX).map(str::to_lowercase));
    let matches = items.filter(|(id, title)| {
        let text = format!("{title} {id}").to_lowercase();
        words.iter().all(|word| text.contains(word))
    });
    let mut hits =
        Vec::from_iter(matches.map(|(id, title)| Hit { title, id: id.to_owned(), path: path(id) }));
    hits.sort_by_key(|hit| hit.title.len());
    hits
}

fn list(hits: &[Hit]) -> Html {
    html! {
        ul.plain {
            @for hit in hits.iter().take(LISTED_MAX) {
                li.row {
                    a href=(hit.path) { bdi { (hit.title) } }
                    @if hit.id != hit.title { bdi.note { (hit.id) } }
                }
            }
        }
        @if hits.len() > LISTED_MAX {
            p.quiet { (format_count((hits.len() - LISTED_MAX) as u64)) " more. Add a word to narrow the search." }
        }
    }
}
