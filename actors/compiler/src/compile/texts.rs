//! Validates the placeholders and conditions in the texts of offers and journeys.

use super::context::CompileContext;
use super::rule_names::ContactOrigin;
use crate::source::Text;
use crate::text::{FilePosition, nearest};
use playbook::base::value::{Name, Value};
use playbook::conditions::{Conditions, Token, rules_in, select_branches, tokens};
use playbook::contents::{ANY_CHANNEL, REFERENCE};
use playbook::fields::{LINK_PLACEHOLDERS, PLAN_PLACEHOLDERS, PRICE, TARGET};
use playbook::journeys::ORDER_CODE;
use playbook::placeholder::{Filter, Piece, Placeholder, placeholders};
use playbook::{EventType, Rule, TagKind, TagNumber};
use std::collections::BTreeMap;
use std::fmt::Display;

/// What a text may name.
#[derive(Clone, Copy)]
pub enum Names<'a> {
    /// `t.tag`, and what the offer has.
    Offer(OfferWords),
    /// `t.tag`, and what a journey knows.
    Journey(JourneyWords<'a>),
}

/// What an offer's text may name beside tags.
#[derive(Clone, Copy)]
pub struct OfferWords {
    /// `plan.field`.
    pub has_plan: bool,
    /// `target`.
    pub has_target: bool,
    /// `price`.
    pub has_price: bool,
}

/// What a journey's message may name beside tags.
#[derive(Clone, Copy)]
pub struct JourneyWords<'a> {
    /// What the message is for.
    pub purpose: &'a str,
    /// The events that lead through the journey: `event.field`.
    pub events: &'a [&'a EventType],
    /// Whether it orders anything: `order.code`.
    pub has_orders: bool,
}

/// The key of a content in the playbook's words: `default`, a channel, or a placement in one (`web:home_banner`). `None`: there is
/// no such channel.
pub fn content_key(written: &str, look_up: &mut CompileContext<'_>) -> Option<Name> {
    match written.split_once(':') {
        _ if written == ANY_CHANNEL => Some(look_up.intern(written)),
        Some((channel, placement)) if look_up.vocabulary.channels.find(written).is_none() => {
            let channel = look_up.canonical_channel(channel)?;
            Some(look_up.intern(&format!("{channel}:{}", placement.trim())))
        }
        _ => look_up.canonical_channel(written),
    }
}

/// Warns of placeholders in a title. They are filled in only for customers.
pub fn check_title(title: &Text, about: &str, look_up: &mut CompileContext<'_>) {
    look_up.check_filters(&title.value, title.at, &about);
    if rules_in(&title.value).next().is_some() {
        look_up.report_unknown_name(
            title.at,
            format!("{about}: its title has a condition"),
            "write it into the content",
        );
    } else if title.value.contains("{{") {
        let what =
            format!("{about}: its title has a placeholder, which is shown unexpanded in lists of offers");
        look_up.warning(title.at, what, "write it into the content");
    }
}

/// Checks every text of a content: each placeholder names a declared tag that is not private, or a field that there is.
pub fn check_texts(
    value: &Value,
    at: FilePosition,
    about: impl Display + Copy,
    names: Names<'_>,
    look_up: &mut CompileContext<'_>,
) {
    match value {
        Value::Text(text) => check_text(text, at, about, names, look_up),
        Value::List(items) => items.iter().for_each(|item| check_texts(item, at, about, names, look_up)),
        Value::Map(entries) if entries.get(REFERENCE).is_some() => {
            look_up.error(at, format!("{about}: the field {REFERENCE} is reserved"), "rename it");
        }
        Value::Map(entries) => entries.values().for_each(|item| check_texts(item, at, about, names, look_up)),
        _ => {}
    }
}

/// The tags that a text prints or tests.
pub fn tags_read(
    text: &str,
    conditions: &Conditions,
    number_of: &dyn Fn(&str) -> Option<TagNumber>,
) -> Vec<TagNumber> {
    let printed = placeholders(text).filter_map(|one| number_of(one.name.strip_prefix("t.")?));
    let tested = rules_in(text).filter_map(|rule| conditions.get(rule)).flat_map(Rule::reads_tags);
    printed.chain(tested).collect()
}

