//! Renders the texts of an offer or a journey step for one customer: resolves their placeholders and conditions.

use crate::decision::context::DecisionInputs;
use crate::decision::filters::{Operand, apply_filters};
use crate::decision::localiser::{Localised, Voice};
use crate::decision::template::{GapPolicy, Input, RenderError, fill_content, fill_text};
use crate::large_content;
use crate::links::UNSIGNED_LINK;
use playbook::conditions::Conditions;
use playbook::contents::Content;
use playbook::fields::LINK_WORDS;
use playbook::rules::PastResponse;
use playbook::{Facts, Name, Scalar, TagNumber, TagValue, Timestamp, Value};

/// Unknown values that a preview lists.
const GAPS_MAX: usize = 50;

pub(crate) struct Renderer<'a, W> {
    pub facts: DecisionInputs<'a>,
    /// The event fields that a journey has saved.
    pub event: &'a [(Name, Value)],
    pub voice: Voice<'a>,
    pub conditions: &'a Conditions,
    /// Resolves the names that are no tags, such as `price`.
    pub fields: W,
    pub gaps: GapPolicy,
}

/// A content as the customer reads it.
pub(crate) struct Rendered {
    pub content: Value,
    /// What is stored in its place, if it is large.
    pub reference: Option<Value>,
}

impl<W: Fn(&str) -> Option<Operand>> Renderer<'_, W> {
    pub fn content(&self, (content, language): Localised<'_, Content<'_>>) -> Result<Rendered, RenderError> {
        large_content::render(content, self.gaps, self.voice.playbook, &mut |input| {
            self.resolve(input, language)
        })
    }

    /// Renders a script, which can do without a sentence.
    pub fn text(&self, (text, language): Localised<'_, &str>) -> Result<String, RenderError> {
        fill_text("", text, GapPolicy::LeaveSentenceOut, &mut |input| self.resolve(input, language))
    }

    /// The same for a title, which has no conditions.
    pub fn title(&self, (title, language): Localised<'_, &Name>) -> Result<String, RenderError> {
        fill_text("", title, GapPolicy::LeaveSentenceOut, &mut |input| match input {
            Input::Placeholder(_) => self.resolve(input, language),
            Input::Condition(_) => Value::Null,
        })
    }

    /// The content with `[label]` for each unknown value, and the names of these placeholders.
    pub fn preview(&self, (content, language): Localised<'_, Content<'_>>) -> (Value, Vec<String>) {
        let mut gaps: Vec<String> = Vec::new();
        let filled = fill_content(content, GapPolicy::RenderNothing, &mut |input| match (
            self.resolve(input, language),
            input,
        ) {
            (Value::Null, Input::Placeholder(placeholder)) => {
                let name = placeholder.name;
                if gaps.len() < GAPS_MAX && !gaps.iter().any(|gap| gap == name) {
                    gaps.push(name.to_owned());
                }
                let tag = name.strip_prefix("t.").and_then(|id| self.voice.playbook.tag(id));
                Value::Text(format!("[{}]", tag.map_or(name, |tag| &tag.text)))
            }
            (value, _) => value,
        });
        (filled.unwrap_or_else(|_| content.value()), gaps)
    }

    fn resolve(&self, input: Input<'_>, language: Option<&str>) -> Value {
        let playbook = self.voice.playbook;
        match input {
            Input::Condition(text) => self.conditions.get(text).map_or(Value::Null, |rule| {
                // A tag may have become private since an earlier version of a journey was compiled.
                let is_private = |tag: TagNumber| playbook.tags.get(&tag).is_some_and(|tag| tag.private);
                Value::Bool(!rule.reads_tags().any(is_private) && rule.holds(self) == Some(true))
            }),
            // Only a message that is sent has the link.
            Input::Placeholder(one)
                if self.gaps == GapPolicy::RenderNothing && LINK_WORDS.contains(&one.name) =>
            {
                Value::Text(UNSIGNED_LINK.to_owned())
            }
            Input::Placeholder(one) => {
                let value = one
                    .name
                    .strip_prefix("t.")
                    .map_or_else(|| (self.fields)(one.name), |id| self.tag_operand(id));
                // Data from outside must not place the customer's link, for example in another site's URL.
                let text = apply_filters(one, value, &self.voice, language)
                    .filter(|text| !text.contains(UNSIGNED_LINK));
                text.map_or(Value::Null, Value::Text)
            }
        }
    }

    fn tag_operand(&self, id: &str) -> Option<Operand> {
        let tag = self.voice.playbook.tag(id).filter(|tag| !tag.private)?;
        Some(self.voice.operand(tag.number, self.facts.tag(tag.number)?))
    }
}

impl<W> Facts for Renderer<'_, W> {
    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.facts.tag(tag)
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        self.facts.context(path)
    }

    fn data(&self, path: &str) -> Option<Scalar<'_>> {
        Scalar::of(&self.event.iter().find(|(name, _)| **name == *path)?.1)
    }

    fn owns(&self, product: &str) -> bool {
        self.facts.owns(product)
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        self.facts.responded(past)
    }

    fn now(&self) -> Timestamp {
        self.facts.now
    }
}
