//! Words that stand for something else in tables: for nothing, for yes and no, for an id that was taken for a number.

use playbook::base::case_folding::is_same_name;
use playbook::base::typed_text::is_invisible;

/// What databases and spreadsheets write into a cell that has no value.
const NOTHING: [&str; 13] = [
    "NULL", "null", "(null)", "(NULL)", "<null>", "<NULL>", "[NULL]", "\\N", "#N/A", "#NV", "#N/D", "#REF!",
    "#VALUE!",
];
/// The same where a number, a time or a yes or no is expected: as a text, `None` may be a name.
const NO_VALUE: [&str; 9] = ["NA", "N/A", "n/a", "NaN", "nan", "None", "nil", "-", "#DIV/0!"];
const YES: [&str; 21] = [
    "true",
    "yes",
    "y",
    "1",
    "1.0",
    "t",
    "on",
    "ja",
    "j",
    "oui",
    "vrai",
    "wahr",
    "sí",
    "si",
    "sim",
    "verdadero",
    "vero",
    "tak",
    "ano",
    "да",
    "是",
];
const NO: [&str; 19] = [
    "false",
    "no",
    "n",
    "0",
    "0.0",
    "f",
    "off",
    "nein",
    "non",
    "faux",
    "falsch",
    "não",
    "nao",
    "falso",
    "nie",
    "ne",
    "нет",
    "否",
    "いいえ",
];

/// A cell without what was written around its value: blanks, and what keeps a spreadsheet from taking it for a number or a formula,
/// as in `="0170"` and `'+49170`.
pub fn unwrapped(cell: &str) -> &str {
    let cell = cell.trim_matches(is_blank);
    let between = |open: &str, close: &str| cell.strip_prefix(open)?.strip_suffix(close);
    let is_numeric = |text: &&str| {
        text.contains(|letter: char| letter.is_ascii_digit())
            && text.chars().all(|letter| letter.is_ascii_digit() || "+-.,/() ".contains(letter))
    };
    let inner = between("=\"", "\"").or_else(|| between("=T(\"", "\")"));
    inner
        .or_else(|| cell.strip_prefix('\'').filter(is_numeric))
        .map_or(cell, |text| text.trim_matches(is_blank))
}

/// An id or a code without any of the marks by which export tools protect it from spreadsheets: `'A-17`, `` `0170 ``, `="'A-17'"`.
pub fn bare_id(cell: &str) -> &str {
    let mut id = unwrapped(cell);
    while let Some(mark) = id.chars().next().filter(|mark| "'\"`´‘’“„=".contains(*mark)) {
        let rest = &id[mark.len_utf8()..];
        // Base64 ends with `=`.
        let closes = |last: char| mark != '=' && (last == mark || "’”“".contains(last));
        id = unwrapped(rest.strip_suffix(closes).unwrap_or(rest));
    }
    id
}

fn is_blank(letter: char) -> bool {
    letter.is_whitespace() || letter == '\0' || is_invisible(letter)
}

/// Whether a cell has no value, whatever it is about.
pub fn is_nothing(cell: &str) -> bool {
    cell.is_empty() || NOTHING.contains(&cell)
}

/// Whether a cell has no value where a number, a time or a yes or no is expected.
pub fn is_no_value(cell: &str) -> bool {
    is_nothing(cell) || NO_VALUE.contains(&cell)
}

/// Whether the first cell of a row says that sums follow, as spreadsheets have them below a table.
pub fn is_total(cell: &str) -> bool {
    ["total", "totals", "grand total", "sum", "summe", "gesamt", "gesamtsumme", "somme", "suma", "totale"]
        .iter()
        .any(|word| cell.eq_ignore_ascii_case(word))
}

/// Whether an id was taken for a number and is no longer what it was: `4.91703E+11`, `49170001.0`, `49,170,001`.
pub fn was_taken_for_number(id: &str) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    if !id.starts_with(|first: char| first.is_ascii_digit()) {
        return false;
    }
    match id.split_once(['E', 'e']) {
        Some((digits, exponent)) => {
            let (whole, fraction) = digits.split_once(['.', ',']).unwrap_or((digits, "0"));
            let exponent = exponent.strip_prefix('+').filter(|digits| digits.len() >= 2);
            is_number(whole) && is_number(fraction) && exponent.is_some_and(is_number)
        }
        None => {
            let mut groups = id.split(',');
            let is_grouped = groups.next().is_some_and(|first| first.len() <= 3 && is_number(first))
                && id.contains(',')
                && groups.all(|group| group.len() == 3 && is_number(group));
            is_grouped || id.strip_suffix(".0").is_some_and(is_number)
        }
    }
}

