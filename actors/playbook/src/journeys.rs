//! Compiled journeys: multi-step flows for one customer. For their execution, see `engine::customer::journey`.

use super::{Formula, Rule, TagNumber, TagValue, UseCase};
use crate::base::timestamp::Timestamp;
use crate::base::value::{Name, Value};
use crate::conditions::Conditions;
use crate::contact_rules::CalendarUnit;
use crate::extras::Variant;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The placeholder for the code from the journey's last order, such as a voucher or an activation key.
pub const ORDER_CODE: &str = "order.code";

/// The journeys, indexed by entry trigger so that an irrelevant event costs one look-up.
#[derive(Debug, Default)]
pub struct JourneyCatalogue {
    /// Sorted by id.
    list: Vec<Arc<Journey>>,
    by_event: HashMap<Name, Vec<usize>>,
    by_tag: HashMap<TagNumber, Vec<usize>>,
    by_products: Vec<usize>,
}

impl JourneyCatalogue {
    pub fn of(list: Vec<Journey>) -> Self {
        let mut journeys = JourneyCatalogue {
            list: list.into_iter().map(Arc::new).collect(),
            ..JourneyCatalogue::default()
        };
        for (ix, journey) in journeys.list.iter().enumerate() {
            let entry = &journey.entry;
            if let Some(event) = &entry.on {
                journeys.by_event.entry(Name::clone(event)).or_default().push(ix);
                continue;
            }
            let Some(when) = &entry.when else { continue };
            for tag in when.reads_tags() {
                let listeners = journeys.by_tag.entry(tag).or_default();
                if listeners.last() != Some(&ix) {
                    listeners.push(ix);
                }
            }
            if when.reads_products() {
                journeys.by_products.push(ix);
            }
        }
        journeys
    }

    /// All of them, sorted by id.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Journey>> {
        self.list.iter()
    }

    pub fn get(&self, id: &str) -> Option<&Arc<Journey>> {
        let ix = self.list.binary_search_by(|journey| (*journey.id).cmp(id)).ok()?;
        self.list.get(ix)
    }

    /// Whether a change of this tag may let somebody in.
    pub fn listens_to(&self, tag: TagNumber) -> bool {
        self.by_tag.contains_key(&tag)
    }

    /// Those that an event of this type may let somebody into.
    pub fn on_event(&self, kind: &str) -> impl Iterator<Item = &Arc<Journey>> {
        self.by_event.get(kind).into_iter().flatten().map(|ix| &self.list[*ix])
    }

    /// Those that a change of one of these tags, or of what is owned, may let somebody into; each once, sorted by id.
    pub fn on_change(&self, tags: &[TagNumber], products: bool) -> Vec<&Arc<Journey>> {
        let mut found: Vec<usize> =
            tags.iter().filter_map(|tag| self.by_tag.get(tag)).flatten().copied().collect();
        if products {
            found.extend(&self.by_products);
        }
        found.sort_unstable();
        found.dedup();
        found.into_iter().map(|ix| &self.list[ix]).collect()
    }

    pub fn is_empty(&self) -> bool {
        self.list.is_empty()
    }
}

#[derive(Debug)]
pub struct Journey {
    pub id: Name,
    /// A hash of the journey's source, as 16 hexadecimal digits. Independent of the rest of the playbook.
    pub version: Name,
    /// Who enters.
    pub entry: JourneyEntry,
    /// The first is the start.
    pub steps: Vec<JourneyStep>,
    /// Event fields that its messages use. They are saved from each event that advances the journey.
    pub saved_event_fields: Vec<Name>,
    /// A customer is in at most one journey of a group at a time.
    pub group: Option<Name>,
    /// What it is expected to be worth for a customer, in units of the active KPI; 0 when it does not say.
    pub worth: Option<Formula>,
    /// What it is for. Without consent to profiling only service and regulatory journeys read tags.
    pub purpose: Name,
    /// Maps steps of other versions to steps of this one; `None`: the end.
    pub migrate: BTreeMap<Name, StepTarget>,
    /// The use case that it is rolled out with; `None`: it is in none, or everybody may enter.
    pub use_case: Option<UseCase>,
    /// Nobody enters it any more.
    pub is_archived: bool,
}

impl Journey {
    /// A step by its id.
    pub fn step(&self, id: &str) -> Option<&JourneyStep> {
        self.steps.iter().find(|step| *step.id == *id)
    }

    /// Whether its use case reaches the customer.
    pub fn lets_in(&self, customer: &str) -> bool {
        self.use_case.as_ref().is_none_or(|use_case| use_case.lets_in(customer))
    }

    /// Whether it reads tags whatever was consented to.
    pub fn is_service(&self) -> bool {
        matches!(&*self.purpose, "service" | "regulatory")
    }
}

