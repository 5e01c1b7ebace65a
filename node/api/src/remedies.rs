//! What to do about a request that was refused, by its code.
//!
//! docs/reference/errors.md is made of these lists, and a test finds every code that the sources answer with. Leaves out calls
//! that got no answer (`node_runtime::call_error`), and the cluster's refusals, whose texts say the right command.

use std::collections::BTreeSet;

/// Codes of one kind, each with what its reader does: in their order on the page.
pub type Remedies = &'static [(&'static str, &'static str)];

/// The request can't be read.
pub const REQUEST: Remedies = &[
    ("bad_http", "Send HTTP/1.1 with one `Host` header."),
    ("head_too_large", "Send fewer and shorter headers, and a shorter path."),
    ("not_found", "Correct the path. `/openapi.json` lists all routes."),
    ("method_not_allowed", "Use a method that the header `Allow` names."),
    ("unsupported_media_type", "Send a content type that `detail` names."),
    (
        "unauthorized",
        "Send `authorization: Bearer TOKEN`. An admin creates one: `rapport access token create`.",
    ),
    ("forbidden", "Use a token whose role has the right that `detail` names, or that is for this channel."),
    ("host_not_allowed", "Name another host, or ask an operator to add this one to `allowed_hosts`."),
    ("unknown_hub", "Name a hub that `rapport hub list` shows."),
    ("rate_limited", "Send fewer calls with this token, or ask an admin for one with a higher rate."),
    ("too_many_refused", "Send a valid token. The node is receiving many invalid ones."),
    ("foreign_origin", "List the web site under `web_origins`, if its pages may call the node."),
    ("bad_encoding", "Send the body uncompressed, or as one complete gzip stream."),
    ("bad_json", "Send valid JSON. `detail` gives the position of the error."),
    (
        "bad_request",
        "Correct the field that `detail` names. Unknown keys and keys given twice are refused too.",
    ),
    ("bad_query", "Correct the query as `detail` says."),
    ("bad_customer_id", "Send 1 to 128 bytes of UTF-8 without control characters."),
    ("bad_alias", "Send 1 to 128 bytes of UTF-8 without control characters."),
    ("bad_id", "Send 1 to 256 bytes of UTF-8 without control characters."),
    ("bad_channel", "Name the channel."),
    ("bad_text", "Fill the field that `detail` names, without control characters."),
    ("text_too_long", "Shorten the field that `detail` names."),
    ("id_too_long", "Shorten the id that `detail` names."),
    ("context_too_large", "Send less in `context`."),
    ("bad_limit", "Send a number between the limits that `detail` names."),
    ("bad_date", "Send a day such as `2026-01-31`, in the span that `detail` names."),
    ("bad_by", "Send one of the values that `detail` lists."),
    ("bad_cursor", "Send the `next_cursor` of the previous page, unchanged."),
    ("bad_position", "Send the `position` of the last fact that was read, unchanged."),
    ("unknown_type", "Name kinds of facts that `detail` lists."),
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
        "Send all of it again with the same ids. Earlier lines of a stream may have been applied.",
    ),
];

