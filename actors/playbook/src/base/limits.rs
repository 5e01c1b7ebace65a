//! Size and retention limits, with their reasons.

use crate::base::timestamp::DAY_MS;

/// Event ids kept per customer for deduplication. Twice a stream's batch size, so that a fully retried request is still
/// recognised.
pub const EVENT_IDS_MAX: usize = 4096;
/// Maximum events per turn, so that a batch blocks the customer for only a few milliseconds.
pub const EVENTS_PER_TURN_MAX: usize = 256;

/// Response ids and decision request ids kept per customer for deduplication, this many of each.
pub const CALL_IDS_MAX: usize = 128;

/// The minimum retention of an event id, unless the count limit evicts it first.
pub const EVENT_ID_RETENTION_MS: i64 = 2 * DAY_MS;

/// The clock skew allowed: events and tags dated further in the future are rejected.
pub const FUTURE_MAX_MS: i64 = 10 * 60_000;

/// Maximum lateness at which an event still gives the same state as if on time. Roaming files arrive up to 30 days late. Later
/// events are applied, but tombstones may have expired.
pub const LATE_MAX_MS: i64 = 35 * DAY_MS;

/// Events older than 3 years are rejected, since that suggests a wrong time unit or an empty field.
pub const PAST_MAX_MS: i64 = 1096 * DAY_MS;

/// How long a decision stays current unless a relevant input changes.
pub const DECISION_TTL_MS: i64 = DAY_MS;

/// Default response window for inbound offers: the decision's lifetime.
pub const INBOUND_RESPONSE_WINDOW_MS: i64 = DECISION_TTL_MS;

/// Default response window for outbound messages.
pub const OUTBOUND_RESPONSE_WINDOW_MS: i64 = 14 * DAY_MS;

/// The longest response window. Contacts are retained only slightly longer.
pub const RESPONSE_WINDOW_MS_MAX: i64 = 90 * DAY_MS;

/// Open response windows per customer: twice the outbox capacity. The oldest are evicted and do not count as ignored.
pub const OPEN_RESPONSE_WINDOWS_MAX: usize = 64;

/// How long a fallback is valid before the caller should retry.
pub const FALLBACK_TTL_MS: i64 = 60_000;

/// How long after its reservation a contact may still be sent.
pub const CONTACT_TTL_MS: i64 = DAY_MS;

/// The largest forward clock jump tolerated. Windowed data is retained this much longer.
pub const CLOCK_STEP_MS_MAX: i64 = 7 * DAY_MS;

/// The minimum retention of contacts, regardless of caps: 101 days, which exceeds any quarter plus a clock jump.
pub const CONTACT_RETENTION_MS_MIN: i64 = 94 * DAY_MS + CLOCK_STEP_MS_MAX;

/// How long an inbound impression is kept to match its response.
pub const EXPOSURE_RETENTION_MS: i64 = 30 * DAY_MS;

/// Impressions kept per customer, about 40 bytes each. The oldest are evicted.
pub const EXPOSURES_MAX: usize = 16;

/// The maximum retention of the responses counted for suppression.
pub const RESPONSE_RETENTION_MS: i64 = 366 * DAY_MS;

/// Responses kept per customer and kind (rejected, ignored, clicked, accepted). The oldest are evicted, so suppression rules cannot count
/// higher.
pub const RESPONSES_MAX: usize = 256;

/// Encoded customers larger than this are refused rather than saved: 1 MiB.
pub const SNAPSHOT_BYTES_MAX: usize = 1 << 20;

/// Extra space beyond [`SNAPSHOT_BYTES_MAX`] that only consents may use: 64 KiB.
pub const CONSENT_RESERVE_BYTES: usize = 64 << 10;

/// Contacts retained per customer: forty a day over the retention period. Packed, they take 180 KB of [`SNAPSHOT_BYTES_MAX`].
pub const CONTACTS_MAX: usize = 4096;

/// Contacts reported by other tools have already happened, so they are kept up to this multiple of [`CONTACTS_MAX`].
pub const REPORTED_CONTACTS_FACTOR: usize = 2;

/// Responses to a contact are accepted for at least this long, however many contacts there are. Equals the decision log's minimum
/// retention.
pub const CONTACT_RESPONSE_PERIOD_MS: i64 = 35 * DAY_MS;

/// The capacity of a customer's outbox, including deferred messages. Far above what any caps allow.
pub const OUTBOX_MAX: usize = 32;

/// Unsent messages recorded per customer. The oldest are evicted.
pub const UNSENT_MAX: usize = 16;

pub const UNSENT_RETENTION_MS: i64 = 30 * DAY_MS;

/// Trace steps (attempts, receipts, responses) kept per customer, about 20 bytes each. Each contact's row also stores its own.
pub const TRACE_STEPS_MAX: usize = 64;

pub const TRACE_RETENTION_MS: i64 = 30 * DAY_MS;

/// Bytes kept of a journey message's text: about three SMS parts.
pub const PRESENTED_BYTES_MAX: usize = 480;

/// Bytes kept of a gateway's error message.
pub const SEND_ERROR_BYTES_MAX: usize = 200;

/// The most items a decision holds: the top recommendation and 12 more.
pub const ITEMS_MAX: usize = 13;
