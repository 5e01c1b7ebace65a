//! A rule made of conditions that people fill in, with help for tags, values and units.
//!
//! `data used in 30 days (MB)`, `more than`, `10000` becomes `t.usage_mb_30d > 10000`. Who knows the language of rules writes one.

use crate::formatting::{plain, sentence};
use actors::playbook::{Playbook, Tag, TagKind};
use maud::{Markup, html};
use node_api::url::encode;
use std::collections::BTreeMap;

/// Conditions in one form.
const ROWS_MAX: usize = 8;
/// What may stand between a tag and its value.
const SIGNS: &[(&str, &str)] = &[
    ("==", "is"),
    ("!=", "is not"),
    (">", "more than"),
    ("<", "less than"),
    ("has", "is known"),
    ("!has", "is not known"),
];

/// Whom somebody looks for.
pub(super) struct Wish {
    /// The conditions as they were filled in.
    rows: Vec<FilledCondition>,
    /// A rule as it was written.
    written: String,
    /// All of it as one rule; `None`: nothing was asked. Else what is wrong.
    pub(super) rule: Result<Option<String>, String>,
    /// The channel.
    pub(super) channel: String,
    /// What is offered: `offer:ID`, `use_case:ID`, or nothing.
    pub(super) about: String,
}

#[derive(Clone, Default)]
struct FilledCondition {
    tag: String,
    sign: String,
    value: String,
}

impl Wish {
    /// The query of a page that asks the same of another rule.
    pub(super) fn query(&self, rule: &str) -> String {
        format!("rule={}&channel={}&about={}", encode(rule), encode(&self.channel), encode(&self.about))
    }

    /// What a form says.
    pub(super) fn read(fields: &[(String, String)], playbook: &Playbook) -> Wish {
        let all = |name: &str| {
            fields
                .iter()
                .filter(|(own, _)| own == name)
                .map(|(_, value)| value.trim().to_owned())
                .collect::<Vec<_>>()
        };
        let one = |name: &str| all(name).into_iter().next().unwrap_or_default();
        let (tags, signs, values) = (all("tag"), all("sign"), all("value"));
        let rows = tags.into_iter().zip(signs).zip(values).map(|((tag, sign), value)| FilledCondition {
            tag,
            sign,
            value,
        });
        let rows: Vec<FilledCondition> = rows.filter(|row| !row.tag.is_empty()).take(ROWS_MAX).collect();
        let written = one("rule");
        let conditions = rows.iter().map(|row| condition(row, playbook)).collect::<Result<Vec<_>, _>>();
        let rule = conditions.map(|mut all| {
            all.extend(
                (!written.is_empty())
                    .then(|| if all.is_empty() { written.clone() } else { format!("({written})") }),
            );
            (!all.is_empty()).then(|| all.join(" && "))
        });
        let channel = Some(one("channel")).filter(|channel| !channel.is_empty());
        Wish {
            rows,
            written,
            rule,
            channel: channel.unwrap_or_else(|| "preferred".to_owned()),
            about: one("about"),
        }
    }
}

/// One condition in the language of rules.
fn condition(row: &FilledCondition, playbook: &Playbook) -> Result<String, String> {
    let FilledCondition { tag: name, sign, value } = row;
    let is_it = |tag: &&Tag| tag.text.eq_ignore_ascii_case(name) || *tag.id == **name;
    let Some(tag) = playbook.tags.values().find(is_it) else {
        return Err(format!("Nothing is known as “{name}”. Choose from the list that opens while you type."));
    };
    let id = &tag.id;
    if matches!(sign.as_str(), "has" | "!has") {
        return Ok(format!("{}(t.{id})", sign));
    }
    if !SIGNS.iter().any(|(known, _)| known == sign) {
        return Err(format!("Say how “{name}” is compared."));
    }
    let number = || value.replace(',', "").parse::<f64>().ok().filter(|number| number.is_finite());
    let written = match tag.kind {
        TagKind::Int | TagKind::Number => number()
            .map(|number| number.to_string())
            .ok_or_else(|| format!("“{name}” is a number: write one, such as 100."))?,
        TagKind::Time => {
            let days = number()
                .ok_or_else(|| format!("“{name}” is a moment: write how many days ago, such as 30."))?;
            return Ok(format!("days_since(t.{id}) {sign} {days}"));
        }
        TagKind::Bool => match value.to_lowercase().as_str() {
            "yes" | "true" | "" => "true".to_owned(),
            "no" | "false" => "false".to_owned(),
            _ => return Err(format!("“{name}” is yes or no.")),
        },
        TagKind::Enum | TagKind::Text if value.is_empty() => {
            return Err(format!("Say which “{name}” you mean."));
        }
        TagKind::Enum => format!("'{}'", quoted(&value.replace(' ', "_").to_lowercase())),
        TagKind::Text => format!("'{}'", quoted(value)),
    };
    if matches!(tag.kind, TagKind::Bool | TagKind::Enum | TagKind::Text) && matches!(sign.as_str(), "<" | ">")
    {
        return Err(format!("“{name}” can be or not be something, but not be more or less."));
    }
    Ok(format!("t.{id} {sign} {written}"))
}

