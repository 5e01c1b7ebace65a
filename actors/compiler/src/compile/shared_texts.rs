//! Expands references to shared texts: `content: {sms: {text: ID}}`.
//!
//! Before validation, a reference is replaced by the text for the same channel. Sibling fields are kept. For placeholder checks,
//! see [`super::texts`].

use super::context::CompileContext;
use super::texts::{content_key, refer_to_inputs};
use crate::source::{Located, Offer, SharedText, Source};
use crate::text::nearest;
use playbook::base::case_folding::is_same_name;
use playbook::base::value::Value;
use playbook::contents::ANY_CHANNEL;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The content field that references a shared text. It also receives the expansion of a plain string.
const TEXT: &str = "text";

/// Maximum channels and placements per text.
const KEYS_MAX: usize = 200;

/// The section `texts`, by id.
pub struct SharedTexts<'a>(BTreeMap<&'a str, &'a SharedText>);

impl<'a> SharedTexts<'a> {
    pub fn new(source: &'a Source, cx: &mut CompileContext<'_>) -> Self {
        cx.check_unique(source.texts.iter().map(|text| &text.id), "text");
        let is_usable = |text: &&SharedText| text.content.len() <= KEYS_MAX;
        for text in source.texts.iter().filter(|text| !is_usable(text)) {
            let message = format!("text {} has content for {} channels", text.id.value, text.content.len());
            cx.error(text.id.at, message, format!("use at most {KEYS_MAX}"));
        }
        for text in source.texts.iter().filter(is_usable) {
            let label = cx.enter("texts", &text.id.value);
            for (key, content) in &text.content {
                refer_to_inputs(&content.value, cx);
                if content_key(key, cx).is_none() {
                    cx.channel(key, content.at, &label);
                }
            }
        }
        SharedTexts(
            source.texts.iter().filter(is_usable).map(|text| (text.id.value.as_str(), text)).collect(),
        )
    }

    /// The offer with its references expanded.
    pub fn expand_offer<'b>(&self, offer: &'b Offer, cx: &mut CompileContext<'_>) -> Cow<'b, Offer> {
        let variants = offer.extras.iter().flat_map(|extras| &extras.variants);
        let mut contents =
            variants.flat_map(|variant| variant.content.values()).chain(offer.content.values());
        if self.0.is_empty() || contents.all(|content| content.value.at(TEXT).is_none()) {
            return Cow::Borrowed(offer);
        }
        let label = format!("offer {}", offer.id.value);
        let mut offer = offer.clone();
        // A cell may hold a single word, which is no mistyped id.
        let mut literal = BTreeMap::new();
        if offer.is_table_row() {
            (offer.content, literal) = offer.content.into_iter().partition(|(_, content)| {
                content.value.at(TEXT).and_then(Value::as_text).is_some_and(|name| self.0.contains_key(name))
            });
        }

        let variants = offer.extras.iter_mut().flat_map(|extras| &mut extras.variants);
        for contents in variants.map(|variant| &mut variant.content).chain([&mut offer.content]) {
            *contents = self.expand_contents(contents, &label, cx);
        }
        offer.content.extend(literal);
        Cow::Owned(offer)
    }

    /// A reference under `default` applies to every channel that the text covers and the offer does not.
    pub fn expand_contents(
        &self,
        raw: &BTreeMap<String, Located<Value>>,
        label: &str,
        cx: &mut CompileContext<'_>,
    ) -> BTreeMap<String, Located<Value>> {
        let mut contents = BTreeMap::new();
        for (key, content) in raw {
            let label = format!("{label}, content of {key}");
            match self.resolve(content, &label, cx) {
                Some(text) if key == ANY_CHANNEL => {
                    let is_overridden = |key: &&String| {
                        raw.keys().any(|declared| declared != ANY_CHANNEL && is_same_name(declared, key))
                    };
                    let inherited = text.content.keys().filter(|key| !is_overridden(key));
                    contents
                        .extend(inherited.filter_map(|key| Some((key.clone(), expand(text, key, content)?))));
                }
                Some(text) => {
                    contents.extend(
                        expand_or_report(text, key, content, &label, cx)
                            .map(|expanded| (key.clone(), expanded)),
                    );
                }
                None => {
                    contents.insert(key.clone(), content.clone());
                }
            }
        }
        contents
    }

