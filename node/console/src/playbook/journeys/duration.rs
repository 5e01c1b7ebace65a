//! Durations as playbooks write them (`3d`) and as people do (`3 days`).

use super::steps::text;
use compiler::compile::duration_ms;
use serde_json::Value as Json;

const UNITS: [(&str, i64); 5] =
    [("week", 604_800_000), ("day", 86_400_000), ("hour", 3_600_000), ("minute", 60_000), ("second", 1_000)];

pub(crate) fn words(written: &Json) -> String {
    let written = text(written);
    let in_words = |(unit, _): &(&str, i64)| {
        let count: u64 = written.strip_suffix(&unit[..1])?.parse().ok()?;
        Some(format!("{count} {unit}{}", if count == 1 { "" } else { "s" }))
    };
    UNITS.iter().find_map(in_words).unwrap_or(written)
}

/// `None` if it is no duration that the compiler accepts.
pub(crate) fn parse(typed: &str) -> Option<String> {
    let (count, unit) = typed.split_at(typed.find(|sign: char| !sign.is_ascii_digit())?);
    let unit = unit.trim().to_lowercase();
    let (name, _) = UNITS.iter().find(|(name, _)| format!("{name}s").starts_with(&unit))?;
    Some(format!("{count}{}", &name[..1]))
        .filter(|written| !unit.is_empty() && duration_ms(written).is_some())
}

pub(super) fn written(ms: i64) -> String {
    let (unit, length) = UNITS[1..].iter().find(|(_, length)| ms % length == 0).unwrap_or(&UNITS[4]);
    format!("{}{}", ms / length, &unit[..1])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_are_read_as_people_write_them() {
        for (typed, expected) in [("3 days", "3d"), ("1 Hour", "1h"), ("90min", "90m"), ("2w", "2w")] {
            assert_eq!(parse(typed).as_deref(), Some(expected));
        }
        for typed in ["3", "3 months", "days", "0 days", "1.5 days", "-1d", "99999999999999999999 days"] {
            assert_eq!(parse(typed), None, "{typed}");
        }
        assert_eq!(words(&written(36 * 3_600_000).into()), "36 hours");
    }
}
