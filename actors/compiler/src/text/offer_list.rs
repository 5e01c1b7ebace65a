//! Finds the offers in a file without parsing it, so that a change of one need not parse all others.
//!
//! That works for a table, and for a YAML block list under `offers:`, whose items end by their indentation alone.

use crate::table::is_table_file;

/// A file's text, cut before each offer.
pub struct OfferList<'a> {
    head: &'a str,
    /// At least one.
    pub entries: Vec<OfferText<'a>>,
    tail: &'a str,
}

/// The lines of one offer, with the comments and blank lines that follow it.
#[derive(Clone, Copy, PartialEq, Eq)]
pub struct OfferText<'a> {
    /// The first one, counted from 1.
    pub line: u32,
    /// How many there are.
    pub line_count: u32,
    /// With the last line break.
    pub text: &'a str,
}

impl<'a> OfferList<'a> {
    /// `None` if the file has no offers, or has them in another style. Each line of a table counts as an offer.
    pub fn find(name: &str, text: &'a str) -> Option<Self> {
        // The parsers take a lone carriage return for a line break too.
        if text.match_indices('\r').any(|(index, _)| !text[index..].starts_with("\r\n")) {
            return None;
        }

        let is_table = is_table_file(name);
        let mut entries: Vec<OfferText<'a>> = Vec::new();
        let mut is_in_list = false;
        let mut dash_column = None;
        let mut entry_start = 0;
        let mut offset = 0;

        for (number, line) in (1..).zip(text.split_inclusive('\n')) {
            let column = line.bytes().take_while(|byte| *byte == b' ').count();
            let starts_entry = match line.as_bytes()[column..] {
                _ if !is_in_list => {
                    is_in_list = is_table || line.strip_prefix("offers:").is_some_and(is_blank);
                    false
                }
                _ if is_table => true,
                _ if dash_column.is_some_and(|dashes| column > dashes) || is_blank(line) => false,
                [b'-', b' ' | b'\r' | b'\n', ..] if *dash_column.get_or_insert(column) == column => true,
                _ => break,
            };

            if starts_entry {
                entry_start = offset;
                entries.push(OfferText { line: number, line_count: 0, text: "" });
            }
            offset += line.len();
            if let Some(entry) = entries.last_mut() {
                entry.line_count += 1;
                entry.text = &text[entry_start..offset];
            }
        }

        let head_len = offset - entries.iter().map(|entry| entry.text.len()).sum::<usize>();
        (!entries.is_empty()).then(|| OfferList { head: &text[..head_len], entries, tail: &text[offset..] })
    }

    /// The text before the first offer.
    pub fn head(&self) -> &'a str {
        self.head
    }

    /// The file's text, in which `write` has put something for each offer.
    pub fn rewrite(&self, mut write: impl FnMut(usize, &OfferText<'a>, &mut String)) -> String {
        let mut text = self.head.to_owned();
        for (index, entry) in self.entries.iter().enumerate() {
            write(index, entry, &mut text);
        }
        text + self.tail
    }

    /// The file's text with blank lines for the other offers, so that all positions stay.
    pub(crate) fn keep_only(&self, is_kept: impl Fn(usize, &OfferText<'a>) -> bool) -> String {
        self.rewrite(|index, entry, text| {
            if is_kept(index, entry) {
                *text += entry.text;
            } else {
                text.extend(std::iter::repeat_n('\n', entry.line_count as usize));
            }
        })
    }
}

fn is_blank(line: &str) -> bool {
    matches!(line.trim_ascii_start().as_bytes(), [] | [b'#', ..])
}
