//! How the bytes of a file become lines of text: whether it is compressed, its encoding, how its lines end.
//!
//! The whole file is looked at before its first line is used: a name with an umlaut may stand in the last one.

use crate::TableError;
use crate::file_lines::{FileLine, FileLines};
use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8, UTF_16BE, UTF_16LE, WINDOWS_1252};
use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::read::MultiGzDecoder;
use std::fmt;
use std::io::{self, BufReader, Read};

/// Bytes from the beginning, as often as they are asked for.
pub type Reopen<'a> = dyn Fn() -> io::Result<Box<dyn Read + Send>> + 'a;

/// How much is read at once.
const READ_BYTES: usize = 256 << 10;
/// The prefix used to detect line endings and UTF-16.
const HEAD_BYTES: u64 = 64 << 10;
/// Text that the guess of an encoding rests on; more of it changes no guess.
const SAMPLE_BYTES_MAX: usize = 1 << 20;
/// A text is in doubt when more than one letter in so many stands where none can.
const ODD_LETTERS: usize = 10;

/// How a file's bytes become lines.
#[derive(Clone, Debug)]
pub struct TextForm {
    encoding: &'static Encoding,
    /// A word by which people see whether the encoding was guessed right; `None`: it was no guess.
    example: Option<String>,
    is_packed: bool,
    line_end: u8,
}

/// The encoding of this name, as people and programs write it.
pub fn encoding_named(name: &str) -> Option<&'static Encoding> {
    let name = name.trim().to_ascii_lowercase();
    let label = match name.as_str() {
        "ansi" => "windows-1252",
        "utf-8-sig" | "utf-8-bom" | "utf8-bom" => "utf-8",
        "utf16" => "utf-16",
        "cp932" => "shift_jis",
        "cp936" => "gbk",
        "cp949" => "euc-kr",
        "cp950" => "big5",
        label => label,
    };
    Encoding::for_label(label.as_bytes())
}

impl TextForm {
    /// Looks at the whole file, unless its encoding is `stated` or marked.
    ///
    /// # Errors
    /// [`TableError::Unclear`] for what is no text, or text that makes sense in no encoding.
    pub fn find(reopen: &Reopen<'_>, stated: Option<&'static Encoding>) -> Result<TextForm, TableError> {
        let is_packed = is_packed(&head_of(reopen()?)?)?;
        let unpacked = || -> io::Result<_> { Ok(unpack(reopen()?, is_packed)) };
        let head = head_of(unpacked()?)?;
        let form = TextForm { encoding: UTF_8, example: None, is_packed, line_end: b'\n' };
        let form = match marked(&head)?.or(stated).or_else(|| every_other_is_zero(&head)) {
            Some(encoding) => TextForm { encoding, ..form },
            None => TextForm { line_end: line_end(&head), ..form }.guessed(unpacked()?)?,
        };
        let translated = head_of(form.translate(unpacked()?))?;
        Ok(TextForm { line_end: line_end(&translated), ..form })
    }

    /// Plain text in UTF-8, for what can be read only once.
    pub fn plain() -> TextForm {
        TextForm { encoding: UTF_8, example: None, is_packed: false, line_end: b'\n' }
    }

    /// Whether the text is in another encoding than UTF-8.
    pub fn is_translated(&self) -> bool {
        self.encoding != UTF_8
    }

    /// The lines of the same bytes.
    pub fn lines(&self, bytes: Box<dyn Read + Send>) -> FileLines {
        let text = self.translate(unpack(bytes, self.is_packed));
        let translated_from = self.is_translated().then(|| self.encoding.name());
        FileLines::new(Box::new(BufReader::with_capacity(READ_BYTES, text)), self.line_end, translated_from)
    }

    fn translate(&self, bytes: Box<dyn Read + Send>) -> Box<dyn Read + Send> {
        match self.is_translated() {
            false => bytes,
            true => Box::new(DecodeReaderBytesBuilder::new().encoding(Some(self.encoding)).build(bytes)),
        }
    }

