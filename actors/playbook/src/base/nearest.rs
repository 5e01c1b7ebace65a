//! "Did you mean" suggestions by case-insensitive edit distance.

/// Limits the edit distance computations, since a dictionary may hold 90,000 similar names.
const COMPARED_MAX: usize = 5000;

/// The candidate nearest to `input`, if it is close enough to suggest.
pub fn nearest<'a>(input: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let distance_max = 1 + input.chars().count() / 4;
    candidates
        .into_iter()
        .filter(|candidate| candidate.len().abs_diff(input.len()) <= distance_max && *candidate != input)
        .filter(|candidate| {
            (char_mask(candidate) ^ char_mask(input)).count_ones() as usize <= 2 * distance_max
        })
        .take(COMPARED_MAX)
        .map(|candidate| (distance(input, candidate, distance_max), candidate))
        .filter(|(edits, _)| *edits <= distance_max)
        .min()
        .map(|(_, candidate)| candidate)
}

/// The fix for an unknown name: `did you mean sms?`, or `otherwise` if no candidate is close.
pub fn suggest<'a>(input: &str, candidates: impl IntoIterator<Item = &'a str>, otherwise: &str) -> String {
    nearest(input, candidates)
        .map_or_else(|| otherwise.to_owned(), |suggestion| format!("did you mean {suggestion}?"))
}

/// The suffix for a message about an unknown name: `; did you mean sms?`, or empty if no candidate is close.
pub fn suggestion_suffix<'a>(input: &str, candidates: impl IntoIterator<Item = &'a str>) -> String {
    nearest(input, candidates).map_or_else(String::new, |suggestion| format!("; did you mean {suggestion}?"))
}

/// The candidate of which `input` is almost certainly a typo. In short words an insertion, deletion or transposition counts, but not a
/// substitution: `link` is not `line`.
pub fn typo_correction<'a>(input: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let length = input.chars().count();
    let distance_max = if length < 7 { 1 } else { 2 };
    let is_typo = |candidate: &&str| {
        let edits = distance(input, candidate, distance_max);
        let has_same_letters = char_mask(candidate) == char_mask(input);
        (1..=distance_max).contains(&edits)
            && (candidate.len() > 4 || candidate.len() != input.len() || has_same_letters)
    };
    candidates.into_iter().find(is_typo)
}

/// An approximate set of a word's characters, hashed into 64 bits.
fn char_mask(word: &str) -> u64 {
    word.bytes().fold(0, |set, byte| set | 1 << (byte.to_ascii_lowercase() % 64))
}

/// Edit distance with transpositions. Returns at least `limit + 1` if it exceeds `limit`.
fn distance(from: &str, to: &str, limit: usize) -> usize {
    if from.chars().count() > 64 || to.chars().count() > 64 {
        return limit + 1;
    }
    strsim::osa_distance(&from.to_ascii_lowercase(), &to.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_close_candidates_are_suggested() {
        let check = |input: &str, expected: Option<&str>| {
            assert_eq!(nearest(input, ["eligible", "age", "offers"]), expected, "{input}");
        };
        check("agee", Some("age"));
        check("eligibel", Some("eligible"));
        check("ofers", Some("offers"));
        check("AGE", Some("age"));
        check("Offres", Some("offers"));
        check("contract", None);
    }

    #[test]
    fn a_typo_needs_a_closer_match_than_a_suggestion() {
        let check = |input: &str, expected: Option<&str>| {
            let candidates = ["purpose", "channel", "line", "kind", "owner", "offer"];
            assert_eq!(typo_correction(input, candidates), expected, "{input}");
        };
        check("purpos", Some("purpose"));
        check("prupose", Some("purpose"));
        check("chanell", Some("channel"));
        check("lines", Some("line"));
        check("knid", Some("kind"));
        check("onwer", Some("owner"));
        for other in ["purpose", "link", "mind", "order", "change", "place", "zone", "lang", "user"] {
            check(other, None);
        }
    }
}
