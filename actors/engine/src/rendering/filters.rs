//! Applies a placeholder's filters to its value. For their syntax, see [`playbook::placeholder`].

use crate::rendering::localiser::Localiser;
use playbook::locale::{DAY_DIRECTIVES, has_only_directives};
use playbook::placeholder::{Filter, Placeholder};
use playbook::{Timestamp, Value};

/// The value of a placeholder.
pub(crate) struct Operand {
    /// The value as rendered without a filter.
    pub text: String,
    pub number: Option<f64>,
    pub time: Option<TimeValue>,
}

/// A timestamp with the calendar date to display for it.
#[derive(Clone, Copy)]
pub(crate) struct TimeValue {
    pub at: Timestamp,
    pub day: jiff::civil::Date,
}

impl Operand {
    pub fn text(text: impl Into<String>) -> Self {
        Operand { text: text.into(), number: None, time: None }
    }

    pub fn number(number: f64, text: String) -> Self {
        Operand { text, number: Some(number), time: None }
    }

    pub fn time(time: TimeValue) -> Self {
        Operand { text: time.day.to_string(), number: None, time: Some(time) }
    }

    /// An event's field. Integers have no digit grouping: most are order, trip or ticket numbers.
    pub fn from_event_field(value: &Value, localiser: &Localiser<'_>) -> Option<Self> {
        Some(match value {
            Value::Text(text) if Timestamp::parse(text).is_some() => {
                Operand::time(parse_time(text, localiser)?)
            }
            Value::Text(text) => Operand::text(text),
            Value::Int(int) => Operand::number(*int as f64, int.to_string()),
            Value::Number(number) => Operand::number(*number, localiser.number(*number)),
            Value::Bool(true) => Operand::text(&*localiser.phrases.yes),
            Value::Bool(false) => Operand::text(&*localiser.phrases.no),
            Value::Null | Value::List(_) | Value::Map(_) => return None,
        })
    }
}

/// The text of a placeholder. A blank value counts as unknown. As in Liquid, a filter leaves a value
/// of another type unchanged.
pub(crate) fn apply_filters(
    placeholder: Placeholder<'_>,
    value: Option<Operand>,
    localiser: &Localiser<'_>,
) -> Option<String> {
    let mut value = value.filter(|value| !value.text.trim().is_empty());
    for filter in placeholder.filters() {
        value = match (value, filter) {
            (Some(value), _) => Some(apply(filter, &value, localiser).unwrap_or(value)),
            (None, Filter::Default(text)) => {
                Some(Operand { number: text.parse().ok(), ..Operand::text(text) })
            }
            (None, _) => None,
        };
    }
    value.map(|value| value.text)
}

fn apply(filter: Filter<'_>, value: &Operand, localiser: &Localiser<'_>) -> Option<Operand> {
    Some(match filter {
        Filter::Default(_) | Filter::Phone(_) | Filter::Digits => return None,
        Filter::Date(format) => {
            let time = value.time.or_else(|| parse_time(&value.text, localiser))?;
            let locale = localiser.locale();
            let format = format.unwrap_or(locale.date);
            let local = if has_only_directives(format, &[DAY_DIRECTIVES]) {
                time.day.to_zoned_datetime(jiff::tz::TimeZone::UTC).ok()?
            } else {
                time.at.to_jiff().to_zoned_datetime(localiser.zone())
            };
            Operand::text(locale.format_date(&local, format)?)
        }
        Filter::Money => {
            Operand::text(localiser.locale().money(value.number?, &localiser.playbook.tenant.currency)?)
        }
        Filter::Round(decimals) => {
            let number = value.number?;
            let factor = 10f64.powi(decimals.into());
            Operand::number((number * factor).round() / factor, localiser.locale().number(number, decimals))
        }
        Filter::Upcase => Operand::text(value.text.to_uppercase()),
        Filter::Downcase => Operand::text(value.text.to_lowercase()),
        Filter::Capitalize => {
            let mut chars = value.text.chars();
            Operand::text(format!("{}{}", chars.next()?.to_uppercase(), chars.as_str().to_lowercase()))
        }
    })
}

/// Parses a time. With a local offset or none, midnight means a plain date. A UTC time may have been converted, so it needs a separate
/// check.
fn parse_time(text: &str, localiser: &Localiser<'_>) -> Option<TimeValue> {
    let at = Timestamp::parse_in(text, &localiser.zone())?;
    Some(match text.parse::<jiff::civil::DateTime>() {
        Ok(local) if local.time() == jiff::civil::Time::midnight() => TimeValue { at, day: local.date() },
        Ok(_) => localiser.instant(at),
        Err(_) => localiser.date_or_instant(at),
    })
}
