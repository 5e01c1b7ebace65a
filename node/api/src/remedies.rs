//! Remedies for rejected requests, by error code.
//!
//! docs/reference/errors.md is generated from these lists, and a test checks that they cover every code in the source. There are no
//! remedies here for failed calls (`node_runtime::call_error`), or for cluster refusals, whose messages name the command to run.

use std::collections::BTreeSet;

/// The codes of one category with their remedies, in the order of the reference page.
pub type Remedies = &'static [(&'static str, &'static str)];

/// The request can't be read.
pub const REQUEST: Remedies = &[
    ("bad_http", "Send HTTP/1.1 with one `Host` header."),
    (
        "unauthorized",
        "Send `authorization: Bearer TOKEN`. An admin creates one: `rapport access token create`.",
    ),
    ("forbidden", "Use a token whose role has the right that `detail` names, or that is for this channel."),
    ("host_not_allowed", "Name another host, or ask an operator to add this one to `allowed_hosts`."),
    ("rate_limited", "Send fewer calls with this token, or ask an admin for one with a higher rate."),
    ("too_many_refused", "Send a valid token. The node is receiving many invalid ones."),
    ("foreign_origin", "List the web site under `web_origins`, if its pages may call the node."),
    ("bad_encoding", "Send the body uncompressed, or as one complete gzip stream."),
    ("bad_customer_id", "Send 1 to 128 bytes of UTF-8 without control characters."),
    ("bad_alias", "Send 1 to 128 bytes of UTF-8 without control characters."),
    ("bad_id", "Send 1 to 256 bytes of UTF-8 without control characters."),
    ("bad_cursor", "Send the `next_cursor` of the previous page, unchanged."),
    ("bad_position", "Send the `position` of the last fact that was read, unchanged."),
    (
        "position_expired",
        "Restart without `after`: the facts in between have expired. Read more often, or raise `facts_days`.",
    ),
    (
        "body_too_large",
        "Send the body in parts, or raise `body_bytes_max`; for playbooks `playbook_bytes_max`.",
    ),
    (
        "body_timeout",
        "Send all of it again with the same ids, without pauses. Earlier lines of a stream may have been \
         applied.",
    ),
    (
        "body_cut_off",
        "Send all of it again with the same ids, without pauses. Earlier lines of a stream may have been applied.",
    ),
];

/// Customer data is invalid.
pub const DATA: Remedies = &[
    ("line_too_long", "Send a shorter line, or raise `line_bytes_max`."),
    ("no_room_on_disk", "Free disk space of the node, or send the table in parts."),
    ("not_utf8", "Save the file as UTF-8, or set its `encoding`."),
    ("damaged_text", "Save the file as UTF-8, or set its `encoding`."),
    ("bad_customer", "Send 1 to 128 bytes of UTF-8 without control characters."),
    (
        "id_lost_digits",
        "Format the column of the ids as text where the file comes from, and export it again.",
    ),
    ("unmapped_value", "Add the word to the `values` of its column in the mapping, or correct the cell."),
    (
        "unreadable_state",
        "Add the word to the `values` of the state's column in the mapping. Until then the customer gets no marketing.",
    ),
    ("events_refused", "Correct the events that `rejected` lists. The others of the batch are durable."),
    ("bad_time", "Send `time` as RFC 3339 with its offset: `2026-03-01T09:00:00Z`."),
    ("unknown_event_type", "Declare the type under `events` in the playbook, or correct it."),
    ("bad_event_data", "Correct the event's `data`, or its declaration in the playbook."),
    ("time_in_future", "Send when it happened, and check the sender's clock."),
    (
        "derived_tag",
        "Change the inputs of a formula or a model. For a tag that events derive, send its events. The lifecycle stage can be set but not removed.",
    ),
    ("no_lawful_basis", "Record the consent that the tag requires. Then send the tag again."),
    (
        "too_many_consents",
        "Declare the channels in the playbook, and grant only those. Denials and withdrawals are always recorded.",
    ),
    ("too_many_contacts", "Skip the contact: this customer's contact history is full."),
    ("customer_too_large", "Unset tags of this customer, or send shorter texts."),
];

/// Decisions, responses, messages, journeys.
pub const DECISION: Remedies = &[
    ("id_taken", "Send a new id: the one that `detail` names was already used with different contents."),
    ("decision_unavailable", "Do not retry: data that this decision needs was lost, usually in a restore."),
    ("unknown_decision", "Send a decision of this customer that is younger than `decision_rows_days`."),
    (
        "fallback_decision",
        "Use the decision under `lineage`, or request a new one: a response with `basis: fallback` is not \
         stored.",
    ),
    ("only_looked", "Repeat the request without `look` and use that decision: previews are not stored."),
    ("nothing_named", "Name the `contact_id` or the `decision_id`."),
    ("unknown_order", "Name an `order_id` that this customer's order was sent with, in the last 90 days."),
    ("no_adapter", "Configure the channel's adapter in the playbook, or use another channel."),
    ("outbox_full", "Try again when this customer's queued messages have been sent. Check the gateway."),
    ("bad_override", "Set `expires_at` to at most 90 days from now."),
    ("unknown_report", "Name something of the active playbook, or that was counted before."),
    (
        "no_alias_kinds",
        "Declare under `aliases` in the playbook which ids are e-mail addresses or phone numbers.",
    ),
    (
        "run_under_way",
        "Repeat the change between two rounds, or end the run and start one with another name.",
    ),
    ("too_many_counts", "Wait until a count is complete, or cancel one with `rapport job cancel`."),
    ("too_many_lifts", "Extend the period so that it overlaps one that was lifted before."),
    ("part_missing", "Send the hold's customers again from the start, with `after: 0`."),
    ("too_many_customers", "Import the consents in several files, or apply the hold to all customers."),
];

