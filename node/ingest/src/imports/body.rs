//! Reads the body of an import with the options of its request, and applies its rows.

use super::RowTally;
use crate::import_body::SniffedBody;
use crate::import_hold::{hold_marketing, narrow_hold};
use crate::import_relay::distribute;
use crate::import_rows::{BATCH_BYTES, ImportRows, RowResult, unclear_table};
use crate::lines::Line;
use actix_web::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use actix_web::{HttpRequest, web};
use futures_util::future::join;
use node_api::import::ImportQuery;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::input::{FileFormat, Input, NODE_BYTES_MAX, Resources, Text, opener};
use node_tables::json_lines::JsonLines;
use node_tables::mapping::Mapping;
use node_tables::row::Reject;
use node_tables::row_file::RowFile;
use node_tables::table::{NO_STATE, Table};
use node_web::Core;
use node_web::error::Problem;
use std::io::{Cursor, Read};
use std::sync::Arc;

/// How a request wants its body to be read.
#[derive(Clone)]
struct Reading {
    mapping: Mapping,
    schema: TableSchema,
    has_as_of: bool,
}

/// Detects the body's format and applies its rows. Returns the id of the sending hold, if one was placed.
pub(super) async fn apply_body(
    request: &HttpRequest,
    core: &Core,
    payload: web::Payload,
    query: &ImportQuery,
    kind: RowKind,
    tally: &mut impl RowTally,
) -> Result<Option<String>, Problem> {
    let content_type =
        request.headers().get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let body = SniffedBody::read(payload, core, content_type.contains("json")).await?;
    let reading = Reading::new(kind, core, query)?;
    let resources = Resources::on_node(&core.options.data_dir);
    let is_utf8_json = body.is_ndjson && !reading.mapping.needs_transcoding();

    // Consents are applied only once all have arrived.
    if kind != RowKind::Consents && is_utf8_json {
        return stream_lines(core, body, &reading, tally).await.map(|()| None);
    }
    if kind != RowKind::Consents
        && !body.is_ndjson
        && !body.is_packed
        && reading.mapping.fully_specifies_format()
        && !needs_whole_table(request, kind, &reading.mapping)
    {
        let body = body.into_stream(core).await?;
        let input = Input::detect(opener(body.prefix.clone()), &reading.mapping, &resources)
            .map_err(unclear_table)?;
        let mut file = reading.open(&input)?;
        file.set_whole_lines(0).map_err(unclear_table)?;
        tally.set_detected_format(Some(file.to_string()), reading.ignored(&file.ignored_keys));
        let rows = ImportRows::from_reader(&mut file, Box::new(Cursor::new(body.prefix).chain(body.rest)));
        let (result, ()) = join(apply_all(core, rows, tally), body.pump).await;
        return result.map(|()| None);
    }

    let body = body.buffer(core).await?;
    let open = Arc::clone(&body.open);
    let owned = reading.clone();
    let open_file = move || {
        let input = if is_utf8_json {
            Input::new(FileFormat::JsonLines, Text::plain(open), 1)
        } else {
            Input::detect(open, &owned.mapping, &resources).map_err(unclear_table)?
        };
        owned.open(&input)
    };
    let mut file = core.blocking_pool.run(open_file).await??;
    if file.table().is_some_and(Table::lacks_consent_state) {
        return Err(Problem::bad_request("unclear_table", NO_STATE.to_owned()));
    }
    tally.set_detected_format((!is_utf8_json).then(|| file.to_string()), reading.ignored(&file.ignored_keys));

    let mut hold = None;
    if kind == RowKind::Consents && body.is_large {
        let hold_id = hold_marketing(core, &body.content_hash).await?;
        narrow_hold(core, &hold_id, ImportRows::open(&mut file).map_err(unclear_table)?).await?;
        hold = Some(hold_id);
    }
    apply_all(core, ImportRows::open(&mut file).map_err(unclear_table)?, tally).await?;
    Ok(hold)
}

/// What a purchase means may depend on the other rows. One without a state can do without them, if its table may be too large to spool.
fn needs_whole_table(request: &HttpRequest, kind: RowKind, mapping: &Mapping) -> bool {
    let length =
        request.headers().get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse::<u64>().ok());
    kind == RowKind::Purchases
        && (mapping.has_target("state") || length.is_some_and(|length| length <= NODE_BYTES_MAX))
}

pub(super) fn parse_mapping(text: Option<&str>) -> Result<Mapping, Problem> {
    let mapping = text.map_or_else(|| Ok(Mapping::default()), Mapping::parse);
    mapping.map_err(|error| Problem::bad_request("bad_query", format!("mapping: {error}")))
}

