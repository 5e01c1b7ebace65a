//! Template rendering for offers, journeys and scripts.
//!
//! `{{ t.first_name | 'there' }}` becomes the customer's name, or else `there`. Substituted values are never expanded again. The
//! values come from [`super::renderer`].

use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::value::Value;
use playbook::conditions::select_branches;
use playbook::contents::Content;
use playbook::escaping::{Escaper, TextFormat};
use playbook::placeholder::{Piece, Placeholder, pieces};

/// What a template needs to know.
#[derive(Clone, Copy)]
pub enum Input<'a> {
    /// Resolves to a text, or to null if it is unknown.
    Placeholder(Placeholder<'a>),
    /// Resolves to a boolean, or to null if it is no valid rule.
    Condition(&'a str),
}

pub type Resolve<'a> = &'a mut dyn FnMut(Input<'_>) -> Value;

/// What is done about a placeholder that has neither a value nor a default.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GapPolicy {
    /// Omit its sentence: in a live interaction the rest is still useful.
    LeaveSentenceOut,
    /// Render nothing: half a message is worse than none, and costs as much.
    RenderNothing,
}

impl GapPolicy {
    /// What is sent is sent whole. An agent or a voice can do without a sentence.
    pub fn of(request: &DecisionRequest) -> Self {
        match (request.direction, &*request.channel) {
            (Direction::Inbound, _) | (_, "desk" | "ivr") => GapPolicy::LeaveSentenceOut,
            (Direction::Outbound, _) => GapPolicy::RenderNothing,
        }
    }
}

/// Why a text can't be rendered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RenderError {
    /// There is none, or it is empty.
    Missing,
    /// This is not known and has no default.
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
    gaps: GapPolicy,
    resolve: Resolve<'_>,
) -> Result<String, RenderError> {
    let mut holds = |rule: &str| match resolve(Input::Condition(rule)) {
        Value::Bool(holds) => Some(holds),
        _ => None,
    };
    // Invalid conditions are literal text: stored playbooks may have them.
    let has_conditions = template.contains("{%") && template.contains("endif");
    let selected = match has_conditions.then(|| select_branches(template, &mut holds)).flatten() {
        Some(selected) => selected,
        None if template.contains("{{") => pieces(template).collect(),
        None => return Ok(template.to_owned()),
    };
    let mut escaper = Escaper::new(TextFormat::of(field, template));
    let mut before_sentence = escaper;
    let mut told = String::with_capacity(template.len());
    let mut unknown = None;
    // Where the sentence at hand begins in `told`, and whether something in it is not known.
    let (mut begins, mut lacks) = (0, false);
    for piece in selected {
        let name = match piece {
            Piece::Words(mut words) => {
                while let Some(end) = end_of_sentence(words) {
                    let (last, after) = words.split_at(end);
                    told.push_str(last);
                    if lacks {
                        told.truncate(begins);
                        escaper = before_sentence;
                        escaper.catch_up(&told);
                    }
                    before_sentence = escaper;
                    (begins, lacks, words) = (told.len(), false, after);
                }
                told.push_str(words);
                continue;
            }
            Piece::Placeholder(placeholder) => {
                if let Value::Text(text) = resolve(Input::Placeholder(placeholder)) {
                    escaper.push_value(&mut told, &text);
                    continue;
                }
                placeholder.name
            }
            Piece::Unclosed => "{{",
        };
        lacks = true;
        unknown.get_or_insert_with(|| RenderError::Unknown(name.to_owned()));
    }
    if lacks {
        told.truncate(begins);
    }
    match unknown {
        Some(unknown) if gaps == GapPolicy::RenderNothing || told.trim().is_empty() => Err(unknown),
        _ => {
            told.truncate(told.trim_end().len());
            Ok(told)
        }
    }
}

