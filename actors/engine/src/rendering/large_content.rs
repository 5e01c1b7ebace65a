//! Stores a large content once, in its playbook. The outbox and the decision log hold a reference instead: the playbook's id, the
//! template's hash, and the value of each distinct placeholder and condition, in the order of their first use.
//!
//! Expanding a reference needs no customer data, so a retry and the log give the text that was first rendered.

use crate::rendering::template::{
    Input, MissingValuePolicy, NumberStyle, RenderError, Resolve, fill_content,
};
use playbook::conditions::Syntax;
use playbook::contents::{Content, REFERENCE};
use playbook::footer::with_footer;
use playbook::{Contents, Playbook, Value};
use std::borrow::Cow;
use std::collections::HashMap;

/// Fields stored alongside a reference, for the contact history.
const HEADINGS: [&str; 2] = ["subject", "title"];
/// Precedes the values of a content that was rendered with [`Syntax::Liquid`]. No value is a number.
const LIQUID_MARKER: i64 = 2;
/// The field of a reference that holds the channel's footer.
const FOOTER: &str = "$footer";

/// Content rendered for one customer.
pub(crate) struct RenderedContent {
    pub content: Value,
    /// The reference that is stored instead, if the content is large.
    pub reference: Option<Value>,
}

impl RenderedContent {
    pub fn with_footer(self, footer: &str) -> Self {
        let reference = self.reference.map(|reference| {
            let Value::Map(fields) = reference else { return reference };
            let field = (FOOTER.into(), Value::Text(footer.to_owned()));
            Value::Map(fields.into_entries().chain([field]).collect())
        });
        RenderedContent { content: with_footer(self.content, footer), reference }
    }
}

/// The id of the playbook that has the template; `None` if the content is not a reference.
pub fn playbook_of(content: &Value) -> Option<&str> {
    reference_fields(content)?.first()?.as_text()
}

/// The full content; `None` for a reference to a template that this playbook lacks.
pub fn expand<'a>(content: &'a Value, playbook: &Playbook) -> Option<Cow<'a, Value>> {
    let Some([_, Value::Int(key), Value::Bool(is_strict), values @ ..]) = reference_fields(content) else {
        return Some(Cow::Borrowed(content));
    };
    let template = Contents::new([("", playbook.large_contents.get(&key.cast_unsigned())?)]);
    let on_missing =
        if *is_strict { MissingValuePolicy::RenderNothing } else { MissingValuePolicy::OmitSentence };
    let (syntax, values) = match values {
        [Value::Int(LIQUID_MARKER), values @ ..] => (Syntax::Liquid, values),
        _ => (Syntax::Basic, values),
    };
    let mut values = values.iter().cloned();
    let filled =
        fill_memoised(template.get("")?, syntax, on_missing, &mut |_| values.next().unwrap_or_default())
            .ok()?;
    Some(Cow::Owned(match content.at(FOOTER).and_then(Value::as_text) {
        Some(footer) => with_footer(filled, footer),
        None => filled,
    }))
}

pub(crate) fn render(
    template: Content<'_>,
    syntax: Syntax,
    on_missing: MissingValuePolicy,
    playbook: &Playbook,
    resolve: Resolve<'_>,
) -> Result<RenderedContent, RenderError> {
    let Some(key) = template.large_key().filter(|key| playbook.large_contents.contains_key(key)) else {
        return Ok(RenderedContent {
            content: fill_content(template, syntax, on_missing, resolve)?,
            reference: None,
        });
    };
    let is_strict = on_missing == MissingValuePolicy::RenderNothing;
    let mut fields =
        vec![Value::Text(playbook.id.to_string()), Value::Int(key.cast_signed()), Value::Bool(is_strict)];
    if syntax == Syntax::Liquid {
        fields.push(Value::Int(LIQUID_MARKER));
    }
    let content = fill_memoised(template, syntax, on_missing, &mut |input| {
        let value = resolve(input);
        fields.push(value.clone());
        value
    })?;
    let headings = HEADINGS.into_iter().filter_map(|name| Some((name, content.at(name)?.clone())));
    let reference = Value::Map(headings.chain([(REFERENCE, Value::List(fields))]).collect());
    Ok(RenderedContent { content, reference: Some(reference) })
}

fn reference_fields(content: &Value) -> Option<&[Value]> {
    let Value::List(fields) = content.at(REFERENCE)? else { return None };
    Some(fields)
}

fn fill_memoised(
    template: Content<'_>,
    syntax: Syntax,
    on_missing: MissingValuePolicy,
    resolve: Resolve<'_>,
) -> Result<Value, RenderError> {
    let mut cache: HashMap<(String, Option<NumberStyle>), Value> = HashMap::new();
    fill_content(template, syntax, on_missing, &mut |input| {
        let key = match input {
            Input::Placeholder(placeholder, style) => (placeholder.source.to_owned(), Some(style)),
            Input::Condition(rule) => (rule.to_owned(), None),
        };
        cache.entry(key).or_insert_with(|| resolve(input)).clone()
    })
}