/// Which words mean yes, and which no.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TruthWords {
    /// Those that the mapping names; empty: the usual ones.
    pub yes: Vec<String>,
    /// The same for no.
    pub no: Vec<String>,
}

impl TruthWords {
    /// Yes or no; `None` for other words.
    pub fn read(&self, cell: &str) -> Option<bool> {
        if self.yes.is_empty() && self.no.is_empty() {
            // Comparing in every spelling takes much longer.
            let is_in = |words: &[&str]| words.iter().any(|word| word.eq_ignore_ascii_case(cell));
            let is_yes = is_in(&YES);
            if is_yes || is_in(&NO) {
                return Some(is_yes);
            }
        }
        let among = |words: &[String]| words.iter().any(|word| is_same_name(word, cell));
        let usual = |named: &[String], usual: &[&str]| {
            named.is_empty() && usual.iter().any(|word| *word == cell || is_same_name(word, cell))
        };
        match (among(&self.yes), among(&self.no)) {
            (true, _) => Some(true),
            (_, true) => Some(false),
            _ if usual(&self.yes, &YES) => Some(true),
            _ if usual(&self.no, &NO) => Some(false),
            _ => None,
        }
    }
}

/// What a cell says of a consent, in the word of the API: a yes, a no, or as it stands.
pub fn consent_state<'a>(cell: &'a str, words: &TruthWords) -> &'a str {
    let is_one_of = |known: &[&str]| known.iter().any(|word| is_same_name(word, cell));
    if let Some(state) =
        ["granted", "denied", "withdrawn", "unknown"].iter().find(|state| is_same_name(state, cell))
    {
        state
    } else if is_one_of(&["opt-out", "opt_out", "optout", "opted-out", "out", "unsubscribed", "revoked"]) {
        "withdrawn"
    } else if is_one_of(&["opt-in", "opt_in", "optin", "opted-in", "in", "subscribed"]) {
        "granted"
    } else {
        match words.read(cell) {
            Some(true) => "granted",
            Some(false) => "withdrawn",
            None => cell,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_is_what_stands_between_blanks_and_marks_of_text() {
        let check = |cell: &str, expected: &str| assert_eq!(unwrapped(cell), expected, "{cell:?}");
        check(" Ulm\u{a0}", "Ulm");
        check("=\"0049 170\"", "0049 170");
        check("=\"\"", "");
        check("=", "=");
        check("\u{feff}customer", "customer");
        check("Ulm\0\0", "Ulm");
        check("'-0,5", "-0,5");
        check("'t Hart", "'t Hart");
    }

    #[test]
    fn an_id_that_was_taken_for_a_number_is_known() {
        for id in ["4,91703E+11", "4.91703E+11", "4.917030000000e+11", "5E+12", "49170001.0", "49,170,001"] {
            assert!(was_taken_for_number(id), "{id}");
        }
        for id in [
            "491703",
            "+491703",
            "c1",
            "12E4",
            "4e11",
            "ann@x.0",
            "1.0.0",
            "10.5",
            "7e+1x",
            "1,2",
            "12,345,67",
            "",
        ] {
            assert!(!was_taken_for_number(id), "{id}");
        }
    }

    #[test]
    fn yes_and_no_are_read_in_the_words_of_the_file() {
        let check = |words: &TruthWords, cell: &str, expected: Option<bool>| {
            assert_eq!(words.read(cell), expected, "{cell}");
        };
        let usual = TruthWords::default();
        for (cell, expected) in
            [("TRUE", true), ("Ja", true), ("1", true), ("nein", false), ("0", false), ("N", false)]
        {
            check(&usual, cell, Some(expected));
        }
        check(&usual, "2", None);
        let named = TruthWords { yes: vec!["aktiv".into()], no: vec!["1".into()] };
        check(&named, "Aktiv", Some(true));
        check(&named, "1", Some(false));
        check(&named, "ja", None);
        check(&named, "no", None);
    }

    #[test]
    fn a_consent_is_read_from_the_words_of_other_tools() {
        let check =
            |cell: &str, expected: &str| assert_eq!(consent_state(cell, &TruthWords::default()), expected);
        check("Opt-out", "withdrawn");
        check("DENIED", "denied");
        check("no", "withdrawn");
        check("yes", "granted");
        check("perhaps", "perhaps");
    }
}
