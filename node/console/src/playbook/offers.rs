//! Offers as customers see them, in each channel and language.

use super::{back, edit};
use crate::formatting::{Formatter, channel, many, percent, plain, sentence};
use crate::layout::Place;
use crate::own_api::ApiRefusal;
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use actors::playbook::contents::Contents;
use actors::playbook::extras::Variant;
use actors::playbook::offer::Offer;
use maud::{Markup, html};
use node_api::time::Time;
use node_api::url::encode;
use node_api::value::to_json;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::PAGES;
use serde::Deserialize;
use serde_json::{Map, Value as Json};
use std::collections::BTreeMap;

/// Offers on one page.
const LISTED_MAX: usize = 300;
/// Parts of a content that are read before all others, in this order.
const WORDS: [&str; 5] = ["title", "subject", "text", "body", "script"];

/// Which offers.
#[derive(Debug, Deserialize)]
pub(super) struct OffersQuery {
    words: Option<String>,
}

/// `GET /console/playbook/offers`
pub(super) async fn list_offers(
    visit: Visit,
    query: web::Query<OffersQuery>,
) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::SeePlaybooks)?;
    let words = query.words.as_deref().unwrap_or_default().trim().to_lowercase();
    let offers = visit.teller.playbook().map_or(&[][..], |playbook| &playbook.offers);
    let fits = |name: &str| name.to_lowercase().contains(&words);
    let mut found: Vec<_> =
        offers.iter().filter(|one| fits(&one.title) || fits(&one.group) || fits(&one.family)).collect();
    found.sort_by(|one, other| (&one.group, &one.title).cmp(&(&other.group, &other.title)));
    let groups = found.iter().take(LISTED_MAX).fold(Vec::new(), |mut groups: Vec<(&str, Vec<_>)>, one| {
        match groups.last_mut() {
            Some((group, all)) if **group == *one.group => all.push(*one),
            _ => groups.push((&one.group, vec![*one])),
        }
        groups
    });
    let text = html! {
        (back())
        h1 { "Offers" }
        form.search role="search" {
            label for="words" { "Words of a title or a group" }
            div.row { input #words type="search" name="words" value=(query.words.as_deref().unwrap_or_default()) dir="auto"; button { "Find" } }
        }
        p.quiet role="status" { (many(found.len() as u64, "offer")) @if found.len() > LISTED_MAX { ", the first " (LISTED_MAX) " are shown" } }
        @for (group, all) in groups {
            section.card {
                h2 { (sentence(&plain(group))) }
                ul.offers {
                    @for one in all {
                        li {
                            a href={ (PAGES) "/playbook/offers/" (encode(&one.id)) } { bdi { (one.title) } }
                            @if let Some(price) = one.price.filter(|price| *price != 0.0) { span.price { (visit.teller.money(price)) } }
                        }
                    }
                }
            }
        }
    };
    Ok(visit.page("Offers", Place::Playbook, &text))
}

/// `GET /console/playbook/offers/{id}`
pub(super) async fn show(visit: Visit, id: web::Path<String>) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::SeePlaybooks)?;
    let Some(offer) = visit.teller.playbook().and_then(|playbook| playbook.offer(&id)) else {
        return Err(Problem::missing("unknown_offer", "the playbook in force has no such offer").into());
    };
    let title = &offer.title;
    let text = html! {
        p { a href={ (PAGES) "/playbook/offers" } { "All offers" } }
        h1 { bdi { (title) } @if let Some(price) = offer.price.filter(|price| *price != 0.0) { span.price { (visit.teller.money(price)) } } }
        p { a href={ (PAGES) "/results/offer/" (encode(&id)) } { "What it brought" } " " (edit::link(&visit, "offers", &id)) }
        (contents("As customers see it", &offer.content, &visit.teller))
        @for variant in offer.extras.iter().flat_map(|extras| &extras.variants) {
            (contents(&variant_title(variant), &variant.content, &visit.teller))
        }
        (who(&visit, offer))
    };
    Ok(visit.page(title, Place::Playbook, &text))
}

fn variant_title(variant: &Variant) -> String {
    let language = match variant.language.as_deref().unwrap_or_default() {
        "" => "Every language".to_owned(),
        language => format!("In {}", language_name(language)),
    };
    match variant.tone.as_deref().unwrap_or_default() {
        "" => language,
        tone => format!("{language}, {} in tone", plain(tone)),
    }
}

