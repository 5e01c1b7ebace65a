//! Opaque pagination cursors. A client receives one as `next_cursor` and sends it back unchanged.

use crate::limits::FieldError;
use storage::ScanCursor;

/// The cursor behind a row, by the row's time and id.
pub fn write_row_cursor(at_ms: i64, id: &str) -> String {
    encode_hex(&format!("{at_ms}:{id}"))
}

/// The time and id of the row that a cursor names.
pub fn read_row_cursor(cursor: &str) -> Result<(i64, String), FieldError> {
    let text = decode_hex(cursor).ok_or_else(bad_cursor)?;
    let (at_ms, id) = text.split_once(':').ok_or_else(bad_cursor)?;
    Ok((at_ms.parse().map_err(|_| bad_cursor())?, id.to_owned()))
}

/// Encodes a position in a customer scan, with a checksum to detect foreign cursors.
pub fn write_scan_cursor(place: &ScanCursor) -> String {
    let text = place.as_str();
    encode_hex(&format!("{:08x}{text}", checksum(text)))
}

/// The place that a cursor names.
pub fn read_scan_cursor(cursor: &str) -> Result<ScanCursor, FieldError> {
    let text = decode_hex(cursor).ok_or_else(bad_cursor)?;
    let (sum, place) = text.split_at_checked(8).ok_or_else(bad_cursor)?;
    match u32::from_str_radix(sum, 16) {
        Ok(sum) if sum == checksum(place) => Ok(ScanCursor::from(place.to_owned())),
        _ => Err(bad_cursor()),
    }
}

/// The place that a cursor names which the store wrote: a whole number.
pub fn read_place(cursor: &str) -> Result<ScanCursor, FieldError> {
    let place = cursor.parse::<i64>().map_err(|_| bad_cursor())?;
    Ok(ScanCursor::from(place.to_string()))
}

/// FNV-1a, 32 bits: finds a slip, and keeps nobody out.
pub(super) fn checksum(text: &str) -> u32 {
    text.bytes().fold(0x811c_9dc5, |hash, byte| (hash ^ u32::from(byte)).wrapping_mul(0x0100_0193))
}

fn bad_cursor() -> FieldError {
    FieldError::new("bad_cursor", "cursor must be the next_cursor of the previous page")
}

/// Text in hexadecimal.
pub fn encode_hex(text: &str) -> String {
    hex::encode(text)
}

/// Text from hexadecimal.
pub fn decode_hex(text: &str) -> Option<String> {
    String::from_utf8(hex::decode(text).ok()?).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_row_cursor_leads_back_to_its_row_and_nothing_else_is_one() {
        assert_eq!(read_row_cursor(&write_row_cursor(-5, "a:b-ü")), Ok((-5, "a:b-ü".to_owned())));
        for wrong in ["", "0", "zz", "üü", "3132", "ff3a61"] {
            assert_eq!(read_row_cursor(wrong), Err(bad_cursor()), "{wrong}");
        }
    }

    #[test]
    fn a_place_of_the_store_is_a_whole_number() {
        assert_eq!(read_place("-42"), Ok(ScanCursor::from("-42".to_owned())));
        for wrong in ["", "zz", "1.5", "99999999999999999999", "3030303030303030"] {
            assert_eq!(read_place(wrong).is_err(), wrong.parse::<i64>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn a_scan_cursor_leads_back_to_its_place_and_nothing_else_is_one() {
        for place in ["", "-42", "customer ü"] {
            let place = ScanCursor::from(place.to_owned());
            assert_eq!(read_scan_cursor(&write_scan_cursor(&place)), Ok(place));
        }
        let mut touched = write_scan_cursor(&ScanCursor::from("77".to_owned()));
        touched.replace_range(touched.len() - 1.., "9");
        for wrong in ["", "zz", "00", "3030303030303030", &touched] {
            assert_eq!(read_scan_cursor(wrong), Err(bad_cursor()), "{wrong}");
        }
    }
}
