//! Campaign runs, and the checks of each round.
//!
//! Runs share offers, channels and customers, but only one at a time sends a given offer on a given channel. That is how the books
//! know a message's origin without asking the product.

use super::books::{Books, Message, Person};
use super::customers::{self, COHORTS};
use super::marketers::{self, Catalogue, OFFERS};
use super::site::{Deployment, count, items, text};
use super::world::{DAY, World, time};
use super::{QUIET_HOUR, control_groups, gateway, operations, predictions};
use crate::harness::until;
use playbook::Timestamp;
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

/// After a run's end, its last messages have been sent or abandoned within this time.
pub const DRAIN_HOURS: u64 = 2 * DAY;
pub const CHANNELS: [&str; 3] = ["brand", "promo", "email"];

#[derive(Default)]
pub struct Run {
    pub name: String,
    /// The request that started it.
    pub request: Json,
    pub ends_at: u64,
    is_cancelled: bool,
    pub is_paused: bool,
    /// Whether it will evaluate nobody else.
    is_over: bool,
    evaluated: u64,
    /// How many rounds each customer was in the audience of.
    rounds: BTreeMap<usize, usize>,
    interrupted: Option<InterruptedRound>,
    /// Customers who may have a message without being counted: a page is counted when it is complete, without those who are gone by then.
    pub uncounted_max: u64,
}

/// A round that an outage has interrupted, so that its audience may change on the way.
struct InterruptedRound {
    always_members: BTreeSet<usize>,
    ever_members: BTreeSet<usize>,
}

impl Run {
    pub fn origin(&self) -> String {
        format!("campaign:{}", self.name)
    }

    pub fn holds_out(&self, person: usize) -> bool {
        control_groups::is_in_run_control(&self.name, self.control_share(), person)
    }

    pub fn selects(&self, person: &Person, catalogue: &Catalogue) -> bool {
        let rule = match self.request["audience"].as_str() {
            Some(id) => catalogue.item("audiences", id)["match"].as_str(),
            None => self.request["segment"].as_str(),
        };
        rule.map_or(person.is_on_list, |rule| rule == cohort_rule(person.cohort))
    }

    /// Whether the run may have ended before a customer's message was queued.
    pub fn may_have_stopped(&self, now: u64) -> bool {
        self.has_budget() || now >= self.ends_at
    }

    /// What should have kept this run from sending a new message.
    pub fn violation(&self, new: &Message, books: &Books) -> Option<&'static str> {
        let earlier = || books.messages.iter().filter(|old| old.origin == new.origin);
        let own_rounds = self.rounds.iter().filter(|(person, _)| books.survivor(**person) == new.person);
        let rounds: usize = own_rounds.map(|(_, rounds)| *rounds).sum();
        let parts = earlier().map(Message::parts).sum::<u64>() + new.parts();
        let cost = (parts * new.part_cents()) as f64 / 100.0;
        let rules = [
            ("a cancellation", self.is_cancelled),
            ("a pause of the run", self.is_paused),
            ("the campaign's control group", self.holds_out(new.person)),
            (
                "one message per member and round",
                earlier().filter(|old| old.person == new.person).count() >= rounds,
            ),
            ("the budget", self.request["budget"].as_u64().is_some_and(|budget| parts > budget)),
            (
                "the budget in money",
                self.request["budget_amount"].as_f64().is_some_and(|budget| cost > budget),
            ),
        ];
        rules.into_iter().find(|(_, is_violated)| *is_violated).map(|(rule, _)| rule)
    }

    fn control_share(&self) -> f64 {
        self.request["control_share"].as_f64().unwrap_or(0.0)
    }

    fn has_budget(&self) -> bool {
        !self.request["budget"].is_null() || !self.request["budget_amount"].is_null()
    }

    fn path(&self, rest: &str) -> String {
        format!("/v1/campaigns/{}{rest}", self.name)
    }
}

/// The run that may be sending this offer on this channel.
pub fn sender<'a>(world: &'a World, offer: &str, channel: &str) -> Option<&'a Run> {
    let mut active = world.runs.iter().filter(|run| world.hour <= run.ends_at + DRAIN_HOURS);
    active.find(|run| run.request["offers"][0] == offer && run.request["channel"] == channel)
}

pub fn launch_once(world: &mut World) {
    let start = time(world.hour + world.rng.below(3) * DAY).to_string();
    launch(world, &OFFERS, 4, json!({"start": start}));
}

pub fn launch_with_budget(world: &mut World) {
    let budget = world.rng.within(10, 70);
    let best_first = world.rng.percent(30);
    launch(world, &OFFERS, 3, json!({"budget": budget, "best_first": best_first, "every": "2d"}));
}

