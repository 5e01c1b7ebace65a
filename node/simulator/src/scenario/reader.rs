//! Reads scenario files, and checks their names against the playbook.

use super::fields::{Field, ParseError, Parsed};
use super::{Input, Scenario, customers};
use compiler::text::{DiagnosticSink, read_all};
use learning::active::PlaybookState;
use node_runtime::routing::id_normalisation::normalised_id;
use playbook::base::customer_id::CustomerId;
use playbook::{Diagnostic, Playbook, Timestamp};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

/// Reads files given as (name, text).
///
/// # Errors
/// The first error of each invalid entry.
pub fn read_scenarios(
    files: &[(String, String)],
    playbook: &Arc<Playbook>,
) -> Result<Vec<Scenario>, Vec<Diagnostic>> {
    let mut diagnostics = DiagnosticSink::default();
    let active = PlaybookState::new(Arc::clone(playbook), Timestamp::MIN);
    let names = Names::from_playbook(playbook);
    let mut scenarios: Vec<Scenario> = Vec::new();
    let mut errors = Vec::new();
    for node in &read_all(files, &mut diagnostics) {
        let file = &files[node.at.file as usize].0;
        let root = Field { key: "the file", node };
        let entries = root.allow_keys(&["scenarios"]).and_then(|()| root.list("scenarios"));
        for entry in entries.map_err(|error| errors.push(error)).unwrap_or_default() {
            match read_scenario(entry, file, &active, &names, &mut errors) {
                Ok(scenario)
                    if scenarios.iter().any(|other| other.name == scenario.name && other.file == *file) =>
                {
                    errors.push(
                        entry.error(
                            format!("scenario {} is defined twice", scenario.name),
                            "rename one of them",
                        ),
                    );
                }
                Ok(scenario) => scenarios.push(scenario),
                Err(error) => errors.push(error),
            }
        }
    }
    for error in errors {
        diagnostics.error(error.at, error.message, error.fix);
    }
    if diagnostics.has_errors() { Err(diagnostics.reported) } else { Ok(scenarios) }
}

/// The names that a playbook declares, sorted.
pub struct Names<'a> {
    pub channels: Vec<&'a str>,
    pub events: Vec<&'a str>,
    pub journeys: Vec<&'a str>,
    pub offers: Vec<&'a str>,
    pub orders: Vec<&'a str>,
    pub tags: Vec<&'a str>,
}

impl<'a> Names<'a> {
    fn from_playbook(playbook: &'a Playbook) -> Self {
        let sorted = |names: BTreeSet<&'a str>| Vec::from_iter(names);
        let systems = playbook.orders.values().map(|order| &*order.to);
        let adapters = playbook.adapters().map(|(name, _)| name);
        Names {
            channels: sorted(adapters.chain(systems).collect()),
            events: sorted(playbook.events.keys().map(|name| &**name).collect()),
            journeys: playbook.journeys.iter().map(|journey| &*journey.id).collect(),
            offers: sorted(playbook.offers.iter().map(|offer| &*offer.id).collect()),
            orders: playbook.orders.keys().map(|name| &**name).collect(),
            tags: sorted(playbook.tag_numbers.keys().map(|name| &**name).collect()),
        }
    }
}

/// Reads the entries of one scenario.
pub struct Reader<'a> {
    pub active: &'a PlaybookState,
    pub names: &'a Names<'a>,
    pub scenario: Scenario,
    /// The aliases that were added so far, as they were written.
    pub aliases: BTreeMap<String, CustomerId>,
}

