//! `rapport export customers`: a snapshot of tags and consents, as Parquet, CSV or NDJSON.

use crate::client::pages;
use crate::cmd::flags::CallArgs;
use crate::error::{Failure, file_failure};
use crate::output::{format_count, print_raw, print_status};
use clap::Args;
use node_api::customer_export::{CustomerExportPage, CustomerExportQuery};
use node_outbound::parquet::{self, Column, ColumnKind, RowGroup};
use node_tables::cells::quoted;
use serde_json::{Value as Json, json};
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};

/// With 600 tags per customer, a page is a few megabytes.
const PAGE_ROWS: i64 = 500;

/// `rapport export customers`.
#[derive(Debug, Args)]
pub struct ExportCustomersArgs {
    /// A .parquet, .csv or .ndjson file, replaced when it is complete. NDJSON is printed when left out
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Export only this one of --parts, from 0
    #[arg(long, requires = "parts", value_name = "K")]
    part: Option<i64>,
    /// Split the customers into this many parts, which several commands can export in parallel
    #[arg(long, requires = "part", value_name = "N")]
    parts: Option<i64>,
    #[command(flatten)]
    call: CallArgs,
}

type Rows<'a> = &'a mut dyn Iterator<Item = Json>;
type Writer = fn(&File, &[Column], Rows<'_>) -> io::Result<()>;

pub fn run(args: &ExportCustomersArgs) -> Result<(), Failure> {
    let target = args.out.as_deref().map(|path| Ok::<_, Failure>((path, writer_for(path)?))).transpose()?;
    let client = args.call.client().with_reconnects()?;
    let query = |cursor| CustomerExportQuery {
        limit: Some(PAGE_ROWS),
        cursor,
        part: args.part,
        parts: args.parts,
        tags: None,
    };
    let mut pages =
        pages(|cursor| client.query::<CustomerExportPage>("/v1/export/customers", &query(cursor)));
    let Some(first) = pages.next().transpose()?.map(|page| page.into_inner()) else { return Ok(()) };
    if !first.hidden_tags.is_empty() {
        print_status(&format_args!(
            "private tags that this token may not see are left out: {}",
            first.hidden_tags.join(", ")
        ));
    }
    let columns = columns(&first);
    let mut count = 0_u64;
    let mut failure = None;
    let remaining_pages = pages.map_while(|page| page.map_err(|error| failure = Some(error)).ok());
    let customers =
        first.customers.into_iter().chain(remaining_pages.flat_map(|page| page.into_inner().customers));
    let mut rows = customers.inspect(|_| count += 1).map(|customer| json!(customer));
    let Some((path, write)) = target else {
        rows.all(|row| print_raw(format!("{row}\n").as_bytes()));
        drop(rows);
        return failure.map_or(Ok(()), |error| Err(error.into()));
    };
    let temp_path = path.with_added_extension("part");
    let written = File::create(&temp_path).and_then(|file| write(&file, &columns, &mut rows));
    drop(rows);
    let result = match failure {
        Some(error) => Err(error.into()),
        None => written
            .and_then(|()| fs::rename(&temp_path, path))
            .map_err(|error| file_failure("write", path, &error)),
    };
    match &result {
        Ok(()) => {
            print_status(&format_args!("{} customers exported to {}", format_count(count), path.display()));
        }
        Err(_) => drop(fs::remove_file(&temp_path)),
    }
    result
}

fn writer_for(path: &Path) -> Result<Writer, Failure> {
    match &*path.extension().unwrap_or_default().to_string_lossy().to_lowercase() {
        "parquet" if parquet::BUILT => Ok(write_parquet),
        "parquet" => {
            Err(Failure::Usage(format!("{}, or name a .csv or .ndjson file", parquet::NOT_BUILT_MESSAGE)))
        }
        "csv" => Ok(write_csv),
        "ndjson" | "jsonl" => Ok(write_ndjson),
        _ => Err(Failure::Usage(format!("{}: name a .parquet, .csv or .ndjson file", path.display()))),
    }
}

fn columns(page: &CustomerExportPage) -> Vec<Column> {
    let fixed_columns = [
        ("customer", ColumnKind::Text),
        ("subject_hash", ColumnKind::Text),
        ("exported_at", ColumnKind::Time),
        ("aliases", ColumnKind::TextList),
        ("consents", ColumnKind::Text),
    ];
    let tags = page.tags.iter().map(|(id, kind)| {
        let kind = match &**kind {
            "int" => ColumnKind::Int,
            "number" => ColumnKind::Float,
            "bool" => ColumnKind::Bool,
            "time" => ColumnKind::Time,
            _ => ColumnKind::Text,
        };
        Column { parent: Some("tags"), ..Column::new(id, kind) }
    });
    fixed_columns.into_iter().map(|(name, kind)| Column::new(name, kind)).chain(tags).collect()
}

fn write_parquet(file: &File, columns: &[Column], rows: Rows<'_>) -> io::Result<()> {
    let mut groups = std::iter::from_fn(|| {
        let mut group = RowGroup::new(columns);
        group.push(columns, &rows.next()?);
        while !group.is_full()
            && let Some(row) = rows.next()
        {
            group.push(columns, &row);
        }
        Some(group)
    });
    parquet::write(file, columns, &mut groups)
}

/// Meant for programs, so values that a spreadsheet would treat as formulas, such as `+49…`, are not escaped.
fn write_csv(file: &File, columns: &[Column], rows: Rows<'_>) -> io::Result<()> {
    let line = |cell: &dyn Fn(&Column) -> String| {
        Vec::from_iter(columns.iter().map(|column| quoted(&cell(column), ','))).join(",")
    };
    let header = line(&|column| {
        column.parent.map_or_else(|| column.name.clone(), |parent| format!("{parent}.{}", column.name))
    });
    let lines = rows.map(|row| {
        line(&|column| match column.value_in(&row) {
            Json::Null => String::new(),
            Json::String(text) => text.clone(),
            other => other.to_string(),
        })
    });
    write_lines(file, &mut std::iter::once(header).chain(lines))
}

fn write_ndjson(file: &File, _: &[Column], rows: Rows<'_>) -> io::Result<()> {
    write_lines(file, &mut rows.map(|row| row.to_string()))
}

fn write_lines(file: &File, lines: &mut dyn Iterator<Item = String>) -> io::Result<()> {
    let mut buffer = BufWriter::new(file);
    for line in lines {
        writeln!(buffer, "{line}")?;
    }
    buffer.flush()?;
    file.sync_data()
}
