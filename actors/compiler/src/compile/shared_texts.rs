//! Expands references to shared texts: `content: {sms: {text: ID}}`.
//!
//! Before validation, a reference is replaced by the text for the same channel. Sibling fields are kept. For placeholder checks,
//! see [`super::texts`].

use super::context::CompileContext;
use super::texts::content_key;
use crate::source::{Located, Offer, SharedText, Source};
use crate::text::nearest;
use playbook::base::case_folding::is_same_name;
use playbook::base::value::Value;
use playbook::contents::ANY_CHANNEL;
use std::borrow::Cow;
use std::collections::BTreeMap;

/// The field of a content that names a text, and that holds one of which only the words are written.
const TEXT: &str = "text";

/// Maximum channels and placements per text.
const KEYS_MAX: usize = 200;

/// The section `texts`, by id.
pub struct SharedTexts<'a>(BTreeMap<&'a str, &'a SharedText>);

impl<'a> SharedTexts<'a> {
    pub fn of(source: &'a Source, look_up: &mut CompileContext<'_>) -> Self {
        look_up.check_unique(source.texts.iter().map(|text| &text.id), "text");
        let is_usable = |text: &&SharedText| text.content.len() <= KEYS_MAX;
        for text in source.texts.iter().filter(|text| !is_usable(text)) {
            let what = format!("text {} has content for {} channels", text.id.value, text.content.len());
            look_up.error(text.id.at, what, format!("use at most {KEYS_MAX}"));
        }
        for text in source.texts.iter().filter(is_usable) {
            for (key, words) in &text.content {
                if content_key(key, look_up).is_none() {
                    look_up.channel(key, words.at, format_args!("text {}", text.id.value));
                }
            }
        }
        SharedTexts(
            source.texts.iter().filter(is_usable).map(|text| (text.id.value.as_str(), text)).collect(),
        )
    }

    /// The offer with its references expanded.
    pub fn put_into_offer<'b>(&self, offer: &'b Offer, look_up: &mut CompileContext<'_>) -> Cow<'b, Offer> {
        if self.0.is_empty() {
            return Cow::Borrowed(offer);
        }
        let about = format!("offer {}", offer.id.value);
        let mut offer = offer.clone();
        let variants = offer.extras.iter_mut().flat_map(|extras| &mut extras.variants);
        for contents in variants.map(|variant| &mut variant.content).chain([&mut offer.content]) {
            *contents = self.put_into_contents(contents, &about, look_up);
        }
        Cow::Owned(offer)
    }

    /// A reference under `default` applies to every channel that the text covers and the offer does not.
    pub fn put_into_contents(
        &self,
        written: &BTreeMap<String, Located<Value>>,
        about: &str,
        look_up: &mut CompileContext<'_>,
    ) -> BTreeMap<String, Located<Value>> {
        let mut contents = BTreeMap::new();
        for (key, content) in written {
            let about = format!("{about}, content of {key}");
            match self.named_by(content, &about, look_up) {
                Some(text) if key == ANY_CHANNEL => {
                    let own = |key: &&String| {
                        written.keys().any(|own| own != ANY_CHANNEL && is_same_name(own, key))
                    };
                    let others = text.content.keys().filter(|key| !own(key));
                    contents.extend(others.filter_map(|key| Some((key.clone(), words(text, key, content)?))));
                }
                Some(text) => {
                    contents.extend(
                        words_or_finding(text, key, content, &about, look_up).map(|it| (key.clone(), it)),
                    );
                }
                None => {
                    contents.insert(key.clone(), content.clone());
                }
            }
        }
        contents
    }

    /// What a message says in a channel; to the preferred one, whichever that is, what the text says everywhere.
    pub fn put_into_message<'b>(
        &self,
        content: &'b Located<Value>,
        channel: Option<&str>,
        about: &str,
        look_up: &mut CompileContext<'_>,
    ) -> Cow<'b, Located<Value>> {
        let text = self.named_by(content, about, look_up);
        let told = text
            .and_then(|text| words_or_finding(text, channel.unwrap_or(ANY_CHANNEL), content, about, look_up));
        told.map_or(Cow::Borrowed(content), Cow::Owned)
    }

    /// The text that a content names. A single word that is nearly an id, or looks like one, would be sent to customers.
    fn named_by(
        &self,
        content: &Located<Value>,
        about: &str,
        look_up: &mut CompileContext<'_>,
    ) -> Option<&'a SharedText> {
        let name = content.value.at(TEXT)?.as_text().filter(|_| !self.0.is_empty())?;
        if let Some(text) = self.0.get(name) {
            return Some(text);
        }
        let near = nearest(name, self.0.keys().copied());
        if !name.contains(char::is_whitespace) && (near.is_some() || name.contains(['-', '_'])) {
            let fix = near.map_or("declare it under texts".into(), |near| format!("did you mean {near}?"));
            look_up.error(content.at, format!("{about}: unknown text {name}"), fix);
        }
        None
    }
}

fn words_or_finding(
    text: &SharedText,
    key: &str,
    content: &Located<Value>,
    about: &str,
    look_up: &mut CompileContext<'_>,
) -> Option<Located<Value>> {
    let found = words(text, key, content);
    if found.is_none() {
        let what = format!("{about}: text {} has no content for {key}", text.id.value);
        look_up.error(
            content.at,
            what,
            format!("add {ANY_CHANNEL} to the text, which applies to every channel"),
        );
    }
    found
}

/// What a text says in a channel, or at a placement, with the fields that stand beside its name.
fn words(text: &SharedText, key: &str, named: &Located<Value>) -> Option<Located<Value>> {
    let under =
        |key: &str| text.content.iter().find(|(own, _)| is_same_name(own, key)).map(|(_, words)| words);
    let channel = key.split_once(':').map_or(key, |(channel, _)| channel);
    let words = under(key).or_else(|| under(channel)).or_else(|| under(ANY_CHANNEL))?;
    let mut fields = match &words.value {
        Value::Map(fields) => fields.clone().into_map(),
        // An agent reads a script.
        words => {
            BTreeMap::from([(if channel == "desk" { "script" } else { TEXT }.to_owned(), words.clone())])
        }
    };
    if let Value::Map(beside) = &named.value {
        let beside = beside.iter().filter(|(name, _)| *name != TEXT);
        fields.extend(beside.map(|(name, value)| (name.to_owned(), value.clone())));
    }
    Some(Located { value: Value::Map(fields.into()), at: words.at })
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
                Err(mistakes) => mistakes,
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