    /// Expands a message's reference for `channel`. For the preferred channel (`None`), the text's default content is used.
    pub fn expand_message<'b>(
        &self,
        content: &'b Located<Value>,
        channel: Option<&str>,
        label: &str,
        cx: &mut CompileContext<'_>,
    ) -> Cow<'b, Located<Value>> {
        let text = self.resolve(content, label, cx);
        let expanded =
            text.and_then(|text| expand_or_report(text, channel.unwrap_or(ANY_CHANNEL), content, label, cx));
        expanded.map_or(Cow::Borrowed(content), Cow::Owned)
    }

    /// Resolves the shared text that a content references. A single word that resembles an id is an error, because it would be sent to
    /// customers verbatim.
    fn resolve(
        &self,
        content: &Located<Value>,
        label: &str,
        cx: &mut CompileContext<'_>,
    ) -> Option<&'a SharedText> {
        let name = content.value.at(TEXT)?.as_text().filter(|_| !self.0.is_empty())?;
        if let Some(text) = self.0.get(name) {
            cx.refer("texts", name);
            return Some(text);
        }
        let suggestion = nearest(name, self.0.keys().copied());
        if !name.contains(char::is_whitespace) && (suggestion.is_some() || name.contains(['-', '_'])) {
            let fix = suggestion
                .map_or("declare it under texts".into(), |suggestion| format!("did you mean {suggestion}?"));
            cx.unresolved(content.at, format!("{label}: unknown text {name}"), fix);
        }
        None
    }
}

fn expand_or_report(
    text: &SharedText,
    key: &str,
    content: &Located<Value>,
    label: &str,
    cx: &mut CompileContext<'_>,
) -> Option<Located<Value>> {
    let expanded = expand(text, key, content);
    if expanded.is_none() {
        let message = format!("{label}: text {} has no content for {key}", text.id.value);
        cx.error(
            content.at,
            message,
            format!("add {ANY_CHANNEL} to the text, which applies to every channel"),
        );
    }
    expanded
}

/// The text's content for a channel or placement, merged with the reference's sibling fields.
fn expand(text: &SharedText, key: &str, reference: &Located<Value>) -> Option<Located<Value>> {
    let find = |key: &str| {
        text.content.iter().find(|(candidate, _)| is_same_name(candidate, key)).map(|(_, content)| content)
    };
    let channel = key.split_once(':').map_or(key, |(channel, _)| channel);
    let content = find(key).or_else(|| find(channel)).or_else(|| find(ANY_CHANNEL))?;
    let mut fields = match &content.value {
        Value::Map(fields) => fields.clone().into_map(),
        // On the agent desk, a plain string becomes the agent's script.
        content => {
            BTreeMap::from([(if channel == "desk" { "script" } else { TEXT }.to_owned(), content.clone())])
        }
    };
    if let Value::Map(siblings) = &reference.value {
        let siblings = siblings.iter().filter(|(name, _)| *name != TEXT);
        fields.extend(siblings.map(|(name, value)| (name.to_owned(), value.clone())));
    }
    Some(Located { value: Value::Map(fields.into()), at: content.at })
}

#[cfg(test)]
mod tests {
    use crate::compile::compile;
    use playbook::Dictionary;

    #[test]
    fn a_reference_to_an_unknown_shared_text_is_reported() {
        let check = |content: &str, expected: &[&str]| {
            let text = format!(
                "tags: [{{id: mb, type: int}}]\nevents: [{{type: e}}]\nchannels: {{sms: {{kind: file, path: s}}, app: {{kind: inbound}}}}\n\
                 texts:\n  - {{id: welcome, sms: Hi}}\n  - {{id: bye, default: \"{{{{ t.mbb }}}}\"}}\n\
                 offers: [{{id: a, kind: info, title: A, value: {{clv: 1}}, content: {content}}}]\n"
            );
            let found = match compile(&[("p.yaml".into(), text)], &Dictionary::default()) {
                Ok(compiled) => compiled.warnings,
                Err(diagnostics) => diagnostics,
            };
            let found: Vec<String> = found.iter().map(ToString::to_string).collect();
            assert_eq!(found, expected, "{content}");
        };
        check("{sms: {text: welcome}}", &[]);
        check("{default: {text: welcome}}", &[]);
        check("{sms: {text: Hello there}}", &[]);
        check("{sms: {text: Yes}}", &[]);
        check(
            "{sms: {text: wellcome}}",
            &["p.yaml:7: offer a, content of sms: unknown text wellcome; did you mean welcome?"],
        );
        check(
            "{sms: {text: new-year}}",
            &["p.yaml:7: offer a, content of sms: unknown text new-year; declare it under texts"],
        );
        check(
            "{app: {text: welcome}}",
            &[
                "p.yaml:7: offer a, content of app: text welcome has no content for app; add default to the text, which applies to every channel",
            ],
        );
        // An error in a shared text is reported at its declaration.
        check(
            "{sms: {text: bye}}",
            &["p.yaml:6: offer a, content of sms: unknown tag mbb; did you mean mb?"],
        );
    }
}
