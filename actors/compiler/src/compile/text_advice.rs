//! Warnings about content: channels without a text, placeholders that some customers have no value for, and multi-part SMS.
//!
//! They need declared channels. For placeholder errors, see [`super::texts`].

use super::context::CompileContext;
use super::journeys::JourneyDependencies;
use crate::source::{Located, Offer as RawOffer, journeys as raw};
use crate::text::FilePosition;
use playbook::base::value::{Name, Value};
use playbook::channels::Channel;
use playbook::conditions::{Syntax, select_branches};
use playbook::contents::ANY_CHANNEL;
use playbook::extras::TriggerTime;
use playbook::fields::{LINK_PLACEHOLDERS, PRICE, TITLE};
use playbook::footer::with_footer;
use playbook::journeys::{Action, Journey};
use playbook::offer::{Offer, OfferKind};
use playbook::orders::OrderText;
use playbook::placeholder::{Piece, Placeholder};
use playbook::text_message::{TextMessageLength, collect_texts, text_message};
use playbook::{EventType, PreferredChannel, Tag, TagKind, TagNumber};
use std::collections::{BTreeMap, BTreeSet};

/// Channels by name.
pub type Channels = BTreeMap<Name, Channel>;

/// Bounds the cost of checking each offer against every channel.
const CHANNELS_MAX: usize = 100;
/// Assumed length of a name or other free text, such as `Maximilian-Alexander`.
const NAME_CHARS: usize = 20;
/// Assumed length of a formatted number (`999,999.99`) and of an amount (`9,999.99`).
const NUMBER_CHARS: usize = 10;
const MONEY_CHARS: usize = 8;
const INT_CHARS: usize = 7;
const DATE_CHARS: usize = 10;
const LINK_CHARS: usize = 60;
/// Assumed length of a voucher code, such as `CINE-7F3K-22QX`.
const CODE_CHARS: usize = 14;
/// Assumed length of a boolean, such as `yes` or `nein`.
const BOOL_CHARS: usize = 4;

/// Warns if an offer can't be presented in some channel or to some customers, or needs more than one SMS part.
pub fn lint_offer_texts(raw: &RawOffer, offer: &Offer, channels: &Channels, cx: &mut CompileContext<'_>) {
    let should_lint = (1..=CHANNELS_MAX).contains(&channels.len()) && !cx.is_advice_limit_reached();
    if !should_lint || offer.kind == OfferKind::Nothing {
        return;
    }
    let label = format!("offer {}", offer.id);
    let is_offered_in = |name: &Name| offer.channels.is_empty() || offer.channels.contains(name);
    let has_content =
        |name: &Name| offer.content.get(name).or_else(|| offer.content.get(ANY_CHANNEL)).is_some();
    let message_channels = channels.iter().filter(|(_, channel)| !channel.orders_only).map(|(name, _)| name);
    let without_content = message_channels.filter(|name| is_offered_in(name) && !has_content(name));
    let without_content: Vec<&str> = without_content.map(|name| &**name).collect();
    if raw.title.is_none() && !without_content.is_empty() {
        let message = format!("{label} has no title, and no text for {}", without_content.join(", "));
        cx.advise(
            "no_text",
            raw.id.at,
            message,
            "add a title or content: otherwise nothing is sent, and users see its id",
        );
    }
    let is_guaranteed = |tag: TagNumber| requires_tag(offer, tag);
    let unit = offer.price_plan().map(|plan| plan.unit.chars().count());
    let variants = raw.extras.iter().flat_map(|extras| &extras.variants);
    let variants = variants.map(|variant| (&variant.content, variant.language.as_ref()));
    for (contents, language) in [(&raw.content, None)].into_iter().chain(variants) {
        let linter = TextLinter {
            is_guaranteed: &is_guaranteed,
            events: &[],
            unit_chars: unit.unwrap_or_default(),
            purpose: &offer.purpose,
            translation: language.map(|language| language.value.as_str()),
        };
        for (key, content) in contents {
            let names_channel = |key: &String, name: &Name| cx.vocabulary.channels.find(key) == Some(name);
            let applies_to = |name: &Name| {
                if key == ANY_CHANNEL {
                    !contents.keys().any(|key| names_channel(key, name))
                } else {
                    names_channel(key, name)
                }
            };
            let is_sent = |(name, channel): &(&Name, &Channel)| {
                sends_messages(name, channel) && is_offered_in(name) && applies_to(name)
            };
            let send_channels: Vec<&Channel> =
                channels.iter().filter(is_sent).map(|(_, channel)| channel).collect();
            linter.advise(content, &send_channels, &format!("{label}, content of {key}"), cx);
        }
    }
}

