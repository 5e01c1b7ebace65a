//! What follows from `thread_count`: the node's other threads, and its default concurrency.

use super::NodeOptions;
use storage::{BulkSession, ScyllaOptions};

/// With no more threads than this, further ones would only add context switches.
const SMALL_NODE_THREADS: usize = 2;

/// A thread serves 500 calls a second in the capacity model. With three nodes, half as many again wait for a lost one, for up to six
/// seconds, and events may use four fifths of the limit: 1,875.
const FAILOVER_CALLS_PER_THREAD: usize = 2_048;
/// Bounds the memory of waiting calls.
const IN_FLIGHT_MAX: usize = 65_536;

impl NodeOptions {
    /// Resolves the defaults that depend on the machine. The number of CPUs respects a container's limit.
    #[must_use]
    pub fn with_machine_defaults(self) -> NodeOptions {
        let cpu_count = std::thread::available_parallelism().map_or(0, usize::from);
        let thread_count = or_default(self.thread_count, cpu_count.clamp(2, 64));
        let per_thread = |count: usize| thread_count.saturating_mul(count);
        let wakes_per_second = u32::try_from(per_thread(1_000).max(2_000)).unwrap_or(u32::MAX);

        NodeOptions {
            thread_count,
            bulk_turns_max: or_default(self.bulk_turns_max, per_thread(8)),
            in_flight_max: or_default(
                self.in_flight_max,
                per_thread(FAILOVER_CALLS_PER_THREAD).clamp(4_096, IN_FLIGHT_MAX),
            ),
            wakes_per_second_max: or_default(self.wakes_per_second_max, wakes_per_second),
            ..self
        }
    }

    /// Whether the busy background jobs share the main thread, and bulk work shares the CQL session.
    pub fn is_small_node(&self) -> bool {
        self.thread_count <= SMALL_NODE_THREADS
    }

    /// The threads that carry calls between nodes.
    pub fn io_thread_count(&self) -> usize {
        (self.thread_count / 2).max(1)
    }

    /// Like [`NodeOptions::scylla_options`], for a node that serves.
    pub fn serving_scylla_options(&self) -> ScyllaOptions {
        let options = self.scylla_options();
        let bulk_session = match &self.scylla_bulk_user {
            Some(user) => {
                BulkSession::Role { user: user.clone(), password: self.scylla_bulk_password.clone() }
            }
            None if self.is_small_node() => BulkSession::Shared,
            None => BulkSession::SameRole,
        };
        // The quarter that bulk work may use is then enough for its turns, and as many reads of scans.
        let in_flight_max = options.in_flight_max.max(self.bulk_turns_max.saturating_mul(8));
        let thread_count = if self.is_small_node() { 1 } else { self.thread_count };

        ScyllaOptions { thread_count, bulk_session, in_flight_max, ..options }
    }
}

fn or_default<T: Default + PartialEq>(value: T, default: T) -> T {
    if value == T::default() { default } else { value }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Bulk turns, calls, timers a second, CQL threads and CQL requests.
    fn limits(options: NodeOptions) -> [usize; 5] {
        let options = options.with_machine_defaults();
        let store = options.serving_scylla_options();
        let wakes = options.wakes_per_second_max as usize;
        [options.bulk_turns_max, options.in_flight_max, wakes, store.thread_count, store.in_flight_max]
    }

    fn with_threads(thread_count: usize) -> NodeOptions {
        NodeOptions { thread_count, ..NodeOptions::default() }
    }

    #[test]
    fn limits_follow_the_threads_unless_they_are_set() {
        let cpu_count = std::thread::available_parallelism().unwrap().get();
        assert_eq!(NodeOptions::default().with_machine_defaults().thread_count, cpu_count.clamp(2, 64));

        assert_eq!(limits(with_threads(1)), [8, 4_096, 2_000, 1, 1_024]);
        assert_eq!(limits(with_threads(2)), [16, 4_096, 2_000, 1, 1_024]);
        assert_eq!(limits(with_threads(32)), [256, 65_536, 32_000, 32, 2_048]);
        assert_eq!(limits(with_threads(64))[1], 65_536);

        let set =
            NodeOptions { bulk_turns_max: 3, in_flight_max: 5, wakes_per_second_max: 7, ..with_threads(32) };
        assert_eq!(limits(set), [3, 5, 7, 32, 1_024]);
    }

    #[test]
    fn the_loss_of_a_node_in_the_capacity_model_rejects_no_event() {
        let (calls_per_node, wait_s) = (95_000 / 6, 6);
        let room_for_events = limits(with_threads(32))[1] * 4 / 5;
        for nodes in [3, 5, 6, 200] {
            assert!(calls_per_node / (nodes - 1) * wait_s < room_for_events, "{nodes} nodes");
        }
    }

    #[test]
    fn bulk_work_has_its_own_session_on_a_large_node_or_with_a_role() {
        let session = |options: NodeOptions| options.serving_scylla_options().bulk_session;
        assert!(session(with_threads(2)) == BulkSession::Shared);
        assert!(session(with_threads(3)) == BulkSession::SameRole);

        let with_role = NodeOptions { scylla_bulk_user: Some("bulk".into()), ..with_threads(2) };
        assert!(session(with_role) == BulkSession::Role { user: "bulk".into(), password: None });
    }
}
