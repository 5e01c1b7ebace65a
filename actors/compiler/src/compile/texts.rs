//! Validates the placeholders and conditions in the texts of offers and journeys.

use super::context::CompileContext;
use super::liquid;
use super::offer_terms::has_term;
use super::offers::is_former_plan;
use super::rule_names::ContactOrigin;
use super::sites::Site;
use crate::edition::Edition;
use crate::source::Offer;
use crate::source::Text;
use crate::text::{FilePosition, nearest};
use playbook::base::value::{Name, Value};
use playbook::base::version::ClusterVersion;
use playbook::conditions::{Conditions, Syntax, Token, rules_in, select_branches, tokens};
use playbook::contents::{ANY_CHANNEL, REFERENCE};
use playbook::fields::{
    BRACE, LINK_PLACEHOLDERS, PLAN_PLACEHOLDERS, PRICE, REWARD, SPEC_PREFIX, TARGET, TITLE,
};
use playbook::journeys::ORDER_CODE;
use playbook::orders::FIELD_PREFIX;
use playbook::placeholder::{Filter, Piece, Placeholder, placeholders};
use playbook::rules::RuleError;
use playbook::rules::parse::RULE_BYTES_MAX;
use playbook::{EventType, Rule, TagKind, TagNumber};
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;

/// The placeholders available to a text.
#[derive(Clone, Copy)]
pub enum PlaceholderScope<'a> {
    /// `t.tag` and the offer's own placeholders.
    Offer(&'a Offer),
    /// `t.tag` and the journey's own placeholders.
    Journey(JourneyPlaceholders<'a>),
}

/// The placeholders, other than tags, available to the messages of a journey or an order.
#[derive(Clone, Copy)]
pub struct JourneyPlaceholders<'a> {
    /// The message's purpose.
    pub purpose: &'a str,
    /// The journey's entry and awaited events, which provide `event.field`.
    pub events: &'a [&'a EventType],
    pub order: OrderPlaceholders,
}

/// What a message can read of an order.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum OrderPlaceholders {
    Nothing,
    /// `order.code`, in a journey with an order step.
    Code,
    /// Also `order.FIELD`, in the order's own texts. [`super::order_texts`] checks the names.
    Fields,
}

/// The canonical form of a content key: `default`, a channel, or a placement in one (`web:home_banner`). Returns `None` for an unknown
/// channel.
pub fn content_key(raw: &str, cx: &mut CompileContext<'_>) -> Option<Name> {
    match raw.split_once(':') {
        _ if raw == ANY_CHANNEL => Some(cx.intern(raw)),
        Some((channel, placement)) if cx.vocabulary.channels.find(raw).is_none() => {
            let channel = cx.canonical_channel(channel)?;
            Some(cx.intern(&format!("{channel}:{}", placement.trim())))
        }
        _ => cx.canonical_channel(raw),
    }
}

/// Warns of placeholders in a title. They are filled in only for customers.
pub fn check_title(title: &Text, label: &str, cx: &mut CompileContext<'_>) {
    cx.check_filters(&title.value, title.at, &label);
    if rules_in(&title.value, Syntax::Basic).next().is_some() {
        cx.report_unknown_name(
            title.at,
            format!("{label}: its title has a condition"),
            "write it into the content",
        );
        return;
    }
    check_literal(&title.value, title.at, &label, cx);
    if title.value.contains("{{") {
        let message =
            format!("{label}: its title has a placeholder, which is shown unexpanded in lists of offers");
        cx.warning("placeholder_in_title", title.at, message, "write it into the content");
    }
}

/// Checks every text of a content: each placeholder must name a declared, non-private tag or an existing field.
pub fn check_texts(
    value: &Value,
    at: FilePosition,
    label: impl Display + Copy,
    scope: PlaceholderScope<'_>,
    cx: &mut CompileContext<'_>,
) {
    match value {
        Value::Text(text) => check_text(text, at, label, scope, cx),
        Value::List(items) => items.iter().for_each(|item| check_texts(item, at, label, scope, cx)),
        Value::Map(entries) if entries.get(REFERENCE).is_some() => {
            cx.error(at, format!("{label}: the field {REFERENCE} is reserved"), "rename it");
        }
        Value::Map(entries) => entries.values().for_each(|item| check_texts(item, at, label, scope, cx)),
        _ => {}
    }
}

