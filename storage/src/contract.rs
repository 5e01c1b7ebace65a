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
mod evidence;
mod due;
mod facts;
mod samples;

pub use samples::{customer, save};

#[cfg(feature = "test-util")]
use crate::{Embedded, EmbeddedOptions, StoreError};
use crate::{FactPlace, Store, StoredFacts};
use std::pin::Pin;
use std::sync::Arc;

type SharedStore = Arc<dyn Store>;

pub type CheckFuture = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A named conformance check.
pub struct Check {
    pub name: &'static str,
    /// Takes an empty store, and panics if the store violates the rule.
    pub run: fn(SharedStore) -> CheckFuture,
}

macro_rules! checks {
    ($($module:ident :: $name:ident),* $(,)?) => {
        vec![$(Check { name: stringify!($name), run: |store| Box::pin($module::$name(store)) }),*]
    };
}

/// The checks that every store must pass.
pub fn common_checks() -> Vec<Check> {
    checks![
        customers::a_save_is_read_back_whole,
        customers::an_unknown_customer_is_nobody,
        customers::a_save_replaces_the_one_before_it,
        customers::a_lower_fence_never_wins,
        customers::a_higher_fence_takes_over,
        customers::a_customer_taken_over_is_the_same_customer,
        customers::an_erased_customer_is_gone_with_every_row,
        customers::a_former_owner_never_brings_back_the_erased,
        customers::a_former_owner_never_erases_its_successors_customer,
        customers::erasing_nobody_counts_nothing,
        customers::customers_with_colliding_hashes_stay_separate,
        customers::an_entry_of_a_few_bytes_lives_beside_the_customer_it_points_to,
        customers::empty_and_large_snapshots_are_kept,
        customers::long_lives_are_read_back_at_every_revision,
        races::many_customers_are_saved_at_once,
        races::turns_of_one_customer_keep_their_order,
        history::a_page_is_newest_first_and_bounded,
        history::pages_follow_each_other_without_gap_or_repeat,
        history::a_page_keeps_to_its_times,
        history::a_contact_is_replaced_by_its_id,
        history::a_decision_is_found_by_its_id,
        history::rows_belong_to_one_customer,
        history::a_ledger_is_read_newest_first_in_pages,
        history::what_is_past_is_found_no_more_and_the_rest_is_as_it_was,
        history::what_was_let_go_never_comes_back,
        history::the_inputs_of_a_decision_expire_before_its_result,
        history::a_decision_keeps_its_chain_when_earlier_ones_expire,
        scans::a_scan_visits_every_customer_once,
        scans::the_parts_of_a_scan_share_out_all_customers,
        scans::a_scan_returns_the_same_state_as_a_load,
        scans::a_scan_continues_while_customers_are_added_and_erased,
        playbooks::a_playbook_is_stored_once,
        playbooks::activations_are_kept_in_order,
        playbooks::nothing_is_activated_behind_what_the_caller_has_not_seen,
        playbooks::only_a_stored_playbook_becomes_active,
        playbooks::the_dictionary_grows_by_one_version,
        records::a_record_changes_only_from_the_expected_value,
        records::a_scan_returns_the_keys_with_its_prefix_in_order,
        records::a_record_expires_by_the_callers_clock,
        records::the_listener_is_called_for_applied_writes_only,
        rows::the_highest_version_of_a_row_stays,
        rows::a_range_is_read_in_both_directions_without_expired_rows,
        rows::a_scan_meets_every_partition_once,
        totals::a_total_is_granted_up_to_its_limit,
        totals::units_given_back_are_granted_again,
        totals::totals_with_different_names_are_independent,
        totals::a_limit_may_change_while_a_total_is_in_use,
        totals::leases_at_once_never_grant_more_than_there_is,
        evidence::an_evidence_table_is_stored_once,
        due::what_is_due_is_read_oldest_first_and_bounded,
        due::anybody_can_list_the_rows_of_all_shards,
        due::what_is_done_is_not_due_again,
        due::times_before_1970_are_times,
        due::rows_differ_by_shard_customer_time_and_key,
        due::fewer_rows_than_asked_for_are_all_there_are,
        due::what_was_missed_for_a_year_is_found_in_the_end,
        facts::facts_are_read_in_the_order_of_the_turns,
        facts::facts_of_a_customer_keep_their_order_over_owners,
        facts::a_refused_turn_publishes_no_facts,
        facts::facts_of_an_erased_customer_name_nobody,
        facts::restored_facts_stand_where_they_stood,
    ]
}

/// The additional checks for compare-and-set stores.
pub fn compare_and_set_checks() -> Vec<Check> {
    checks![
        comparisons::a_save_replaces_the_revision_before_it_and_nothing_else,
        comparisons::a_refused_save_changes_nothing,
        comparisons::a_lower_fence_is_refused,
        comparisons::a_former_owner_is_refused_after_an_erasure,
        comparisons::a_former_owner_cannot_erase_its_successors_customer,
        comparisons::erasing_nobody_keeps_former_owners_out,
        comparisons::an_erasure_needs_the_revision_that_was_read,
        comparisons::a_contacts_row_moves_with_its_time,
        comparisons::an_entry_of_the_ledger_is_never_replaced,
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
    mut after: Option<FactPlace>,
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

/// An embedded store in a temporary directory. Keep the directory's guard while using the store.
#[cfg(feature = "test-util")]
pub fn temp_store(options: EmbeddedOptions) -> Result<(tempfile::TempDir, Embedded), StoreError> {
    let dir = tempfile::tempdir().map_err(|error| StoreError::Unavailable(format!("no scratch: {error}")))?;
    let store = Embedded::open(dir.path(), options)?;
    Ok((dir, store))
}
