//! Template rendering for offers, journeys and scripts.
//!
//! `{{ t.first_name | 'there' }}` becomes the customer's name, or else `there`. Substituted values are never expanded again. The
//! caller resolves the values.

use playbook::Value;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::conditions::{Syntax, select_branches};
use playbook::contents::Content;
use playbook::escaping::{Escaper, TextFormat};
use playbook::placeholder::{Piece, Placeholder, pieces};

/// A value that a template needs resolved.
#[derive(Clone, Copy)]
pub enum Input<'a> {
    /// Resolves to a text, or to null if it is unknown.
    Placeholder(Placeholder<'a>, NumberStyle),
    /// Resolves to a boolean, or to null if it is not a valid rule.
    Condition(&'a str),
}

/// How a placeholder writes numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum NumberStyle {
    /// With separators, for people.
    Grouped,
    /// As plain digits, for programs.
    Plain,
}

pub type Resolve<'a> = &'a mut dyn FnMut(Input<'_>) -> Value;

/// How to handle a placeholder that has neither a value nor a default.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MissingValuePolicy {
    /// Omit its sentence: in a live interaction the rest is still useful.
    OmitSentence,
    /// Render nothing: half a message is worse than none, and costs as much.
    RenderNothing,
}

impl MissingValuePolicy {
    /// Outbound messages must be complete. Inbound content and agent or IVR scripts may omit a sentence.
    pub fn for_request(request: &DecisionRequest) -> Self {
        match (request.direction, &*request.channel) {
            (Direction::Inbound, _) | (_, "desk" | "ivr") => MissingValuePolicy::OmitSentence,
            (Direction::Outbound, _) => MissingValuePolicy::RenderNothing,
        }
    }
}

/// Why a text can't be rendered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RenderError {
    /// The text is missing or empty.
    Missing,
    /// This placeholder has no value and no default.
    Unknown(String),
}

impl RenderError {
    pub fn detail(&self) -> String {
        match self {
            RenderError::Missing => "there is no text for it".into(),
            RenderError::Unknown(name) => format!("{name} is not known, and its text has no default for it"),
        }
    }
}

/// Renders one text. Its field's name may say that it holds HTML or a URL.
///
/// # Errors
/// The unknown placeholder, if it leaves nothing to render.
pub fn fill_text(
    field: &str,
    template: &str,
    syntax: Syntax,
    on_missing: MissingValuePolicy,
    resolve: Resolve<'_>,
) -> Result<String, RenderError> {
    let mut evaluate = |rule: &str| match resolve(Input::Condition(rule)) {
        Value::Bool(result) => Some(result),
        _ => None,
    };

    // Invalid conditions are literal text: stored playbooks may have them.
    let mut select = |syntax: Syntax, end_tags: &[&str]| {
        let has_blocks = template.contains("{%") && end_tags.iter().any(|tag| template.contains(tag));
        if has_blocks { select_branches(template, syntax, &mut evaluate) } else { None }
    };
    let selected = if syntax == Syntax::Liquid { select(syntax, &["endunless", "endcomment"]) } else { None };
    let selected = match selected.or_else(|| select(Syntax::Basic, &["endif"])) {
        Some(selected) => selected,
        None if template.contains("{{") => pieces(template).collect(),
        None => return Ok(template.to_owned()),
    };

    let mut escaper = Escaper::new(TextFormat::detect(field, template));
    let mut before_sentence = escaper;
    let mut output = String::with_capacity(template.len());
    let mut unknown = None;
    // The start of the current sentence in `output`, and whether it has a missing value.
    let mut sentence_start = 0;
    let mut is_incomplete = false;

    for piece in selected {
        let name = match piece {
            Piece::Literal(mut literal) => {
                while let Some(end) = end_of_sentence(literal) {
                    let (last, after) = literal.split_at(end);
                    output.push_str(last);
                    if is_incomplete {
                        output.truncate(sentence_start);
                        escaper = before_sentence;
                        escaper.scan_appended(&output);
                    }
                    before_sentence = escaper;
                    (sentence_start, is_incomplete, literal) = (output.len(), false, after);
                }
                output.push_str(literal);
                continue;
            }
            Piece::Placeholder(placeholder) => {
                let is_in_link = syntax == Syntax::Liquid && escaper.is_in_link(&output);
                let style = if is_in_link { NumberStyle::Plain } else { NumberStyle::Grouped };
                if let Value::Text(text) = resolve(Input::Placeholder(placeholder, style)) {
                    escaper.push_value(&mut output, &text);
                    continue;
                }
                placeholder.name
            }
            Piece::Unclosed => "{{",
        };

        is_incomplete = true;
        unknown.get_or_insert_with(|| RenderError::Unknown(name.to_owned()));
    }

    if is_incomplete {
        output.truncate(sentence_start);
    }
    match unknown {
        Some(unknown) if on_missing == MissingValuePolicy::RenderNothing || output.trim().is_empty() => {
            Err(unknown)
        }
        _ => {
            output.truncate(output.trim_end().len());
            Ok(output)
        }
    }
}

/// Renders every text of a content. Where sentences may be omitted, so may whole texts, provided one remains.
///
/// # Errors
/// The first text's error, if nothing is left to render.
pub fn fill_content(
    template: Content<'_>,
    syntax: Syntax,
    on_missing: MissingValuePolicy,
    resolve: Resolve<'_>,
) -> Result<Value, RenderError> {
    let mut first_error = None;
    let content = template.map_strings(&mut |field, text| {
        fill_text(field, text, syntax, on_missing, resolve).unwrap_or_else(|error| {
            first_error.get_or_insert(error);
            String::new()
        })
    });
    match first_error {
        None => Ok(content),
        Some(error) if on_missing == MissingValuePolicy::RenderNothing || content.is_blank() => Err(error),
        Some(_) => Ok(content.without_blanks()),
    }
}