/// Records what a shared text reads. It is checked only where it is used.
pub fn refer_to_inputs(content: &Value, cx: &mut CompileContext<'_>) {
    let mut texts = Vec::new();
    playbook::text_message::collect_texts(content, &mut texts);
    for text in texts {
        for id in placeholders(text).filter_map(|placeholder| tag_id(placeholder.name)) {
            cx.refer("tags", id);
        }
        for source in rules_in(text, Syntax::Liquid) {
            if let Ok(rule) = Rule::compile(source, cx.scope()) {
                cx.refer_to_inputs(&rule, source);
            }
        }
    }
}

/// The tags that a text prints or tests when it is rendered with `syntax`.
pub fn tags_read(
    text: &str,
    syntax: Syntax,
    conditions: &Conditions,
    number_of: &dyn Fn(&str) -> Option<TagNumber>,
) -> Vec<TagNumber> {
    let printed =
        placeholders(text).filter_map(|placeholder| number_of(placeholder.name.strip_prefix("t.")?));
    let tested = rules_in(text, syntax)
        .filter_map(|source| {
            conditions.get(source).filter(|rule| syntax == Syntax::Liquid || rule.text() == source)
        })
        .flat_map(Rule::reads_tags);
    printed.chain(tested).collect()
}

fn check_text(
    text: &str,
    at: FilePosition,
    label: impl Display + Copy,
    scope: PlaceholderScope<'_>,
    cx: &mut CompileContext<'_>,
) {
    if !text.contains('{') {
        check_literal(text, at, &label, cx);
        return;
    }
    cx.check_filters(text, at, &label);
    if text.contains("{%") {
        check_conditions(text, at, &label, scope, cx);
    }
    for token in tokens(text, Syntax::Liquid) {
        let Token::Piece(piece) = token else { continue };
        let error = match piece {
            Piece::Literal(literal) => {
                check_literal(literal, at, &label, cx);
                continue;
            }
            Piece::Placeholder(placeholder) if !has_compatible_filters(placeholder, cx) => {
                let fix =
                    "use date for times, money, round and digits for numbers, and phone in HTTP channels";
                Some((format!("a filter of {} does not fit its value", placeholder.source), fix.to_owned()))
            }
            Piece::Placeholder(placeholder) if LINK_PLACEHOLDERS.contains(&placeholder.name) => {
                cx.has_unsubscribe_links = true;
                continue;
            }
            Piece::Unclosed => Some(("{{ is not closed".to_owned(), "close it with }}".to_owned())),
            Piece::Placeholder(placeholder) => match scope {
                PlaceholderScope::Journey(available) => {
                    check_journey_placeholder(placeholder.name, available, at, label, cx)
                }
                PlaceholderScope::Offer(offer) => {
                    check_offer_placeholder(placeholder.name, offer, at, label, cx)
                }
            },
        };
        let Some((message, fix)) = error else { continue };
        match scope {
            // Tolerated in stored playbooks: earlier releases did not validate journey texts.
            PlaceholderScope::Journey(..) => cx.report_unknown_name(at, format!("{label}: {message}"), fix),
            PlaceholderScope::Offer(_) => cx.error(at, format!("{label}: {message}"), fix),
        }
    }
}

