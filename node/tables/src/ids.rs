//! Derives ids from the names that users write, such as those of columns.

/// Leaves room for a numeric suffix within the 64-byte limit of a run's name.
const ID_BYTES_MAX: usize = 54;

/// An attribute's id starts with a letter, and has no dashes.
pub fn attribute_id(column: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let starts_with_digit = unique_slug(column, |_| false).starts_with(|first: char| first.is_ascii_digit());
    let prefix = if starts_with_digit { "attribute " } else { "" };
    unique_slug(&format!("{prefix}{column}"), is_taken).replace('-', "_")
}

/// Derives an unused id from a name: `Friday weekend push` becomes `friday-weekend-push`.
pub fn unique_slug(name: &str, is_taken: impl Fn(&str) -> bool) -> String {
    let ascii = spell_out(name);
    let words = ascii.split(|ch: char| !ch.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let mut stem = words.collect::<Vec<_>>().join("-");
    stem.truncate(ID_BYTES_MAX);
    let stem = if stem.is_empty() { "item" } else { stem.trim_end_matches('-') };
    let numbered = (2..100_000).map(|number| format!("{stem}-{number}"));
    std::iter::once(stem.to_owned())
        .chain(numbered)
        .find(|id| !is_taken(id))
        .unwrap_or_else(|| stem.to_owned())
}

/// The name in lower case, without the common accents. Stored mappings name their columns by it, so it must not change.
pub fn spell_out(name: &str) -> String {
    const TRANSLITERATIONS: [(&str, &str); 14] = [
        ("äæ", "ae"),
        ("öøœ", "oe"),
        ("ü", "ue"),
        ("ß", "ss"),
        ("áàâãåą", "a"),
        ("çćč", "c"),
        ("éèêëę", "e"),
        ("íìîïı", "i"),
        ("ł", "l"),
        ("ñń", "n"),
        ("óòôõ", "o"),
        ("śšş", "s"),
        ("úùû", "u"),
        ("źżž", "z"),
    ];
    TRANSLITERATIONS.iter().fold(name.to_lowercase(), |name, (letters, replacement)| {
        name.replace(|ch: char| letters.contains(ch), replacement)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn any_name_yields_an_unused_id() {
        let check = |name: &str, expected: &str| assert_eq!(unique_slug(name, |id| id == "taken"), expected);
        check("Friday weekend push", "friday-weekend-push");
        check(" Grüße: 10 GB! ", "gruesse-10-gb");
        check("Taken", "taken-2");
        check("عرض", "item");
        check(&"a ".repeat(100), ["a"; 27].join("-").as_str());
    }
}
