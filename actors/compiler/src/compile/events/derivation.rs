//! Determines how an update derives its tag, and validates the update's parameters.

use super::UpdateCompiler;
use crate::compile::context::{CompileContext, optional};
use crate::source::Text;
use playbook::contact_rules::CalendarUnit;
use playbook::{Derived, MonthSelector, Statistic, WindowFold};
use std::ops::RangeInclusive;

/// The maximum number of monthly totals kept per tag.
const MONTHS_MAX: u8 = 24;
/// The maximum number of days in a sum: the longest quarter.
const DAYS_MAX: u8 = 92;
/// The maximum number of thresholds per tag.
const THRESHOLDS_MAX: usize = 32;

/// The required and the optional parameters of an operation.
fn parameters_of(operation: &str) -> (&'static [&'static str], &'static [&'static str]) {
    match operation {
        "sum" | "count" => (&[], &["window", "days", "month", "months", "per"]),
        "max" | "min" | "distinct" => (&[], &["window"]),
        "avg" | "median" | "most" | "gap" => (&["window"], &[]),
        "ewma" => (&["half_life"], &[]),
        "crosses" => (&["per"], &["of"]),
        "near" => (&["within", "window"], &["on"]),
        "dwell" => (&["lat", "lon"], &["fences"]),
        _ => (&[], &[]),
    }
}

/// An example of a parameter, for a suggested fix.
fn example(parameter: &str) -> &'static str {
    match parameter {
        "window" => "window: 30d",
        "half_life" => "half_life: 7d",
        "per" => "per: month",
        "within" => "within: 30m",
        "lat" => "lat: data.lat",
        "lon" => "lon: data.lon",
        _ => "what it needs",
    }
}

/// A fix that names the operations that accept a parameter.
fn operations_hint(parameter: &str) -> &'static str {
    match parameter {
        "window" => "use sum, count, avg, median, most, gap, max, min, distinct or near",
        "half_life" => "use ewma",
        "days" | "month" | "months" => "use sum or count",
        "per" => "use sum, count or crosses",
        "of" | "at" => "use crosses",
        "lat" | "lon" | "fences" => "use dwell",
        _ => "use near",
    }
}