/// Warns if a journey's message is empty, may lack a placeholder's value, or needs more than one SMS part.
pub fn lint_journey_texts(
    raw: &raw::Journey,
    journey: &Journey,
    events: &[&EventType],
    dependencies: &JourneyDependencies<'_>,
    cx: &mut CompileContext<'_>,
) {
    let channels = dependencies.channels;
    let preferred = dependencies.preferred_channel;
    let is_guaranteed =
        |tag: TagNumber| journey.entry.when.as_ref().is_some_and(|when| when.requires_tag(tag));
    for (raw, step) in raw.path.iter().zip(&journey.steps) {
        let (Action::Message(step), Some(message)) = (&step.action, &raw.message) else { continue };
        let send_channels = sending_channels(step.channel.as_ref(), channels, preferred);
        let content = Located { value: step.content.clone(), at: message.content.at };
        let label = format!("journey {}, step {}", journey.id, raw.id.value);
        let mut linter = TextLinter {
            is_guaranteed: &is_guaranteed,
            events,
            unit_chars: 0,
            purpose: &step.purpose,
            translation: None,
        };
        linter.advise(&content, &send_channels, &label, cx);
        for variant in &step.variants {
            let Some(translated) = variant.content.get(ANY_CHANNEL) else { continue };
            linter.translation = variant.language.as_deref();
            let content = Located { value: translated.value(), at: content.at };
            linter.advise(&content, &send_channels, &format!("{label}, variant"), cx);
        }
    }
}

/// The same for the message that reports an order's result.
pub fn lint_order_text(
    text: &OrderText,
    at: FilePosition,
    channels: &Channels,
    preferred: &PreferredChannel,
    label: &str,
    cx: &mut CompileContext<'_>,
) {
    let linter = TextLinter {
        is_guaranteed: &|_| false,
        events: &[],
        unit_chars: 0,
        purpose: "service",
        translation: None,
    };
    let send_channels = sending_channels(text.channel.as_ref(), channels, preferred);

    let contents = text.variants.iter().map(|variant| &variant.content).chain([&text.content]);
    for content in contents.filter_map(|contents| contents.get(ANY_CHANNEL)) {
        linter.advise(&Located { value: content.value(), at }, &send_channels, label, cx);
    }
}

/// The channels that may send a message. `None` is the preferred channel.
fn sending_channels<'a>(
    channel: Option<&Name>,
    channels: &'a Channels,
    preferred: &PreferredChannel,
) -> Vec<&'a Channel> {
    let names = channel.map_or(&preferred.order[..], std::slice::from_ref);
    names
        .iter()
        .filter_map(|name| channels.get(name).filter(|channel| sends_messages(name, channel)))
        .collect()
}

/// Whether the channel sends messages, which need every placeholder filled.
fn sends_messages(name: &str, channel: &Channel) -> bool {
    channel.adapter.is_some() && !channel.orders_only && !matches!(name, "desk" | "ivr")
}

/// Whether only customers who have the tag can get the offer.
fn requires_tag(offer: &Offer, tag: TagNumber) -> bool {
    let extras = offer.extras.as_deref();
    let plan = offer.price_plan();
    let formulas = offer.value.iter().chain(offer.usage_formulas());
    let formulas =
        formulas.chain(plan.into_iter().flat_map(|plan| [&plan.volume.formula, &plan.price.formula]));
    let trigger = extras.and_then(|extras| extras.trigger.as_ref()).map(|trigger| &trigger.at);
    offer.rules().any(|rule| rule.requires_tag(tag))
        || formulas.flat_map(|formula| formula.reads_tags()).any(|other| other == tag)
        || matches!(trigger, Some(TriggerTime::Tag(other)) if *other == tag)
}

/// Checks texts against the values that every recipient is guaranteed to have.
struct TextLinter<'a> {
    /// Whether every recipient has the tag.
    is_guaranteed: &'a dyn Fn(TagNumber) -> bool,
    /// The event types that `event.` placeholders may refer to.
    events: &'a [&'a EventType],
    unit_chars: usize,
    purpose: &'a str,
    /// The language of the text, if it is a translation.
    translation: Option<&'a str>,
}

