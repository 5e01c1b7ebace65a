//! Differential tests against the `cel` crate's parser. No other file uses that parser.

use super::{RuleTree, SYNTAX_HINT, parse, rule_error};
use crate::rules::RuleError;
use crate::rules::expr::{Comparison, Operation};
use cel::common::ast::{Expr as CelExpr, IdedExpr, LiteralValue, operators};
use proptest::prelude::*;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Parses with the `cel` crate and converts the result to a rule tree. `None` if the text is invalid or outside the supported subset.
fn parse_with_cel(text: &str) -> Option<RuleTree> {
    let parsed = catch_unwind(AssertUnwindSafe(|| cel::parser::Parser::new().parse(text)));
    convert_expr(parsed.ok()?.ok()?).ok()
}

fn check(text: &str) {
    assert_eq!(parse(text).ok(), parse_with_cel(text), "{text}");
}

#[test]
fn operators_bind_as_in_cel() {
    for text in [
        "c.a || c.b && c.c",
        "(c.a || c.b) && !c.c",
        "1 + 2 * 3 - 4 / 5",
        "1 - 2 - 3 < 4 + 5",
        "c.a < 1 == true",
        "!c.a == c.b",
        "!!c.a",
        "!!!(c.a)",
        "--c.a",
        "---c.a",
        "-(1 + c.a)",
        "-18",
        "- 18",
        "--18",
        "---18",
        "!-18",
        "-!c.a",
        "!-c.a",
        "1 - -1",
        "1 -1",
        "-9223372036854775808",
        "9223372036854775807",
        "9223372036854775808",
        "0x1F",
        "1.5e3 + .5 - 1e-2",
        "1e999",
        "c.a in [1, 2] && 'x' in ['x']",
        "t.a in ['a', 'b',]",
        "[]",
        "owns('x',)",
        "now(1, [2, 3])",
        "has(t.a) || has(c.a.b)",
        "has(t)",
        "has(t.a, t.b)",
        "owns('x') && days_since(t.a) > 3 && now() > t.b",
        r#"c.a == 'it\'s' || c.a == "\"\\\n\u00e9""#,
        "c.a // a comment\n && c.b",
        "c.a ? c.b : c.c",
        "c.a || c.b ? 1 + 2 : c.c ? .5 : -4",
        "c.a ? c.b ? 1 : 2 : 3",
        "owns(c.a ? 'x' : 'y') && (c.a ? c.b : c.c)",
        "c.a[0]",
        "1u",
        "1a",
        "c.a c.b",
        "c.",
        "(c.a",
        "c.a)",
        "true.a",
        "c.a && ",
        "a.true",
    ] {
        check(text);
    }
}

fn expression() -> impl Strategy<Value = String> {
    let leaf = prop::sample::select(
        &[
            "t.a",
            "c.b.d",
            "data.x",
            "1",
            "2.5",
            "'x'",
            "true",
            "false",
            "has(t.a)",
            "owns('x')",
            "now()",
            "-3",
        ][..],
    )
    .prop_map(str::to_owned);
    leaf.prop_recursive(5, 40, 3, |inner| {
        let operator = prop::sample::select(
            &["&&", "||", "==", "!=", "<", "<=", ">", ">=", "+", "-", "*", "/", " in "][..],
        );
        prop_oneof![
            (inner.clone(), operator, inner.clone())
                .prop_map(|(left, operator, right)| format!("{left} {operator} {right}")),
            inner.clone().prop_map(|operand| format!("({operand})")),
            inner.clone().prop_map(|operand| format!("!{operand}")),
            inner.clone().prop_map(|operand| format!("-{operand}")),
            prop::collection::vec(inner, 0..4).prop_map(|elements| format!("[{}]", elements.join(", "))),
        ]
    })
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2_000))]

    #[test]
    fn expressions_parse_as_in_cel(text in expression()) {
        prop_assert_eq!(parse(&text).ok(), parse_with_cel(&text), "{}", text);
    }

    #[test]
    fn arbitrary_tokens_parse_as_in_cel_or_are_rejected(
        tokens in prop::collection::vec(
            prop::sample::select(&["t.a", "1", "2.5", "'x'", "(", ")", "[", "]", ",", "&&", "||", "!", "-", "+", "==",
                "in", "<", "has(t.a)", " "][..]), 1..9)
    ) {
        let text = tokens.join(" ");
        // The `cel` crate parses `[,]` as an empty list.
        prop_assume!(!text.split_whitespace().collect::<String>().contains("[,"));
        prop_assert_eq!(parse(&text).ok(), parse_with_cel(&text), "{}", text);
    }
}