/// A language by its name in English, as far as operators of our markets speak it.
pub(super) fn language_name(language: &str) -> &str {
    match language.split('-').next().unwrap_or_default() {
        "ar" => "Arabic",
        "de" => "German",
        "en" => "English",
        "es" => "Spanish",
        "fr" => "French",
        "it" => "Italian",
        "nl" => "Dutch",
        "pl" => "Polish",
        "pt" => "Portuguese",
        "ru" => "Russian",
        "tr" => "Turkish",
        "uk" => "Ukrainian",
        _ => language,
    }
}

fn contents(title: &str, contents: &Contents, teller: &Formatter) -> Markup {
    let contents: BTreeMap<&str, Json> =
        contents.keys().filter_map(|by| Some((by, to_json(&contents.get(by)?.value())))).collect();
    if contents.is_empty() {
        return html! {};
    }
    html! {
        section {
            h2 { (title) }
            div.previews { @for (by, content) in &contents { (preview(by, content, teller)) } }
        }
    }
}

/// One message, card or sentence, about as a customer sees or hears it.
fn preview(by: &str, content: &Json, teller: &Formatter) -> Markup {
    let (place, placement) =
        by.split_once(':').map_or((by, None), |(place, placement)| (place, Some(placement)));
    let parts = content
        .as_object()
        .cloned()
        .unwrap_or_else(|| Map::from_iter([("text".to_owned(), content.clone())]));
    let words = WORDS.iter().filter_map(|part| Some((*part, parts.get(*part)?.as_str()?)));
    let others = parts.iter().filter(|(part, value)| !WORDS.contains(&part.as_str()) && !value.is_null());
    html! {
        article.preview.(if matches!(place, "sms" | "push" | "email" | "whatsapp") { "message" } else { "shown" }) {
            h3 { (sentence(&channel(place))) @if let Some(placement) = placement { span.quiet { ", " (plain(placement)) } } }
            div.said-there dir="auto" {
                @for (part, words) in words {
                    @if matches!(part, "title" | "subject") { strong { (filled(words, teller)) } } @else { p { (filled(words, teller)) } }
                }
            }
            @for (part, value) in others { p.quiet { (sentence(&plain(part))) ": " bdi { (value.as_str().map_or_else(|| value.to_string(), str::to_owned)) } } }
        }
    }
}

/// A text with what is filled in for each customer marked.
fn filled(words: &str, teller: &Formatter) -> Markup {
    html! {
        @for (place, part) in words.split("{{").enumerate() {
            @if place == 0 { (part) } @else {
                @let (name, rest) = part.split_once("}}").unwrap_or(("", part));
                mark { (placeholder(name.trim(), teller)) }
                (rest)
            }
        }
    }
}

/// What is filled in, as people call it.
fn placeholder(name: &str, teller: &Formatter) -> String {
    let (name, _) = name.split_once('|').unwrap_or((name, ""));
    name.trim().strip_prefix("t.").map_or_else(|| plain(name.trim()), |tag| teller.tag(tag))
}

/// For whom it is, and how it is weighed.
fn who(visit: &Visit, offer: &Offer) -> Markup {
    let rules =
        [("May have it", &offer.eligible), ("Makes sense", &offer.applicable), ("Is right", &offer.suitable)];
    let mut priors: BTreeMap<&str, f64> = offer.prior.iter().map(|(by, share)| (&**by, *share)).collect();
    priors.insert("default", offer.prior_default);
    html! {
        section.card {
            h2 { "For whom" }
            dl {
                div { dt { "From" } dd { @if let Some(at) = offer.valid.from() { (visit.teller.moment(Time(at))) } @else { "always" } } }
                div { dt { "Until" } dd { @if let Some(at) = offer.valid.to() { (visit.teller.moment(Time(at))) } @else { "further notice" } } }
                div { dt { "Purpose" } dd { (plain(&offer.purpose)) } }
                div { dt { "Like" } dd { (plain(&offer.family)) } }
                div { dt { "Offered by" } dd { bdi { (plain(&offer.owner)) } } }
            }
            @for (label, rule) in rules {
                @if let Some(rule) = rule.as_ref().map(|rule| rule.public_text()).filter(|rule| !rule.is_empty()) { p { (label) ", if: " code dir="ltr" { (rule) } } }
            }
            p { "Its author expects a yes from "
                @for (at, (by, share)) in priors.iter().filter(|(by, _)| priors.len() == 1 || **by != "default").enumerate() {
                    @if at > 0 { ", " } (percent(*share)) @if *by != "default" { " by " (channel(by)) }
                }
                "."
            }
        }
    }
}