/// Applies JSON Lines as they arrive.
async fn stream_lines(
    core: &Core,
    body: SniffedBody,
    reading: &Reading,
    tally: &mut impl RowTally,
) -> Result<(), Problem> {
    let mut json = JsonLines::new(&reading.mapping, &reading.json_schema()).map_err(unclear_table)?;
    tally.set_detected_format(
        None,
        reading.ignored(&FileFormat::JsonLines.ignored_keys(&reading.mapping, None)),
    );

    let mut lines = body.lines(core);
    while let Some(mut batch) = lines.next_batch().await? {
        if !json.is_verbatim() {
            let rows;
            (rows, json) = core.body_pool.run(move || (convert_lines(&mut json, batch), json)).await?;
            batch = count_rejected(core, rows, tally);
        }
        distribute(core, batch, tally).await?;
    }
    Ok(())
}

/// A line that is too long or no text stays as it is, and is rejected when it is parsed.
fn convert_lines(json: &mut JsonLines, lines: Vec<Line>) -> Vec<Result<Line, Reject>> {
    let convert = |line: Line| match line.text.as_deref().map(std::str::from_utf8) {
        Ok(Ok(text)) => Some(json.convert(line.index + 1, text)?.map(Line::from)),
        _ => Some(Ok(line)),
    };
    lines.into_iter().filter_map(convert).collect()
}

/// Applies all rows of a table or buffered body.
async fn apply_all(core: &Core, mut rows: ImportRows, tally: &mut impl RowTally) -> Result<(), Problem> {
    if let Some(header) = rows.header.take() {
        tally.take_header(&mut vec![Line { index: 0, text: Ok(header.into()) }])?;
    }
    loop {
        let batch;
        (batch, rows) = rows.next_batch(BATCH_BYTES).await?;
        let lines =
            count_rejected(core, batch.rows.into_iter().map(|row: RowResult| row.map(Line::from)), tally);
        distribute(core, lines, tally).await?;
        if batch.is_last {
            return Ok(());
        }
    }
}

/// Returns the other rows.
fn count_rejected(
    core: &Core,
    rows: impl IntoIterator<Item = Result<Line, Reject>>,
    tally: &mut impl RowTally,
) -> Vec<Line> {
    let mut lines = Vec::new();
    for row in rows {
        match row {
            Ok(line) => lines.push(line),
            Err(reject) if reject.code == Reject::FILTERED => {}
            Err(reject) => tally.reject(core, reject),
        }
    }
    lines
}

impl Reading {
    fn new(kind: RowKind, core: &Core, query: &ImportQuery) -> Result<Reading, Problem> {
        let mut mapping = parse_mapping(query.mapping.as_deref())?;
        mapping.source = query.source.clone().or(mapping.source);

        let at = query.as_of.as_ref().map_or_else(|| (core.clock)(), |at| at.0).to_string();
        let source = mapping.source.clone().unwrap_or_else(|| "import".to_owned());
        let defaults = match kind {
            RowKind::Tags => vec![("source", source), ("as_of", at)],
            RowKind::Consents => TableSchema::opt_out(source, query.as_of.is_some().then_some(at)),
            RowKind::Events => vec![("specversion", "1.0".to_owned()), ("source", source)],
            RowKind::Contacts if mapping.source.is_some() => vec![("source", source)],
            _ => Vec::new(),
        };

        let active = core.node.playbook();
        let declared = active.map_or_else(
            || TableSchema::plain(kind),
            |active| TableSchema::from_playbook(kind, &active.playbook),
        );
        Ok(Reading {
            mapping,
            schema: TableSchema { defaults, ..declared },
            has_as_of: query.as_of.is_some(),
        })
    }

    fn open(&self, input: &Input) -> Result<RowFile, Problem> {
        let schema = if input.is_json() { &self.json_schema() } else { &self.schema };
        RowFile::open(input, &self.mapping, schema).map_err(unclear_table)
    }

    /// A line of JSON gets a source or a time only if the request states it.
    fn json_schema(&self) -> TableSchema {
        let mut schema = self.schema.clone();
        schema.defaults.retain(|(field, _)| match *field {
            "source" => self.mapping.source.is_some(),
            "as_of" | "at" => self.has_as_of,
            _ => true,
        });
        schema
    }

    /// The parameters that these rows have no field for, and the keys that their format has no use for.
    fn ignored(&self, keys: &[&str]) -> Vec<String> {
        let has_default =
            |fields: &[&str]| self.schema.defaults.iter().any(|(field, _)| fields.contains(field));
        let source = (self.mapping.source.is_some() && !has_default(&["source"])).then_some("source");
        let as_of = (self.has_as_of && !has_default(&["as_of", "at"])).then_some("as_of");
        source.into_iter().chain(as_of).chain(keys.iter().copied()).map(str::to_owned).collect()
    }
}
