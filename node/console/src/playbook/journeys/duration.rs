//! Converts durations between playbook notation (`3d`) and human-readable text (`3 days`).

use super::steps::text;
use compiler::compile::duration_ms;
use serde_json::Value as Json;

const UNITS: [(&str, i64); 5] =
    [("week", 604_800_000), ("day", 86_400_000), ("hour", 3_600_000), ("minute", 60_000), ("second", 1_000)];

pub(crate) fn humanize(value: &Json) -> String {
    let notation = text(value);
    let spell_out = |(unit, _): &(&str, i64)| {
        let count: u64 = notation.strip_suffix(&unit[..1])?.parse().ok()?;
        Some(format!("{count} {unit}{}", if count == 1 { "" } else { "s" }))
    };
    UNITS.iter().find_map(spell_out).unwrap_or(notation)
}

/// Converts human-readable text to playbook notation. `None` if the compiler would reject the duration.
pub(crate) fn parse(input: &str) -> Option<String> {
    let (count, unit) = input.split_at(input.find(|ch: char| !ch.is_ascii_digit())?);
    let unit = unit.trim().to_lowercase();
    let (name, _) = UNITS.iter().find(|(name, _)| format!("{name}s").starts_with(&unit))?;
    Some(format!("{count}{}", &name[..1]))
        .filter(|notation| !unit.is_empty() && duration_ms(notation).is_some())
}

pub(super) fn format_ms(ms: i64) -> String {
    let (unit, length) = UNITS[1..].iter().find(|(_, length)| ms % length == 0).unwrap_or(&UNITS[4]);
    format!("{}{}", ms / length, &unit[..1])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_human_readable_durations() {
        for (input, expected) in [("3 days", "3d"), ("1 Hour", "1h"), ("90min", "90m"), ("2w", "2w")] {
            assert_eq!(parse(input).as_deref(), Some(expected));
        }
        for input in ["3", "3 months", "days", "0 days", "1.5 days", "-1d", "99999999999999999999 days"] {
            assert_eq!(parse(input), None, "{input}");
        }
        assert_eq!(humanize(&format_ms(36 * 3_600_000).into()), "36 hours");
    }
}
