//! Converts a campaign's settings to and from the wizard's form, and describes them for display.

use super::budget;
use crate::audience;
use crate::form::{Form, unique_slug};
use crate::formatting::{capitalize, channel, format_count, humanize, id_label, percent, pluralize};
use crate::page_context::PageContext;
use crate::{numbers, rules};
use compiler::compile::span_minutes;
use engine::policy::holdout::MarketingAction;
use maud::{Html, html};
use node_api::campaign::{CampaignAnswer, CampaignBody, part_cost};
use node_api::limits::NAME_BYTES_MAX;
use node_api::time::Time;
use playbook::arms::BUCKETS;
use playbook::base::decision_request::OfferFilter;
use playbook::channels::PREFERRED;
use playbook::experiments::Holdout;
use playbook::goals::{Goal, RunContent};
use playbook::lawful::is_service;
use playbook::offer::Offer;
use playbook::{Name, Playbook, Timestamp};

/// The API's limit for a run's rate.
const RATE_MAX: u64 = 100_000;

/// The request that launching the campaign sends.
pub struct Plan {
    pub body: CampaignBody,
    /// Whether it changes the existing run `body.run`.
    pub is_change: bool,
}

impl Plan {
    /// Reads the wizard's first step. `runs` are the existing runs, whose names are taken.
    pub fn read_audience(&mut self, form: &Form, playbook: &Playbook, runs: &[CampaignAnswer]) {
        let name = form.required("name");
        if name.len() > NAME_BYTES_MAX || name.contains(char::is_control) {
            form.fail("name", format!("Use one line of at most {NAME_BYTES_MAX} bytes."));
        }
        let mut others = runs.iter().filter(|run| !self.is_change || run.run != self.body.run);
        if others.any(|run| super::title(run).to_lowercase() == name.to_lowercase()) {
            form.fail("name", "A campaign with this name exists already. Choose another name.");
        }
        // Runs and calendar periods share one namespace of report ids.
        let is_taken = |id: &str| {
            runs.iter().any(|run| run.run == id) || playbook.calendar.iter().any(|period| *period.id == *id)
        };
        if !self.is_change {
            self.body.run = unique_slug(name, is_taken);
        }
        self.body.title = Some(name.to_owned());
        (self.body.audience, self.body.segment) = (form.optional("audience"), form.optional("rule"));
        if self.body.audience.as_ref().is_some_and(|id| !playbook.audiences.contains_key(id)) {
            form.fail("audience", "This audience no longer exists. Choose another.");
        }
    }

    pub fn read_content(&mut self, form: &Form, playbook: &Playbook) {
        let body = &mut self.body;
        body.notice = form.has("notice");
        // The form has no field for the purpose. It follows the offers, or stays as the API has set it.
        let explicit_purpose =
            body.purpose.take().filter(|_| body.offers.is_none() && body.use_case.is_none());
        let find = |input: &str| {
            let matched =
                playbook.offer(input).or_else(|| playbook.offers.iter().find(|offer| *offer.title == *input));
            if matched.is_none() {
                form.fail("offer", format!("No offer is called “{input}”."));
            }
            matched.map(|offer| offer.id.clone())
        };
        let ids: Vec<Name> =
            form.all("offer").into_iter().filter(|id| !id.is_empty()).filter_map(find).collect();
        body.offers = Some(ids).filter(|ids| !ids.is_empty());
        (body.use_case, body.journey) = (form.optional("use_case"), form.optional("journey"));
        if [body.offers.is_some(), body.use_case.is_some(), body.journey.is_some()]
            .iter()
            .filter(|is_set| **is_set)
            .count()
            > 1
        {
            form.fail("offer", "Choose only one of an offer, a use case and a journey.");
        }
        if let Some(id) = &body.journey {
            if playbook.journeys.get(id).is_none() {
                form.fail("journey", "This journey no longer exists. Choose another.");
            }
            (body.channel, body.budget, body.budget_amount, body.best_first) = (None, None, None, None);
            return;
        }
        let channel_id = form.text("channel");
        body.channel = Some(channel_id.into());
        let purpose = named_offers(body, playbook).next().map(|offer| offer.purpose.clone());
        body.purpose = purpose.or(explicit_purpose);
        let supports_channel = |offer: &Offer| {
            offer.channels.is_empty() || offer.channels.iter().any(|allowed| **allowed == *channel_id)
        };
        if !channels(playbook).contains(&channel_id) {
            form.fail("channel", "Choose a channel.");
        } else if form.is_valid() && channel_id != PREFERRED && !offers(body, playbook).any(supports_channel)
        {
            let subject = if body.offers.is_some() { "This offer is not" } else { "No offer is" };
            form.fail(
                "channel",
                format!(
                    "{subject} made for {}. Choose another channel, or write a message.",
                    channel(channel_id)
                ),
            );
        }
    }

