//! Classifies server and driver errors as not applied or maybe applied, and adds advice for operators.
//!
//! Unrecognised errors count as maybe applied. An error describes only the last attempt; `hedging` accounts for the others.

use crate::StoreError;
use scylla::errors::{DbError, ExecutionError, RequestAttemptError};

/// Converts the error of a read, which never changes data.
pub(super) fn read_error(error: &ExecutionError) -> StoreError {
    StoreError::Unavailable(describe(error))
}

pub(super) fn write_error(error: &ExecutionError) -> StoreError {
    if certainly_not_applied(error) {
        StoreError::Unavailable(describe(error))
    } else {
        StoreError::MaybeApplied(describe(error))
    }
}

/// Converts an error from decoding a response with unexpected columns or types.
pub(super) fn decode_error(error: &impl std::fmt::Display) -> StoreError {
    StoreError::Corrupt(format!("the server's response does not match the schema: {error}"))
}

fn certainly_not_applied(error: &ExecutionError) -> bool {
    match error {
        ExecutionError::BadQuery(_)
        | ExecutionError::EmptyPlan
        | ExecutionError::PrepareError(_)
        | ExecutionError::ConnectionPoolError(_)
        | ExecutionError::UseKeyspaceError(_)
        | ExecutionError::MetadataError(_) => true,
        ExecutionError::LastAttemptError(error) => was_refused(error),
        _ => false,
    }
}

pub(super) fn was_refused(error: &RequestAttemptError) -> bool {
    match error {
        RequestAttemptError::SerializationError(_)
        | RequestAttemptError::CqlRequestSerialization(_)
        | RequestAttemptError::UnableToAllocStreamId
        | RequestAttemptError::RepreparedIdChanged { .. }
        | RequestAttemptError::RepreparedIdMissingInBatch => true,
        RequestAttemptError::DbError(error, _) => matches!(
            error,
            DbError::SyntaxError
                | DbError::Invalid
                | DbError::AlreadyExists { .. }
                | DbError::AuthenticationError
                | DbError::Unauthorized
                | DbError::ConfigError
                | DbError::Unavailable { .. }
                | DbError::IsBootstrapping
                | DbError::Unprepared { .. }
                | DbError::RateLimitReached { rejected_by_coordinator: true, .. }
        ),
        _ => false,
    }
}

/// Formats an error, with advice if there is any.
pub(super) fn describe(error: &impl std::fmt::Display) -> String {
    let text = error.to_string();
    match advice(&text) {
        Some(advice) => format!("{text}; {advice}"),
        None => text,
    }
}

/// Advice for unreachable servers.
const START_SERVERS: &str = "check that the server runs and that --scylla names it";
/// Advice for a missing quorum.
const START_REPLICAS: &str = "start the missing replicas";

/// Message fragments for a request that timed out, was shed, or lost its connection.
const TRANSIENT: [&str; 4] =
    ["exceeded a client timeout", "Not enough nodes responded", "overloaded", "Connection broken"];

/// Whether the error is transient: servers are starting or slow.
pub(super) fn is_transient(error: &StoreError) -> bool {
    let (StoreError::Unavailable(text) | StoreError::MaybeApplied(text)) = error else { return false };
    [START_SERVERS, START_REPLICAS].iter().chain(&TRANSIENT).any(|pattern| text.contains(pattern))
}

