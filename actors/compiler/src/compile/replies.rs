//! Compiles `replies`. Keywords must be non-empty and unambiguous.

use super::context::CompileContext;
use crate::source::Source;
use playbook::base::value::Name;
use playbook::replies::{Replies, ReplyIntent, normalize_keyword};

/// Words of one language and meaning at most.
const WORDS_MAX: usize = 64;

/// All declared words.
pub fn replies(source: &Source, look_up: &mut CompileContext<'_>) -> Replies {
    let mut replies = Replies::default();
    for (language, written) in &source.replies {
        let name: Name = language.as_str().into();
        let lists = [
            (&written.stop, ReplyIntent::Stop),
            (&written.start, ReplyIntent::Start),
            (&written.yes, ReplyIntent::Yes),
            (&written.no, ReplyIntent::No),
        ];
        for (words, meaning) in lists {
            for word in words.iter().skip(WORDS_MAX).take(1) {
                let what = format!("replies, {language}: {} has {} words", meaning.as_str(), words.len());
                look_up.error(word.at, what, format!("keep {WORDS_MAX}"));
            }
            for word in words.iter().take(WORDS_MAX) {
                let about = format!("replies, {language}: {}", word.value);
                if normalize_keyword(&word.value).is_empty() {
                    look_up.error(word.at, format!("{about} contains no letter or digit"), "write a word");
                } else if let Some(other) = replies.add(&name, &word.value, meaning) {
                    let what = format!("{about} already means {}", other.as_str());
                    look_up.error(
                        word.at,
                        what,
                        "give each word one meaning; a stop word applies in all languages",
                    );
                }
            }
        }
    }
    replies
}
