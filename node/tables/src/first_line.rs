//! Whether the first line of a one-column list names the column or is already a row.
//!
//! A wrong guess loses an opt-out or gives a customer the code "Coupon Code", so a line that could be either is reported as such.

use crate::cell_values::clean_cell;

/// Words that name a column of ids or codes.
const HEADER_WORDS: [&str; 21] = [
    "id", "ids", "no", "nr", "num", "key", "pin", "tel", "uid", "uuid", "cli", "mdn", "imsi", "iccid",
    "name", "line", "bon", "kod", "sms", "user", "users",
];
/// Substrings that mark a word as such a column name, as in `Kundennummer` or `customerid`.
const HEADER_STEMS: [&str; 36] = [
    "custom",
    "kund",
    "client",
    "klient",
    "klant",
    "subscri",
    "abon",
    "teilnehm",
    "account",
    "konto",
    "contract",
    "vertrag",
    "contact",
    "member",
    "userid",
    "msisdn",
    "phone",
    "telef",
    "mobil",
    "handy",
    "number",
    "numm",
    "numer",
    "numér",
    "númer",
    "mail",
    "addres",
    "adres",
    "ident",
    "optout",
    "code",
    "codi",
    "códi",
    "voucher",
    "coupon",
    "gutschein",
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FirstLine {
    /// The name of the column, or a title.
    Header,
    /// A value like the others.
    Row,
    /// It could be either.
    Unclear,
}

/// Classifies the first cell by its content and by the cells below it.
pub fn classify(cell: &str, below: &[&str]) -> FirstLine {
    // Joined files repeat their header, and the upper half may hold further titles.
    let below: Vec<&str> = below.iter().copied().filter(|row| *row != cell).collect();
    let rows = &below[below.len() / 2..];
    let names_column =
        column_words(cell).any(|word| !rows.iter().any(|row| row.to_lowercase().contains(&word)));
    let is_alike = |row: &&str| {
        row.len() == cell.len()
            && row.chars().map(char::is_uppercase).eq(cell.chars().map(char::is_uppercase))
    };
    let is_title = is_prose(cell) && !rows.is_empty() && !rows.iter().any(|row| is_prose(row));
    match (looks_like_value(cell), names_column) {
        _ if is_title => FirstLine::Header,
        (false, true) => FirstLine::Header,
        (true, true) if !rows.is_empty() && !cell.contains('@') => FirstLine::Unclear,
        (true, _) => FirstLine::Row,
        (false, false) if below.iter().all(is_alike) => FirstLine::Row,
        (false, false) => FirstLine::Unclear,
    }
}

/// Whether a cell has a digit or an `@`, which is common in ids and rare in column names.
pub fn looks_like_value(cell: &str) -> bool {
    cell.contains(|ch: char| ch.is_ascii_digit() || ch == '@')
}

/// Whether a cell has several words, at least one of which is purely alphabetic with three or more letters.
pub fn is_prose(cell: &str) -> bool {
    let is_word = |word: &str| {
        let word = word.trim_end_matches([':', ',', '.']);
        word.chars().count() > 2 && word.chars().all(char::is_alphabetic)
    };
    let cell = clean_cell(cell);
    cell.contains(char::is_whitespace) && cell.split_whitespace().any(is_word)
}

/// The words of a cell that could name a column, in lower case.
fn column_words(cell: &str) -> impl Iterator<Item = String> {
    let words = cell.split(|ch: char| !ch.is_alphabetic()).map(str::to_lowercase);
    words.filter(|word| {
        HEADER_WORDS.contains(&word.as_str()) || HEADER_STEMS.iter().any(|stem| word.contains(stem))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_first_line_is_classified_by_its_words_and_the_lines_below() {
        use FirstLine::{Header, Row, Unclear};
        for (lines, expected) in [
            ("A-17|A-18", Row),
            ("7|8", Row),
            ("c1", Row),
            ("ann|bob", Row),
            ("QWERTZ|ASDFGH", Row),
            ("ida@mail.example|+4917", Row),
            ("customer-1|customer-2", Row),
            ("CODE-ABCD|CODE-EFGH", Row),
            ("MSISDN|4917", Header),
            ("Kundennummer|A-17", Header),
            ("Promo Code|ABCD", Header),
            ("Export of 3 March 2031|A-17", Header),
            ("ann|robert", Unclear),
            ("Spring|A-17", Unclear),
            ("msisdn_e164|4917", Unclear),
        ] {
            let cells: Vec<&str> = lines.split('|').collect();
            assert_eq!(classify(cells[0], &cells[1..]), expected, "{lines}");
        }
    }
}
