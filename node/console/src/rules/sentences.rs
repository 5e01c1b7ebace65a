//! Renders any rule as an English sentence, even one that the builder can't show.

use super::rows::{AUDIENCE, PRODUCT, RESPONSE, Row, RuleVocabulary, items};
use crate::formatting::{capitalize, format_decimal, humanize, pluralize};
use crate::{audience, numbers};
use playbook::rules::expr::ANY_OFFER;
use playbook::rules::parse::{RuleTree, parse};
use playbook::{Tag, TagKind};

impl RuleVocabulary<'_> {
    pub fn sentence(&self, rule: &str) -> String {
        match parse(rule) {
            Ok(tree) => capitalize(&self.condition(&tree)),
            Err(_) if rule.trim().is_empty() => "All customers".to_owned(),
            Err(_) => rule.to_owned(),
        }
    }

    fn condition(&self, tree: &RuleTree) -> String {
        let list = |children: &[RuleTree], separator: &str| {
            let mut children = self.operands_to_rows(children, separator == " and ");
            if separator == " and " {
                remove_implied_guards(&mut children);
            }
            let children = children.into_iter().map(|child| match child {
                Ok(row) => self.describe_row(&row),
                Err(group @ (RuleTree::All(_) | RuleTree::Any(_))) => {
                    format!("({})", self.condition(group))
                }
                Err(other) => self.condition(other),
            });
            children.collect::<Vec<_>>().join(separator)
        };
        match (self.row(tree), tree) {
            (Some(row), _) => self.describe_row(&row),
            (_, RuleTree::All(children)) => list(children, " and "),
            (_, RuleTree::Any(children)) => list(children, " or "),
            (_, RuleTree::Not(inner)) if matches!(**inner, RuleTree::All(_) | RuleTree::Any(_)) => {
                self.opposite_or_unknown(inner).unwrap_or_else(|| format!("not ({})", self.condition(inner)))
            }
            _ => self.expression(tree).unwrap_or_else(|| "a private condition holds".to_owned()),
        }
    }

    /// Describes the negation of `has(t.x) && COMPARISON`, which discovered rules are made of. `None` for any other `tree`.
    fn opposite_or_unknown(&self, tree: &RuleTree) -> Option<String> {
        let RuleTree::All(pair) = tree else { return None };
        let [guard, comparison] = &pair[..] else { return None };
        let guard = self.row(guard).filter(|guard| guard.operator == "has")?;
        let mut row = self.row(comparison).filter(|row| row.subject == guard.subject)?;

        match (self.tag(&row.subject)?.kind, row.operator.as_str()) {
            (TagKind::Time, _) => return None,
            (TagKind::Bool, "==") => row.values = vec![(row.value() != "true").to_string()],
            (_, "==") => row.operator = "!=".to_owned(),
            (_, ">=") => row.operator = "<".to_owned(),
            _ => return None,
        }
        Some(format!("{} (or unknown)", self.describe_row(&row)))
    }

    /// `None` if it reads a hidden tag.
    fn expression(&self, tree: &RuleTree) -> Option<String> {
        let list = |children: &[RuleTree]| {
            Some(children.iter().map(|child| self.expression(child)).collect::<Option<Vec<_>>>()?.join(", "))
        };
        let operand = |child: &RuleTree| match child {
            RuleTree::Arithmetic(..) => Some(format!("({})", self.expression(child)?)),
            _ => self.expression(child),
        };
        Some(match tree {
            RuleTree::Bool(value) => value.to_string(),
            RuleTree::Int(value) => number(*value as f64),
            RuleTree::Number(value) => number(*value),
            RuleTree::Text(text) => format!("“{text}”"),
            RuleTree::Path(path) => self.name(path)?,
            RuleTree::Has(path) => format!("{} is known", self.name(path)?),
            RuleTree::List(children) => list(children)?,
            RuleTree::Call(name, children) => match (name.as_str(), &children[..]) {
                ("date", [RuleTree::Text(date)]) => date.clone(),
                ("days_to_anniversary", [date]) => format!("days to the anniversary of {}", operand(date)?),
                ("round", [value]) => format!("{} rounded", operand(value)?),
                ("floor", [value]) => format!("{} rounded down", operand(value)?),
                ("ceil", [value]) => format!("{} rounded up", operand(value)?),
                ("number", [text]) => format!("{} as a number", operand(text)?),
                (playbook::rules::parse::CONDITIONAL, [condition, chosen, otherwise]) => {
                    let condition = self.expression(condition)?;
                    format!("({} if {condition}, otherwise {})", operand(chosen)?, operand(otherwise)?)
                }
                ("hour" | "weekday", [time]) => format!("the {name} of {}", operand(time)?),
                ("add_days", [time, days]) => format!("{} days after {}", operand(days)?, operand(time)?),
                ("min", _) => format!("the lowest of ({})", list(children)?),
                ("max", _) => format!("the highest of ({})", list(children)?),
                _ => format!("{} {}", humanize(name), list(children)?).trim().to_owned(),
            },
            RuleTree::Negate(inner) => format!("−{}", operand(inner)?),
            RuleTree::Not(inner) => format!("not ({})", self.expression(inner)?),
            RuleTree::In(left, right) => format!("{} is one of {}", operand(left)?, operand(right)?),
            RuleTree::Arithmetic(operation, left, right) => {
                format!("{} {} {}", operand(left)?, operation.as_str().replace('*', "×"), operand(right)?)
            }
            RuleTree::Compare(comparison, left, right) => {
                let label =
                    self.label(&Row { operator: comparison.as_str().to_owned(), ..Row::default() })?;
                format!("{} {label} {}", self.expression(left)?, self.expression(right)?)
            }
            RuleTree::All(_) | RuleTree::Any(_) => format!("({})", self.condition(tree)),
        })
    }

    fn name(&self, path: &[String]) -> Option<String> {
        match path {
            [root, id] if root == "t" && self.playbook.tag(id).is_some() => {
                self.tag(&path.join(".")).map(|tag| tag.text.to_string())
            }
            [root, rest @ ..] if root == "data" && !rest.is_empty() => {
                Some(format!("the event's {}", humanize(&rest.join(" "))))
            }
            [_, rest @ ..] if !rest.is_empty() => Some(humanize(&rest.join(" "))),
            _ => Some(path.join(" ")),
        }
    }

    fn describe_row(&self, row: &Row) -> String {
        let label = self.label(row).unwrap_or_default();
        let value = row.value();
        let offer = || match self.playbook.offer(value) {
            _ if value == ANY_OFFER => "any offer".to_owned(),
            Some(offer) => format!("“{}”", offer.title),
            None => format!("“{value}”"),
        };
        match (row.subject.as_str(), self.tag(&row.subject)) {
            (AUDIENCE, _) => {
                format!("{label} in the audience “{}”", audience::title_in(self.playbook, value))
            }
            (PRODUCT, _) => {
                format!("{} {}", if row.operator == "==" { "owns" } else { "does not own" }, offer())
            }
            (RESPONSE, _) => format!("{label} {} in the last {}", offer(), days(&row.limit)),
            (_, Some(tag)) => describe_tag_row(tag, row, label),
            _ => String::new(),
        }
    }
}