fn check_text(
    text: &str,
    at: FilePosition,
    about: impl Display + Copy,
    names: Names<'_>,
    look_up: &mut CompileContext<'_>,
) {
    if !text.contains('{') {
        return;
    }
    look_up.check_filters(text, at, &about);
    // Errors in conditions are tolerated in stored playbooks, for which `{%` was literal text.
    if select_branches(text, &mut |_| Some(true)).is_none() {
        let fix = "write {% if RULE %}, any {% elsif RULE %}, at most one {% else %}, and {% endif %}";
        look_up.report_unknown_name(at, format!("{about}: its conditions are not balanced"), fix);
    }
    for token in tokens(text) {
        let piece = match token {
            Token::Piece(piece) => piece,
            Token::Tag { rule: "", .. } => continue,
            Token::Tag { rule, source, .. } => {
                look_up.check_functions(rule, at, &about);
                match compile_condition(rule, names, look_up) {
                    Ok(compiled) => {
                        look_up.check_names(&compiled, ContactOrigin::Internal, at, about);
                        look_up.conditions.insert(rule.into(), compiled);
                    }
                    Err((what, fix)) => {
                        look_up.report_unknown_name(at, format!("{about}, {source}: {what}"), fix)
                    }
                }
                continue;
            }
        };
        let found = match piece {
            Piece::Literal(words) => {
                if words.contains("{%") && words.contains("%}") {
                    let what = format!("{about}: it has an unknown {{% %}} tag, which is sent as it is");
                    look_up.advise(at, what, "use if, elsif, else and endif");
                }
                continue;
            }
            Piece::Placeholder(placeholder) if !has_fitting_filters(placeholder, look_up) => {
                let fix = "use date for times, money and round for numbers, and phone in HTTP channels";
                Some((format!("a filter of {} does not fit its value", placeholder.source), fix.to_owned()))
            }
            Piece::Placeholder(placeholder) if LINK_PLACEHOLDERS.contains(&placeholder.name) => {
                look_up.has_unsubscribe_links = true;
                continue;
            }
            Piece::Unclosed => Some(("{{ is not closed".to_owned(), "close it with }}".to_owned())),
            Piece::Placeholder(placeholder) => match names {
                Names::Journey(words) => journey_fault(placeholder.name, words, at, about, look_up),
                Names::Offer(words) if words.has_target && placeholder.name == TARGET => None,
                Names::Offer(words) if placeholder.name == PRICE => (!words.has_price).then(|| {
                    let fix = "give it one, or remove the placeholder";
                    ("the text names the price, but the offer has none".to_owned(), fix.to_owned())
                }),
                Names::Offer(words) => offer_fault(placeholder.name, words.has_plan, at, about, look_up),
            },
        };
        let Some((what, fix)) = found else { continue };
        match names {
            // Tolerated in stored playbooks: earlier releases did not validate journey texts.
            Names::Journey(..) => look_up.report_unknown_name(at, format!("{about}: {what}"), fix),
            Names::Offer(_) => look_up.error(at, format!("{about}: {what}"), fix),
        }
    }
}

/// What is wrong, and what to do about it.
type TextFault = (String, String);

/// The branch that a customer gets reveals the tags that its rule reads, so they are restricted like printed ones.
fn compile_condition(text: &str, names: Names<'_>, look_up: &CompileContext<'_>) -> Result<Rule, TextFault> {
    let compiled = match names {
        Names::Offer(_) => Rule::compile(text, look_up.scope()),
        Names::Journey(words) => {
            let data: BTreeMap<_, _> = words.events.iter().flat_map(|event| event.data.clone()).collect();
            Rule::compile(text, &look_up.scope().with_data(&data))
        }
    };
    let rule = compiled.map_err(|faults| {
        faults.into_iter().next().map(|fault| (fault.message, fault.fix)).unwrap_or_default()
    })?;
    for tag in rule.reads_tags().filter_map(|number| look_up.find_tag(look_up.dictionary().id(number)?)) {
        if tag.private {
            return Err(private(&tag.id));
        }
        if let Names::Journey(JourneyWords { purpose, .. }) = names
            && look_up.forbidding_basis(tag.number, purpose).is_some()
        {
            return Err((format!("tag {} may not be read for {purpose}", tag.id), "remove it".to_owned()));
        }
    }
    Ok(rule)
}

