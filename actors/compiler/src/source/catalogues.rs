//! The section `catalogues`. Each row of a table is laid over its catalogue's defaults, and then read like a written offer.

use super::declare::maps;
use super::fields::Fields;
use super::offers::OFFER;
use super::read::{read_item, read_offers};
use super::shape::Shape;
use super::{Located, Offer, Source, Text};
use crate::table::{ID, OfferTable, TableFault, TableRow, is_table_file};
use crate::text::{DiagnosticSink, FILE_BYTES_MAX, FilePosition, Node, NodeKind, file_indexes};
use playbook::base::nearest::suggest;
use playbook::base::value::Value;
use playbook::fields::BRACE;
use playbook::offer::OfferKind;
use serde::{Deserialize, Serialize};
use std::cell::RefCell;

/// The editor of a table decides neither who gets an offer, nor on what legal basis, nor what an acceptance causes.
const DEFAULTS_ONLY: [&str; 8] =
    ["rules", "purpose", "order", "price_plan", "trigger", "accepted_by", "on_done", "on_failed"];

maps! {
    /// A table of offers, or the defaults of those that come over TMF620.
    CATALOGUE: Catalogue, named("catalogue") => finish_catalogue {
        /// Its name.
        id: Text = Text, required;
        /// The CSV file with its offers, relative to the playbook's directory.
        file: Option<Text> = Text;
        /// Instead of `file`: the offers come from a [connected catalogue](../../how-to/connect-a-catalogue.md).
        from: Option<Text> = OneOf(&["tmf620"]);
        /// Families that the playbook may name even while no offer has them.
        families: Vec<Text> = List(&Expression), title("list of texts");
        /// The same for groups.
        groups: Vec<Text> = List(&Expression), title("list of texts");
        /// Any keys of an offer except `id`. Texts may hold `{{ title }}`.
        ("defaults") = Map(&Any), title("map");
        defaults: Option<Located<Value>>;
        /// The defaults with their positions, if they were read from a file.
        #[serde(skip)]
        written_defaults: Option<Node>;
        /// An offer that has only the defaults, so that they are checked even without a row.
        #[serde(skip)]
        example: Option<Offer>;
    }
}

fn finish_catalogue(catalogue: &mut Catalogue, fields: &mut Fields<'_>) -> Option<()> {
    if !fields.map("defaults").is_empty() {
        catalogue.defaults = fields.value("defaults");
        catalogue.written_defaults = fields.node("defaults").cloned();
    }
    Some(())
}

/// Since `ClusterVersion::V4`: the catalogue of an offer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Membership {
    pub(crate) id: String,
    pub(crate) is_table: bool,
}

/// What the cells of a column hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CellKind {
    /// Literal text, or a date.
    Text,
    /// A number, also where a written offer may have a formula.
    Number,
    /// `true` or `false`.
    Flag,
}

/// The kind of a column such as `valid.to`, or the reason why a table can't have it, with a fix.
pub fn cell_kind(column: &str) -> Result<CellKind, [String; 2]> {
    let path = Vec::from_iter(column.split('.'));
    let no_literal =
        || ["it does not take a literal".to_owned(), "set it in the catalogue's defaults".to_owned()];
    if DEFAULTS_ONLY.contains(&path[0]) {
        return Err([
            "a table can't set this key".to_owned(),
            "set it in the catalogue's defaults".to_owned(),
        ]);
    }

    let mut shape = Shape::Object(&OFFER);
    for (depth, name) in path.iter().enumerate() {
        shape = match shape {
            Shape::Object(keys) => {
                let unknown = || {
                    [format!("an offer has no key {name}"), suggest(name, keys.names(), "remove the column")]
                };
                keys.get(name).ok_or_else(unknown)?.shape
            }
            Shape::Map(inner) | Shape::Either(_, &Shape::Map(inner)) if !name.is_empty() => *inner,
            // A field of a channel's content.
            Shape::Any if depth == 2 && !name.is_empty() => Shape::Text,
            _ => return Err(no_literal()),
        };
    }

    match shape {
        Shape::Text | Shape::OneOf(_) | Shape::Either(..) => Ok(CellKind::Text),
        Shape::Number | Shape::Int | Shape::Expression => Ok(CellKind::Number),
        Shape::Flag => Ok(CellKind::Flag),
        Shape::Map(_) | Shape::Object(_) | Shape::Any => Err([
            "it has several values".to_owned(),
            "name one, as in value.clv, valid.to or content.default.text".to_owned(),
        ]),
        _ => Err(no_literal()),
    }
}

impl CellKind {
    /// The value of a cell that is not empty; `None` if it is of another kind.
    pub fn parse(self, cell: &str) -> Option<Value> {
        match self {
            CellKind::Text => Some(Value::Text(cell.to_owned())),
            CellKind::Flag => cell.to_ascii_lowercase().parse().ok().map(Value::Bool),
            CellKind::Number => match cell.parse() {
                Ok(integer) => Some(Value::Int(integer)),
                Err(_) => cell.parse::<f64>().ok().filter(|number| number.is_finite()).map(Value::Number),
            },
        }
    }
}

impl Catalogue {
    /// Marks an offer as one of this catalogue.
    pub(crate) fn adopt(&self, mut offer: Offer) -> Offer {
        let membership = Membership { id: self.id.value.clone(), is_table: self.from.is_none() };
        let is_retention =
            offer.kind.as_ref().is_some_and(|kind| kind.value == OfferKind::Retention.as_str());
        let extras = offer.extras.get_or_insert_default();

        // A discount that keeps a customer is cheaper than their plan, so the defaults' `replaces` would withhold it from all who need it.
        let is_own_cell = |text: &Text| membership.is_table && text.at.file != self.id.at.file;
        extras.replaces.take_if(|text| is_retention && !is_own_cell(text));
        extras.catalogue = Some(membership);
        offer
    }

