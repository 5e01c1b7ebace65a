//! The cause of a decision or contact. Receipts, responses and costs are credited only to this origin.

use crate::base::value::Name;
use serde::{Deserialize, Serialize};
use std::fmt;

/// The variant names are short because every stored contact has one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Origin {
    #[serde(rename = "c")]
    Campaign(RunRound),
    #[serde(rename = "j")]
    Journey {
        journey: Name,
        step: Name,
        /// The campaign run that entered the customer into the journey.
        entered_by: Option<RunRound>,
    },
    /// An outbound request that selected an offer with a `trigger`.
    #[serde(rename = "t")]
    Trigger,
    /// Any other outbound request.
    #[serde(rename = "r")]
    Request,
    /// A request in an interaction that the customer initiated.
    #[serde(rename = "i")]
    Inbound,
    /// A contact that another tool reported.
    #[serde(rename = "x")]
    External,
    /// An operator's resend. It is outside the budget and the schedule of the original's campaign.
    #[serde(rename = "s")]
    Resend,
    /// The result of an order.
    #[serde(rename = "o")]
    Order {
        /// The id of the order's template.
        order: Name,
        /// The key of the text that reports the result; `None` for the order itself, when it is in doubt.
        text: Option<Name>,
    },
}

/// One round of a campaign run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunRound {
    pub run: Name,
    /// From 1; 0 for a request that was deferred before rounds were recorded.
    pub round: u32,
}

impl Origin {
    /// The name in the API.
    pub fn kind(&self) -> &'static str {
        match self {
            Origin::Campaign(_) => "campaign",
            Origin::Journey { .. } => "journey",
            Origin::Trigger => "trigger",
            Origin::Request => "request",
            Origin::Inbound => "inbound",
            Origin::External => "external",
            Origin::Resend => "resend",
            Origin::Order { .. } => "order",
        }
    }

    /// The originating campaign run, directly or through a journey.
    pub fn run(&self) -> Option<&RunRound> {
        match self {
            Origin::Campaign(run) => Some(run),
            Origin::Journey { entered_by, .. } => entered_by.as_ref(),
            _ => None,
        }
    }

    /// For a journey, the name of the campaign run that entered the customer.
    pub fn entered_by(&self) -> Option<&Name> {
        self.step().and(self.run()).map(|round| &round.run)
    }

    /// The journey and its step.
    pub fn step(&self) -> Option<(&Name, &Name)> {
        match self {
            Origin::Journey { journey, step, .. } => Some((journey, step)),
            _ => None,
        }
    }
}

/// The key in facts and reports: `campaign:RUN`, `journey:ID/STEP`, `order:ID/TEXT`, or the kind.
impl fmt::Display for Origin {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Origin::Campaign(round) => f.write_str(&campaign_key(&round.run)),
            Origin::Journey { journey, step, .. } => write!(f, "journey:{journey}/{step}"),
            Origin::Order { order, text: Some(text) } => write!(f, "order:{order}/{text}"),
            Origin::Order { order, text: None } => write!(f, "order:{order}"),
            other => f.write_str(other.kind()),
        }
    }
}

/// The programme that the key of an [`Origin`] names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Programme<'a> {
    Campaign(&'a str),
    Journey(&'a str),
}

impl<'a> Programme<'a> {
    /// `None` for an origin outside campaigns and journeys.
    pub fn from_origin_key(key: &'a str) -> Option<Self> {
        match key.split_once(':')? {
            ("campaign", run) => Some(Programme::Campaign(run)),
            ("journey", step) => Some(Programme::Journey(step.split_once('/')?.0)),
            _ => None,
        }
    }

    /// The run, if it is a campaign.
    pub fn run(self) -> Option<&'a str> {
        if let Programme::Campaign(run) = self { Some(run) } else { None }
    }

    /// The id, if it is a journey.
    pub fn journey(self) -> Option<&'a str> {
        if let Programme::Journey(id) = self { Some(id) } else { None }
    }
}

/// The key of all rounds of a run.
pub fn campaign_key(run: &str) -> String {
    format!("campaign:{run}")
}
