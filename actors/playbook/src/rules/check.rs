//! Name resolution and type checking. Reports all errors.
//!
//! Context fields are dynamically typed, so comparisons with them are checked at evaluation.

mod names;

use super::expr::{Comparison, Expr, Literal, Operation, PastResponse};
use super::parse::RuleTree;
use super::{ExpectedType, Fault, Scope};
use crate::base::limits::RESPONSE_RETENTION_MS;
use crate::base::nearest::nearest;
use crate::base::response::ResponseKind;
use crate::base::timestamp::DAY_MS;
use crate::base::value::Name;
use crate::dictionary::{TagKind, TagNumber};

/// What a part gives.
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
    fn word(self) -> &'static str {
        match self {
            ExprType::Bool => "true or false",
            ExprType::Number => "a number",
            ExprType::Text => "a string",
            ExprType::Time => "a time",
            ExprType::Enum(_) => "an enum",
            ExprType::Any => "a value",
        }
    }

    fn fits(self, wanted: ExprType) -> bool {
        self == wanted || self == ExprType::Any
    }
}

/// The tree as a condition.
pub fn condition(tree: &RuleTree, scope: &Scope<'_>) -> Result<Expr, Vec<Fault>> {
    let mut checker = Checker { scope, faults: Vec::new() };
    let expr = checker.wanting(tree, ExprType::Bool);
    checker.done(expr)
}

/// The tree as a formula.
pub fn formula(tree: &RuleTree, scope: &Scope<'_>, wanted: ExpectedType) -> Result<Expr, Vec<Fault>> {
    let mut checker = Checker { scope, faults: Vec::new() };
    let expr = match wanted {
        ExpectedType::Number => checker.wanting(tree, ExprType::Number),
        ExpectedType::Text => checker.wanting(tree, ExprType::Text),
        ExpectedType::Anything => checker.anything(tree),
        ExpectedType::Tag(tag) => checker.for_tag(tree, tag),
    };
    checker.done(expr)
}

struct Checker<'a> {
    scope: &'a Scope<'a>,
    faults: Vec<Fault>,
}

