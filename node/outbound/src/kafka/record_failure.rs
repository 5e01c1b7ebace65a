//! Classifies Kafka errors as "not stored" or "possibly stored". The difference matters, because a message that may have been sent still
//! counts against the caps and is not sent through another channel.

use engine::sending::dispatch_report::DispatchResult;
use rdkafka::error::{KafkaError, RDKafkaErrorCode};

/// The outcome of a failed attempt to produce a record.
#[derive(Clone, Debug, PartialEq)]
pub enum RecordFailure {
    /// Definitely not stored. A retry may succeed.
    NotStored(String),
    /// The outcome is unknown.
    MaybeStored(String),
    /// The outcome is unknown, because the connection was lost.
    ConnectionLost(String),
    /// Permanently rejected.
    Refused(String),
}

impl RecordFailure {
    /// Classifies the error of one attempt. Errors about the brokers (unknown topic, no permission) need an operator. An unlisted
    /// code leaves the outcome unknown.
    pub fn from_error(error: &KafkaError) -> Self {
        use RDKafkaErrorCode as Code;
        let reason = error.to_string();
        match error.rdkafka_error_code() {
            Some(Code::MessageSizeTooLarge | Code::MessageBatchTooLarge | Code::InvalidRecord) => {
                RecordFailure::Refused(reason)
            }
            Some(
                // Brokers check these before they write.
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
                // These occur before the record leaves the client.
                | Code::UnknownTopic
                | Code::UnknownPartition
                | Code::QueueFull
                | Code::InvalidArgument,
            ) => RecordFailure::NotStored(reason),
            Some(Code::BrokerTransportFailure) => RecordFailure::ConnectionLost(reason),
            // "Not leader" is among these: a leader can lose its partition after the append, while it waits for the replicas.
            _ => RecordFailure::MaybeStored(reason),
        }
    }
}

impl From<RecordFailure> for DispatchResult {
    fn from(failure: RecordFailure) -> Self {
        match failure {
            RecordFailure::NotStored(reason) => DispatchResult::NotSent { reason, not_before: None },
            RecordFailure::MaybeStored(reason) | RecordFailure::ConnectionLost(reason) => {
                DispatchResult::Doubtful { reason }
            }
            RecordFailure::Refused(reason) => DispatchResult::Refused { reason },
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_former_leader_may_have_stored_the_record() {
        let error = KafkaError::MessageProduction(RDKafkaErrorCode::NotLeaderForPartition);
        assert!(matches!(RecordFailure::from_error(&error), RecordFailure::MaybeStored(_)));
    }
}