/// Reports template tags that would reach the customer as source.
pub fn check_literal(literal: &str, at: FilePosition, label: &dyn Display, cx: &mut CompileContext<'_>) {
    // In a URL, `{%22` is a brace and an encoded quote.
    if let Some(tag) =
        literal.split("{%").skip(1).find(|rest| !rest.starts_with(|ch: char| ch.is_ascii_digit()))
    {
        let keyword = tag.trim_start_matches('-').split_whitespace().next().unwrap_or_default();
        // A placeholder ends the literal, and so cuts off a tag around it.
        let (problem, fix) = if matches!(keyword, "if" | "elsif" | "unless") && !tag.contains("%}") {
            (
                format!("a {{% {keyword} %}} tag with {{{{ }}}} inside it or without its end"),
                format!("remove the inner braces, as in {{% {keyword} t.points > 100 %}}"),
            )
        } else {
            (
                format!("an unknown {{% %}} tag ({keyword:.20})"),
                "remove it; contents can use if, elsif, else, unless and comment".to_owned(),
            )
        };
        let message = format!("{label}: it has {problem}, which would be sent as it is");
        cx.text_error("unknown_template_tag", at, message, fix);
    }
    if let Some(tag) = liquid::find_foreign_tag(literal) {
        let message = format!("{label}: {tag} looks like another tool's merge tag, and is sent as it is");
        cx.advise(
            "foreign_merge_tag",
            at,
            message,
            "write a placeholder, such as {{ t.first_name }} or {{ unsubscribe_url }}",
        );
    }
}

/// Compiles the conditions of a text. Their errors are tolerated in stored playbooks, for which `{%` was literal text.
fn check_conditions(
    text: &str,
    at: FilePosition,
    label: &dyn Display,
    scope: PlaceholderScope<'_>,
    cx: &mut CompileContext<'_>,
) {
    let report = |syntax: Syntax, (message, fix): TextError, cx: &mut CompileContext<'_>| match syntax {
        Syntax::Basic => cx.report_unknown_name(at, message, fix),
        Syntax::Liquid => cx.text_error("invalid_condition", at, message, fix),
    };
    let is_balanced = |syntax| select_branches(text, syntax, &mut |_| Some(true)).is_some();
    let allows_liquid = cx.allows_version(at, ClusterVersion::V2);
    let block_syntax = if is_balanced(Syntax::Basic) { Syntax::Liquid } else { Syntax::Basic };
    if !is_balanced(Syntax::Liquid) {
        let fix = "write {% if RULE %}, any {% elsif RULE %}, at most one {% else %}, and {% endif %}; likewise unless and comment";
        report(block_syntax, (format!("{label}: its conditions are not balanced"), fix.to_owned()), cx);
    }
    let mut guarded = BTreeSet::new();
    for token in tokens(text, Syntax::Liquid) {
        let Token::Tag { source, keyword, rule } = token else { continue };
        let syntax = if matches!(keyword, "unless" | "comment") { block_syntax } else { Syntax::Basic };
        let compiled = (!rule.is_empty()).then(|| compile_condition(rule, scope, cx));
        let is_translated = matches!(&compiled, Some(Ok(compiled)) if compiled.text() != rule);
        if !allows_liquid && (is_translated || matches!(keyword, "unless" | "comment")) {
            let RuleError { message, fix } = RuleError::needs_version(source, ClusterVersion::V2);
            report(syntax, (format!("{label}: {message}"), fix), cx);
        }
        match compiled {
            Some(Ok(compiled)) => {
                if syntax == Syntax::Basic || allows_liquid {
                    cx.check_functions(compiled.text(), at, label);
                    cx.check_ordering(compiled.text(), at, label);
                }
                if syntax == Syntax::Basic || Edition::from_source(cx.source) >= Edition::SECOND {
                    cx.check_names(&compiled, ContactOrigin::Internal, at, label);
                }
                for id in unguarded_inequalities(&compiled, &mut guarded, cx) {
                    let message = format!(
                        "{label}, {source}: != is not true where t.{id} is missing, unlike in Liquid"
                    );
                    cx.advise( "unguarded_inequality", at, message, format!("add `!has(t.{id}) ||` to include these customers, or `has(t.{id}) &&` to exclude them"));
                }
                let site = match scope {
                    PlaceholderScope::Offer(offer) => Site::Offer(offer, &[]),
                    PlaceholderScope::Journey(_) => Site::Message,
                };
                cx.check_site(&compiled, site, at, label);
                cx.refuse_event_time(&compiled, at, label);
                cx.refer_to_inputs(&compiled, compiled.text());
                cx.conditions.insert(rule.into(), compiled);
            }
            Some(Err((message, fix))) => report(syntax, (format!("{label}, {source}: {message}"), fix), cx),
            None => {}
        }
    }
}