/// Text inside single quotes.
fn quoted(text: &str) -> String {
    text.replace('\\', "\\\\").replace('\'', "\\'")
}

/// The conditions, with one more row than is filled.
pub(super) fn fields(wish: &Wish, playbook: &Playbook) -> Markup {
    let count = (wish.rows.len() + 1).clamp(2, ROWS_MAX);
    let rows = wish.rows.iter().cloned().chain(std::iter::repeat(FilledCondition::default())).take(count);
    html! {
        fieldset {
            legend { "Customers for whom all of this is true" }
            @for (place, row) in rows.enumerate() {
                div.condition {
                    label { span.unseen[place > 0] { "What is known" } input name="tag" list="tags" value=(row.tag) autocomplete="off" placeholder="such as: age"; }
                    label { span.unseen[place > 0] { "How" } select name="sign" { @for (sign, word) in SIGNS { option value=(sign) selected[row.sign == *sign] { (word) } } } }
                    label { span.unseen[place > 0] { "Value" } input name="value" list={ "values-" (place) } value=(row.value) autocomplete="off" dir="auto"; datalist id={ "values-" (place) } {} }
                }
            }
            p.quiet #hint aria-live="polite" { "Start to type what is known of a customer. A moment is told in days ago." }
        }
        datalist #tags {
            @for tag in sorted(playbook) { option value=(tag.text) data-values=[values(playbook, tag)] data-hint=(hint(tag)) {} }
        }
        details open[!wish.written.is_empty()] {
            summary { "Or write a rule yourself" }
            label { "Rule, in the language of the playbook" textarea name="rule" rows="2" spellcheck="false" dir="ltr" { (wish.written) } }
        }
    }
}

fn sorted(playbook: &Playbook) -> Vec<&Tag> {
    let mut tags: Vec<&Tag> = playbook.tags.values().filter(|tag| !tag.private).collect();
    tags.sort_by_key(|tag| tag.text.to_lowercase());
    tags
}

fn values(playbook: &Playbook, tag: &Tag) -> Option<String> {
    match tag.kind {
        TagKind::Enum => Some(playbook.dictionary.enum_values(tag.number).join("|")),
        TagKind::Bool => Some("yes|no".to_owned()),
        _ => None,
    }
}

fn hint(tag: &Tag) -> String {
    let range = tag.range().map(|range| format!(", {} to {}", range.from, range.to)).unwrap_or_default();
    match tag.kind {
        TagKind::Int => format!("a whole number{range}"),
        TagKind::Number => format!("a number{range}"),
        TagKind::Bool => "yes or no".to_owned(),
        TagKind::Enum => "one of a list".to_owned(),
        TagKind::Text => "text".to_owned(),
        TagKind::Time => "a moment: days ago, or days ahead with a minus".to_owned(),
    }
}

/// Everything that can be asked for, by its group.
pub(super) fn help(playbook: &Playbook) -> Markup {
    let mut groups: BTreeMap<&str, Vec<&Tag>> = BTreeMap::new();
    for tag in sorted(playbook) {
        let group = tag.governance.as_ref().and_then(|governance| governance.group.as_deref());
        groups.entry(group.unwrap_or("what is known")).or_default().push(tag);
    }
    html! {
        details.card {
            summary { h2 { "Everything that can be asked for" } }
            @for (group, tags) in groups {
                h3 { (sentence(&plain(group))) }
                dl {
                    @for tag in tags {
                        div { dt { bdi { (sentence(&tag.text)) } } dd { @match values(playbook, tag) { Some(values) => (plain(&values.replace('|', ", "))), None => (hint(tag)) } } }
                    }
                }
            }
        }
    }
}
