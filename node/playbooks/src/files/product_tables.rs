//! The tables of a playbook's catalogues: their [`refresh`] from a file, and their `rows` as items that can be edited.

pub mod refresh;
pub(crate) mod rows;
#[cfg(test)]
mod tests;

use crate::PlaybookFiles;
use crate::files::yaml_edit::new_file;
use compiler::source::catalogues::Catalogue;
use compiler::source::{self, Source};
use compiler::table::{OfferTable, is_table_file};
use compiler::text::{DiagnosticSink, read_all};
use node_tables::products::{Conventions, ProductFile};
use playbook::base::day::TimeZone;
use playbook::base::zones::find_zone;
use serde_json::{Value as Json, json};

const PRICE: &str = "price";
pub(crate) const REPLACES: &str = "replaces";

/// The entries of `catalogues`. The playbook need not be valid.
pub fn catalogues(files: &PlaybookFiles) -> Vec<Catalogue> {
    read_sections(files, &["catalogues"]).catalogues
}

/// The files that the catalogues name.
pub(crate) fn file_names(files: &PlaybookFiles) -> Vec<String> {
    catalogues(files).into_iter().filter_map(|catalogue| Some(catalogue.file?.value)).collect()
}

pub fn conventions(files: &PlaybookFiles) -> Conventions {
    let Source { tenant, kpi, .. } = read_sections(files, &["tenant", "kpi"]);
    let tenant = tenant.unwrap_or_default();
    Conventions {
        kpi: kpi.map_or_else(|| "clv".to_owned(), |kpi| kpi.value),
        currency: tenant.currency.map_or_else(|| "EUR".to_owned(), |currency| currency.value),
        zone: tenant.zone.and_then(|zone| find_zone(&zone.value)).unwrap_or(TimeZone::UTC),
    }
}

/// The name of a catalogue's file, and its table, which is empty if that file does not exist yet.
pub fn read_table(files: &PlaybookFiles, id: &str) -> Result<(String, OfferTable), String> {
    let catalogue = catalogues(files).into_iter().find(|catalogue| catalogue.id.value == id);
    let Some(name) =
        catalogue.and_then(|catalogue| Some(catalogue.file?.value)).filter(|name| is_table_file(name))
    else {
        return Err(format!("catalogue {id} has no table; name one whose `file` ends in .csv"));
    };

    let Some((_, text)) = files.iter().find(|(other, _)| *other == name) else {
        return Ok((name, OfferTable::default()));
    };
    let table = OfferTable::parse(text)
        .map_err(|fault| format!("{name}:{}: {}; {}", fault.line, fault.message, fault.fix))?;
    Ok((name, table))
}

/// Defaults under which each of these products has a value and a content.
pub fn first_defaults(file: &ProductFile, kpi: &str) -> Json {
    let position = |name: &str| file.columns.iter().position(|column| column == name);
    let value = match (position(PRICE), position(&format!("value.{kpi}"))) {
        (None, _) => json!(1),
        (Some(_), None) => json!("c.price"),
        // A product without a margin must not outrank all others.
        (Some(price), Some(value)) => {
            let shares = file.products.iter().filter_map(|product| {
                Some(product.cells[value].parse::<f64>().ok()? / product.cells[price].parse::<f64>().ok()?)
            });
            let mut shares = Vec::from_iter(shares.filter(|share| share.is_finite()));
            shares.sort_by(f64::total_cmp);
            json!(format!("c.price * {:.2}", shares.get(shares.len() / 2).unwrap_or(&1.0)))
        }
    };
    json!({"value": {kpi: value}, "content": {"default": {"title": "{{ title }}"}}})
}

/// The text of a section that declares catalogues, each given by its id, its file and its defaults.
pub fn declaration(catalogues: &[(&str, &str, Json)]) -> String {
    let entries =
        catalogues.iter().map(|(id, file, defaults)| json!({"id": id, "file": file, "defaults": defaults}));
    let section = new_file("catalogues", &entries.collect());
    format!(
        "# The defaults may have any key of an offer, such as order, lasts or rules. A cell of the table takes precedence.\n{section}"
    )
}

/// Parses only the files that mention one of these sections.
fn read_sections(files: &PlaybookFiles, sections: &[&str]) -> Source {
    let relevant = files
        .iter()
        .filter(|(name, text)| !is_table_file(name) && sections.iter().any(|section| text.contains(section)));
    let mut diagnostics = DiagnosticSink::lenient();
    let nodes = read_all(&Vec::from_iter(relevant.cloned()), &mut diagnostics);
    source::read(&nodes, &diagnostics.into())
}
