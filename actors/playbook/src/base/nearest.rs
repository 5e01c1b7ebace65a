//! "Did you mean" suggestions by case-insensitive edit distance.

/// A dictionary may hold 90,000 words that look alike; this many are compared letter by letter.
const COMPARED_MAX: usize = 5000;

/// The word nearest to what was written, when it is near enough to be meant.
pub fn nearest<'a>(written: &str, words: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let near_max = 1 + written.chars().count() / 4;
    words
        .into_iter()
        .filter(|word| word.len().abs_diff(written.len()) <= near_max && *word != written)
        .filter(|word| (letters(word) ^ letters(written)).count_ones() as usize <= 2 * near_max)
        .take(COMPARED_MAX)
        .map(|word| (distance(written, word, near_max), word))
        .filter(|(far, _)| *far <= near_max)
        .min()
        .map(|(_, word)| word)
}

/// The fix for an unknown word: `did you mean sms?`, or `otherwise` when none is near.
pub fn suggest<'a>(written: &str, words: impl IntoIterator<Item = &'a str>, otherwise: &str) -> String {
    nearest(written, words).map_or_else(|| otherwise.to_owned(), |near| format!("did you mean {near}?"))
}

/// Ends a message about a word that nobody knows: `; did you mean sms?`, or nothing when none is near.
pub fn or_nearest<'a>(written: &str, words: impl IntoIterator<Item = &'a str>) -> String {
    nearest(written, words).map_or_else(String::new, |near| format!("; did you mean {near}?"))
}

/// The word of which `written` is almost certainly a typo. In short words an insertion, deletion or transposition counts, but not
/// a substitution: `link` is not `line`.
pub fn typo_of<'a>(written: &str, words: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let length = written.chars().count();
    let far_max = if length < 7 { 1 } else { 2 };
    let is_slip = |word: &&str| {
        let far = distance(written, word, far_max);
        let has_same_letters = letters(word) == letters(written);
        (1..=far_max).contains(&far) && (word.len() > 4 || word.len() != written.len() || has_same_letters)
    };
    words.into_iter().find(is_slip)
}

/// Which letters a word has, roughly: one bit for each of 64 groups.
fn letters(word: &str) -> u64 {
    word.bytes().fold(0, |set, byte| set | 1 << (byte.to_ascii_lowercase() % 64))
}

/// Edit distance with transpositions. Returns at least `enough + 1` if it exceeds `enough`.
fn distance(from: &str, to: &str, enough: usize) -> usize {
    let small =
        |word: &str| -> Vec<char> { word.chars().map(|letter| letter.to_ascii_lowercase()).collect() };
    let (from, to) = (small(from), small(to));
    if from.len() > 64 || to.len() > 64 {
        return enough + 1;
    }
    let mut before: Vec<usize> = Vec::new();
    let mut row: Vec<usize> = (0..=to.len()).collect();
    for (i, a) in from.iter().enumerate() {
        let mut next = vec![i + 1];
        for (j, b) in to.iter().enumerate() {
            let mut best = (row[j] + usize::from(a != b)).min(row[j + 1] + 1).min(next[j] + 1);
            if i > 0 && j > 0 && *a == to[j - 1] && from[i - 1] == *b {
                best = best.min(before[j - 1] + 1);
            }
            next.push(best);
        }
        before = std::mem::replace(&mut row, next);
    }
    row.last().copied().unwrap_or(enough + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nearest_word_is_one_that_may_be_meant() {
        let check = |written: &str, expected: Option<&str>| {
            assert_eq!(nearest(written, ["eligible", "age", "offers"]), expected, "{written}");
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
        let check = |written: &str, expected: Option<&str>| {
            let words = ["purpose", "channel", "line", "kind", "owner", "offer"];
            assert_eq!(typo_of(written, words), expected, "{written}");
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
