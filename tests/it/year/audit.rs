//! The daily comparison of the books with the API, the fact log, the console and the CLI.

use super::books::{Figures, Message};
use super::campaigns::{DRAIN_HOURS, Run};
use super::predictions::Verdict;
use super::site::{cents, count, items, number, text};
use super::world::{DAY, World, date};
use super::{charging, control_groups, customers, returns, rewards, top_ups};
use playbook::base::day::Day;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// Facts pass through several jobs before they are in all totals, so a difference counts once it outlasts this many passes for each node.
const PASSES_MAX: usize = 4;

type Sums = BTreeMap<String, Figures>;

#[derive(Default)]
pub struct Audit {
    /// The fact log so far, by origin.
    facts: Sums,
    fact_ids: BTreeSet<String>,
    position: Option<String>,
    /// The books of the day before, by origin.
    yesterday: Sums,
    /// Sent messages and their cost, of runs that have ended and have nothing waiting.
    closed: BTreeMap<String, (u64, i64)>,
}

impl Audit {
    pub fn close_day(&mut self, world: &World) {
        let of_actions = world.discrepancies.take();
        let books = world.books.figures_by(|source| source.origin);
        let mut runs = Json::Null;
        for _ in 0..PASSES_MAX * world.site.clients.len() {
            world.discrepancies.take();
            world.site.catch_up();
            self.read_facts(world);
            compare_sums(world, "facts", &self.facts, &books);
            check_totals(world, &books);
            if world.hour / DAY % 3 == 1 {
                control_groups::check_home(world);
            }
            runs = world.site.get("/v1/campaigns")["campaigns"].take();
            check_origins(world, items(&runs), &books);
            if world.discrepancies.is_empty() {
                break;
            }
        }
        self.check_closed(world, items(&runs));
        self.check_views(world, &books);
        check_delivery_logs(world);
        check_list(world);
        of_actions.iter().for_each(|found| world.discrepancies.require(false, found));
        self.yesterday = books;
    }

    fn read_facts(&mut self, world: &World) {
        for _ in 0..100 {
            let after =
                self.position.as_ref().map_or_else(String::new, |position| format!("&after={position}"));
            let page =
                world.site.client().get(&format!("/v1/facts?types=contact,response,order&limit=1000{after}"));
            assert_eq!(page.status, 200, "{page}");
            for fact in serde_json::Deserializer::from_slice(&page.body).into_iter::<Json>() {
                self.add_fact(&fact.unwrap());
            }
            let position = Some(page.header("x-rapport-position").to_owned()).filter(|next| !next.is_empty());
            self.position = position.or(self.position.take());
            if page.body.is_empty() {
                return;
            }
        }
    }

    fn add_fact(&mut self, fact: &Json) {
        if self.fact_ids.insert(text(&fact["id"]).to_owned()) {
            let data = &fact["data"];
            let reached = |stage: &str| {
                u64::from(items(&data["reached"]).iter().any(|reached_stage| reached_stage == stage))
            };
            let accepted = u64::from(data["response"] == "accepted" && data["applied"] == true);
            let sum = self.facts.entry(text(&data["origin"]).to_owned()).or_default();
            let sent = reached("sent");
            let delivered = reached("delivered");
            *sum = sum.plus(Figures { sent, delivered, accepted, cents: cents(&data["cost"]) });
        }
    }

    fn check_closed(&mut self, world: &World, runs: &[Json]) {
        for run in runs {
            let name = text(&run["run"]);
            let messages = &run["messages"];
            let now = (count(&messages["sent"]), cents(&messages["message_cost"]));
            if let Some(closed) = self.closed.get(name) {
                world.discrepancies.compare(format_args!("{name} after its end (sent, cents)"), &now, closed);
            } else if run["state"] == "ended" && count(&messages["waiting"]) == 0 {
                self.closed.insert(name.to_owned(), now);
            }
        }
    }

