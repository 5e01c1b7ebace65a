//! Why a message, request, order or billing instruction waits, and until when. The code that decides a wait records it.

use playbook::{Name, Timestamp};
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};

playbook::string_enum! {
    /// The reason why a message has not been sent yet.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum WaitReason {
        /// The gateway is unavailable. The message is retried automatically.
        GatewayDown = "gateway_down",
        /// The last attempt failed, and a retry is scheduled.
        Retry = "retry",
        /// The message was dispatched and has no result yet.
        InFlight = "in_hand",
        /// The gateway's queue is full.
        QueueFull = "queue_full",
        QuietHours = "quiet_hours",
        /// The message waits for the hour at which the customer is most responsive.
        BestHour = "best_hour",
        /// An earlier message in the channel, or an earlier billing instruction, must be sent first.
        InOrder = "in_order",
        /// A hold has paused sending.
        Held = "held",
        /// A blocklist is stale, or could not be read.
        Blocklist = "blocklist",
        /// The run's deferred messages leave at its rate.
        RunRate = "run_rate",
        /// Another marketing question was sent in the channel too recently.
        QuestionGap = "question_gap",
    }
}

impl WaitReason {
    /// Whether the message waits only for its gateway.
    pub fn awaits_gateway(self) -> bool {
        matches!(self, WaitReason::GatewayDown | WaitReason::Retry | WaitReason::InFlight)
    }

    /// Whether the channel takes no message now, so that one is parked.
    pub fn is_congestion(self) -> bool {
        matches!(self, WaitReason::QueueFull | WaitReason::GatewayDown)
    }
}

/// Since `ClusterVersion::V5`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Wait {
    pub reason: WaitReason,
    /// When the reason ends, or is checked again. `None` while it is parked: until its channel has room.
    pub until: Option<Timestamp>,
}

/// What has become of a record's attempts. Since `ClusterVersion::V5`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AttemptStatus {
    pub wait: Wait,
    /// The attempts that lengthen the back-off: neither probes nor those that the queue returned. One without a result counts.
    pub failures: u32,
    /// Whether an attempt, even a probe, has failed at the gateway.
    pub has_failed: bool,
}

impl Wait {
    pub fn new(reason: WaitReason, until: Timestamp) -> Self {
        Wait { reason, until: Some(until) }
    }

    pub fn parked(reason: WaitReason) -> Self {
        debug_assert!(reason.is_congestion(), "only its channel unparks a message");
        Wait { reason, until: None }
    }

    pub fn is_parked(self) -> bool {
        self.until.is_none()
    }
}

impl Serialize for WaitReason {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(self.as_str())
    }
}

impl<'de> Deserialize<'de> for WaitReason {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let name = Name::deserialize(deserializer)?;
        WaitReason::from_name(&name).ok_or_else(|| de::Error::custom("an unknown reason for waiting"))
    }
}