fn advice(text: &str) -> Option<&'static str> {
    let contains_any = |patterns: &[&str]| patterns.iter().any(|pattern| text.contains(pattern));
    if contains_any(&["doesn't have the right", "no MODIFY permission", "no SELECT permission"]) {
        Some("grant the role SELECT and MODIFY on the keyspace, and CREATE to migrate")
    } else if contains_any(&["SSL routines"]) {
        Some(
            "check that the port serves TLS, that scylla_tls_authority has signed a certificate for the server's IP address, and that \
             the server trusts scylla_tls_certificate",
        )
    } else if contains_any(&["Authentication failed", "authentication", "credentials"]) {
        Some("check scylla_user and scylla_password")
    } else if contains_any(&[
        "unconfigured table",
        "does not exist",
        "Undefined column",
        "Unknown identifier",
        "unknown keyspace",
    ]) {
        Some("check the keyspace's name, or create its tables with `rapport store migrate`")
    } else if contains_any(&["not yet supported with tablets"]) {
        Some(
            "the keyspace was created with tablets, where this version of ScyllaDB supports no lightweight \
             transactions: recreate it with AND tablets = {'enabled': false}, or let `rapport store \
             migrate` create it",
        )
    } else if contains_any(&["tablets are enforced"]) {
        Some("upgrade ScyllaDB to 2025.4 or later, or set tablets_mode_for_new_keyspaces to enabled")
    } else if contains_any(&["enough token-owning nodes"]) {
        Some("tablets need a server for each replica: start the other servers, and migrate again")
    } else if contains_any(&["Not enough nodes are alive"]) {
        Some(START_REPLICAS)
    } else if contains_any(&[
        "pool is broken",
        "Connection refused",
        "ll attempts",
        "control connection",
        "resolve any hostname",
        "timeout elapsed",
    ]) {
        Some(START_SERVERS)
    } else {
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use scylla::errors::WriteType;
    use scylla::statement::Consistency;
    use std::time::Duration;

    fn from_server(error: DbError) -> ExecutionError {
        RequestAttemptError::DbError(error, "as the server put it".into()).into()
    }

    #[test]
    fn only_definite_rejections_map_to_unavailable() {
        let consistency = Consistency::LocalQuorum;
        let check = |error: &ExecutionError, refused: bool| {
            assert_eq!(matches!(write_error(error), StoreError::Unavailable(_)), refused, "{error}");
            assert_eq!(matches!(write_error(error), StoreError::MaybeApplied(_)), !refused, "{error}");
            assert!(matches!(read_error(error), StoreError::Unavailable(_)), "{error}");
        };
        check(&from_server(DbError::Unavailable { consistency, required: 2, alive: 1 }), true);
        check(&from_server(DbError::Unauthorized), true);
        check(&from_server(DbError::Invalid), true);
        check(&ExecutionError::EmptyPlan, true);
        check(&RequestAttemptError::UnableToAllocStreamId.into(), true);
        let received = 1;
        let required = 2;
        let write_type = WriteType::UnloggedBatch;
        check(&from_server(DbError::WriteTimeout { consistency, received, required, write_type }), false);
        check(&from_server(DbError::Overloaded), false);
        check(&from_server(DbError::ServerError), false);
        check(&from_server(DbError::Other(0x7777)), false);
        check(&ExecutionError::RequestTimeout(Duration::from_secs(1)), false);
    }

    #[test]
    fn known_errors_include_advice() {
        let check = |error: DbError, expected: &str| {
            let text = write_error(&from_server(error)).to_string();
            assert!(text.contains(expected), "{text}");
        };
        check(DbError::Unauthorized, "grant the role");
        check(DbError::AuthenticationError, "scylla_password");
        let consistency = Consistency::LocalQuorum;
        check(DbError::Unavailable { consistency, required: 2, alive: 1 }, "replicas");
        let no_quorum = read_error(&from_server(DbError::Unavailable { consistency, required: 2, alive: 1 }));
        assert!(is_transient(&no_quorum), "a missing quorum should be transient: {no_quorum}");
        let forbidden = read_error(&from_server(DbError::Unauthorized));
        assert!(!is_transient(&forbidden), "a missing permission should be permanent: {forbidden}");
        assert!(is_transient(&StoreError::Unavailable(describe(
            &"Couldn't resolve any hostname: [\"db1\"]"
        ))));
        assert!(describe(&"unconfigured table customers").contains("rapport store migrate"));
        let tablets_error = "Cannot use LightWeight Transactions for table k.ownership: LWT is not yet supported with tablets";
        assert!(describe(&tablets_error).contains("tablets = {'enabled': false}"));
    }
}
