//! The currency that a cell or a column's name states.

/// A symbol alone stands for the first currency that has it.
const SYMBOLS: [(&str, &str); 18] = [
    ("EUR", "€"),
    ("USD", "$"),
    ("GBP", "£"),
    ("JPY", "¥"),
    ("INR", "₹"),
    ("BRL", "R$"),
    ("PLN", "zł"),
    ("TRY", "₺"),
    ("NGN", "₦"),
    ("CHF", "Fr"),
    ("SEK", "kr"),
    ("NOK", "kr"),
    ("DKK", "kr"),
    ("CNY", "¥"),
    ("CAD", "$"),
    ("AUD", "$"),
    ("NZD", "$"),
    ("MXN", "$"),
];

/// Whether a code or a symbol can stand for this currency.
pub fn denotes(mark: &str, currency: &str) -> bool {
    mark.eq_ignore_ascii_case(currency) || SYMBOLS.contains(&(currency, mark))
}

/// The number of an amount such as `9.99 EUR`; `None` if it states another currency.
pub fn without_currency<'a>(cell: &'a str, currency: &str) -> Option<&'a str> {
    let number = cell.trim_matches(is_outside_number);
    let (before, after) = cell.split_once(number)?;
    let is_own = [before.trim(), after.trim()].iter().all(|mark| mark.is_empty() || denotes(mark, currency));
    (is_own && !number.contains(['€', '$', '£', '¥'])).then_some(number)
}

/// The currency of an amount, or of a cell that has only a code or a symbol.
pub fn currency_of_cell(cell: &str) -> Option<&'static str> {
    let mark = cell.trim_matches(|ch: char| ch.is_whitespace() || !is_outside_number(ch));
    SYMBOLS.into_iter().map(|(code, _)| code).find(|code| denotes(mark, code))
}

/// The currency in a name such as `Price (USD)`, `price_usd` or `usd_monthly_pay`.
pub fn currency_of_column(name: &str) -> Option<&'static str> {
    let last = name.trim_end_matches([')', ']']).rsplit_once([' ', '_', '(', '['])?.1;
    let first = name.split([' ', '_']).next().filter(|word| word.len() == 3);
    currency_of_cell(last).or_else(|| currency_of_cell(first?))
}

pub(crate) fn is_outside_number(ch: char) -> bool {
    !ch.is_numeric() && !"+-−.,()".contains(ch)
}
