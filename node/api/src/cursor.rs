//! Opaque pagination cursors. A client receives one as `next_cursor` and sends it back unchanged.

use crate::limits::FieldError;
use storage::ScanCursor;

/// Encodes the position after a row, from the row's time and id.
pub fn write_row_cursor(at_ms: i64, id: &str) -> String {
    encode_hex(&format!("{at_ms}:{id}"))
}

/// Decodes a row cursor into a time and an id.
pub fn read_row_cursor(cursor: &str) -> Result<(i64, String), FieldError> {
    let text = decode_hex(cursor).ok_or_else(bad_cursor)?;
    let (at_ms, id) = text.split_once(':').ok_or_else(bad_cursor)?;
    Ok((at_ms.parse().map_err(|_| bad_cursor())?, id.to_owned()))
}

/// Encodes a position in a customer scan, with a checksum to detect foreign cursors.
pub fn write_scan_cursor(position: &ScanCursor) -> String {
    let text = position.as_str();
    encode_hex(&format!("{:08x}{text}", checksum(text)))
}

/// Decodes and verifies a scan cursor.
pub fn read_scan_cursor(cursor: &str) -> Result<ScanCursor, FieldError> {
    let text = decode_hex(cursor).ok_or_else(bad_cursor)?;
    let (sum, position) = text.split_at_checked(8).ok_or_else(bad_cursor)?;
    match u32::from_str_radix(sum, 16) {
        Ok(sum) if sum == checksum(position) => Ok(ScanCursor::from(position.to_owned())),
        _ => Err(bad_cursor()),
    }
}

/// Parses a raw store cursor, which is an integer.
pub fn parse_store_cursor(cursor: &str) -> Result<ScanCursor, FieldError> {
    let position = cursor.parse::<i64>().map_err(|_| bad_cursor())?;
    Ok(ScanCursor::from(position.to_string()))
}

/// 32-bit FNV-1a. Detects accidental corruption, but is not a security measure.
pub(super) fn checksum(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

fn bad_cursor() -> FieldError {
    FieldError::new("bad_cursor", "cursor must be the next_cursor of the previous page")
}

/// Encodes text as hexadecimal.
pub fn encode_hex(text: &str) -> String {
    hex::encode(text)
}

/// Decodes hexadecimal into UTF-8 text.
pub fn decode_hex(text: &str) -> Option<String> {
    String::from_utf8(hex::decode(text).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn row_cursor_round_trips_and_rejects_invalid_input() {
        assert_eq!(read_row_cursor(&write_row_cursor(-5, "a:b-ü")), Ok((-5, "a:b-ü".to_owned())));
        for invalid in ["", "0", "zz", "üü", "3132", "ff3a61"] {
            assert_eq!(read_row_cursor(invalid), Err(bad_cursor()), "{invalid}");
        }
    }

    #[test]
    fn store_cursor_must_be_an_integer() {
        assert_eq!(parse_store_cursor("-42"), Ok(ScanCursor::from("-42".to_owned())));
        for invalid in ["", "zz", "1.5", "99999999999999999999", "3030303030303030"] {
            assert_eq!(parse_store_cursor(invalid).is_err(), invalid.parse::<i64>().is_err(), "{invalid}");
        }
    }

    #[test]
    fn scan_cursor_round_trips_and_rejects_invalid_input() {
        for position in ["", "-42", "customer ü"] {
            let position = ScanCursor::from(position.to_owned());
            assert_eq!(read_scan_cursor(&write_scan_cursor(&position)), Ok(position));
        }
        let mut tampered = write_scan_cursor(&ScanCursor::from("77".to_owned()));
        tampered.replace_range(tampered.len() - 1.., "9");
        for invalid in ["", "zz", "00", "3030303030303030", &tampered] {
            assert_eq!(read_scan_cursor(invalid), Err(bad_cursor()), "{invalid}");
        }
    }
}