    /// Checks the lists for all runs, the reports of those that changed, and everything for a new and an old run in turn.
    fn check_views(&self, world: &World, books: &Sums) {
        if world.runs.is_empty() {
            return;
        }
        let site = &world.site;
        let found = &world.discrepancies;
        let csv = site.get_text("/console/campaigns?csv=campaigns");
        let table = site.cli(&["campaign", "list"]).assert_success();
        let day = (world.hour / DAY) as usize;
        let in_turn = if day.is_multiple_of(2) { day / 2 % world.runs.len() } else { world.runs.len() - 1 };
        for (index, run) in world.runs.iter().enumerate() {
            let name = &run.name;
            let expected = figures_of(books, &run.origin());
            let listed = [expected.sent as f64, expected.accepted as f64, expected.cents as f64 / 100.0];
            let exported = ["Sent", "Accepted", "Cost"].map(|column| csv_cell(&csv, name, column));
            found.compare(
                format_args!("{name} in the CSV (sent, accepted, cost)"),
                &exported,
                &listed.map(Some),
            );
            let line = table.stdout.lines().find(|line| line.contains(name.as_str())).unwrap_or_default();
            let cells = Vec::from_iter(line.split_whitespace().map(number));
            found.require(
                cells.ends_with(&listed),
                format_args!("campaign list: {line}, expected {listed:?}"),
            );
            if expected.sent > 0
                && (index == in_turn || expected != figures_of(&self.yesterday, &run.origin()))
            {
                check_report(world, run, expected);
            }
            if expected.sent > 0 && index == in_turn {
                check_page(world, run, expected);
            }
        }
    }
}

fn check_list(world: &World) {
    let listed = world.site.get_all("/v1/audiences/vip/members", "customers");
    let mut shown = Vec::from_iter(listed.iter().map(|id| text(id).to_owned()));
    let members = world.books.customers(|person| person.is_on_list);
    let mut expected = Vec::from_iter(members.iter().map(|number| format!("c{number}")));
    shown.sort();
    expected.sort();
    world.discrepancies.compare("the members of the list", &shown, &expected);
}

/// Prints what the simulation has exercised, and fails if that is too little to prove anything.
pub fn summarise(world: &World, days: u64) {
    let mut reasons = BTreeMap::<String, u64>::new();
    for run in items(&world.site.get("/v1/campaigns")["campaigns"]) {
        for (state, counts) in
            [("withheld", &run["counts"]["reasons"]), ("not sent", &run["messages"]["not_sent"])]
        {
            for (reason, number) in counts.as_object().into_iter().flatten() {
                *reasons.entry(format!("{state}: {reason}")).or_default() += count(number);
            }
        }
    }
    let by_offer = world.books.figures_by(|source| source.offer);
    println!("{} runs, {:?}\n{by_offer:?}\n{reasons:?}", world.runs.len(), total(&by_offer));
    let verdicts = world.predictions.verdicts();
    let orders = charging::results(world);
    println!("{verdicts:?}\nsales, credits and declined orders: {orders:?}");
    let bonuses = rewards::results(world);
    let lapses = top_ups::count_lapses(world);
    println!("bonuses earned, missed and withheld: {bonuses:?}\n{lapses} lapses");
    if days < 60 {
        return;
    }
    let found = &world.discrepancies;
    for offer in ["data", "sample", "renewal", "gift", "bill", "notice", "dunning", "welcome"] {
        found.require(
            figures_of(&by_offer, offer).delivered > 0,
            format_args!("no message of {offer} was delivered"),
        );
    }
    for reason in ["cap", "holdout", "consent", "blocklisted", "no_address", "quiet_hours", "suppressed"] {
        found.require(
            reasons.contains_key(&format!("withheld: {reason}")),
            format_args!("nobody was withheld for {reason}"),
        );
    }
    found.require(
        total(&by_offer).accepted > world.books.app_acceptances.len() as u64,
        "no message was accepted",
    );
    found.require(reasons.contains_key("not sent: not_in_audience"), "nobody left an audience overnight");
    found.require(!orders.contains(&0), "orders lack a kind of result");
    found.require(!bonuses.contains(&0), "bonuses lack a kind of result");
    found.require(lapses > 0, "nobody lapsed");
    found.require(world.books.invoices.refunded_lines > 0, "nothing was returned");
    found.require(figures_of(&by_offer, charging::CONFIRMATION).sent > 0, "no sale was confirmed");
    found.require(!world.books.reported_sales.is_empty(), "the feed reported no sale");
    let predicted = verdicts.get(&Verdict::MustSend).copied().unwrap_or(0);
    found.require(3 * predicted > total(&by_offer).sent, "under a third of the messages were predicted");
}