    fn defaults_node(&self) -> Node {
        self.written_defaults.clone().unwrap_or(Node { at: self.id.at, kind: NodeKind::Map(Vec::new()) })
    }
}

impl Offer {
    pub(crate) fn catalogue(&self) -> Option<&Membership> {
        self.extras.as_ref()?.catalogue.as_ref()
    }

    pub(crate) fn is_table_row(&self) -> bool {
        self.catalogue().is_some_and(|catalogue| catalogue.is_table)
    }
}

/// Adds the rows of all tables to the offers.
pub(crate) fn add_rows(
    source: &mut Source,
    files: &[(String, String)],
    diagnostics: &RefCell<DiagnosticSink>,
) {
    let tables = Vec::from_iter(file_indexes(files).zip(files).filter(|(_, (name, _))| is_table_file(name)));
    for (index, (name, _)) in &tables {
        diagnostics.borrow_mut().add_table(*index, name, &[]);
        if !source.catalogues.iter().flat_map(|catalogue| &catalogue.file).any(|file| file.value == *name) {
            let mut sink = diagnostics.borrow_mut();
            let at = FilePosition::line(*index, 1);
            sink.error(at, "no catalogue names this table", "add it to `catalogues`, or leave it out");
        }
    }

    let text_ids = Vec::from_iter(source.texts.iter().map(|text| text.id.value.as_str()));
    for catalogue in &mut source.catalogues {
        let Some(file) = &catalogue.file else {
            catalogue.example = read_example(catalogue, diagnostics);
            continue;
        };
        let Some((index, (name, text))) = tables.iter().find(|(_, (name, _))| *name == file.value) else {
            let message =
                format!("catalogue {}: the playbook has no table {}", catalogue.id.value, file.value);
            diagnostics.borrow_mut().error(
                file.at,
                message,
                "name a .csv file by its path within the playbook's directory",
            );
            continue;
        };

        let Some((table, columns)) = open_table(*index, name, text, &mut diagnostics.borrow_mut()) else {
            continue;
        };
        source.offers.extend(read_offers(&table.rows, diagnostics, |row, sink| {
            let node = row_node(row, &columns, catalogue, &text_ids, &mut sink.borrow_mut());
            Some(catalogue.adopt(read_item(&node, sink)?))
        }));
    }
}

struct Column {
    name: String,
    kind: CellKind,
    at: FilePosition,
}

fn open_table(
    file: u32,
    name: &str,
    text: &str,
    sink: &mut DiagnosticSink,
) -> Option<(OfferTable, Vec<Column>)> {
    let parsed = if text.len() > FILE_BYTES_MAX {
        let message = format!("the table has {} MB", text.len() >> 20);
        Err(TableFault { line: 1, message, fix: "split it into catalogues of at most 32 MB" })
    } else {
        OfferTable::parse(text)
    };
    let table = parsed
        .map_err(|fault| {
            sink.error_with("syntax", FilePosition::line(file, fault.line), fault.message, fault.fix);
        })
        .ok()?;

    sink.add_table(file, name, &table.columns);
    let mut columns = Vec::new();
    for (number, column) in (1..).zip(&table.columns) {
        let at = FilePosition { file, line: 1, column: number };
        match cell_kind(column) {
            Ok(kind) => columns.push(Column { name: column.clone(), kind, at }),
            Err([problem, fix]) => sink.error_with("unknown_key", at, problem, fix),
        }
    }
    (columns.len() == table.columns.len()).then_some((table, columns))
}

fn row_node(
    row: &TableRow,
    columns: &[Column],
    catalogue: &Catalogue,
    text_ids: &[&str],
    sink: &mut DiagnosticSink,
) -> Node {
    let mut offer = catalogue.defaults_node();
    for (index, column) in columns.iter().enumerate() {
        let cell = row.cell(index);
        if cell.is_empty() && column.name != ID {
            continue;
        }

        let at = FilePosition { line: row.line, ..column.at };
        let is_content = column.name.starts_with("content.");
        match column.kind.parse(cell) {
            Some(_) if is_content && (cell.contains("{{") || cell.contains("{%")) => {
                let escaped = cell.replace('{', &format!("{{{{ {BRACE} }}}}"));
                offer.overlay(nested(&column.name, &Value::Text(escaped), at));
            }
            Some(_) if column.name.ends_with(".text") && text_ids.contains(&cell) => {
                sink.error(
                    at,
                    format!("{cell} is the id of a shared text"),
                    "reword it, or name that text in the defaults",
                );
            }
            Some(value) => offer.overlay(nested(&column.name, &value, at)),
            None if column.kind == CellKind::Flag => {
                sink.error(at, format!("`{cell:.40}` is no flag"), "write true or false");
            }
            None => sink.error(
                at,
                format!("`{cell:.40}` is not a number"),
                "write it like 9.99; a formula belongs in the defaults",
            ),
        }
    }
    offer
}

fn read_example(catalogue: &Catalogue, diagnostics: &RefCell<DiagnosticSink>) -> Option<Offer> {
    let Text { value: id, at } = &catalogue.id;
    let mut node = nested(ID, &Value::Text(format!("of catalogue {id}")), *at);
    node.overlay(nested("price", &Value::Int(1), *at));
    node.overlay(catalogue.defaults_node());
    Some(catalogue.adopt(read_item(&node, diagnostics)?))
}

/// `{valid: {to: VALUE}}` for the path `valid.to`.
fn nested(path: &str, value: &Value, at: FilePosition) -> Node {
    let mut node = Node::from_value(value, at);
    for key in path.rsplit('.') {
        node = Node { at, kind: NodeKind::Map(vec![(key.to_owned(), node)]) };
    }
    node
}
