//! The value of an expression, three-valued and without allocation.
//!
//! `+`, `-` and `*` keep integers exact while they fit in 64 bits, and `7 / 2` is 3.5. Evaluation never panics or yields a non-finite
//! number: a result that cannot be computed is unknown.
//!
//! Events, journeys, caps and explanations evaluate their rules here. A decision looks most rules of its offers up in
//! [`crate::index`].

use super::expr::{Comparison, Expr, Literal, Operation};
use super::{RuleInputs, Scalar};
use crate::audiences::NOT_A_MEMBER;
use crate::base::arithmetic::Arithmetic;
use crate::base::case_folding::is_same_name;
use crate::base::timestamp::DAY_MS;
use crate::dictionary::TagValue;
use std::cmp::Ordering;

impl Expr {
    /// Whether a condition holds; `None`: unknown.
    pub fn holds(&self, inputs: &impl RuleInputs) -> Option<bool> {
        match self {
            Expr::All(parts) => junction::<false>(parts, inputs),
            Expr::Any(parts) => junction::<true>(parts, inputs),
            Expr::Not(inner) => inner.holds(inputs).map(|holds| !holds),
            Expr::HasTag(tag) => Some(inputs.tag(*tag).is_some()),
            Expr::InListAudience(tag) => Some(*inputs.tag(*tag)? != NOT_A_MEMBER),
            Expr::Responded(past) => inputs.responded(past),
            Expr::HasContext(path) => Some(inputs.context(path).is_some()),
            Expr::HasData(field) => Some(inputs.data(field).is_some()),
            Expr::Owns(product) => match product.scalar(inputs)? {
                Scalar::Text(product) | Scalar::Name(product) => Some(inputs.owns(product)),
                _ => None,
            },
            Expr::EnumIn { tag, values, negated } => match inputs.tag(*tag)? {
                TagValue::Enum(value) => Some(values.binary_search(value).is_ok() != *negated),
                _ => None,
            },
            Expr::In(inner, literals) => Some(is_among(inner.scalar(inputs)?, literals)),
            Expr::Compare(comparison, left, right) => {
                compare(*comparison, left.scalar(inputs)?, right.scalar(inputs)?)
            }
            _ => match self.scalar(inputs)? {
                Scalar::Bool(holds) => Some(holds),
                _ => None,
            },
        }
    }

    /// The value of any expression; `None`: unknown.
    pub fn scalar<'a>(&'a self, inputs: &'a impl RuleInputs) -> Option<Scalar<'a>> {
        match self {
            Expr::Literal(literal) => Some(literal.scalar()),
            Expr::Tag(tag, _) => tag_scalar(inputs.tag(*tag)?),
            Expr::EnumText(tag, texts) => match inputs.tag(*tag)? {
                TagValue::Enum(value) => texts.get(usize::from(*value)).map(|text| Scalar::Text(text)),
                _ => None,
            },
            Expr::Context(path) => inputs.context(path),
            Expr::Data(field) => inputs.data(field),
            Expr::EventTime => inputs.event_time().map(Scalar::Time),
            Expr::Now => Some(Scalar::Time(inputs.now())),
            Expr::Call(call) => call.evaluate(inputs),
            Expr::DaysSince(since) => match since.scalar(inputs)? {
                Scalar::Time(since) => {
                    Some(Scalar::Number(inputs.now().since_ms(since) as f64 / DAY_MS as f64))
                }
                _ => None,
            },
            Expr::Arithmetic(operation, left, right) => {
                apply_arithmetic(inputs.arithmetic(), *operation, left.scalar(inputs)?, right.scalar(inputs)?)
            }
            Expr::Negate(inner) => match inner.scalar(inputs)? {
                Scalar::Int(int) => {
                    Some(int.checked_neg().map_or(Scalar::Number(-(int as f64)), Scalar::Int))
                }
                Scalar::Number(number) => Some(Scalar::Number(-number)),
                _ => None,
            },
            _ => self.holds(inputs).map(Scalar::Bool),
        }
    }
}

