//! Name resolution and type checking. Reports all errors.
//!
//! Context fields are dynamically typed, so comparisons with them are checked at evaluation.

mod functions;
mod names;

use super::expr::{Comparison, Expr, Literal, Operation, PastResponse};
use super::functions::Function;
use super::parse::{CONDITIONAL, RuleTree};
use super::{ExpectedType, RuleError, Scope};
use crate::base::limits::RESPONSE_RETENTION_MS;
use crate::base::nearest::nearest;
use crate::base::response::ResponseKind;
use crate::base::timestamp::DAY_MS;
use crate::base::value::Name;
use crate::dictionary::{TagKind, TagNumber};

/// The static type of an expression.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ExprType {
    Bool,
    Number,
    Text,
    Time,
    Enum(TagNumber),
    /// Known only at evaluation.
    Any,
}

impl ExprType {
    /// The type of a plain value of this kind. An enum's values are written as texts.
    fn from_kind(kind: TagKind) -> ExprType {
        match kind {
            TagKind::Int | TagKind::Number => ExprType::Number,
            TagKind::Bool => ExprType::Bool,
            TagKind::Text | TagKind::Enum => ExprType::Text,
            TagKind::Time => ExprType::Time,
        }
    }

    fn description(self) -> &'static str {
        match self {
            ExprType::Bool => "true or false",
            ExprType::Number => "a number",
            ExprType::Text => "a string",
            ExprType::Time => "a time",
            ExprType::Enum(_) => "an enum",
            ExprType::Any => "a value",
        }
    }

    fn is_assignable_to(self, expected: ExprType) -> bool {
        self == expected || self == ExprType::Any
    }
}

/// Type-checks the tree as a condition.
pub fn condition(tree: &RuleTree, scope: &Scope<'_>) -> Result<Expr, Vec<RuleError>> {
    let mut checker = Checker { scope, errors: Vec::new() };
    let expr = checker.check_as(tree, ExprType::Bool);
    checker.finish(expr)
}

/// Type-checks the tree as a formula.
pub fn formula(tree: &RuleTree, scope: &Scope<'_>, expected: ExpectedType) -> Result<Expr, Vec<RuleError>> {
    let mut checker = Checker { scope, errors: Vec::new() };
    let expr = match expected {
        ExpectedType::Number => checker.check_as(tree, ExprType::Number),
        ExpectedType::Text => checker.check_as(tree, ExprType::Text),
        ExpectedType::Any => checker.check_any(tree),
        ExpectedType::Tag(tag) => checker.check_for_tag(tree, tag),
    };
    checker.finish(expr)
}

struct Checker<'a> {
    scope: &'a Scope<'a>,
    errors: Vec<RuleError>,
}