/// Renders every text of a content. Where sentences may be omitted, so may whole texts, provided one remains.
///
/// # Errors
/// The first text's error, if nothing is left to render.
pub fn fill_content(
    template: Content<'_>,
    gaps: GapPolicy,
    resolve: Resolve<'_>,
) -> Result<Value, RenderError> {
    let mut untold = None;
    let content = template.filled(&mut |field, text| {
        fill_text(field, text, gaps, resolve).unwrap_or_else(|why| {
            untold.get_or_insert(why);
            String::new()
        })
    });
    match untold {
        None => Ok(content),
        Some(untold) if gaps == GapPolicy::RenderNothing || content.is_blank() => Err(untold),
        Some(_) => Ok(content.without_blanks()),
    }
}

/// The end of the first sentence: after `.`, `!` or `?` and the blank behind it.
fn end_of_sentence(words: &str) -> Option<usize> {
    let ends = |pair: &[u8]| matches!(pair, [b'.' | b'!' | b'?', b' ']);
    words.as_bytes().windows(2).position(ends).map(|ix| ix + 2)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve(input: Input<'_>) -> Value {
        let text = match input {
            Input::Condition(rule) => return rule.parse().map_or(Value::Null, Value::Bool),
            Input::Placeholder(one) if one.name == "t.name" => Some("Ann"),
            Input::Placeholder(one) if one.name == "t.odd" => Some("{{ t.name }}. مريم 🙂 "),
            Input::Placeholder(one) => one.default,
        };
        text.map_or(Value::Null, |text| Value::Text(text.to_owned()))
    }

    #[test]
    fn the_first_branch_that_holds_is_rendered() {
        let check = |template: &str, expected: &str| {
            assert_eq!(
                fill_text("", template, GapPolicy::RenderNothing, &mut resolve).as_deref(),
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
    fn a_text_never_renders_with_a_gap() {
        let check = |template: &str, shown: Option<&str>, sent: Option<&str>| {
            let told = |gaps| fill_text("", template, gaps, &mut resolve).ok();
            assert_eq!(told(GapPolicy::LeaveSentenceOut).as_deref(), shown, "{template}");
            assert_eq!(told(GapPolicy::RenderNothing).as_deref(), sent, "{template}");
        };
        let both = |template: &str, told: Option<&str>| check(template, told, told);
        both("2.5 GB. ", Some("2.5 GB. "));
        both("", Some(""));
        both("Hi {{ t.name }}!", Some("Hi Ann!"));
        both("Hi {{ t.name | 'there' }}!", Some("Hi Ann!"));
        both("Hi {{ t.gone | 'there' }}!", Some("Hi there!"));
        both("Hi{{ t.gone | '' }}!", Some("Hi!"));
        both("Hi {{ t.gone }}!", None);
        both("Hi {{ t.name", None);
        check("Hi {{ t.gone }}! Room for 2.5 GB. Really.", Some("Room for 2.5 GB. Really."), None);
        check("Room. Hi {{ t.gone }} and {{ t.name }}.", Some("Room."), None);
    }

    #[test]
    fn what_is_filled_in_stays_text() {
        let told = fill_text(
            "",
            "{{ t.odd }}| {{ t.gone | '{{ t.name }}' }}",
            GapPolicy::RenderNothing,
            &mut resolve,
        );
        assert_eq!(told.as_deref(), Ok("{{ t.name }}. مريم 🙂 | {{ t.name }}"));
    }

    /// With a quadratic renderer, this test takes hours.
    #[test]
    fn rendering_is_linear_in_the_length_of_the_text() {
        const COUNT: usize = 100_000;
        let check = |field: &str, start: &str, repeated: &str, expected: &str| {
            let template = format!("{start}{}", repeated.repeat(COUNT));
            let text =
                fill_text(field, &template, GapPolicy::LeaveSentenceOut, &mut resolve).expect("a text");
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
            fill_text("html", template, GapPolicy::LeaveSentenceOut, &mut resolve).as_deref(),
            Ok("Hi. a b")
        );
    }

    #[test]
    fn what_is_not_known_is_named() {
        let told = fill_text(
            "",
            "{{ t.name }} {{ event.order }} {{ t.gone }}",
            GapPolicy::RenderNothing,
            &mut resolve,
        );
        assert_eq!(told, Err(RenderError::Unknown("event.order".into())));
    }
}
