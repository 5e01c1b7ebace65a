//! Corrects a proposed mapping: from its edited file, or by a choice for each column and for each value of a status.

use super::consents::{ConsentColumn, spellings};
use super::{ProposedMapping, QUANTITY, SKIP, UNIT_PRICE};
use crate::cell_values::{BooleanSpellings, consent_state, is_null};
use crate::consent_line::is_readable;
use crate::export::Export;
use crate::fields::RowKind;
use crate::mapping::{Mapping, documents_as_json};
use crate::order_states::OrderState;
use crate::products::sale;
use playbook::base::version::ClusterVersion;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;

/// The keys of a mapping beside those of its id, its columns and its condition.
const SETTINGS: [&str; 13] = [
    "source",
    "constants",
    "ends",
    "encoding",
    "separator",
    "decimal",
    "dates",
    "zone",
    "header",
    "names",
    "sheet",
    "yes",
    "no",
];

impl ProposedMapping {
    /// Reads the mappings of a file. Columns that they do not list are skipped.
    pub fn parse_all(text: &str, export: &Export, kind: RowKind) -> Result<Vec<ProposedMapping>, String> {
        let (mappings, missing) = ProposedMapping::parse_available(text, export, kind)?;
        missing.first().map_or(Ok(mappings), |name| Err(format!("the file has no column {name}")))
    }

    /// Like [`Self::parse_all`], without the mapped columns that the file lacks. Also returns their names.
    pub fn parse_available(
        text: &str,
        export: &Export,
        kind: RowKind,
    ) -> Result<(Vec<ProposedMapping>, Vec<String>), String> {
        let mut missing = Vec::new();
        let documents = Mapping::parse_all(text)?.into_iter().zip(documents_as_json(text));
        let mappings = documents.map(|(mapping, json)| {
            ProposedMapping::from_document(&mapping, &json, export, kind, &mut missing)
        });
        Ok((mappings.collect::<Result<_, _>>()?, missing))
    }

    fn from_document(
        mapping: &Mapping,
        json: &Json,
        export: &Export,
        kind: RowKind,
        missing: &mut Vec<String>,
    ) -> Result<Self, String> {
        let names = Vec::from_iter(export.columns().iter().map(|name| mapping.name_of(name)));
        let position = |name: &String| {
            names
                .iter()
                .position(|other| other == name)
                .ok_or_else(|| format!("the file has no column {name}"))
        };

        let mut proposal = ProposedMapping::empty(export, kind);
        let orders = mapping
            .listed_columns()
            .find(|name| kind == RowKind::Purchases && mapping.target(name) == Some("returns"));
        proposal.id =
            Some(position(mapping.customer.as_ref().or(orders).ok_or("name the column with the id")?)?);
        for name in mapping.listed_columns().filter(|name| mapping.target(name).is_some()) {
            let mut rule = json["columns"][name].clone();
            rule.as_object_mut()
                .into_iter()
                .for_each(|rule| rule.retain(|key, _| key != "tag" && key != "field"));
            rule[proposal.target_key()] = mapping.target(name).into();
            match position(name) {
                Ok(index) => proposal.rules[index] = rule,
                Err(_) => missing.push(name.clone()),
            }
        }

        proposal.conditions.extend(json["when"].as_str().map(str::to_owned));
        let given = SETTINGS.into_iter().filter_map(|key| Some((key, json.get(key)?.clone())));
        proposal.settings = given.collect();
        Ok(proposal)
    }

    /// What a column is: a field or a tag, the id's field, [`UNIT_PRICE`], [`QUANTITY`] or [`SKIP`].
    pub fn choice(&self, index: usize) -> &str {
        match self.target(index) {
            _ if self.id == Some(index) && !self.lacks_customers() => self.kind.customer_field(),
            Some(_) if self.rules[index]["times"].is_string() => UNIT_PRICE,
            Some(target) => target,
            None if self.rules.iter().any(|rule| rule["times"] == self.header[index]) => QUANTITY,
            None => SKIP,
        }
    }

    /// Applies a [choice](Self::choice) for each of these columns. One whose choice stays keeps its options.
    ///
    /// # Errors
    /// A column whose choice contradicts another, and why.
    pub fn choose(
        &mut self,
        export: &Export,
        choices: &[(usize, &str)],
    ) -> Result<(), (usize, &'static str)> {
        let find =
            |wanted: &str| choices.iter().find(|(_, choice)| *choice == wanted).map(|(index, _)| *index);
        for &(index, choice) in choices {
            let may_repeat = choice == SKIP || self.kind == RowKind::Products && sale::is_status(choice);
            if !may_repeat && find(choice) != Some(index) || choice == UNIT_PRICE && find("amount").is_some()
            {
                return Err((index, "Another column is mapped to this already."));
            }
        }

        let changed = Vec::from_iter(choices.iter().filter(|(index, choice)| self.choice(*index) != *choice));
        for (index, _) in &changed {
            self.rules[*index] = Json::Null;
            self.id = self.id.filter(|id| id != index);
            // A condition would go on skipping rows by a column that now means something else.
            let condition = format!("has({})", self.rule_name(*index));
            self.conditions.retain(|other| !other.contains(&condition));
        }
        for &&(index, choice) in &changed {
            match choice {
                SKIP => {}
                QUANTITY if self.kind == RowKind::Purchases => {}
                UNIT_PRICE => self.assign(index, "amount"),
                _ if choice == self.kind.customer_field() => self.id = Some(index),
                _ => self.rules[index] = json!({(self.target_key()): choice}),
            }
        }

        if self.kind == RowKind::Purchases {
            self.complete_choices(find(UNIT_PRICE), find(QUANTITY))?;
        }
        if !changed.is_empty() {
            // They were about the guess.
            self.notes.clear();
            self.warnings.clear();
            self.mark_excel_days(export);
        }
        Ok(())
    }

