//! Parses user-entered numbers, with a decimal point or a decimal comma. Ambiguous input is rejected, never guessed.

use node_tables::numbers::{Decimal, read_number};

/// Whole numbers below this are exact as `f64`.
const WHOLE_MAX: f64 = 9e15;

/// Reads `19,90`, `19.90`, `1.234,50` and `10 000`.
///
/// # Errors
/// A message for the field: the text is not a number, or is ambiguous like `10.000`.
pub fn parse(text: &str) -> Result<f64, String> {
    let text = text.trim();
    match interpretations(text) {
        [Some(point), Some(comma)] if point != comma => {
            let (large, small) = if point.abs() > comma.abs() { (point, comma) } else { (comma, point) };
            Err(format!("“{text}” can mean {large} or {small}. Write {large} or {}.", to_input_value(small)))
        }
        [Some(number), _] | [_, Some(number)] => Ok(number),
        _ if text.is_empty() => Err("Enter a number.".to_owned()),
        _ => Err(format!("“{text}” is not a number. Write it like 1500 or 19.90.")),
    }
}

/// Parses an integer. Here `10.000` and `10,000` are unambiguous, and mean ten thousand.
pub fn parse_whole(text: &str) -> Result<i64, String> {
    let text = text.trim();
    match interpretations(text).into_iter().flatten().max_by(|a, b| a.abs().total_cmp(&b.abs())) {
        Some(number) if number.abs() >= WHOLE_MAX => Err(format!("“{text}” is too large.")),
        Some(number) if number.fract() == 0.0 => Ok(number as i64),
        None if text.is_empty() => Err("Enter a whole number.".to_owned()),
        _ => Err(format!("“{text}” is not a whole number. Write it like 1500.")),
    }
}

/// A number as the value of an input, such that [`parse`] reads it back.
pub fn to_input_value(number: f64) -> String {
    let text = number.to_string();
    if interpretations(&text)[1].is_some_and(|other| other != number) { text + "0" } else { text }
}

fn interpretations(text: &str) -> [Option<f64>; 2] {
    [Decimal::Point, Decimal::Comma]
        .map(|decimal| read_number(text, decimal)?.parse().ok().filter(|number: &f64| number.is_finite()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ambiguous_numbers_are_rejected() {
        for text in ["19,90", "19.90", " 19.9 ", "19,9000"] {
            assert_eq!(parse(text), Ok(19.9), "{text}");
        }
        for text in ["1.234,50", "1,234.50", "1 234,5", "1234.500"] {
            assert_eq!(parse(text), Ok(1234.5), "{text}");
        }
        assert_eq!([parse("1.000.000"), parse("0,125"), parse("−3")], [Ok(1e6), Ok(0.125), Ok(-3.0)]);
        assert_eq!(parse("10.000"), Err("“10.000” can mean 10000 or 10. Write 10000 or 10.".to_owned()));
        for text in ["10,000", "1.125", "", "a lot", "1,2,3", "NaN", "inf", "1e999"] {
            assert!(parse(text).is_err(), "{text}");
        }
        for number in [1.125, -10.001, 0.125, 19.9, 10_000.0] {
            assert_eq!(parse(&to_input_value(number)), Ok(number));
        }
    }

    #[test]
    fn a_count_may_have_its_thousands_grouped() {
        for text in ["10000", "10.000", "10,000", "10 000", "10000,00"] {
            assert_eq!(parse_whole(text), Ok(10_000), "{text}");
        }
        for text in ["19,90", "0.500", "", "1e300"] {
            assert!(parse_whole(text).is_err(), "{text}");
        }
    }
}
