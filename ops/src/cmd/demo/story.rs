//! Five customers, one after the other: what happened, what was decided, and why, in words.
//!
//! The crowd has played already; these calls are made live. A story that does not come about with one candidate (a
//! control group, an exploring list) is tried with the next.

use super::audit::count_marketing_contacts;
use super::crowd::Stage;
use super::player::{OUTBOUND, Player, Question};
use super::subscribers::{Persona, Subscriber};
use crate::client::CallError;
use crate::cmd::customer::words;
use crate::error::Failure;
use crate::output::{Show, format_number};
use node_api::decision::{DecisionAnswer, ItemAnswer, LineageAnswer};
use node_api::response::ResponseWord;
use serde_json::{Value, json};
use std::time::Duration;

/// Candidates tried for a story before it is left out.
const CANDIDATES_MAX: usize = 40;

/// How often a story looks whether a text has come, and how long it waits between: three seconds in all.
const LOOKS_MAX: usize = 60;
const LOOK_EVERY: Duration = Duration::from_millis(50);

/// A story that came about.
pub struct Story {
    /// Whose.
    pub customer: String,
    /// Told line by line.
    pub lines: Vec<String>,
}

/// A story's title, whom it can happen to, and how it goes.
struct Plot {
    title: &'static str,
    suits: fn(&Subscriber) -> bool,
    tell: fn(&mut Storyteller<'_>, &Subscriber) -> Result<bool, CallError>,
}

const PLOTS: [Plot; 5] = [
    Plot { title: "Keeping somebody who wants to leave", suits: may_leave, tell: leaving },
    Plot { title: "One offer in three channels", suits: calls_us, tell: one_conversation },
    Plot { title: "Abroad, and a no that stays a no", suits: travels, tell: abroad },
    Plot { title: "Four contacts a month, and not one more", suits: is_in_demand, tell: in_demand },
    Plot {
        title: "A journey that goes on by itself, and a yes by text",
        suits: reads_texts,
        tell: bill_shock,
    },
];

/// All stories that came about.
pub fn tell_all(stage: Stage<'_>) -> Result<Vec<Story>, Failure> {
    let mut told = Vec::new();
    for plot in &PLOTS {
        let people = (0..stage.world.customers).map(|number| Subscriber::of(stage.world, number));
        for subscriber in people.filter(|it| (plot.suits)(it)).take(CANDIDATES_MAX) {
            stage.interrupt.check()?;
            let title = format!("{}: {}", plot.title, subscriber.in_words());
            let mut teller =
                Storyteller { player: Player::new(stage.world, stage.client), lines: vec![title] };
            if (plot.tell)(&mut teller, &subscriber)? {
                told.push(Story { customer: subscriber.id, lines: teller.lines });
                break;
            }
        }
    }
    Ok(told)
}

struct Storyteller<'a> {
    player: Player<'a>,
    lines: Vec<String>,
}

impl Storyteller<'_> {
    fn say(&mut self, line: impl Into<String>) {
        self.lines.push(line.into());
    }

    /// What happened, sent as an event and told in words.
    fn event(&mut self, who: &Subscriber, kind: &str, data: &Value, words: &str) -> Result<(), CallError> {
        self.say(format!("  {kind:<28} {words}"));
        self.player.happens(&who.id, kind, data)
    }

    /// Asks, and tells the top recommendation with its reasons.
    fn ask(
        &mut self,
        who: &Subscriber,
        channel: &'static str,
        placement: &str,
    ) -> Result<DecisionAnswer, CallError> {
        let decision = self.player.ask(&who.id, &Question { channel, placement, place: None })?;
        self.tell_decision(channel, &decision);
        Ok(decision)
    }

    /// Waits for a text about an offer whose name begins so; `None`: none came within the patience of a demo.
    fn hears_by_text(&mut self, who: &Subscriber, begins: &str) -> Result<Option<String>, CallError> {
        for _ in 0..LOOKS_MAX {
            let view = self.player.view(&who.id)?;
            let mut texts = view.contacts.iter().filter(|one| *one.channel == *"sms" && one.state == "sent");
            if let Some(text) = texts.find(|one| one.offer.starts_with(begins)) {
                return Ok(Some(text.offer.to_string()));
            }
            std::thread::sleep(LOOK_EVERY);
        }
        Ok(None)
    }

    fn tell_decision(&mut self, channel: &str, decision: &DecisionAnswer) {
        let Some(first) = decision.items.first() else { return self.say(format!("  -> {channel}: nothing")) };
        let [p, c, v, l, priority] =
            [first.propensity, first.context_weight, first.value, first.lever, first.priority]
                .map(format_number);
        self.say(format!("  -> {channel}: {}   P {p} x C {c} x V {v} x L {l} = {priority}", first.offer));
        self.tell_reasons(first);
    }

    fn tell_reasons(&mut self, item: &ItemAnswer) {
        item.reasons.iter().for_each(|reason| self.say(format!("       because {}", reason.text)));
    }
}