    /// UTF-8 if most conclusive lines are; otherwise the encoding guessed from the rest.
    fn guessed(self, bytes: Box<dyn Read + Send>) -> Result<TextForm, TableError> {
        let mut lines =
            FileLines::new(Box::new(BufReader::with_capacity(READ_BYTES, bytes)), self.line_end, None);
        let (mut right, mut wrong, mut sample) = (0_u64, 0_u64, Vec::new());
        while let Some(FileLine { bytes, .. }) = lines.next_line()? {
            if bytes.is_ascii() {
                continue;
            }
            if std::str::from_utf8(&bytes).is_ok() {
                right += 1;
                continue;
            }
            wrong += 1;
            if sample.len() < SAMPLE_BYTES_MAX {
                sample.extend(&bytes);
                sample.push(b'\n');
            }
        }
        if right >= wrong {
            return Ok(self);
        }
        let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
        detector.feed(&sample, true);
        let encoding = detector.guess(None, Utf8Detection::Deny);
        let (text, _) = encoding.decode_without_bom_handling(&sample);
        let example = text.split(|c: char| !c.is_alphanumeric()).find(|word| !word.is_ascii());
        let example =
            example.or_else(|| text.split_whitespace().find(|word| !word.is_ascii())).unwrap_or_default();
        if is_doubtful(&text) {
            let line = text.lines().next().unwrap_or_default();
            return Err(TableError::Unclear(format!(
                "its text is not in UTF-8, and its encoding can't be detected reliably: read as {}, a line \
                 is `{}`. Name the encoding in the mapping, such as `encoding: {}`, or save the file as \
                 UTF-8",
                encoding.name(),
                shown(line),
                if encoding == WINDOWS_1252 { "windows-1250" } else { "Shift_JIS" },
            )));
        }
        Ok(TextForm { encoding, example: Some(shown(example)), ..self })
    }
}

/// `text in windows-1252, such as Köln`
impl fmt::Display for TextForm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "text in {}", self.encoding.name())?;
        self.example.iter().try_for_each(|example| write!(f, " (such as {example})"))?;
        if self.is_packed { f.write_str(", compressed") } else { Ok(()) }
    }
}

/// Refuses a compressed file that unpacks to more bytes than are wanted: a small one can hold any number.
pub fn check_unpacked(reopen: &Reopen<'_>, bytes_max: u64) -> Result<(), TableError> {
    if !is_packed(&head_of(reopen()?)?)? {
        return Ok(());
    }
    let length = io::copy(&mut unpack(reopen()?, true).take(bytes_max + 1), &mut io::sink())?;
    match length <= bytes_max {
        true => Ok(()),
        false => {
            Err(TableError::Unclear(format!("it unpacks to more than {bytes_max} bytes; send it in parts")))
        }
    }
}

/// The bytes of a file, decompressed if it is compressed.
pub fn unpacked(reopen: &Reopen<'_>) -> Result<Box<dyn Read + Send>, TableError> {
    let is_packed = is_packed(&head_of(reopen()?)?)?;
    Ok(unpack(reopen()?, is_packed))
}

/// As much of a text as a message has room for.
pub fn shown(text: &str) -> String {
    const LETTERS_MAX: usize = 60;
    match text.char_indices().nth(LETTERS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

fn head_of(bytes: impl Read) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    bytes.take(HEAD_BYTES).read_to_end(&mut head)?;
    Ok(head)
}

/// Whether a file is compressed by gzip, whatever its name says.
fn is_packed(head: &[u8]) -> Result<bool, TableError> {
    let refuse = |what: &str| Err(TableError::Unclear(what.to_owned()));
    match head {
        [0x1f, 0x8b, ..] => Ok(true),
        [b'P', b'K', 3, 4, ..] => refuse(
            "it is a workbook or a zip archive, whatever its name says; save the table as CSV in UTF-8",
        ),
        [0xd0, 0xcf, 0x11, 0xe0, ..] => {
            refuse("it is a legacy workbook (.xls); save the table as CSV in UTF-8")
        }
        [b'B', b'Z', b'h', _, b'1', b'A', b'Y', ..]
        | [0xfd, b'7', b'z', b'X', b'Z', ..]
        | [0x28, 0xb5, 0x2f, 0xfd, ..] => {
            refuse("it is compressed with bzip2, xz or zstd; decompress it, or use gzip")
        }
        [b'P', b'A', b'R', b'1', ..] => refuse("it is in Parquet; export the table as CSV"),
        _ => Ok(false),
    }
}

fn unpack(bytes: Box<dyn Read + Send>, is_packed: bool) -> Box<dyn Read + Send> {
    if is_packed { Box::new(MultiGzDecoder::new(BufReader::with_capacity(READ_BYTES, bytes))) } else { bytes }
}

/// The encoding that a byte-order mark names.
fn marked(head: &[u8]) -> Result<Option<&'static Encoding>, TableError> {
    match head {
        [0xff, 0xfe, 0, 0, ..] | [0, 0, 0xfe, 0xff, ..] => {
            Err(TableError::Unclear("its text is in UTF-32; save the file as UTF-8".to_owned()))
        }
        _ => Ok(Encoding::for_bom(head).map(|(encoding, _)| encoding)),
    }
}