impl UpdateCompiler<'_> {
    /// The update's derivation; `None` if a parameter is missing, unexpected or invalid.
    pub(super) fn derivation(&self, operation: &str, cx: &mut CompileContext<'_>) -> Option<Option<Derived>> {
        self.check_parameters(operation, cx)?;
        let parameter = |name: &str| self.raw.terms.get(name);
        let label = &self.label;
        if operation == "near" {
            let within = parameter("within")?;
            let window = parameter("window")?;
            let within_ms = cx.duration(within, label);
            let window_ms = cx.duration(window, label);
            return Some(Some(Derived::Near { window_ms: window_ms?, within_ms: within_ms? }));
        }
        if operation == "dwell" {
            let stay_ms = cx.duration(self.raw.changes.get("dwell")?, label)?;
            let group = parameter("fences").map(|group| group.value.as_str().into());
            return Some(Some(Derived::Dwell { stay_ms, group }));
        }
        if let Some(days) = parameter("days") {
            return Some(Some(Derived::Days(self.count(days, "days", 1..=DAYS_MAX, cx)?)));
        }
        let window_ms = optional(&parameter("window"), |window| cx.duration(window, label))?;
        let derived = match (operation, window_ms) {
            ("avg", Some(window_ms)) => Derived::Mean { window_ms },
            ("max", Some(window_ms)) => Derived::Window { window_ms, fold: WindowFold::Max },
            ("min", Some(window_ms)) => Derived::Window { window_ms, fold: WindowFold::Min },
            ("median", Some(window_ms)) => Derived::Usual { window_ms, statistic: Statistic::Median },
            ("most", Some(window_ms)) => Derived::Usual { window_ms, statistic: Statistic::Most },
            ("gap", Some(window_ms)) => Derived::Usual { window_ms, statistic: Statistic::Gap },
            ("distinct", window_ms) => Derived::Distinct { window_ms },
            ("crosses", _) => self.thresholds(cx)?,
            ("ewma", _) => Derived::Ewma { half_life_ms: cx.duration(parameter("half_life")?, label)? },
            (_, Some(window_ms)) => Derived::Window { window_ms, fold: WindowFold::Sum },
            (_, None) => match (parameter("month"), parameter("months"), parameter("per")) {
                (Some(back), ..) => {
                    Derived::Months(MonthSelector::Back(self.count(back, "months", 0..=MONTHS_MAX, cx)?))
                }
                (_, Some(count), _) => {
                    Derived::Months(MonthSelector::MeanOf(self.count(count, "months", 1..=MONTHS_MAX, cx)?))
                }
                (.., Some(per)) => Derived::PerPeriod(cx.keyword(per, label, &CalendarUnit::NAMES)?),
                (None, None, None) => return Some(None),
            },
        };
        Some(Some(derived))
    }

    /// Checks for unexpected and missing parameters, and that at most one sets the time range.
    pub(super) fn check_parameters(&self, operation: &str, cx: &mut CompileContext<'_>) -> Option<()> {
        let (required, optional) = parameters_of(operation);
        let mut is_valid = true;
        for (name, text) in &self.raw.terms {
            if !required.contains(&name.as_str()) && !optional.contains(&name.as_str()) {
                cx.error(
                    text.at,
                    format!("{}: {operation} has no {name}", self.label),
                    operations_hint(name),
                );
                is_valid = false;
            }
        }
        if let Some(first) = self.raw.at.first()
            && operation != "crosses"
        {
            cx.error(first.at, format!("{}: {operation} has no at", self.label), operations_hint("at"));
            is_valid = false;
        }
        let is_present = |name: &&str| self.raw.terms.contains_key(*name);
        for name in required.iter().filter(|name| !is_present(name)) {
            let message = format!("{}: {operation} lacks {name}", self.label);
            cx.error(self.raw.position.at, message, format!("add {}", example(name)));
            is_valid = false;
        }
        let time_ranges: Vec<&str> = ["window", "days", "month", "months", "per"]
            .into_iter()
            .filter(|name| is_present(name))
            .collect();
        if let [first, second, ..] = time_ranges[..] {
            let message = format!("{}: {operation} has {first} and {second}", self.label);
            cx.error(self.raw.position.at, message, "keep one of them");
            is_valid = false;
        }
        is_valid.then_some(())
    }

    fn count(
        &self,
        text: &Text,
        unit: &str,
        range: RangeInclusive<u8>,
        cx: &mut CompileContext<'_>,
    ) -> Option<u8> {
        let count = text.value.parse().ok().filter(|count| range.contains(count));
        if count.is_none() {
            let message = format!("{}: {} is not a valid number of {unit}", self.label, text.value);
            cx.error(
                text.at,
                message,
                format!("give a whole number from {} to {}", range.start(), range.end()),
            );
        }
        count
    }

    fn thresholds(&self, cx: &mut CompileContext<'_>) -> Option<Derived> {
        let units = CalendarUnit::NAMES;
        let per = cx.keyword(self.raw.terms.get("per")?, &self.label, &units);
        let raw = &self.raw.at;
        if raw.is_empty() || raw.len() > THRESHOLDS_MAX {
            let message = format!("{}: crosses has {} thresholds", self.label, raw.len());
            return cx.fail(
                self.raw.position.at,
                message,
                format!("give 1 to {THRESHOLDS_MAX}: at: [80, 100]"),
            );
        }
        let mut thresholds: Vec<f64> = Vec::new();
        for text in raw {
            match text.value.parse::<f64>() {
                Ok(threshold)
                    if threshold.is_finite() && threshold > thresholds.last().copied().unwrap_or(0.0) =>
                {
                    thresholds.push(threshold);
                }
                _ => {
                    let message = format!("{}: threshold {} is out of order", self.label, text.value);
                    return cx.fail(
                        text.at,
                        message,
                        "give numbers above zero, each larger than the one before",
                    );
                }
            }
        }
        Some(Derived::Crosses { thresholds: thresholds.into(), per: per? })
    }
}
