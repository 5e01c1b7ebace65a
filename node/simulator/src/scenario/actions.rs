//! The kinds of timeline entries. Each corresponds to a request of the API, and shares its validation.

use super::GatewayBehaviour;
use super::fields::{Field, Parsed};
use super::reader::{Reader, parse_id};
use engine::inputs::event::Event;
use node_api::campaign::CampaignBody;
use node_api::consent::ConsentBody;
use node_api::decision::DecisionQuestion;
use node_api::hold::HoldBody;
use node_api::order::OrderResult;
use node_api::response::ResponseReport;
use node_api::time::Time;
use node_campaigns::simulation::SimulatedRun;
use node_delivery::check_hold_subject;
use playbook::base::customer_id::CustomerId;
use playbook::base::hold::{Hold, HoldScope};
use playbook::base::value_map::ValueMap;
use playbook::{Name, Timestamp, Value};
use serde_json::json;

/// Each kind with its keys besides `at`. `None`: the fields of its request.
const KINDS: &[(&str, Option<&[&str]>)] = &[
    ("event", Some(&["customer", "data", "id", "time"])),
    ("batch", Some(&["customer"])),
    ("reply", Some(&["customer", "channel", "id"])),
    ("tags", Some(&["customer"])),
    ("consents", Some(&["customer", "channel"])),
    ("lists", Some(&["customer"])),
    ("decision", None),
    ("response", Some(&["customer", "offer", "channel", "by", "reason", "id", "time"])),
    ("order_result", Some(&["customer", "order", "number", "reason", "code"])),
    ("campaign", None),
    ("pause", None),
    ("resume", None),
    ("add_alias", Some(&["customer"])),
    ("retire_alias", Some(&["customer"])),
    ("remove_from", Some(&["customer"])),
    ("gateways", Some(&[])),
];

pub enum Action {
    Events(Vec<Event>),
    /// Without a channel, the reply arrives on that of the latest message.
    Reply {
        id: String,
        text: String,
        channel: Option<Name>,
    },
    /// Null unsets a tag.
    Tags(Vec<(String, Value)>),
    Consents(Vec<ConsentBody>),
    /// Whether the customer joins or leaves each list.
    Lists(Vec<(Name, bool)>),
    Decision(Box<DecisionQuestion>),
    /// Refers to the latest message or decision that has the report's offer and channel.
    Response(Box<ResponseReport>),
    /// `number` counts the customer's orders from 1.
    OrderResult {
        order: Option<Name>,
        number: Option<usize>,
        result: OrderResult,
    },
    Campaign(Box<CampaignBody>),
    Pause(HoldBody),
    /// Releases the hold with this id.
    Resume(String),
    AddAlias(CustomerId),
    RetireAlias(CustomerId),
    RemoveFromJourney(Name),
    Gateways(Vec<(Name, GatewayBehaviour)>),
}

impl Action {
    pub(super) fn has_customer(&self) -> bool {
        !matches!(self, Action::Campaign(_) | Action::Pause(_) | Action::Resume(_) | Action::Gateways(_))
    }
}

