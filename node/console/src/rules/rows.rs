//! The rows of the rule builder, and their translation to and from the rule language.

use super::event_fields::{self, EventFields};
use crate::form::Form;
use crate::formatting::capitalize;
use crate::numbers::{self, to_input_value};
use crate::page_context::PageContext;
use node_web::masks::TagMask;
use playbook::rules::Scope;
use playbook::rules::expr::ANY_OFFER;
use playbook::rules::functions::parse_date;
use playbook::rules::parse::{RuleTree, parse};
use playbook::{Playbook, Tag, TagKind};
use std::collections::BTreeMap;

/// More rows would hardly fit the 4,096 bytes of a rule.
pub const ROWS_MAX: usize = 80;
pub const GROUP: &str = "group";
pub const AUDIENCE: &str = "in_audience";
pub const PRODUCT: &str = "owns";
pub const RESPONSE: &str = "responded";

/// Operators by key and label. Each list begins with its default. A key with a space is a function and a comparison.
pub type Operators = &'static [(&'static str, &'static str)];

const NUMBER_OPERATORS: Operators = &[
    ("==", "is"),
    ("!=", "is not"),
    ("in", "is one of"),
    ("!in", "is none of"),
    ("has", "is known"),
    ("!has", "is unknown"),
    ("<", "is less than"),
    ("<=", "is at most"),
    (">", "is more than"),
    (">=", "is at least"),
    ("between", "is between"),
];
const TIME_OPERATORS: Operators = &[
    ("last", "is within the last"),
    ("next", "is within the next"),
    ("<", "is less than"),
    ("<=", "is at most"),
    (">", "is more than"),
    (">=", "is at least"),
    ("between", "is between"),
    ("date <", "is before"),
    ("date >=", "is on or after"),
    ("days_to_anniversary ==", "has its anniversary in"),
    ("days_to_anniversary <=", "has its anniversary within"),
    ("has", "is known"),
    ("!has", "is unknown"),
];
const TEXT_OPERATORS: Operators = &[
    ("==", "is"),
    ("!=", "is not"),
    ("in", "is one of"),
    ("!in", "is none of"),
    ("has", "is known"),
    ("!has", "is unknown"),
    ("number <=", "is a number of at most"),
    ("number >=", "is a number of at least"),
];
const RESPONSE_OPERATORS: Operators = &[
    ("accepted", "accepted"),
    ("!accepted", "did not accept"),
    ("rejected", "declined"),
    ("!rejected", "did not decline"),
    ("clicked", "clicked"),
    ("!clicked", "did not click"),
    ("ignored", "ignored"),
    ("!ignored", "did not ignore"),
];

/// The attributes, audiences and offers that the current user's rules may refer to.
pub struct RuleVocabulary<'a> {
    pub playbook: &'a Playbook,
    pub mask: TagMask,
    /// A partner may refer only to attributes, not to audiences, products or responses.
    pub is_partner: bool,
    /// The event on which the rule is checked.
    pub event: Option<EventFields<'a>>,
}

/// A condition, or the head of a group whose members follow one level deeper.
#[derive(Clone, Debug, Default)]
pub struct Row {
    pub depth: usize,
    /// `t.ID`, `data.ID`, one of the constants above, or empty.
    pub subject: String,
    /// A key of [`RuleVocabulary::operators`].
    pub operator: String,
    pub values: Vec<String>,
    /// The end of a range, or the days in which a response counts.
    pub limit: String,
}

/// A whole rule. The first row is its outermost group.
pub struct Rows(pub Vec<Row>);

/// Error messages by row index.
pub type RowErrors = BTreeMap<usize, String>;

impl Row {
    fn new(subject: &str, operator: &str, values: Vec<String>) -> Row {
        Row { subject: subject.to_owned(), operator: operator.to_owned(), values, ..Row::default() }
    }

    /// The function of the operator, or empty.
    pub fn function(&self) -> &str {
        self.operator.split_once(' ').map_or("", |(function, _)| function)
    }

    pub fn value(&self) -> &str {
        self.values.first().map_or("", String::as_str)
    }
}

