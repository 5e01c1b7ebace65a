//! The entries of `expect`. A field that is `None` is not compared.

use super::fields::{Field, Parsed};
use super::reader::Reader;
use engine::state::orders::order::OrderState;
use playbook::base::customer_id::CustomerId;
use playbook::{Name, Timestamp, Value};
use serde_json::Value as Json;
use std::ops::RangeInclusive;

pub struct Expectation {
    pub line: u32,
    pub description: String,
    pub kind: ExpectationKind,
}

pub enum ExpectationKind {
    Records {
        at: Option<RangeInclusive<Timestamp>>,
        customer: Option<CustomerId>,
        count: usize,
        pattern: RecordPattern,
    },
    State {
        at: Timestamp,
        customer: CustomerId,
        state: ExpectedState,
    },
}

pub enum RecordPattern {
    Message {
        channel: Name,
        contains: Vec<String>,
        offer: Option<Name>,
        journey: Option<Name>,
        to: Option<String>,
    },
    Order {
        order: Name,
        data: Option<Json>,
        offer: Option<Name>,
        journey: Option<Name>,
        state: Option<Name>,
    },
    Decision {
        channel: Name,
        offers: Vec<Name>,
    },
    Withheld {
        code: String,
    },
}

pub enum ExpectedState {
    Tags(Vec<(String, Value)>),
    Journey(ExpectedJourney),
}

pub struct ExpectedJourney {
    pub journey: Name,
    pub state: Option<Name>,
    pub step: Option<Name>,
    pub reason: Option<Name>,
    pub goal: Option<Name>,
}

impl Reader<'_> {
    pub fn add_expectation(&mut self, entry: Field<'_>) -> Parsed<()> {
        let field = entry.kind(&["message", "order", "decision", "withheld", "tags", "journey"])?;
        let kind = match field.key {
            "tags" | "journey" => ExpectationKind::State {
                state: self.read_state(entry, field)?,
                at: entry.get("at").map_or(Ok(self.scenario.until), |at| self.read_time(at))?,
                customer: self.require_customer(entry)?,
            },
            _ => ExpectationKind::Records {
                pattern: self.read_pattern(entry, field)?,
                at: entry.get("at").map(|at| at.time_range(self.scenario.start)).transpose()?,
                customer: self.read_customer(entry)?,
                count: entry.get("count").map_or(Ok(1), Field::count)?,
            },
        };
        self.scenario.expectations.push(Expectation {
            line: entry.node.at.line,
            description: entry.describe(&[]),
            kind,
        });
        Ok(())
    }

    fn read_pattern(&self, entry: Field<'_>, kind: Field<'_>) -> Parsed<RecordPattern> {
        let allow_keys =
            |keys: &[&str]| entry.allow_keys(&[&["at", "customer", "count", kind.key][..], keys].concat());
        let offer = entry.optional_name("offer", &self.names.offers)?;
        let journey = entry.optional_name("journey", &self.names.journeys)?;
        Ok(match kind.key {
            "message" => {
                allow_keys(&["contains", "offer", "journey", "to"])?;
                let texts = entry
                    .get("contains")
                    .into_iter()
                    .flat_map(|field| field.items().unwrap_or_else(|_| vec![field]));
                RecordPattern::Message {
                    channel: kind.name("outbound channel", &self.names.channels)?,
                    contains: texts.map(|field| field.text().map(str::to_owned)).collect::<Parsed<_>>()?,
                    offer,
                    journey,
                    to: entry.optional_text("to")?.map(str::to_owned),
                }
            }
            "order" => {
                allow_keys(&["data", "offer", "journey", "state"])?;
                RecordPattern::Order {
                    order: kind.name("order", &self.names.orders)?,
                    data: entry.get("data").map(Field::json),
                    offer,
                    journey,
                    state: entry.optional_name("state", &OrderState::ALL.map(OrderState::as_str))?,
                }
            }
            "decision" => {
                allow_keys(&["offers"])?;
                let offers = entry
                    .require("offers")?
                    .items()?
                    .into_iter()
                    .map(|item| item.name("offer", &self.names.offers));
                RecordPattern::Decision {
                    channel: kind.text()?.into(),
                    offers: offers.collect::<Parsed<_>>()?,
                }
            }
            _ => {
                allow_keys(&[])?;
                RecordPattern::Withheld { code: kind.text()?.to_owned() }
            }
        })
    }

    fn read_state(&self, entry: Field<'_>, kind: Field<'_>) -> Parsed<ExpectedState> {
        if kind.key == "tags" {
            entry.allow_keys(&["at", "customer", "tags"])?;
            return self.read_tags(kind).map(ExpectedState::Tags);
        }
        entry.allow_keys(&["at", "customer", "journey", "state", "step", "reason", "goal"])?;
        if ["step", "reason", "goal"].iter().all(|key| entry.get(key).is_none()) {
            entry.require("state")?;
        }
        Ok(ExpectedState::Journey(ExpectedJourney {
            journey: kind.name("journey", &self.names.journeys)?,
            state: entry.optional_name("state", &["running", "ended", "not_entered"])?,
            step: entry.optional_text("step")?.map(Name::from),
            reason: entry.optional_text("reason")?.map(Name::from),
            goal: entry.optional_text("goal")?.map(Name::from),
        }))
    }
}
