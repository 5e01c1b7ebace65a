//! Renders the texts of an offer or a journey step for one customer: resolves their placeholders and conditions.

use crate::profile::context::DecisionInputs;
use crate::rendering::filters::{Operand, apply_filters};
use crate::rendering::large_content::{self, RenderedContent};
use crate::rendering::links::UNSIGNED_LINK;
use crate::rendering::localiser::{Localised, Localiser};
use crate::rendering::template::{
    Input, MissingValuePolicy, NumberStyle, RenderError, fill_content, fill_text,
};
use playbook::base::arithmetic::Arithmetic;
use playbook::base::decision_request::Direction;
use playbook::conditions::{Conditions, Syntax};
use playbook::contents::Content;
use playbook::fields::LINK_PLACEHOLDERS;
use playbook::offer::Offer;
use playbook::placeholder::{Filter, Piece, pieces};
use playbook::rules::PastResponse;
use playbook::{Name, RuleInputs, Scalar, TagNumber, TagValue, Timestamp, Value};

/// The maximum number of missing values that a preview lists.
const MISSING_VALUES_MAX: usize = 50;

pub(crate) struct Renderer<'a, W> {
    pub inputs: DecisionInputs<'a>,
    /// The event fields that a journey has saved.
    pub event: &'a [(Name, Value)],
    pub localiser: Localiser<'a>,
    pub conditions: &'a Conditions,
    /// Resolves placeholders other than tags, such as `price`.
    pub fields: W,
    pub on_missing: MissingValuePolicy,
    /// The message's purpose, which decides whether it has its channel's footer.
    pub purpose: &'a str,
}