    /// Reads the content step for a campaign that gets its own message. Keeps such a message if one is chosen.
    pub fn read_channel(&mut self, form: &Form, playbook: &Playbook) {
        let body = &mut self.body;
        let chosen = playbook.offer(form.text("offer")).filter(|offer| offer.is_campaign_only());
        (body.offers, body.purpose) =
            chosen.map(|offer| (vec![offer.id.clone()], offer.purpose.clone())).unzip();
        (body.use_case, body.journey, body.notice) = (None, None, form.has("notice"));
        body.channel = Some(form.text("channel").into());
        if !channels(playbook).contains(&form.text("channel")) {
            form.fail("channel", "Choose a channel.");
        }
    }

    pub fn read_schedule(&mut self, form: &Form, playbook: &Playbook, now: Timestamp) {
        let body = &mut self.body;
        let [start, end] = ["start", "end"].map(|name| {
            let with_time = Some(form.text(name)).filter(|text| text.contains('T'));
            let at = with_time.and_then(|text| Timestamp::parse_in(text, &playbook.tenant.zone));
            match at {
                None if form.has(name) => form.fail(name, "Enter a date and a time."),
                Some(at) if at < now => form.fail(name, "This time has passed. Choose a later one, or none."),
                _ => {}
            }
            at
        });
        if start.zip(end).is_some_and(|(start, end)| end <= start) {
            form.fail("end", "The end must be after the start.");
        }
        (body.start, body.end, body.every) =
            (form.optional("start"), form.optional("end"), form.optional("every"));
        let hours = form.text("hours").split(',').map(|span| span.replace(' ', "").replace('–', "-"));
        let hours: Vec<String> = hours.filter(|span| !span.is_empty()).collect();
        if hours.iter().any(|span| span_minutes(span).is_none()) {
            form.fail("hours", "Write times of day such as 09:00-18:00.");
        }
        let days: Vec<String> = form.all("days").into_iter().map(str::to_owned).collect();
        [body.hours, body.days] = [hours, days].map(|list| Some(list).filter(|list| !list.is_empty()));
        let rate = form.whole_number("rate");
        if rate.is_some_and(|rate| !(1..=RATE_MAX).contains(&rate)) {
            form.fail("rate", format!("Enter 1 to {RATE_MAX}."));
        }
        body.rate = rate.and_then(|rate| rate.try_into().ok());
        if body.journey.is_none() {
            body.best_first = form.has("best_first").then_some(true);
            budget::read(form, playbook, body);
        }
    }

    pub fn read_control(&mut self, form: &Form, playbook: &Playbook) {
        let share = if self.is_service(playbook) { 0.0 } else { form.text("control").parse().unwrap_or(0.0) };
        if !(0.0..=0.5).contains(&share) {
            form.fail("control", "Hold out at most half of the customers.");
        }
        self.body.control_share = (share > 0.0).then_some(share);

        self.body.outcome = form.optional("outcome");
        if self.body.outcome.as_ref().is_some_and(|id| playbook.results.goal(id).is_none()) {
            form.fail("outcome", "This outcome no longer exists. Choose another.");
        }
    }

    /// Whether it sends service messages, which reach every control group.
    pub fn is_service(&self, playbook: &Playbook) -> bool {
        match self.body.journey.as_ref().and_then(|id| playbook.journeys.get(id)) {
            Some(journey) => journey.is_service(),
            None => self.body.purpose.as_deref().is_some_and(is_service),
        }
    }
}

pub fn goal(context: &PageContext, body: &CampaignBody) -> Option<Goal> {
    let offers = body.offers.clone().map(OfferFilter::Offers);
    let offers = offers.or_else(|| body.use_case.clone().map(OfferFilter::UseCase));
    context.formatter.playbook()?.run_goal(RunContent {
        outcome: body.outcome.as_deref(),
        journey: body.journey.as_deref(),
        offers: offers.as_ref(),
        purpose: body.purpose.as_deref().unwrap_or("marketing"),
    })
}

/// The control groups that get nothing from a campaign.
pub fn holdouts<'a>(body: &CampaignBody, playbook: &'a Playbook, now: Timestamp) -> Vec<&'a Holdout> {
    let covers = |holdout: &Holdout| match body.journey.as_ref().and_then(|id| playbook.journeys.get(id)) {
        Some(journey) => {
            MarketingAction::from_step(&journey.id, &journey.purpose, playbook, now).is_covered_by(holdout)
        }
        None => offers(body, playbook)
            .all(|offer| MarketingAction::from_offer(offer, playbook, now).is_covered_by(holdout)),
    };
    playbook.holdouts.iter().filter(|holdout| holdout.buckets > 0 && covers(holdout)).collect()
}

