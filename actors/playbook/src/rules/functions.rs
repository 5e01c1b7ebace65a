//! The functions on dates, numbers and texts. A call is unknown if any argument is.

use super::expr::Expr;
use super::{RuleInputs, Scalar};
use crate::base::timestamp::Timestamp;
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
}

impl Function {
    /// `None` for an implicit conversion.
    pub fn name(&self) -> Option<&'static str> {
        Some(match self {
            Function::Date(_) => "date",
            Function::AlignDate(_) => return None,
            Function::DaysToAnniversary(_) => "days_to_anniversary",
            Function::Round => "round",
            Function::Floor => "floor",
            Function::Ceil => "ceil",
            Function::Min => "min",
            Function::Max => "max",
            Function::Number => "number",
        })
    }

    pub(super) fn call(self, arguments: Vec<Expr>) -> Expr {
        Expr::Call(Box::new(FunctionCall { function: self, arguments }))
    }

    fn apply<'a>(&self, value: Scalar<'a>, inputs: &dyn RuleInputs) -> Option<Scalar<'a>> {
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
            (Function::AlignDate(_) | Function::DaysToAnniversary(_), _) => None,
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
        // Only `min` and `max` have several arguments.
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