fn read_scenario(
    entry: Field<'_>,
    file: &str,
    active: &PlaybookState,
    names: &Names<'_>,
    errors: &mut Vec<ParseError>,
) -> Parsed<Scenario> {
    entry.allow_keys(&["name", "start", "customers", "gateways", "timeline", "until", "expect"])?;
    let start_field = entry.require("start")?;
    let start =
        start_field.text().ok().and_then(|text| Timestamp::parse_in(text, &active.playbook.tenant.zone));
    let start =
        start.ok_or_else(|| start_field.wrong_value("write a time such as 2027-03-01T09:00:00+01:00"))?;
    let until_field = entry.require("until")?;
    let until = until_field.time(start)?;
    if until < start {
        return Err(until_field.wrong_value("write a time after the start"));
    }
    let customer_fields = entry.require("customers")?.entries()?;
    let timeline = entry.list("timeline")?;
    let name = entry.require("name")?.text()?.to_owned();
    let customers = customers::choose_ids(&customer_fields, &timeline, &active.playbook)?;
    let scenario = Scenario {
        name,
        file: file.to_owned(),
        line: entry.node.at.line,
        start,
        until,
        customer_names: customers.iter().map(|(name, id)| (id.clone(), name.clone())).collect(),
        customers,
        inputs: Vec::new(),
        expectations: Vec::new(),
    };
    let mut reader = Reader { active, names, scenario, aliases: BTreeMap::new() };
    errors.extend(entry.get("gateways").and_then(|field| reader.add_initial_state(entry, field, None).err()));
    errors.extend(customer_fields.into_iter().filter_map(|field| reader.add_customer(field).err()));
    errors.extend(timeline.into_iter().filter_map(|field| reader.add_input(field).err()));
    errors.extend(
        entry.require("expect")?.items()?.into_iter().filter_map(|field| reader.add_expectation(field).err()),
    );
    Ok(reader.scenario)
}

impl Reader<'_> {
    fn add_customer(&mut self, customer: Field<'_>) -> Parsed<()> {
        let aliases = customer.list("aliases")?.into_iter().map(|alias| Field { key: "add_alias", ..alias });
        let fields = customer.get("consents").into_iter().chain(aliases).chain(customer.get("tags"));
        for field in fields.chain(customer.get("lists")) {
            self.add_initial_state(customer, field, self.scenario.customers.get(customer.key).cloned())?;
        }
        Ok(())
    }

    fn add_initial_state(
        &mut self,
        parent: Field<'_>,
        field: Field<'_>,
        customer: Option<CustomerId>,
    ) -> Parsed<()> {
        let at = self.scenario.start;
        let action = self.read_action(parent, field, at)?;
        let description = format!("{}: {}", field.key, field.json());
        self.scenario.inputs.push(Input { at, line: field.node.at.line, customer, action, description });
        Ok(())
    }

    fn add_input(&mut self, entry: Field<'_>) -> Parsed<()> {
        let kind = super::actions::find_kind(entry)?;
        let at_field = entry.require("at")?;
        let at = self.read_time(at_field)?;
        if self.scenario.inputs.last().is_some_and(|previous| previous.at > at) {
            return Err(at_field.wrong_value("list the entries in the order of their times"));
        }
        let action = self.read_action(entry, kind, at)?;
        let customer = action.has_customer().then(|| self.require_customer(entry)).transpose()?;
        let description = entry.describe(&["at", "customer"]);
        self.scenario.inputs.push(Input { at, line: entry.node.at.line, customer, action, description });
        Ok(())
    }

    /// A time within the scenario.
    pub fn read_time(&self, field: Field<'_>) -> Parsed<Timestamp> {
        let at = field.time(self.scenario.start)?;
        if at < self.scenario.start || at > self.scenario.until {
            return Err(field.wrong_value("write a time between start and until"));
        }
        Ok(at)
    }

    pub fn read_customer(&self, entry: Field<'_>) -> Parsed<Option<CustomerId>> {
        let Some(name) = entry.optional_text("customer")? else { return Ok(None) };
        let id = self.scenario.customers.get(name).or(self.aliases.get(name));
        if id.is_none() {
            let names = self.scenario.customers.keys().chain(self.aliases.keys());
            entry.optional_name("customer", &Vec::from_iter(names.map(String::as_str)))?;
        }
        Ok(id.cloned())
    }

    pub fn require_customer(&self, entry: Field<'_>) -> Parsed<CustomerId> {
        let customers = &self.scenario.customers;
        let only = customers.values().next().filter(|_| customers.len() == 1);
        let missing =
            || entry.error(format!("the scenario has {} customers", customers.len()), "add customer: NAME");
        self.read_customer(entry)?.or_else(|| only.cloned()).ok_or_else(missing)
    }
}

/// The id under which a node would store a new customer or alias.
pub fn parse_id(field: Field<'_>, text: &str, playbook: &Playbook) -> Parsed<CustomerId> {
    let invalid = || {
        field.error(format!("{text:?} is not a valid id"), "write 1 to 128 bytes without control characters")
    };
    let id = CustomerId::new(text).ok_or_else(invalid)?;
    Ok(normalised_id(playbook, &id).unwrap_or(id))
}
