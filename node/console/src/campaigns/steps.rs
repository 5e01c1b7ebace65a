//! The fields of the wizard's steps.

use super::budget;
use super::plan::{self, Plan};
use super::wizard::Wizard;
use crate::audience;
use crate::form::{Form, OFFERS_MAX};
use crate::formatting::{capitalize, channel, format_number, humanize, id_label};
use crate::page_context::PageContext;
use crate::rules::RuleField;
use crate::ui;
use compiler::compile::DAYS;
use maud::{Html, html};
use node_api::campaign::CampaignBody;
use playbook::Playbook;
use playbook::offer::{Offer, OfferKind};

/// A select's options, starting with an empty one. The current value is always included, so that the browser can't silently replace it.
pub(super) fn options(
    empty_label: &str,
    chosen: &str,
    others: impl Iterator<Item = (String, String)>,
) -> Vec<(String, String)> {
    let mut choices: Vec<_> = [(String::new(), empty_label.to_owned())].into_iter().chain(others).collect();
    if choices.iter().all(|(value, _)| value != chosen) {
        choices.push((chosen.to_owned(), id_label(chosen)));
    }
    choices
}

pub(super) async fn audience_step(context: &PageContext, form: &Form, rule: &RuleField) -> Html {
    let audiences = options("All customers", form.text("audience"), audience::choices(context).into_iter());
    let conditions = rule.show_with_reach(context, "Further conditions").await;
    let fields = html! {
        div.fields {
            (form.field("name", "Name").placeholder("Friday weekend push").required().text())
            (form.field("audience", "Audience").select(audiences))
        }
        // The live reach estimate reads these fields.
        @for name in ["channel", "offer", "use_case"] { input type="hidden" name=(name) value=(form.text(name)); }
        (conditions)
    };
    ui::card("Who is it for?", fields)
}

pub(super) fn content_step(wizard: &Wizard<'_>, form: &Form) -> Html {
    let context = wizard.context;
    let playbook = wizard.playbook;
    let channels = plan::channels(playbook);
    let now = (context.core.clock)();
    let can_be_sent = |offer: &&Offer| {
        let has_channel = offer.channels.is_empty()
            || offer.channels.iter().any(|channel_id| channels.contains(&&**channel_id));
        let is_other_message = offer.is_campaign_only()
            && *offer.id != *form.text("offer")
            && wizard.is_sent_by_another_run(&offer.id);
        let is_valid = offer.valid.to().is_none_or(|end| end > now);
        has_channel && is_valid && offer.kind != OfferKind::Nothing && !is_other_message
    };
    let offers = playbook.offers.iter().filter(can_be_sent).take(OFFERS_MAX + 1);
    let mut offers: Vec<_> = offers.map(|offer| (offer.id.to_string(), offer.title.to_string())).collect();
    offers.sort_by(|left, right| left.1.cmp(&right.1));
    let to_option = |id: &str| (id.to_owned(), id_label(id));
    let use_cases = options(
        "None",
        form.text("use_case"),
        playbook.use_cases.iter().map(|use_case| to_option(&use_case.id)),
    );
    let journeys =
        options("None", form.text("journey"), playbook.journeys.iter().map(|journey| to_option(&journey.id)));
    let offer = form.field("offer", "Offer");
    let chosen = form.all("offer");
    let has_message = wizard.message.is_some() || plan::own_message(&wizard.plan.body, playbook).is_some();
    let fields = html! {
        (form.field("channel", "Channel").radios(channels.iter().map(|id| (id, capitalize(&channel(id))))))
        @if chosen.len() > 1 { (offer.checkboxes(chosen.iter().map(|id| (id, context.formatter.offer(id))))) }
        @else if offers.len() > OFFERS_MAX { (offer.hint("Its name or ID. Leave it empty for each customer's best offer.").offer_id()) }
        @else { (offer.select(options("Best offer for each customer", form.text("offer"), offers.into_iter()))) }
        div.with-button {
            @if has_message { button name="go" value="write" { "Edit the message" } } @else {
                button name="go" value="write" { "Write a message" }
                span.hint { "It needs no offer, and only this campaign sends it." }
            }
        }
        (form.field("notice", "Service or regulatory notice: also reach customers without consent to profiling").checkbox())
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

pub(super) fn schedule_step(form: &Form, playbook: &Playbook, plan: &Plan) -> Html {
    let zone = playbook.tenant.zone.iana_name().unwrap_or("UTC");
    let start_hint = format!("{zone} time. Leave it empty to start at launch.");
    let intervals = ["day", "7 days", "14 days", "month", "3 months"]
        .map(|interval| (interval.to_owned(), format!("Every {interval}")));
    let intervals = options("Does not repeat", form.text("every"), intervals.into_iter());
    let schedule = html! {
        div.fields {
            (form.field("start", "Start").hint(&start_hint).input("datetime-local"))
            (form.field("end", "End").hint("Optional. Whoever has not been reached by then gets nothing.").input("datetime-local"))
            (form.field("every", "Repeat").select(intervals))
        }
        details open[["hours", "days", "rate"].iter().any(|name| form.has(name))] {
            summary { "Sending times and speed" }
            (form.field("days", "Days").hint("None chosen: every day.").checkboxes(DAYS.map(|(day, _)| (day, capitalize(day)))))
            div.fields {
                (form.field("hours", "Hours").placeholder("09:00-18:00").hint("Quiet hours apply anyway.").text())
                (form.field("rate", "Speed").placeholder("100").unit("customers a second").number())
            }
        }
    };
    let budget = html! {
        p.quiet { "Leave it empty for no limit." }
        (budget::fields(form, playbook, &plan.body))
        (form.field("best_first", "Spend it on the most valuable customers first").checkbox())
    };
    html! {
        (ui::card("When does it run?", schedule))
        @if plan.body.journey.is_none() { (ui::card("How much may it spend?", budget)) }
    }
}

pub(super) fn control_step(context: &PageContext, form: &Form, playbook: &Playbook, plan: &Plan) -> Html {
    let now = (context.core.clock)();
    let mut shares = vec![0.0, 0.05, 0.1, 0.2, plan.body.control_share.unwrap_or(0.0)];
    shares.sort_by(f64::total_cmp);
    shares.dedup();
    let label = |share: f64| {
        if share > 0.0 { format!("{} %", format_number(share * 100.0)) } else { "None".to_owned() }
    };
    let sizes = shares.into_iter().map(|share| (share, label(share)));
    let hint = "They get nothing from this campaign, in any round. Other marketing still reaches them.";
    let fields = html! {
        p.quiet { "A control group is a random share of customers who are left out. Comparing with it shows what the campaign adds." }
        (ui::properties(&[("Existing control groups", plan::describe_holdouts(&plan::holdouts(&plan.body, playbook, now), None))]))
        @if plan.is_service(playbook) { p.quiet { "Service messages reach everybody." } }
        @else { (form.field("control", "Control group of this campaign").hint(hint).radios(sizes)) }
    };

    let mut goals = crate::results::goal::choices(playbook, []);
    if let Some(derived) = plan::goal(context, &CampaignBody { outcome: None, ..plan.body.clone() }) {
        goals[0].1 = format!("Automatic: {}", humanize(derived.id()));
    }
    let goal_hint = "The headline of its results. Outcomes are declared under Settings.";
    html! {
        (ui::card("What counts as a success?", form.field("outcome", "Goal").hint(goal_hint).select(goals)))
        (ui::card("Who is left out, to measure the effect?", fields))
    }
}
