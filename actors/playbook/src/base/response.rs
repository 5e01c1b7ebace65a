//! Response kinds and their originators.

crate::word_enum! {
    /// A delivery status or a customer's response.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, serde::Serialize, serde::Deserialize)]
    pub enum ResponseKind {
        /// It left for the channel.
        Sent = "sent",
        /// It reached the device.
        Delivered = "delivered",
        /// It was on the screen.
        Seen = "seen",
        /// It was followed.
        Clicked = "clicked",
        Accepted = "accepted",
        Rejected = "rejected",
        /// Nothing came back.
        Ignored = "ignored",
        /// It could not be delivered.
        Failed = "failed",
        /// Its time ran out before it was sent.
        Expired = "expired",
        /// It was called back before it was sent.
        Cancelled = "cancelled",
    }
}

impl ResponseKind {
    /// What a rule of suppression can count: answers, not receipts.
    pub const MAY_SUPPRESS: [ResponseKind; 4] =
        [ResponseKind::Rejected, ResponseKind::Ignored, ResponseKind::Clicked, ResponseKind::Accepted];

    /// Whether a rule of suppression can count it.
    pub fn may_suppress(self) -> bool {
        ResponseKind::MAY_SUPPRESS.contains(&self)
    }
}

crate::word_enum! {
    /// Who gave a response.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
    pub enum ResponseBy {
        /// The customer's (or the channel's on the customer's behalf).
        #[default]
        Customer = "customer",
        /// An agent's judgement.
        Agent = "agent",
    }
}
