//! Subscribers top up or fall silent. Each evening's file lacks some rows, which follow two days later, and some files are late.

use super::customers::{choose, path};
use super::site::{count, items, text};
use super::world::{DAY, World, date, time};
use super::{QUIET_HOUR, rewards};
use std::collections::BTreeMap;
use std::fmt::Write;

/// With far fewer, the node could not tell a missing file from a quiet day.
const DAILY_TOP_UPS: usize = 20;
const DAILY_LATE_ROWS: usize = 3;
const NOON: u64 = 12;
/// The terms of `playbook.yaml`. After a top-up at noon, the seventh midnight is the first with six days of silence.
const LAPSE_DAYS: u64 = 7;
const SUM_DAYS: u64 = 7;
const SUM_SINCE_DAY: u64 = 7;

#[derive(Default)]
pub struct TopUps {
    subscribers: BTreeMap<usize, Subscriber>,
    /// The rows that no file has had yet, each with the first day on which one can.
    pending: Vec<(u64, TopUp)>,
    files: Vec<String>,
    /// The day after that of the last file.
    data_end: u64,
    /// The hour at which files arrive again.
    resumes_at: u64,
}

#[derive(Clone, Copy)]
pub struct TopUp {
    pub person: usize,
    pub hour: u64,
    pub euros: u64,
}

#[derive(Default)]
struct Subscriber {
    /// The imported amounts, by day.
    euros: BTreeMap<u64, u64>,
    /// The days at whose start a round found the subscriber dormant.
    lapses: Vec<u64>,
}

impl Subscriber {
    fn last_day(&self) -> Option<u64> {
        self.euros.keys().next_back().copied()
    }

    fn is_dormant(&self) -> bool {
        self.lapses.last().copied() > self.last_day()
    }
}

/// Schedules a file for every evening, and a check of the round for every morning.
pub fn begin(world: &mut World) {
    world.after(QUIET_HOUR, end_day);
}

/// Nobody may lapse because of it.
pub fn delay_files(world: &mut World) {
    world.log("two files of top-ups will be late");
    world.books.top_ups.resumes_at = world.hour + 2 * DAY;
}

/// The node no longer knows the ids of its events, so it must know the file.
pub fn repeat_old_file(world: &mut World) {
    let Some(table) = world.books.top_ups.files.iter().rev().nth(3) else { return };
    world.log("an old file of top-ups arrives again");
    let import = world.site.import(&["events"], table);

    let imports = world.site.get("/v1/imports");
    match items(&imports["stopped"]).iter().find(|file| file["kind"] == "events") {
        Some(file) => _ = world.site.cli(&["import", "discard", text(&file["id"])]).assert_success(),
        None => world.discrepancies.require(false, format_args!("an old file was not stopped: {import:?}")),
    }
}

pub fn count_lapses(world: &World) -> usize {
    world.books.top_ups.subscribers.values().map(|subscriber| subscriber.lapses.len()).sum()
}

fn end_day(world: &mut World) {
    world.after(DAY, end_day);
    // Before the other tasks of the morning.
    world.after(1, pass_round);

    let today = world.hour / DAY;
    let payers = choose(world, "top up", DAILY_TOP_UPS, |person| person.is_prepaid);
    for (position, person) in payers.into_iter().enumerate() {
        let top_up = TopUp { person, hour: today * DAY + NOON, euros: 10 * world.rng.within(1, 2) };
        let arrives_on = if position < DAILY_LATE_ROWS { today + 2 } else { today };
        world.books.top_ups.pending.push((arrives_on, top_up));
    }
    if world.hour >= world.books.top_ups.resumes_at {
        import_file(world, today);
    }
}

fn import_file(world: &mut World, today: u64) {
    let due = world.books.top_ups.pending.extract_if(.., |(arrives_on, _)| *arrives_on <= today);
    let mut rows = Vec::from_iter(due.map(|(_, top_up)| top_up));
    rows.retain(|top_up| !world.books.is_erased(top_up.person));

    let mut table = "id,subject,type,time,amount\n".to_owned();
    for top_up @ TopUp { person, hour, euros } in rows {
        writeln!(table, "{person}-{hour},card-{person},topped_up,{},{euros}", time(hour)).unwrap();
        let subscriber = world.books.top_ups.subscribers.entry(person).or_default();
        subscriber.euros.insert(hour / DAY, euros);
        // A late row takes back the lapse that it would have prevented.
        subscriber.lapses.retain(|day| *day <= hour / DAY);
        rewards::count_top_up(world, top_up);
    }

    world.site.import(&["events"], &table).assert_success();
    world.site.catch_up();
    world.books.top_ups.files.push(table);
    world.books.top_ups.data_end = today + 1;
}

fn pass_round(world: &mut World) {
    let data_end = world.books.top_ups.data_end;
    let living = world.books.customers(|person| person.is_prepaid);
    for person in &living {
        let subscriber = world.books.top_ups.subscribers.entry(*person).or_default();
        if !subscriber.is_dormant() && subscriber.last_day().is_some_and(|day| day + LAPSE_DAYS <= data_end) {
            subscriber.lapses.push(data_end);
        }
    }
    world.site.finish_scans();

    let today = world.hour / DAY;
    for person in living.iter().filter(|person| **person as u64 % 5 == today % 5) {
        check_tags(world, *person, today);
    }

    let dormant =
        living.iter().filter(|person| world.books.top_ups.subscribers[*person].is_dormant()).count();
    let report = world.site.get("/v1/stages");
    let counted = items(&report["months"]).iter().rfind(|month| month["counted_on"].is_string());
    let shown = counted.map(|month| count(&month["customers"][1]) as usize);
    world.discrepancies.compare("the stock of dormant subscribers", &shown, &Some(dormant));
}

fn check_tags(world: &World, person: usize, today: u64) {
    let subscriber = &world.books.top_ups.subscribers[&person];
    let tags = world.site.get(&path(person, ""))["tags"].take();
    let is_dormant = tags["stage"]["value"] == "dormant";
    world.discrepancies.compare(format_args!("c{person} is dormant"), &is_dormant, &subscriber.is_dormant());

    let is_complete = today >= SUM_SINCE_DAY + SUM_DAYS;
    let expected =
        is_complete.then(|| subscriber.euros.range(today - SUM_DAYS..).map(|(_, euros)| euros).sum());
    let shown = &tags["topped_up_7d"]["value"];
    let shown = (is_complete || !shown.is_null()).then(|| count(shown));
    world.discrepancies.compare(format_args!("the week's top-ups of c{person}"), &shown, &expected);
}

/// Compares all moves so far with the report of stages, and the lapses with their outcome.
pub fn check_flows(world: &World, lapsed_events: u64) {
    let lapses = count_lapses(world) as u64;
    let dormant = world.books.top_ups.subscribers.values().filter(|subscriber| subscriber.is_dormant());
    let returns = lapses - dormant.count() as u64;

    let report = world.site.get(&format!("/v1/stages?from={}", date(0)));
    let moves_to = |stage: &str| {
        items(&report["flows"])
            .iter()
            .find(|flow| flow["to"] == stage)
            .map_or(0, |flow| count(&flow["moves"]))
    };
    world.discrepancies.compare(
        "moves (to dormant, as an outcome, to active)",
        &[moves_to("dormant"), lapsed_events, moves_to("active")],
        &[lapses, lapses, returns],
    );
}