/// Each raise continues the one round where the money ran out, and the last pays for everybody.
pub fn launch_draft_and_raise_budget(world: &mut World) {
    let Some(index) = launch(world, &OFFERS, 3, json!({"budget_amount": 0.12})) else { return };
    for amount in [0.25, 100.0] {
        if world.site.get(&world.runs[index].path(""))["ended_by"] == "done" {
            return;
        }
        world.log(format_args!("its budget is raised to {amount}"));
        let run = &mut world.runs[index];
        (run.request["budget_amount"], run.is_over) = (json!(amount), false);
        approve_draft(&world.site, &run.request);
        finish_rounds(world);
    }
    let shown = world.site.get(&world.runs[index].path(""));
    world.discrepancies.require(shown["ended_by"] != "budget", format_args!("not continued: {shown}"));
}

pub fn launch_recurring(world: &mut World) {
    let (every, days) = world.pick(&[("week", 22), ("3d", 10), ("day", 3)]).unwrap();
    launch(world, &OFFERS, days, json!({"every": every}));
}

pub fn launch_daily(world: &mut World, offer: &'static str) -> Option<usize> {
    launch(world, &[offer], 3, json!({"every": "day"}))
}

pub fn launch_notice(world: &mut World) {
    if sender(world, "notice", "shortcode").is_none() {
        let request = json!({"offers": ["notice"], "channel": "shortcode", "audience": "vip", "purpose": "regulatory", "notice": true});
        start(world, 2, request);
    }
}

/// Messages wait while the playbook and the customers change, so they are decided again.
pub fn launch_into_outage(world: &mut World) {
    operations::break_gateway(world);
    launch(world, &["sample", "data"], 2, json!({}));
    world.after(0, operations::pause_sending);
    world.after(0, marketers::edit_audience);
    world.after(0, customers::merge);
    world.after(0, customers::erase);
}

/// One member is merged into a customer outside the list, and another is erased. The run reads the remaining members, and nobody else.
pub fn launch_to_changed_list(world: &mut World) {
    customers::merge_across_list(world);
    customers::erase_list_member(world);
    let Some(index) = launch(world, &OFFERS, 2, json!({"audience": "vip"})) else { return };
    let shown = world.site.get(&world.runs[index].path(""));
    let [read, evaluated] = ["walked", "asked"].map(|field| count(&shown["counts"][field]));
    world.discrepancies.compare("customers read for a list", &read, &evaluated);
}

/// Quiet hours defer a run's messages, and most of its list's members have left by the morning.
pub fn launch_and_replace_list_overnight(world: &mut World) {
    world.after(QUIET_HOUR - world.hour % DAY, |world| {
        launch(world, &OFFERS, 2, json!({"audience": "vip"}));
        operations::replace_list(world);
    });
}

/// The run has completed, but quiet hours have deferred its messages, which must wait beyond the morning.
pub fn launch_and_pause_overnight(world: &mut World) {
    world.after(QUIET_HOUR - world.hour % DAY, |world| {
        if let Some(index) = launch(world, &OFFERS, 2, json!({})) {
            pause_for(world, index, DAY / 2);
        }
    });
}

/// Pauses a recurring run for two days.
pub fn pause(world: &mut World) {
    let is_lasting = |run: &Run| run.request["every"].is_string() && run.ends_at > world.hour + 3 * DAY;
    let Some(index) = world.runs.iter().position(is_lasting) else { return };
    pause_for(world, index, 2 * DAY);
}

fn pause_for(world: &mut World, index: usize, hours: u64) {
    let change = move |world: &mut World, verb: &str| {
        let run = &world.runs[index];
        if !run.is_cancelled {
            world.log(format_args!("{verb} {}", run.name));
            world.site.post(&run.path(&format!("/{verb}")), &json!({}));
            world.runs[index].is_paused = verb == "pause";
            world.site.catch_up();
            finish_rounds(world);
        }
    };
    change(world, "pause");
    world.after(hours, move |world| change(world, "resume"));
}

pub fn cancel(world: &mut World) {
    if let Some(index) = world.runs.iter().rposition(|run| run.ends_at > world.hour) {
        cancel_run(world, index);
    }
}

pub fn cancel_all(world: &mut World) {
    for index in 0..world.runs.len() {
        if world.runs[index].ends_at > world.hour {
            cancel_run(world, index);
        }
    }
}

