//! Explains why a rule failed: the failing predicate and the actual values.
//!
//! This runs only after a failure, so it need not be fast. A private tag's name, actual value and expected value are all redacted.

use super::expr::{Expr, Literal};
use super::functions::Function;
use super::lower::{LoweredRule, Predicate, Test};
use super::{Rule, RuleInputs, Scalar, Verdict};
use crate::audiences::TAG_PREFIX;
use crate::dictionary::{Dictionary, TagNumber, TagValue};

/// Formats expressions with tag names, redacting private tags.
pub(super) struct ExprFormatter<'a> {
    dictionary: &'a Dictionary,
    private: &'a [TagNumber],
}

const REDACTED_TAG: &str = "a private tag";
/// Replaces a condition that reads a private tag.
pub(super) const REDACTED_CONDITION: &str = "a condition on a private tag";
/// Replaces an actual value that would reveal a private tag.
pub const REDACTED_VALUE: &str = "a private tag is otherwise";

/// One of the conditions that a rule joins with `&&`.
#[derive(Debug)]
pub struct Condition {
    pub text: String,
    expr: Expr,
    private: Vec<TagNumber>,
}

impl Rule {
    pub fn conditions(&self, dictionary: &Dictionary) -> Vec<Condition> {
        let private = self.0.properties.private();
        let formatter = ExprFormatter::new(dictionary, private);
        let condition =
            |expr| Condition { text: formatter.format_redacted(&expr), expr, private: private.to_vec() };
        conjuncts(&self.0.code).into_iter().map(condition).collect()
    }
}

impl Condition {
    pub fn holds(&self, inputs: &impl RuleInputs) -> Option<bool> {
        self.expr.holds(inputs)
    }

    /// Why it does not hold.
    pub fn explain(&self, inputs: &impl RuleInputs, dictionary: &Dictionary) -> Verdict {
        explain_expr(&self.expr, inputs, &ExprFormatter::new(dictionary, &self.private))
    }
}

/// The verdict on a rule that does not hold.
pub(super) fn explain(
    code: &LoweredRule,
    inputs: &impl RuleInputs,
    formatter: &ExprFormatter<'_>,
) -> Verdict {
    explain_expr(&Expr::All(conjuncts(code).into()), inputs, formatter)
}

fn explain_expr(root: &Expr, inputs: &impl RuleInputs, formatter: &ExprFormatter<'_>) -> Verdict {
    let culprit = culprit(root, inputs);
    if culprit.holds(inputs).is_none()
        && let Some(name) = missing(culprit, inputs, formatter)
    {
        return Verdict::Missing { name };
    }
    let operands = operands(culprit, inputs, formatter);
    let actual = match culprit.holds(inputs) {
        None => format!("can't be computed: {operands}"),
        Some(_) => operands,
    };
    Verdict::Fail { needed: formatter.format_redacted(culprit), actual }
}

fn conjuncts(code: &LoweredRule) -> Vec<Expr> {
    let rest = match code.rest.as_deref() {
        Some(Expr::All(parts)) => parts.to_vec(),
        rest => Vec::from_iter(rest.cloned()),
    };
    code.predicates.iter().map(as_expr).chain(rest).collect()
}

fn as_expr(predicate: &Predicate) -> Expr {
    let tag = predicate.tag;
    let read = || Box::new(Expr::Tag(tag, crate::TagKind::Bool));
    match &predicate.test {
        Test::AbsentOr(test) => {
            let inner = Predicate { tag, test: (**test).clone() };
            Expr::Any([Expr::Not(Box::new(Expr::HasTag(tag))), as_expr(&inner)].into())
        }
        Test::Compare(comparison, literal) => {
            Expr::Compare(*comparison, read(), Box::new(Expr::Literal(literal.clone())))
        }
        Test::In(literals) => Expr::In(read(), literals.clone()),
        Test::Enum { values, negated } => Expr::EnumIn { tag, values: values.clone(), negated: *negated },
        Test::Is(true) => *read(),
        Test::Is(false) => Expr::Not(read()),
        Test::Present => Expr::HasTag(tag),
    }
}

/// The first part of a conjunction that fails, or else the first that is unknown.
fn culprit<'a>(expr: &'a Expr, inputs: &impl RuleInputs) -> &'a Expr {
    let Expr::All(parts) = expr else { return expr };
    let failing = parts.iter().find(|part| part.holds(inputs) == Some(false));
    match failing.or_else(|| parts.iter().find(|part| part.holds(inputs).is_none())) {
        Some(part) => culprit(part, inputs),
        None => expr,
    }
}

