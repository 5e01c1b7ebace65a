//! Detects the format of a request's body, and reads it with the request's options.

pub(crate) mod body;
pub(crate) mod rows;
pub(crate) mod batches;
pub mod sample;

use actix_web::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use actix_web::{HttpRequest, web};
use batches::Batches;
use body::SniffedBody;
use futures_util::FutureExt;
use futures_util::future::LocalBoxFuture;
use node_api::import::ImportQuery;
use node_tables::column_plan::TableSchema;
use node_tables::fields::RowKind;
use node_tables::input::{FileFormat, Input, NODE_BYTES_MAX, Resources, Text, opener};
use node_tables::json_lines::JsonLines;
use node_tables::mapping::Mapping;
use node_tables::row_file::RowFile;
use node_web::Core;
use node_web::error::Problem;
use rows::{ImportRows, unclear_table};
use std::io::{Cursor, Read};
use std::sync::Arc;

/// How a request wants its body to be read.
#[derive(Clone)]
struct Reading {
    mapping: Mapping,
    schema: TableSchema,
    has_as_of: bool,
}

/// A body whose rows can be read.
pub(crate) struct Upload {
    pub contents: Contents,
    pub mapping: Mapping,
    /// The detected format, unless it is JSON Lines in UTF-8.
    pub description: Option<String>,
    /// The options that do not apply to it.
    pub ignored: Vec<String>,
}

pub(crate) enum Contents {
    /// It is read once, while it arrives.
    Stream(Batches),
    /// It has arrived whole. `is_large`: it has spilled to disk, so importing it takes a while.
    File { file: Box<RowFile>, content_hash: String, is_large: bool },
}

impl Contents {
    pub fn into_batches(self) -> Result<Batches, Problem> {
        match self {
            Contents::Stream(batches) => Ok(batches),
            Contents::File { mut file, .. } => {
                Ok(Batches::from_rows(ImportRows::open(&mut file).map_err(unclear_table)?))
            }
        }
    }
}

/// Also returns a future that has to be polled while the rows are read.
pub(crate) async fn open(
    request: &HttpRequest,
    core: &Core,
    payload: web::Payload,
    query: &ImportQuery,
    kind: RowKind,
) -> Result<(Upload, LocalBoxFuture<'static, ()>), Problem> {
    let content_type =
        request.headers().get(CONTENT_TYPE).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let body = SniffedBody::read(payload, core, content_type.contains("json")).await?;
    let reading = Reading::new(kind, core, query)?;
    let resources = Resources::on_node(&core.options.data_dir);
    let is_utf8_json = body.is_ndjson && !reading.mapping.needs_transcoding();

    // Consents are applied only once all have arrived.
    if kind != RowKind::Consents && is_utf8_json && !(kind == RowKind::Purchases && fits_spool(request)) {
        let json = JsonLines::new(&reading.mapping, &reading.json_schema()).map_err(unclear_table)?;
        let ignored = reading.ignored(&FileFormat::JsonLines.ignored_keys(&reading.mapping, None));
        let contents = Contents::Stream(Batches::from_lines(body.lines(core), json));
        return Ok((reading.into_upload(contents, None, ignored), async {}.boxed_local()));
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
        file.set_streamed();

        let (description, ignored) = (file.to_string(), reading.ignored(&file.ignored_keys));
        let rows = ImportRows::from_reader(&mut file, Box::new(Cursor::new(body.prefix).chain(body.rest)));
        let contents = Contents::Stream(Batches::from_rows(rows));
        return Ok((reading.into_upload(contents, Some(description), ignored), body.pump));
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
        let mut file = owned.open(&input)?;
        if kind == RowKind::Purchases {
            file.add_up_json_purchases().map_err(unclear_table)?;
        }
        Ok::<_, Problem>(Box::new(file))
    };
    let file = core.blocking_pool.run(open_file).await??;

    let (description, ignored) =
        ((!is_utf8_json).then(|| file.to_string()), reading.ignored(&file.ignored_keys));
    let contents = Contents::File { file, content_hash: body.content_hash, is_large: body.is_large };
    Ok((reading.into_upload(contents, description, ignored), async {}.boxed_local()))
}

/// What a purchase means may depend on the other rows. One that only says who has what can do without them, if its table may be too large to spool.
fn needs_whole_table(request: &HttpRequest, kind: RowKind, mapping: &Mapping) -> bool {
    let depends_on_others =
        ["state", "order", "line", "amount", "returns"].into_iter().any(|field| mapping.has_target(field));
    kind == RowKind::Purchases && (depends_on_others || fits_spool(request))
}

fn fits_spool(request: &HttpRequest) -> bool {
    let length =
        request.headers().get(CONTENT_LENGTH).and_then(|value| value.to_str().ok()?.parse::<u64>().ok());
    length.is_some_and(|length| length <= NODE_BYTES_MAX)
}

pub(crate) fn parse_mapping(text: Option<&str>) -> Result<Mapping, Problem> {
    let mapping = text.map_or_else(|| Ok(Mapping::default()), Mapping::parse);
    mapping.map_err(|error| Problem::bad_request("bad_query", format!("mapping: {error}")))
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

    fn into_upload(self, contents: Contents, description: Option<String>, ignored: Vec<String>) -> Upload {
        Upload { contents, mapping: self.mapping, description, ignored }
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
