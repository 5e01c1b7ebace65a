//! Human-readable labels of API codes, for the console and the CLI.
//!
//! Unknown codes are shown verbatim, since a node may be newer than its client.

use engine::state::sending::not_sent_code::NotSentCode;

/// The label of a customer's response.
pub fn response_label(code: &str) -> String {
    let label = match code {
        "accepted" => "accepted",
        "rejected" => "declined",
        "ignored" => "did not answer in time",
        "accepted_late" => "accepted too late",
        "stopped" => "wrote STOP",
        "clicked" => "opened it",
        other => return other.replace('_', " "),
    };
    label.to_owned()
}

/// The label of a reason for withholding offers.
pub fn reason(code: &str) -> String {
    let label = match code {
        "channel" => "not available on this channel",
        "purpose" => "has a different purpose than requested",
        "inbound_only" => "inbound only, can't be sent",
        "not_yet_valid" => "not valid yet",
        "no_longer_valid" => "no longer valid",
        "consent" => "no consent",
        "no_address" => "no address on this channel",
        "no_links_url" => "no address for unsubscribe links is set",
        "unknown_customer" => "the customer is unknown or was erased",
        "blocklisted" => "the address is on a blocklist",
        "blocklist_stale" => "a blocklist is out of date",
        "blocklist_unavailable" => "the blocklists could not be read",
        "calendar" => "another campaign has exclusive use of the customer",
        "not_in_journey" => "only journeys offer it",
        "not_in_campaign" => "only its campaign sends it",
        "not_rolled_out" => "not yet in the rollout of its use case",
        "not_asked_for" => "the request named other offers",
        "no_trigger" => "its trigger has not occurred",
        "requires" => "needs something the customer does not own",
        "follows" => "follows something the customer has not taken",
        "excluded" => "incompatible with a product the customer owns",
        "component_owned" => "the customer owns a part of it",
        "in_owned_bundle" => "the customer owns a bundle that includes it",
        "rival_in_list" => "incompatible with a higher-ranked offer",
        "expired" => "its trigger window has closed",
        "paused" => "sales are paused for this customer",
        "off_limits" => "another campaign has just contacted the customer",
        "place_unknown" => "the request has no location",
        "out_of_reach" => "its place is too far away",
        "closed" => "its place is closed",
        "plan_volume" | "plan_price" | "plan_not_finite" => "no price plan can be made for the customer",
        "oversized" => "includes more than the customer uses",
        "undersized" => "includes less than the customer uses",
        "blocked" => "blocked by an override",
        "order_budget" => "the order's budget is used up",
        "not_purchasable" => "its acceptance would be refused",
        "offer_stopped" => "stopped in every channel",
        "held" => "stopped or paused under Operations",
        "not_eligible" => "not eligible",
        "not_applicable" => "not applicable now",
        "not_suitable" => "not suitable for this customer",
        "missing_tag" => "a value that a rule needs is missing",
        "no_text" => "its text is missing, or needs an attribute that is not known",
        "refused" => "permanently declined by the customer",
        "suppressed" => "suppressed after the customer's responses",
        "cap" => "frequency cap reached",
        "contacts_full" => "the customer's contact history is full",
        "quiet_hours" => "quiet hours",
        "best_hour" => "waits for the customer's best send time",
        "holdout" => "in the control group",
        "no_value" => "no value for the active KPI",
        "no_upgrade" => "no upgrade of the product that the customer owns",
        "unknown_plan" => "the customer's present plan is not in the playbook",
        "not_finite" => "its score is not a number",
        "family_max" => "outranked within its family",
        "cap_in_list" => "higher-ranked offers use the rest of a cap",
        "reserve_price" => "the last contact of a cap is reserved for a more valuable offer",
        "silence" => "sending nothing has a higher value",
        "better_later" => "a message now would cost more later than it brings",
        "negative_effect" => "the contact is expected to cost more than it adds",
        "silence_tried" => "withheld this time, to measure the effect of no contact",
        "outranked" => "outranked by other offers",
        "fallback" => "not evaluated: the decision timed out",
        "profiling" => "no consent to profiling, which the rules or the text need",
        "no_offer" => "no offer matches the request",
        "below_cutoff" => "the budget went to customers with a higher priority",
        "run_ended" => "the campaign run ended first",
        "entry_condition" => "the journey's entry condition does not hold",
        "entered_before" => "in the journey already, or may not enter it again",
        "exit_condition" => "an exit condition of the journey already holds",
        "budget" => "the campaign's budget is used up",
        "not_in_audience" => "not in the campaign's audience",
        "not_reached" => "in the audience, but not reached yet, or joined it later",
        "too_many_decisions" => "the customer has too many later decisions to search",
        "shown" => "chosen",
        other => return other.replace('_', " "),
    };
    label.to_owned()
}