/// The programme's totals by origin, and once a week by channel.
fn check_totals(world: &World, by_origin: &Sums) {
    let check = |by: &str, books: &Sums| {
        let kpis = world.site.get(&format!("/v1/kpis?by={by}&from={}&to={}", date(0), date(world.hour)));
        let rows = items(&kpis["items"]).iter().map(|row| (text(&row["id"]).to_owned(), figures(row)));
        compare_sums(world, "/v1/kpis", &rows.collect(), books);
        world.discrepancies.compare(
            format_args!("the total by {by}"),
            &figures(&kpis["total"]),
            &total(books),
        );
        let purchases = count(&kpis["total"]["outcomes"]["purchase"]["events"]);
        world.discrepancies.compare("purchases", &purchases, &world.books.purchases);
        let imported = count(&kpis["total"]["outcomes"]["imported"]["events"]);
        let lines = world.books.reported_sales.len() as u64 + world.books.invoices.lines;
        world.discrepancies.compare("imported purchases", &imported, &lines);
        kpis
    };
    let kpis = check("origin", by_origin);
    let outcomes = &kpis["total"]["outcomes"];
    charging::check_ledger(world, &kpis);
    rewards::check_reserved(world, &kpis["total"]["reserved"]);
    returns::check_totals(world, outcomes);
    top_ups::check_flows(world, count(&outcomes["lapsed"]["events"]));
    if (world.hour / DAY).is_multiple_of(7) {
        check("channel", &world.books.figures_by(|source| source.channel));
    }
}