/// UTF-16 without a mark: of its Latin letters, digits and separators, every other byte is zero.
fn every_other_is_zero(head: &[u8]) -> Option<&'static Encoding> {
    let zeros = |first: usize| head.iter().skip(first).step_by(2).filter(|byte| **byte == 0).count();
    let (even, odd) = (zeros(0), zeros(1));
    let many = head.len() / 8;
    match (even > many, odd > many) {
        (true, false) => Some(UTF_16BE),
        (false, true) => Some(UTF_16LE),
        _ => None,
    }
}

/// Old programs end lines by a carriage return alone.
fn line_end(head: &[u8]) -> u8 {
    if !head.contains(&b'\n') && head.contains(&b'\r') { b'\r' } else { b'\n' }
}

/// Whether a text was read in the wrong encoding: signs stand within words, or words consist of accents.
fn is_doubtful(text: &str) -> bool {
    const WITHIN_WORDS: &str = "’·–‑‧・";
    let letters: Vec<char> = text.chars().collect();
    let foreign = letters.iter().filter(|c| !c.is_ascii()).count();
    let is_accented = |c: &char| !c.is_ascii() && *c < '\u{100}' && c.is_alphabetic();
    let is_odd = |around: &&[char]| {
        let [before, this, after] = around else { return false };
        let is_sign = !this.is_ascii() && !this.is_alphanumeric() && !WITHIN_WORDS.contains(*this);
        let in_word = before.is_alphabetic() && after.is_alphabetic();
        (is_sign && in_word && !is_mark(*this)) || around.iter().all(is_accented)
    };
    letters.windows(3).filter(is_odd).count() * ODD_LETTERS > foreign
}

/// Signs that belong to the letter before them, as in Thai or Hindi.
fn is_mark(sign: char) -> bool {
    ('\u{300}'..'\u{370}').contains(&sign) || ('\u{590}'..'\u{1100}').contains(&sign)
}

#[cfg(test)]
mod tests {
    use super::*;
    use encoding_rs::{BIG5, EUC_KR, GBK, SHIFT_JIS, WINDOWS_1250, WINDOWS_1251};
    use flate2::Compression;
    use flate2::write::GzEncoder;
    use std::io::{Cursor, Write};

    /// What the file is found to be, and its lines; or why it is refused.
    fn read(bytes: &[u8], stated: Option<&str>) -> (String, Vec<String>) {
        let reopen = || -> io::Result<Box<dyn Read + Send>> { Ok(Box::new(Cursor::new(bytes.to_vec()))) };
        let form = match TextForm::find(&reopen, stated.and_then(encoding_named)) {
            Ok(form) => form,
            Err(error) => return (error.to_string(), Vec::new()),
        };
        let mut lines = form.lines(reopen().unwrap());
        let text = |line: FileLine| line.text().map_or_else(|reject| reject.code, str::to_owned);
        let lines = std::iter::from_fn(|| lines.next_line().unwrap()).map(text).collect();
        (form.to_string(), lines)
    }