/// Price plans that are not issued or not cancelled.
pub const PLAN: Remedies = &[
    ("not_told", "Request a new decision: no plan for this offer is stored for the customer any more."),
    ("too_late", "Request a new decision: the plan's acceptance window has closed."),
    (
        "too_many_plans",
        "Cancel a plan of this customer, or wait until one ends. Then request a new decision.",
    ),
    ("billing_behind", "Try again later. Check the billing gateway."),
];

/// Aliases, merges and erasures.
pub const IDENTITY: Remedies = &[
    (
        "alias_is_the_customer",
        "An id can't be an alias of itself. Before it is reassigned, erase its customer or merge it into \
         another id of that customer.",
    ),
    ("alias_leads_on", "Remove the ids that `detail` lists and add them again. Then retire this one."),
    ("alias_is_customer", "Merge the two customers: the id has data of its own."),
    ("alias_taken", "Remove the alias from its customer, undo its merge, or merge the two customers."),
    ("alias_is_merged", "Nothing, if the id is to stay. To separate it, undo the merge."),
    (
        "alias_retired",
        "Remove the row from the file. To return the id to its former holder, use `rapport customer alias add`.",
    ),
    ("alias_removed", "Add the alias again if it is still wanted: somebody removed it meanwhile."),
    ("not_fillable", "Declare a new tag with `since`, and fill that."),
    ("unknown_subject", "Import the customer or the alias, and send the event again."),
    ("unknown_sale", "Import the sale with its `order` or `line` first, or give the return its customer."),
    ("unmatched_return", "Nothing: the return is stored, and counts once its sale is imported."),
    ("merge_undone", "To merge the two again, send a new `merge_id`."),
    ("merge_interrupted", "Send the merge again. Nothing was merged."),
    ("unknown_merge", "Correct the `merge_id`, or undo the later merge first."),
    (
        "placeholder_id",
        "Send the real id, or none: `null`, `undefined`, zeros and the like are placeholders.",
    ),
    (
        "proof_needed",
        "With a `web` token, send a known customer's `userId` with `context.userHash`, signed by the site's server.",
    ),
    ("not_open_to_web", "List the event or tag under `web` in the playbook, or send it from a server."),
    ("erasure_begun", "Finish the erasure: `DELETE` the customer again."),
];

/// Operator requests: playbooks, preflights and cluster changes.
pub const OPERATION: Remedies = &[
    ("not_finalized", "Finish the upgrade with `rapport cluster finalize`. Then repeat the request."),
    (
        "not_built",
        "Build `rapport` with the feature that `detail` names, or connect the channel by a webhook.",
    ),
    ("salt_used", "Give the holdout or experiment a salt that none has had, or leave `adjust_by` as it was."),
    (
        "members_late",
        "Check the log and the store of the members that `detail` names. Then publish it again.",
    ),
    ("rolled_back", "A rollback has cancelled the publication. Publish it again if it is still wanted."),
    ("stage_skipped", "Move the use case one stage at a time."),
    (
        "newer_playbook",
        "Make your change again in the active playbook. Or name it in `began_from`, if what `detail` lists \
         is to be undone.",
    ),
    (
        "not_approved",
        "Have somebody else run `rapport playbook approve ID`, then activate it again. A rollback needs no approval. \
         For a campaign, submit a draft and have somebody else run `rapport campaign approve ID`.",
    ),
    (
        "launch_blocked",
        "Correct what `detail` names. To start the campaign as it is, add `--force`, or `force=true` over HTTP.",
    ),
    (
        "replay_needed",
        "Run `rapport store replay`. Without a journal, import the opt-outs since the backup, and then resume with `--force`.",
    ),
    (
        "loses_protection",
        "Keep the ids that `detail` names. If the loss is intended, repeat the request with `accept_breaks`.",
    ),
    (
        "draft_conflict",
        "Read the draft again. Resolve its conflicts, or cancel its schedule, as `detail` says.",
    ),
    ("own_playbook", "Ask somebody else with the right `publish`."),
    ("own_campaign", "Ask somebody with the right `publish` who has not edited or submitted the campaign."),
    ("needs_token", "Send a token, so that the approver is identified."),
    ("files_not_kept", "Send the files of the playbook again."),
    ("unknown_job", "Name a scan that `rapport job list` shows. Scans are kept for 7 days after their end."),
    ("no_journal_key", "Give every node the option `journal_key`, then erase the customer again."),
    (
        "unknown_audience",
        "Declare the audience under `audiences` with `list: true`, or name a list that `GET /v1/audiences` shows.",
    ),
    (
        "import_stopped",
        "Correct the file and send it again. If what `detail` describes is intended, repeat the request with `force`.",
    ),
    ("unknown_import", "Name a stopped file that `GET /v1/attention` lists."),
    ("unknown_load", "Import the file again: another load of the list has begun since."),
    ("unknown_address", "Name the customer in the path. No recent message was sent to this address."),
    (
        "undecodable_text",
        "Configure the gateway to send UTF-8, or the SMPP data coding in the field `coding`.",
    ),
    ("no_mapping", "Add `receipts` or `replies` to this channel of `kind: http`."),
    ("pool_full", "Declare another pool, and have the order name it."),
    ("feed_moves", "Retry: the feed advanced concurrently."),
    ("last_admin", "Create another admin token first, then revoke this one."),
];