/// Every customer whom a run or a journey step evaluated is withheld, waiting, sent or not sent.
fn check_origins(world: &World, runs: &[Json], books: &Sums) {
    let found = &world.discrepancies;
    let mut waiting = 0;
    let mut check = |origin: &str, messages: &Json| {
        found.compare(origin, &figures(messages), &figures_of(books, origin));
        let refused = world.books.refused.get(origin).unwrap_or(&0);
        found.compare(format_args!("{origin} refused"), &count(&messages["not_sent"]["failed"]), refused);
        waiting += count(&messages["waiting"]);
        let queued = count(&messages["waiting"]) + count(&messages["sent"]) + sum(&messages["not_sent"]);
        // A message step has no decision, and a request that quiet hours defer has no offer yet.
        let offered_min = if origin.starts_with("campaign:") { count(&messages["sent"]) } else { 0 };
        // The desk can show a journey's offer too.
        let is_gift = |shown: &&Message| origin == "journey:renewal/gift" && shown.offer == "gift";
        let offered_max = queued + world.books.app_impressions.iter().filter(is_gift).count() as u64;
        found.require(
            (offered_min..=offered_max).contains(&count(&messages["offered"])),
            format_args!("{origin} must count each offer once: {messages}"),
        );
        sum(&messages["withheld"]) + queued
    };
    for run in &world.runs {
        let shown = runs.iter().find(|shown| shown["run"] == run.name).expect("every run is listed");
        let name = &run.name;
        let counts = &shown["counts"];
        let messages = &shown["messages"];
        // Deferred customers have a reason too, and are among the messages.
        let accounted = check(&run.origin(), messages) + sum(&counts["reasons"]) - count(&counts["deferred"]);
        let evaluated = count(&counts["asked"]);
        found.require(
            (evaluated..=evaluated + run.uncounted_max).contains(&accounted),
            format_args!("{name} {counts} {messages} accounts for: {accounted}"),
        );
        let is_done = shown["state"] == "ended" && count(&messages["waiting"]) == 0;
        found.require(
            is_done || world.hour < run.ends_at + DRAIN_HOURS,
            format_args!("{name} is overdue: {shown}"),
        );
    }
    for journey in ["renewal", "dunning", "welcome"] {
        for step in items(&world.site.get(&format!("/v1/journeys/{journey}/messages"))["steps"]) {
            let id = text(&step["step"]);
            let messages = &step["messages"];
            let accounted = check(&format!("journey:{journey}/{id}"), messages) as usize;
            let entered = |days_ago: u64| {
                world.books.renewals.iter().filter(move |(_, hour)| hour + days_ago * DAY <= world.hour)
            };
            let arrivals = match id {
                "thanks" => entered(0).count()..=entered(0).count(),
                // Outages and pauses delay this step.
                "tips" => {
                    entered(7).filter(|(person, _)| !world.books.is_erased(*person)).count()
                        ..=entered(2).count()
                }
                _ => continue,
            };
            found.require(
                arrivals.contains(&accounted),
                format_args!("step {id} must account for {arrivals:?}: {messages}"),
            );
        }
    }
    let queued = world.site.get_all("/v1/messages/waiting", "waiting");
    let is_counted = |message: &&Json| {
        message["offer"] != "bill" && message["purpose"] != "order" && message["origin"]["kind"] != "order"
    };
    let queued = Vec::from_iter(queued.iter().filter(is_counted));
    // A step that waits for the end of a pause is listed before it has a message.
    let paused_steps = queued
        .iter()
        .filter(|message| message["reason"] == "held" && message["contact_id"].is_null())
        .count();
    found.require(
        (queued.len() - paused_steps..=queued.len()).contains(&(waiting as usize)),
        format_args!(
            "{waiting} messages of all origins wait, but the queue has {}: {}",
            queued.len(),
            serde_json::json!(queued)
        ),
    );
}

fn check_report(world: &World, run: &Run, expected: Figures) {
    let report = world.site.get(&format!("/v1/reports/campaign/{}", run.name));
    let of_group = |group: &Json| {
        let [sent, delivered, accepted] =
            ["sent", "delivered", "accepted"].map(|stage| count(&group["responses"][stage]["events"]));
        Figures { sent, delivered, accepted, cents: cents(&group["cost"]) }
    };
    let shown = items(&report["groups"]).iter().map(of_group).fold(Figures::default(), Figures::plus);
    world.discrepancies.compare(format_args!("the report of {}", run.name), &shown, &expected);

    let today = Day::parse(world.site.get("/v1/kpis")["to"].as_str().unwrap()).unwrap();
    let channels =
        world.site.get(&format!("/v1/kpis?of=campaign:{}&by=channel&from={}", run.name, today.plus(-399)));
    let sum = |field: &str| items(&channels["items"]).iter().map(|row| count(&row[field])).sum::<u64>();
    let subject = format_args!("the daily counts of {}", run.name);
    world.discrepancies.compare(
        subject,
        &[sum("sent"), sum("accepted")],
        &[expected.sent, expected.accepted],
    );
}

