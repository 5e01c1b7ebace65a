//! Why a message was not sent, and what follows from that.
//!
//! Records, facts and the API have the code as a string, because the contact policy and decisions contribute theirs, and a later release
//! may add more. Those pass through as [`NotSentCode::Other`].

use playbook::base::response::ResponseKind;

macro_rules! codes {
    ($($(#[$doc:meta])* $variant:ident = $text:literal,)+) => {
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum NotSentCode<'a> {
            $($(#[$doc])* $variant,)+
            /// Any other reason of a decision or an objection, such as `consent`.
            Other(&'a str),
        }

        impl<'a> NotSentCode<'a> {
            pub const fn as_str(self) -> &'a str {
                match self {
                    $(NotSentCode::$variant => $text,)+
                    NotSentCode::Other(code) => code,
                }
            }
        }

        impl<'a> From<&'a str> for NotSentCode<'a> {
            fn from(code: &'a str) -> Self {
                match code {
                    $($text => NotSentCode::$variant,)+
                    _ => NotSentCode::Other(code),
                }
            }
        }
    };
}

codes! {
    /// It has waited, or would wait, for longer than it may.
    Expired = "expired",
    /// Its gateway has refused it.
    Failed = "failed",
    /// Its gateway has accepted it, and then reported a failure. Reports count that receipt, so no fact has this code.
    Undelivered = "undelivered",
    /// It may have been sent, and is not repeated.
    Doubtful = "doubtful",
    Held = "held",

    NoAdapter = "no_adapter",
    NoAddress = "no_address",
    Blocklisted = "blocklisted",
    NoLinksUrl = "no_links_url",
    NoText = "no_text",
    OutboxFull = "outbox_full",
    ContactsFull = "contacts_full",

    Cap = "cap",
    Holdout = "holdout",
    NotEligible = "not_eligible",
    NotApplicable = "not_applicable",
    NotSuitable = "not_suitable",
    /// The trigger of a step's offer had closed, although nothing had delayed the step. Since `ClusterVersion::V6`.
    TriggerClosed = "trigger_closed",
    OfferGone = "offer_gone",
    JourneyGone = "journey_gone",
    RunEnded = "run_ended",
    /// It has missed the date of `wait.before`.
    TooLate = "too_late",
    /// Its step timed out before the first attempt.
    TimedOut = "timed_out",
    /// Replies have made its step send too many texts in a day.
    ReplyLoop = "reply_loop",

    /// Its contact was cancelled, so that its request could be decided again.
    DecidedAgain = "decided_again",
    Erased = "erased",
    IdRetired = "id_retired",
    JourneyExited = "journey_exited",
    /// A merged customer has a message of the same round.
    Merged = "merged",
}

impl NotSentCode<'_> {
    /// The codes of messages that were due, and that a gateway's trouble has cost.
    pub const LOSSES: [NotSentCode<'static>; 3] =
        [NotSentCode::Expired, NotSentCode::Failed, NotSentCode::Doubtful];

    /// Whether an operator should see a message that a step has withheld with this code. The others are the playbook's rules at work.
    pub fn needs_attention(self) -> bool {
        use NotSentCode::{ContactsFull, Expired, NoAdapter, NoAddress, NoText, OutboxFull};
        matches!(self, Expired | NoText | NoAddress | NoAdapter | OutboxFull | ContactsFull)
    }

    /// Whether it is the channel that has failed, so that the customer's next one may be tried.
    pub fn allows_fallback(self) -> bool {
        use NotSentCode::{Blocklisted, Expired, Failed, NoAdapter, NoAddress, NoLinksUrl};
        matches!(self, Failed | Expired | NoAdapter | NoLinksUrl | NoAddress | Blocklisted)
    }

    /// Whether a resend of many messages may include it. The customer has the other codes' message already, or may have.
    pub fn may_be_resent(self) -> bool {
        !matches!(self, NotSentCode::Doubtful | NotSentCode::Merged)
    }

    /// Whether the message was replaced, or is no longer wanted.
    pub fn is_cancellation(self) -> bool {
        use NotSentCode::{DecidedAgain, Erased, IdRetired, JourneyExited, Merged};
        matches!(self, DecidedAgain | Erased | IdRetired | JourneyExited | Merged)
    }

    /// Whether the message's own rules say that it is not for this customer.
    pub fn is_by_own_rule(self) -> bool {
        matches!(self, NotSentCode::NotEligible | NotSentCode::NotApplicable | NotSentCode::NotSuitable)
    }

    /// The receipt that ends its contact, if it was certainly not sent.
    pub(crate) fn receipt(self) -> ResponseKind {
        match self {
            NotSentCode::Expired => ResponseKind::Expired,
            NotSentCode::Failed | NotSentCode::NoLinksUrl => ResponseKind::Failed,
            _ => ResponseKind::Cancelled,
        }
    }
}
