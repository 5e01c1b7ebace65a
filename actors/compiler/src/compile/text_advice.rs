//! Warnings about content: channels without a text, placeholders that some customers have no value for, and multi-part SMS.
//!
//! They need declared channels. For placeholder errors, see [`super::texts`].

use super::context::CompileContext;
use super::journeys::JourneyDependencies;
use crate::source::{Located, Offer as WrittenOffer, journeys as written};
use playbook::base::value::{Name, Value};
use playbook::channels::Channel;
use playbook::conditions::select_branches;
use playbook::contents::ANY_CHANNEL;
use playbook::extras::TriggerTime;
use playbook::fields::{LINK_PLACEHOLDERS, PRICE};
use playbook::journeys::{Action, Journey};
use playbook::offer::{Offer, OfferKind};
use playbook::placeholder::{Piece, Placeholder};
use playbook::text_message::{TextMessageLength, collect_texts, text_message};
use playbook::{EventType, Tag, TagKind, TagNumber};
use std::collections::{BTreeMap, BTreeSet};

/// Channels by name.
pub type Channels = BTreeMap<Name, Channel>;

/// Bounds the cost of checking each offer against every channel.
const CHANNELS_MAX: usize = 100;
/// Letters of a name, or of another word that is not known in advance: `Maximilian-Alexander`.
const NAME_LETTERS: usize = 20;
/// Assumed length of a formatted number (`999,999.99`) and of an amount (`9,999.99`).
const NUMBER_LETTERS: usize = 10;
const MONEY_LETTERS: usize = 8;
const WHOLE_LETTERS: usize = 7;
const DAY_LETTERS: usize = 10;
const LINK_LETTERS: usize = 60;
/// `CINE-7F3K-22QX`
const CODE_LETTERS: usize = 14;
/// `yes`, `nein`
const ANSWER_LETTERS: usize = 4;

/// Warns if an offer can't be presented in some channel or to some customers, or needs more than one SMS part.
pub fn advise_offer(
    written: &WrittenOffer,
    offer: &Offer,
    channels: &Channels,
    look_up: &mut CompileContext<'_>,
) {
    let can_advise = (1..=CHANNELS_MAX).contains(&channels.len()) && !look_up.is_advice_full();
    if !can_advise || offer.kind == OfferKind::Nothing {
        return;
    }
    let about = format!("offer {}", offer.id);
    let is_for = |name: &Name| offer.channels.is_empty() || offer.channels.contains(name);
    let has_content =
        |name: &Name| offer.content.get(name).or_else(|| offer.content.get(ANY_CHANNEL)).is_some();
    let speaking = channels.iter().filter(|(_, channel)| !channel.orders_only).map(|(name, _)| name);
    let without_content = speaking.filter(|name| is_for(name) && !has_content(name));
    let without_content: Vec<&str> = without_content.map(|name| &**name).collect();
    if written.title.is_none() && !without_content.is_empty() {
        let what = format!("{about} has no title, and no text for {}", without_content.join(", "));
        look_up.advise(
            written.id.at,
            what,
            "add a title or content: otherwise nothing is sent, and users see its id",
        );
    }
    let knows = |tag: TagNumber| is_demanded(offer, tag);
    let unit =
        offer.extras.as_ref().and_then(|it| it.price_plan.as_ref()).map(|plan| plan.unit.chars().count());
    let words = KnownWords { knows: &knows, events: &[], unit_letters: unit.unwrap_or_default() };
    let variants = written.extras.iter().flat_map(|extras| &extras.variants).map(|variant| &variant.content);
    for contents in [&written.content].into_iter().chain(variants) {
        for (key, content) in contents {
            let is_of = |key: &String, name: &Name| look_up.vocabulary.channels.find(key) == Some(name);
            let speaks = |name: &Name| match key == ANY_CHANNEL {
                true => !contents.keys().any(|key| is_of(key, name)),
                false => is_of(key, name),
            };
            let is_sent =
                |(name, channel): &(&Name, &Channel)| sends(name, channel) && is_for(name) && speaks(name);
            let sent_by: Vec<&Channel> =
                channels.iter().filter(is_sent).map(|(_, channel)| channel).collect();
            words.advise(content, &sent_by, &format!("{about}, content of {key}"), look_up);
        }
    }
}

