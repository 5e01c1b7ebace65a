//! Any rule as a sentence, also one that the builder can't show.

use super::rows::{AUDIENCE, PRODUCT, RESPONSE, Row, Terms, items};
use crate::formatting::{capitalize, format_decimal, humanize, pluralize};
use crate::{audience, numbers};
use playbook::rules::expr::ANY_OFFER;
use playbook::rules::parse::{RuleTree, parse};
use playbook::{Tag, TagKind};

impl Terms<'_> {
    pub fn sentence(&self, rule: &str) -> String {
        match parse(rule) {
            Ok(tree) => capitalize(&self.condition(&tree)),
            Err(_) if rule.trim().is_empty() => "All customers".to_owned(),
            Err(_) => rule.to_owned(),
        }
    }

    fn condition(&self, tree: &RuleTree) -> String {
        let list = |parts: &[RuleTree], word: &str| {
            let parts = self.split(parts, word == " and ").into_iter().map(|part| match part {
                Ok(row) => self.words(&row),
                Err(group @ (RuleTree::All(_) | RuleTree::Any(_))) => format!("({})", self.condition(group)),
                Err(other) => self.condition(other),
            });
            parts.collect::<Vec<_>>().join(word)
        };
        match (self.row(tree), tree) {
            (Some(row), _) => self.words(&row),
            (_, RuleTree::All(parts)) => list(parts, " and "),
            (_, RuleTree::Any(parts)) => list(parts, " or "),
            (_, RuleTree::Not(inner)) if matches!(**inner, RuleTree::All(_) | RuleTree::Any(_)) => {
                format!("not ({})", self.condition(inner))
            }
            _ => self.expression(tree).unwrap_or_else(|| "a private condition holds".to_owned()),
        }
    }

    /// `None` if it reads a hidden tag.
    fn expression(&self, tree: &RuleTree) -> Option<String> {
        let list = |parts: &[RuleTree]| {
            Some(parts.iter().map(|part| self.expression(part)).collect::<Option<Vec<_>>>()?.join(", "))
        };
        let operand = |part: &RuleTree| match part {
            RuleTree::Arithmetic(..) => Some(format!("({})", self.expression(part)?)),
            _ => self.expression(part),
        };
        Some(match tree {
            RuleTree::Bool(value) => value.to_string(),
            RuleTree::Int(value) => number(*value as f64),
            RuleTree::Number(value) => number(*value),
            RuleTree::Text(text) => format!("“{text}”"),
            RuleTree::Path(path) => self.name(path)?,
            RuleTree::Has(path) => format!("{} is known", self.name(path)?),
            RuleTree::List(parts) => list(parts)?,
            RuleTree::Call(name, parts) => format!("{} {}", humanize(name), list(parts)?).trim().to_owned(),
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
            [_, rest @ ..] if !rest.is_empty() => Some(humanize(&rest.join(" "))),
            _ => Some(path.join(" ")),
        }
    }

    fn words(&self, row: &Row) -> String {
        let (label, value) = (self.label(row).unwrap_or_default(), row.value());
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
            (_, Some(tag)) => tag_words(tag, row, label),
            _ => String::new(),
        }
    }
}

fn tag_words(tag: &Tag, row: &Row, label: &str) -> String {
    let (name, value) = (&tag.text, row.value());
    let show = |text: &str| match (tag.kind, numbers::parse(text)) {
        (TagKind::Enum, _) => humanize(text),
        (TagKind::Int | TagKind::Number, Ok(read)) if tag.money && (read * 100.0).round() / 100.0 == read => {
            format_decimal(read, 2)
        }
        (TagKind::Int | TagKind::Number, Ok(read)) => number(read),
        _ => format!("“{text}”"),
    };
    let moment = |text: &str| match text.strip_prefix('-') {
        Some(ahead) => format!("{} ahead", days(ahead)),
        None => format!("{} ago", days(text)),
    };
    match (tag.kind, row.operator.trim_start_matches('!')) {
        (TagKind::Bool, "has") => format!("“{name}” {label}"),
        (TagKind::Bool, _) if value == "true" => name.to_string(),
        (TagKind::Bool, _) => format!("“{name}” does not apply"),
        (_, "has") => format!("{name} {label}"),
        (TagKind::Time, "last" | "next") => format!("{name} {label} {}", days(value)),
        (TagKind::Time, "between") => format!("{name} {label} {} and {}", moment(value), moment(&row.limit)),
        // A negative number of days since is a time ahead, which turns the comparison around.
        (TagKind::Time, sign) if value.starts_with('-') => {
            let label = match sign {
                "<" => "is more than",
                "<=" => "is at least",
                ">" => "is past or less than",
                _ => "is past or at most",
            };
            format!("{name} {label} {}", moment(value))
        }
        (TagKind::Time, _) => format!("{name} {label} {}", moment(value)),
        (_, "between") => format!("{name} {label} {} and {}", show(value), show(&row.limit)),
        (_, "in") => {
            format!("{name} {label} {}", items(tag, row).into_iter().map(show).collect::<Vec<_>>().join(", "))
        }
        _ => format!("{name} {label} {}", show(value)),
    }
}

fn days(text: &str) -> String {
    text.parse().map_or_else(|_| format!("{text} days"), |count| pluralize(count, "day"))
}

/// With all its decimals: a rounded threshold would misstate the rule.
fn number(value: f64) -> String {
    format_decimal(value, value.to_string().split_once('.').map_or(0, |(_, fraction)| fraction.len()))
}
