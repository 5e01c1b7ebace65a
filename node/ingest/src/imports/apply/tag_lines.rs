//! The lines of a tag import: objects that name their tags, or lists of values for the columns of a header.

use super::{BadLine, ImportLines, parse_customer_id, read_object};
use crate::imports::apply::relay::ImportFormat;
use crate::lines::{Line, LineFormat};
use engine::profile::tag_row::{TagColumns, TagRow};
use engine::turn::Command;
use learning::active::PlaybookState;
use node_api::customer::TagsPatch;
use node_api::import::{RejectedLine, TagHeader, TagLine};
use node_api::limits::{SOURCE_BYTES_MAX, check_name, elide_middle};
use node_api::strict;
use node_web::error::Problem;
use playbook::base::customer_id::CustomerId;
use playbook::{TagKind, Timestamp, Value};
use serde::Deserialize;
use std::cell::Cell;
use std::collections::HashSet;
use std::sync::Arc;

thread_local! {
    /// A file arrives in many requests with the same header, and a large cluster relays only a few rows at a time.
    static LAST_HEADER: Cell<Option<Header>> = const { Cell::new(None) };
}

/// Lines that set tags. `cells` are parsed with the types of the playbook at the start of the import; each turn validates them against the
/// playbook that is active then.
#[derive(Clone)]
pub(crate) struct TagLines {
    active: Option<PlaybookState>,
    header: Option<Header>,
    is_at_start: bool,
}

#[derive(Clone)]
struct Header {
    text: Arc<str>,
    columns: Arc<TagColumns>,
}