/// "Age is known and age is at least 18" says no more than its second half.
fn remove_implied_guards(conjunction: &mut Vec<Result<Row, &RuleTree>>) {
    conjunction.dedup_by(|next, previous| match (next, previous) {
        (Ok(next), Ok(guard))
            if guard.operator == "has"
                && guard.subject == next.subject
                && !next.operator.starts_with('!') =>
        {
            std::mem::swap(next, guard);
            true
        }
        _ => false,
    });
}

fn describe_tag_row(tag: &Tag, row: &Row, label: &str) -> String {
    let name = &tag.text;
    let value = row.value();
    let format_value = |text: &str| match (tag.kind, numbers::parse(text)) {
        (TagKind::Enum, _) => humanize(text),
        (TagKind::Int | TagKind::Number, Ok(parsed))
            if tag.money && (parsed * 100.0).round() / 100.0 == parsed =>
        {
            format_decimal(parsed, 2)
        }
        (TagKind::Int | TagKind::Number, Ok(parsed)) => number(parsed),
        _ => format!("“{text}”"),
    };
    let relative_time = |text: &str| match text.strip_prefix('-') {
        Some(ahead) => format!("{} ahead", days(ahead)),
        None => format!("{} ago", days(text)),
    };
    match (tag.kind, row.operator.trim_start_matches('!')) {
        _ if row.function() == "days_to_anniversary" && value == "0" => {
            format!("{name} has its anniversary today")
        }
        _ if row.function() == "days_to_anniversary" => format!("{name} {label} {}", days(value)),
        _ if !row.function().is_empty() => format!("{name} {label} {value}"),
        (TagKind::Bool, "has") => format!("“{name}” {label}"),
        (TagKind::Bool, _) if value == "true" => name.to_string(),
        (TagKind::Bool, _) => format!("“{name}” does not apply"),
        (_, "has") => format!("{name} {label}"),
        (TagKind::Time, "last" | "next") => format!("{name} {label} {}", days(value)),
        (TagKind::Time, "between") => {
            format!("{name} {label} {} and {}", relative_time(value), relative_time(&row.limit))
        }
        // A negative number of days since is a time ahead, which turns the comparison around.
        (TagKind::Time, operator) if value.starts_with('-') => {
            let label = match operator {
                "<" => "is more than",
                "<=" => "is at least",
                ">" => "is past or less than",
                _ => "is past or at most",
            };
            format!("{name} {label} {}", relative_time(value))
        }
        (TagKind::Time, _) => format!("{name} {label} {}", relative_time(value)),
        (_, "between") => format!("{name} {label} {} and {}", format_value(value), format_value(&row.limit)),
        (_, "in") => {
            format!(
                "{name} {label} {}",
                items(tag, row).into_iter().map(format_value).collect::<Vec<_>>().join(", ")
            )
        }
        _ => format!("{name} {label} {}", format_value(value)),
    }
}

fn days(text: &str) -> String {
    text.parse().map_or_else(|_| format!("{text} days"), |count| pluralize(count, "day"))
}

/// Formats a number with all its decimals, because a rounded threshold would misstate the rule.
fn number(value: f64) -> String {
    format_decimal(value, value.to_string().split_once('.').map_or(0, |(_, fraction)| fraction.len()))
}