/// Internal errors that indicate a bug.
pub const INTERNAL: Remedies = &[
    ("internal", "Report it, with the log of the node."),
    ("not_a_step_of_a_customer", "Report it, with the log of the node."),
    ("erase_is_not_a_turn", "Report it, with the log of the node."),
];

/// Codes that need no remedy, because the code and its `detail` say what to correct.
pub const SELF_EXPLANATORY: &[&str] = &[
    "backtest_running",
    "bad_by",
    "bad_campaign",
    "bad_channel",
    "bad_consents",
    "bad_date",
    "bad_event",
    "bad_hold",
    "bad_json",
    "bad_limit",
    "bad_model",
    "bad_node",
    "bad_query",
    "bad_recipient",
    "bad_request",
    "bad_segment",
    "bad_shard",
    "bad_tag_value",
    "bad_text",
    "bad_value",
    "context_too_large",
    "head_too_large",
    "history_running",
    "id_too_long",
    "invalid_playbook",
    "item_exists",
    "learning_disabled",
    "may_have_been_sent",
    "merge_id_taken",
    "method_not_allowed",
    "no_backtest",
    "no_preferred_channel",
    "no_preflight",
    "not_found",
    "not_implemented",
    "not_learnable",
    "not_outbound",
    "not_scheduled",
    "offer_needed",
    "preflight_running",
    "read_only",
    "run_over",
    "run_taken",
    "same_customer",
    "text_too_long",
    "time_too_old",
    "too_many_aliases",
    "too_many_holds",
    "too_many_hubs",
    "too_many_merges",
    "too_many_overrides",
    "too_many_runs",
    "too_many_scheduled",
    "too_many_tokens",
    "unclear_table",
    "unclosed_quote",
    "unknown_arm",
    "unknown_blocklist",
    "unknown_call",
    "unknown_campaign",
    "unknown_channel",
    "unknown_contact",
    "unknown_customer",
    "unknown_diagnosis",
    "unknown_draft",
    "unknown_experiment",
    "unknown_feed",
    "unknown_group",
    "unknown_hold",
    "unknown_hub",
    "unknown_id",
    "unknown_journey",
    "unknown_link",
    "unknown_message",
    "unknown_model",
    "unknown_offer",
    "unknown_partner",
    "unknown_plan",
    "unknown_playbook",
    "unknown_pool",
    "unknown_proposal",
    "unknown_purpose",
    "unknown_reason",
    "unknown_resource",
    "unknown_role",
    "unknown_run",
    "unknown_step",
    "unknown_tag",
    "unknown_token",
    "unknown_type",
    "unknown_use_case",
    "unknown_verb",
    "unknown_what_if",
    "unsupported_media_type",
    "wrong_column_count",
    "wrong_decision",
    "wrong_offer",
];

/// Codes of failed calls (`node_runtime::call_error`).
pub const CALL_ERRORS: &[&str] = &[
    "corrupt",
    "deadline_passed",
    "maybe_applied",
    "no_playbook",
    "not_owner",
    "overloaded",
    "stopping",
    "unavailable",
];

/// Codes of changes that the cluster refuses ([`cluster::state::Refusal`]).
pub const CLUSTER_REFUSALS: &[&str] = &[
    "used_id",
    "wiped_disk",
    "removed",
    "old_start",
    "wrong_cluster",
    "other_cluster",
    "wrong_protocol",
    "release_too_old",
    "release_too_new",
    "not_upgraded",
    "used_address",
    "too_many_members",
    "not_member",
    "not_up",
    "last_voter",
    "owns_shards",
    "nobody_else",
    "takes_none",
    "no_such_shard",
    "on_its_way",
    "paused",
    "frozen",
    "epochs_used_up",
    "outdated",
    "no_playbook_id",
    "no_leader",
    "unconfirmed",
    "alone",
];

/// Every error code that a response can have.
pub fn all_codes() -> BTreeSet<&'static str> {
    let with_remedy = [REQUEST, DATA, DECISION, PLAN, IDENTITY, OPERATION, INTERNAL].into_iter().flatten();
    with_remedy
        .map(|(code, _)| *code)
        .chain([SELF_EXPLANATORY, CALL_ERRORS, CLUSTER_REFUSALS].concat())
        .collect()
}