/// The offset just after the first `.`, `!` or `?` and its following space.
fn end_of_sentence(text: &str) -> Option<usize> {
    let ends = |pair: &[u8]| matches!(pair, [b'.' | b'!' | b'?', b' ']);
    text.as_bytes().windows(2).position(ends).map(|ix| ix + 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve(input: Input<'_>) -> Value {
        let text = match input {
            Input::Condition(rule) => return rule.parse().map_or(Value::Null, Value::Bool),
            Input::Placeholder(placeholder, _) if placeholder.name == "t.name" => Some("Ann"),
            Input::Placeholder(placeholder, _) if placeholder.name == "t.odd" => {
                Some("{{ t.name }}. مريم 🙂 ")
            }
            Input::Placeholder(placeholder, _) => placeholder.default,
        };
        text.map_or(Value::Null, |text| Value::Text(text.to_owned()))
    }

    #[test]
    fn the_first_branch_that_holds_is_rendered() {
        let check = |template: &str, expected: &str| {
            assert_eq!(
                fill_text("", template, Syntax::Liquid, MissingValuePolicy::RenderNothing, &mut resolve)
                    .as_deref(),
                Ok(expected)
            );
        };
        check("{% if false %}{{ t.gone }}{% elsif true %}b{% elsif true %}c{% else %}d{% endif %}", "b");
        check("{%if false%}{% if true %}a{% else %}b{% endif %}{%else%}{{ t.name }}{%endif%}!", "Ann!");
        check("a\n{%- if true -%}\n b {%- endif -%} {%- if true %}c{% endif %}", "abc");
        for literal in
            ["5{% off ", "{% if x %}a{% endif %}", "{% if true %}a", "{% endif %}", "{% for a %}{%}"]
        {
            check(literal, literal);
        }
    }

    #[test]
    fn text_never_renders_with_a_missing_value() {
        let check = |template: &str, lenient: Option<&str>, strict: Option<&str>| {
            let render = |on_missing| fill_text("", template, Syntax::Liquid, on_missing, &mut resolve).ok();
            assert_eq!(render(MissingValuePolicy::OmitSentence).as_deref(), lenient, "{template}");
            assert_eq!(render(MissingValuePolicy::RenderNothing).as_deref(), strict, "{template}");
        };
        let check_both = |template: &str, expected: Option<&str>| check(template, expected, expected);
        check_both("2.5 GB. ", Some("2.5 GB. "));
        check_both("", Some(""));
        check_both("Hi {{ t.name }}!", Some("Hi Ann!"));
        check_both("Hi {{ t.name | 'there' }}!", Some("Hi Ann!"));
        check_both("Hi {{ t.gone | 'there' }}!", Some("Hi there!"));
        check_both("Hi{{ t.gone | '' }}!", Some("Hi!"));
        check_both("Hi {{ t.gone }}!", None);
        check_both("Hi {{ t.name", None);
        check("Hi {{ t.gone }}! Room for 2.5 GB. Really.", Some("Room for 2.5 GB. Really."), None);
        check("Room. Hi {{ t.gone }} and {{ t.name }}.", Some("Room."), None);
    }

    #[test]
    fn substituted_values_are_not_expanded() {
        let rendered = fill_text(
            "",
            "{{ t.odd }}| {{ t.gone | '{{ t.name }}' }}",
            Syntax::Liquid,
            MissingValuePolicy::RenderNothing,
            &mut resolve,
        );
        assert_eq!(rendered.as_deref(), Ok("{{ t.name }}. مريم 🙂 | {{ t.name }}"));
    }

    /// With a quadratic renderer, this test takes hours.
    #[test]
    fn rendering_is_linear_in_the_length_of_the_text() {
        const COUNT: usize = 100_000;
        let check = |field: &str, start: &str, repeated: &str, expected: &str| {
            let template = format!("{start}{}", repeated.repeat(COUNT));
            let text =
                fill_text(field, &template, Syntax::Liquid, MissingValuePolicy::OmitSentence, &mut resolve)
                    .expect("a text");
            assert!(text == format!("{start}{}", expected.repeat(COUNT)).trim_end(), "{field}: {text:.80}");
        };
        check("text", "", "{{t.name}}", "Ann");
        check("text", "", "{%if true%}a{%endif%}{% ", "a{% ");
        check("text", &"{% if ".repeat(COUNT), "{%if false%}a{%endif%}", "");
        check("url", "https://a.example/", "{{x|'&'}}", "%26");
        check("html", "<a ", "b={{x|'1 2'}} ", "b=1&#32;2 ");
        check("html", &"Hi. ".repeat(COUNT), "{{t.name}}{{x}}. ", "");
    }

    #[test]
    fn an_omitted_sentence_does_not_affect_escaping() {
        let template = "Hi. <a href='/{{t.name}}{{x}}. {{x|'a b'}}";
        assert_eq!(
            fill_text("html", template, Syntax::Liquid, MissingValuePolicy::OmitSentence, &mut resolve)
                .as_deref(),
            Ok("Hi. a b")
        );
    }

    #[test]
    fn error_names_the_unknown_placeholder() {
        let rendered = fill_text(
            "",
            "{{ t.name }} {{ event.order }} {{ t.gone }}",
            Syntax::Liquid,
            MissingValuePolicy::RenderNothing,
            &mut resolve,
        );
        assert_eq!(rendered, Err(RenderError::Unknown("event.order".into())));
    }
}
