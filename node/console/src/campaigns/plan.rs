//! A campaign's settings: read from the wizard's form, written back into one, and put into words.

use super::budget;
use crate::audience;
use crate::form::{Form, id_from};
use crate::formatting::{channel, grouped, many, percent, plain, sentence};
use crate::visit::Visit;
use crate::{numbers, rules};
use compiler::compile::span_minutes;
use engine::decision::holdout::MarketingAction;
use engine::decision::protection::is_service;
use maud::{Markup, html};
use node_api::campaign::{CampaignAnswer, CampaignBody, part_cost};
use node_api::limits::NAME_BYTES_MAX;
use node_api::time::Time;
use playbook::arms::BUCKETS;
use playbook::channels::PREFERRED;
use playbook::experiments::Holdout;
use playbook::offer::Offer;
use playbook::{Name, Playbook, Timestamp};

/// The API's limit for a run's rate.
const RATE_MAX: u64 = 100_000;

/// What a launch does.
pub struct Plan {
    pub body: CampaignBody,
    /// Whether it changes the existing run `body.run`.
    pub is_change: bool,
}

impl Plan {
    /// The wizard's first step. `runs` are those whose names are taken.
    pub fn read_audience(&mut self, form: &Form, playbook: &Playbook, runs: &[CampaignAnswer]) {
        let name = form.required("name");
        if name.len() > NAME_BYTES_MAX || name.contains(char::is_control) {
            form.fail("name", format!("Use one line of at most {NAME_BYTES_MAX} bytes."));
        }
        let mut others = runs.iter().filter(|run| !self.is_change || run.run != self.body.run);
        if others.any(|run| super::title(run).to_lowercase() == name.to_lowercase()) {
            form.fail("name", "A campaign with this name exists already. Choose another name.");
        }
        // Runs and calendar periods share the names of their reports.
        let is_taken = |id: &str| {
            runs.iter().any(|run| run.run == id) || playbook.calendar.iter().any(|one| *one.id == *id)
        };
        if !self.is_change {
            self.body.run = id_from(name, is_taken);
        }
        self.body.title = Some(name.to_owned());
        (self.body.audience, self.body.segment) = (given(form, "audience"), given(form, "rule"));
        if self.body.audience.as_ref().is_some_and(|id| !playbook.audiences.contains_key(id)) {
            form.fail("audience", "This audience no longer exists. Choose another.");
        }
    }

