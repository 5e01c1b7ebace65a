//! Lowers a typed expression to a flat conjunction of single-tag predicates, plus an expression tree for the remainder.
//!
//! A predicate takes a few nanoseconds to evaluate, and the offer index is built from them.

use super::RuleInputs;
use super::eval::{compare, is_among, tag_scalar};
use super::expr::{Comparison, Expr, Literal};
use crate::dictionary::{TagNumber, TagValue};

/// A lowered rule: the conjunction of `predicates` and `rest`.
#[derive(Clone, Debug)]
pub struct LoweredRule {
    /// Comparisons of one tag each.
    pub(super) predicates: Box<[Predicate]>,
    /// The conjuncts that are not single-tag predicates.
    pub(super) rest: Option<Box<Expr>>,
}

/// A test of a single tag.
#[derive(Clone, Debug, PartialEq)]
pub struct Predicate {
    pub tag: TagNumber,
    pub test: Test,
}

/// A test of a tag's value. For a missing tag, only [`Test::Present`] and [`Test::AbsentOr`] have a known result.
#[derive(Clone, Debug, PartialEq)]
pub enum Test {
    /// Compares the value with a literal.
    Compare(Comparison, Literal),
    In(Box<[Literal]>),
    /// The value is one of these enum values or, if `negated`, none of them.
    Enum {
        /// Sorted numbers of the values.
        values: Box<[u16]>,
        negated: bool,
    },
    /// The value equals this boolean.
    Is(bool),
    Present,
    /// The tag is missing or passes the inner test: `!has(t.x) || t.x < 3`.
    AbsentOr(Box<Test>),
}

/// Splits a condition into predicates and the rest.
pub(super) fn lower(expr: Expr) -> LoweredRule {
    let parts = match expr {
        Expr::All(parts) => parts.into_vec(),
        other => vec![other],
    };
    let mut predicates = Vec::new();
    let mut rest = Vec::new();
    for part in parts {
        match predicate(&part) {
            Some(predicate) => predicates.push(predicate),
            None => rest.push(part),
        }
    }
    let rest = match rest.len() {
        0 => None,
        1 => rest.pop(),
        _ => Some(Expr::All(rest.into())),
    };
    LoweredRule { predicates: predicates.into(), rest: rest.map(Box::new) }
}

fn predicate(part: &Expr) -> Option<Predicate> {
    let (tag, test) = match part {
        Expr::Tag(tag, _) => (*tag, Test::Is(true)),
        Expr::HasTag(tag) => (*tag, Test::Present),
        Expr::EnumIn { tag, values, negated } => {
            (*tag, Test::Enum { values: values.clone(), negated: *negated })
        }
        Expr::Not(inner) => match &**inner {
            Expr::Tag(tag, _) => (*tag, Test::Is(false)),
            Expr::EnumIn { tag, values, negated } => {
                (*tag, Test::Enum { values: values.clone(), negated: !*negated })
            }
            _ => return None,
        },
        Expr::In(inner, literals) => match &**inner {
            Expr::Tag(tag, _) => (*tag, Test::In(literals.clone())),
            _ => return None,
        },
        Expr::Compare(comparison, left, right) => match (&**left, &**right) {
            (Expr::Tag(tag, _), Expr::Literal(literal)) => {
                (*tag, Test::Compare(*comparison, literal.clone()))
            }
            (Expr::Literal(literal), Expr::Tag(tag, _)) => {
                (*tag, Test::Compare(comparison.mirrored(), literal.clone()))
            }
            _ => return None,
        },
        Expr::Any(parts) => return absent_or(parts),
        _ => return None,
    };
    Some(Predicate { tag, test })
}

/// Recognises `!has(t.x) || TEST`, the idiom for an optional tag.
fn absent_or(parts: &[Expr]) -> Option<Predicate> {
    let ([Expr::Not(negated), other] | [other, Expr::Not(negated)]) = parts else { return None };
    let Expr::HasTag(tag) = **negated else { return None };
    let inner = predicate(other).filter(|inner| inner.tag == tag && inner.test != Test::Present)?;
    Some(Predicate { tag, test: Test::AbsentOr(Box::new(inner.test)) })
}

impl LoweredRule {
    /// Three-valued conjunction: false if any part is false, and otherwise unknown if any part is unknown.
    pub fn holds(&self, inputs: &impl RuleInputs) -> Option<bool> {
        let mut all_known = true;
        for predicate in &self.predicates {
            match predicate.holds(inputs) {
                Some(true) => {}
                Some(false) => return Some(false),
                None => all_known = false,
            }
        }
        match self.rest.as_ref().map_or(Some(true), |rest| rest.holds(inputs)) {
            Some(false) => Some(false),
            Some(true) if all_known => Some(true),
            _ => None,
        }
    }
}

impl Predicate {
    /// Evaluates the predicate; `None` if the result is unknown because the tag is missing.
    pub fn holds(&self, inputs: &impl RuleInputs) -> Option<bool> {
        match (inputs.tag(self.tag), &self.test) {
            (Some(value), test) => test.accepts(value),
            (None, Test::Present) => Some(false),
            (None, Test::AbsentOr(_)) => Some(true),
            (None, _) => None,
        }
    }
}

impl Test {
    /// Tests a value; `None` if it has the wrong type.
    pub fn accepts(&self, value: &TagValue) -> Option<bool> {
        match (self, value) {
            (Test::Enum { values, negated }, TagValue::Enum(value)) => {
                Some(values.binary_search(value).is_ok() != *negated)
            }
            (Test::Is(expected), TagValue::Bool(value)) => Some(value == expected),
            (Test::Compare(comparison, literal), value) => {
                compare(*comparison, tag_scalar(value)?, literal.scalar())
            }
            (Test::In(literals), value) => Some(is_among(tag_scalar(value)?, literals)),
            (Test::Present, _) => Some(true),
            (Test::AbsentOr(test), value) => test.accepts(value),
            _ => None,
        }
    }
}
