//! Detects a file's compression, encoding and line endings.
//!
//! The whole file is scanned first, because the only non-ASCII character may be in the last line.

use crate::TableError;
use crate::file_lines::{FileLine, FileLines};
use chardetng::{EncodingDetector, Iso2022JpDetection, Utf8Detection};
use encoding_rs::{Encoding, UTF_8};
use encoding_rs_io::DecodeReaderBytesBuilder;
use flate2::read::MultiGzDecoder;
use std::fmt;
use std::io::{self, BufReader, Read};

/// Opens a new reader at the start of the file on each call.
pub type Reopen<'a> = dyn Fn() -> io::Result<Box<dyn Read + Send>> + 'a;

pub const GZIP_MAGIC: &[u8] = &[0x1f, 0x8b];
/// The size of the read buffer.
const READ_BYTES: usize = 256 << 10;
/// The prefix used to detect line endings.
const HEAD_BYTES: u64 = 64 << 10;
/// The sample size for encoding detection. More text does not change the guess.
const SAMPLE_BYTES_MAX: usize = 1 << 20;
const NOT_TEXT: &str = "its first line has zero bytes, as in UTF-32, or in UTF-16 without a byte-order mark. Save it as UTF-8, or \
    write `encoding: utf-16le` in the mapping";

/// The encoding, compression and line terminator of a file.
#[derive(Clone, Debug)]
pub struct TextFormat {
    encoding: &'static Encoding,
    /// A decoded word that lets users verify a guessed encoding. `None` if the encoding was not guessed.
    example: Option<String>,
    is_compressed: bool,
    line_end: u8,
}

/// Looks up an encoding by its label or a common alias.
pub fn encoding_by_name(name: &str) -> Option<&'static Encoding> {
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

impl TextFormat {
    /// Scans the whole file, unless the encoding is explicit or given by a byte-order mark.
    ///
    /// # Errors
    /// [`TableError::Format`] if the file is not text.
    pub fn detect(
        reopen: &Reopen<'_>,
        explicit_encoding: Option<&'static Encoding>,
    ) -> Result<TextFormat, TableError> {
        let is_compressed = detect_gzip(&read_head(reopen()?)?)?;
        let open = || -> io::Result<_> { Ok(decompress(reopen()?, is_compressed)) };
        let head = read_head(open()?)?;
        let format = TextFormat { encoding: UTF_8, example: None, is_compressed, line_end: b'\n' };
        let format = match Encoding::for_bom(&head).map(|(encoding, _)| encoding).or(explicit_encoding) {
            Some(encoding) => TextFormat { encoding, ..format },
            None => TextFormat { line_end: line_end(&head), ..format }.guess_encoding(open()?)?,
        };
        let decoded_head = read_head(format.transcode(open()?))?;
        if decoded_head.iter().take_while(|byte| !b"\r\n".contains(byte)).any(|byte| *byte == 0) {
            return Err(TableError::Format(NOT_TEXT.to_owned()));
        }
        Ok(TextFormat { line_end: line_end(&decoded_head), ..format })
    }

    /// Uncompressed UTF-8, for input that can be read only once.
    pub fn plain() -> TextFormat {
        TextFormat { encoding: UTF_8, example: None, is_compressed: false, line_end: b'\n' }
    }

    /// Whether the encoding is not UTF-8.
    pub fn is_transcoded(&self) -> bool {
        self.encoding != UTF_8
    }

    /// Decompresses and decodes `bytes`, and splits them into lines.
    pub fn lines(&self, bytes: Box<dyn Read + Send>) -> FileLines {
        let text = self.transcode(decompress(bytes, self.is_compressed));
        let source_encoding = self.is_transcoded().then(|| self.encoding.name());
        FileLines::new(Box::new(BufReader::with_capacity(READ_BYTES, text)), self.line_end, source_encoding)
    }

    fn transcode(&self, bytes: Box<dyn Read + Send>) -> Box<dyn Read + Send> {
        if self.is_transcoded() {
            Box::new(DecodeReaderBytesBuilder::new().encoding(Some(self.encoding)).build(bytes))
        } else {
            bytes
        }
    }

