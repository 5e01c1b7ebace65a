//! Size and retention limits, with their reasons.

use crate::base::timestamp::DAY_MS;

/// Event ids kept per customer for deduplication. Twice a stream's batch size, so that a fully retried request is still
/// recognised.
pub const EVENT_IDS_MAX: usize = 4096;
/// Maximum events per turn, so that a batch blocks the customer for only a few milliseconds.
pub const EVENTS_PER_TURN_MAX: usize = 256;

/// Ids of responses, and of requests for decisions, remembered at most: 128 each.
pub const CALL_IDS_MAX: usize = 128;

/// How long an id is remembered at least, unless so many newer ones came: 48 hours.
pub const EVENT_ID_KEPT_MS: i64 = 2 * DAY_MS;

/// Events and tags from further in the future than this are refused (clocks differ): 10 minutes.
pub const FUTURE_MAX_MS: i64 = 10 * 60_000;

/// Maximum lateness at which an event still gives the same state as if on time. Roaming files arrive up to 30 days late. Later
/// events are applied, but tombstones may have expired.
pub const LATE_MAX_MS: i64 = 35 * DAY_MS;

/// Events older than this are refused (a unit was mistaken, or a field was empty): 3 years.
pub const PAST_MAX_MS: i64 = 1096 * DAY_MS;

/// How long a decision stays current unless a relevant input changes.
pub const DECISION_STANDS_MS: i64 = DAY_MS;

/// Default response window for inbound offers: the decision's lifetime.
pub const INBOUND_RESPONSE_WINDOW_MS: i64 = DECISION_STANDS_MS;

/// Default response window for outbound messages.
pub const OUTBOUND_RESPONSE_WINDOW_MS: i64 = 14 * DAY_MS;

/// The longest response window. Contacts are retained only slightly longer.
pub const ANSWER_WITHIN_MS_MAX: i64 = 90 * DAY_MS;

/// Open response windows per customer: twice the outbox capacity. The oldest are evicted and do not count as ignored.
pub const AWAITED_ANSWERS_MAX: usize = 64;

/// How long a fallback is valid before the caller should retry.
pub const FALLBACK_STANDS_MS: i64 = 60_000;

/// A reserved contact must not be sent later than this after its reservation: 24 hours.
pub const CONTACT_LIVES_MS: i64 = DAY_MS;

/// The largest forward clock jump tolerated. Windowed data is retained this much longer.
pub const CLOCK_STEP_MS_MAX: i64 = 7 * DAY_MS;

/// Contacts stay with their customer at least this long, whatever the caps: 101 days, more than any quarter and a
/// clock's step.
pub const CONTACT_KEPT_MS_MIN: i64 = 94 * DAY_MS + CLOCK_STEP_MS_MAX;

/// How long an inbound impression is kept to match its response.
pub const EXPOSURE_KEPT_MS: i64 = 30 * DAY_MS;

/// Impressions kept per customer, about 40 bytes each. The oldest are evicted.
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

/// Responses to a contact are accepted for at least this long, however many contacts there are. Equals the decision log's minimum
/// retention.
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

/// Bytes kept of a journey message's text: about three SMS parts.
pub const PRESENTED_BYTES_MAX: usize = 480;

/// Bytes kept of a gateway's error message.
pub const SEND_ERROR_BYTES_MAX: usize = 200;

/// The most items a decision holds: the top recommendation and 12 more.
pub const ITEMS_MAX: usize = 13;
