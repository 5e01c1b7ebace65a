//! Black-box tests of RULES and the invariants for customers, decisions and turns, using a small playbook.
//!
//! Coverage of the contact policy:
//!
//! | rule | tests |
//! |---|---|
//! | consent: a record each with its proof, only ever added to | `consents::consent_history_is_append_only_and_keeps_its_proof` |
//! | one policy: what a decision reserves is cleared, what it withholds is objected to | `contact_policy` |
//! | words: every spelling decides as the right one; what names nothing is refused, or counts for all that it could mean | `spelling` |
//! | consent: unknown denies everything but service and notices | `consents::unknown_consent_permits_only_service_and_notices`, `consents::without_consent_only_service_remains` |
//! | consent: the latest record by event time, at decision and at dispatch | `clearance::latest_consent_wins_in_any_order_and_denial_wins_ties`, `clearance::no_contact_is_sent_without_valid_consent`, `clearance::a_consent_withdrawn_between_decision_and_dispatch_stops_the_contact`, `consents::a_withdrawal_counts_at_the_very_next_decision` |
//! | profiling denied: channel, place, time and owned products alone | `consents::without_profiling_no_personal_tag_changes_the_answer`, `consents::context_and_owned_products_count_without_profiling` |
//! | telesales: opted in, so many a week, at hours at which one may call | `telesales` |
//! | tags with a lawful basis of their own: refused, not noted, not used, forgotten without it | `lawful` |
//! | contacts: the slot is taken in the turn that decides, receipts in any order and repeated | `caps::the_fifth_contact_of_a_month_is_refused_with_the_time_it_becomes_possible`, `responses::receipts_repeated_and_in_any_order_leave_the_same_contact`, `responses::a_receipt_is_recorded_once` |
//! | contacts: failed, expired and cancelled give the slot back, silence keeps it | `caps::a_failed_contact_gives_its_slot_back_and_a_late_delivery_takes_it_again`, `caps::a_contact_that_expired_gives_its_slot_back_and_the_group_without_contacts_takes_none`, `caps::a_silent_contact_fills_a_quarter_cap_to_its_end` |
//! | caps: all must pass, each full one is named with its use and its end | `caps::all_full_caps_are_reported_with_the_latest_free_time` |
//! | caps: a calendar in the customer's zone, else the tenant's; month ends, leap years, changes of clocks | `clocks::monthly_cap_resets_in_the_customers_time_zone`, `clocks::a_week_begins_on_the_customers_monday_and_a_quarter_on_its_first_day`, `clocks::no_month_of_any_zone_holds_a_fifth_contact`, unit tests of `decision/windows` |
//! | caps: a rolling window holds wherever it is laid | `caps::a_rolling_cap_holds_for_every_window_of_its_length`, `caps_against_model` |
//! | caps: any history of retries, late and lost receipts, clock steps and zones | `caps_against_model` (with nine rules broken on purpose), `caps::no_history_leads_to_a_fifth_contact_in_a_month`, `delivery_crashes` |
//! | caps: customer, line, provider, tags as they were; shown or reserved | `caps_subjects`, `caps::impressions_count_only_for_caps_that_include_them`, `caps_against_model` |
//! | classes: service has its own caps, notices none, ghosts never count | `caps::a_service_message_goes_out_when_the_marketing_cap_is_full`, `caps_against_model`, `caps::a_contact_that_expired_gives_its_slot_back_and_the_group_without_contacts_takes_none` |
//! | a contact that a cap may count is never dropped; their number is bounded | `many_contacts`, `caps_against_model::small_history_keeps_every_contact_that_counts` |
//! | global caps are never exceeded | `totals`, `totals_shards` (with a unit given back and used on purpose) |
//! | suppression: each answer at its count, within its time, its scope, its channels, for its time | `responses::each_answer_suppresses_at_its_count_its_scope_and_for_its_time`, `responses::responses_outside_the_rules_window_do_not_count` |
//! | permanent refusals: no time, channel, merge or export loses them, a journey goes another way | `refusals_for_ever`, `merges`, `responses::export_includes_refusals`, `journeys::refusal_suppresses_the_offer_and_changes_the_path` |
//! | a response is about what was shown to this customer | `responses::response_is_accepted_for_a_remembered_or_logged_decision` |
//! | calendar: one campaign has a segment to itself, at decision and at dispatch | `calendar`, `clearance::another_campaign_that_has_the_customer_to_itself_stops_a_contact_until_it_ends` |
//! | off limits after another tool's contact, late files with their own time, the reverse as a feed | `off_limits` |
//! | quiet hours: the customer's zone, then the tenant's; days, holidays; at decision and at dispatch | `caps::quiet_hours_block_sending_and_report_their_end`, `caps::the_customers_own_zone_counts_before_the_tenants`, `telesales::calls_are_allowed_on_weekdays_from_nine_to_eight_and_saturdays_until_four`, `clearance::quiet_hours_refusal_and_expiry_stop_a_contact` |
//! | quiet hours: clocks go back, an hour comes twice; clocks go forward, an hour is missing | `clocks::the_night_in_which_clocks_go_back_is_quiet_to_its_end_at_decision_and_at_dispatch`, `clocks::the_night_in_which_clocks_go_forward_ends_where_its_last_hour_is_missing`, unit tests of `decision/windows` |
//! | quiet hours: defer, drop, switch the channel; a deferred contact is decided again, never sent blind | `delivery::a_deferred_contact_is_decided_again_on_waking`, `delivery::quiet_hours_of_one_channel_switch_to_the_next_permitted_one`, `delivery::deferred_contact_expires_during_long_quiet_hours`, `deferral` |
//! | messages of a customer leave in order in each channel, service first, and what is pointless is dropped | `sending_order` |
//! | journeys follow dates, texts and versions, and end a stage of life | `journeys_keep_up` |
//! | sending is possible at the reported time | `caps::sending_is_possible_at_the_reported_time`, `best_hour` |
//! | identities: merged and unmerged without loss, impressions known to both | `identities`, `merges`, unit tests of `state/measurement/exposure.rs` |
//! | expiring rows loses nothing that a rule needs | `retention::state_needed_by_rules_outlives_row_retention` |
//! | eligible, applicable, suitable; missing and stale tags | `decisions::every_exclusion_has_a_code_and_a_description`, `decisions::a_stale_tag_is_a_missing_tag`, `stages` |
//! | P x C x V x L, KPIs, contributions | `decisions::priority_is_p_times_c_times_v_times_l_as_computed_by_hand`, `decisions::another_kpi_gives_another_order_and_no_offer_was_edited`, `decisions::contributions_add_up_to_the_log_odds` |
//! | holdouts, arms, exploring | `experiments`, `decisions::a_control_group_gets_service_only_and_its_ghost_is_logged`, `decisions::exploring_decisions_are_the_stated_share_and_log_their_probability` |
//! | missed deadline: the last recommendation or service only, nothing reserved | `fallback` |
//! | a dry run previews the next decision and reserves nothing | `looks`, `totals_shards::dry_run_reads_the_remaining_units_and_takes_none` |
//! | one top recommendation everywhere | `same_everywhere`, `decisions::every_channel_gets_the_same_number_one_until_something_that_matters_changes` |