fn first_kind(decision: &DecisionAnswer) -> &str {
    decision.items.first().map_or("", |first| &first.kind)
}

fn may_leave(who: &Subscriber) -> bool {
    who.consents_to_all()
        && who.kind == Persona::Family
        && !who.monthly_term
        && who.tenure >= 6
        && who.charges >= 50.0
}

/// A complaint silences sales; the wish to leave brings the desk's best offer; signing again ends the matter.
fn leaving(teller: &mut Storyteller<'_>, who: &Subscriber) -> Result<bool, CallError> {
    teller.event(
        who,
        "telco.complaint.opened",
        &json!({"topic": "network"}),
        "complains about the network",
    )?;
    let decision = teller.ask(who, "app", "home_banner")?;
    if let Some(resting) = decision.withheld.iter().find(|it| *it.code == *"not_suitable").map(|it| it.offers)
    {
        teller.say(format!("     {resting} offers rest: not right for a customer with an open complaint"));
    }
    if !["service", "info"].contains(&first_kind(&decision)) {
        return Ok(false);
    }
    teller.event(who, "telco.complaint.closed", &json!({"solved": true}), "the complaint is solved")?;
    for _ in 0..2 {
        teller.player.happens(
            &who.id,
            "telco.web.page_viewed",
            &json!({"page": "cancel", "seconds": 55.0}),
        )?;
    }
    let port_out = json!({"to_operator": "Nachbarfunk"});
    teller.event(
        who,
        "telco.portout.requested",
        &port_out,
        "reads how to cancel, asks to take the number away",
    )?;
    let decision = teller.ask(who, "desk", "call")?;
    if first_kind(&decision) != "retention" || decision.arm != "optimised" {
        return Ok(false);
    }
    let script = decision.items[0].script.show();
    if script.len() > 1 {
        teller.say(format!("     the agent can say: {script}"));
    }
    teller.player.respond(&who.id, &decision, ResponseWord::Accepted)?;
    teller.say(format!("     {} accepts", who.name));
    let ends_at = crate::clock::now().plus_ms(365 * actors::base::timestamp::DAY_MS).to_string();
    let renewed = json!({"term": "one_year", "ends_at": ends_at, "monthly_charges": who.charges - 5.0});
    teller.event(who, "telco.contract.renewed", &renewed, "stays for a year")?;
    let decision = teller.ask(who, "app", "home_banner")?;
    Ok(first_kind(&decision) != "retention")
}

fn calls_us(who: &Subscriber) -> bool {
    who.consents_to_all() && who.kind == Persona::Professional && !who.at_night
}

/// What a text told, the app shows and the desk says, whatever happens in between; a yes at the desk ends it everywhere.
fn one_conversation(teller: &mut Storyteller<'_>, who: &Subscriber) -> Result<bool, CallError> {
    let text = teller.player.approach(&who.id, "sms")?;
    let Some(ItemAnswer { offer, price: Some(price), contact_id: Some(_), .. }) = text.items.first() else {
        return Ok(false);
    };
    if *price <= 0.0 {
        return Ok(false);
    }
    teller.player.respond(&who.id, &text, ResponseWord::Sent)?;
    teller.say(format!("  -> sms  {offer} for {} goes out", price.show()));
    let used = json!({"mb": 900.0, "roaming": false});
    teller.event(who, "telco.usage.data", &used, "uses 900 MB, which changes what would fit best")?;
    for (channel, placement) in [("app", "home_banner"), ("desk", "call")] {
        let heard = teller.player.ask(&who.id, &Question { channel, placement, place: None })?;
        let is_same =
            heard.items.first().is_some_and(|first| first.offer == *offer && first.price == Some(*price));
        let (true, Some(LineageAnswer { told: Some(told), .. })) = (is_same, &heard.lineage) else {
            return Ok(false);
        };
        let (by, at) = (&told.channel, told.at.show());
        teller.say(format!("  -> {channel:<4} {offer} for {}, told by {by} at {at}", price.show()));
        if channel == "desk" {
            teller.player.respond(&who.id, &heard, ResponseWord::Accepted)?;
        }
    }
    let next =
        teller.player.ask(&who.id, &Question { channel: "app", placement: "home_banner", place: None })?;
    let next = next.items.first().map(|first| first.offer.clone());
    teller.say(format!("     {} says yes at the desk; the app goes on to {}", who.name, next.show()));
    Ok(next.as_ref() != Some(offer))
}

fn travels(who: &Subscriber) -> bool {
    who.consents_to_all() && who.kind == Persona::Traveller && !who.at_night
}