impl Literal {
    /// The literal as a value.
    pub fn scalar(&self) -> Scalar<'_> {
        match self {
            Literal::Bool(value) => Scalar::Bool(*value),
            Literal::Int(value) => Scalar::Int(*value),
            Literal::Number(value) => Scalar::Number(*value),
            Literal::Text(value) => Scalar::Text(value),
        }
    }
}

/// Three-valued `||` if `DECISIVE` is true, and `&&` otherwise. One operand with that value decides the result, even if others are unknown.
fn junction<const DECISIVE: bool>(operands: &[Expr], inputs: &impl RuleInputs) -> Option<bool> {
    let mut result = Some(!DECISIVE);
    for operand in operands {
        match operand.holds(inputs) {
            Some(holds) if holds == DECISIVE => return Some(DECISIVE),
            Some(_) => {}
            None => result = None,
        }
    }
    result
}

/// Converts a tag's value. Returns `None` for an enum, whose number is meaningless without the dictionary.
pub(super) fn tag_scalar(value: &TagValue) -> Option<Scalar<'_>> {
    match value {
        TagValue::Int(value) => Some(Scalar::Int(*value)),
        TagValue::Number(value) => Some(Scalar::Number(*value)),
        TagValue::Bool(value) => Some(Scalar::Bool(*value)),
        TagValue::Text(value) => Some(Scalar::Text(value)),
        TagValue::Time(value) => Some(Scalar::Time(*value)),
        TagValue::Enum(_) => None,
    }
}

/// Values of different types are not equal and have no order.
#[inline]
pub(super) fn compare(comparison: Comparison, left: Scalar<'_>, right: Scalar<'_>) -> Option<bool> {
    match order(left, right) {
        Some(order) => Some(comparison.accepts(order)),
        None if comparison.is_equality() => Some(comparison == Comparison::NotEqual),
        None => None,
    }
}

#[inline]
pub(super) fn is_among(value: Scalar<'_>, literals: &[Literal]) -> bool {
    literals.iter().any(|literal| order(value, literal.scalar()) == Some(Ordering::Equal))
}

#[inline]
fn order(left: Scalar<'_>, right: Scalar<'_>) -> Option<Ordering> {
    match (left, right) {
        (Scalar::Int(left), Scalar::Int(right)) => Some(left.cmp(&right)),
        (Scalar::Text(left), Scalar::Text(right)) => Some(left.cmp(right)),
        (Scalar::Name(left), Scalar::Text(right) | Scalar::Name(right))
        | (Scalar::Text(left), Scalar::Name(right)) => {
            Some(if is_same_name(left, right) { Ordering::Equal } else { left.cmp(right) })
        }
        (Scalar::Time(left), Scalar::Time(right)) => Some(left.cmp(&right)),
        (Scalar::Bool(left), Scalar::Bool(right)) => Some(left.cmp(&right)),
        (left, right) => left.as_number()?.partial_cmp(&right.as_number()?),
    }
}

impl Scalar<'_> {
    /// The value as `f64`, if it is numeric.
    #[inline]
    pub fn as_number(self) -> Option<f64> {
        match self {
            Scalar::Int(int) => Some(int as f64),
            Scalar::Number(number) => Some(number),
            _ => None,
        }
    }
}

fn apply_arithmetic<'a>(
    arithmetic: Arithmetic,
    operation: Operation,
    left: Scalar<'_>,
    right: Scalar<'_>,
) -> Option<Scalar<'a>> {
    if let (Scalar::Int(left), Scalar::Int(right)) = (left, right) {
        let exact = match operation {
            Operation::Add => left.checked_add(right),
            Operation::Subtract => left.checked_sub(right),
            Operation::Multiply => left.checked_mul(right),
            Operation::Divide => None,
        };
        if let Some(exact) = exact {
            return Some(Scalar::Int(exact));
        }
    }
    let left = left.as_number()?;
    let right = right.as_number()?;
    let result = match operation {
        Operation::Add => arithmetic.sum(left, right),
        Operation::Subtract => arithmetic.sum(left, -right),
        Operation::Multiply => arithmetic.product(left, right),
        Operation::Divide => arithmetic.quotient(left, right),
    };
    result.is_finite().then_some(Scalar::Number(result))
}