/// The same of a journey's messages.
pub fn advise_journey(
    written: &written::Journey,
    journey: &Journey,
    events: &[&EventType],
    known: &JourneyDependencies<'_>,
    look_up: &mut CompileContext<'_>,
) {
    let (channels, preferred) = (known.channels, known.preferred_channel);
    let knows = |tag: TagNumber| journey.entry.when.as_ref().is_some_and(|when| when.requires_tag(tag));
    let words = KnownWords { knows: &knows, events, unit_letters: 0 };
    for (written, step) in written.path.iter().zip(&journey.steps) {
        let (Action::Message(step), Some(message)) = (&step.action, &written.message) else { continue };
        let named = step.channel.iter().chain(preferred.order.iter().filter(|_| step.channel.is_none()));
        let sent_by: Vec<&Channel> =
            named.filter_map(|name| channels.get(name).filter(|one| sends(name, one))).collect();
        let content = Located { value: step.content.clone(), at: message.content.at };
        let about = format!("journey {}, step {}", journey.id, written.id.value);
        words.advise(&content, &sent_by, &about, look_up);
        for translated in step.variants.iter().filter_map(|variant| variant.content.get(ANY_CHANNEL)) {
            let content = Located { value: translated.value(), at: content.at };
            words.advise(&content, &sent_by, &format!("{about}, variant"), look_up);
        }
    }
}

/// Whether the channel sends messages, which need every placeholder filled.
fn sends(name: &str, channel: &Channel) -> bool {
    channel.adapter.is_some() && !channel.orders_only && !matches!(name, "desk" | "ivr")
}

/// Whether nobody gets the offer who lacks the tag.
fn is_demanded(offer: &Offer, tag: TagNumber) -> bool {
    let rules = [&offer.eligible, &offer.applicable, &offer.suitable];
    let extras = offer.extras.as_deref();
    let plan = extras.and_then(|extras| extras.price_plan.as_deref());
    let formulas =
        offer.value.iter().chain(extras.and_then(|extras| extras.volume_fit.as_ref()).map(|fit| &fit.usage));
    let formulas =
        formulas.chain(plan.into_iter().flat_map(|plan| [&plan.volume.formula, &plan.price.formula]));
    let trigger = extras.and_then(|extras| extras.trigger.as_ref()).map(|trigger| &trigger.at);
    rules.into_iter().flatten().any(|rule| rule.requires_tag(tag))
        || formulas.flat_map(|formula| formula.reads_tags()).any(|read| read == tag)
        || matches!(trigger, Some(TriggerTime::Tag(read)) if *read == tag)
}

/// The values known to exist for every recipient of a text.
struct KnownWords<'a> {
    /// Whether everybody has the tag.
    knows: &'a dyn Fn(TagNumber) -> bool,
    /// What `event.` may stand for.
    events: &'a [&'a EventType],
    unit_letters: usize,
}