/// Who enters a journey.
#[derive(Debug)]
pub struct JourneyEntry {
    /// With an event of this type; `None`: when a tag changes that `when` reads.
    pub on: Option<Name>,
    /// Only while this holds.
    pub when: Option<Rule>,
    pub reentry: Reentry,
    /// An event that happened longer ago than this is history: it lets nobody in, and ends no wait that began after it.
    pub within_ms: i64,
}

impl JourneyEntry {
    /// Whether what happened then is history now.
    pub fn is_history(&self, happened_at: Timestamp, now: Timestamp) -> bool {
        now.since_ms(happened_at) > self.within_ms
    }
}

/// Whether a customer enters a journey again.
#[derive(Debug)]
pub enum Reentry {
    /// Once in a life.
    Never,
    /// This long after the last entry.
    After { ms: i64 },
    /// Once for each value of this, such as a trip's number.
    PerKey(Formula),
    /// Once in each of these of the customer's calendar; months are billing months.
    Per(CalendarUnit),
}

/// A step's index; `None`: the end.
pub type StepTarget = Option<usize>;

#[derive(Debug)]
pub struct JourneyStep {
    pub id: Name,
    pub action: Action,
}

/// What a step does.
#[derive(Debug)]
pub enum Action {
    Wait(Wait),
    /// Takes the first way whose rule holds; the last has none.
    Branch(Vec<(Option<Rule>, StepTarget)>),
    /// Makes an offer a candidate until the customer responds.
    Offer(OfferStep),
    /// Sends a message.
    Message(MessageStep),
    /// Places an order and waits for its result.
    Order(OrderStep),
    /// Sets tags, and removes them.
    SetTag {
        /// Which, to what; `None`: it is removed.
        tags: Vec<(TagNumber, Option<TagValue>)>,
        then: StepTarget,
    },
    /// Notes that a goal is reached.
    Goal {
        name: Name,
        then: StepTarget,
    },
    /// Ends for a reason.
    Exit {
        reason: Name,
    },
}

/// Something to wait for.
#[derive(Debug)]
pub struct Wait {
    pub awaits: Awaits,
    /// Where it goes on when it comes.
    pub then: StepTarget,
    /// After how long it goes on without; `None`: it waits for ever.
    pub timeout_ms: Option<i64>,
    /// Where it goes on then.
    pub otherwise: StepTarget,
}

/// What is waited for.
#[derive(Debug)]
pub enum Awaits {
    /// A length of time.
    Length {
        ms: i64,
    },
    Moment(Timestamp),
    /// The time in a tag, following its changes. If the tag is missing, `otherwise` is taken at once.
    MomentIn(TagNumber),
    /// That this holds.
    Condition(Rule),
    /// An event of this type.
    Event {
        /// Its type.
        kind: Name,
        /// Only one of which this holds.
        when: Option<Rule>,
    },
}

#[derive(Debug)]
pub struct OfferStep {
    pub offer: Name,
    /// The channel (or `preferred`) on which to send the offer once it ranks first there; `None`: it waits for a decision
    /// request.
    pub send: Option<Name>,
    /// Accepted: where it goes on.
    pub accept: StepTarget,
    /// Refused: where it goes on.
    pub reject: StepTarget,
    /// When nothing is said of it for this long.
    pub ignore: Ignored,
    /// When caps leave no room for it in any channel.
    pub capped: Option<LaterStep>,
}

/// The transition taken when there is no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Ignored {
    pub after_ms: i64,
    pub then: StepTarget,
    /// So many times; after that the journey ends. `None`: each time.
    pub times_max: Option<u32>,
}

/// A delayed transition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LaterStep {
    pub after_ms: i64,
    pub then: StepTarget,
}

#[derive(Debug)]
pub struct OrderStep {
    /// What, as the playbook's `orders` name it.
    pub order: Name,
    /// Where it goes on when it is done.
    pub then: StepTarget,
    /// Where it goes on when it failed; `None`: the journey ends there.
    pub otherwise: Option<StepTarget>,
}

/// A step that sends.
#[derive(Debug)]
pub struct MessageStep {
    /// By which channel; `None`: the one the customer prefers.
    pub channel: Option<Name>,
    pub purpose: Name,
    /// What the channel says.
    pub content: Value,
    /// Its translations, each with a content for any channel.
    pub variants: Vec<Variant>,
    /// The conditions in its texts, and in those that experiments have for it.
    pub conditions: Conditions,
    /// It is pointless when this does not hold, and not sent.
    pub only_while: Option<Rule>,
    pub then: StepTarget,
    /// Where it goes on when it may not be sent.
    pub otherwise: StepTarget,
    /// When a cap leaves no room.
    pub capped: Option<LaterStep>,
}