/// Checks an entry's keys, and returns the field that determines its kind.
pub fn find_kind(entry: Field<'_>) -> Parsed<Field<'_>> {
    let kind = entry.kind(&Vec::from_iter(KINDS.iter().map(|(name, _)| *name)))?;
    if let Some((_, Some(keys))) = KINDS.iter().find(|(name, _)| *name == kind.key) {
        entry.allow_keys(&[&["at", kind.key][..], *keys].concat())?;
    }
    Ok(kind)
}

impl Reader<'_> {
    pub fn read_action(&mut self, entry: Field<'_>, kind: Field<'_>, at: Timestamp) -> Parsed<Action> {
        Ok(match kind.key {
            "event" => Action::Events(vec![self.read_event(entry, 0, at)?]),
            "batch" => {
                let mut events = Vec::new();
                for item in kind.items()? {
                    item.allow_keys(&["event", "data", "id", "time"])?;
                    events.push(self.read_event(item, events.len(), at)?);
                }
                Action::Events(events)
            }
            "reply" => Action::Reply {
                id: self.read_id(entry, 0)?,
                text: kind.text()?.to_owned(),
                channel: entry.optional_text("channel")?.map(Name::from),
            },
            "tags" => Action::Tags(self.read_tags(kind)?),
            "consents" => Action::Consents(self.read_consents(entry, kind, at)?),
            "lists" => Action::Lists(read_lists(kind)?),
            "decision" => Action::Decision(
                entry.request(json!({"channel": kind.json()}), &["at", "customer", "decision"])?,
            ),
            "response" => {
                entry.optional_name("offer", &self.names.offers)?;
                let body = json!({"response_id": self.read_id(entry, 0)?, "at": Time(self.read_own_time(entry, at)?)});
                Action::Response(entry.request(body, &["at", "customer", "id", "time"])?)
            }
            "order_result" => Action::OrderResult {
                order: entry.optional_name("order", &self.names.orders)?,
                number: entry.get("number").map(Field::count).transpose()?,
                result: entry.request(
                    json!({"state": kind.json(), "at": Time(at)}),
                    &["at", "customer", "order_result", "order", "number"],
                )?,
            },
            "campaign" => Action::Campaign(self.read_campaign(entry, kind, at)?),
            "pause" => Action::Pause(self.read_hold(entry, kind, at)?.0),
            "resume" => Action::Resume(self.read_hold(entry, kind, at)?.1.id()),
            "add_alias" => {
                let alias = parse_id(kind, kind.text()?, &self.active.playbook)?;
                self.aliases.insert(kind.text()?.to_owned(), alias.clone());
                Action::AddAlias(alias)
            }
            "retire_alias" => Action::RetireAlias(parse_id(kind, kind.text()?, &self.active.playbook)?),
            "remove_from" => Action::RemoveFromJourney(kind.name("journey", &self.names.journeys)?),
            _ => Action::Gateways(self.read_gateways(kind)?),
        })
    }

    pub fn read_tags(&self, tags: Field<'_>) -> Parsed<Vec<(String, Value)>> {
        let mut values = Vec::new();
        for tag in tags.entries()? {
            tag.check_name(tag.key, "tag", &self.names.tags)?;
            values.push((tag.key.to_owned(), tag.value()));
        }
        Ok(values)
    }

    fn read_event(&self, entry: Field<'_>, index: usize, at: Timestamp) -> Parsed<Event> {
        let kind = entry.require("event")?.name("event", &self.names.events)?;
        Ok(Event {
            id: self.read_id(entry, index)?.into(),
            source: "/scenario".into(),
            kind: (*kind).into(),
            at: Some(self.read_own_time(entry, at)?),
            data: entry.get("data").map_or_else(|| Value::Map(ValueMap::default()), Field::value),
        })
    }

    /// The entry's idempotency key, which is unique by default. `index` is its position in a batch.
    fn read_id(&self, entry: Field<'_>, index: usize) -> Parsed<String> {
        let unique = || format!("input-{}-{index}", self.scenario.inputs.len());
        Ok(entry.optional_text("id")?.map_or_else(unique, str::to_owned))
    }

    fn read_own_time(&self, entry: Field<'_>, arrival: Timestamp) -> Parsed<Timestamp> {
        entry.get("time").map_or(Ok(arrival), |time| time.time(self.scenario.start))
    }

    fn read_consents(
        &self,
        entry: Field<'_>,
        consents: Field<'_>,
        at: Timestamp,
    ) -> Parsed<Vec<ConsentBody>> {
        let channel = entry.optional_text("channel")?.unwrap_or("any");
        let purposes = Vec::from_iter(self.active.playbook.vocabulary.purposes.iter());
        let read = |purpose: &str, state: &str| -> Parsed<ConsentBody> {
            consents.check_name(purpose, "purpose", &purposes)?;
            consents.check_name(state, "state", &["granted", "denied", "withdrawn", "unknown"])?;
            let body = json!({"purpose": purpose, "channel": channel, "state": state, "at": Time(at)});
            serde_json::from_value(body).map_err(|error| consents.api_error(&error.to_string()))
        };
        match consents.items() {
            Ok(items) => items.into_iter().map(|item| read(item.text()?, "granted")).collect(),
            Err(_) => consents.entries()?.into_iter().map(|field| read(field.key, field.text()?)).collect(),
        }
    }

    fn read_campaign(&self, entry: Field<'_>, name: Field<'_>, at: Timestamp) -> Parsed<Box<CampaignBody>> {
        let mut campaign: Box<CampaignBody> =
            entry.request(json!({"run": name.json()}), &["at", "campaign"])?;
        if self.campaign_names().contains(&campaign.run.as_str()) {
            return Err(name.error(
                format!("campaign {} is started twice", campaign.run),
                "rename one of them, or repeat it with every",
            ));
        }
        let resolve_offset = |key: &str| Some(entry.get(key)?.time(self.scenario.start).ok()?.to_string());
        campaign.start = resolve_offset("start").or(campaign.start.take());
        campaign.end = resolve_offset("end").or(campaign.end.take());
        SimulatedRun::new(&campaign, self.active, at)
            .map_err(|problem| entry.api_error(&problem.to_string()))?;
        Ok(campaign)
    }

    fn read_hold(&self, entry: Field<'_>, scope: Field<'_>, at: Timestamp) -> Parsed<(HoldBody, Hold)> {
        let body: HoldBody =
            entry.request(json!({"scope": scope.json(), "reason": "scenario"}), &["at", scope.key])?;
        let hold = body.clone().into_hold(at).map_err(|error| entry.api_error(&error.detail))?;
        check_hold_subject(&hold, &self.active.playbook)
            .map_err(|problem| entry.api_error(&problem.to_string()))?;
        if hold.scope == HoldScope::Run {
            entry.check_name(&hold.subject, "campaign", &self.campaign_names())?;
        }
        Ok((body, hold))
    }

    fn campaign_names(&self) -> Vec<&str> {
        let names = self.scenario.inputs.iter().filter_map(|input| match &input.action {
            Action::Campaign(campaign) => Some(campaign.run.as_str()),
            _ => None,
        });
        names.collect()
    }

    fn read_gateways(&self, gateways: Field<'_>) -> Parsed<Vec<(Name, GatewayBehaviour)>> {
        let mut behaviours = Vec::new();
        for field in gateways.entries()? {
            let channel = field.check_name(field.key, "outbound channel", &self.names.channels)?;
            let name = field.name("behaviour", &GatewayBehaviour::ALL.map(GatewayBehaviour::as_str))?;
            behaviours.extend(GatewayBehaviour::from_name(&name).map(|behaviour| (channel, behaviour)));
        }
        Ok(behaviours)
    }
}

fn read_lists(lists: Field<'_>) -> Parsed<Vec<(Name, bool)>> {
    match lists.items() {
        Ok(items) => items.into_iter().map(|item| item.text().map(|list| (Name::from(list), true))).collect(),
        Err(_) => lists
            .entries()?
            .into_iter()
            .map(|field| field.flag().map(|joins| (Name::from(field.key), joins)))
            .collect(),
    }
}