impl Rows {
    /// `None` if the builder can't show the rule.
    pub fn parse(vocabulary: &RuleVocabulary<'_>, rule: &str) -> Option<Rows> {
        if rule.is_empty() {
            return Some(Rows(vec![Row::new(GROUP, "all", Vec::new()), Row { depth: 1, ..Row::default() }]));
        }
        let mut rows = Rows(Vec::new());
        rows.push_group(vocabulary, &parse(rule).ok()?, 0)?;
        (rows.0.len() <= ROWS_MAX && rows.to_code(vocabulary).is_ok()).then_some(rows)
    }

    fn push_group(&mut self, vocabulary: &RuleVocabulary<'_>, tree: &RuleTree, depth: usize) -> Option<()> {
        let (is_negated, tree) = match tree {
            RuleTree::Not(inner) if vocabulary.row(tree).is_none() => (true, &**inner),
            _ => (false, tree),
        };
        let (operator, operands) = match tree {
            RuleTree::All(operands) => (if is_negated { "!all" } else { "all" }, &operands[..]),
            RuleTree::Any(operands) => (if is_negated { "!any" } else { "any" }, &operands[..]),
            _ => {
                vocabulary.row(tree)?;
                (if is_negated { "!any" } else { "all" }, std::slice::from_ref(tree))
            }
        };
        self.0.push(Row { depth, ..Row::new(GROUP, operator, Vec::new()) });
        for operand in vocabulary.operands_to_rows(operands, operator.ends_with("all")) {
            match operand {
                Ok(row) => self.0.push(Row { depth: depth + 1, ..row }),
                Err(tree) => self.push_group(vocabulary, tree, depth + 1)?,
            }
        }
        Some(())
    }

    /// The rows of a form, after `action`: `add:N`, `group:N` or `remove:N`.
    pub fn from_form(vocabulary: &RuleVocabulary<'_>, name: &str, form: &Form, action: &str) -> Rows {
        let mut rows: Vec<Row> = Vec::new();
        for index in 0..ROWS_MAX {
            let key = |suffix: &str| format!("{name}.{index}.{suffix}");
            let depth = match (rows.last(), form.text(&key("depth")).parse::<usize>()) {
                (None, _) => 0,
                (Some(last), Ok(depth)) => depth.clamp(1, last.depth + usize::from(last.subject == GROUP)),
                (Some(_), Err(_)) => break,
            };
            let subject = if index == 0 { GROUP } else { form.text(&key("subject")) };
            let operator = Some(form.text(&key("operator"))).filter(|operator| !operator.is_empty());
            let operator = operator.unwrap_or(vocabulary.operators(subject)[0].0);
            let values = form.all(&key("value")).into_iter().map(|value| value.trim().to_owned());
            let values = values.filter(|value| !value.is_empty()).collect();
            let mut row = Row {
                depth,
                limit: form.text(&key("limit")).to_owned(),
                ..Row::new(subject, operator, values)
            };
            if subject == RESPONSE && row.limit.is_empty() {
                row.limit = "30".to_owned();
            }
            rows.push(row);
        }
        let mut rows = Rows(rows);
        if let Some((verb, Ok(index))) = action.split_once(':').map(|(verb, index)| (verb, index.parse())) {
            rows.apply(verb, index);
        }
        rows
    }

    fn apply(&mut self, verb: &str, index: usize) {
        let Some(row) = self.0.get(index) else { return };
        let end = self.end(index);
        let depth = row.depth + 1;
        let can_grow = row.subject == GROUP && self.0.len() + 2 <= ROWS_MAX;
        let operator = if row.operator == "all" { "any" } else { "all" };
        let empty = |depth| Row { depth, ..Row::default() };
        match verb {
            "remove" if index > 0 => drop(self.0.drain(index..end)),
            "add" if can_grow => self.0.insert(end, empty(depth)),
            "group" if can_grow => {
                self.0.insert(end, empty(depth + 1));
                self.0.insert(end, Row { depth, ..Row::new(GROUP, operator, Vec::new()) });
            }
            _ => {}
        }
    }

    /// The index after a row and its members.
    fn end(&self, index: usize) -> usize {
        (index + 1..self.0.len())
            .find(|next| self.0[*next].depth <= self.0[index].depth)
            .unwrap_or(self.0.len())
    }

    /// The indexes of a group's direct members.
    pub fn members(&self, group: usize) -> impl Iterator<Item = usize> {
        (group + 1..self.end(group)).filter(move |index| self.0[*index].depth == self.0[group].depth + 1)
    }