/// The name of the first missing input that makes the expression unknown.
fn missing(expr: &Expr, inputs: &impl RuleInputs, formatter: &ExprFormatter<'_>) -> Option<String> {
    match expr {
        Expr::Tag(..) | Expr::EnumText(..) | Expr::EnumIn { .. } | Expr::Context(_) | Expr::Data(_) => {
            (value(expr, inputs, formatter).is_none()).then(|| formatter.name(expr))
        }
        Expr::InListAudience(_) | Expr::Responded(_) => {
            expr.holds(inputs).is_none().then(|| formatter.name(expr))
        }
        Expr::EventTime => inputs.event_time().is_none().then(|| "event.time".into()),
        Expr::All(parts) | Expr::Any(parts) => parts
            .iter()
            .filter(|part| part.holds(inputs).is_none())
            .find_map(|part| missing(part, inputs, formatter)),
        Expr::Compare(_, left, right) | Expr::Arithmetic(_, left, right) => {
            missing(left, inputs, formatter).or_else(|| missing(right, inputs, formatter))
        }
        Expr::Not(inner)
        | Expr::Negate(inner)
        | Expr::Owns(inner)
        | Expr::DaysSince(inner)
        | Expr::In(inner, _) => missing(inner, inputs, formatter),
        Expr::Call(call) => call.arguments.iter().find_map(|argument| missing(argument, inputs, formatter)),
        _ => None,
    }
}

/// Describes the actual value of each operand: `t.age is 16, c.channel is sms`.
fn operands(expr: &Expr, inputs: &impl RuleInputs, formatter: &ExprFormatter<'_>) -> String {
    let mut found: Vec<String> = Vec::new();
    expr.visit(&mut |node| {
        let line = match node {
            _ if formatter.is_private(node) => REDACTED_VALUE.into(),
            Expr::Tag(..) | Expr::EnumText(..) | Expr::EnumIn { .. } | Expr::Context(_) | Expr::Data(_) => {
                match value(node, inputs, formatter) {
                    Some(value) => format!("{} is {value}", formatter.name(node)),
                    None => format!("{} is missing", formatter.name(node)),
                }
            }
            Expr::HasTag(_) | Expr::HasContext(_) | Expr::HasData(_) => match node.holds(inputs) {
                Some(true) if formatter.is_read_elsewhere(node, expr) => return,
                Some(true) => format!("{} is there", formatter.name(node)),
                _ => format!("{} is missing", formatter.name(node)),
            },
            Expr::InListAudience(_) | Expr::Responded(_) => match node.holds(inputs) {
                Some(result) => format!("{} is {result}", formatter.name(node)),
                None => format!("{} is unknown", formatter.name(node)),
            },
            Expr::Owns(product) => match (product.scalar(inputs), node.holds(inputs)) {
                (Some(Scalar::Text(product) | Scalar::Name(product)), Some(true)) => {
                    format!("{product} is owned")
                }
                (Some(Scalar::Text(product) | Scalar::Name(product)), Some(false)) => {
                    format!("{product} is not owned")
                }
                _ => return,
            },
            Expr::DaysSince(_) => match node.scalar(inputs) {
                Some(Scalar::Number(days)) if !formatter.reads_private(node) => {
                    format!("that is {days:.1} days ago")
                }
                _ => return,
            },
            _ => return,
        };
        if !found.contains(&line) {
            found.push(line);
        }
    });
    found.join(", ")
}

fn value(expr: &Expr, inputs: &impl RuleInputs, formatter: &ExprFormatter<'_>) -> Option<String> {
    if let Some(tag) = expr.direct_tag() {
        return Some(match inputs.tag(tag)? {
            TagValue::Enum(value) => formatter.enum_text(tag, *value),
            TagValue::Int(value) => value.to_string(),
            TagValue::Number(value) => value.to_string(),
            TagValue::Bool(value) => value.to_string(),
            TagValue::Text(value) => value.to_string(),
            TagValue::Time(value) => value.to_string(),
        });
    }
    Some(match expr.scalar(inputs)? {
        Scalar::Bool(value) => value.to_string(),
        Scalar::Int(value) => value.to_string(),
        Scalar::Number(value) => value.to_string(),
        Scalar::Text(value) | Scalar::Name(value) => value.to_owned(),
        Scalar::Time(value) => value.to_string(),
    })
}

impl<'a> ExprFormatter<'a> {
    pub(super) fn new(dictionary: &'a Dictionary, private: &'a [TagNumber]) -> Self {
        ExprFormatter { dictionary, private }
    }

    fn is_private(&self, node: &Expr) -> bool {
        node.direct_tag().is_some_and(|tag| self.private.contains(&tag))
    }

    /// If a value is reported, its presence need not be.
    fn is_read_elsewhere(&self, presence_test: &Expr, root: &Expr) -> bool {
        let tag = presence_test.direct_tag();
        tag.is_some() && root.any_node(|node| node != presence_test && node.direct_tag() == tag)
    }

    fn reads_private(&self, expr: &Expr) -> bool {
        expr.any_node(|node| self.is_private(node))
    }