#[derive(Deserialize)]
struct CellValue(#[serde(deserialize_with = "strict::value")] Value);

impl TagLines {
    pub fn new(active: Option<PlaybookState>) -> Self {
        TagLines { active, header: None, is_at_start: true }
    }

    /// Creates the format for lines whose header came apart from them.
    pub fn for_relay(active: Option<PlaybookState>, header: Option<Arc<str>>) -> Result<Self, Problem> {
        let header = header.map(|text| Header::read(&text, active.as_ref())).transpose()?;
        Ok(TagLines { active, header, is_at_start: false })
    }

    fn kind_of(&self, tag: &str) -> Option<TagKind> {
        Some(self.active.as_ref()?.playbook.tag(tag)?.kind)
    }

    /// `None` unless the line is a list below a header.
    fn read_row(&self, line: &Line) -> Option<Result<(CustomerId, Command), BadLine>> {
        let text = line.text.as_ref().ok().filter(|text| text.trim_ascii_start().starts_with(b"["))?;
        Some(row_command(text, &self.header.as_ref()?.columns))
    }
}

impl ImportLines for TagLines {
    fn format(&self) -> ImportFormat {
        ImportFormat::Tags { header: self.header.as_ref().map(|header| Arc::clone(&header.text)) }
    }

    fn take_header(&mut self, lines: &mut Vec<Line>) -> Result<(), Problem> {
        if let Some(first) = lines.first()
            && std::mem::take(&mut self.is_at_start)
            && let Ok(text) = &first.text
            && (text.starts_with(b"{\"columns\"")
                || strict::object_without_diagnostics::<TagHeader>(text).is_some())
        {
            self.header = Some(Header::read(&String::from_utf8_lossy(text), self.active.as_ref())?);
            lines.remove(0);
        }
        Ok(())
    }
}

impl LineFormat for TagLines {
    type Parsed = Command;
    type Rejected = RejectedLine;

    fn parse(&self, line: Line) -> Result<(CustomerId, Command), RejectedLine> {
        let index = line.index;
        let row = self.read_row(&line);
        let command = row.unwrap_or_else(|| tag_command(read_object(line)?, |tag| self.kind_of(tag)));
        command.map_err(|invalid| invalid.into_rejected(index))
    }

    fn parse_without_diagnostics(&self, line: &Line) -> Option<(CustomerId, Command)> {
        if let Some(row) = self.read_row(line) {
            return row.ok();
        }
        let line = strict::object_without_diagnostics(line.text.as_ref().ok()?)?;
        tag_command(line, |tag| self.kind_of(tag)).ok()
    }
}

impl Header {
    fn read(text: &str, active: Option<&PlaybookState>) -> Result<Header, Problem> {
        let header = match LAST_HEADER.take().filter(|last| *last.text == *text) {
            Some(last) => last,
            None => Header { text: text.into(), columns: Arc::new(read_columns(text, active)?) },
        };
        LAST_HEADER.set(Some(header.clone()));
        Ok(header)
    }
}

fn read_columns(header: &str, active: Option<&PlaybookState>) -> Result<TagColumns, Problem> {
    let invalid = |detail: &str| {
        Problem::bad_request("bad_request", elide_middle(format!("the header line: {detail}")))
    };
    let TagHeader { columns, source } =
        strict::object(header.as_bytes(), "").map_err(|error| invalid(&error.detail))?;
    let mut seen = HashSet::new();
    if let Some(duplicate) = columns.iter().find(|id| !seen.insert(*id)) {
        return Err(invalid(&format!("tag {duplicate} is named twice; keep one")));
    }
    Ok(TagColumns::resolve(source, columns, active.map(|active| &*active.playbook)))
}

fn row_command(text: &[u8], columns: &Arc<TagColumns>) -> Result<(CustomerId, Command), BadLine> {
    let unreadable = |code, detail: String| BadLine { customer: None, code, detail };
    let items: Vec<CellValue> =
        serde_json::from_slice(text).map_err(|error| unreadable("bad_json", error.to_string()))?;
    let mut values = items.into_iter().map(|item| item.0);
    let (Some(Value::Text(id)), Some(as_of)) = (values.next(), values.next()) else {
        return Err(unreadable("bad_request", "a row begins with the customer's id and as_of".into()));
    };
    let customer = parse_customer_id(&id)?;
    let invalid = |code, detail: String| BadLine { customer: Some(id.clone()), code, detail };
    if values.len() != columns.count() {
        let detail = format!("{} values, but the header has {} columns", values.len(), columns.count());
        return Err(invalid("wrong_column_count", detail));
    }
    let time = as_of.as_text().and_then(Timestamp::parse);
    if time.is_none() && as_of != Value::Null {
        return Err(invalid(
            "bad_request",
            "as_of: expected null, or a time such as 2026-03-01T09:00:00Z".into(),
        ));
    }
    check_name("source", &columns.source, SOURCE_BYTES_MAX)
        .map_err(|error| invalid(error.code, error.detail))?;
    let row = TagRow { columns: Arc::clone(columns), as_of: time, values: values.collect() };
    Ok((customer, Command::ImportRow(row)))
}

pub(super) fn tag_command(
    mut line: TagLine,
    kind_of: impl Fn(&str) -> Option<TagKind>,
) -> Result<(CustomerId, Command), BadLine> {
    let invalid = |customer, code, detail: String| BadLine { customer, code, detail };
    let customer = parse_customer_id(&line.customer)?;
    for (tag, cell) in line.cells {
        if line.set.insert(tag.to_string(), cell_value(kind_of(&tag), &cell)).is_some() {
            let detail = format!("cells: tag {tag} is in set as well; keep one");
            return Err(invalid(Some(line.customer), "bad_request", detail));
        }
    }
    let patch = TagsPatch { source: line.source, as_of: line.as_of, set: line.set, unset: line.unset };
    match patch.into_patch() {
        Ok(patch) => Ok((customer, Command::PatchTags(patch))),
        Err(error) => Err(invalid(Some(line.customer), error.code, error.detail)),
    }
}

/// Parses a cell as its tag's type, since a table does not say whether `1204` is a number or a name. An unparsable cell stays text, and is
/// later rejected by name like any other invalid value.
pub(crate) fn cell_value(kind: Option<TagKind>, cell: &str) -> Value {
    let value = match kind {
        Some(TagKind::Int | TagKind::Number) => {
            let number = || cell.parse::<f64>().ok().filter(|number| number.is_finite()).map(Value::Number);
            cell.parse::<i64>().ok().map(Value::Int).or_else(number)
        }
        Some(TagKind::Bool) => cell.to_ascii_lowercase().parse::<bool>().ok().map(Value::Bool),
        Some(TagKind::Enum | TagKind::Text | TagKind::Time) | None => None,
    };
    value.unwrap_or_else(|| Value::Text(cell.to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;

    #[test]
    fn invalid_line_is_rejected_with_a_reason() {
        let check = |text: &str, expected: Result<&str, &str>| {
            let line = Line { index: 0, text: Ok(Bytes::copy_from_slice(text.as_bytes())) };
            let result = read_object(line)
                .and_then(|line| tag_command(line, |_| None))
                .map(|(customer, _)| customer.as_str().to_string())
                .map_err(|invalid| invalid.code);
            assert_eq!(result.as_deref().map_err(|code| *code), expected, "{text}");
        };
        check(r#"{"customer":"c1","source":"dwh","set":{"age":31},"unset":["x"]}"#, Ok("c1"));
        check(r#"{"customer":"c1","source":"dwh","as_of":"2026-01-01T00:00:00Z"}"#, Ok("c1"));
        check(r#"{"customer":"c1","source":"dw"#, Err("bad_json"));
        check(r#"{"customer":"c1","source":"dwh","set":{"age":1e999}}"#, Err("bad_json"));
        check(r#"{"customer":"c1"}"#, Err("bad_request"));
        check(r#"{"customer":"c1","source":"dwh","as_of":"today"}"#, Err("bad_request"));
        check(r#"{"customer":"","source":"dwh"}"#, Err("bad_customer_id"));
        check(r#"{"customer":"c1","source":"dwh","cells":{"age":31}}"#, Err("bad_request"));
        check(
            r#"{"customer":"c1","source":"dwh","set":{"age":31},"cells":{"age":"31"}}"#,
            Err("bad_request"),
        );
        let source = "s".repeat(65);
        check(&format!(r#"{{"customer":"c1","source":"{source}"}}"#), Err("text_too_long"));
    }

    #[test]
    fn a_cell_is_read_as_its_tags_type() {
        let check = |kind: TagKind, cell: &str, expected: Value| {
            assert_eq!(cell_value(Some(kind), cell), expected, "{cell} for {kind:?}");
        };
        let text = |text: &str| Value::Text(text.to_owned());
        check(TagKind::Text, "1204", text("1204"));
        check(TagKind::Text, "true", text("true"));
        check(TagKind::Enum, "12", text("12"));
        check(TagKind::Int, "1204", Value::Int(1204));
        check(TagKind::Int, "-3.0", Value::Number(-3.0));
        check(TagKind::Number, "0.5", Value::Number(0.5));
        check(TagKind::Number, "nan", text("nan"));
        check(TagKind::Bool, "TRUE", Value::Bool(true));
        check(TagKind::Bool, "1", text("1"));
        check(TagKind::Time, "2026-03-01T09:00:00Z", text("2026-03-01T09:00:00Z"));
    }
}