impl Checker<'_> {
    fn finish(self, expr: Option<Expr>) -> Result<Expr, Vec<RuleError>> {
        match expr {
            Some(expr) if self.errors.is_empty() => Ok(expr),
            _ => Err(self.errors),
        }
    }

    fn fail<T>(&mut self, message: String, fix: impl Into<String>) -> Option<T> {
        self.errors.push(RuleError { message, fix: fix.into() });
        None
    }

    fn check_as(&mut self, tree: &RuleTree, expected: ExprType) -> Option<Expr> {
        let (expr, found) = self.infer(tree)?;
        match (expr, found) {
            (Expr::Tag(..) | Expr::EnumText(..), ExprType::Enum(tag)) if expected == ExprType::Text => {
                Some(self.enum_text(tag))
            }
            (expr, found) if found.is_assignable_to(expected) => Some(expr),
            (_, found) => {
                let message = format!(
                    "{} is {}, where {} is needed",
                    describe(tree),
                    found.description(),
                    expected.description()
                );
                self.fail(message, "change one of them")
            }
        }
    }

    fn check_any(&mut self, tree: &RuleTree) -> Option<Expr> {
        match self.infer(tree)? {
            (_, ExprType::Enum(tag)) => Some(self.enum_text(tag)),
            (expr, _) => Some(as_sent(expr)),
        }
    }

    fn check_for_tag(&mut self, tree: &RuleTree, tag: TagNumber) -> Option<Expr> {
        let kind = self.scope.dictionary.kind(tag)?;
        let mut results = Vec::from_iter((kind == TagKind::Enum).then_some(tree));
        while let Some(result) = results.pop() {
            match result {
                RuleTree::Text(value) if self.scope.dictionary.enum_value(tag, value).is_none() => {
                    return self.fail_unknown_enum_value(tag, value);
                }
                RuleTree::Call(name, arguments) if name == CONDITIONAL => results.extend(&arguments[1..]),
                _ => {}
            }
        }
        self.check_as(tree, ExprType::from_kind(kind))
    }

    fn infer(&mut self, tree: &RuleTree) -> Option<(Expr, ExprType)> {
        match tree {
            RuleTree::Bool(value) => Some((Expr::Literal(Literal::Bool(*value)), ExprType::Bool)),
            RuleTree::Int(value) => Some((Expr::Literal(Literal::Int(*value)), ExprType::Number)),
            RuleTree::Number(value) => Some((Expr::Literal(Literal::Number(*value)), ExprType::Number)),
            RuleTree::Text(value) => {
                Some((Expr::Literal(Literal::Text(Name::from(value.as_str()))), ExprType::Text))
            }
            RuleTree::Path(path) => self.operand(path),
            RuleTree::Has(path) => self.presence(path),
            RuleTree::Call(name, args) => self.call(name, args),
            RuleTree::Not(inner) => {
                Some((Expr::Not(Box::new(self.check_as(inner, ExprType::Bool)?)), ExprType::Bool))
            }
            RuleTree::Negate(inner) => Some((self.negated(inner)?, ExprType::Number)),
            RuleTree::All(parts) => Some((self.conjunction(parts)?, ExprType::Bool)),
            RuleTree::Any(parts) => Some((Expr::Any(self.conditions(parts)?), ExprType::Bool)),
            RuleTree::Compare(comparison, left, right) => {
                Some((self.comparison(*comparison, left, right)?, ExprType::Bool))
            }
            RuleTree::Arithmetic(operation, left, right) => {
                Some((self.arithmetic(*operation, left, right)?, ExprType::Number))
            }
            RuleTree::In(left, right) => Some((self.membership(left, right)?, ExprType::Bool)),
            RuleTree::List(_) => self.fail("a list is used without `in`".into(), "write VALUE in [..]"),
        }
    }

    /// The conditions of an audience count as the rule's own, so that the offer index finds them.
    fn conjunction(&mut self, parts: &[RuleTree]) -> Option<Expr> {
        let mut all = Vec::with_capacity(parts.len());
        for pair in parts.iter().zip(self.conditions(parts)?) {
            match pair {
                (RuleTree::Call(..), Expr::All(audience_parts)) => all.extend(audience_parts),
                (_, part) => all.push(part),
            }
        }
        Some(Expr::All(all.into()))
    }

    /// Checks every part, even after a failure, so that all errors are reported.
    fn conditions(&mut self, parts: &[RuleTree]) -> Option<Box<[Expr]>> {
        let parts: Vec<Option<Expr>> = parts.iter().map(|part| self.check_as(part, ExprType::Bool)).collect();
        parts.into_iter().collect()
    }

    fn negated(&mut self, inner: &RuleTree) -> Option<Expr> {
        match self.check_as(inner, ExprType::Number)? {
            Expr::Literal(Literal::Int(int)) => Some(Expr::Literal(Literal::Int(int.wrapping_neg()))),
            Expr::Literal(Literal::Number(number)) => Some(Expr::Literal(Literal::Number(-number))),
            other => Some(Expr::Negate(Box::new(other))),
        }
    }

    fn call(&mut self, name: &str, args: &[RuleTree]) -> Option<(Expr, ExprType)> {
        match (name, args) {
            ("now", []) => Some((Expr::Now, ExprType::Time)),
            #[cfg(feature = "test-util")]
            ("test_release", []) => Some((Expr::Literal(Literal::Bool(true)), ExprType::Bool)),
            ("owns", [product]) => {
                Some((Expr::Owns(Box::new(self.check_as(product, ExprType::Text)?)), ExprType::Bool))
            }
            ("days_since", [since]) => {
                Some((Expr::DaysSince(Box::new(self.check_as(since, ExprType::Time)?)), ExprType::Number))
            }
            ("in_audience", [RuleTree::Text(id)]) => Some((self.audience(id)?, ExprType::Bool)),
            ("in_audience", _) => {
                self.fail("in_audience() takes one id in quotes".into(), "write in_audience('<id>')")
            }
            ("responded", _) => Some((self.past_response(args)?, ExprType::Bool)),
            ("has", [RuleTree::Path(path)]) => self.presence(path),
            ("has", _) => self.fail("has() takes one tag or field".into(), "write has(t.<tag>)"),
            _ => self.function_call(name, args),
        }
    }

    fn past_response(&mut self, args: &[RuleTree]) -> Option<Expr> {
        let [RuleTree::Text(name), RuleTree::Text(offer), RuleTree::Int(days)] = args else {
            let message = "responded() takes a response, an offer and a number of days".into();
            return self.fail(message, "write responded('accepted', '<offer>', 30), with '*' for any offer");
        };
        let Some(kind) = ResponseKind::MAY_SUPPRESS.into_iter().find(|kind| kind.as_str() == name) else {
            return self
                .fail(format!("'{name}' is not a response"), "use accepted, rejected, clicked or ignored");
        };
        let days_max = RESPONSE_RETENTION_MS / DAY_MS;
        if !(1..=days_max).contains(days) {
            return self.fail(format!("responded() looks back {days} days"), format!("use 1 to {days_max}"));
        }
        Some(Expr::Responded(Box::new(PastResponse { kind, offer: offer.as_str().into(), days: *days })))
    }

    fn comparison(&mut self, comparison: Comparison, left: &RuleTree, right: &RuleTree) -> Option<Expr> {
        let left_inferred = self.infer(left);
        let right_inferred = self.infer(right);
        let (left_expr, left_type) = left_inferred?;
        let (right_expr, right_type) = right_inferred?;
        match (left_type, right_type) {
            (ExprType::Enum(tag), _) => return self.enum_comparison(tag, comparison, left, right),
            (_, ExprType::Enum(tag)) => return self.enum_comparison(tag, comparison, right, left),
            (ExprType::Bool, ExprType::Bool) if !comparison.is_equality() => {
                return self.fail(
                    format!("{} and {} have no order", describe(left), describe(right)),
                    "compare them with == or !=",
                );
            }
            (ExprType::Time, ExprType::Text | ExprType::Number)
            | (ExprType::Text | ExprType::Number, ExprType::Time) => {
                return self.fail(
                    format!(
                        "a time is compared with {}",
                        if left_type == ExprType::Time { right_type } else { left_type }.description()
                    ),
                    "compare it with now(), date('2026-01-31'), event.time or another time, or use days_since()",
                );
            }
            _ if left_type.is_assignable_to(right_type) || right_type.is_assignable_to(left_type) => {}
            _ => {
                let message = format!(
                    "{} is {} and {} is {}",
                    describe(left),
                    left_type.description(),
                    describe(right),
                    right_type.description()
                );
                return self.fail(message, "compare values of one type");
            }
        }
        Some(Expr::Compare(comparison, self.align_date(left_expr, right), self.align_date(right_expr, left)))
    }

    fn enum_comparison(
        &mut self,
        tag: TagNumber,
        comparison: Comparison,
        side: &RuleTree,
        other: &RuleTree,
    ) -> Option<Expr> {
        let RuleTree::Text(value) = other else {
            return self.fail(
                format!("{} is compared with {}", describe(side), describe(other)),
                "compare an enum with one of its values, in quotes",
            );
        };
        if !comparison.is_equality() {
            return self.fail(format!("the values of {} have no order", describe(side)), "use ==, != or in");
        }
        let value = self.enum_value(tag, value)?;
        Some(Expr::EnumIn { tag, values: [value].into(), negated: comparison == Comparison::NotEqual })
    }

    fn enum_value(&mut self, tag: TagNumber, text: &str) -> Option<u16> {
        match self.scope.dictionary.enum_value_ignoring_case(tag, text) {
            Some(value) => Some(value),
            None => self.fail_unknown_enum_value(tag, text),
        }
    }

    fn fail_unknown_enum_value<T>(&mut self, tag: TagNumber, text: &str) -> Option<T> {
        let id = self.scope.dictionary.id(tag).cloned().unwrap_or_default();
        let values = self.scope.dictionary.enum_values(tag);
        let fix = match nearest(text, values.iter().map(|value| &**value)) {
            Some(suggestion) => format!("did you mean '{suggestion}'?"),
            None => format!(
                "its values are {}",
                values.iter().take(12).map(|v| &**v).collect::<Vec<_>>().join(", ")
            ),
        };
        self.fail(format!("'{text}' is not a value of t.{id}"), fix)
    }

    fn enum_text(&self, tag: TagNumber) -> Expr {
        Expr::EnumText(tag, self.scope.dictionary.enum_values(tag).into())
    }

    fn membership(&mut self, left: &RuleTree, right: &RuleTree) -> Option<Expr> {
        let (expr, found) = self.infer(left)?;
        let RuleTree::List(items) = right else {
            return self
                .fail(format!("`in` is followed by {}", describe(right)), "write a list: in ['a', 'b']");
        };
        if items.is_empty() {
            return self.fail("`in []` is never true".into(), "name at least one value");
        }
        if let ExprType::Enum(tag) = found {
            let values: Vec<Option<u16>> = items
                .iter()
                .map(|item| match item {
                    RuleTree::Text(value) => self.enum_value(tag, value),
                    other => self.fail(
                        format!("{} is not text", describe(other)),
                        "list values of the tag, in quotes",
                    ),
                })
                .collect();
            let mut values = values.into_iter().collect::<Option<Vec<u16>>>()?;
            values.sort_unstable();
            values.dedup();
            return Some(Expr::EnumIn { tag, values: values.into(), negated: false });
        }
        let literals: Vec<Option<Literal>> =
            items.iter().map(|item| self.list_item(item, left, found)).collect();
        Some(Expr::In(Box::new(expr), literals.into_iter().collect::<Option<_>>()?))
    }

    fn list_item(&mut self, item: &RuleTree, left: &RuleTree, expected: ExprType) -> Option<Literal> {
        match self.infer(item)? {
            (Expr::Literal(literal), found)
                if found.is_assignable_to(expected) || expected == ExprType::Any =>
            {
                Some(literal)
            }
            (Expr::Literal(_), found) => self.fail(
                format!(
                    "{} is {}, and {} is in its list",
                    describe(left),
                    expected.description(),
                    found.description()
                ),
                "list values of one type",
            ),
            _ => self.fail(format!("{} is not allowed in a list", describe(item)), "list plain values only"),
        }
    }

    fn arithmetic(&mut self, operation: Operation, left: &RuleTree, right: &RuleTree) -> Option<Expr> {
        let left = self.check_as(left, ExprType::Number);
        let right_expr = self.check_as(right, ExprType::Number);
        let left = left?;
        let right_expr = right_expr?;
        let is_zero = || matches!(constant(&right_expr), Some(Some(number)) if number == 0.0);
        if operation == Operation::Divide && is_zero() {
            return self.fail("a division by zero".into(), "divide by something else");
        }
        let expr = Expr::Arithmetic(operation, Box::new(left), Box::new(right_expr));
        match constant(&expr) {
            Some(None) => self.fail("a number is out of range".into(), "use smaller numbers"),
            _ => Some(expr),
        }
    }
}

