//! Compiles the contents of a message that needs no decision: that of a journey's step, or of an order's result.

use super::context::CompileContext;
use super::languages::check_language;
use super::mails::{MailContext, SmtpChannels, apply_layout};
use super::shared_texts::SharedTexts;
use super::texts::{JourneyPlaceholders, PlaceholderScope, check_texts};
use crate::source::journeys::Translation;
use crate::source::{Located, Text};
use playbook::channels::PREFERRED;
use playbook::contents::ANY_CHANNEL;
use playbook::extras::Variant;
use playbook::{Contents, Name, Value};

pub(super) struct MessageContents {
    /// `None` is the customer's preferred channel.
    pub channel: Option<Name>,
    pub content: Value,
    pub variants: Vec<Variant>,
}

/// Expands shared texts and layouts, and checks the placeholders. The conditions are added to those of `cx`.
pub(super) fn message_contents(
    raw_channel: &Text,
    content: &Located<Value>,
    translations: &[Translation],
    available: JourneyPlaceholders<'_>,
    texts: &SharedTexts<'_>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<MessageContents> {
    let channel = match raw_channel.value.as_str() {
        PREFERRED => {
            cx.refer("channels", PREFERRED);
            None
        }
        name => Some(cx.channel(name, raw_channel.at, label)?),
    };
    let is_smtp = !SmtpChannels::new(cx.source, std::slice::from_ref(raw_channel)).is_empty();

    let mut compile = |raw: &Located<Value>, language: Option<&Text>| {
        language.into_iter().for_each(|language| check_language(language, cx));
        let mut content = texts.expand_message(raw, channel.as_deref(), label, cx).into_owned();
        apply_layout(&mut content, MailContext { purpose: available.purpose, language, is_smtp }, label, cx);
        check_texts(&content.value, content.at, label, PlaceholderScope::Journey(available), cx);
        let packed = Contents::new([(ANY_CHANNEL, &content.value)]);
        cx.large_contents.extend(packed.large());
        (content.value, packed)
    };

    let (content, _) = compile(content, None);
    let variants = Vec::from_iter(translations.iter().map(|variant| {
        let (_, content) = compile(&variant.content, Some(&variant.language));
        Variant { language: Some(variant.language.value.as_str().into()), tone: None, title: None, content }
    }));
    Some(MessageContents { channel, content, variants })
}
