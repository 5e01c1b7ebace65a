//! Finds the day on which an event type's data ends.

use super::TypeDays;
use playbook::base::day::Day;

/// A day is complete with this fraction of the usual count. Weekends have more, and stray events have less.
const COMPLETE_DIVISOR: u64 = 4;
/// With fewer events on a usual day, an empty one may be chance.
const USUAL_MIN: u64 = 10;
/// A type arrives daily if five in seven of this many days are complete.
const RHYTHM_DAYS: i32 = 14;

/// The first day after the last complete one, at most `today`. `None` for a type that does not usually arrive daily.
pub fn data_end(days: &TypeDays, today: Day) -> Option<Day> {
    let dated = days.counts.iter().filter_map(|(day, count)| Some((Day::parse(day)?, *count)));
    let past = Vec::from_iter(dated.filter(|(day, _)| *day < today));

    // The upper quartile, which weeks of stray events do not lower.
    let mut counts = Vec::from_iter(past.iter().map(|(_, count)| *count));
    counts.sort_unstable();
    let usual = counts.get(counts.len() * 3 / 4).filter(|usual| **usual >= USUAL_MIN)?;

    let complete = Vec::from_iter(
        past.iter().filter(|(_, count)| count * COMPLETE_DIVISOR >= *usual).map(|(day, _)| *day),
    );
    let last = *complete.last()?;
    let span = (last.since(complete[0]) + 1).min(RHYTHM_DAYS);
    let recent = complete.iter().filter(|day| last.since(**day) < span).count() as i32;
    (recent >= 2 && recent * 7 >= span * 5).then(|| last.plus(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_ends_after_the_last_complete_day_of_a_daily_type() {
        let today = Day::parse("2026-03-01").unwrap();
        // The counts end with yesterday's.
        let lag = |counts: &[u64]| {
            let dated =
                counts.iter().rev().zip(1..).map(|(count, ago)| (today.plus(-ago).to_string(), *count));
            let days = TypeDays { counts: dated.filter(|(_, count)| *count > 0).collect(), loaded_at: None };
            data_end(&days, today).map(|end| today.since(end))
        };

        assert_eq!(lag(&[900, 1000, 400, 1100]), Some(0));
        assert_eq!(lag(&[900, 1000, 1100, 0, 0]), Some(2));
        assert_eq!(lag(&[900, 1000, 1100, 7, 0, 12]), Some(3), "stray events");
        assert_eq!(lag(&[[1000; 14].as_slice(), &[5; 25]].concat()), Some(25), "weeks of them");
        assert_eq!(lag(&[900, 0, 1000, 1000, 1000]), Some(0), "an earlier gap");
        assert_eq!(lag(&[900, 0, 0, 0, 0, 0, 0, 900, 0, 0]), None, "weekly");
        assert_eq!(lag(&[1, 2, 1, 3, 0]), None, "rare");
        assert_eq!(lag(&[900, 0]), None, "a single file");
    }
}
