//! Whether a translated model reproduces the scores that its library gave for some rows.

use super::TranslatedModel;
use super::trees::{Encoding, Feature};
use node_tables::cells::Cells;
use node_tables::fields::name_key;
use node_tables::table_form::{TableForm, TableRecord};
use node_tables::text_form::{TextForm, shown};
use node_tables::words::{TruthWords, is_no_value, unwrapped};
use playbook::models::{ImportedModel, ModelInput, ModelTree};
use playbook::{Playbook, Tag, TagKind, TagNumber, TagValue};
use std::collections::{BTreeMap, HashMap};
use std::io::Cursor;

/// Rows that are checked; later ones are not read.
pub const CHECKED_ROWS_MAX: usize = 10_000;
/// Of a probability; for larger numbers, relative to them.
const TOLERANCE: f64 = 1e-6;
/// What the column of scores may be called.
const SCORE: [&str; 4] = ["score", "expected", "expectedscore", "prediction"];

/// Checks the rows of a table that has the score, and a column for each feature or its tag. Returns how many were checked.
///
/// # Errors
/// Why the table can't be read, or its worst row.
pub fn check(model: &TranslatedModel, playbook: &Playbook, table: &str) -> Result<usize, String> {
    let evaluated = evaluable(model, playbook)?;
    let lines = || TextForm::plain().lines(Box::new(Cursor::new(table.to_owned())));
    let is_score = |name: &str| SCORE.contains(&&*name_key(name));
    let form = TableForm::find(lines(), None, &is_score).map_err(|error| format!("check: {error}"))?;
    let places: HashMap<String, usize> = form.columns.iter().map(|name| name_key(name)).zip(0..).collect();
    let is_input = |name: &str| model.features.iter().any(|it| it.name == name || it.tag == name);
    let score = SCORE.iter().filter(|name| !is_input(name)).find_map(|name| places.get(*name));
    let score = *score.ok_or("check: no column is called score; add one with the library's predictions")?;
    let columns = model.features.iter().map(|feature| Column::of(feature, &places, playbook));
    let columns: Vec<Column<'_>> = columns.collect::<Result<_, _>>()?;
    let (mut records, mut checked, mut wrong, mut worst) =
        (form.records(lines()), 0, 0, (0.0, String::new()));
    for _ in 0..CHECKED_ROWS_MAX {
        let (line, cells) = match records.next_record().map_err(|error| error.to_string())? {
            None => break,
            Some(TableRecord::Cells { line, cells, .. }) => (line, cells),
            Some(TableRecord::Unreadable(row)) => {
                return Err(format!("check: line {}: {}", row.line, row.detail));
            }
        };
        let unreadable = |place: usize| {
            format!(
                "check: line {line}: `{}` is not a value of {}",
                shown(cells.get(place)),
                form.columns[place]
            )
        };
        let mut tags: BTreeMap<TagNumber, TagValue> = BTreeMap::new();
        for column in &columns {
            tags.extend(
                column
                    .value(&cells, playbook)
                    .ok_or_else(|| unreadable(column.place))?
                    .map(|it| (column.tag.number, it)),
            );
        }
        let expected = number(cells.get(score)).ok_or_else(|| unreadable(score))?;
        // A customer of whom no input is known gets no score.
        let Some(answer) = evaluated.predict(|tag| tags.get(&tag)) else { continue };
        let error = (answer - expected).abs() / expected.abs().max(1.0);
        checked += 1;
        wrong += usize::from(error > TOLERANCE);
        if error > worst.0 {
            worst = (error, format!("line {line} gets {answer} instead of {expected}"));
        }
    }
    match (checked, wrong) {
        (0, _) => Err("check: no row has a value for any feature".to_owned()),
        (_, 0) => Ok(checked),
        _ => Err(format!(
            "it does not reproduce {wrong} of {checked} scores to {TOLERANCE:e}: {}. Check --map, and that the scores have all their \
             digits; for XGBoost also --zero-is-missing (sparse training data) and --best-iteration",
            worst.1
        )),
    }
}

/// The model as a turn evaluates it.
fn evaluable(model: &TranslatedModel, playbook: &Playbook) -> Result<ImportedModel, String> {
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

/// Where a feature's tag is read from.
struct Column<'a> {
    place: usize,
    tag: &'a Tag,
    /// For the feature's own column, how it encodes the tag; `None` for a column with the tag's values.
    encoding: Option<&'a Encoding>,
}

impl<'a> Column<'a> {
    fn of(
        feature: &'a Feature,
        places: &HashMap<String, usize>,
        playbook: &'a Playbook,
    ) -> Result<Self, String> {
        let of_tag = places.get(&name_key(&feature.tag)).map(|place| (*place, None));
        let own = places.get(&name_key(&feature.name)).map(|place| (*place, Some(&feature.encoding)));
        let found = if feature.name == feature.tag { own } else { of_tag.or(own) };
        let ((place, encoding), tag) = found
            .zip(playbook.tag(&feature.tag))
            .ok_or_else(|| format!("check: no column is called {}", feature.name))?;
        Ok(Column { place, tag, encoding })
    }

    /// The tag's value, if the row says one; `None` if the cell can't be read.
    fn value(&self, cells: &Cells, playbook: &Playbook) -> Option<Option<TagValue>> {
        let cell = unwrapped(cells.get(self.place));
        let parse = |text: &str| ModelInput::new(self.tag, Some(text), &playbook.dictionary)?.equals;
        let truth = || TruthWords::default().read(cell);
        let value = match (self.encoding, self.tag.kind) {
            (Some(Encoding::IsMissing(_)), _) => None,
            (_, TagKind::Enum)
                if parse(cell).is_some() && !matches!(self.encoding, Some(Encoding::OneHot(_))) =>
            {
                parse(cell)
            }
            _ if is_no_value(cell) => None,
            (Some(Encoding::OneHot(value)), _) => {
                if truth()? {
                    parse(value)
                } else {
                    None
                }
            }
            (_, TagKind::Bool) => Some(TagValue::Bool(truth()?)),
            (_, TagKind::Int | TagKind::Number) => Some(parse(&number(cell)?.to_string())?),
            _ => Some(parse(cell)?),
        };
        Some(value)
    }
}

/// A number that a program wrote: without groups of thousands, and perhaps with a decimal comma.
fn number(cell: &str) -> Option<f64> {
    unwrapped(cell).replace(',', ".").parse().ok().filter(|number: &f64| number.is_finite())
}