/// The tags that a rule compares with `!=`, although neither it nor an earlier rule of the text has tested their presence.
fn unguarded_inequalities(rule: &Rule, guarded: &mut BTreeSet<Name>, cx: &CompileContext<'_>) -> Vec<Name> {
    let text = rule.text().replace(char::is_whitespace, "");
    let ids = || rule.reads_tags().filter_map(|tag| cx.dictionary().id(tag).cloned());
    guarded.extend(ids().filter(|id| text.contains(&format!("has(t.{id})"))));
    let is_compared = |id: &Name| text.contains(&format!("t.{id}!=")) || text.contains(&format!("!=t.{id}"));
    ids().filter(|id| is_compared(id) && !guarded.contains(id)).collect()
}

/// An error message and a suggested fix.
type TextError = (String, String);

/// The branch that a customer gets reveals the tags that its rule reads, so they are restricted like printed ones.
fn compile_condition(
    text: &str,
    scope: PlaceholderScope<'_>,
    cx: &CompileContext<'_>,
) -> Result<Rule, TextError> {
    let compile = |text: &str| match scope {
        PlaceholderScope::Offer(_) => Rule::compile(text, cx.scope()),
        PlaceholderScope::Journey(journey) => {
            let data: BTreeMap<_, _> = journey.events.iter().flat_map(|event| event.data.clone()).collect();
            Rule::compile(text, &cx.scope().with_data(&data))
        }
    };
    let mut compiled = compile(text);
    if compiled.is_err() && text.len() <= RULE_BYTES_MAX {
        compiled = compile(&liquid::to_rule(text, &|rule| compile(rule).is_ok()));
    }
    let rule = compiled.map_err(|errors| {
        errors.into_iter().next().map(|error| (error.message, error.fix)).unwrap_or_default()
    })?;
    for tag in rule.reads_tags().filter_map(|number| cx.find_tag(cx.dictionary().id(number)?)) {
        if tag.private {
            return Err(private_tag_error(&tag.id));
        }
        if let PlaceholderScope::Journey(JourneyPlaceholders { purpose, .. }) = scope
            && cx.forbidding_basis(tag.number, purpose).is_some()
        {
            return Err((format!("tag {} may not be read for {purpose}", tag.id), "remove it".to_owned()));
        }
    }
    Ok(rule)
}

fn has_compatible_filters(placeholder: Placeholder<'_>, cx: &CompileContext<'_>) -> bool {
    let kind = tag_id(placeholder.name).and_then(|id| cx.find_tag(id)).map(|tag| tag.kind);
    placeholder.filters().all(|filter| match filter {
        Filter::Default(_) => true,
        _ if LINK_PLACEHOLDERS.contains(&placeholder.name) => false,
        Filter::Date(_) => matches!(kind, None | Some(TagKind::Time | TagKind::Text)),
        Filter::Money | Filter::Round(_) | Filter::Digits => {
            matches!(kind, None | Some(TagKind::Int | TagKind::Number))
        }
        Filter::Upcase | Filter::Downcase | Filter::Capitalize => true,
        Filter::Phone(_) => false,
    })
}