    pub fn read_content(&mut self, form: &Form, playbook: &Playbook) {
        let body = &mut self.body;
        // The form has no field for the purpose. It follows the offers, or stays as the API has set it.
        let own_purpose = body.purpose.take().filter(|_| body.offers.is_none() && body.use_case.is_none());
        let find = |typed: &str| {
            let found =
                playbook.offer(typed).or_else(|| playbook.offers.iter().find(|one| *one.title == *typed));
            if found.is_none() {
                form.fail("offer", format!("No offer is called “{typed}”."));
            }
            found.map(|offer| offer.id.clone())
        };
        let ids: Vec<Name> =
            form.all("offer").into_iter().filter(|id| !id.is_empty()).filter_map(find).collect();
        body.offers = Some(ids).filter(|ids| !ids.is_empty());
        (body.use_case, body.journey) = (given(form, "use_case"), given(form, "journey"));
        if [body.offers.is_some(), body.use_case.is_some(), body.journey.is_some()]
            .iter()
            .filter(|is| **is)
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
        let by = form.text("channel");
        body.channel = Some(by.into());
        let purpose = named_offers(body, playbook).next().map(|offer| offer.purpose.clone());
        body.purpose = purpose.or(own_purpose);
        let takes =
            |offer: &Offer| offer.channels.is_empty() || offer.channels.iter().any(|one| **one == *by);
        if !channels(playbook).contains(&by) {
            form.fail("channel", "Choose a channel.");
        } else if form.is_valid() && by != PREFERRED && !offers(body, playbook).any(takes) {
            form.fail(
                "channel",
                format!("This offer is not made for {}. Choose another channel.", channel(by)),
            );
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
        (body.start, body.end, body.every) = (given(form, "start"), given(form, "end"), given(form, "every"));
        let hours = form.text("hours").split(',').map(|span| span.replace(' ', "").replace('–', "-"));
        let hours: Vec<String> = hours.filter(|span| !span.is_empty()).collect();
        if hours.iter().any(|span| span_minutes(span).is_none()) {
            form.fail("hours", "Write times of day such as 09:00-18:00.");
        }
        let days: Vec<String> = form.all("days").into_iter().map(str::to_owned).collect();
        [body.hours, body.days] = [hours, days].map(|list| Some(list).filter(|list| !list.is_empty()));
        let rate = form.whole("rate");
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
    }

    /// Whether it sends service messages, which reach every control group.
    pub fn is_service(&self, playbook: &Playbook) -> bool {
        match self.body.journey.as_ref().and_then(|id| playbook.journeys.get(id)) {
            Some(journey) => journey.is_service(),
            None => self.body.purpose.as_deref().is_some_and(is_service),
        }
    }
}

/// The control groups that get nothing from a campaign.
pub fn holdouts<'a>(body: &CampaignBody, playbook: &'a Playbook, now: Timestamp) -> Vec<&'a Holdout> {
    let covers = |holdout: &Holdout| match body.journey.as_ref().and_then(|id| playbook.journeys.get(id)) {
        Some(one) => MarketingAction::from_step(&one.id, &one.purpose, playbook, now).is_covered_by(holdout),
        None => offers(body, playbook)
            .all(|one| MarketingAction::from_offer(one, playbook, now).is_covered_by(holdout)),
    };
    playbook.holdouts.iter().filter(|one| one.buckets > 0 && covers(one)).collect()
}

pub fn describe_holdouts(holdouts: &[&Holdout], own_share: Option<f64>) -> Markup {
    html! {
        @for one in holdouts {
            div {
                (percent(f64::from(one.buckets) / BUCKETS as f64))
                @if one.matches.is_none() { " get no marketing at all" } @else { " do not get this offer" }
                span.quiet { " (" bdi { (plain(&one.id)) } ")" }
            }
        }
        @if let Some(share) = own_share { div { (percent(share)) " do not get this campaign" } }
        @else if holdouts.is_empty() { "None" }
    }
}

fn given<T: for<'a> From<&'a str>>(form: &Form, name: &str) -> Option<T> {
    form.has(name).then(|| form.text(name).into())
}

/// The channels that a campaign can send by.
pub fn channels(playbook: &Playbook) -> Vec<&str> {
    let sending = playbook.channels.iter().filter(|(_, one)| one.adapter.is_some() && !one.orders_only);
    let preferred = (!playbook.preferred_channel.order.is_empty()).then_some(PREFERRED);
    sending.map(|(id, _)| &**id).chain(preferred).collect()
}

fn named_offers<'a>(body: &'a CampaignBody, playbook: &'a Playbook) -> impl Iterator<Item = &'a Offer> {
    let is_named = |offer: &&Offer| {
        body.offers.as_ref().is_some_and(|ids| ids.contains(&offer.id))
            || offer.use_case().is_some_and(|own| Some(&own.id) == body.use_case.as_ref())
    };
    playbook.offers.iter().filter(is_named)
}

/// The offers that a campaign may send.
fn offers<'a>(body: &'a CampaignBody, playbook: &'a Playbook) -> impl Iterator<Item = &'a Offer> {
    let (is_open, purpose) = (body.offers.is_none() && body.use_case.is_none(), body.purpose.as_deref());
    let all = playbook.offers.iter().take_while(move |_| is_open).chain(named_offers(body, playbook));
    all.filter(move |offer| *offer.purpose == *purpose.unwrap_or("marketing"))
}

/// The request that would create this run.
pub fn body_of(run: &CampaignAnswer) -> CampaignBody {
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
        control_share: Some(run.control_share).filter(|share| *share > 0.0),
    }
}