impl KnownWords<'_> {
    /// Looks at a content that leaves by these channels.
    fn advise(
        &self,
        content: &Located<Value>,
        sent_by: &[&Channel],
        about: &str,
        look_up: &mut CompileContext<'_>,
    ) {
        if sent_by.is_empty() {
            return;
        }
        let mut texts = Vec::new();
        collect_texts(&content.value, &mut texts);
        if texts.iter().all(|text| text.trim().is_empty()) {
            look_up.advise(content.at, format!("{about} is empty"), "write the text that customers will see");
        }
        // A condition usually guards the values in its branch.
        let unguarded = texts.iter().filter_map(|text| select_branches(text, &mut |_| Some(false))).flatten();
        let placeholders = unguarded.filter_map(|piece| match piece {
            Piece::Placeholder(placeholder) if placeholder.default.is_none() => Some(placeholder.name),
            _ => None,
        });
        let lacking: BTreeSet<&str> = placeholders.filter(|name| self.may_lack(name, look_up)).collect();
        for name in lacking {
            let what = format!("{about}: it is not sent where {name} is not known");
            look_up.advise(content.at, what, format!("add a default: {{{{ {name} | 'words' }}}}"));
        }
        if sent_by.iter().any(|channel| channel.sms.is_some()) {
            self.advise_length(content, about, look_up);
        }
    }

    fn may_lack(&self, name: &str, look_up: &CompileContext<'_>) -> bool {
        if let Some(field) = name.strip_prefix("event.") {
            let mut declared = self.events.iter().filter_map(|event| event.data.get(field)).peekable();
            return declared.peek().is_some() && declared.all(|field| field.optional);
        }
        let tag = name.strip_prefix("t.").and_then(|id| look_up.tag_number(id));
        tag.is_some_and(|tag| !(self.knows)(tag))
    }

    fn advise_length(&self, content: &Located<Value>, about: &str, look_up: &mut CompileContext<'_>) {
        let said = text_message(&content.value, |text| self.longest(text, look_up));
        let length = TextMessageLength::from_text(&said);
        if length.parts < 2 {
            return;
        }
        let most = TextMessageLength::single_part_capacity(length.non_gsm_char);
        let what = format!(
            "{about}: with the longest names and amounts it has {} characters and is sent in {} parts, \
             each of which is billed",
            length.characters, length.parts
        );
        let fix = match length.non_gsm_char {
            Some(letter) => {
                format!("one message holds {most} characters with a letter such as {letter}, and 160 without")
            }
            None => format!("one message holds {most} characters"),
        };
        look_up.advise(content.at, what, fix);
    }

    /// The text's first branches, with placeholders expanded to their maximum length.
    fn longest(&self, text: &str, look_up: &CompileContext<'_>) -> String {
        let filled =
            select_branches(text, &mut |_| Some(true)).into_iter().flatten().map(|piece| match piece {
                Piece::Literal(words) => words.to_owned(),
                Piece::Placeholder(placeholder) => {
                    let default = placeholder.default.unwrap_or_default();
                    let missing =
                        self.letters_of(&placeholder, look_up).saturating_sub(default.chars().count());
                    default.to_owned() + &"x".repeat(missing)
                }
                Piece::Unclosed => String::new(),
            });
        filled.collect()
    }

    fn letters_of(&self, placeholder: &Placeholder<'_>, look_up: &CompileContext<'_>) -> usize {
        let (of, field) = placeholder.name.split_once('.').unwrap_or_default();
        match (of, field) {
            ("plan", "unit") => self.unit_letters,
            ("plan", "currency") => 3,
            ("plan", "valid_to") => DAY_LETTERS,
            ("plan", _) => MONEY_LETTERS,
            _ if placeholder.name == PRICE => MONEY_LETTERS,
            _ if LINK_PLACEHOLDERS.contains(&placeholder.name) => LINK_LETTERS,
            ("order", _) => CODE_LETTERS,
            ("event", field) => {
                let declared = self.events.iter().filter_map(|event| event.data.get(field));
                declared.map(|field| letters(field.kind)).max().unwrap_or_default()
            }
            (_, id) => look_up.find_tag(id).map_or(0, |tag| letters_of_tag(tag, look_up)),
        }
    }
}

fn letters_of_tag(tag: &Tag, look_up: &CompileContext<'_>) -> usize {
    match tag.kind {
        _ if tag.money => MONEY_LETTERS,
        TagKind::Enum => {
            let values = look_up.dictionary().enum_values(tag.number);
            values.iter().map(|value| value.chars().count()).max().unwrap_or_default()
        }
        kind => letters(kind),
    }
}

