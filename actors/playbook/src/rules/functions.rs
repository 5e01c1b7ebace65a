//! The functions on dates, numbers and texts. A call is unknown if any argument that it reads is.

use super::expr::Expr;
use super::{RuleInputs, Scalar};
use crate::base::timestamp::{DAY_MS, Timestamp};
use jiff::civil::Date;
use jiff::tz::TimeZone;

/// Up to 2^53, every whole `f64` is exact.
const EXACT_INT_MAX: f64 = 9_007_199_254_740_992.0;

/// A type-checked call.
#[derive(Clone, Debug, PartialEq)]
pub struct FunctionCall {
    pub function: Function,
    pub arguments: Vec<Expr>,
}

/// Each zone is the tenant's.
#[derive(Clone, Debug, PartialEq)]
pub enum Function {
    /// `date('2026-01-01')`, resolved by the compiler.
    Date(Timestamp),
    /// Implicit around a tag that is compared with `date()`, so that a date stored as midnight UTC equals the same date in a rule.
    AlignDate(TimeZone),
    DaysToAnniversary(TimeZone),
    Round,
    Floor,
    Ceil,
    Min,
    Max,
    Number,
    Hour(TimeZone),
    Weekday(TimeZone),
    AddDays,
    /// `a ? b : c`
    Conditional,
    /// Implicit around an event's field of type `time`, which arrives as text.
    ParseTime,
}

impl Function {
    /// `None` for an implicit conversion or an operator.
    pub fn name(&self) -> Option<&'static str> {
        Some(match self {
            Function::Date(_) => "date",
            Function::AlignDate(_) | Function::ParseTime | Function::Conditional => return None,
            Function::DaysToAnniversary(_) => "days_to_anniversary",
            Function::Round => "round",
            Function::Floor => "floor",
            Function::Ceil => "ceil",
            Function::Min => "min",
            Function::Max => "max",
            Function::Number => "number",
            Function::Hour(_) => "hour",
            Function::Weekday(_) => "weekday",
            Function::AddDays => "add_days",
        })
    }

    pub(super) fn call(self, arguments: Vec<Expr>) -> Expr {
        Expr::Call(Box::new(FunctionCall { function: self, arguments }))
    }

    fn apply<'a>(&self, value: Scalar<'a>, inputs: &dyn RuleInputs) -> Option<Scalar<'a>> {
        let local_time = |at: Timestamp, tenant_zone: &TimeZone| {
            inputs.zone().as_ref().unwrap_or(tenant_zone).to_datetime(at.to_jiff())
        };
        match (self, value) {
            (Function::Date(start), _) => Some(Scalar::Time(*start)),
            (Function::AlignDate(zone), Scalar::Time(at)) => {
                let start = at.as_date(zone).and_then(|date| start_of_day(date, zone));
                Some(Scalar::Time(start.unwrap_or(at)))
            }
            (Function::DaysToAnniversary(tenant_zone), Scalar::Time(at)) => {
                let zone = inputs.zone().unwrap_or_else(|| tenant_zone.clone());
                let date = at.as_date(tenant_zone).unwrap_or_else(|| at.local_date(&zone));
                days_to_anniversary(date, inputs.now().local_date(&zone)).map(Scalar::Int)
            }
            (Function::Hour(zone), Scalar::Time(at)) => Some(Scalar::Int(local_time(at, zone).hour().into())),
            (Function::Weekday(zone), Scalar::Time(at)) => {
                Some(Scalar::Int(local_time(at, zone).weekday().to_monday_one_offset().into()))
            }
            (Function::ParseTime, Scalar::Text(text)) => Timestamp::parse(text).map(Scalar::Time),
            (
                Function::AlignDate(_)
                | Function::DaysToAnniversary(_)
                | Function::Hour(_)
                | Function::Weekday(_)
                | Function::ParseTime,
                _,
            ) => None,
            (Function::Round, Scalar::Number(number)) => Some(whole_number(number.round())),
            (Function::Floor, Scalar::Number(number)) => Some(whole_number(number.floor())),
            (Function::Ceil, Scalar::Number(number)) => Some(whole_number(number.ceil())),
            (Function::Number, Scalar::Text(text) | Scalar::Name(text)) => parse_number(text),
            (_, Scalar::Int(_) | Scalar::Number(_)) => Some(value),
            _ => None,
        }
    }
}

impl FunctionCall {
    pub(super) fn evaluate<'a>(&'a self, inputs: &'a impl RuleInputs) -> Option<Scalar<'a>> {
        let (first, others) = self.arguments.split_first()?;
        let mut value = first.scalar(inputs)?;
        match (&self.function, value, others) {
            (Function::Conditional, Scalar::Bool(holds), [chosen, otherwise]) => {
                return if holds { chosen } else { otherwise }.scalar(inputs);
            }
            (Function::AddDays, Scalar::Time(at), [days]) => {
                let days = days.scalar(inputs)?.as_number()?;
                return Some(Scalar::Time(at.plus_ms((days * DAY_MS as f64).round() as i64)));
            }
            (Function::Conditional | Function::AddDays, ..) => return None,
            _ => {}
        }

        // Of the others, only `min` and `max` have several arguments.
        for argument in others {
            let other = argument.scalar(inputs)?;
            let is_less = other.as_number()? < value.as_number()?;
            if is_less == matches!(self.function, Function::Min) {
                value = other;
            }
        }
        self.function.apply(value, inputs)
    }
}

/// Parses `2026-01-31`, and no other form.
pub fn parse_date(text: &str) -> Option<Date> {
    text.parse::<Date>().ok().filter(|date| date.to_string() == text)
}

pub(super) fn start_of_day(date: Date, zone: &TimeZone) -> Option<Timestamp> {
    Some(date.to_zoned_datetime(zone.clone()).ok()?.timestamp().into())
}

/// 0 on the day itself. 29 February counts as the 28th in other years.
fn days_to_anniversary(date: Date, today: Date) -> Option<i64> {
    let in_year =
        |year: i16| Date::new(year, date.month(), date.day()).or_else(|_| Date::new(year, 2, 28)).ok();
    let next = in_year(today.year()).filter(|day| *day >= today).or_else(|| in_year(today.year() + 1))?;
    Some(i64::from((next - today).get_days()))
}

fn whole_number(number: f64) -> Scalar<'static> {
    if number.abs() <= EXACT_INT_MAX { Scalar::Int(number as i64) } else { Scalar::Number(number) }
}

/// Reads a decimal number as a customer types it, perhaps with spaces around it and a full stop after it.
fn parse_number(text: &str) -> Option<Scalar<'static>> {
    let text = text.trim();
    let text = text.strip_suffix('.').unwrap_or(text);
    if let Ok(int) = text.parse() {
        return Some(Scalar::Int(int));
    }
    let is_decimal = text.bytes().all(|byte| byte.is_ascii_digit() || b"+-.".contains(&byte));
    text.parse::<f64>().ok().filter(|number| is_decimal && number.is_finite()).map(Scalar::Number)
}