/// The wizard's form with these settings.
pub fn form_of(body: &CampaignBody, playbook: &Playbook) -> Form {
    let local = |text: &String| match Timestamp::parse(text) {
        Some(at) => playbook.tenant.zone.to_datetime(at.to_jiff()).strftime("%Y-%m-%dT%H:%M").to_string(),
        None => text.clone(),
    };
    let mut form = Form::of(&[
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
        ("amount", &body.budget_amount.map(numbers::editable).unwrap_or_default()),
        ("control", &body.control_share.unwrap_or(0.0).to_string()),
        ("best_first", if body.best_first == Some(true) { "true" } else { "" }),
    ]);
    body.offers.iter().flatten().for_each(|id| form.add("offer", id));
    body.days.iter().flatten().for_each(|day| form.add("days", day));
    form
}

/// What a campaign sends.
pub fn content(visit: &Visit, body: &CampaignBody) -> String {
    match (&body.offers, &body.use_case, &body.journey) {
        (Some(ids), ..) => ids.iter().map(|id| visit.formatter.offer(id)).collect::<Vec<_>>().join(", "),
        (_, Some(id), _) => format!("Best offer of the use case “{}”", plain(id)),
        (_, _, Some(id)) => format!("Starts the journey “{}”", plain(id)),
        _ => "Best offer for each customer".to_owned(),
    }
}

/// A request in words. The review shows the very request that it then sends.
pub fn settings(visit: &Visit, body: &CampaignBody) -> Vec<(&'static str, Markup)> {
    let zone = visit.formatter.now().time_zone();
    let time = |text: &String| {
        let at = Timestamp::parse_in(text, zone)?.to_jiff().to_zoned(zone.clone());
        Some(at.strftime("%A, %-d %B %Y, %H:%M %Z").to_string())
    };
    let days = body.days.iter().flatten().map(|day| sentence(day));
    let window = days.chain(body.hours.iter().flatten().cloned()).collect::<Vec<_>>().join(", ");
    let order = if body.best_first == Some(true) { ", most valuable customers first" } else { "" };
    let amount = body.budget_amount.map(|amount| visit.formatter.money(amount) + order);
    let budget = |parts: u64| {
        let cost =
            visit.formatter.playbook().and_then(|playbook| part_cost(playbook, body.channel.as_deref()?));
        let money =
            cost.map(|cost| format!(" ({})", visit.formatter.money(cost * parts as f64))).unwrap_or_default();
        format!("{}{money}{order}", many(parts, "message part"))
    };
    let everybody = body.segment.is_none().then(|| "All customers".to_owned());
    let no_limit = body.journey.is_none().then(|| "No limit".to_owned());
    let rows = [
        ("Audience", body.audience.as_ref().map(|id| audience::title(visit, id)).or(everybody)),
        ("Conditions", body.segment.as_ref().map(|rule| rules::sentence(visit, rule))),
        ("Sends", Some(content(visit, body))),
        ("Channel", body.channel.as_ref().map(|by| sentence(&channel(by)))),
        ("Purpose", body.purpose.as_deref().filter(|it| *it != "marketing").map(|it| sentence(&plain(it)))),
        ("Start", Some(body.start.as_ref().and_then(time).unwrap_or_else(|| "At launch".to_owned()))),
        ("End", body.end.as_ref().and_then(time)),
        ("Repeats", body.every.as_ref().map(|every| format!("Every {every}"))),
        ("Sending times", Some(window).filter(|window| !window.is_empty())),
        ("Budget", body.budget.map(budget).or(amount).or(no_limit)),
        ("Speed", body.rate.map(|rate| format!("Up to {} customers a second", grouped(rate.into())))),
    ];
    let control = visit.formatter.playbook().map(|playbook| {
        (
            "Control group",
            describe_holdouts(&holdouts(body, playbook, (visit.core.clock)()), body.control_share),
        )
    });
    rows.into_iter()
        .filter_map(|(label, text)| Some((label, text?)))
        .map(|(label, text)| (label, html! { bdi { (text) } }))
        .chain(control)
        .collect()
}