/// The run's page in the console, and `campaign show`.
fn check_page(world: &World, run: &Run, expected: Figures) {
    let page = world.site.get_text(&format!("/console/campaigns/id/{}", run.name));
    let figure = |label: &str| {
        let (_, rest) = page.split_once(&format!(">{label}</span><strong>")).unwrap_or_default();
        number(rest.split(['<', '(']).next().unwrap())
    };
    let sent = figure("Sent") as u64;
    let accepted = figure("Accepted").max(figure("Goal: accepted")) as u64;
    // The funnel omits this stage while responses account for all known deliveries.
    let delivered =
        if page.contains(">Delivered</span>") { figure("Delivered") as u64 } else { expected.delivered };
    let shown = Figures { sent, delivered, accepted, cents: cents(&figure("Cost").into()) };
    world.discrepancies.compare(format_args!("the page of {}", run.name), &shown, &expected);

    let Figures { sent, delivered, accepted, .. } = expected;
    let cost = expected.cents as f64 / 100.0;
    let line = format!(" {sent} sent, {delivered} delivered, {accepted} accepted; cost {cost:.2}");
    let printed = world.site.cli(&["campaign", "show", &run.name]).assert_success().stdout;
    world.discrepancies.require(printed.contains(&line), format_args!("expected{line} in {printed}"));
}

/// Each customer's log is read once a month.
fn check_delivery_logs(world: &World) {
    let today = (world.hour / DAY % 30) as usize;
    for person in world.books.customers(|_| true).into_iter().filter(|person| person % 30 == today) {
        let log = world.site.get_all(&customers::path(person, "/deliveries"), "deliveries");
        let (sent, others): (Vec<&Json>, Vec<&Json>) = log.iter().partition(|entry| entry["state"] == "sent");
        let shown = BTreeSet::from_iter(
            sent.iter().map(|entry| (text(&entry["contact_id"]), origin_key(&entry["origin"]))),
        );
        let received = world.books.messages.iter().filter(|message| message.person == person);
        let expected = received
            .map(|Message { contact_id, origin, .. }| (contact_id.as_str(), origin.clone()))
            .collect();
        let differing = Vec::from_iter(shown.symmetric_difference(&expected));
        world
            .discrepancies
            .require(differing.is_empty(), format_args!("the log of c{person} differs in {differing:?}"));
        for entry in others {
            let is_explained = entry["reason"].is_string() && entry["origin"].is_object();
            world
                .discrepancies
                .require(is_explained, format_args!("c{person}: no reason or origin in {entry}"));
        }
    }
}

fn origin_key(origin: &Json) -> String {
    match text(&origin["kind"]) {
        "campaign" => format!("campaign:{}", text(&origin["campaign"])),
        "journey" => format!("journey:{}/{}", text(&origin["journey"]), text(&origin["step"])),
        "order" => charging::CONFIRMATION_ORIGIN.to_owned(),
        kind => kind.to_owned(),
    }
}

fn compare_sums(world: &World, place: &str, shown: &Sums, books: &Sums) {
    for key in BTreeSet::from_iter(shown.keys().chain(books.keys())) {
        world.discrepancies.compare(
            format_args!("{key} in {place}"),
            &figures_of(shown, key),
            &figures_of(books, key),
        );
    }
}

fn figures(row: &Json) -> Figures {
    let [sent, delivered, accepted] = ["sent", "delivered", "accepted"].map(|field| count(&row[field]));
    Figures { sent, delivered, accepted, cents: cents(&row["cost"]) }
}

fn figures_of(sums: &Sums, key: &str) -> Figures {
    sums.get(key).copied().unwrap_or_default()
}

fn total(sums: &Sums) -> Figures {
    sums.values().copied().fold(Figures::default(), Figures::plus)
}

fn sum(by_reason: &Json) -> u64 {
    by_reason.as_object().map_or(0, |counts| counts.values().map(count).sum())
}

/// No cell of this table contains a comma.
fn csv_cell(csv: &str, run: &str, column: &str) -> Option<f64> {
    let mut reader = csv::Reader::from_reader(csv.as_bytes());
    let index = reader.headers().ok()?.iter().position(|title| title.starts_with(column))?;
    let row = reader.records().flatten().find(|row| row.as_slice().contains(run))?;
    row.get(index).map(number)
}
