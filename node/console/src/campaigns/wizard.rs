//! The steps that lead to a campaign's review. The form carries all answers from step to step; nothing is stored before the launch.

use super::plan::{self, Plan};
use super::{LIST, NEW, all_runs, review};
use crate::audience;
use crate::form::Form;
use crate::formatting::{channel, decimals, plain, sentence};
use crate::layout::Place;
use crate::own_api::ApiRefusal;
use crate::rules::RuleField;
use crate::ui::{self, Header};
use crate::visit::Visit;
use actix_web::http::StatusCode;
use actix_web::{HttpResponse, web};
use compiler::compile::DAYS;
use maud::{Markup, html};
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::error::Problem;
use playbook::Playbook;
use playbook::channels::PREFERRED;
use playbook::offer::{Offer, OfferKind};

pub(super) const REVIEW: usize = 4;
/// Each step with its fields. The others travel as hidden inputs.
const STEPS: [(&str, &[&str]); REVIEW + 1] = [
    ("Audience", &["name", "audience", "rule"]),
    ("Offer and channel", &["offer", "use_case", "journey", "channel"]),
    ("Schedule and budget", &["start", "end", "every", "hours", "days", "budget", "best_first", "rate"]),
    ("Control group", &["control"]),
    ("Review", &[]),
];
/// With more offers than this, one is typed instead of chosen.
const LISTED_MAX: usize = 500;

/// `GET /console/campaigns/new`: empty, a duplicate of the run `from`, or with the answers in the query.
pub(super) async fn open(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    let mut form = visit.query();
    if form.has("from") {
        form = plan::copy_of(&visit.api.get(&format!("/v1/campaigns/{}", encode(form.text("from")))).await?);
    }
    // A link must neither launch nor send a test message.
    form.set("do", "");
    advance(&visit, form).await
}

/// `POST /console/campaigns/new`
pub(super) async fn submit(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    let form = visit.read_form(payload).await?;
    advance(&visit, form).await
}

/// Checks the steps before the one that is asked for, and shows that one, or else the first with an error.
async fn advance(visit: &Visit, mut form: Form) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::Draft)?;
    let missing =
        || Problem::new(StatusCode::CONFLICT, "no_playbook", "publish a playbook with an offer first");
    let (playbook, now) = (visit.formatter.playbook().ok_or_else(missing)?, (visit.core.clock)());
    if !form.has("channel") {
        // The first step's reach needs one.
        let channels = plan::channels(playbook);
        let usual = [PREFERRED, "sms"].into_iter().find(|id| channels.contains(id));
        form.set("channel", usual.or(channels.first().copied()).unwrap_or_default());
    }
    let rule = RuleField::read(visit, "rule", &form);
    let wanted = match rule.rule() {
        Ok(text) if !rule.is_editing() => {
            form.set("rule", text.unwrap_or_default());
            form.text("step").parse().unwrap_or(0).min(REVIEW)
        }
        _ => 0,
    };
    let is_launch = wanted == REVIEW && form.text("do") == "launch";
    let mut runs = if wanted == 0 { Vec::new() } else { all_runs(visit).await? };
    // A second click finds the first one's run. The API accepts the same request again, and no other.
    runs.retain(|run| !is_launch || run.run != form.text("run"));
    let (mut plan, mut step) = (Plan::default(), 0);
    while step < wanted {
        match step {
            0 => plan.read_audience(&form, playbook, &runs),
            1 => plan.read_content(&form, playbook),
            2 => plan.read_schedule(&form, playbook, now),
            _ => plan.read_control(&form, playbook),
        }
        if !form.is_valid() {
            break;
        }
        step += 1;
    }
    let fields = match step {
        0 => audience_step(visit, &form, &rule).await,
        1 => content_step(visit, &form, playbook),
        2 => schedule_step(&form, playbook, &plan),
        3 => control_step(visit, &mut form, playbook, &plan),
        _ => return review::respond(visit, &form, playbook, &plan).await,
    };
    let body = html! {
        form.narrow method="post" action=(NEW) {
            // The button that Enter presses.
            button hidden name="step" value=(step + 1) {}
            (visit.form_fields())
            (answers(&form, STEPS[step].1))
            (fields)
            div.actions {
                @if step > 0 { button name="step" value=(step - 1) formnovalidate { "Back" } }
                button.primary name="step" value=(step + 1) { "Next" }
            }
        }
    };
    Ok(page(visit, &form, step, &body))
}

