//! Type checking of the calls in [`crate::rules::functions`].

use super::{Checker, ExprType};
use crate::rules::expr::Expr;
use crate::rules::functions::{Function, parse_date, start_of_day};
use crate::rules::parse::{CONDITIONAL, RuleTree};

impl Checker<'_> {
    pub(super) fn function_call(&mut self, name: &str, args: &[RuleTree]) -> Option<(Expr, ExprType)> {
        let zone = self.scope.zone.clone();
        let (function, parameter) = match (name, args) {
            ("date", [RuleTree::Text(text)]) => {
                let Some(start) = parse_date(text).and_then(|date| start_of_day(date, &zone)) else {
                    return self.fail(format!("'{text}' is not a date"), usage(name));
                };
                (Function::Date(start), ExprType::Text)
            }
            ("date", _) => return self.fail("date() takes one date in quotes".into(), usage(name)),
            ("days_to_anniversary", [_]) => (Function::DaysToAnniversary(zone), ExprType::Time),
            ("hour", [_]) => (Function::Hour(zone), ExprType::Time),
            ("weekday", [_]) => (Function::Weekday(zone), ExprType::Time),
            ("add_days", [time, days]) => {
                let arguments = [self.check_as(time, ExprType::Time), self.check_as(days, ExprType::Number)];
                return Some((
                    Function::AddDays.call(arguments.into_iter().collect::<Option<_>>()?),
                    ExprType::Time,
                ));
            }
            (CONDITIONAL, [condition, chosen, otherwise]) => {
                return self.conditional(condition, [chosen, otherwise]);
            }
            ("round", [_]) => (Function::Round, ExprType::Number),
            ("floor", [_]) => (Function::Floor, ExprType::Number),
            ("ceil", [_]) => (Function::Ceil, ExprType::Number),
            ("min", [_, _, ..]) => (Function::Min, ExprType::Number),
            ("max", [_, _, ..]) => (Function::Max, ExprType::Number),
            ("number", [_]) => (Function::Number, ExprType::Text),
            _ => return self.fail(format!("{name}() is given {} values", args.len()), usage(name)),
        };
        let result = if matches!(function, Function::Date(_)) { ExprType::Time } else { ExprType::Number };
        let arguments = Vec::from_iter(args.iter().map(|argument| self.check_as(argument, parameter)));
        Some((function.call(arguments.into_iter().collect::<Option<_>>()?), result))
    }

    fn conditional(&mut self, condition: &RuleTree, branches: [&RuleTree; 2]) -> Option<(Expr, ExprType)> {
        let condition = self.check_as(condition, ExprType::Bool);
        let [chosen, otherwise] = branches.map(|branch| match self.infer(branch)? {
            (_, ExprType::Enum(tag)) => Some((self.enum_text(tag), ExprType::Text)),
            inferred => Some(inferred),
        });
        let (chosen, first) = chosen?;
        let (otherwise, second) = otherwise?;
        if !first.is_assignable_to(second) && !second.is_assignable_to(first) {
            let message =
                format!("`? :` chooses between {} and {}", first.description(), second.description());
            return self.fail(message, "choose between values of one type");
        }
        let result = if first == ExprType::Any { second } else { first };
        Some((Function::Conditional.call(vec![condition?, chosen, otherwise]), result))
    }

    /// Applies [`Function::AlignDate`] to an operand of a comparison with `other`.
    pub(super) fn align_date(&self, operand: Expr, other: &RuleTree) -> Box<Expr> {
        let is_date = matches!(other, RuleTree::Call(name, _) if name == "date");
        if is_date && (matches!(operand, Expr::Tag(..)) || operand.calls(&Function::ParseTime)) {
            return Box::new(Function::AlignDate(self.scope.zone.clone()).call(vec![operand]));
        }
        Box::new(operand)
    }
}

fn usage(name: &str) -> String {
    match name {
        "date" => "write date('2026-01-31')".to_owned(),
        "add_days" => "write add_days(t.<tag>, 30)".to_owned(),
        "min" | "max" => format!("write {name}(t.<tag>, 10), with two or more numbers"),
        "owns" | "days_since" | "now" => "write owns('<offer>'), days_since(t.<tag>) or now()".to_owned(),
        _ => format!("write {name}(t.<tag>)"),
    }
}