/// A time field that is only passed on, as a key or in an order, keeps its sender's spelling.
fn as_sent(expr: Expr) -> Expr {
    match expr {
        Expr::Call(mut call) if call.function == Function::ParseTime => call.arguments.remove(0),
        other => other,
    }
}

/// Constant folding. `Some(None)`: constant, but without a numeric value; `None`: not constant.
fn constant(expr: &Expr) -> Option<Option<f64>> {
    let finite = |number: f64| number.is_finite().then_some(number);
    match expr {
        Expr::Literal(Literal::Int(int)) => Some(Some(*int as f64)),
        Expr::Literal(Literal::Number(number)) => Some(finite(*number)),
        Expr::Negate(inner) => Some(constant(inner)?.map(|number| -number)),
        Expr::Arithmetic(operation, left, right) => {
            let (Some(left), Some(right)) = (constant(left)?, constant(right)?) else { return Some(None) };
            Some(finite(match operation {
                Operation::Add => left + right,
                Operation::Subtract => left - right,
                Operation::Multiply => left * right,
                Operation::Divide => left / right,
            }))
        }
        _ => None,
    }
}

/// A short description of an expression, for error messages.
fn describe(tree: &RuleTree) -> String {
    match tree {
        RuleTree::Bool(value) => value.to_string(),
        RuleTree::Int(value) => value.to_string(),
        RuleTree::Number(value) => value.to_string(),
        RuleTree::Text(value) => format!("'{value}'"),
        RuleTree::Path(path) => path.join("."),
        RuleTree::Has(path) => format!("has({})", path.join(".")),
        RuleTree::Call(name, _) if name == CONDITIONAL => "`? :`".into(),
        RuleTree::Call(name, _) => format!("{name}(..)"),
        RuleTree::List(_) => "a list".into(),
        RuleTree::Not(_) | RuleTree::All(_) | RuleTree::Any(_) | RuleTree::In(..) | RuleTree::Compare(..) => {
            "a condition".into()
        }
        RuleTree::Negate(_) | RuleTree::Arithmetic(..) => "a sum".into(),
    }
}
