//! What one offer, campaign, journey, use case or experiment brought.

use super::DaysQuery;
use crate::chart;
use crate::chart::Interval;
use crate::formatting::{grouped, percent, plain, sentence, written};
use crate::layout::Place;
use crate::own_api::ApiRefusal;
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::report::{GroupAnswer, OutcomeAnswer, ResultWord, ResultsAnswer, ResultsQuery};
use node_api::url::encode;
use node_web::page_session::PAGES;
use std::collections::{BTreeMap, BTreeSet};

/// `GET /console/results/{kind}/{id}`
pub(super) async fn show(
    visit: Visit,
    path: web::Path<(String, String)>,
    query: web::Query<DaysQuery>,
) -> Result<HttpResponse, ApiRefusal> {
    let (kind, id) = path.into_inner();
    let [from, to] = query.filled();
    let path = format!("/v1/reports/{}/{}", encode(&kind), encode(&id));
    let report: ResultsAnswer =
        visit.api.query(&path, &ResultsQuery { from, to, ..ResultsQuery::default() }).await?;
    let title = match kind.as_str() {
        "offer" => visit.teller.offer(&id),
        _ => sentence(&plain(&id)),
    };
    let groups = &report.groups;
    let text = html! {
        p { a href={ (PAGES) "/results" } { "All results" } }
        div.row { h1 { span.quiet { (sentence(&plain(&kind))) ": " } bdi { (title) } } (query.form()) }
        @if let Some(hypothesis) = report.hypothesis.as_deref() { p { "It is to show: " em dir="auto" { (hypothesis) } } }
        section.card {
            h2 { "What may be said" }
            (told(&report, groups))
            p.quiet { "Counted until " (visit.teller.moment(report.counted_until)) "." }
        }
        section.card {
            h2 { "The groups" }
            @if groups.is_empty() { p.quiet { "Nobody has come to a decision about it in these days." } }
            @if !groups.is_empty() {
                (picture(groups))
                (table(&report))
            }
        }
        (outcomes(&report, |group| &group.goals))
        (outcomes(&report, |group| &group.outcomes))
    };
    Ok(visit.page(&title, Place::Results, &text))
}

/// A group as people call it.
fn group(id: &str) -> String {
    match id {
        "optimised" => "Offered as the best".to_owned(),
        "test" => "Offered by chance".to_owned(),
        "listed" => "Lower in the list".to_owned(),
        "follow_up" => "Offered after earlier marketing".to_owned(),
        "universal" | "control" => "Control group".to_owned(),
        other => sentence(&plain(other)),
    }
}

fn interval(one: &GroupAnswer, outcome: &OutcomeAnswer) -> Interval {
    let (rate, low, high) = (outcome.rate, outcome.rate_low, outcome.rate_high);
    Interval { name: group(&one.id), rate, low, high }
}

/// What the groups differ in, as far as anybody can tell, and what else the API says of them.
fn told(report: &ResultsAnswer, groups: &[GroupAnswer]) -> Markup {
    let compared = groups.iter().filter(|one| report.against.as_ref() != Some(&one.id));
    let outcomes = compared.flat_map(|one| one.outcomes.iter().map(move |it| (one, it)));
    let (clear, unclear): (Vec<_>, Vec<_>) = outcomes.partition(|(_, (_, outcome))| {
        outcome.verdict.is_some_and(|verdict| verdict != ResultWord::TooEarly)
    });
    let mut early: Vec<String> = unclear.iter().map(|(_, (name, _))| plain(name)).collect();
    early.sort();
    early.dedup();
    // Sentences about a group begin with its id; the pictures below say the same.
    let is_general = |told: &&str| !groups.iter().any(|one| told.starts_with(&one.id));
    let general: Vec<&str> = report.told.iter().map(String::as_str).filter(is_general).collect();
    html! {
        ul {
            @for (one, (name, outcome)) in &clear {
                li { strong { (sentence(&plain(name))) } ", “" (group(&one.id)) "”: " (verdict(outcome, outcome.lift.unwrap_or_default())) "." }
            }
            @if !early.is_empty() && report.against.is_some() { li { "Too early to tell: " (early.join(", ")) ". More customers have to come to a decision first." } }
            @for told in &general { li { bdi { (told) } } }
            @if groups.is_empty() && general.is_empty() { li { "Nothing yet: too little has happened." } }
        }
    }
}