    /// UTF-8 if most conclusive lines are; otherwise the encoding guessed from the rest. The detector rules out UTF-8 at the first invalid
    /// byte, so one name that a database has cut in the middle of a letter would garble all the others.
    fn guess_encoding(self, bytes: Box<dyn Read + Send>) -> Result<TextFormat, TableError> {
        let mut lines =
            FileLines::new(Box::new(BufReader::with_capacity(READ_BYTES, bytes)), self.line_end, None);
        let mut valid_lines = 0_u64;
        let mut invalid_lines = 0_u64;
        let mut sample = Vec::new();
        while let Some(FileLine { bytes, .. }) = lines.next_line()? {
            if bytes.is_ascii() {
                continue;
            }
            if std::str::from_utf8(&bytes).is_ok() {
                valid_lines += 1;
                continue;
            }
            invalid_lines += 1;
            if sample.len() < SAMPLE_BYTES_MAX {
                sample.extend(&bytes);
                sample.push(b'\n');
            }
        }
        if valid_lines >= invalid_lines {
            return Ok(self);
        }
        let mut detector = EncodingDetector::new(Iso2022JpDetection::Deny);
        detector.feed(&sample, true);
        let encoding = detector.guess(None, Utf8Detection::Deny);
        let (text, _) = encoding.decode_without_bom_handling(&sample);
        let example = text.split(|c: char| !c.is_alphanumeric()).find(|word| !word.is_ascii());
        let example =
            example.or_else(|| text.split_whitespace().find(|word| !word.is_ascii())).unwrap_or_default();
        Ok(TextFormat { encoding, example: Some(truncate_for_display(example)), ..self })
    }
}

/// `text in windows-1252, such as Köln`
impl fmt::Display for TextFormat {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "text in {}", self.encoding.name())?;
        self.example.iter().try_for_each(|example| write!(f, " (such as {example})"))?;
        if self.is_compressed { f.write_str(", compressed") } else { Ok(()) }
    }
}

/// Rejects a compressed file that expands to more than `bytes_max`, to guard against decompression bombs.
pub fn check_decompressed_size(reopen: &Reopen<'_>, bytes_max: u64) -> Result<(), TableError> {
    if !read_head(reopen()?)?.starts_with(GZIP_MAGIC) {
        return Ok(());
    }
    let length = io::copy(&mut decompress(reopen()?, true).take(bytes_max + 1), &mut io::sink())?;
    if length <= bytes_max {
        Ok(())
    } else {
        Err(TableError::Format(format!("it unpacks to more than {bytes_max} bytes; send it in parts")))
    }
}

/// The bytes of a file, decompressed if it is compressed.
pub fn open_decompressed(reopen: &Reopen<'_>) -> Result<Box<dyn Read + Send>, TableError> {
    let is_compressed = read_head(reopen()?)?.starts_with(GZIP_MAGIC);
    Ok(decompress(reopen()?, is_compressed))
}

/// Truncates text for use in a message.
pub fn truncate_for_display(text: &str) -> String {
    const CHARS_MAX: usize = 60;
    match text.char_indices().nth(CHARS_MAX) {
        Some((end, _)) => format!("{}...", &text[..end]),
        None => text.to_owned(),
    }
}

fn read_head(bytes: impl Read) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    bytes.take(HEAD_BYTES).read_to_end(&mut head)?;
    Ok(head)
}

/// Whether a file is compressed by gzip, whatever its name says.
fn detect_gzip(head: &[u8]) -> Result<bool, TableError> {
    let refuse = |message: &str| Err(TableError::Format(message.to_owned()));
    match head {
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
        _ => Ok(head.starts_with(GZIP_MAGIC)),
    }
}

fn decompress(bytes: Box<dyn Read + Send>, is_compressed: bool) -> Box<dyn Read + Send> {
    if is_compressed {
        Box::new(MultiGzDecoder::new(BufReader::with_capacity(READ_BYTES, bytes)))
    } else {
        bytes
    }
}

/// Detects the line terminator. Old programs use a lone carriage return.
fn line_end(head: &[u8]) -> u8 {
    if !head.contains(&b'\n') && head.contains(&b'\r') { b'\r' } else { b'\n' }
}