pub fn cancel_run(world: &mut World, index: usize) {
    world.log(format_args!("cancel {}", world.runs[index].name));
    let run = &mut world.runs[index];
    world.site.post(&run.path("/cancel"), &json!({}));
    (run.is_cancelled, run.is_over, run.ends_at) = (true, true, world.hour);
    world.site.catch_up();
}

/// Another campaign under an old name is refused, so it can't inherit any figures.
pub fn reuse_name(world: &mut World) {
    let names = Vec::from_iter(world.runs.iter().map(|run| run.name.clone()));
    let Some(name) = world.pick(&names) else { return };
    world.log(format_args!("the name {name} is used again"));
    let body = json!({"run": name, "channel": "email", "offers": ["data"]});
    let answer = world.site.client().json("POST", "/v1/campaigns", &body).json();
    world.discrepancies.compare(format_args!("reusing {name}"), &text(&answer["code"]), &"run_taken");
}

/// After an offer was withdrawn: the review names each run that has a round to come, and so does the run itself.
pub fn check_warned(world: &World, offer: &str, review: &Json) {
    for run in world.runs.iter().filter(|run| !run.is_over && run.request["offers"][0] == offer) {
        let shown = world.site.get(&run.path(""));
        if shown["next_start"].as_str().is_some_and(|next| next < text(&run.request["end"])) {
            let is_named = items(&review["breaks"]).iter().any(|breakage| breakage["id"] == run.name);
            let is_warned = items(&shown["warnings"]).iter().any(|warning| warning["code"] == "cannot_send");
            let what = format!("{} loses {offer}; (in the review, on the run)", run.name);
            world.discrepancies.compare(what, &(is_named, is_warned), &(true, true));
        }
    }
}

/// Completes the rounds that are due, and books their messages.
pub fn finish_rounds(world: &mut World) {
    let now = time(world.hour).to_string();
    let is_busy = |shown: &Json| {
        let is_due = shown["next_start"].as_str().is_some_and(|next| next <= now.as_str());
        let may_work = shown["state"] != "paused" && shown["held_by"].is_null();
        may_work && (is_due || shown["state"] == "running" || !shown["job"].is_null())
    };
    for index in Vec::from_iter((0..world.runs.len()).filter(|index| !world.runs[*index].is_over)) {
        let path = world.runs[index].path("");
        let if_done = || Some(world.site.get(&path)).filter(|shown| !is_busy(shown));
        let catch_up = || {
            world.site.catch_up();
            if_done().or_else(|| awaits_gateway(world, &path).then(|| world.site.get(&path)))
        };
        let shown = if_done().unwrap_or_else(|| until(&format!("the round of {path}"), catch_up));
        world.runs[index].is_over = shown["state"] == "ended";
        if !shown["job"].is_null() || world.runs[index].interrupted.is_some() {
            book_interrupted_round(world, index, &shown);
        } else if count(&shown["counts"]["asked"]) != world.runs[index].evaluated {
            book_round(world, index, &shown);
        }
    }
    gateway::collect(world);
}

/// Whether a node's probe has failed, so that the run can't finish before the clock moves.
fn awaits_gateway(world: &World, path: &str) -> bool {
    let is_down = || {
        world.site.clients.iter().any(|client| {
            let probe_at = client.get(path).json()["waits_for"]["until"].as_str().and_then(Timestamp::parse);
            probe_at > Some(time(world.hour))
        })
    };
    is_down() && world.site.cluster.settle().is_ok() && is_down()
}

pub fn cohort_rule(cohort: u64) -> String {
    format!("t.cohort == {cohort}")
}