impl TextLinter<'_> {
    /// Checks a content that is sent through the given channels.
    fn advise(
        &self,
        content: &Located<Value>,
        send_channels: &[&Channel],
        label: &str,
        cx: &mut CompileContext<'_>,
    ) {
        if send_channels.is_empty() {
            return;
        }
        let mut texts = Vec::new();
        collect_texts(&content.value, &mut texts);
        if texts.iter().all(|text| text.trim().is_empty()) {
            cx.advise(
                "empty_text",
                content.at,
                format!("{label} is empty"),
                "write the text that customers will see",
            );
        }
        // A condition usually guards the values in its branch, and a test for `blank` those in the other one.
        let unguarded = texts
            .iter()
            .filter_map(|text| {
                select_branches(text, Syntax::Liquid, &mut |rule| Some(rule.ends_with("== blank")))
            })
            .flatten();
        let placeholders = unguarded.filter_map(|piece| match piece {
            Piece::Placeholder(placeholder) if placeholder.default.is_none() => Some(placeholder.name),
            _ => None,
        });
        let possibly_missing: BTreeSet<&str> =
            placeholders.filter(|name| self.may_be_missing(name, cx)).collect();
        for name in possibly_missing {
            let message = format!("{label}: it is not sent where {name} is not known");
            cx.advise(
                "no_fallback",
                content.at,
                message,
                format!("add a fallback: {{{{ {name} | default: 'words' }}}}"),
            );
        }
        self.lint_sms_length(content, send_channels, label, cx);
    }

    fn may_be_missing(&self, name: &str, cx: &CompileContext<'_>) -> bool {
        if let Some(field) = name.strip_prefix("event.") {
            let mut declared = self.events.iter().filter_map(|event| event.data.get(field)).peekable();
            return declared.peek().is_some() && declared.all(|field| field.optional);
        }
        let tag = name.strip_prefix("t.").and_then(|id| cx.tag_number(id));
        tag.is_some_and(|tag| !(self.is_guaranteed)(tag))
    }

    fn lint_sms_length(
        &self,
        content: &Located<Value>,
        send_channels: &[&Channel],
        label: &str,
        cx: &mut CompileContext<'_>,
    ) {
        let default_language = cx.source.languages.as_ref().and_then(|languages| languages.default.as_ref());
        let language = self.translation.unwrap_or(default_language.map_or("en", |language| &language.value));
        let lengths = send_channels.iter().filter(|channel| channel.sms.is_some()).map(|channel| {
            let footer = channel.footer_for(self.purpose, Some(language));
            let whole = footer.map(|footer| with_footer(content.value.clone(), footer));
            let text = text_message(whole.as_ref().unwrap_or(&content.value), |text| {
                self.longest_rendering(text, cx)
            });
            (TextMessageLength::from_text(&text), footer.is_some())
        });
        let longest = lengths.max_by_key(|(length, _)| length.parts);
        let Some((length, has_footer)) = longest.filter(|(length, _)| length.parts > 1) else { return };

        let footer = if has_footer { "its channel's footer and " } else { "" };
        let single_part_max = TextMessageLength::single_part_capacity(length.non_gsm_char);
        let message = format!(
            "{label}: with {footer}the longest names and amounts it has {} characters and is sent in {} parts, \
             each of which is billed",
            length.characters, length.parts
        );
        let fix = match length.non_gsm_char {
            Some(ch) => {
                format!(
                    "one message holds {single_part_max} characters with a letter such as {ch}, and 160 without"
                )
            }
            None => format!("one message holds {single_part_max} characters"),
        };
        cx.advise("long_sms", content.at, message, fix);
    }

    /// The text's first branches, with placeholders expanded to their maximum length.
    fn longest_rendering(&self, text: &str, cx: &CompileContext<'_>) -> String {
        let filled =
            select_branches(text, Syntax::Liquid, &mut |_| Some(true)).into_iter().flatten().map(|piece| {
                match piece {
                    Piece::Literal(literal) => literal.to_owned(),
                    Piece::Placeholder(placeholder) => {
                        let default = placeholder.default.unwrap_or_default();
                        let padding =
                            self.placeholder_chars(&placeholder, cx).saturating_sub(default.chars().count());
                        default.to_owned() + &"x".repeat(padding)
                    }
                    Piece::Unclosed => String::new(),
                }
            });
        filled.collect()
    }

    fn placeholder_chars(&self, placeholder: &Placeholder<'_>, cx: &CompileContext<'_>) -> usize {
        let (prefix, field) = placeholder.name.split_once('.').unwrap_or_default();
        match (prefix, field) {
            ("plan", "unit") => self.unit_chars,
            ("plan", "currency") => 3,
            ("plan", "valid_to") => DATE_CHARS,
            ("plan", _) => MONEY_CHARS,
            _ if placeholder.name == PRICE => MONEY_CHARS,
            _ if placeholder.name == TITLE => NAME_CHARS,
            _ if LINK_PLACEHOLDERS.contains(&placeholder.name) => LINK_CHARS,
            ("order", _) => CODE_CHARS,
            ("event", field) => {
                let declared = self.events.iter().filter_map(|event| event.data.get(field));
                declared.map(|field| type_chars(field.kind)).max().unwrap_or_default()
            }
            (_, id) => cx.find_tag(id).map_or(0, |tag| tag_chars(tag, cx)),
        }
    }
}

