//! When each customer recharges, and what follows from it. Day 0 is 1 January 2031, and every recharge is at noon.

use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use std::fmt::Write;
use std::ops::Range;

/// The rule of `prepaid.yaml`.
const SILENT_DAYS: usize = 10;
const GAPS: [usize; 3] = [2, 3, 4];
/// Each customer stops on one of so many days, which is over twice as long as the files.
const STOP_DAYS: usize = 79;

pub fn table(customers: impl Iterator<Item = usize>, period: &Range<usize>) -> String {
    let mut rows = Vec::new();
    for number in customers {
        rows.extend(days(number, period.end).filter(|day| period.contains(day)).map(|day| (day, number)));
    }
    rows.sort_unstable();

    let first_noon = Timestamp::parse("2031-01-01T11:00:00Z").unwrap();
    let mut table = "id,subject,type,time,amount\n".to_owned();
    for (day, number) in rows {
        let time = first_noon.plus_ms(day as i64 * DAY_MS);
        writeln!(table, "r{number}-{day},c{number},recharge,{time},{}", amount(number)).unwrap();
    }
    table
}

/// The sum of the recharges before a day.
pub fn total(number: usize, day: usize) -> usize {
    days(number, day).count() * amount(number)
}

/// The number of recharges in the seven days before a day.
pub fn count_in_week(number: usize, day: usize) -> usize {
    days(number, day).filter(|earlier| earlier + 7 >= day).count()
}

/// At the start of a day.
pub fn is_dormant(number: usize, day: usize) -> bool {
    is_silent_for(SILENT_DAYS, number, day)
}

/// Silence for the longest gap shows that a customer has stopped.
pub fn has_visibly_stopped(number: usize, day: usize) -> bool {
    is_silent_for(GAPS[2], number, day)
}

pub fn is_silent_for(whole_days: usize, number: usize, day: usize) -> bool {
    days(number, day).last().is_some_and(|last| last + whole_days < day)
}

fn days(number: usize, before: usize) -> impl Iterator<Item = usize> {
    let gap = GAPS[number % GAPS.len()];
    let stops_on = gap + number % STOP_DAYS;
    (number / 30 % gap..stops_on.min(before)).step_by(gap)
}

fn amount(number: usize) -> usize {
    5 + number % 11
}