fn has_fitting_filters(placeholder: Placeholder<'_>, look_up: &CompileContext<'_>) -> bool {
    let kind = tag_id(placeholder.name).and_then(|id| look_up.find_tag(id)).map(|tag| tag.kind);
    placeholder.filters().all(|filter| match filter {
        Filter::Default(_) => true,
        _ if LINK_PLACEHOLDERS.contains(&placeholder.name) => false,
        Filter::Date(_) => matches!(kind, None | Some(TagKind::Time | TagKind::Text)),
        Filter::Money | Filter::Round(_) => matches!(kind, None | Some(TagKind::Int | TagKind::Number)),
        Filter::Upcase | Filter::Downcase | Filter::Capitalize => true,
        Filter::Phone(_) => false,
    })
}

fn offer_fault(
    name: &str,
    has_plan: bool,
    at: FilePosition,
    about: impl Display,
    look_up: &mut CompileContext<'_>,
) -> Option<TextFault> {
    if let Some(field) = name.strip_prefix("plan.").filter(|field| has_plan && !field.contains('|')) {
        let fix = || format!("write plan. and one of {}", PLAN_PLACEHOLDERS.join(", "));
        return (!PLAN_PLACEHOLDERS.contains(&field)).then(|| (format!("a plan has no {field}"), fix()));
    }
    let Some(id) = tag_id(name) else { return Some(not_a_name(name, "{{ t.<tag> }}")) };
    let tag = look_up.tag(&Text { value: id.to_owned(), at }, about)?;
    tag.private.then(|| private(id))
}

fn journey_fault(
    name: &str,
    words: JourneyWords<'_>,
    at: FilePosition,
    about: impl Display,
    look_up: &mut CompileContext<'_>,
) -> Option<TextFault> {
    let JourneyWords { purpose, events, has_orders } = words;
    if name == ORDER_CODE {
        let fix = "add a step order: ID before it";
        return (!has_orders)
            .then(|| ("this journey orders nothing that has a code".to_owned(), fix.to_owned()));
    }
    if let Some(field) = name.strip_prefix("event.").filter(|field| !field.contains('|')) {
        let mut fields = events.iter().flat_map(|event| event.data.keys().map(|name| &**name));
        if fields.clone().any(|known| known == field) {
            return None;
        }
        let fix = match (nearest(field, fields.clone()), fields.next()) {
            (Some(near), _) => format!("did you mean {near}?"),
            (None, Some(_)) => "name a field of an event that the journey is entered by or waits for".into(),
            (None, None) => "enter the journey by an event (entry: {on: ..}), or let it wait for one".into(),
        };
        return Some((format!("no event that leads here has a field {field}"), fix));
    }
    let Some(id) = tag_id(name) else {
        return Some(not_a_name(name, "{{ t.<tag> }} or {{ event.<field> }}"));
    };
    let Some(number) = look_up.tag_number(id) else {
        let near = look_up.nearest_tag(id).map(|near| format!("did you mean {near}?"));
        return Some((format!("unknown tag {id}"), near.unwrap_or_else(|| "declare it under tags".into())));
    };
    if let Some(basis) = look_up.forbidding_basis(number, purpose) {
        let fix = format!("remove it: it is restricted to {}", basis.purposes.join(", "));
        return Some((format!("tag {id} may not be read for {purpose}"), fix));
    }
    let tag = look_up.tag(&Text { value: id.to_owned(), at }, about)?;
    tag.private.then(|| private(id))
}

fn tag_id(name: &str) -> Option<&str> {
    name.strip_prefix("t.").filter(|id| !id.contains('|'))
}

fn not_a_name(name: &str, names: &str) -> TextFault {
    match name.split_once('|') {
        Some((name, filters)) => {
            let fix = "use default: 'words', date, date: '%d.%m.%Y', money, round: 1, upcase, downcase or capitalize";
            (format!("{} is not a valid filter for {}", filters.trim(), name.trim()), fix.to_owned())
        }
        None => (format!("{{{{ {name} }}}} is not a tag"), format!("write {names}")),
    }
}

fn private(id: &str) -> TextFault {
    (format!("tag {id} is private"), "leave it out of texts".into())
}
