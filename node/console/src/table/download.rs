//! The response with a table's CSV file, or with those of all tables of a page.

use crate::api_client::ApiError;
use actix_web::http::header::CONTENT_DISPOSITION;
use actix_web::{HttpResponse, ResponseError};
use node_api::url::encode;
use std::io::{Cursor, Write};
use zip::ZipWriter;
use zip::result::ZipResult;
use zip::write::SimpleFileOptions;

/// The value of `csv` that asks for all tables.
pub const ALL: &str = "all";

/// A table's id and its CSV.
pub type CsvFile = (String, String);

pub fn single((id, csv): CsvFile) -> HttpResponse {
    attachment(&format!("{id}.csv"), "text/csv; charset=utf-8", csv.into_bytes())
}

pub fn archive(files: &[CsvFile]) -> HttpResponse {
    match zip(files) {
        Ok(bytes) => attachment("report.zip", "application/zip", bytes),
        Err(error) => ApiError::internal(&error.to_string()).error_response(),
    }
}

fn zip(files: &[CsvFile]) -> ZipResult<Vec<u8>> {
    let mut archive = ZipWriter::new(Cursor::new(Vec::new()));
    for (id, csv) in files {
        archive.start_file(format!("{id}.csv"), SimpleFileOptions::default())?;
        archive.write_all(csv.as_bytes())?;
    }
    Ok(archive.finish()?.into_inner())
}

fn attachment(name: &str, content_type: &str, body: Vec<u8>) -> HttpResponse {
    let disposition = (CONTENT_DISPOSITION, format!("attachment; filename=\"{}\"", encode(name)));
    HttpResponse::Ok().content_type(content_type).insert_header(disposition).body(body)
}