pub fn describe_holdouts(holdouts: &[&Holdout], campaign_share: Option<f64>) -> Html {
    html! {
        @for holdout in holdouts {
            div {
                (percent(f64::from(holdout.buckets) / BUCKETS as f64))
                @if holdout.matches.is_none() { " get no marketing at all" } @else { " do not get this offer" }
                span.quiet { " (" bdi { (humanize(&holdout.id)) } ")" }
            }
        }
        @if let Some(share) = campaign_share { div { (percent(share)) " do not get this campaign" } }
        @else if holdouts.is_empty() { "None" }
    }
}

/// The channels that a campaign can send by.
pub fn channels(playbook: &Playbook) -> Vec<&str> {
    let sending =
        playbook.channels.iter().filter(|(_, config)| config.adapter.is_some() && !config.orders_only);
    let preferred = (!playbook.preferred_channel.order.is_empty()).then_some(PREFERRED);
    sending.map(|(id, _)| &**id).chain(preferred).collect()
}

fn named_offers<'a>(body: &'a CampaignBody, playbook: &'a Playbook) -> impl Iterator<Item = &'a Offer> {
    let is_named = |offer: &&Offer| {
        body.offers.as_ref().is_some_and(|ids| ids.contains(&offer.id))
            || body.use_case.as_ref().is_some_and(|id| playbook.use_case_of(offer) == Some(id))
    };
    playbook.offers.iter().filter(is_named)
}

/// The offers that a campaign may send.
fn offers<'a>(body: &'a CampaignBody, playbook: &'a Playbook) -> impl Iterator<Item = &'a Offer> {
    let is_unrestricted = body.offers.is_none() && body.use_case.is_none();
    let purpose = body.purpose.as_deref();
    let any =
        playbook.offers.iter().take_while(move |_| is_unrestricted).filter(|offer| !offer.is_campaign_only());
    let candidates = any.chain(named_offers(body, playbook));
    candidates.filter(move |offer| *offer.purpose == *purpose.unwrap_or("marketing"))
}

/// The campaign's only offer, if that is a message for campaigns only.
pub fn own_message<'a>(body: &CampaignBody, playbook: &'a Playbook) -> Option<&'a Offer> {
    let [id] = body.offers.as_deref()? else { return None };
    playbook.offer(id).filter(|offer| offer.is_campaign_only())
}

/// Whether a run's audience, offers and start can no longer change.
pub fn has_started(run: &CampaignAnswer) -> bool {
    run.state == "ended" || run.job.is_some() || run.round > 1 || run.counts.walked > 0
}

/// The request that leaves this run as it is.
pub fn to_change(run: &CampaignAnswer) -> CampaignBody {
    let body = to_body(run);
    CampaignBody { start: body.start.filter(|_| !has_started(run)), ..body }
}

/// Whether two requests differ only in what the schedule step sets.
pub fn differs_only_in_schedule(before: CampaignBody, after: &CampaignBody) -> bool {
    let CampaignBody { start, end, every, hours, days, rate, budget, budget_amount, best_first, .. } =
        after.clone();
    *after
        == CampaignBody { start, end, every, hours, days, rate, budget, budget_amount, best_first, ..before }
}

/// The request that would create this run.
pub fn to_body(run: &CampaignAnswer) -> CampaignBody {
    let list = |list: &[String]| (!list.is_empty()).then(|| list.to_vec());
    let text = |at: Option<Time>| at.map(|at| at.0.to_string());
    CampaignBody {
        run: run.run.clone(),
        title: Some(super::title(run)),
        segment: run.segment.clone(),
        audience: run.audience.clone(),
        channel: run.journey.is_none().then(|| run.channel.clone()),
        journey: run.journey.clone(),
        purpose: Some(run.purpose.clone()),
        offers: run.offers.clone(),
        use_case: run.use_case.clone(),
        rate: Some(run.rate),
        start: text(run.start),
        end: text(run.end),
        every: run.every.clone(),
        budget: run.budget.filter(|_| run.budget_amount.is_none()),
        budget_amount: run.budget_amount,
        best_first: run.best_first.then_some(true),
        hours: list(&run.hours),
        days: list(&run.days),
        after: None,
        notice: run.notice,
        outcome: run.outcome.clone(),
        control_share: Some(run.control_share).filter(|share| *share > 0.0),
    }
}