/// Data about a customer does not fit.
pub const DATA: Remedies = &[
    ("line_too_long", "Send a shorter line, or raise `line_bytes_max`."),
    ("unclear_table", "Specify the table's format in the mapping, or correct the table, as `detail` says."),
    ("no_room_on_disk", "Free disk space of the node, or send the table in parts."),
    ("wrong_column_count", "Give the row as many cells as the header has columns."),
    ("unclosed_quote", "Close the quote, or remove it."),
    ("not_utf8", "Save the file again as UTF-8: this row is damaged."),
    (
        "damaged_text",
        "Save the file again as UTF-8: this row is damaged, or `encoding` names another encoding.",
    ),
    ("bad_customer", "Fill the customer's id: 1 to 128 bytes without control characters."),
    (
        "id_lost_digits",
        "Format the column of the ids as text where the file comes from, and export it again.",
    ),
    ("bad_value", "Correct the cell, or its column's mapping."),
    ("unmapped_value", "Add the word to the `values` of its column in the mapping, or correct the cell."),
    ("events_refused", "Correct the events that `rejected` lists. The others of the batch are durable."),
    ("bad_event", "Correct the attribute of the CloudEvent that `detail` names."),
    ("bad_time", "Send `time` as RFC 3339 with its offset: `2026-03-01T09:00:00Z`."),
    ("unknown_event_type", "Declare the type under `events` in the playbook, or correct it."),
    ("bad_event_data", "Correct the event's `data`, or its declaration in the playbook."),
    ("time_in_future", "Send when it happened, and check the sender's clock."),
    ("time_too_old", "Check the time and its unit."),
    ("unknown_tag", "Declare the tag under `tags` in the playbook, or correct its name."),
    ("bad_tag_value", "Send a value of the type, and in the range, that `detail` names."),
    (
        "derived_tag",
        "Send the events that the tag is derived from. The lifecycle stage can be set but not removed.",
    ),
    ("no_lawful_basis", "Record the consent that the tag requires. Then send the tag again."),
    ("bad_consents", "Correct the consent that `detail` names."),
    ("unknown_channel", "Name a channel of the playbook, or declare it under `channels`."),
    ("unknown_purpose", "Name a purpose of the playbook, or an offer with this purpose."),
    (
        "too_many_consents",
        "Send no more grants for this customer. Denials and withdrawals are always recorded.",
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
    ("unknown_contact", "Send a `contact_id` that a decision for this customer gave."),
    (
        "unknown_offer",
        "Name an offer of the active playbook; for an explanation, of the decision's playbook.",
    ),
    ("unknown_id", "Name a contact, message or decision that `rapport customer events` lists."),
    ("nothing_named", "Name the `contact_id` or the `decision_id`."),
    ("offer_needed", "Name the offer: the decision presented several."),
    ("wrong_offer", "Name an offer that the contact or the decision presented."),
    ("wrong_decision", "Name the decision that the contact came from, or none."),
    ("unknown_order", "Name an `order_id` that this customer's order was sent with, in the last 90 days."),
    ("not_outbound", "Send the request with `direction: outbound`."),
    ("no_preferred_channel", "Name an outbound channel in the playbook's `preferred_channel`."),
    ("no_adapter", "Configure the channel's adapter in the playbook, or use another channel."),
    ("outbox_full", "Try again when this customer's queued messages have been sent. Check the gateway."),
    ("unknown_message", "Choose a message that `rapport message unsent` lists."),
    ("may_have_been_sent", "Nothing: the customer may have the message already."),
    ("bad_override", "Set `expires_at` to at most 90 days from now."),
    ("too_many_overrides", "Remove an override of this customer first."),
    ("unknown_journey", "Name a journey of the active playbook."),
    ("unknown_step", "Name a step of the journey, or `end`."),
    ("unknown_experiment", "Name an experiment of the active playbook."),
    ("unknown_arm", "Name an arm that `detail` lists."),
    ("unknown_report", "Name something of the active playbook, or that was counted before."),
    ("unknown_group", "Name a group that `detail` lists."),
    ("bad_segment", "Correct the rule as `detail` says."),
    (
        "no_alias_kinds",
        "Declare under `aliases` in the playbook which ids are e-mail addresses or phone numbers.",
    ),
    ("bad_model", "Save, train or map the model as `detail` says."),
    ("unknown_model", "Name a model that `rapport learning show` lists."),
    ("bad_recipient", "Correct the test recipient as `detail` says."),
    ("bad_campaign", "Correct the field that `detail` names."),
    ("unknown_use_case", "Name a use case of the active playbook."),
    ("unknown_run", "Name a run that `rapport campaign list` shows."),
    ("run_taken", "Choose another name: a run with this name exists with different parameters."),
    (
        "run_under_way",
        "Repeat the change between two rounds, or end the run and start one with another name.",
    ),
    ("run_over", "Start a run with another name."),
    ("too_many_counts", "Wait until a count is complete, or cancel one with `rapport job cancel`."),
    ("too_many_runs", "End a run first."),
    ("bad_hold", "Name the `id` of what is to be held, and none with scope `all`."),
    ("unknown_campaign", "Name a campaign of the calendar of the active playbook."),
    ("unknown_hold", "Name a hold that `detail` lists."),
    ("too_many_holds", "Release a hold that is no longer needed, or hold everything."),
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
    ("unknown_plan", "Name a plan that was issued to this customer."),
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
    ("alias_removed", "Add the alias again if it is still wanted: somebody removed it meanwhile."),
    ("too_many_aliases", "Remove an alias first."),
    ("unknown_subject", "Import the customer or the alias, and send the event again."),
    ("unknown_customer", "Correct the id. To give a customer a new id, add an alias instead."),
    ("same_customer", "Nothing: both ids are one customer already."),
    ("merge_id_taken", "Send a new `merge_id`."),
    ("merge_undone", "To merge the two again, send a new `merge_id`."),
    ("merge_interrupted", "Send the merge again. Nothing was merged."),
    ("too_many_merges", "Undo a merge of this customer first."),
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

/// What operators ask for: playbooks, preflights, changes of the cluster.
pub const OPERATION: Remedies = &[
    ("invalid_playbook", "Correct what `mistakes` lists, each with file, line and fix."),
    (
        "not_built",
        "Build `rapport` with the feature that `detail` names, or connect the channel by a webhook.",
    ),
    ("stage_skipped", "Move the use case one stage at a time."),
    ("too_many_scheduled", "Cancel a scheduled activation, and retry."),
    ("not_scheduled", "`GET /v1/playbooks/scheduled` lists what can be cancelled."),
    (
        "newer_playbook",
        "Make your change again in the active playbook. Or name it in `began_from`, if what `detail` lists \
         is to be undone.",
    ),
    (
        "not_approved",
        "Have somebody else run `rapport playbook approve ID`, then activate it again. What was active before needs no approval.",
    ),
    ("unknown_draft", "Name a draft that `GET /v1/drafts` or `GET /v1/campaign-drafts` lists."),
    (
        "draft_conflict",
        "Read the draft again. Remove its conflicting items, or cancel its schedule, as `detail` says.",
    ),
    ("item_exists", "Choose another id, or replace the item."),
    ("own_playbook", "Ask somebody else with the right `publish`."),
    ("needs_token", "Send a token, so that the approver is identified."),
    ("files_not_kept", "Send the files of the playbook again."),
    ("unknown_playbook", "Name a playbook that `rapport playbook list` shows."),
    ("unknown_call", "Use one of the calls that `detail` names."),
    ("unknown_resource", "Name a resource that the list of its kind shows."),
    ("too_many_hubs", "Delete a hub that nobody needs any more."),
    ("read_only", "Leave it as it is, or change what `reason` names."),
    ("not_implemented", "Change the request as `reason` says."),
    ("unknown_job", "Name a scan that `rapport job list` shows. Scans are kept for 7 days after their end."),
    ("unknown_what_if", "Run the what-if again."),
    ("unknown_feed", "Name a feed that `rapport feed list` shows."),
    ("no_journal_key", "Give every node the option `journal_key`, then erase the customer again."),
    ("unknown_link", "Open the complete link from the message."),
    ("unknown_partner", "Name a partner that the active playbook has under `partners`."),
    ("unknown_proposal", "Name a partner that `rapport partner proposals` lists."),
    (
        "unknown_blocklist",
        "Declare the list under `blocklists`, or name one that `GET /v1/blocklists` shows.",
    ),
    (
        "unknown_audience",
        "Declare the audience under `audiences` with `list: true`, or name a list that `GET /v1/audiences` shows.",
    ),
    ("unknown_load", "Import the file again: another load of the list has begun since."),
    ("unknown_address", "Name the customer in the path. No recent message was sent to this address."),
    (
        "undecodable_text",
        "Configure the gateway to send UTF-8, or the SMPP data coding in the field `coding`.",
    ),
    ("no_mapping", "Add `receipts` or `replies` to this channel of `kind: http`."),
    ("unknown_pool", "Name a pool that `rapport voucher list` shows."),
    ("pool_full", "Declare another pool, and have the order name it."),
    ("feed_moves", "Retry: the feed advanced concurrently."),
    ("no_preflight", "Start a preflight."),
    ("preflight_running", "Wait for the preflight to finish, or stop it."),
    ("no_backtest", "Start a new backtest."),
    ("backtest_running", "Wait for the backtest to finish."),
    (
        "unknown_token",
        "Name a token that `rapport access token list` shows and that has not expired or been revoked.",
    ),
    ("unknown_role", "Name a role that `detail` lists."),
    ("too_many_tokens", "Revoke tokens that nobody needs any more."),
    ("last_admin", "Create another admin token first, then revoke this one."),
    ("needs_admin_token", "Create an admin token, and repeat the call with it."),
    ("unknown_verb", "Use a verb that `detail` names."),
    ("bad_node", "Name a node that `rapport node list` shows."),
    ("bad_shard", "Name a shard that `rapport shard list` shows."),
];

/// Rapport did what its authors thought impossible.
pub const FAULT: Remedies = &[
    ("internal", "Report it, with the log of the node."),
    ("not_a_step_of_a_customer", "Report it, with the log of the node."),
    ("erase_is_not_a_turn", "Report it, with the log of the node."),
];

/// Codes of calls that got no answer (`node_runtime::call_error`).
pub const CALLS: &[&str] = &[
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
pub const CHANGES: &[&str] = &[
    "used_id",
    "wiped_disk",
    "removed",
    "old_start",
    "wrong_cluster",
    "other_cluster",
    "wrong_protocol",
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

/// Every code that an answer can have, once.
pub fn all_codes() -> BTreeSet<&'static str> {
    let refused = [REQUEST, DATA, DECISION, PLAN, IDENTITY, OPERATION, FAULT].into_iter().flatten();
    refused.map(|(code, _)| *code).chain(CALLS.iter().chain(CHANGES).copied()).collect()
}