    fn packed(text: &[u8]) -> Vec<u8> {
        let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
        gzip.write_all(text).unwrap();
        gzip.finish().unwrap()
    }

    #[test]
    fn a_text_is_read_in_the_encoding_of_the_whole_file() {
        let check = |encoding: &'static Encoding, text: &str| {
            let (bytes, _, _) = encoding.encode(text);
            let (found, lines) = read(&bytes, None);
            assert_eq!(lines, text.lines().collect::<Vec<_>>(), "{found}");
        };
        check(UTF_8, "customer;city\nc1;Gdańsk\n");
        check(WINDOWS_1252, "customer;city\nc1;Bonn\nc2;Görlitz\n");
        check(WINDOWS_1252, "customer;city\nc1;A Coruña\nc2;Besançon\nc3;Tromsø\n");
        check(WINDOWS_1250, "customer;city\nc1;Wrocław\nc2;Łomża\n");
        check(WINDOWS_1251, "customer;city\nc1;Казань\nc2;Тверь\n");
        check(SHIFT_JIS, "customer;city\nc1;名古屋市\nc2;札幌市\nc3;神戸市\n");
        check(GBK, "customer;city\nc1;广州市\nc2;成都市\nc3;杭州市\n");
        check(BIG5, "customer;city\nc1;高雄市\nc2;臺中市\nc3;新竹市\n");
        check(EUC_KR, "customer;city\nc1;부산광역시\nc2;대구광역시\nc3;인천광역시\n");
    }

    #[test]
    fn utf_16_is_known_by_its_mark_or_its_zeros() {
        let bytes = |mark: &str| format!("{mark}a\tb\r\nc1\tÜ\r\n").encode_utf16().collect::<Vec<u16>>();
        let little = |mark| bytes(mark).into_iter().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
        let big = |mark| bytes(mark).into_iter().flat_map(u16::to_be_bytes).collect::<Vec<u8>>();
        for file in [little("\u{feff}"), big("\u{feff}"), little(""), big("")] {
            assert_eq!(read(&file, None).1, ["a\tb", "c1\tÜ"], "{file:?}");
        }
    }

    #[test]
    fn a_file_may_be_compressed_and_its_lines_may_end_by_carriage_returns() {
        assert_eq!(
            read(&packed(b"a;b\n1;2\n"), None),
            ("text in UTF-8, compressed".to_owned(), vec!["a;b".into(), "1;2".into()])
        );
        assert_eq!(read(b"a;b\r1;2\r", None).1, ["a;b", "1;2"]);
    }

    #[test]
    fn what_unpacks_to_more_than_is_wanted_is_refused() {
        let file = packed(&[b'a'; 5_000]);
        let reopen = || -> io::Result<Box<dyn Read + Send>> { Ok(Box::new(Cursor::new(file.clone()))) };
        assert!(check_unpacked(&reopen, 5_000).is_ok());
        assert!(check_unpacked(&reopen, 4_999).unwrap_err().to_string().contains("more than 4999 bytes"));
    }

    #[test]
    fn a_damaged_line_costs_itself_and_not_the_umlauts_of_the_others() {
        assert_eq!(read(b"Gr\xc3\xbcn\n\xff\n", None).1, ["Grün", "not_utf8"]);
        assert_eq!(read(b"Gr\xfcn\n", Some("cp1252")).1, ["Grün"]);
        assert_eq!(read(b"\x93\x8c\xff\xff\nx\n", Some("cp932")).1, ["damaged_text", "x"]);
    }

    #[test]
    fn what_is_no_text_or_none_that_makes_sense_is_refused_by_name() {
        let check = |bytes: &[u8], expected: &str| {
            let (told, lines) = read(bytes, None);
            assert!(told.contains(expected) && lines.is_empty(), "{told}");
        };
        check(b"PK\x03\x04rest", "workbook");
        check(b"\xd0\xcf\x11\xe0rest", ".xls");
        check(b"\xff\xfe\0\0a\0\0\0", "UTF-32");
        check(&SHIFT_JIS.encode("c1;東京\n").0, "encoding: ");
    }
}
