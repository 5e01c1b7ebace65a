//! What yes means in a column of consent states. It grants consent, which is a guess unless the column is named `state`.

use crate::column_names::split_words;
use crate::fields::name_key;

/// Parts of the names of columns in which yes is an opt-out.
const OPT_OUT_PARTS: [&str; 28] = [
    "optout",
    "optedout",
    "donot",
    "dont",
    "unsub",
    "suppress",
    "blacklist",
    "block",
    "exclu",
    "objection",
    "objected",
    "refus",
    "revok",
    "withdr",
    "denied",
    "deny",
    "declin",
    "robinson",
    "nocontact",
    "nomarketing",
    "nomail",
    "noemail",
    "nosms",
    "nocall",
    "widerspr",
    "sperr",
    "abgemeldet",
    "opposition",
];
/// The same for words that are too short to look for inside others.
const OPT_OUT_WORDS: [&str; 12] =
    ["no", "not", "never", "dnc", "dnd", "tps", "stop", "stopped", "kein", "keine", "nicht", "baja"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConsentGuess {
    /// The column's name says opt-out, so a yes or no in it can't be read.
    Contradicted,
    /// It is read, with a warning.
    Unconfirmed,
}

impl ConsentGuess {
    /// For a column without `values`, by its name or path.
    pub fn from_name(column: &str) -> Option<ConsentGuess> {
        let words = split_words(column);
        let joined = words.concat();
        if OPT_OUT_PARTS.iter().any(|part| joined.contains(part))
            || words.iter().any(|word| OPT_OUT_WORDS.contains(&word.as_str()))
        {
            return Some(ConsentGuess::Contradicted);
        }
        (name_key(column.rsplit('.').next()?) != "state").then_some(ConsentGuess::Unconfirmed)
    }

    /// The problem, and its fix.
    pub fn describe(self, column: &str) -> [String; 2] {
        let (problem, yes, no) = match self {
            ConsentGuess::Contradicted => (
                "is named like an opt-out, but yes or true in it would grant consent",
                "withdrawn",
                "granted",
            ),
            ConsentGuess::Unconfirmed => {
                ("grants consent with yes or true, and withdraws it with no or false", "granted", "withdrawn")
            }
        };
        [
            format!("column {column} {problem}"),
            format!(
                "say what its cells mean in the mapping, as in `{column}: {{field: state, values: {{yes: {yes}, no: {no}}}}}`"
            ),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_decides_whether_yes_may_grant() {
        let check = |names: &[&str], expected: Option<ConsentGuess>| {
            for name in names {
                assert_eq!(ConsentGuess::from_name(name), expected, "{name}");
            }
        };
        check(&["state", "State", "after.state"], None);
        check(&["optIn", "Newsletter", "notifications", "after.subscribed"], Some(ConsentGuess::Unconfirmed));
        check(
            &["Don't call", "HasOptedOutOfEmail", "DNC_FLAG", "noPromo", "opt-out.state", "Werbesperre"],
            Some(ConsentGuess::Contradicted),
        );
    }
}
