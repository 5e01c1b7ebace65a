//! docs/reference/errors.md, docs/reference/metrics.md and the page about tokens have the tables that the code gives.
//!
//! People write the pages. Only what stands between `<!-- table of .. -->` and `<!-- end of table -->` is generated.

mod errors;
mod metrics;
mod openapi;
mod rights;
pub mod sources;
mod variants;

use std::collections::BTreeMap;
use std::path::Path;

/// Set to write the tables into the pages instead of comparing them.
const WRITE: &str = "RAPPORT_WRITE_PAGES";
const BEGIN: &str = "<!-- table of ";
const END: &str = "<!-- end of table -->";

/// Tables in Markdown, by the names that the page gives them.
type Tables = BTreeMap<&'static str, String>;

#[test]
fn the_page_of_errors_has_every_code() {
    compare("reference/errors.md", &errors::tables());
}

#[test]
fn the_page_of_metrics_has_every_metric() {
    compare("reference/metrics.md", &metrics::tables());
}

#[test]
fn the_page_of_tokens_has_every_right() {
    compare("how-to/enable-authentication.md", &rights::tables());
}

fn compare(name: &str, tables: &Tables) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs").join(name);
    let page = std::fs::read_to_string(&path).unwrap();
    let fresh = with_tables(&page, tables);
    if std::env::var_os(WRITE).is_some() {
        std::fs::write(&path, &fresh).unwrap();
    } else {
        assert!(page == fresh, "docs/{name} has old tables; write them anew with {WRITE}=1");
    }
    for table in tables.keys() {
        assert!(page.contains(&format!("{BEGIN}{table} -->")), "docs/{name} has no table of {table}");
    }
}

/// The page with all tables regenerated.
fn with_tables(page: &str, tables: &Tables) -> String {
    let mut parts = page.split(BEGIN);
    let mut fresh = parts.next().unwrap().to_owned();
    for part in parts {
        let (name, rest) = part.split_once(" -->").unwrap();
        let (_, after) = rest.split_once(END).unwrap_or_else(|| panic!("the table of {name} has no end"));
        let table = tables.get(name).unwrap_or_else(|| panic!("nothing gives a table of {name}"));
        fresh += &format!("{BEGIN}{name} -->\n{table}{END}{after}");
    }
    fresh
}

/// A table of these columns.
fn table<const N: usize>(head: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let line = |cells: &[String]| format!("| {} |\n", cells.join(" | "));
    let rule = format!("|{}\n", "---|".repeat(N));
    let rows: String = rows.into_iter().map(|row| line(&row.map(|cell| cell.replace('|', "\\|")))).collect();
    line(&head.map(str::to_owned)) + &rule + &rows
}
