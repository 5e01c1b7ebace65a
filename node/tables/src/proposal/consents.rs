//! Finds the columns that record a consent or an opt-out, and what their cells mean.
//!
//! Only a yes in a column that is named like an opt-in grants anything. Not having opted out is no consent.

use super::{ProposedMapping, sample};
use crate::cell_values::{BooleanSpellings, clean_cell, consent_state, is_non_text_null};
use crate::column_names::has_part;
use crate::consent_column::ConsentGuess;
use crate::export::Export;
use crate::fields::name_key;
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

/// Each purpose with parts of the names that state it. A column `consent` could be about anything.
const PURPOSES: [(&str, &str); 2] = [
    ("profiling", "profiling personali profilbildung"),
    (
        "marketing",
        "marketing newsletter advertising promotions werbung werbe optin optedin optout optedout donotcontact unsubscribed",
    ),
];
const CHANNELS: [(&str, &str); 4] =
    [("email", "email newsletter"), ("sms", "sms"), ("push", "push"), ("any", "")];
/// What else may stand in the name of an opt-in. With other words, as in `Marketing e-mail opened`, it may mean something else.
const FILLERS: &str = "consented consent einwilligung permission allowed allows allow accepted accepts agreed subscribed \
    sation zation sierung offers status given flag sed zed has ok is to";
/// Parts of names that only a choice about being contacted has.
const CHOICE_PARTS: &str =
    "consent einwilligung permission gdpr optin optedin optout optedout unsubscri donot contactable";
const DATE_WORDS: [&str; 5] = ["date", "datum", "at", "on", "timestamp"];
/// A column with more different cells holds no choice.
const SPELLINGS_MAX: usize = 30;

pub struct ConsentColumn {
    pub index: usize,
    pub purpose: &'static str,
    pub channel: &'static str,
    /// The state that each cell stands for.
    pub states: BTreeMap<String, &'static str>,
    /// The cells that record no choice.
    neutral: BTreeSet<String>,
}

impl ConsentColumn {
    /// `None` unless the column is named like a choice.
    pub fn read(export: &Export, index: usize) -> Option<ConsentColumn> {
        let name = &export.columns()[index];
        let key = name_key(name);
        let is_named = |(_, parts): &(&str, &str)| parts.split(' ').any(|part| key.contains(part));
        let (purpose, _) = PURPOSES.into_iter().find(is_named)?;
        let (channel, _) = CHANNELS.into_iter().find(is_named)?;

        let is_opt_out = ConsentGuess::from_name(name) == Some(ConsentGuess::Contradicted);
        let words = PURPOSES
            .iter()
            .chain(&CHANNELS)
            .flat_map(|(_, parts)| parts.split(' '))
            .chain(FILLERS.split(' '));
        if !is_opt_out
            && words.fold(key.clone(), |rest, word| rest.replace(word, "")).contains(char::is_alphabetic)
        {
            return None;
        }

        let booleans = BooleanSpellings::default();
        let mut column =
            ConsentColumn { index, purpose, channel, states: BTreeMap::new(), neutral: BTreeSet::new() };
        for cell in &spellings(export, index)? {
            let state = match (booleans.parse(cell), consent_state(cell, &booleans)) {
                (Some(false), _) | (None, "granted") if is_opt_out => None,
                // Any mark counts as an opt-out.
                _ if is_opt_out && !is_non_text_null(cell) => Some("withdrawn"),
                (_, "granted") => Some("granted"),
                (_, "withdrawn" | "denied") => Some("withdrawn"),
                _ => None,
            };
            match state {
                Some(state) => drop(column.states.insert(cell.clone(), state)),
                None => drop(column.neutral.insert(cell.clone())),
            }
        }

        // The next export may have the first opt-out.
        if is_opt_out && column.states.is_empty() {
            column
                .states
                .extend(["yes", "Yes", "true", "TRUE", "1"].map(|cell| (cell.to_owned(), "withdrawn")));
        }
        (!column.states.is_empty()).then_some(column)
    }

    /// Whether a column may record an objection that no mapping would import.
    pub fn is_unclear(export: &Export, index: usize) -> bool {
        let name = &export.columns()[index];
        let is_flag = |cell: &String| BooleanSpellings::default().parse(cell).is_some();
        let is_opt_out = ConsentGuess::from_name(name) == Some(ConsentGuess::Contradicted);
        if let Some(column) = ConsentColumn::read(export, index) {
            let is_blank = |cell: &String| is_non_text_null(cell) || cell.eq_ignore_ascii_case("unknown");
            return !is_opt_out && !column.neutral.iter().all(is_blank);
        }

        let may_be_choice = is_opt_out || PURPOSES.iter().any(|(_, parts)| has_part(name, parts));
        let has_only_flags = || spellings(export, index).is_some_and(|cells| cells.iter().all(is_flag));
        sample(export, index).next().is_some()
            && (has_part(name, CHOICE_PARTS) || may_be_choice && has_only_flags())
    }

    pub fn has_grants(&self) -> bool {
        self.states.values().any(|state| *state == "granted")
    }

    /// Maps this column, and that of its date.
    pub fn add_to(&self, mapping: &mut ProposedMapping, export: &Export) {
        mapping.assign_states(self.index, json!(self.states), &self.neutral);
        // The next export may have the first opt-out.
        if self.states.values().all(|state| *state == "granted") {
            for cell in ["no", "No", "N", "nein", "false", "False", "FALSE", "0"] {
                mapping.rules[self.index]["values"][cell] = "withdrawn".into();
            }
        }

        mapping.set_constants(&[("purpose", self.purpose), ("channel", self.channel)]);

        // The date of a consent is not that of an opt-out in another column.
        let stems = [name_key(&export.columns()[self.index])]
            .into_iter()
            .chain(self.has_grants().then(|| "consent".to_owned()));
        let mut date_names = stems.flat_map(|stem| DATE_WORDS.map(|word| format!("{stem}{word}")));
        if let Some(index) =
            date_names.find_map(|key| export.columns().iter().position(|name| name_key(name) == key))
            && mapping.column_of("at").is_none()
        {
            mapping.assign(index, "at");
            mapping.mark_excel_days(export);
        }
    }
}

/// The different cells of a column, except the empty one. `None` if there are too many for a choice.
pub fn spellings(export: &Export, index: usize) -> Option<BTreeSet<String>> {
    let mut spellings = BTreeSet::new();
    for cells in export.cells() {
        let cell = clean_cell(cells.get(index));
        if !cell.is_empty() && spellings.insert(cell.to_owned()) && spellings.len() > SPELLINGS_MAX {
            return None;
        }
    }
    Some(spellings)
}
