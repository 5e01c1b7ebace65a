//! Template rendering for offers, journeys and scripts.
//!
//! `{{ t.first_name | 'there' }}` becomes the customer's name, or else `there`. Substituted values are never expanded again. The
//! values come from [`super::script`] and from journey steps.

use crate::decision::voice::Voice;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::timestamp::Timestamp;
use playbook::base::value::Value;
use playbook::escaping::{Escaper, TextFormat};
use playbook::placeholder::{Piece, pieces};
use playbook::{Facts, Playbook};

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

/// Renders one text. `word` resolves a placeholder; an empty value counts as unknown.
///
/// # Errors
/// The unknown placeholder, if it leaves nothing to render.
pub fn fill(
    template: &str,
    gaps: GapPolicy,
    word: &impl Fn(&str) -> Option<String>,
) -> Result<String, RenderError> {
    fill_field("", template, gaps, word)
}

/// The same for a field of a content, whose name may say that it holds HTML or a URL.
fn fill_field(
    field: &str,
    template: &str,
    gaps: GapPolicy,
    word: &dyn Fn(&str) -> Option<String>,
) -> Result<String, RenderError> {
    if !template.contains("{{") {
        return Ok(template.to_owned());
    }
    let mut escaper = Escaper::new(TextFormat::of(field, template));
    let mut before_sentence = escaper;
    let mut told = String::with_capacity(template.len());
    let mut unknown = None;
    // Where the sentence at hand begins in `told`, and whether something in it is not known.
    let (mut begins, mut lacks) = (0, false);
    for piece in pieces(template) {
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
                let known = word(placeholder.name).filter(|word| !word.trim().is_empty());
                if let Some(word) = known.as_deref().or(placeholder.default) {
                    escaper.push_value(&mut told, word);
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

/// Renders every text of a content, which `each_text` rebuilds from the results. Where sentences may be omitted, so may whole
/// texts, provided one remains.
///
/// # Errors
/// The first text's error, if nothing is left to render.
pub fn fill_all(
    each_text: impl FnOnce(&mut dyn FnMut(&str, &str) -> String) -> Value,
    gaps: GapPolicy,
    word: &impl Fn(&str) -> Option<String>,
) -> Result<Value, RenderError> {
    let mut untold = None;
    let content = each_text(&mut |field, text| {
        fill_field(field, text, gaps, word).unwrap_or_else(|why| {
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

/// What `t.tag` stands for, in words; `None` when it is missing or private.
pub fn tag_words(name: &str, playbook: &Playbook, facts: &impl Facts, voice: &Voice<'_>) -> Option<String> {
    let tag = playbook.tag(name.strip_prefix("t.")?).filter(|tag| !tag.private)?;
    Some(voice.value(tag.number, Some(facts.tag(tag.number)?)))
}

/// Formats an event field. Integers have no digit grouping: most are order, trip or ticket numbers.
pub fn event_words(value: &Value, voice: &Voice<'_>) -> Option<String> {
    match value {
        Value::Text(text) if Timestamp::parse(text).is_some() => text.get(..10).map(str::to_owned),
        Value::Text(text) => Some(text.clone()),
        Value::Int(int) => Some(int.to_string()),
        Value::Number(number) => Some(voice.number(*number)),
        Value::Bool(yes) => Some(if *yes { &voice.words.yes } else { &voice.words.no }.to_string()),
        Value::Null | Value::List(_) | Value::Map(_) => None,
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

    fn word(name: &str) -> Option<String> {
        let known = [("t.name", "Ann"), ("t.odd", "{{ t.name }}. مريم 🙂 "), ("t.blank", " ")];
        known.iter().find(|(known, _)| *known == name).map(|(_, word)| (*word).to_owned())
    }

    #[test]
    fn a_text_never_renders_with_a_gap() {
        let check = |template: &str, shown: Option<&str>, sent: Option<&str>| {
            let told = |gaps| fill(template, gaps, &word).ok();
            assert_eq!(told(GapPolicy::LeaveSentenceOut).as_deref(), shown, "{template}");
            assert_eq!(told(GapPolicy::RenderNothing).as_deref(), sent, "{template}");
        };
        let both = |template: &str, told: Option<&str>| check(template, told, told);
        both("2.5 GB. ", Some("2.5 GB. "));
        both("", Some(""));
        both("Hi {{ t.name }}!", Some("Hi Ann!"));
        both("Hi {{ t.name | 'there' }}!", Some("Hi Ann!"));
        both("Hi {{ t.gone | 'there' }}!", Some("Hi there!"));
        both("Hi {{ t.blank | 'there' }}!", Some("Hi there!"));
        both("Hi{{ t.gone | '' }}!", Some("Hi!"));
        both("Hi {{ t.gone }}!", None);
        both("Hi {{ t.blank }}!", None);
        both("Hi {{ t.name", None);
        check("Hi {{ t.gone }}! Room for 2.5 GB. Really.", Some("Room for 2.5 GB. Really."), None);
        check("Room. Hi {{ t.gone }} and {{ t.name }}.", Some("Room."), None);
    }

    #[test]
    fn what_is_filled_in_stays_text() {
        let told = fill("{{ t.odd }}| {{ t.gone | '{{ t.name }}' }}", GapPolicy::RenderNothing, &word);
        assert_eq!(told.as_deref(), Ok("{{ t.name }}. مريم 🙂 | {{ t.name }}"));
    }

    /// With a quadratic renderer, this test takes hours.
    #[test]
    fn rendering_is_linear_in_adjacent_placeholders() {
        const COUNT: usize = 100_000;
        let check = |field: &str, start: &str, repeated: &str, expected: &str| {
            let template = format!("{start}{}", repeated.repeat(COUNT));
            let text = fill_field(field, &template, GapPolicy::LeaveSentenceOut, &word).expect("a text");
            assert!(text == format!("{start}{}", expected.repeat(COUNT)).trim_end(), "{field}: {text:.80}");
        };
        check("text", "", "{{t.name}}", "Ann");
        check("url", "https://a.example/", "{{x|'&'}}", "%26");
        check("html", "<a ", "b={{x|'1 2'}} ", "b=1&#32;2 ");
        check("html", &"Hi. ".repeat(COUNT), "{{t.name}}{{x}}. ", "");
    }

    #[test]
    fn an_omitted_sentence_does_not_affect_escaping() {
        let template = "Hi. <a href='/{{t.name}}{{x}}. {{x|'a b'}}";
        assert_eq!(
            fill_field("html", template, GapPolicy::LeaveSentenceOut, &word).as_deref(),
            Ok("Hi. a b")
        );
    }

    #[test]
    fn what_is_not_known_is_named() {
        let told = fill("{{ t.name }} {{ event.order }} {{ t.gone }}", GapPolicy::RenderNothing, &word);
        assert_eq!(told, Err(RenderError::Unknown("event.order".into())));
    }
}