impl<W: Fn(&str, &Localiser<'_>) -> Option<Operand>> Renderer<'_, W> {
    pub fn content(
        &self,
        (content, language): Localised<'_, Content<'_>>,
    ) -> Result<RenderedContent, RenderError> {
        let rendered = large_content::render(
            content,
            self.localiser.syntax(),
            self.on_missing,
            self.localiser.playbook,
            &mut |input| self.resolve(input, language),
        )?;
        Ok(self.append_footer(rendered, language))
    }

    /// The content of an offer that has none for the channel: its title, or else its id.
    pub fn title_content(&self, offer: &Offer) -> RenderedContent {
        let (title, language) = self.localiser.title(offer);
        let title = self.title(offer, (title, language)).unwrap_or_else(|_| offer.id.to_string());
        let content = Value::Map([("title", Value::Text(title))].into());
        self.append_footer(RenderedContent { content, reference: None }, language)
    }

    /// Renders a script, omitting sentences with missing values.
    pub fn text(&self, (text, language): Localised<'_, &str>) -> Result<String, RenderError> {
        fill_text("", text, self.localiser.syntax(), MissingValuePolicy::OmitSentence, &mut |input| {
            self.resolve(input, language)
        })
    }

    /// Renders a title like a script, but without evaluating conditions.
    pub fn title(
        &self,
        offer: &Offer,
        (title, language): Localised<'_, &Name>,
    ) -> Result<String, RenderError> {
        if offer.is_table_row() {
            return Ok(title.to_string());
        }

        fill_text("", title, self.localiser.syntax(), MissingValuePolicy::OmitSentence, &mut |input| {
            match input {
                Input::Placeholder(..) => self.resolve(input, language),
                Input::Condition(_) => Value::Null,
            }
        })
    }

    /// The content with `[label]` for each unknown value, and the names of these placeholders.
    pub fn preview(&self, (content, language): Localised<'_, Content<'_>>) -> (Value, Vec<String>) {
        let mut missing: Vec<String> = Vec::new();
        let filled =
            fill_content(content, self.localiser.syntax(), MissingValuePolicy::RenderNothing, &mut |input| {
                match (self.resolve(input, language), input) {
                    (Value::Null, Input::Placeholder(placeholder, _)) => {
                        let name = placeholder.name;
                        if missing.len() < MISSING_VALUES_MAX
                            && !missing.iter().any(|existing| existing == name)
                        {
                            missing.push(name.to_owned());
                        }
                        let tag = name.strip_prefix("t.").and_then(|id| self.localiser.playbook.tag(id));
                        Value::Text(format!("[{}]", tag.map_or(name, |tag| &tag.text)))
                    }
                    (value, _) => value,
                }
            });
        let content = filled.unwrap_or_else(|_| content.value());
        (self.append_footer(RenderedContent { content, reference: None }, language).content, missing)
    }

    /// Every message gets its footer here, so all that is stored, counted or shown afterwards includes it.
    fn append_footer(&self, rendered: RenderedContent, translation: Option<&str>) -> RenderedContent {
        let request = self.inputs.request;
        if request.direction == Direction::Inbound {
            return rendered;
        }
        let channel = self.localiser.playbook.channels.get(&request.channel);
        let language = self.localiser.text_language(translation);
        let Some(footer) = channel.and_then(|channel| channel.footer_for(self.purpose, language)) else {
            return rendered;
        };

        let filled = pieces(footer).map(|piece| match piece {
            Piece::Literal(literal) => literal,
            _ => UNSIGNED_LINK,
        });
        rendered.with_footer(&String::from_iter(filled))
    }

    fn resolve(&self, input: Input<'_>, language: Option<&str>) -> Value {
        let playbook = self.localiser.playbook;
        match input {
            Input::Condition(text) => self.conditions.get(text).map_or(Value::Null, |rule| {
                let is_translated = rule.text() != text;
                if is_translated && self.localiser.syntax() == Syntax::Basic {
                    return Value::Null;
                }
                // Offers share their compiled conditions, and released playbooks may have forbidden ones.
                if self.localiser.syntax() == Syntax::Liquid
                    && rule.reads_tags().any(|tag| self.is_forbidden(tag))
                {
                    return Value::Null;
                }
                // A tag may have become private since an earlier version of a journey was compiled.
                let is_private = |tag: TagNumber| playbook.tags.get(&tag).is_some_and(|tag| tag.private);
                Value::Bool(!rule.reads_tags().any(is_private) && rule.holds(self) == Some(true))
            }),
            // Link placeholders are resolved only in messages that are sent.
            Input::Placeholder(placeholder, _)
                if self.on_missing == MissingValuePolicy::RenderNothing
                    && LINK_PLACEHOLDERS.contains(&placeholder.name) =>
            {
                Value::Text(UNSIGNED_LINK.to_owned())
            }
            Input::Placeholder(placeholder, style) => {
                let has_digits_filter = placeholder.filters().any(|filter| filter == Filter::Digits);
                let localiser = self
                    .localiser
                    .for_placeholder(language, if has_digits_filter { NumberStyle::Plain } else { style });
                let value = placeholder.name.strip_prefix("t.").map_or_else(
                    || (self.fields)(placeholder.name, &localiser),
                    |id| self.tag_operand(id, &localiser),
                );
                // Data from outside must not place the customer's link, for example in another site's URL.
                let text = apply_filters(placeholder, value, &localiser)
                    .filter(|text| !text.contains(UNSIGNED_LINK));
                text.map_or(Value::Null, Value::Text)
            }
        }
    }

    /// Whether the offer's purpose or partner forbids reading the tag.
    fn is_forbidden(&self, tag: TagNumber) -> bool {
        let Some(offer) = self.inputs.offer else { return false };
        let playbook = self.inputs.playbook;
        let basis = playbook.tags.get(&tag).and_then(|tag| tag.basis.as_deref());
        let owner = offer.owner.strip_prefix("partner:");
        let partner = playbook.partners.iter().find(|partner| owner == Some(&*partner.id));
        basis.is_some_and(|basis| !basis.permits(&offer.purpose))
            || partner.is_some_and(|partner| !partner.tags.contains(&tag))
    }

    fn tag_operand(&self, id: &str, localiser: &Localiser<'_>) -> Option<Operand> {
        let tag = self.localiser.playbook.tag(id).filter(|tag| !tag.private)?;
        Some(localiser.operand(tag.number, self.inputs.text_tag(tag.number, Some(self.purpose))?))
    }
}

impl<W> RuleInputs for Renderer<'_, W> {
    fn arithmetic(&self) -> Arithmetic {
        self.inputs.arithmetic()
    }

    fn tag(&self, tag: TagNumber) -> Option<&TagValue> {
        self.inputs.tag(tag)
    }

    fn context(&self, path: &str) -> Option<Scalar<'_>> {
        self.inputs.context(path)
    }

    fn data(&self, path: &str) -> Option<Scalar<'_>> {
        Scalar::from_value(&self.event.iter().find(|(name, _)| **name == *path)?.1)
    }

    fn owns(&self, product: &str) -> bool {
        self.inputs.owns(product)
    }

    fn responded(&self, past: &PastResponse) -> Option<bool> {
        self.inputs.responded(past)
    }

    fn zone(&self) -> Option<jiff::tz::TimeZone> {
        self.inputs.zone()
    }

    fn now(&self) -> Timestamp {
        self.inputs.now
    }
}