/// The right pass at the right moment; refused, it is gone from every channel, and the node says why.
fn abroad(teller: &mut Storyteller<'_>, who: &Subscriber) -> Result<bool, CallError> {
    let arrival = json!({"country": "AE", "zone": "gulf"});
    teller.event(who, "telco.roaming.started", &arrival, "lands in Dubai")?;
    let data = json!({"mb": 420.0, "roaming": true});
    teller.event(who, "telco.usage.data", &data, "uses 420 MB there")?;
    let travel = Question { channel: "app", placement: "travel", place: None };
    let decision = teller.player.ask(&who.id, &travel)?;
    let pass = decision.items.iter().find(|item| item.offer.starts_with("roam"));
    let Some(pass) = pass.filter(|_| decision.arm == "optimised") else { return Ok(false) };
    let offer = &pass.offer;
    let places = decision.items.len();
    teller.say(format!("  -> app, travel page: {offer} is number {} of {places}", pass.rank));
    teller.tell_reasons(pass);
    teller.player.respond_about(&who.id, &decision, pass, ResponseWord::Rejected)?;
    teller.say(format!("     {} says no to {offer}", who.name));
    let mut other = decision.clone();
    for channel in ["desk", "web", "app"] {
        other = teller.player.ask(&who.id, &Question { channel, ..travel })?;
        if other.items.iter().any(|item| item.offer == *offer) {
            return Ok(false);
        }
    }
    let passes = other.items.iter().filter(|item| item.offer.starts_with("roam"));
    let passes: Vec<&str> = passes.map(|item| &*item.offer).collect();
    let instead = if passes.is_empty() { "other offers".to_owned() } else { passes.join(", ") };
    teller.say(format!("  -> desk, web, app: it is gone from all of them; instead {instead}"));
    let fate = teller.player.explain(&who.id, &other, offer)?;
    teller.say(format!("     why not {offer}? {} ({fate})", words::reason(&fate)));
    Ok(fate == "refused")
}

fn is_in_demand(who: &Subscriber) -> bool {
    who.consents_to_all() && who.kind == Persona::Streamer && !who.at_night
}

/// Every department sends; the fifth is refused with the moment it becomes possible.
fn in_demand(teller: &mut Storyteller<'_>, who: &Subscriber) -> Result<bool, CallError> {
    let begin = teller.player.view(&who.id)?;
    if count_marketing_contacts(&begin.contacts) > 0 {
        return Ok(false);
    }
    let mut reserved = 0;
    for attempt in 0..6 {
        let channel = OUTBOUND[attempt % OUTBOUND.len()];
        let decision = teller.player.approach(&who.id, channel)?;
        if let Some(ItemAnswer { offer, contact_id: Some(_), .. }) = decision.items.first() {
            teller.player.respond(&who.id, &decision, ResponseWord::Sent)?;
            reserved += 1;
            teller.say(format!("  -> {channel:<5} {offer} goes out, contact {reserved} of the month"));
            continue;
        }
        let month = decision.withheld.iter().find(|it| it.cap.as_deref() == Some("month4"));
        if let Some(cap) = month {
            teller.say(format!(
                "  -> {channel:<5} nothing: {} of {} used, the next is possible at {}",
                cap.used.show(),
                cap.limit.show(),
                cap.next_free_at.show(),
            ));
            return Ok(reserved == 4);
        }
        return Ok(false);
    }
    Ok(false)
}

fn reads_texts(who: &Subscriber) -> bool {
    who.consents_to_all() && !who.at_night && who.kind != Persona::Prepaid
}

/// The data runs out; the journey warns, waits for nobody to ask, offers by text, and ends with the answer to that text.
fn bill_shock(teller: &mut Storyteller<'_>, who: &Subscriber) -> Result<bool, CallError> {
    let before = teller.player.view(&who.id)?;
    if count_marketing_contacts(&before.contacts) > 0 {
        return Ok(false);
    }
    teller.player.happens(&who.id, "telco.usage.allowance_renewed", &json!({"mb": 2_000.0}))?;
    let used = json!({"mb": 1_700.0, "roaming": false});
    teller.event(who, "telco.usage.data", &used, "uses 1,700 of 2,000 MB in one evening")?;
    let Some(offer) = teller.hears_by_text(who, "shock-")? else { return Ok(false) };
    teller.say("  -> journey bill-shock: warns by text; nobody asked it to");
    teller.say(format!("  -> sms: {offer}; three months of usage decide: more data once, or a larger plan"));
    let answer = teller.player.writes_back(&who.id, "sms", "Ja!")?;
    if answer.means != "yes" || !answer.applied {
        return Ok(false);
    }
    teller.say(format!("     {} writes back \"Ja!\": understood as yes to {offer}", who.name));
    let after = teller.player.view(&who.id)?;
    if let Some(order) = after.orders.last() {
        let (what, to) = (&order.order, &order.to);
        teller.say(format!("  -> {to}: order {what}, sent until the system has taken it"));
    }
    let is_over = !after.journeys.iter().any(|one| *one.journey == *"bill-shock");
    teller.say("     the journey has reached its goal, no-bill-shock, and says nothing more this month");
    Ok(is_over)
}