    /// Translates the rows to the rule language, skipping empty rows and groups.
    pub fn to_code(&self, vocabulary: &RuleVocabulary<'_>) -> Result<String, RowErrors> {
        let mut errors = RowErrors::new();
        let code = self.row_code(vocabulary, 0, &mut errors);
        if errors.is_empty() { Ok(code) } else { Err(errors) }
    }

    fn row_code(&self, vocabulary: &RuleVocabulary<'_>, index: usize, errors: &mut RowErrors) -> String {
        let row = &self.0[index];
        if row.subject != GROUP {
            return vocabulary.code(row).unwrap_or_else(|error| {
                errors.insert(index, error);
                String::new()
            });
        }
        let parts = self.members(index).map(|member| self.row_code(vocabulary, member, errors));
        let parts: Vec<String> = parts.filter(|part| !part.is_empty()).collect();
        let joined = parts.join(if row.operator.ends_with("any") { " || " } else { " && " });
        match parts.len() {
            1.. if row.operator.starts_with('!') => format!("!({joined})"),
            2.. if index > 0 => format!("({joined})"),
            _ => joined,
        }
    }
}

impl<'a> RuleVocabulary<'a> {
    /// `None` until a playbook is active.
    pub fn from_context(context: &'a PageContext) -> Option<RuleVocabulary<'a>> {
        Some(RuleVocabulary {
            playbook: context.formatter.playbook()?,
            mask: TagMask::from_request(&context.request, &context.core),
            is_partner: context.caller.partner().is_some(),
            event: None,
        })
    }

    /// Adds the fields of an event, if it is declared.
    pub fn with_event(self, kind: &str) -> Self {
        let event = self.playbook.events.get(kind).filter(|_| !self.is_partner).map(EventFields::new);
        RuleVocabulary { event, ..self }
    }

    /// The scope in which rules are compiled. Compile errors suggest names, so a partner's scope has only the tags that it may see.
    pub fn scope(&self) -> Scope<'a> {
        let visible = self.playbook.tags.values().filter(|tag| !self.mask.hides(tag));
        if self.is_partner {
            Scope::from_tags(&self.playbook.dictionary, visible)
        } else if let Some(event) = &self.event {
            self.playbook.scope().with_data(event.declared)
        } else {
            self.playbook.scope()
        }
    }

    /// The tag that `t.ID` refers to, unless it is hidden from the user, or the event's field `data.ID`.
    pub fn tag(&self, subject: &str) -> Option<&Tag> {
        if let Some(id) = subject.strip_prefix(event_fields::PREFIX) {
            return self.event.as_ref()?.tags.iter().find(|tag| *tag.id == *id);
        }
        self.playbook.tag(subject.strip_prefix("t.")?).filter(|tag| !self.mask.hides(tag))
    }

    pub fn operators(&self, subject: &str) -> Operators {
        match (subject, self.tag(subject).map(|tag| tag.kind)) {
            (GROUP, _) => &[("all", "all"), ("any", "any"), ("!any", "none"), ("!all", "not all")],
            (AUDIENCE, _) => &NUMBER_OPERATORS[..2],
            (PRODUCT, _) => &[("==", "owned"), ("!=", "not owned")],
            (RESPONSE, _) => RESPONSE_OPERATORS,
            (_, Some(TagKind::Bool)) => &[("==", "is"), ("has", "is known"), ("!has", "is unknown")],
            (_, Some(TagKind::Enum)) => &NUMBER_OPERATORS[..6],
            (_, Some(TagKind::Text)) => TEXT_OPERATORS,
            (_, Some(TagKind::Time)) => TIME_OPERATORS,
            _ => NUMBER_OPERATORS,
        }
    }

