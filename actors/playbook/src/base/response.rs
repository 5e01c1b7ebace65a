//! Response kinds and their originators.

/// A delivery status or a customer's response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
pub enum ResponseKind {
    /// It left for the channel.
    Sent,
    /// It reached the device.
    Delivered,
    /// It was on the screen.
    Seen,
    /// It was followed.
    Clicked,
    Accepted,
    Rejected,
    /// Nothing came back.
    Ignored,
    /// It could not be delivered.
    Failed,
    /// Its time ran out before it was sent.
    Expired,
    /// It was called back before it was sent.
    Cancelled,
}

impl ResponseKind {
    /// What a rule of suppression can count: answers, not receipts.
    pub const MAY_SUPPRESS: [ResponseKind; 4] =
        [ResponseKind::Rejected, ResponseKind::Ignored, ResponseKind::Clicked, ResponseKind::Accepted];

    /// Whether a rule of suppression can count it.
    pub fn may_suppress(self) -> bool {
        ResponseKind::MAY_SUPPRESS.contains(&self)
    }

    /// The word used in requests.
    pub fn word(self) -> &'static str {
        match self {
            ResponseKind::Sent => "sent",
            ResponseKind::Delivered => "delivered",
            ResponseKind::Seen => "seen",
            ResponseKind::Clicked => "clicked",
            ResponseKind::Accepted => "accepted",
            ResponseKind::Rejected => "rejected",
            ResponseKind::Ignored => "ignored",
            ResponseKind::Failed => "failed",
            ResponseKind::Expired => "expired",
            ResponseKind::Cancelled => "cancelled",
        }
    }
}

/// Who gave a response.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum ResponseBy {
    /// The customer's (or the channel's on the customer's behalf).
    #[default]
    Customer,
    /// An agent's judgement.
    Agent,
}
