//! The lines around the rows of a folder source's file: those to skip, and the trailer that counts the rows.

use crate::row_file::RowFile;
use playbook::sources::FolderSource;
use std::io;
use wildmatch::WildMatch;

/// A longer last line is not treated as a trailer.
const TRAILER_BYTES_MAX: usize = 1_024;

/// Limits the file to the rows between the skipped lines and the trailer. Returns how it contradicts its trailer. Blocks.
pub fn remove(file: &mut RowFile, source: &FolderSource) -> io::Result<Option<String>> {
    file.row_lines.start = source.skip_lines + 1;
    let Some((prefix, suffix)) = &source.trailer else { return Ok(None) };

    // Without a trailer, the last line is left out too: it may be cut off.
    let (number, line) = file.text.last_line()?;
    file.row_lines.end = number;
    let Some(expected) = parse_trailer_count(&line, prefix, suffix) else {
        return Ok(Some(format!("its last line is not a trailer like `{prefix}{{count}}{suffix}`")));
    };

    let actual = file.lines((file.text.open)()?).try_fold(0, |count, row| row.map(|_| count + 1))?;
    Ok((actual != expected).then(|| format!("its trailer counts {expected} rows, and it has {actual}")))
}

/// The first number in a line that lies between the two patterns.
fn parse_trailer_count(line: &str, prefix: &str, suffix: &str) -> Option<u64> {
    if line.len() > TRAILER_BYTES_MAX {
        return None;
    }
    let mut starts = line.char_indices().filter(|(_, ch)| ch.is_ascii_digit()).map(|(start, _)| start);
    starts.find_map(|start| {
        let (head, rest) = line.split_at(start);
        let (digits, tail) = rest.split_at(rest.bytes().take_while(u8::is_ascii_digit).count());
        (WildMatch::new(prefix).matches(head) && WildMatch::new(suffix).matches(tail))
            .then(|| digits.parse().ok())?
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_row_count_is_parsed_from_a_trailer() {
        let check = |trailer: &str, line: &str, expected: Option<u64>| {
            let (before, after) = trailer.split_once("{count}").expect("a count");
            assert_eq!(parse_trailer_count(line, before, after), expected, "{trailer} {line}");
        };
        check("TRL;{count}", "TRL;0012", Some(12));
        check("T|*|{count}|*", "T|20261226|7|99.50", Some(7));
        check("99{count}", "990000003", Some(3));
        check("TRL;{count}", "TRL;12;x", None);
        check("TRL;{count}", "4917;12", None);
        check("{count}", "99999999999999999999999", None);
    }
}