    /// Converts a group's operands to rows; one that is not a single condition is returned as `Err`. In a conjunction, two bounds become
    /// one range.
    pub fn operands_to_rows<'t>(
        &self,
        operands: &'t [RuleTree],
        is_conjunction: bool,
    ) -> Vec<Result<Row, &'t RuleTree>> {
        let mut rows = Vec::new();
        let mut rest = operands;
        while let Some(operand) = rest.first() {
            let range = rest.get(..2).filter(|_| is_conjunction).and_then(|pair| self.range(pair));
            rest = &rest[if range.is_some() { 2 } else { 1 }..];
            rows.push(range.or_else(|| self.row(operand)).ok_or(operand));
        }
        rows
    }

    fn range(&self, pair: &[RuleTree]) -> Option<Row> {
        let [from @ RuleTree::Compare(..), to @ RuleTree::Compare(..)] = pair else { return None };
        let from = self.row(from)?;
        let to = self.row(to)?;
        if from.subject != to.subject || from.operator != ">=" || to.operator != "<=" {
            return None;
        }
        let is_time = self.tag(&from.subject)?.kind == TagKind::Time;
        Some(match (from.value(), from.value().strip_prefix('-'), to.value()) {
            ("0", _, days) if is_time => Row::new(&from.subject, "last", vec![days.to_owned()]),
            (_, Some(days), "0") if is_time => Row::new(&from.subject, "next", vec![days.to_owned()]),
            (.., end) => {
                Row { limit: end.to_owned(), ..Row::new(&from.subject, "between", from.values.clone()) }
            }
        })
    }

    /// A single condition as a row.
    pub fn row(&self, tree: &RuleTree) -> Option<Row> {
        let tag_row = |path: &[String], operator: &str, values| Row::new(&path.join("."), operator, values);
        let kind = |path: &[String]| self.tag(&path.join(".")).map(|tag| tag.kind);
        let row = match tree {
            RuleTree::All(pair) => self.range(pair)?,
            RuleTree::Has(path) => tag_row(path, "has", Vec::new()),
            RuleTree::Path(path) => tag_row(path, "==", vec!["true".to_owned()]),
            RuleTree::Not(inner) => {
                let mut row = self.row(inner)?;
                match (row.operator.as_str(), &**inner) {
                    (_, RuleTree::Path(_)) => row.values = vec!["false".to_owned()],
                    ("==", RuleTree::Call(..)) => row.operator = "!=".to_owned(),
                    _ => row.operator.insert(0, '!'),
                }
                row
            }
            RuleTree::Call(name, arguments) if !self.is_partner => match (name.as_str(), &arguments[..]) {
                (AUDIENCE | PRODUCT, [RuleTree::Text(id)]) => Row::new(name, "==", vec![id.clone()]),
                (RESPONSE, [RuleTree::Text(kind), RuleTree::Text(offer), RuleTree::Int(days)]) => {
                    Row { limit: days.to_string(), ..Row::new(name, kind, vec![offer.clone()]) }
                }
                _ => return None,
            },
            RuleTree::In(left, right) => {
                let (RuleTree::Path(path), RuleTree::List(items)) = (&**left, &**right) else { return None };
                let items: Vec<String> = items.iter().map(literal).collect::<Option<_>>()?;
                match kind(path)? {
                    TagKind::Enum => tag_row(path, "in", items),
                    _ if items.iter().any(|item| item.contains([',', ';'])) => return None,
                    _ => tag_row(path, "in", vec![items.join("; ")]),
                }
            }
            RuleTree::Compare(comparison, left, right) => match (&**left, &**right) {
                (RuleTree::Path(path), RuleTree::Call(name, arguments)) if name == "date" => {
                    let [date] = &arguments[..] else { return None };
                    tag_row(path, &format!("date {}", comparison.as_str()), vec![literal(date)?])
                }
                (RuleTree::Path(path), _) => tag_row(path, comparison.as_str(), vec![literal(right)?]),
                (RuleTree::Call(name, arguments), _) => {
                    let [RuleTree::Path(path)] = &arguments[..] else { return None };
                    let operator = format!("{name} {}", comparison.as_str());
                    tag_row(path, operator.trim_start_matches("days_since "), vec![literal(right)?])
                }
                _ => return None,
            },
            _ => return None,
        };
        let is_known =
            matches!(&*row.subject, AUDIENCE | PRODUCT | RESPONSE) || self.tag(&row.subject).is_some();
        (is_known && self.label(&row).is_some()).then_some(row)
    }

    /// The label of a row's operator; `None` if its subject has no such operator.
    pub fn label(&self, row: &Row) -> Option<&'static str> {
        self.operators(&row.subject).iter().find(|(key, _)| *key == row.operator).map(|(_, label)| *label)
    }

    /// Translates a row to the rule language, or returns its error message.
    fn code(&self, row: &Row) -> Result<String, String> {
        let subject = row.subject.as_str();
        let operator = row.operator.as_str();
        let negation = if operator.starts_with('!') { "!" } else { "" };
        let selected_id =
            |noun: &str| row.values.first().map(|id| quoted(id)).ok_or_else(|| format!("Choose {noun}."));
        match subject {
            "" if row.values.is_empty() => Ok(String::new()),
            _ if self.label(row).is_none() => Err("Choose an operator.".to_owned()),
            AUDIENCE => Ok(format!("{negation}{AUDIENCE}({})", selected_id("an audience")?)),
            PRODUCT => Ok(format!("{negation}{PRODUCT}({})", selected_id("a product")?)),
            RESPONSE => {
                let offer = quoted(row.values.first().map_or(ANY_OFFER, String::as_str));
                let kind = operator.trim_start_matches('!');
                let days = numbers::parse_whole(&row.limit)?;
                Ok(format!("{negation}{RESPONSE}('{kind}', {offer}, {days})"))
            }
            _ => {
                let tag = self.tag(subject).ok_or("Choose an attribute.")?;
                tag_code(tag, row, negation).map_err(|error| format!("{}: {error}", capitalize(&tag.text)))
            }
        }
    }
}