/// The label of a reason that a trigger started no journey.
pub fn missed_entry(code: &str) -> String {
    let label = match code {
        "too_old" => "the event arrived too late",
        "no_key" => "the re-entry key has no value",
        "already_running" => "still in the journey",
        "entered_before" => "may not enter again",
        "in_group" => "another journey of its group took precedence",
        other => return reason(other),
    };
    label.to_owned()
}

/// The label of a reason that a message was withheld or abandoned.
pub fn not_sent(code: &str) -> String {
    use NotSentCode as Code;

    let label = match Code::from(code) {
        Code::Expired => "it waited too long",
        Code::Failed => "the gateway rejected it",
        Code::Undelivered => "the gateway could not deliver it",
        Code::Doubtful => "unconfirmed, may have been sent",
        Code::Held => "sending is on hold",
        Code::NoAdapter => "the channel is not connected",
        Code::OutboxFull => "too many messages are queued for the customer",
        Code::TriggerClosed => "its trigger window had closed",
        Code::OfferGone => "the offer was removed",
        Code::JourneyGone => "the journey was removed",
        Code::Merged => "a merged customer has the same message",
        Code::JourneyExited => "the customer left the journey first",
        Code::ReplyLoop => "replies kept repeating the step",
        Code::TooLate => "the date that it was to precede has passed",
        Code::TimedOut => "the step timed out before its first attempt",
        Code::IdRetired => "the number has a new owner",
        Code::Erased => "the customer was erased",
        Code::DecidedAgain => "replaced by a new decision",

        Code::Other("order_limit") => "the customer has reached the order's limit",
        Code::Other("order_budget") => "the order's budget is used up",
        Code::Other("already_owned") => "the customer already owns it",
        Code::Other("already_ordered") => "the customer has already ordered it",
        Code::Other("order_in_doubt") => "an earlier order has no result yet",

        Code::NoAddress
        | Code::Blocklisted
        | Code::NoLinksUrl
        | Code::NoText
        | Code::ContactsFull
        | Code::Cap
        | Code::Holdout
        | Code::NotEligible
        | Code::NotApplicable
        | Code::NotSuitable
        | Code::RunEnded
        | Code::Other(_) => return reason(code),
    };
    label.to_owned()
}

/// The label of a reason that a message is still queued.
pub fn waiting(reason: &str) -> String {
    let label = match reason {
        "gateway_down" => "the gateway is down",
        "retry" => "the last attempt failed",
        "caller" => "the system that requested it has not reported it as sent",
        "in_hand" => "the gateway has not answered yet",
        "queue_full" => "the gateway's queue is full",
        "quiet_hours" => "quiet hours",
        "best_hour" => "it waits for the customer's best send time",
        "in_order" => "an earlier message or billing instruction must be delivered first",
        "held" => "sending is on hold",
        "question_gap" => "another question was sent in the channel too recently",
        "run_rate" => "the campaign sends its deferred messages at its rate",
        other => return other.replace('_', " "),
    };
    label.to_owned()
}

/// The label of an event in a message's trace.
pub fn step(event: &str) -> String {
    let label = match event {
        "not_taken" => "not accepted by the gateway",
        "perhaps_taken" => "the gateway did not confirm whether it accepted it",
        "refused" => "refused by the gateway",
        "ignored" => "no answer in time",
        "stopped" => "the customer wrote STOP",
        "accepted_late" => "accepted after the response window closed",
        other => return other.replace('_', " "),
    };
    label.to_owned()
}

/// The label of a decision's arm.
pub fn arm(arm: &str) -> &str {
    match arm {
        "optimised" => "the best list",
        "test" => "an exploration list",
        "control" => "control group: service only",
        other => other,
    }
}

/// The label of a decision's basis.
pub fn basis(basis: &str) -> &str {
    match basis {
        "full" => "everything known",
        "context_only" => "context only, no consent to profiling",
        "fallback" => "the last presented offers, because the decision timed out",
        other => other,
    }
}
