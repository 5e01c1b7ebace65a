//! Checks that a translated model reproduces its library's scores on sample rows.

use super::TranslatedModel;
use super::trees::{Encoding, Feature};
use node_tables::cell_values::{BooleanSpellings, clean_cell, is_non_text_null};
use node_tables::cells::Cells;
use node_tables::fields::name_key;
use node_tables::table_layout::{TableLayout, TableRecord};
use node_tables::text_format::{TextFormat, truncate_for_display};
use playbook::models::{ImportedModel, ModelInput, ModelTree};
use playbook::{Playbook, Tag, TagKind, TagNumber, TagValue};
use std::collections::{BTreeMap, HashMap};
use std::io::Cursor;

/// Rows beyond this limit are ignored.
pub const CHECKED_ROWS_MAX: usize = 10_000;
/// Absolute for probabilities, and relative for scores above 1.
const TOLERANCE: f64 = 1e-6;
/// Accepted names of the score column.
const SCORE_COLUMNS: [&str; 4] = ["score", "expected", "expectedscore", "prediction"];

/// Checks the rows of a table that has the score, and a column for each feature or its tag. Returns how many were checked.
///
/// # Errors
/// The table is unreadable, or a score differs. The message then names the worst row.
pub fn check(model: &TranslatedModel, playbook: &Playbook, table: &str) -> Result<usize, String> {
    let runtime_model = to_runtime_model(model, playbook)?;
    let lines = || TextFormat::plain().lines(Box::new(Cursor::new(table.to_owned())));
    let is_score = |name: &str| SCORE_COLUMNS.contains(&&*name_key(name));
    let format = TableLayout::detect(lines(), None, &is_score).map_err(|error| format!("check: {error}"))?;
    let column_indices: HashMap<String, usize> =
        format.columns.iter().map(|name| name_key(name)).zip(0..).collect();
    let is_input =
        |name: &str| model.features.iter().any(|feature| feature.name == name || feature.tag == name);
    let score =
        SCORE_COLUMNS.iter().filter(|name| !is_input(name)).find_map(|name| column_indices.get(*name));
    let score = *score.ok_or("check: no column is called score; add one with the library's predictions")?;
    let columns =
        model.features.iter().map(|feature| Column::for_feature(feature, &column_indices, playbook));
    let columns: Vec<Column<'_>> = columns.collect::<Result<_, _>>()?;
    let mut records = format.records(lines());
    let mut checked = 0;
    let mut mismatches = 0;
    let mut worst = (0.0, String::new());
    for _ in 0..CHECKED_ROWS_MAX {
        let (line, cells) = match records.next_record().map_err(|error| error.to_string())? {
            None => break,
            Some(TableRecord::Cells { line, cells, .. }) => (line, cells),
            Some(TableRecord::Unreadable(row)) => {
                return Err(format!("check: line {}: {}", row.line, row.detail));
            }
        };
        let unreadable = |index: usize| {
            format!(
                "check: line {line}: `{}` is not a value of {}",
                truncate_for_display(cells.get(index)),
                format.columns[index]
            )
        };
        let mut tags: BTreeMap<TagNumber, TagValue> = BTreeMap::new();
        for column in &columns {
            tags.extend(
                column
                    .value(&cells, playbook)
                    .ok_or_else(|| unreadable(column.index))?
                    .map(|value| (column.tag.number, value)),
            );
        }
        let expected = parse_number(cells.get(score)).ok_or_else(|| unreadable(score))?;
        // A customer without any input gets no score.
        let Some(predicted) = runtime_model.predict(|tag| tags.get(&tag)) else { continue };
        let error = (predicted - expected).abs() / expected.abs().max(1.0);
        checked += 1;
        mismatches += usize::from(error > TOLERANCE);
        if error > worst.0 {
            worst = (error, format!("line {line} gets {predicted} instead of {expected}"));
        }
    }
    match (checked, mismatches) {
        (0, _) => Err("check: no row has a value for any feature".to_owned()),
        (_, 0) => Ok(checked),
        _ => Err(format!(
            "it does not reproduce {mismatches} of {checked} scores to {TOLERANCE:e}: {}. Check --map, and that the scores have all their \
             digits; for XGBoost also --zero-is-missing (sparse training data) and --best-iteration",
            worst.1
        )),
    }
}