fn picture(groups: &[GroupAnswer]) -> Markup {
    let nobody = OutcomeAnswer::default();
    let all = Vec::from_iter(
        groups.iter().map(|one| interval(one, one.responses.get("accepted").unwrap_or(&nobody))),
    );
    html! { h3 { "Customers who said yes" } (chart::intervals(&all, "Customers who said yes, by group; the table says the same")) }
}

fn table(report: &ResultsAnswer) -> Markup {
    let groups = &report.groups;
    html! {
        div.scroll tabindex="0" role="region" aria-label="Groups" {
            table {
                thead { tr { th { "Group" } th.number { "Customers" } th.number { "Followed" } th.number { "Said yes" } th.number { "Worth" @if let Some(kpi) = &report.kpi { " (" (plain(kpi)) ")" } } } }
                tbody {
                    @for one in groups {
                        tr {
                            td { (group(&one.id)) @if one.fair == Some(false) { div.bad { "Its size can't have come about by chance: believe no difference." } } }
                            td.number { (grouped(one.customers)) }
                            td.number { (grouped(one.clicked)) }
                            td.number { (grouped(one.accepted)) }
                            td.number { (written(one.value)) }
                        }
                    }
                }
            }
        }
    }
}

/// A section for each of the playbook's outcomes, or a journey's goals, that somebody has reached.
fn outcomes(report: &ResultsAnswer, part: fn(&GroupAnswer) -> &BTreeMap<String, OutcomeAnswer>) -> Markup {
    let reached = report.groups.iter().flat_map(part).filter(|(_, outcome)| outcome.count > 0);
    let names: BTreeSet<&String> = reached.map(|(name, _)| name).collect();
    let by_group =
        |name: &str| Vec::from_iter(report.groups.iter().filter_map(|one| Some((one, part(one).get(name)?))));
    html! { @for name in names { (outcome(&sentence(&plain(name)), &by_group(name), report)) } }
}

fn outcome(label: &str, all: &[(&GroupAnswer, &OutcomeAnswer)], report: &ResultsAnswer) -> Markup {
    let picture: Vec<Interval> = all.iter().map(|(one, outcome)| interval(one, outcome)).collect();
    html! {
        section.card {
            h2 { (label) }
            (chart::intervals(&picture, &format!("{label}, by group; the list says the same")))
            ul.plain {
                @for (one, outcome) in all {
                    li {
                        strong { (group(&one.id)) } ": " (percent(outcome.rate)) " of the customers"
                        @if let Some(lift) = outcome.lift.filter(|_| report.against.as_ref() != Some(&one.id)) { ", " (verdict(outcome, lift)) }
                        @if let Some((money, unit)) = outcome.money.as_ref().and_then(|money| Some((money, money.unit.as_ref()?))) { "; mean " (written(money.mean)) " (" (unit) ")" }
                    }
                }
            }
        }
    }
}

fn verdict(outcome: &OutcomeAnswer, lift: f64) -> String {
    let (low, high) = (outcome.low.unwrap_or_default() * 100.0, outcome.high.unwrap_or_default() * 100.0);
    let points = format!(
        "{} percentage points against the control group ({} to {})",
        written(lift * 100.0),
        written(low),
        written(high)
    );
    match outcome.verdict {
        Some(ResultWord::Better) => format!("better: {points}"),
        Some(ResultWord::Worse) => format!("worse: {points}"),
        Some(ResultWord::Same) => "as in the control group".to_owned(),
        _ => "too early to tell".to_owned(),
    }
}