#[cfg(test)]
mod tests {
    use super::*;
    use encoding_rs::{BIG5, EUC_KR, GBK, SHIFT_JIS, WINDOWS_1250, WINDOWS_1251, WINDOWS_1252};
    use flate2::Compression;
    use flate2::write::GzEncoder;
    use std::io::{Cursor, Write};

    /// Returns the description of the detected format and the lines, or the error and no lines.
    fn read(bytes: &[u8], explicit_encoding: Option<&str>) -> (String, Vec<String>) {
        let reopen = || -> io::Result<Box<dyn Read + Send>> { Ok(Box::new(Cursor::new(bytes.to_vec()))) };
        let format = match TextFormat::detect(&reopen, explicit_encoding.and_then(encoding_by_name)) {
            Ok(format) => format,
            Err(error) => return (error.to_string(), Vec::new()),
        };
        let mut lines = format.lines(reopen().unwrap());
        let text = |line: FileLine| line.text().map_or_else(|reject| reject.code, str::to_owned);
        let lines = std::iter::from_fn(|| lines.next_line().unwrap()).map(text).collect();
        (format.to_string(), lines)
    }

    fn gzip(text: &[u8]) -> Vec<u8> {
        let mut gzip = GzEncoder::new(Vec::new(), Compression::fast());
        gzip.write_all(text).unwrap();
        gzip.finish().unwrap()
    }

    #[test]
    fn a_text_is_read_in_the_encoding_of_the_whole_file() {
        let check = |encoding: &'static Encoding, text: &str| {
            let (bytes, _, _) = encoding.encode(text);
            let (detected, lines) = read(&bytes, None);
            assert_eq!(lines, text.lines().collect::<Vec<_>>(), "{detected}");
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
    fn utf_16_needs_a_byte_order_mark_or_its_name() {
        let bytes = |bom: &str| format!("{bom}a\tb\r\nc1\tÜ\r\n").encode_utf16().collect::<Vec<u16>>();
        let little = |bom| bytes(bom).into_iter().flat_map(u16::to_le_bytes).collect::<Vec<u8>>();
        let big = |bom| bytes(bom).into_iter().flat_map(u16::to_be_bytes).collect::<Vec<u8>>();
        for (file, name) in
            [(little("\u{feff}"), None), (big("\u{feff}"), None), (little(""), Some("utf-16le"))]
        {
            assert_eq!(read(&file, name).1, ["a\tb", "c1\tÜ"], "{file:?}");
        }
        assert_eq!([read(&little(""), None).0, read(&big(""), None).0], [NOT_TEXT; 2]);
    }

    #[test]
    fn a_file_may_be_compressed_and_its_lines_may_end_by_carriage_returns() {
        assert_eq!(
            read(&gzip(b"a;b\n1;2\n"), None),
            ("text in UTF-8, compressed".to_owned(), vec!["a;b".into(), "1;2".into()])
        );
        assert_eq!(read(b"a;b\r1;2\r", None).1, ["a;b", "1;2"]);
    }

    #[test]
    fn decompressed_size_is_limited() {
        let file = gzip(&[b'a'; 5_000]);
        let reopen = || -> io::Result<Box<dyn Read + Send>> { Ok(Box::new(Cursor::new(file.clone()))) };
        assert!(check_decompressed_size(&reopen, 5_000).is_ok());
        assert!(
            check_decompressed_size(&reopen, 4_999).unwrap_err().to_string().contains("more than 4999 bytes")
        );
    }

    #[test]
    fn corrupt_line_does_not_change_the_detected_encoding() {
        assert_eq!(read(b"Gr\xc3\xbcn\n\xff\n", None).1, ["Grün", "not_utf8"]);
        assert_eq!(read(b"Gr\xfcn\n", Some("cp1252")).1, ["Grün"]);
        assert_eq!(read(b"\x93\x8c\xff\xff\nx\n", Some("cp932")).1, ["damaged_text", "x"]);
    }

    #[test]
    fn binary_files_get_specific_errors() {
        let check = |bytes: &[u8], expected: &str| {
            let (summary, lines) = read(bytes, None);
            assert!(summary.contains(expected) && lines.is_empty(), "{summary}");
        };
        check(b"PK\x03\x04rest", "workbook");
        check(b"\xd0\xcf\x11\xe0rest", ".xls");
        check(b"\xff\xfe\0\0a\0\0\0", "UTF-32");
    }
}
