//! Compiles `replies`. Keywords must be non-empty and unambiguous.

use super::context::CompileContext;
use super::texts::check_literal;
use crate::source::Source;
use playbook::base::value::Name;
use playbook::replies::{Replies, ReplyIntent, normalize_keyword};

/// Maximum keywords per language and meaning.
const KEYWORDS_MAX: usize = 64;
/// Maximum length of the text for a refused YES: a few SMS parts.
const REFUSAL_BYTES_MAX: usize = 1_024;

pub fn replies(source: &Source, cx: &mut CompileContext<'_>) -> Replies {
    let mut replies = Replies::default();
    for (language, raw) in &source.replies {
        let name: Name = language.as_str().into();
        if let Some(text) = &raw.refused {
            check_literal(&text.value, text.at, &format_args!("replies, {language}"), cx);
            if text.value.trim().is_empty()
                || text.value.len() > REFUSAL_BYTES_MAX
                || text.value.contains("{{")
            {
                let fix = format!("write 1 to {REFUSAL_BYTES_MAX} bytes without placeholders");
                cx.error(text.at, format!("replies, {language}: refused can't be sent"), fix);
            }
            replies.refusal_texts.insert(Name::clone(&name), text.value.clone());
        }
        let lists = [
            (&raw.stop, ReplyIntent::Stop),
            (&raw.start, ReplyIntent::Start),
            (&raw.yes, ReplyIntent::Yes),
            (&raw.no, ReplyIntent::No),
        ];
        for (keywords, meaning) in lists {
            for keyword in keywords.iter().skip(KEYWORDS_MAX).take(1) {
                let message =
                    format!("replies, {language}: {} has {} words", meaning.as_str(), keywords.len());
                cx.error(keyword.at, message, format!("keep {KEYWORDS_MAX}"));
            }
            for keyword in keywords.iter().take(KEYWORDS_MAX) {
                let label = format!("replies, {language}: {}", keyword.value);
                if normalize_keyword(&keyword.value).is_empty() {
                    cx.error(keyword.at, format!("{label} contains no letter or digit"), "write a word");
                } else if let Some(other) = replies.add(&name, &keyword.value, meaning) {
                    let message = format!("{label} already means {}", other.as_str());
                    cx.error(
                        keyword.at,
                        message,
                        "give each word one meaning; a stop word applies in all languages",
                    );
                }
            }
        }
    }
    replies
}