mod fixture;
mod first_places;
mod golden_sample;
mod footers;
mod formats;
mod formulas;
mod fills;
mod indicators;
mod future_dated;
mod aged;
mod handoff;
mod billing;
mod catalogue;
mod audiences;
mod identities;
mod incremental;
mod merges;
mod retired_ids;
mod excerpts;
mod sibling_channels;
mod sign_ins;
mod tiers;
mod central;
mod models;
mod caps;
mod caps_against_model;
mod caps_model;
mod caps_subjects;
mod shared_caps;
mod clearance;
mod contact_policy;
mod bursts;
mod calendar;
mod clocks;
mod telesales;
mod consents;
mod consent_repeats;
mod lawful;
mod personalising;
mod decisions;
mod facts;
mod fallback;
mod dry_runs;
mod templates;
mod views;
mod deferral;
mod delivery;
mod chosen_offers;
mod holds;
mod waiting;
mod merged_reminders;
mod pair;
mod unmerged_journeys;
mod sending_order;
mod best_hour;
mod text_replies;
mod texts;
mod delivery_crashes;
mod off_limits;
mod orders;
mod accepted_by;
mod spelling;
mod events;
mod purchases;
mod derived;
mod decimal_sums;
mod imported_months;
mod life_cycle;
mod silence;
mod kernel;
mod experiments;
mod phases;
mod leads;
mod learning;
mod message_predictions;
mod history;
mod undelivered;
mod unmerged_tags;
mod upgrades;
mod present_plans;
mod exact_ranking;
mod replays;
mod decision_log;
mod refusals_for_ever;
mod overrides;
mod overtaken;
mod plans;
mod predictions;
mod preflight;
mod questions;
mod responses;
mod results;
mod answers;
mod changed_minds;
mod answers_against_model;
mod names;
mod notices;
mod rule_functions;
mod suppressions;
mod same_everywhere;
mod sample_playbook;
mod sample_journeys;
mod sample_offers;
mod snapshots;
mod stages;
mod tags;
mod totals;
mod totals_shards;
mod leases;
mod turns;
mod commits;
mod journeys;
mod late_events;
mod journeys_keep_up;
mod journey_limits;
mod journeys_chaos;
mod timers;
mod words;
mod retention;
mod batches;
mod shared_turns;
mod load;
mod many_contacts;