/// Converts the model to the form that decisions evaluate.
fn to_runtime_model(model: &TranslatedModel, playbook: &Playbook) -> Result<ImportedModel, String> {
    let input = |text: &String| {
        let (id, value) = text.split_once('=').map_or((&**text, None), |(id, value)| (id, Some(value)));
        let input = playbook.tag(id).and_then(|tag| ModelInput::new(tag, value, &playbook.dictionary));
        input.ok_or_else(|| {
            format!("it reads {text:.200}, which is not a value of that tag; add it to the tag's values")
        })
    };
    let inputs: Vec<ModelInput> = model.inputs.iter().map(input).collect::<Result<_, _>>()?;
    Ok(ImportedModel {
        tag: inputs.first().ok_or("it has no features")?.tag,
        offer: None,
        since: None,
        base: model.base,
        sigmoid: model.sigmoid,
        uses_f32: model.bits == 32,
        trees: model
            .trees
            .iter()
            .map(|tree| ModelTree::parse(tree, inputs.len()))
            .collect::<Result<_, _>>()?,
        inputs,
    })
}

/// The table column that supplies a feature's tag.
struct Column<'a> {
    index: usize,
    tag: &'a Tag,
    /// For the feature's own column, how it encodes the tag; `None` for a column with the tag's values.
    encoding: Option<&'a Encoding>,
}

impl<'a> Column<'a> {
    fn for_feature(
        feature: &'a Feature,
        column_indices: &HashMap<String, usize>,
        playbook: &'a Playbook,
    ) -> Result<Self, String> {
        let tag_column = column_indices.get(&name_key(&feature.tag)).map(|index| (*index, None));
        let feature_column =
            column_indices.get(&name_key(&feature.name)).map(|index| (*index, Some(&feature.encoding)));
        let column = if feature.name == feature.tag { feature_column } else { tag_column.or(feature_column) };
        let ((index, encoding), tag) = column
            .zip(playbook.tag(&feature.tag))
            .ok_or_else(|| format!("check: no column is called {}", feature.name))?;
        Ok(Column { index, tag, encoding })
    }

    /// The tag's value, if the row has one. The outer `None` means that the cell can't be parsed.
    fn value(&self, cells: &Cells, playbook: &Playbook) -> Option<Option<TagValue>> {
        let cell = clean_cell(cells.get(self.index));
        let parse = |text: &str| ModelInput::new(self.tag, Some(text), &playbook.dictionary)?.equals;
        let parse_bool = || BooleanSpellings::default().parse(cell);
        let value = match (self.encoding, self.tag.kind) {
            (Some(Encoding::IsMissing(_)), _) => None,
            (_, TagKind::Enum)
                if parse(cell).is_some() && !matches!(self.encoding, Some(Encoding::OneHot(_))) =>
            {
                parse(cell)
            }
            _ if is_non_text_null(cell) => None,
            (Some(Encoding::OneHot(value)), _) => {
                if parse_bool()? {
                    parse(value)
                } else {
                    None
                }
            }
            (_, TagKind::Bool) => Some(TagValue::Bool(parse_bool()?)),
            (_, TagKind::Int | TagKind::Number) => Some(parse(&parse_number(cell)?.to_string())?),
            _ => Some(parse(cell)?),
        };
        Some(value)
    }
}

/// Parses a machine-written number: no thousands separators, but possibly a decimal comma.
fn parse_number(cell: &str) -> Option<f64> {
    clean_cell(cell).replace(',', ".").parse().ok().filter(|number: &f64| number.is_finite())
}
