//! Recognises special cell values: null markers, booleans, and ids that were converted to numbers.

use crate::numbers::is_digits;
use playbook::base::case_folding::is_same_name;
use playbook::base::typed_text::is_invisible;

/// Null markers of databases and spreadsheets.
const NULL_MARKERS: [&str; 13] = [
    "NULL", "null", "(null)", "(NULL)", "<null>", "<NULL>", "[NULL]", "\\N", "#N/A", "#NV", "#N/D", "#REF!",
    "#VALUE!",
];
/// Additional null markers for numbers, times and booleans. In a text column, `None` may be a name.
const NON_TEXT_NULL_MARKERS: [&str; 9] = ["NA", "N/A", "n/a", "NaN", "nan", "None", "nil", "-", "#DIV/0!"];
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

/// Strips whitespace and the escapes that keep a spreadsheet from treating a cell as a number or formula, as in `="0170"` and `'+49170`.
pub fn clean_cell(cell: &str) -> &str {
    let cell = cell.trim_matches(is_blank);
    let between = |open: &str, close: &str| cell.strip_prefix(open)?.strip_suffix(close);
    let is_numeric = |text: &&str| {
        text.contains(|ch: char| ch.is_ascii_digit())
            && text.chars().all(|ch| ch.is_ascii_digit() || "+-.,/() ".contains(ch))
    };
    let inner = between("=\"", "\"").or_else(|| between("=T(\"", "\")"));
    inner
        .or_else(|| cell.strip_prefix('\'').filter(is_numeric))
        .map_or(cell, |text| text.trim_matches(is_blank))
}

/// An id or a code without any of the marks by which export tools protect it from spreadsheets: `'A-17`, `` `0170 ``, `="'A-17'"`.
pub fn bare_id(cell: &str) -> &str {
    let mut id = clean_cell(cell);
    while let Some(mark) = id.chars().next().filter(|mark| "'\"`´‘’“„=".contains(*mark)) {
        let rest = &id[mark.len_utf8()..];
        // Base64 ends with `=`.
        let closes = |last: char| mark != '=' && (last == mark || "’”“".contains(last));
        id = clean_cell(rest.strip_suffix(closes).unwrap_or(rest));
    }
    id
}

fn is_blank(ch: char) -> bool {
    ch.is_whitespace() || ch == '\0' || is_invisible(ch)
}

/// Whether a cell is null in a column of any type.
pub fn is_null(cell: &str) -> bool {
    cell.is_empty() || NULL_MARKERS.contains(&cell)
}

/// Whether a cell is null in a number, time or boolean column.
pub fn is_non_text_null(cell: &str) -> bool {
    is_null(cell) || NON_TEXT_NULL_MARKERS.contains(&cell)
}

/// Whether a cell is what databases write for an open end: `0`, `00.00.0000` or `0000-00-00 00:00:00`.
pub fn is_zero_date(cell: &str) -> bool {
    cell.starts_with('0') && cell.chars().all(|ch| "0-./: TZ".contains(ch))
}

/// Whether a row's first cell labels it as a spreadsheet's totals row.
pub fn is_totals_label(cell: &str) -> bool {
    ["total", "totals", "grand total", "sum", "summe", "gesamt", "gesamtsumme", "somme", "suma", "totale"]
        .iter()
        .any(|label| cell.eq_ignore_ascii_case(label))
}

/// Whether an id was corrupted by conversion to a number: `4.91703E+11`, `49170001.0`, `49,170,001`.
pub fn was_converted_to_number(id: &str) -> bool {
    if !id.starts_with(|first: char| first.is_ascii_digit()) {
        return false;
    }
    match id.split_once(['E', 'e']) {
        Some((digits, exponent)) => {
            let (whole, fraction) = digits.split_once(['.', ',']).unwrap_or((digits, "0"));
            let exponent = exponent.strip_prefix('+').filter(|digits| digits.len() >= 2);
            is_digits(whole) && is_digits(fraction) && exponent.is_some_and(is_digits)
        }
        None => {
            let mut groups = id.split(',');
            let is_grouped = groups.next().is_some_and(|first| first.len() <= 3 && is_digits(first))
                && id.contains(',')
                && groups.all(|group| group.len() == 3 && is_digits(group));
            is_grouped || id.strip_suffix(".0").is_some_and(is_digits)
        }
    }
}

/// Like [`was_converted_to_number`], and also true for a database's decimals: `30024.000`, `30024.`. An event's id may look like that.
pub fn is_corrupt_customer_id(id: &str) -> bool {
    was_converted_to_number(id) || without_zero_fraction(id) != id
}