fn check_offer_placeholder(
    name: &str,
    offer: &Offer,
    at: FilePosition,
    label: impl Display,
    cx: &mut CompileContext<'_>,
) -> Option<TextError> {
    if name == PRICE {
        let fix = "give it one, or remove the placeholder";
        return (offer.price.is_none() && !is_former_plan(offer))
            .then(|| ("the text names the price, but the offer has none".to_owned(), fix.to_owned()));
    }
    let is_term = [TARGET, REWARD].contains(&name) || name.starts_with(SPEC_PREFIX);
    // A row's empty cell is a missing value, for which the text may have a default.
    let is_of_row = [TITLE, BRACE].contains(&name) || name.starts_with(SPEC_PREFIX);
    if is_term && has_term(offer, name) || is_of_row && offer.catalogue().is_some() {
        return None;
    }

    let has_plan = offer.extras.as_ref().is_some_and(|extras| extras.price_plan.is_some());
    if let Some(field) = name.strip_prefix("plan.").filter(|field| has_plan && !field.contains('|')) {
        let fix = || format!("write plan. and one of {}", PLAN_PLACEHOLDERS.join(", "));
        return (!PLAN_PLACEHOLDERS.contains(&field)).then(|| (format!("a plan has no {field}"), fix()));
    }
    let Some(id) = tag_id(name) else { return Some(invalid_placeholder_error(name, "{{ t.<tag> }}")) };
    let tag = cx.tag(&Text { value: id.to_owned(), at }, label)?;
    tag.private.then(|| private_tag_error(id))
}

fn check_journey_placeholder(
    name: &str,
    journey: JourneyPlaceholders<'_>,
    at: FilePosition,
    label: impl Display,
    cx: &mut CompileContext<'_>,
) -> Option<TextError> {
    let JourneyPlaceholders { purpose, events, order } = journey;
    if order == OrderPlaceholders::Fields && tag_id(name).is_none() {
        let is_field = name.starts_with(FIELD_PREFIX) && !name.contains('|');
        return (!is_field).then(|| invalid_placeholder_error(name, "{{ t.<tag> }} or {{ order.<field> }}"));
    }
    if name == ORDER_CODE {
        let fix = "add a step order: ID before it";
        return (order == OrderPlaceholders::Nothing)
            .then(|| ("this journey orders nothing that has a code".to_owned(), fix.to_owned()));
    }
    if let Some(field) = name.strip_prefix("event.").filter(|field| !field.contains('|')) {
        let mut fields = events.iter().flat_map(|event| event.data.keys().map(|name| &**name));
        if fields.clone().any(|declared| declared == field) {
            return None;
        }
        let fix = match (nearest(field, fields.clone()), fields.next()) {
            (Some(suggestion), _) => format!("did you mean {suggestion}?"),
            (None, Some(_)) => "name a field of an event that the journey is entered by or waits for".into(),
            (None, None) => "enter the journey by an event (entry: {on: ..}), or let it wait for one".into(),
        };
        return Some((format!("no event that leads here has a field {field}"), fix));
    }
    let Some(id) = tag_id(name) else {
        return Some(invalid_placeholder_error(name, "{{ t.<tag> }} or {{ event.<field> }}"));
    };
    let Some(number) = cx.tag_number(id) else {
        return Some((format!("unknown tag {id}"), cx.tag_suggestion(id)));
    };
    if let Some(basis) = cx.forbidding_basis(number, purpose) {
        let fix = format!("remove it: it is restricted to {}", basis.purposes.join(", "));
        return Some((format!("tag {id} may not be read for {purpose}"), fix));
    }
    let tag = cx.tag(&Text { value: id.to_owned(), at }, label)?;
    tag.private.then(|| private_tag_error(id))
}

fn tag_id(name: &str) -> Option<&str> {
    name.strip_prefix("t.").filter(|id| !id.contains('|'))
}

fn invalid_placeholder_error(name: &str, expected: &str) -> TextError {
    match name.split_once('|') {
        Some((name, filters)) => {
            let fix = "use default: 'words', date, date: '%d.%m.%Y', money, round: 1, digits, upcase, downcase or capitalize";
            (format!("{} is not a valid filter for {}", filters.trim(), name.trim()), fix.to_owned())
        }
        None => (format!("{{{{ {name} }}}} is not a tag"), format!("write {expected}")),
    }
}

fn private_tag_error(id: &str) -> TextError {
    (format!("tag {id} is private"), "leave it out of texts".into())
}