impl Checker<'_> {
    fn done(self, expr: Option<Expr>) -> Result<Expr, Vec<Fault>> {
        match expr {
            Some(expr) if self.faults.is_empty() => Ok(expr),
            _ => Err(self.faults),
        }
    }

    fn fault<T>(&mut self, what: String, fix: impl Into<String>) -> Option<T> {
        self.faults.push(Fault { what, fix: fix.into() });
        None
    }

    fn wanting(&mut self, tree: &RuleTree, wanted: ExprType) -> Option<Expr> {
        let (expr, found) = self.part(tree)?;
        match (expr, found) {
            (Expr::Tag(..) | Expr::EnumText(..), ExprType::Enum(tag)) if wanted == ExprType::Text => {
                Some(self.enum_text(tag))
            }
            (expr, found) if found.fits(wanted) => Some(expr),
            (_, found) => {
                let what =
                    format!("{} is {}, where {} is needed", written(tree), found.word(), wanted.word());
                self.fault(what, "change one of them")
            }
        }
    }

    fn anything(&mut self, tree: &RuleTree) -> Option<Expr> {
        match self.part(tree)? {
            (_, ExprType::Enum(tag)) => Some(self.enum_text(tag)),
            (expr, _) => Some(expr),
        }
    }

    fn for_tag(&mut self, tree: &RuleTree, tag: TagNumber) -> Option<Expr> {
        let wanted = match self.scope.dictionary.kind(tag)? {
            TagKind::Int | TagKind::Number => ExprType::Number,
            TagKind::Bool => ExprType::Bool,
            TagKind::Text => ExprType::Text,
            TagKind::Time => ExprType::Time,
            TagKind::Enum => {
                if let RuleTree::Text(value) = tree
                    && self.scope.dictionary.enum_value(tag, value).is_none()
                {
                    return self.no_enum_value(tag, value);
                }
                ExprType::Text
            }
        };
        self.wanting(tree, wanted)
    }

    fn part(&mut self, tree: &RuleTree) -> Option<(Expr, ExprType)> {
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
                Some((Expr::Not(Box::new(self.wanting(inner, ExprType::Bool)?)), ExprType::Bool))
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
            RuleTree::List(_) => self.fault("a list is used without `in`".into(), "write VALUE in [..]"),
        }
    }

    /// The conditions of an audience count as the rule's own, so that the offer index finds them.
    fn conjunction(&mut self, parts: &[RuleTree]) -> Option<Expr> {
        let mut all = Vec::with_capacity(parts.len());
        for pair in parts.iter().zip(self.conditions(parts)?) {
            match pair {
                (RuleTree::Call(..), Expr::All(of_audience)) => all.extend(of_audience),
                (_, part) => all.push(part),
            }
        }
        Some(Expr::All(all.into()))
    }

    /// All parts are looked at, so that every fault is found.
    fn conditions(&mut self, parts: &[RuleTree]) -> Option<Box<[Expr]>> {
        let parts: Vec<Option<Expr>> = parts.iter().map(|part| self.wanting(part, ExprType::Bool)).collect();
        parts.into_iter().collect()
    }

    fn negated(&mut self, inner: &RuleTree) -> Option<Expr> {
        match self.wanting(inner, ExprType::Number)? {
            Expr::Literal(Literal::Int(int)) => Some(Expr::Literal(Literal::Int(int.wrapping_neg()))),
            Expr::Literal(Literal::Number(number)) => Some(Expr::Literal(Literal::Number(-number))),
            other => Some(Expr::Negate(Box::new(other))),
        }
    }

    fn call(&mut self, name: &str, args: &[RuleTree]) -> Option<(Expr, ExprType)> {
        match (name, args) {
            ("now", []) => Some((Expr::Now, ExprType::Time)),
            ("test_release", []) => Some((Expr::Literal(Literal::Bool(true)), ExprType::Bool)),
            ("owns", [product]) => {
                Some((Expr::Owns(Box::new(self.wanting(product, ExprType::Text)?)), ExprType::Bool))
            }
            ("days_since", [since]) => {
                Some((Expr::DaysSince(Box::new(self.wanting(since, ExprType::Time)?)), ExprType::Number))
            }
            ("in_audience", [RuleTree::Text(id)]) => Some((self.audience(id)?, ExprType::Bool)),
            ("in_audience", _) => {
                self.fault("in_audience() takes one id in quotes".into(), "write in_audience('<id>')")
            }
            ("responded", _) => Some((self.past_response(args)?, ExprType::Bool)),
            ("has", [RuleTree::Path(path)]) => self.presence(path),
            ("has", _) => self.fault("has() takes one tag or field".into(), "write has(t.<tag>)"),
            _ => self.fault(
                format!("{name}() is given {} values", args.len()),
                "write owns('<offer>'), days_since(t.<tag>) or now()",
            ),
        }
    }

    fn past_response(&mut self, args: &[RuleTree]) -> Option<Expr> {
        let [RuleTree::Text(word), RuleTree::Text(offer), RuleTree::Int(days)] = args else {
            let what = "responded() takes a response, an offer and a number of days".into();
            return self.fault(what, "write responded('accepted', '<offer>', 30), with '*' for any offer");
        };
        let Some(kind) = ResponseKind::MAY_SUPPRESS.into_iter().find(|kind| kind.as_str() == word) else {
            return self
                .fault(format!("'{word}' is not a response"), "use accepted, rejected, clicked or ignored");
        };
        let days_max = RESPONSE_RETENTION_MS / DAY_MS;
        if !(1..=days_max).contains(days) {
            return self.fault(format!("responded() looks back {days} days"), format!("use 1 to {days_max}"));
        }
        Some(Expr::Responded(Box::new(PastResponse { kind, offer: offer.as_str().into(), days: *days })))
    }

    fn comparison(&mut self, comparison: Comparison, left: &RuleTree, right: &RuleTree) -> Option<Expr> {
        let (left_part, right_part) = (self.part(left), self.part(right));
        let ((left_expr, left_type), (right_expr, right_type)) = (left_part?, right_part?);
        match (left_type, right_type) {
            (ExprType::Enum(tag), _) => return self.enum_comparison(tag, comparison, left, right),
            (_, ExprType::Enum(tag)) => return self.enum_comparison(tag, comparison, right, left),
            (ExprType::Bool, ExprType::Bool) if !comparison.is_equality() => {
                return self.fault(
                    format!("{} and {} have no order", written(left), written(right)),
                    "compare them with == or !=",
                );
            }
            (ExprType::Time, ExprType::Text | ExprType::Number)
            | (ExprType::Text | ExprType::Number, ExprType::Time) => {
                return self.fault(
                    format!(
                        "a time is compared with {}",
                        if left_type == ExprType::Time { right_type } else { left_type }.word()
                    ),
                    "compare it with now(), event.time or another time, or use days_since()",
                );
            }
            _ if left_type.fits(right_type) || right_type.fits(left_type) => {}
            _ => {
                let what = format!(
                    "{} is {} and {} is {}",
                    written(left),
                    left_type.word(),
                    written(right),
                    right_type.word()
                );
                return self.fault(what, "compare values of one type");
            }
        }
        Some(Expr::Compare(comparison, Box::new(left_expr), Box::new(right_expr)))
    }

    fn enum_comparison(
        &mut self,
        tag: TagNumber,
        comparison: Comparison,
        side: &RuleTree,
        other: &RuleTree,
    ) -> Option<Expr> {
        let RuleTree::Text(value) = other else {
            return self.fault(
                format!("{} is compared with {}", written(side), written(other)),
                "compare an enum with one of its values, in quotes",
            );
        };
        if !comparison.is_equality() {
            return self.fault(format!("the values of {} have no order", written(side)), "use ==, != or in");
        }
        let value = self.enum_value(tag, value)?;
        Some(Expr::EnumIn { tag, values: [value].into(), negated: comparison == Comparison::NotEqual })
    }

    fn enum_value(&mut self, tag: TagNumber, text: &str) -> Option<u16> {
        match self.scope.dictionary.enum_value_ignoring_case(tag, text) {
            Some(value) => Some(value),
            None => self.no_enum_value(tag, text),
        }
    }

    fn no_enum_value<T>(&mut self, tag: TagNumber, text: &str) -> Option<T> {
        let id = self.scope.dictionary.id(tag).cloned().unwrap_or_default();
        let values = self.scope.dictionary.enum_values(tag);
        let fix = match nearest(text, values.iter().map(|value| &**value)) {
            Some(near) => format!("did you mean '{near}'?"),
            None => format!(
                "its values are {}",
                values.iter().take(12).map(|v| &**v).collect::<Vec<_>>().join(", ")
            ),
        };
        self.fault(format!("'{text}' is not a value of t.{id}"), fix)
    }

    fn enum_text(&self, tag: TagNumber) -> Expr {
        Expr::EnumText(tag, self.scope.dictionary.enum_values(tag).into())
    }

    fn membership(&mut self, left: &RuleTree, right: &RuleTree) -> Option<Expr> {
        let (expr, found) = self.part(left)?;
        let RuleTree::List(items) = right else {
            return self
                .fault(format!("`in` is followed by {}", written(right)), "write a list: in ['a', 'b']");
        };
        if items.is_empty() {
            return self.fault("`in []` is never true".into(), "name at least one value");
        }
        if let ExprType::Enum(tag) = found {
            let values: Vec<Option<u16>> = items
                .iter()
                .map(|item| match item {
                    RuleTree::Text(value) => self.enum_value(tag, value),
                    other => self.fault(
                        format!("{} is not text", written(other)),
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
            items.iter().map(|item| self.listed(item, left, found)).collect();
        Some(Expr::In(Box::new(expr), literals.into_iter().collect::<Option<_>>()?))
    }

    fn listed(&mut self, item: &RuleTree, left: &RuleTree, wanted: ExprType) -> Option<Literal> {
        match self.part(item)? {
            (Expr::Literal(literal), found) if found.fits(wanted) || wanted == ExprType::Any => Some(literal),
            (Expr::Literal(_), found) => self.fault(
                format!("{} is {}, and {} is in its list", written(left), wanted.word(), found.word()),
                "list values of one type",
            ),
            _ => self.fault(format!("{} is not allowed in a list", written(item)), "list plain values only"),
        }
    }

    fn arithmetic(&mut self, operation: Operation, left: &RuleTree, right: &RuleTree) -> Option<Expr> {
        let (left, right_part) =
            (self.wanting(left, ExprType::Number), self.wanting(right, ExprType::Number));
        let (left, right_part) = (left?, right_part?);
        let zero = || matches!(constant(&right_part), Some(Some(number)) if number == 0.0);
        if operation == Operation::Divide && zero() {
            return self.fault("a division by zero".into(), "divide by something else");
        }
        let sum = Expr::Arithmetic(operation, Box::new(left), Box::new(right_part));
        match constant(&sum) {
            Some(None) => self.fault("a number is out of range".into(), "use smaller numbers"),
            _ => Some(sum),
        }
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

/// A part as its author wrote it, shortened, for messages.
fn written(tree: &RuleTree) -> String {
    match tree {
        RuleTree::Bool(value) => value.to_string(),
        RuleTree::Int(value) => value.to_string(),
        RuleTree::Number(value) => value.to_string(),
        RuleTree::Text(value) => format!("'{value}'"),
        RuleTree::Path(path) => path.join("."),
        RuleTree::Has(path) => format!("has({})", path.join(".")),
        RuleTree::Call(name, _) => format!("{name}(..)"),
        RuleTree::List(_) => "a list".into(),
        RuleTree::Not(_) | RuleTree::All(_) | RuleTree::Any(_) | RuleTree::In(..) | RuleTree::Compare(..) => {
            "a condition".into()
        }
        RuleTree::Negate(_) | RuleTree::Arithmetic(..) => "a sum".into(),
    }
}