    fn format_redacted(&self, expr: &Expr) -> String {
        if self.reads_private(expr) {
            return REDACTED_CONDITION.into();
        }
        self.format(expr)
    }

    fn name(&self, node: &Expr) -> String {
        match node {
            _ if self.is_private(node) => REDACTED_TAG.into(),
            Expr::Context(path) | Expr::HasContext(path) => format!("c.{path}"),
            Expr::Data(field) | Expr::HasData(field) => format!("data.{field}"),
            Expr::Responded(past) => {
                format!("responded('{}', '{}', {})", past.kind.as_str(), past.offer, past.days)
            }
            _ => match node.direct_tag().and_then(|tag| self.dictionary.id(tag)) {
                Some(id) => match id.strip_prefix(TAG_PREFIX) {
                    Some(list) => format!("in_audience('{list}')"),
                    None => format!("t.{id}"),
                },
                None => "a tag".into(),
            },
        }
    }

    fn enum_text(&self, tag: TagNumber, value: u16) -> String {
        self.dictionary.enum_text(tag, value).map_or_else(|| value.to_string(), |text| text.to_string())
    }

    fn format(&self, expr: &Expr) -> String {
        match expr {
            Expr::Literal(literal) => quoted(literal),
            Expr::Tag(..) | Expr::EnumText(..) | Expr::Context(_) | Expr::Data(_) => self.name(expr),
            Expr::InListAudience(_) | Expr::Responded(_) => self.name(expr),
            Expr::EventTime => "event.time".into(),
            Expr::Now => "now()".into(),
            Expr::HasTag(_) | Expr::HasContext(_) | Expr::HasData(_) => format!("has({})", self.name(expr)),
            Expr::Owns(product) => format!("owns({})", self.format(product)),
            Expr::Call(call)
                if let (Function::Conditional, [condition, chosen, otherwise]) =
                    (&call.function, &call.arguments[..]) =>
            {
                format!("({} ? {} : {})", self.format(condition), self.format(chosen), self.format(otherwise))
            }
            Expr::Call(call) => {
                let arguments = self.format_joined(&call.arguments, ", ");
                match call.function.name() {
                    Some(name) => format!("{name}({arguments})"),
                    None => arguments,
                }
            }
            Expr::DaysSince(since) => format!("days_since({})", self.format(since)),
            Expr::EnumIn { tag, values, negated } => {
                let texts: Vec<String> =
                    values.iter().map(|v| format!("'{}'", self.enum_text(*tag, *v))).collect();
                match (texts.as_slice(), negated) {
                    ([single], false) => format!("{} == {single}", self.name(expr)),
                    ([single], true) => format!("{} != {single}", self.name(expr)),
                    (many, false) => format!("{} in [{}]", self.name(expr), many.join(", ")),
                    (many, true) => format!("!({} in [{}])", self.name(expr), many.join(", ")),
                }
            }
            Expr::In(inner, literals) => {
                let list: Vec<String> = literals.iter().map(quoted).collect();
                format!("{} in [{}]", self.format_operand(inner), list.join(", "))
            }
            Expr::Not(inner) => format!("!{}", self.format_operand(inner)),
            Expr::Negate(inner) => format!("-{}", self.format_operand(inner)),
            Expr::All(parts) => self.format_joined(parts, " && "),
            Expr::Any(parts) => self.format_joined(parts, " || "),
            Expr::Compare(operator, left, right) => {
                format!("{} {} {}", self.format_operand(left), operator.as_str(), self.format_operand(right))
            }
            Expr::Arithmetic(operator, left, right) => {
                format!("{} {} {}", self.format_operand(left), operator.as_str(), self.format_operand(right))
            }
        }
    }

    fn format_joined(&self, parts: &[Expr], operator: &str) -> String {
        let formatted: Vec<String> = parts
            .iter()
            .map(|part| match part {
                Expr::All(_) | Expr::Any(_) => self.format_operand(part),
                _ => self.format(part),
            })
            .collect();
        formatted.join(operator)
    }

    /// Formats an operand, in parentheses if it is compound.
    fn format_operand(&self, expr: &Expr) -> String {
        match expr {
            Expr::All(_)
            | Expr::Any(_)
            | Expr::Compare(..)
            | Expr::Arithmetic(..)
            | Expr::In(..)
            | Expr::EnumIn { .. }
            | Expr::Not(_)
            | Expr::Negate(_) => format!("({})", self.format(expr)),
            _ => self.format(expr),
        }
    }
}

fn quoted(literal: &Literal) -> String {
    match literal {
        Literal::Bool(value) => value.to_string(),
        Literal::Int(value) => value.to_string(),
        Literal::Number(value) => value.to_string(),
        Literal::Text(value) => format!("'{value}'"),
    }
}