fn letters(kind: TagKind) -> usize {
    match kind {
        TagKind::Int => WHOLE_LETTERS,
        TagKind::Number => NUMBER_LETTERS,
        TagKind::Bool => ANSWER_LETTERS,
        TagKind::Time => DAY_LETTERS,
        TagKind::Text | TagKind::Enum => NAME_LETTERS,
    }
}

#[cfg(test)]
mod tests {
    use crate::compile::compile;
    use playbook::Dictionary;

    /// What is said of one offer, without file, line and fix.
    fn said(offer: &str) -> Vec<String> {
        let text = format!(
            "tags: [{{id: name, type: string}}, {{id: fee, type: number, money: true}}, {{id: kind, type: enum, values: [a, gold]}}]\n\
             channels: {{sms: {{kind: file, path: s}}, email: {{kind: file, path: e}}, app: {{kind: inbound}}}}\noffers:\n  \
             - {{id: a, kind: info, value: {{clv: 1}}, {offer}}}\n"
        );
        let compiled = compile(&[("p.yaml".into(), text)], &Dictionary::default());
        let found = compiled.unwrap_or_else(|mistakes| panic!("{offer}: {mistakes:#?}")).warnings;
        assert!(found.iter().all(|one| one.line == 4), "{found:?}");
        found.into_iter().map(|one| one.message).collect()
    }

    #[test]
    fn an_offer_that_cannot_be_presented_gets_a_warning() {
        let check = |offer: &str, expected: &[&str]| assert_eq!(said(offer), expected, "{offer}");
        check("title: A", &[]);
        check("channels: [sms, app]", &["offer a has no title, and no text for app, sms"]);
        check("content: {sms: {text: Hi}}", &["offer a has no title, and no text for app, email"]);
        check("content: {default: {text: Hi}}", &[]);
        check("title: A, content: {sms: {text: \" \"}}", &["offer a, content of sms is empty"]);
        let asks = "title: A, content: {sms: {text: \"Hi {{ t.name }}\"}}";
        check(asks, &["offer a, content of sms: it is not sent where t.name is not known"]);
        check(&format!("{asks}, rules: {{eligible: has(t.name)}}"), &[]);
        check(&format!("{asks}, channels: [email]"), &[]);
        check("title: A, content: {sms: {text: \"Hi {{ t.name | 'you' }}\"}}", &[]);
        check("title: A, content: {app: {text: \"Hi {{ t.name }}\"}}", &[]);
        let titled = "offer a: its title has a placeholder, which is shown unexpanded in lists of offers";
        check("title: \"{{ t.name }}\"", &[titled]);
    }

    #[test]
    fn a_text_message_of_several_parts_is_warned_of_with_its_longest_words() {
        let check = |text: &str, expected: Option<(usize, usize)>| {
            let told = |(characters, parts)| {
                format!(
                    "offer a, content of sms: with the longest names and amounts it has {characters} characters and is sent in {parts} \
                     parts, each of which is billed"
                )
            };
            let found = said(&format!(
                "title: A, content: {{sms: {{text: \"{text}\"}}, email: {{text: \"{text}\"}}}}"
            ));
            assert_eq!(found, expected.map(told).into_iter().collect::<Vec<_>>(), "{text}");
        };
        let words = |count: usize| "a".repeat(count);
        check(&words(160), None);
        check(&words(161), Some((161, 2)));
        check(&format!("{}{{{{ t.name | 'you' }}}}", words(140)), None);
        check(&format!("{}{{{{ t.name | 'you' }}}}", words(141)), Some((161, 2)));
        check(&format!("{}{{{{ t.fee | '0' }}}}", words(153)), Some((161, 2)));
        check(&format!("{}{{{{ t.kind | '' }}}}", words(157)), Some((161, 2)));
        check(&format!("ł{}", words(70)), Some((71, 2)));
    }
}