fn tag_chars(tag: &Tag, cx: &CompileContext<'_>) -> usize {
    match tag.kind {
        _ if tag.money => MONEY_CHARS,
        TagKind::Enum => {
            let values = cx.dictionary().enum_values(tag.number);
            values.iter().map(|value| value.chars().count()).max().unwrap_or_default()
        }
        kind => type_chars(kind),
    }
}

fn type_chars(kind: TagKind) -> usize {
    match kind {
        TagKind::Int => INT_CHARS,
        TagKind::Number => NUMBER_CHARS,
        TagKind::Bool => BOOL_CHARS,
        TagKind::Time => DATE_CHARS,
        TagKind::Text | TagKind::Enum => NAME_CHARS,
    }
}

#[cfg(test)]
mod tests {
    use crate::compile::compile;
    use playbook::Dictionary;

    /// The warning messages for one offer, without file, line and fix.
    fn warnings_for(offer: &str) -> Vec<String> {
        let text = format!(
            "tags: [{{id: name, type: string}}, {{id: fee, type: number, money: true}}, {{id: kind, type: enum, values: [a, gold]}}]\n\
             channels: {{sms: {{kind: file, path: s}}, email: {{kind: file, path: e}}, app: {{kind: inbound}}}}\noffers:\n  \
             - {{id: a, kind: info, value: {{clv: 1}}, {offer}}}\n"
        );
        let compiled = compile(&[("p.yaml".into(), text)], &Dictionary::default());
        let warnings = compiled.unwrap_or_else(|diagnostics| panic!("{offer}: {diagnostics:#?}")).warnings;
        assert!(warnings.iter().all(|warning| warning.line == 4), "{warnings:?}");
        warnings.into_iter().map(|warning| warning.message).collect()
    }

    #[test]
    fn an_offer_that_cannot_be_presented_gets_a_warning() {
        let check = |offer: &str, expected: &[&str]| assert_eq!(warnings_for(offer), expected, "{offer}");
        check("title: A", &[]);
        check("channels: [sms, app]", &["offer a has no title, and no text for app, sms"]);
        check("content: {sms: {text: Hi}}", &["offer a has no title, and no text for app, email"]);
        check("content: {default: {text: Hi}}", &[]);
        check("title: A, content: {sms: {text: \" \"}}", &["offer a, content of sms is empty"]);
        let uses_name = "title: A, content: {sms: {text: \"Hi {{ t.name }}\"}}";
        check(uses_name, &["offer a, content of sms: it is not sent where t.name is not known"]);
        check(&format!("{uses_name}, rules: {{eligible: has(t.name)}}"), &[]);
        check(&format!("{uses_name}, channels: [email]"), &[]);
        check("title: A, content: {sms: {text: \"Hi {{ t.name | 'you' }}\"}}", &[]);
        check("title: A, content: {app: {text: \"Hi {{ t.name }}\"}}", &[]);
        let title_warning =
            "offer a: its title has a placeholder, which is shown unexpanded in lists of offers";
        check("title: \"{{ t.name }}\"", &[title_warning]);
    }

    #[test]
    fn an_sms_that_needs_several_parts_with_its_longest_values_gets_a_warning() {
        let check = |text: &str, expected: Option<(usize, usize)>| {
            let warning_text = |(characters, parts)| {
                format!(
                    "offer a, content of sms: with the longest names and amounts it has {characters} characters and is sent in {parts} \
                     parts, each of which is billed"
                )
            };
            let found = warnings_for(&format!(
                "title: A, content: {{sms: {{text: \"{text}\"}}, email: {{text: \"{text}\"}}}}"
            ));
            assert_eq!(found, expected.map(warning_text).into_iter().collect::<Vec<_>>(), "{text}");
        };
        let filler = |count: usize| "a".repeat(count);
        check(&filler(160), None);
        check(&filler(161), Some((161, 2)));
        check(&format!("{}{{{{ t.name | 'you' }}}}", filler(140)), None);
        check(&format!("{}{{{{ t.name | 'you' }}}}", filler(141)), Some((161, 2)));
        check(&format!("{}{{{{ t.fee | '0' }}}}", filler(153)), Some((161, 2)));
        check(&format!("{}{{{{ t.kind | '' }}}}", filler(157)), Some((161, 2)));
        check(&format!("ł{}", filler(70)), Some((71, 2)));
    }
}
