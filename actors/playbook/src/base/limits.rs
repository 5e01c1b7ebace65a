//! Bounds of what is accepted and remembered, each with its reason.

use crate::base::timestamp::DAY_MS;

/// Event ids a customer remembers at most, to tell a repeated event: 4,096, twice what one lot of a stream holds, so
/// that a request repeated as a whole still meets its own ids.
pub const EVENT_IDS_MAX: usize = 4096;
/// Events of one customer that share a turn at most: the customer is not kept from others for longer than some milliseconds.
pub const EVENTS_PER_TURN_MAX: usize = 256;

/// Ids of responses, and of requests for decisions, remembered at most: 128 each.
pub const CALL_IDS_MAX: usize = 128;

/// How long an id is remembered at least, unless so many newer ones came: 48 hours.
pub const EVENT_ID_KEPT_MS: i64 = 2 * DAY_MS;

/// Events and tags from further in the future than this are refused (clocks differ): 10 minutes.
pub const FUTURE_MAX_MS: i64 = 10 * 60_000;

/// An event may come this late after it happened and still leave the state that it would have left in time: 35 days, for
/// roaming files come up to 30 days late. A later one still counts, but removals it should have known of may be forgotten.
pub const LATE_MAX_MS: i64 = 35 * DAY_MS;

/// Events older than this are refused (a unit was mistaken, or a field was empty): 3 years.
pub const PAST_MAX_MS: i64 = 1096 * DAY_MS;

/// A decision stands this long, unless something that matters changes: 24 hours.
pub const DECISION_STANDS_MS: i64 = DAY_MS;

/// What was shown when the customer came to us can be answered this long, unless the playbook says otherwise: 24 hours, as
/// long as it stands.
pub const INBOUND_RESPONSE_WINDOW_MS: i64 = DECISION_STANDS_MS;

/// What we sent can be answered this long, unless the playbook says otherwise: 14 days.
pub const OUTBOUND_RESPONSE_WINDOW_MS: i64 = 14 * DAY_MS;

/// No offer can be answered longer than this: 90 days, for its contact is remembered hardly longer.
pub const ANSWER_WITHIN_MS_MAX: i64 = 90 * DAY_MS;

/// Messages whose answer or silence a customer waits for at most: 64, twice what its outbox holds. Of more the oldest go
/// first, and their silence counts for nothing.
pub const AWAITED_ANSWERS_MAX: usize = 64;

/// What is shown because no decision could be taken in time stands this long: 1 minute, after which it is worth asking again.
pub const FALLBACK_STANDS_MS: i64 = 60_000;

/// A reserved contact must not be sent later than this after its reservation: 24 hours.
pub const CONTACT_LIVES_MS: i64 = DAY_MS;

/// Clocks that step may have run ahead by this much before they are set right: 7 days. What a window needs is kept as
/// much longer.
pub const CLOCK_STEP_MS_MAX: i64 = 7 * DAY_MS;

/// Contacts stay with their customer at least this long, whatever the caps: 101 days, more than any quarter and a
/// clock's step.
pub const CONTACT_KEPT_MS_MIN: i64 = 94 * DAY_MS + CLOCK_STEP_MS_MAX;

/// What was shown when a customer came to us is remembered this long for its response: 30 days.
pub const EXPOSURE_KEPT_MS: i64 = 30 * DAY_MS;

/// Showings remembered for one customer at most, about 40 bytes each; the oldest go first.
pub const EXPOSURES_MAX: usize = 16;

/// Responses counted for suppression are kept this long at most: 1 year.
pub const RESPONSE_KEPT_MS: i64 = 366 * DAY_MS;

/// Responses of one kind (rejected, ignored, clicked, accepted) kept for one customer at most; the oldest go first: 256.
/// Rules of suppression count no further.
pub const RESPONSES_MAX: usize = 256;

/// Encoded customers larger than this are refused rather than saved: 1 MiB.
pub const SNAPSHOT_BYTES_MAX: usize = 1 << 20;

/// Kept free beyond [`SNAPSHOT_BYTES_MAX`] for consents: 64 KiB.
pub const CONSENT_RESERVE_BYTES: usize = 64 << 10;

/// Contacts that are needed and kept for one customer at most: 4,096, forty a day for as long as any stays. Packed they take 180 KB,
/// which leaves the rest of [`SNAPSHOT_BYTES_MAX`] to everything else.
pub const CONTACTS_MAX: usize = 4096;

/// Contacts of other tools have happened, so they are kept beyond [`CONTACTS_MAX`], up to so many times as many: 2.
pub const REPORTED_CONTACTS_FACTOR: usize = 2;

/// A response to a contact is heard for so long at least, however many contacts there are: 35 days, as long as the log row of its
/// decision is kept at least.
pub const CONTACT_ANSWERED_MS: i64 = 35 * DAY_MS;

/// Messages that wait in one customer's outbox at most, deferred ones included: 32, far above what any caps let through.
pub const OUTBOX_MAX: usize = 32;

/// Messages that were never sent and are remembered with their customer at most; the oldest go first: 16.
pub const UNSENT_MAX: usize = 16;

/// They are remembered this long: 30 days.
pub const UNSENT_KEPT_MS: i64 = 30 * DAY_MS;

/// Steps of messages (attempts, receipts, answers) that a customer remembers, some 20 bytes each: 64. A contact's row holds its own.
pub const TRACE_STEPS_MAX: usize = 64;

/// They are remembered this long: 30 days.
pub const TRACE_KEPT_MS: i64 = 30 * DAY_MS;

/// Of what a journey's message said this much is remembered, some three text messages long: 480 bytes.
pub const PRESENTED_BYTES_MAX: usize = 480;

/// Of what a gateway said why it did not take a message this much is kept: 200 bytes.
pub const SEND_ERROR_BYTES_MAX: usize = 200;

/// The most items a decision holds: the top recommendation and 12 more.
pub const ITEMS_MAX: usize = 13;
