//! The conformance suite for stores and their wrappers.
//!
//! Each check takes an empty store and panics if the rule in its name is violated. All stores pass the common checks; compare-and-set
//! stores also pass the compare-and-set checks. Store-specific guarantees, such as surviving a restart, are tested elsewhere.

mod customers;
mod comparisons;
mod races;
mod history;
mod scans;
mod playbooks;
mod records;
mod rows;
mod totals;
mod learned_tables;
mod due;
mod facts;
mod samples;

pub use samples::{customer, save};

use std::sync::Arc;
use storage::check::Check;
use storage::{FactOffset, Store, StoredFacts};

type SharedStore = Arc<dyn Store>;

macro_rules! checks {
    ($($module:ident :: $name:ident),* $(,)?) => {
        vec![$(Check { name: stringify!($name), run: |store| Box::pin($module::$name(store)) }),*]
    };
}

/// The checks that every store must pass.
pub fn common_checks() -> Vec<Check> {
    checks![
        customers::save_round_trips_with_all_rows,
        customers::unknown_customer_has_no_state_or_rows,
        customers::a_save_replaces_the_one_before_it,
        customers::a_lower_fence_never_wins,
        customers::a_higher_fence_takes_over,
        customers::takeover_preserves_state,
        customers::erasure_removes_all_rows,
        customers::former_owner_cannot_resurrect_an_erased_customer,
        customers::a_former_owner_never_erases_its_successors_customer,
        customers::erasing_an_absent_customer_returns_zero_counts,
        customers::customers_with_colliding_hashes_stay_separate,
        customers::alias_is_stored_independently_of_its_target,
        customers::empty_and_large_snapshots_are_kept,
        customers::every_revision_of_a_long_history_round_trips,
        races::many_customers_are_saved_at_once,
        races::turns_of_one_customer_keep_their_order,
        history::a_page_is_newest_first_and_bounded,
        history::pages_follow_each_other_without_gap_or_repeat,
        history::page_respects_its_time_range,
        history::a_contact_is_replaced_by_its_id,
        history::a_decision_is_found_by_its_id,
        history::rows_belong_to_one_customer,
        history::a_ledger_is_read_newest_first_in_pages,
        history::purge_removes_only_expired_rows,
        history::expired_rows_never_reappear,
        history::the_inputs_of_a_decision_expire_before_its_result,
        history::a_decision_keeps_its_chain_when_earlier_ones_expire,
        scans::a_scan_visits_every_customer_once,
        scans::token_ranges_partition_all_customers,
        scans::a_scan_returns_the_same_state_as_a_load,
        scans::a_scan_continues_while_customers_are_added_and_erased,
        playbooks::a_playbook_is_stored_once,
        playbooks::activations_are_kept_in_order,
        playbooks::activation_requires_the_expected_count,
        playbooks::only_a_stored_playbook_becomes_active,
        playbooks::the_dictionary_grows_by_one_version,
        records::a_record_changes_only_from_the_expected_value,
        records::a_scan_returns_the_keys_with_its_prefix_in_order,
        records::a_record_expires_by_the_callers_clock,
        records::the_listener_is_called_for_applied_writes_only,
        rows::highest_row_version_wins,
        rows::a_range_is_read_in_both_directions_without_expired_rows,
        rows::scan_visits_every_partition_once,
        totals::a_quota_is_granted_up_to_its_limit,
        totals::released_units_are_granted_again,
        totals::totals_with_different_names_are_independent,
        totals::a_limit_may_change_while_a_quota_is_in_use,
        totals::concurrent_leases_never_exceed_the_limit,
        learned_tables::a_learned_table_is_stored_once,
        due::due_timers_are_read_oldest_first_up_to_the_limit,
        due::timers_of_all_shards_can_be_listed_without_ownership,
        due::removed_timer_is_no_longer_due,
        due::negative_timestamps_are_supported,
        due::rows_differ_by_shard_customer_time_and_key,
        due::short_page_means_no_more_timers,
        due::timers_overdue_by_a_year_are_found,
        facts::facts_are_read_in_the_order_of_the_turns,
        facts::facts_stay_ordered_across_owners,
        facts::a_refused_turn_publishes_no_facts,
        facts::erasure_anonymises_facts,
        facts::restored_facts_keep_their_offsets,
    ]
}

/// The additional checks for compare-and-set stores.
pub fn compare_and_set_checks() -> Vec<Check> {
    checks![
        comparisons::save_requires_the_preceding_revision,
        comparisons::a_refused_save_changes_nothing,
        comparisons::a_lower_fence_is_refused,
        comparisons::a_former_owner_is_refused_after_an_erasure,
        comparisons::a_former_owner_cannot_erase_its_successors_customer,
        comparisons::erasing_an_absent_customer_fences_former_owners,
        comparisons::an_erasure_needs_the_revision_that_was_read,
        comparisons::contact_saved_with_a_new_time_replaces_its_row,
        comparisons::ledger_entries_are_immutable,
        records::expired_records_are_purged,
        races::one_of_many_racers_wins,
        facts::a_reader_that_missed_expired_facts_sees_a_gap,
    ]
}

/// Runs every check on a new compare-and-set store, printing its name first. Panics at the first failure.
pub async fn run_all_checks(mut new_store: impl FnMut() -> Arc<dyn Store>) {
    for check in common_checks().into_iter().chain(compare_and_set_checks()) {
        println!("contract: {}", check.name);
        (check.run)(new_store()).await;
    }
}

/// Reads all facts after an offset, in pages of `turns_max` turns. Panics on a store error.
pub async fn all_facts(
    store: &dyn Store,
    mut after: Option<FactOffset>,
    turns_max: usize,
) -> Vec<StoredFacts> {
    let mut all = Vec::new();
    loop {
        let page = store.facts(after, turns_max).await.unwrap_or_else(|error| panic!("facts: {error}"));
        assert!(!page.has_gap && page.turns.len() <= turns_max);
        if page.turns.is_empty() {
            return all;
        }
        after = Some(page.next);
        all.extend(page.turns);
    }
}
