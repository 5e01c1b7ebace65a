//! What the code of an error says of a record: "not stored" and "perhaps stored" are two things, for a message that may have been
//! sent keeps its slot and goes by no other channel.

use engine::command::dispatch_report::DispatchResult;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};

/// Why a record was not stored, as far as anybody knows.
#[derive(Clone, Debug, PartialEq)]
pub enum RecordFailure {
    /// It certainly was not; another try may succeed.
    NotStored(String),
    /// Nobody knows.
    PerhapsStored(String),
    /// Nobody knows, because the connection broke off.
    BrokenOff(String),
    /// It certainly was not, and never will be.
    Refused(String),
}

impl RecordFailure {
    /// Classifies the error of one attempt. Errors about the brokers (unknown topic, no permission) need an operator. An unlisted
    /// code leaves the outcome unknown.
    pub fn of(error: &KafkaError) -> Self {
        use RDKafkaErrorCode as Code;
        let why = error.to_string();
        match error.rdkafka_error_code() {
            Some(Code::MessageSizeTooLarge | Code::MessageBatchTooLarge | Code::InvalidRecord) => {
                RecordFailure::Refused(why)
            }
            Some(
                // Brokers look at these before they write.
                Code::UnknownTopicOrPartition
                | Code::InvalidTopic
                | Code::TopicAuthorizationFailed
                | Code::ClusterAuthorizationFailed
                | Code::PolicyViolation
                | Code::LeaderNotAvailable
                | Code::BrokerNotAvailable
                | Code::ReplicaNotAvailable
                | Code::NotEnoughReplicas
                | Code::InvalidMessage
                | Code::UnsupportedVersion
                | Code::UnsupportedForMessageFormat
                // With these nothing has left.
                | Code::UnknownTopic
                | Code::UnknownPartition
                | Code::QueueFull
                | Code::InvalidArgument,
            ) => RecordFailure::NotStored(why),
            Some(Code::BrokerTransportFailure) => RecordFailure::BrokenOff(why),
            // "Not leader" is among these: a leader can lose its partition after the append, while it waits for the replicas.
            _ => RecordFailure::PerhapsStored(why),
        }
    }
}

impl From<RecordFailure> for DispatchResult {
    fn from(failure: RecordFailure) -> Self {
        match failure {
            RecordFailure::NotStored(why) => DispatchResult::NotSent { reason: why, not_before: None },
            RecordFailure::PerhapsStored(why) | RecordFailure::BrokenOff(why) => {
                DispatchResult::Doubtful { reason: why }
            }
            RecordFailure::Refused(why) => DispatchResult::Refused { reason: why },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_former_leader_may_have_stored_the_record() {
        let error = KafkaError::MessageProduction(RDKafkaErrorCode::NotLeaderForPartition);
        assert!(matches!(RecordFailure::of(&error), RecordFailure::PerhapsStored(_)));
    }
}