fn convert_expr(expr: IdedExpr) -> Result<RuleTree, RuleError> {
    match expr.expr {
        CelExpr::Literal(value) => convert_literal(&value),
        CelExpr::Ident(name) => Ok(RuleTree::Path(vec![name])),
        CelExpr::Select(select) => {
            let mut path = convert_path(*select.operand)?;
            path.push(select.field);
            Ok(if select.test { RuleTree::Has(path) } else { RuleTree::Path(path) })
        }
        CelExpr::List(list) => Ok(RuleTree::List(convert_exprs(list.elements)?)),
        CelExpr::Call(call) if call.target.is_none() => {
            convert_call(&call.func_name, convert_exprs(call.args)?)
        }
        CelExpr::Call(call) => Err(rule_error(
            format!("`.{}(..)` is not part of the rule language", call.func_name),
            SYNTAX_HINT,
        )),
        _ => Err(rule_error("the rule uses a CEL feature that playbooks do not support".into(), SYNTAX_HINT)),
    }
}

fn convert_exprs(exprs: Vec<IdedExpr>) -> Result<Vec<RuleTree>, RuleError> {
    exprs.into_iter().map(convert_expr).collect()
}

fn convert_path(expr: IdedExpr) -> Result<Vec<String>, RuleError> {
    match convert_expr(expr)? {
        RuleTree::Path(path) => Ok(path),
        _ => Err(rule_error(
            "a `.` follows something without fields".into(),
            "write t.<tag>, c.<path> or data.<field>",
        )),
    }
}

fn convert_literal(value: &LiteralValue) -> Result<RuleTree, RuleError> {
    match value {
        LiteralValue::Boolean(value) => Ok(RuleTree::Bool(*value.inner())),
        LiteralValue::Int(value) => Ok(RuleTree::Int(*value.inner())),
        LiteralValue::Double(value) if value.inner().is_finite() => Ok(RuleTree::Number(*value.inner())),
        LiteralValue::String(value) => Ok(RuleTree::Text(value.inner().to_owned())),
        LiteralValue::Null => Err(rule_error("null is not a value here".into(), "use has(..) instead")),
        _ => Err(rule_error("a literal is not a number, a string or a boolean".into(), "use one of these")),
    }
}

/// Converts an operator or function call, given its name in the `cel` parser.
fn convert_call(name: &str, mut args: Vec<RuleTree>) -> Result<RuleTree, RuleError> {
    let compare = |comparison, args| {
        binary_operands(args).map(|(left, right)| RuleTree::Compare(comparison, left, right))
    };
    let arithmetic = |operation, args| {
        binary_operands(args).map(|(left, right)| RuleTree::Arithmetic(operation, left, right))
    };
    match name {
        operators::EQUALS => compare(Comparison::Equal, args),
        operators::NOT_EQUALS => compare(Comparison::NotEqual, args),
        operators::LESS => compare(Comparison::Less, args),
        operators::LESS_EQUALS => compare(Comparison::LessOrEqual, args),
        operators::GREATER => compare(Comparison::Greater, args),
        operators::GREATER_EQUALS => compare(Comparison::GreaterOrEqual, args),
        operators::ADD => arithmetic(Operation::Add, args),
        operators::SUBSTRACT => arithmetic(Operation::Subtract, args),
        operators::MULTIPLY => arithmetic(Operation::Multiply, args),
        operators::DIVIDE => arithmetic(Operation::Divide, args),
        operators::IN => binary_operands(args).map(|(left, right)| RuleTree::In(left, right)),
        operators::LOGICAL_NOT if args.len() == 1 => Ok(RuleTree::Not(Box::new(args.remove(0)))),
        operators::NEGATE if args.len() == 1 => Ok(RuleTree::Negate(Box::new(args.remove(0)))),
        operators::LOGICAL_AND => Ok(RuleTree::All(flatten_operands(args, |operand| match operand {
            RuleTree::All(operands) => Ok(operands),
            other => Err(other),
        }))),
        operators::LOGICAL_OR => Ok(RuleTree::Any(flatten_operands(args, |operand| match operand {
            RuleTree::Any(operands) => Ok(operands),
            other => Err(other),
        }))),
        operators::CONDITIONAL | "owns" | "days_since" | "now" | "has" => {
            Ok(RuleTree::Call(name.to_owned(), args))
        }
        operators::INDEX => {
            Err(rule_error("`x[..]` is not part of the rule language".into(), "name the field: c.a.b"))
        }
        _ if name.starts_with(|first: char| first.is_ascii_alphabetic()) => Err(rule_error(
            format!("there is no function {name}()"),
            "the functions are has, owns, days_since and now",
        )),
        _ => Err(rule_error(format!("the operator {} is not known", name.replace('_', "")), SYNTAX_HINT)),
    }
}

fn binary_operands(args: Vec<RuleTree>) -> Result<(Box<RuleTree>, Box<RuleTree>), RuleError> {
    match <[RuleTree; 2]>::try_from(args) {
        Ok([left, right]) => Ok((Box::new(left), Box::new(right))),
        Err(_) => Err(rule_error("an operand is missing".into(), "write both sides")),
    }
}

/// Flattens nested uses of one operator, so that `(a && b) && c` has three operands.
fn flatten_operands(
    args: Vec<RuleTree>,
    into_operands: impl Fn(RuleTree) -> Result<Vec<RuleTree>, RuleTree>,
) -> Vec<RuleTree> {
    args.into_iter().flat_map(|operand| into_operands(operand).unwrap_or_else(|other| vec![other])).collect()
}