/// Returns `30024` for `30024.000`, and anything but such a whole number as it is.
pub fn without_zero_fraction(text: &str) -> &str {
    let Some((whole, fraction)) = text.split_once(['.', ',']) else { return text };
    let is_integer = is_digits(whole.strip_prefix('-').unwrap_or(whole));
    if is_integer && fraction.bytes().all(|byte| byte == b'0') { whole } else { text }
}

/// The accepted spellings of true and false.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BooleanSpellings {
    /// The mapping's spellings of true. If empty, the defaults apply.
    pub yes: Vec<String>,
    /// The mapping's spellings of false. If empty, the defaults apply.
    pub no: Vec<String>,
}

impl BooleanSpellings {
    /// Whether the mapping has `yes` or `no`.
    pub fn is_stated(&self) -> bool {
        !self.yes.is_empty() || !self.no.is_empty()
    }

    /// Whether the cell is a yes or a no that the mapping has not turned round.
    pub fn has_plain_meaning(&self, cell: &str) -> bool {
        self.parse(cell).is_some_and(|flag| BooleanSpellings::default().parse(cell) != Some(!flag))
    }

    pub fn parse(&self, cell: &str) -> Option<bool> {
        if !self.is_stated() {
            // Fast path: the normalising comparison below is much slower.
            let is_one_of =
                |spellings: &[&str]| spellings.iter().any(|spelling| spelling.eq_ignore_ascii_case(cell));
            let is_yes = is_one_of(&YES);
            if is_yes || is_one_of(&NO) {
                return Some(is_yes);
            }
        }
        let matches_any =
            |spellings: &[String]| spellings.iter().any(|spelling| is_same_name(spelling, cell));
        let matches_default = |configured: &[String], defaults: &[&str]| {
            configured.is_empty()
                && defaults.iter().any(|spelling| *spelling == cell || is_same_name(spelling, cell))
        };
        match (matches_any(&self.yes), matches_any(&self.no)) {
            (true, _) => Some(true),
            (_, true) => Some(false),
            _ if matches_default(&self.yes, &YES) => Some(true),
            _ if matches_default(&self.no, &NO) => Some(false),
            _ => None,
        }
    }
}

/// Maps a cell to the API's name for a consent state. Unrecognised text is returned unchanged.
pub fn consent_state<'a>(cell: &'a str, spellings: &BooleanSpellings) -> &'a str {
    let is_one_of = |aliases: &[&str]| aliases.iter().any(|alias| is_same_name(alias, cell));
    if let Some(state) =
        ["granted", "denied", "withdrawn", "unknown"].iter().find(|state| is_same_name(state, cell))
    {
        state
    } else if is_one_of(&["opt-out", "opt_out", "optout", "opted-out", "out", "unsubscribed", "revoked"]) {
        "withdrawn"
    } else if is_one_of(&["opt-in", "opt_in", "optin", "opted-in", "in", "subscribed"]) {
        "granted"
    } else {
        match spellings.parse(cell) {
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
    fn whitespace_and_spreadsheet_escapes_are_stripped() {
        let check = |cell: &str, expected: &str| assert_eq!(clean_cell(cell), expected, "{cell:?}");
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
    fn id_converted_to_a_number_is_detected() {
        for id in ["4,91703E+11", "4.91703E+11", "4.917030000000e+11", "5E+12", "49170001.0", "49,170,001"] {
            assert!(was_converted_to_number(id), "{id}");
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
            assert!(!is_corrupt_customer_id(id), "{id}");
        }
        for id in ["70011.000000000", "70011.", "70011,00"] {
            assert!(is_corrupt_customer_id(id) && !was_converted_to_number(id), "{id}");
        }
    }

    #[test]
    fn booleans_use_default_or_configured_spellings() {
        let check = |spellings: &BooleanSpellings, cell: &str, expected: Option<bool>| {
            assert_eq!(spellings.parse(cell), expected, "{cell}");
        };
        let defaults = BooleanSpellings::default();
        for (cell, expected) in
            [("TRUE", true), ("Ja", true), ("1", true), ("nein", false), ("0", false), ("N", false)]
        {
            check(&defaults, cell, Some(expected));
        }
        check(&defaults, "2", None);
        let configured = BooleanSpellings { yes: vec!["aktiv".into()], no: vec!["1".into()] };
        check(&configured, "Aktiv", Some(true));
        check(&configured, "1", Some(false));
        check(&configured, "ja", None);
        check(&configured, "no", None);
    }

    #[test]
    fn consent_aliases_are_recognised() {
        let check = |cell: &str, expected: &str| {
            assert_eq!(consent_state(cell, &BooleanSpellings::default()), expected);
        };
        check("Opt-out", "withdrawn");
        check("DENIED", "denied");
        check("no", "withdrawn");
        check("yes", "granted");
        check("perhaps", "perhaps");
    }
}