pub(super) fn page(visit: &Visit, form: &Form, step: usize, body: &Markup) -> HttpResponse {
    let header = Header::new("New campaign").back("Campaigns", LIST);
    let body = html! {
        (if step > 0 { header.about(html! { bdi { (form.text("name")) } }) } else { header })
        (ui::stepper(&STEPS.map(|(label, _)| label), step))
        (form.errors())
        (body)
    };
    visit.form_page("New campaign", Place::Campaigns, &body, form)
}

/// The answers of all steps but those in `except`.
pub(super) fn pairs<'a>(form: &'a Form, except: &'a [&str]) -> impl Iterator<Item = &'a (String, String)> {
    let is_answer = |name: &str| name == "purpose" || STEPS.iter().any(|(_, fields)| fields.contains(&name));
    let pairs = form.pairs().iter().filter(|(_, value)| !value.is_empty());
    pairs.filter(move |(name, _)| is_answer(name) && !except.contains(&name.as_str()))
}

pub(super) fn answers(form: &Form, except: &[&str]) -> Markup {
    html! { @for (name, value) in pairs(form, except) { input type="hidden" name=(name) value=(value); } }
}

/// A select's options after an empty one. The chosen value stays among them, so that no browser replaces it unnoticed.
fn options(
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

async fn audience_step(visit: &Visit, form: &Form, rule: &RuleField) -> Markup {
    let audiences = options("All customers", form.text("audience"), audience::choices(visit).into_iter());
    let conditions = rule.show_with_reach(visit, "Further conditions").await;
    let fields = html! {
        div.fields {
            (form.field("name", "Name").placeholder("Friday weekend push").required().text())
            (form.field("audience", "Audience").select(audiences))
        }
        (conditions)
    };
    ui::card("Who is it for?", fields)
}

fn content_step(visit: &Visit, form: &Form, playbook: &Playbook) -> Markup {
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

fn schedule_step(form: &Form, playbook: &Playbook, plan: &Plan) -> Markup {
    let zone = playbook.tenant.zone.iana_name().unwrap_or("UTC");
    let (start_hint, currency) =
        (format!("{zone} time. Leave it empty to start at launch."), &playbook.tenant.currency);
    let intervals =
        ["day", "7 days", "14 days", "month", "3 months"].map(|it| (it.to_owned(), format!("Every {it}")));
    let intervals = options("Does not repeat", form.text("every"), intervals.into_iter());
    let cost = plan.body.channel.as_ref().and_then(|by| plan::part_cost(playbook, by));
    let cost = cost.map(|cost| format!(" 1,000 parts cost {currency} {}.", decimals(cost * 1_000.0, 2)));
    let budget_hint = format!(
        "A message is one part; a long SMS is several.{} Leave it empty for no limit.",
        cost.unwrap_or_default()
    );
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
        (form.field("budget", "Budget").unit("message parts").hint(&budget_hint).number())
        (form.field("best_first", "Spend it on the most valuable customers first").check())
    };
    html! {
        (ui::card("When does it run?", schedule))
        @if plan.body.journey.is_none() { (ui::card("How much may it spend?", budget)) }
    }
}

fn control_step(visit: &Visit, form: &mut Form, playbook: &Playbook, plan: &Plan) -> Markup {
    let now = (visit.core.clock)();
    if !form.has("control") {
        form.set("control", plan::CONTROL_PERCENT);
    }
    let sizes = [("0", "None"), ("5", "5 %"), ("10", "10 %"), ("20", "20 %")];
    let hint = "They get nothing from this campaign, in any round. Other marketing still reaches them.";
    let fields = html! {
        p.quiet { "A control group is a random share of customers who are left out. Comparing with it shows what the campaign adds." }
        (ui::facts(&[("Existing control groups", plan::describe_holdouts(&plan::holdouts(&plan.body, playbook, now), None))]))
        @if plan.is_service(playbook) { p.quiet { "Service messages reach everybody." } }
        @else { (form.field("control", "Control group of this campaign").hint(hint).radios(sizes)) }
    };
    ui::card("Who is left out, to measure the effect?", fields)
}
