//! The fields of the wizard's steps.

use super::budget;
use super::plan::{self, Plan};
use crate::audience;
use crate::form::Form;
use crate::formatting::{channel, plain, sentence, written};
use crate::rules::RuleField;
use crate::ui;
use crate::visit::Visit;
use compiler::compile::DAYS;
use maud::{Markup, html};
use playbook::Playbook;
use playbook::offer::{Offer, OfferKind};

/// With more offers than this, one is typed instead of chosen.
const LISTED_MAX: usize = 500;

/// A select's options after an empty one. The chosen value stays among them, so that no browser replaces it unnoticed.
pub(super) fn options(
    none: &str,
    chosen: &str,
    others: impl Iterator<Item = (String, String)>,
) -> Vec<(String, String)> {
    let mut all: Vec<_> = [(String::new(), none.to_owned())].into_iter().chain(others).collect();
    if all.iter().all(|(value, _)| value != chosen) {
        all.push((chosen.to_owned(), sentence(&plain(chosen))));
    }
    all
}

pub(super) async fn audience_step(visit: &Visit, form: &Form, rule: &RuleField) -> Markup {
    let audiences = options("All customers", form.text("audience"), audience::choices(visit).into_iter());
    let conditions = rule.show_with_reach(visit, "Further conditions").await;
    let fields = html! {
        div.fields {
            (form.field("name", "Name").placeholder("Friday weekend push").required().text())
            (form.field("audience", "Audience").select(audiences))
        }
        // The live reach reads these.
        @for name in ["channel", "offer", "use_case"] { input type="hidden" name=(name) value=(form.text(name)); }
        (conditions)
    };
    ui::card("Who is it for?", fields)
}

pub(super) fn content_step(visit: &Visit, form: &Form, playbook: &Playbook) -> Markup {
    let (channels, now) = (plan::channels(playbook), (visit.core.clock)());
    let can_be_sent = |offer: &&Offer| {
        let has_channel =
            offer.channels.is_empty() || offer.channels.iter().any(|one| channels.contains(&&**one));
        has_channel && offer.kind != OfferKind::Nothing && offer.valid.to().is_none_or(|end| end > now)
    };
    let offers = playbook.offers.iter().filter(can_be_sent).take(LISTED_MAX + 1);
    let mut offers: Vec<_> = offers.map(|one| (one.id.to_string(), one.title.to_string())).collect();
    offers.sort_by(|one, other| one.1.cmp(&other.1));
    let named = |id: &str| (id.to_owned(), sentence(&plain(id)));
    let use_cases =
        options("None", form.text("use_case"), playbook.use_cases.iter().map(|one| named(&one.id)));
    let journeys = options("None", form.text("journey"), playbook.journeys.iter().map(|one| named(&one.id)));
    let (offer, chosen) = (form.field("offer", "Offer"), form.all("offer"));
    let fields = html! {
        @if chosen.len() > 1 { (offer.checks(chosen.iter().map(|id| (id, visit.formatter.offer(id))))) }
        @else if offers.len() > LISTED_MAX { (offer.hint("Its name or ID. Leave it empty for each customer's best offer.").text()) }
        @else { (offer.select(options("Best offer for each customer", form.text("offer"), offers.into_iter()))) }
        (form.field("channel", "Channel").radios(channels.iter().map(|id| (id, sentence(&channel(id))))))
        details open[form.has("use_case") || form.has("journey")] {
            summary { "Instead of an offer" }
            div.fields {
                (form.field("use_case", "Use case").hint("Each customer gets its best offer.").select(use_cases))
                (form.field("journey", "Journey").hint("It sends its own messages.").select(journeys))
            }
        }
    };
    ui::card("What do they get?", fields)
}

pub(super) fn schedule_step(form: &Form, playbook: &Playbook, plan: &Plan) -> Markup {
    let zone = playbook.tenant.zone.iana_name().unwrap_or("UTC");
    let start_hint = format!("{zone} time. Leave it empty to start at launch.");
    let intervals =
        ["day", "7 days", "14 days", "month", "3 months"].map(|it| (it.to_owned(), format!("Every {it}")));
    let intervals = options("Does not repeat", form.text("every"), intervals.into_iter());
    let schedule = html! {
        div.fields {
            (form.field("start", "Start").hint(&start_hint).input("datetime-local"))
            (form.field("end", "End").hint("Optional. Whoever has not been reached by then gets nothing.").input("datetime-local"))
            (form.field("every", "Repeat").select(intervals))
        }
        details open[["hours", "days", "rate"].iter().any(|name| form.has(name))] {
            summary { "Sending times and speed" }
            (form.field("days", "Days").hint("None chosen: every day.").checks(DAYS.map(|(day, _)| (day, sentence(day)))))
            div.fields {
                (form.field("hours", "Hours").placeholder("09:00-18:00").hint("Quiet hours apply anyway.").text())
                (form.field("rate", "Speed").placeholder("100").unit("customers a second").number())
            }
        }
    };
    let budget = html! {
        p.quiet { "Leave it empty for no limit." }
        (budget::fields(form, playbook, &plan.body))
        (form.field("best_first", "Spend it on the most valuable customers first").check())
    };
    html! {
        (ui::card("When does it run?", schedule))
        @if plan.body.journey.is_none() { (ui::card("How much may it spend?", budget)) }
    }
}

pub(super) fn control_step(visit: &Visit, form: &Form, playbook: &Playbook, plan: &Plan) -> Markup {
    let now = (visit.core.clock)();
    let mut shares = vec![0.0, 0.05, 0.1, 0.2, plan.body.control_share.unwrap_or(0.0)];
    shares.sort_by(f64::total_cmp);
    shares.dedup();
    let label =
        |share: f64| if share > 0.0 { format!("{} %", written(share * 100.0)) } else { "None".to_owned() };
    let sizes = shares.into_iter().map(|share| (share, label(share)));
    let hint = "They get nothing from this campaign, in any round. Other marketing still reaches them.";
    let fields = html! {
        p.quiet { "A control group is a random share of customers who are left out. Comparing with it shows what the campaign adds." }
        (ui::facts(&[("Existing control groups", plan::describe_holdouts(&plan::holdouts(&plan.body, playbook, now), None))]))
        @if plan.is_service(playbook) { p.quiet { "Service messages reach everybody." } }
        @else { (form.field("control", "Control group of this campaign").hint(hint).radios(sizes)) }
    };
    ui::card("Who is left out, to measure the effect?", fields)
}