/// Starts a run for one of the offers, if any has a free channel.
fn launch(world: &mut World, offers: &[&'static str], days: u64, mut request: Json) -> Option<usize> {
    let pairs = offers.iter().flat_map(|offer| CHANNELS.map(|channel| (*offer, channel)));
    let free = Vec::from_iter(pairs.filter(|(offer, channel)| {
        world.catalogue.is_available(offer) && sender(world, offer, channel).is_none()
    }));
    let (offer, channel) = world.pick(&free)?;
    match world.rng.below(4) {
        _ if request["audience"].is_string() => {}
        0 => request["audience"] = json!("vip"),
        1 => request["audience"] = json!("focus"),
        _ => request["segment"] = json!(cohort_rule(world.rng.below(COHORTS))),
    }
    request["offers"] = json!([offer]);
    request["channel"] = json!(channel);
    request["control_share"] = json!(world.pick(&[0.0, 0.1, 0.2]));
    Some(start(world, days, request))
}

/// Returns the index of the new run.
fn start(world: &mut World, days: u64, mut request: Json) -> usize {
    // The end never coincides with a round.
    let name = format!("run-{:03}", world.runs.len());
    let ends_at = world.hour + days * DAY + 3;
    request["run"] = json!(name);
    request["rate"] = json!(100_000);
    request["end"] = json!(time(ends_at).to_string());
    world.log(format_args!("launch {request}"));
    if request["budget_amount"].is_null() {
        world.site.post("/v1/campaigns", &request);
    } else {
        approve_draft(&world.site, &request);
    }
    world.runs.push(Run { name, request, ends_at, ..Run::default() });
    finish_rounds(world);
    world.runs.len() - 1
}

/// Saves and submits a draft, and launches what the node has stored.
fn approve_draft(site: &Deployment, request: &Json) {
    let path = format!("/v1/campaign-drafts/{}", text(&request["run"]));
    site.call("PUT", &path, request);
    site.post("/v1/campaigns", &site.post(&format!("{path}/submit"), &json!({}))["campaign"]);
    site.call("DELETE", &path, &Json::Null);
}

/// A round evaluates each member of the audience, unless the budget runs out.
fn book_round(world: &mut World, index: usize, shown: &Json) {
    let run = &mut world.runs[index];
    let found = &world.discrepancies;
    let members = world.books.customers(|person| run.selects(person, &world.catalogue));
    if run.request["every"].is_null() {
        // A raised budget continues the same round.
        (run.evaluated, run.rounds) = (0, BTreeMap::new());
    }
    let evaluated = count(&shown["counts"]["asked"]);
    let expected = run.evaluated + members.len() as u64;
    if shown["ended_by"] != "budget" || evaluated > expected {
        found.compare(format_args!("{} evaluated", run.name), &evaluated, &expected);
    }
    if run.evaluated == 0 && !run.has_budget() {
        let mut reasons = BTreeMap::<String, u64>::new();
        for &member in &members {
            let explained = world.site.get(&customers::path(member, &format!("/campaigns/{}", run.name)));
            if let Some(reason) = explained["reason"].as_str() {
                *reasons.entry(reason.to_owned()).or_default() += 1;
            }
        }
        let what = format!("{}: reasons against its customers' explanations", run.name);
        found.compare(what, &shown["counts"]["reasons"], &json!(reasons));
    }
    run.evaluated = evaluated;
    let run = &world.runs[index];
    // The predictions check that exactly these members are held out.
    let held_out = members.iter().filter(|member| run.holds_out(**member)).count();
    control_groups::check_share(world, &run.name, run.control_share(), held_out, members.len());
    expect_messages(world, index, members);
}

/// The round evaluates at least those who were members throughout, and at most those who ever were.
fn book_interrupted_round(world: &mut World, index: usize, shown: &Json) {
    let run = &mut world.runs[index];
    let members = BTreeSet::from_iter(world.books.customers(|person| run.selects(person, &world.catalogue)));
    if run.interrupted.is_none() && run.request["every"].is_null() {
        (run.evaluated, run.rounds) = (0, BTreeMap::new());
    }

    let round = run.interrupted.get_or_insert_with(|| InterruptedRound {
        always_members: members.clone(),
        ever_members: BTreeSet::new(),
    });
    round.always_members.retain(|member| members.contains(member));
    let new_members = Vec::from_iter(members.into_iter().filter(|member| round.ever_members.insert(*member)));
    run.uncounted_max += new_members.len() as u64;

    if let Some(round) = run.interrupted.take_if(|_| shown["job"].is_null()) {
        let is_cut_short = shown["ended_by"].is_string() && shown["ended_by"] != "done";
        let expected = if is_cut_short { 0 } else { round.always_members.len() }..=round.ever_members.len();
        let evaluated = count(&shown["counts"]["asked"]) - run.evaluated;
        world.discrepancies.require(
            expected.contains(&(evaluated as usize)),
            format_args!("{} evaluated: {evaluated}, not {expected:?}", run.name),
        );

        run.evaluated += evaluated;
        run.uncounted_max -= round.always_members.len() as u64;
    }

    let origin = run.origin();
    expect_messages(world, index, new_members);
    world.predictions.waive_if(|message| message.origin == origin);
}

fn expect_messages(world: &mut World, index: usize, members: Vec<usize>) {
    let run = &mut world.runs[index];
    members.iter().for_each(|member| *run.rounds.entry(*member).or_default() += 1);

    let message = Message::new(
        0,
        &run.origin(),
        text(&run.request["channel"]),
        text(&run.request["offers"][0]),
        world.hour,
    );
    for person in members {
        predictions::expect(world, Message { person, ..message.clone() });
    }
}