/// The wizard's form with these settings.
pub fn to_form(body: &CampaignBody, playbook: &Playbook) -> Form {
    let local = |text: &String| match Timestamp::parse(text) {
        Some(at) => playbook.tenant.zone.to_datetime(at.to_jiff()).strftime("%Y-%m-%dT%H:%M").to_string(),
        None => text.clone(),
    };
    let mut form = Form::from_pairs(&[
        ("name", body.title.as_deref().unwrap_or(&body.run)),
        ("audience", body.audience.as_deref().unwrap_or_default()),
        ("rule", body.segment.as_deref().unwrap_or_default()),
        ("use_case", body.use_case.as_deref().unwrap_or_default()),
        ("journey", body.journey.as_deref().unwrap_or_default()),
        ("channel", body.channel.as_deref().unwrap_or_default()),
        ("start", &body.start.as_ref().map(local).unwrap_or_default()),
        ("end", &body.end.as_ref().map(local).unwrap_or_default()),
        ("every", body.every.as_deref().unwrap_or_default()),
        ("hours", &body.hours.as_deref().unwrap_or_default().join(", ")),
        ("rate", &body.rate.map(|rate| rate.to_string()).unwrap_or_default()),
        ("budget", &body.budget.map(|parts| parts.to_string()).unwrap_or_default()),
        ("amount", &body.budget_amount.map(numbers::to_input_value).unwrap_or_default()),
        ("control", &body.control_share.unwrap_or(0.0).to_string()),
        ("outcome", body.outcome.as_deref().unwrap_or_default()),
        ("notice", if body.notice { "true" } else { "" }),
        ("best_first", if body.best_first == Some(true) { "true" } else { "" }),
    ]);
    body.offers.iter().flatten().for_each(|id| form.add("offer", id));
    body.days.iter().flatten().for_each(|day| form.add("days", day));
    form
}

/// Describes the offers or journey that a campaign sends.
pub fn describe_content(context: &PageContext, body: &CampaignBody) -> String {
    match (&body.offers, &body.use_case, &body.journey) {
        (Some(ids), ..) => ids.iter().map(|id| context.formatter.offer(id)).collect::<Vec<_>>().join(", "),
        (_, Some(id), _) => format!("Best offer of the use case “{}”", humanize(id)),
        (_, _, Some(id)) => format!("Starts the journey “{}”", humanize(id)),
        _ => "Best offer for each customer".to_owned(),
    }
}

/// Describes a request as labelled rows. The review shows exactly the request that it then sends.
pub fn settings(context: &PageContext, body: &CampaignBody) -> Vec<(&'static str, Html)> {
    let zone = context.formatter.now().time_zone();
    let time = |text: &String| {
        let at = Timestamp::parse_in(text, zone)?.to_jiff().to_zoned_datetime(zone.clone());
        Some(at.strftime("%A, %-d %B %Y, %H:%M %Z").to_string())
    };
    let days = body.days.iter().flatten().map(|day| capitalize(day));
    let window = days.chain(body.hours.iter().flatten().cloned()).collect::<Vec<_>>().join(", ");
    let order = if body.best_first == Some(true) { ", most valuable customers first" } else { "" };
    let amount = body.budget_amount.map(|amount| context.formatter.money(amount) + order);
    let budget = |parts: u64| {
        let cost =
            context.formatter.playbook().and_then(|playbook| part_cost(playbook, body.channel.as_deref()?));
        let money = cost
            .map(|cost| format!(" ({})", context.formatter.money(cost * parts as f64)))
            .unwrap_or_default();
        format!(
            "{}{money}{order}",
            pluralize(parts, super::budget::unit(context.formatter.playbook(), body.channel.as_deref()))
        )
    };
    let all_customers = body.segment.is_none().then(|| "All customers".to_owned());
    let no_limit = body.journey.is_none().then(|| "No limit".to_owned());
    let rows = [
        ("Audience", body.audience.as_ref().map(|id| audience::title(context, id)).or(all_customers)),
        ("Conditions", body.segment.as_ref().map(|rule| rules::sentence(context, rule))),
        ("Sends", Some(describe_content(context, body))),
        ("Goal", goal(context, body).map(|goal| id_label(goal.id()))),
        ("Channel", body.channel.as_ref().map(|channel_id| capitalize(&channel(channel_id)))),
        ("Purpose", body.purpose.as_deref().filter(|purpose| *purpose != "marketing").map(id_label)),
        ("Notice", body.notice.then(|| "Also for customers without consent to profiling".to_owned())),
        ("Start", Some(body.start.as_ref().and_then(time).unwrap_or_else(|| "At launch".to_owned()))),
        ("End", body.end.as_ref().and_then(time)),
        ("Repeats", body.every.as_ref().map(|every| format!("Every {every}"))),
        ("Sending times", Some(window).filter(|window| !window.is_empty())),
        ("Budget", body.budget.map(budget).or(amount).or(no_limit)),
        ("Speed", body.rate.map(|rate| format!("Up to {} customers a second", format_count(rate.into())))),
    ];
    let control = context.formatter.playbook().map(|playbook| {
        (
            "Control group",
            describe_holdouts(&holdouts(body, playbook, (context.core.clock)()), body.control_share),
        )
    });
    rows.into_iter()
        .filter_map(|(label, text)| Some((label, text?)))
        .map(|(label, text)| (label, html! { bdi { (text) } }))
        .chain(control)
        .collect()
}