fn tag_code(tag: &Tag, row: &Row, negation: &str) -> Result<String, String> {
    let subject = &row.subject;
    let value = row.value();
    if let Some((function, comparison)) = row.operator.split_once(' ') {
        if function == "date" {
            let date = parse_date(value).ok_or("Enter a date, such as 2026-01-31.")?;
            return Ok(format!("{subject} {comparison} date('{date}')"));
        }
        return Ok(format!("{function}({subject}) {comparison} {}", numbers::parse(value)?));
    }
    let operand = if tag.kind == TagKind::Time { format!("days_since({subject})") } else { subject.clone() };
    let to_literal = |text: &str| match tag.kind {
        TagKind::Int => numbers::parse_whole(text).map(|number| number.to_string()),
        TagKind::Number | TagKind::Time => numbers::parse(text).map(|number| number.to_string()),
        _ if text.is_empty() => Err("A value is missing.".to_owned()),
        _ => Ok(quoted(text)),
    };
    let range = |from: &str, to: &str| {
        if from.parse::<f64>().ok() <= to.parse().ok() {
            Ok(format!("{operand} >= {from} && {operand} <= {to}"))
        } else {
            Err("The range ends before it begins. Put the smaller number first.".to_owned())
        }
    };
    match row.operator.trim_start_matches('!') {
        "has" => Ok(format!("{negation}has({subject})")),
        _ if tag.kind == TagKind::Bool => match value {
            "true" => Ok(operand.clone()),
            "false" => Ok(format!("!{operand}")),
            _ => Err("Choose yes or no.".to_owned()),
        },
        "between" => range(&to_literal(value)?, &to_literal(&row.limit)?),
        "last" => range("0", &to_literal(value)?),
        "next" => range(&(-numbers::parse(value)?).to_string(), "0"),
        "in" => {
            let items = items(tag, row).into_iter().map(to_literal).collect::<Result<Vec<_>, _>>()?;
            match (items.join(", "), negation) {
                (list, _) if list.is_empty() => Err("Give at least one value.".to_owned()),
                (list, "") => Ok(format!("{operand} in [{list}]")),
                (list, _) => Ok(format!("!({operand} in [{list}])")),
            }
        }
        _ => Ok(format!("{operand} {} {}", row.operator, to_literal(value)?)),
    }
}

/// The items of a list. Between numbers a comma separates only before a space, since it may be a decimal comma.
pub fn items<'r>(tag: &Tag, row: &'r Row) -> Vec<&'r str> {
    let values = row.values.iter().map(String::as_str);
    let comma = if tag.kind == TagKind::Text { "," } else { ", " };
    let entered = values.clone().flat_map(|value| value.split(';')).flat_map(|part| part.split(comma));
    match tag.kind {
        TagKind::Enum => values.collect(),
        _ => entered.map(str::trim).filter(|item| !item.is_empty()).collect(),
    }
}

/// A literal as the value of an input; `None` if an input would change it.
fn literal(tree: &RuleTree) -> Option<String> {
    match tree {
        RuleTree::Bool(value) => Some(value.to_string()),
        RuleTree::Int(number) => Some(number.to_string()),
        RuleTree::Number(number) => Some(to_input_value(*number)),
        RuleTree::Text(text) => {
            (text.trim() == text && !text.contains(char::is_control)).then(|| text.clone())
        }
        _ => None,
    }
}

fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\\', "\\\\").replace('\'', "\\'"))
}
