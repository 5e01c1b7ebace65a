//! The marketer's audience: who they are, how many, and how many of them a campaign would reach. From here it is started.

mod rule;
mod reach;
mod exact;
mod alike;
mod start;

use crate::formatting::{channel, plain, sentence};
use crate::layout::Place;
use crate::own_api::ApiRefusal;
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use actors::playbook::Playbook;
use maud::{Markup, html};
use node_api::campaign::ReachBody;
use node_web::access::rights::Right;
use node_web::page_session::PAGES;
use rule::Wish;

/// Registers the pages of the audience.
pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/audience", web::get().to(show))
        .route("/audience/exact", web::get().to(exact::show))
        .route("/audience/alike", web::get().to(alike::show))
        .route("/audience/start", web::post().to(start::start));
}

type Fields = web::Query<Vec<(String, String)>>;

async fn show(visit: Visit, fields: Fields) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::Count)?;
    let Some(playbook) = visit.teller.playbook() else {
        let text = html! { h1 { "Audience" } p { "No playbook is in force yet." } };
        return Ok(visit.page("Audience", Place::Audience, &text));
    };
    let wish = Wish::read(&fields, playbook);
    let answer = match &wish.rule {
        Ok(Some(rule)) => Some(reach::section(&visit, &wish, rule).await),
        Ok(None) => None,
        Err(wrong) => Some(html! { div.notice.bad role="alert" { (wrong) } }),
    };
    let text = html! {
        h1 { "Audience" }
        p { "Say who they are. You see at once about how many there are, and how many of them a message would reach now." }
        section.card {
            form #who action={ (PAGES) "/audience" } {
                (rule::fields(&wish, playbook))
                (message(&wish, playbook))
                button.main { "How many are they?" }
            }
        }
        @if let Some(answer) = answer { (answer) }
        (rule::help(playbook))
    };
    Ok(visit.page("Audience", Place::Audience, &text))
}

/// By which channel they would be asked, and for what.
fn message(wish: &Wish, playbook: &Playbook) -> Markup {
    let senders = playbook.adapters().map(|(name, _)| name).filter(|name| {
        *name != "billing" && playbook.channels.get(*name).is_some_and(|channel| !channel.orders_only)
    });
    html! {
        div.fields {
            label { "By"
                select name="channel" {
                    @if playbook.channels.len() > 1 { option value="preferred" selected[wish.channel == "preferred"] { "Each customer's preferred channel" } }
                    @for one in senders { option value=(one) selected[wish.channel == one] { (sentence(&channel(one))) } }
                }
            }
            label { "To offer"
                select name="about" {
                    option value="" { "Whatever is best for each" }
                    @if !playbook.use_cases.is_empty() {
                        optgroup label="A use case" { @for one in &playbook.use_cases { @let value = format!("use_case:{}", one.id); option value=(value) selected[wish.about == value] { (sentence(&plain(&one.id))) } } }
                    }
                    optgroup label="An offer" {
                        @for one in playbook.offers.iter().filter(|one| *one.purpose == *"marketing").take(OFFERS_MAX) {
                            @let value = format!("offer:{}", one.id);
                            option value=(value) selected[wish.about == value] { (one.title) }
                        }
                    }
                }
            }
        }
    }
}

/// Offers to choose from; of more, a use case holds some.
const OFFERS_MAX: usize = 500;

/// What the API is asked: a rule, a channel, and what is offered.
fn question(wish: &Wish, rule: &str) -> ReachBody {
    let mut question = ReachBody {
        segment: Some(rule.to_owned()),
        channel: wish.channel.as_str().into(),
        ..ReachBody::default()
    };
    match wish.about.split_once(':') {
        Some(("use_case", id)) => question.use_case = Some(id.into()),
        Some((_, id)) => question.offers = Some(vec![id.into()]),
        None => {}
    }
    question
}
