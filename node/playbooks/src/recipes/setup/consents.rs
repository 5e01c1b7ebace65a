//! Finds the columns of a table of customers that record a consent or an opt-out.
//!
//! Only a yes in a column that is named like an opt-in grants anything. Not having opted out is no consent.

use super::Setup;
use node_tables::cell_values::{BooleanSpellings, bare_id, clean_cell, consent_state, is_non_text_null};
use node_tables::consent_column::ConsentGuess;
use node_tables::export::Export;
use node_tables::fields::{RowKind, name_key};
use node_tables::proposal::ProposedMapping;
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
const DATE_WORDS: [&str; 5] = ["date", "datum", "at", "on", "timestamp"];
/// A column with more different cells holds no choice.
const SPELLINGS_MAX: usize = 30;

struct ConsentColumn {
    index: usize,
    purpose: &'static str,
    channel: &'static str,
    /// The state that each cell stands for.
    states: BTreeMap<String, &'static str>,
    /// The cells that record no choice.
    neutral: BTreeSet<String>,
}

impl Setup {
    /// Returns the indexes of the columns that the mappings read.
    pub(super) fn add_consents(&mut self, export: &Export, id: usize) -> Vec<usize> {
        let mut columns = Vec::from_iter(
            (0..export.columns().len()).filter_map(|index| ConsentColumn::read(export, index)),
        );
        // Opt-outs come first, so that an interrupted import errs on their side.
        columns.sort_by_key(ConsentColumn::has_grants);

        let mut used = Vec::new();
        for column in &columns {
            let mapping = column.mapping(export, id);
            used.extend([column.index].into_iter().chain(mapping.column_of("at")));
            self.consent_mappings.push(mapping.to_string());

            let meanings =
                Vec::from_iter(column.states.iter().map(|(cell, state)| format!("{cell} is {state}")))
                    .join(", ");
            let name = &export.columns()[column.index];
            self.notes.push(format!(
                "column {name}: consent to {} in channel {}; {meanings}",
                column.purpose, column.channel
            ));
        }

        for (purpose, effect) in
            [("marketing", "the app shows no offers"), ("profiling", "no recommendation is personal")]
        {
            if !columns
                .iter()
                .any(|column| column.purpose == purpose && column.channel == "any" && column.has_grants())
            {
                self.warnings.push(format!(
                    "no column records consent to {purpose} in all channels, so {effect} until you import it"
                ));
            }
        }

        self.example_customer = find_consenting(export, id, &columns);
        Vec::from_iter(BTreeSet::from_iter(used))
    }
}

impl ConsentColumn {
    fn read(export: &Export, index: usize) -> Option<ConsentColumn> {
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
        for cells in export.cells() {
            let cell = clean_cell(cells.get(index));
            if cell.is_empty() || column.states.contains_key(cell) || column.neutral.contains(cell) {
                continue;
            }

            let state = match (booleans.parse(cell), consent_state(cell, &booleans)) {
                (Some(false), _) | (None, "granted") if is_opt_out => None,
                // Any mark counts as an opt-out.
                _ if is_opt_out && !is_non_text_null(cell) => Some("withdrawn"),
                (_, "granted") => Some("granted"),
                (_, "withdrawn" | "denied") => Some("withdrawn"),
                _ => None,
            };
            match state {
                Some(state) => drop(column.states.insert(cell.to_owned(), state)),
                None => drop(column.neutral.insert(cell.to_owned())),
            }
            if column.states.len() + column.neutral.len() > SPELLINGS_MAX {
                return None;
            }
        }
        (!column.states.is_empty()).then_some(column)
    }

    fn has_grants(&self) -> bool {
        self.states.values().any(|state| *state == "granted")
    }

    fn mapping(&self, export: &Export, id: usize) -> ProposedMapping {
        let mut mapping = ProposedMapping::empty(export, RowKind::Consents);
        mapping.id = Some(id);
        mapping.rules[self.index] = json!({"field": "state", "values": self.states});
        // The next export may have the first opt-out.
        if self.states.values().all(|state| *state == "granted") {
            for cell in ["no", "No", "N", "nein", "false", "False", "FALSE", "0"] {
                mapping.rules[self.index]["values"][cell] = "withdrawn".into();
            }
        }

        mapping.settings.push(("constants", json!({"purpose": self.purpose, "channel": self.channel})));
        mapping.conditions.push(format!("has({})", mapping.rule_name(self.index)));
        if !self.neutral.is_empty() {
            mapping.leave_out(self.index, &self.neutral);
        }

        // The date of a consent is not that of an opt-out in another column.
        let stems = [name_key(&export.columns()[self.index])]
            .into_iter()
            .chain(self.has_grants().then(|| "consent".to_owned()));
        let mut date_names = stems.flat_map(|stem| DATE_WORDS.map(|word| format!("{stem}{word}")));
        if let Some(index) =
            date_names.find_map(|key| export.columns().iter().position(|name| name_key(name) == key))
        {
            mapping.assign(index, "at");
            mapping.mark_excel_days(export);
        }
        mapping
    }
}

/// The first customer with the most consents, if marketing is among them.
fn find_consenting(export: &Export, id: usize, columns: &[ConsentColumn]) -> Option<String> {
    let mut fallback = None;
    for cells in export.cells() {
        let has_consent = |purpose: &str| {
            let general =
                columns.iter().filter(|column| column.purpose == purpose && column.channel == "any");
            BTreeSet::from_iter(
                general.filter_map(|column| column.states.get(clean_cell(cells.get(column.index)))),
            ) == BTreeSet::from([&"granted"])
        };

        let customer = Some(bare_id(cells.get(id)).to_owned()).filter(|_| has_consent("marketing"));
        if customer.is_some() && has_consent("profiling") {
            return customer;
        }
        fallback = fallback.or(customer);
    }
    fallback
}