    fn complete_choices(
        &mut self,
        price: Option<usize>,
        quantity: Option<usize>,
    ) -> Result<(), (usize, &'static str)> {
        self.id = self.id.or(self.column_of("returns"));
        if let Some(quantity) =
            quantity.filter(|index| self.rules[*index].is_null() && ClusterVersion::V7.is_active())
        {
            self.assign(quantity, QUANTITY);
            let condition = self.without_returns(quantity);
            let others = |all: &String| {
                all.replace(&format!(" && {condition}"), "").replace(&format!("{condition} && "), "")
            };
            self.conditions = self.conditions.iter().filter(|all| **all != condition).map(others).collect();
        }

        match (price, quantity) {
            (Some(price), Some(quantity)) => {
                self.rules[price]["times"] = self.header[quantity].clone().into();
            }
            (Some(price), None) => return Err((price, "Choose the column with the quantity too.")),
            (None, _) => {}
        }

        self.settings.retain(|(key, _)| *key != "ends");
        if self.column_of("ended_at").is_some() {
            self.settings.push(("ends", "complete".into()));
        }
        Ok(())
    }

    /// The columns whose values have meanings: the state of an order or a consent, or whether a product is for sale.
    pub fn status_columns(&self) -> Vec<usize> {
        let field = if self.kind == RowKind::Products { sale::AVAILABLE } else { "state" };
        let is_status = |index: &usize| self.kind != RowKind::Tags && self.target(*index) == Some(field);
        (0..self.header.len()).filter(is_status).collect()
    }

    /// The different cells of a status column, each with the meaning that the mapping lists, or else with a guess. A consent's meaning is
    /// [`SKIP`] for a cell that records no choice, and empty if there is no guess.
    pub fn meanings(&self, export: &Export, index: usize) -> Vec<(String, String)> {
        let consent = (self.kind == RowKind::Consents).then(|| ConsentColumn::read(export, index)).flatten();
        let guess = |cell: &str| match (self.kind, &consent) {
            (RowKind::Purchases, _) => {
                OrderState::judge(cell).unwrap_or(OrderState::Done).as_str().to_owned()
            }
            (RowKind::Products, _) => sale::judge(&self.header[index], cell).unwrap_or(true).to_string(),
            _ if self.conditions.concat().contains(&json!(cell).to_string()) => SKIP.to_owned(),
            // A word that an earlier file lacked may be an opt-out.
            (_, Some(column)) if self.rules[index]["values"].is_object() => {
                column.states.get(cell).copied().unwrap_or_default().to_owned()
            }
            (_, Some(column)) => column.states.get(cell).copied().unwrap_or(SKIP).to_owned(),
            (_, None) => named_state(cell).unwrap_or_default().to_owned(),
        };

        let cells = spellings(export, index).unwrap_or_default().into_iter();
        let with_meaning = |cell: String| {
            let meaning = match &self.rules[index]["values"][&cell] {
                Json::Null => guess(&cell),
                listed => listed.as_str().map_or_else(|| listed.to_string(), str::to_owned),
            };
            (cell, meaning)
        };
        cells.filter(|cell| self.kind == RowKind::Consents || !is_null(cell)).map(with_meaning).collect()
    }

    /// Whether a column of consent states has a word that this mapping can't read.
    pub fn has_new_words(&self, export: &Export, index: usize) -> bool {
        let is_known = |cell: &String| match self.rules[index]["values"].as_object() {
            _ if is_null(cell) || self.conditions.concat().contains(&json!(cell).to_string()) => true,
            Some(values) => values.contains_key(cell),
            None => is_readable(consent_state(cell, &BooleanSpellings::default())),
        };
        !spellings(export, index).unwrap_or_default().iter().all(is_known)
    }

    /// Lists these [meanings](Self::meanings). Cells that only earlier files had keep theirs.
    pub fn set_meanings(&mut self, index: usize, meanings: &[(&str, &str)]) {
        let mut values = self.rules[index]["values"].as_object().cloned().unwrap_or_default();
        let mut neutral = BTreeSet::new();
        for &(cell, meaning) in meanings {
            if meaning == SKIP {
                values.remove(cell);
                neutral.insert(cell.to_owned());
            } else {
                values.insert(cell.to_owned(), meaning.parse().map_or_else(|_| meaning.into(), Json::Bool));
            }
        }

        if self.kind == RowKind::Consents {
            let condition = format!("has({})", self.rule_name(index));
            self.conditions.retain(|other| !other.contains(&condition));
            self.assign_states(index, values.into(), &neutral);
        } else {
            self.rules[index]["values"] = values.into();
        }
    }
}

/// The meaning of a word such as `opt-out`, which unlike a yes depends on no column's name.
fn named_state(cell: &str) -> Option<&'static str> {
    let booleans = BooleanSpellings::default();
    match consent_state(cell, &booleans) {
        _ if booleans.parse(cell).is_some() => None,
        "granted" => Some("granted"),
        "withdrawn" | "denied" => Some("withdrawn"),
        _ => None,
    }
}
