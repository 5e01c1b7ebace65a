//! One day's counts of each offer, by channel and origin.
//!
//! They have their own row beside the day's [`Activity`], so that pages about all customers do not read them.

use crate::counting::progress::{IGNORE_EXPIRY, corrupt_row, decode};
use crate::results::counts::{Activity, ActivityCounts, BREAKDOWN_KEYS_MAX, CountedBody};
use crate::results::rows::{Additive, activity_partition, read_activity};
use playbook::base::day::Day;
use playbook::base::msgpack::{Reader, Token};
use playbook::base::origin::Programme;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use storage::{Row, RowRange, Store, StoreError};

/// Since `ClusterVersion::V6`.
pub(crate) const OFFERS_KEY: &str = "offers";
/// Holds the counts without an offer, and those of dropped offers. So the sums of a source stay exact.
const NO_OFFER: &str = "";
/// Further sources of one offer are counted as [`Source::OTHER`].
const SOURCES_MAX: usize = 64;
const SOURCES_WITHOUT_OFFER_MAX: usize = 1_000;
/// Of all offers together.
const ENTRIES_MAX: usize = 3 * BREAKDOWN_KEYS_MAX;
/// In the choice of the largest offers, a sale counts as much as this many impressions.
const SALE_WEIGHT: u64 = 20;

/// Where decisions and messages come from. A field is empty where it is unknown.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Source<'a> {
    pub channel: &'a str,
    /// The key of the [origin](playbook::base::origin::Origin).
    pub origin: &'a str,
    /// The campaign run, also if it acts through a journey.
    pub run: &'a str,
}

impl<'a> Source<'a> {
    pub const OTHER: Source<'static> = Source { channel: "", origin: "", run: "" };

    pub fn parse(key: &'a str) -> Self {
        let mut parts = key.splitn(3, '\t');
        let mut next = || parts.next().unwrap_or_default();
        Source { channel: next(), origin: next(), run: next() }
    }

    pub fn key(self) -> String {
        [self.channel, self.origin, self.run].join("\t")
    }

    pub fn journey(self) -> Option<&'a str> {
        Programme::from_origin_key(self.origin)?.journey()
    }

    /// Whether a channel asked for the decision.
    pub fn is_request(self) -> bool {
        matches!(self.origin, "inbound" | "request" | "trigger")
    }

    /// Whether it goes on by itself, unlike a run, a resend or an import of contacts. Only such counts are a baseline.
    pub fn is_regular(self) -> bool {
        self.run.is_empty() && (self.is_request() || self.journey().is_some())
    }
}

/// By the [key](Source::key) of the source.
pub type BySource = BTreeMap<String, ActivityCounts>;

/// Since `ClusterVersion::V6`.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct OfferDay {
    offers: BTreeMap<String, BySource>,
    has_dropped_offers: bool,
}

impl OfferDay {
    pub fn add(&mut self, body: &CountedBody, counts: &ActivityCounts) {
        self.add_counts(body.credited_offer().map_or(NO_OFFER, |id| id), body.source(), counts);
    }

    pub fn add_counts(&mut self, offer: &str, source: Source<'_>, counts: &ActivityCounts) {
        let sources = self.offers.entry(offer.to_owned()).or_default();
        let max = if offer == NO_OFFER { SOURCES_WITHOUT_OFFER_MAX } else { SOURCES_MAX };
        let key = source.key();

        // Callers can invent runs and channels without end, and must not crowd out what the baselines need.
        let max = if source.is_regular() { 2 * max } else { max };
        let has_room = sources.len() < max || sources.contains_key(&key);
        sources.entry(if has_room { key } else { Source::OTHER.key() }).or_default().merge(counts);
    }

    /// Whether no offer was dropped.
    pub fn is_whole(&self) -> bool {
        !self.has_dropped_offers
    }

    /// Whether the offer's counts were kept, or it had none.
    pub fn knows(&self, offer: &str) -> bool {
        self.is_whole() || self.offers.contains_key(offer)
    }

    pub fn of_offer(&self, offer: &str) -> impl Iterator<Item = (Source<'_>, &ActivityCounts)> {
        self.offers.get(offer).into_iter().flatten().map(|(key, counts)| (Source::parse(key), counts))
    }

    /// Each offer with each of its sources. The offer is empty for the rest of a source's counts.
    pub fn all(&self) -> impl Iterator<Item = (&str, Source<'_>, &ActivityCounts)> {
        self.offers.iter().flat_map(|(offer, sources)| {
            sources.iter().map(move |(key, counts)| (offer.as_str(), Source::parse(key), counts))
        })
    }

    /// Skips the counts of all other offers.
    fn decode_offer(bytes: &[u8], wanted: &str) -> Option<OfferDay> {
        let mut reader = Reader::new(bytes);
        let (Ok(Token::Map(2)), Ok("offers"), Ok(Token::Map(count))) =
            (reader.token(), reader.read(), reader.token())
        else {
            return None;
        };

        let mut offers = BTreeMap::new();
        for _ in 0..count {
            if reader.read::<&str>().ok()? == wanted {
                offers.insert(wanted.to_owned(), reader.read().ok()?);
            } else {
                reader.read::<IgnoredAny>().ok()?;
            }
        }
        let (Ok("has_dropped_offers"), Ok(has_dropped_offers)) = (reader.read(), reader.read()) else {
            return None;
        };
        Some(OfferDay { offers, has_dropped_offers })
    }

    pub fn entry_count(&self) -> usize {
        self.offers.values().map(BTreeMap::len).sum()
    }
}

impl Additive for OfferDay {
    fn add_all(&mut self, other: &Self) {
        other.all().for_each(|(offer, source, counts)| self.add_counts(offer, source, counts));
        self.has_dropped_offers |= other.has_dropped_offers;

        let offers = self.offers.iter().filter(|(offer, _)| *offer != NO_OFFER);
        let sizes = offers.map(|(offer, sources)| (offer, sum(sources.values()), sources.len()));
        for offer in smallest_offers(sizes, ENTRIES_MAX) {
            for (key, counts) in self.offers.remove(&offer).unwrap_or_default() {
                self.add_counts(NO_OFFER, Source::parse(&key), &counts);
            }
            self.has_dropped_offers = true;
        }
    }
}

pub fn sum<'a>(parts: impl IntoIterator<Item = &'a ActivityCounts>) -> ActivityCounts {
    let mut total = ActivityCounts::default();
    parts.into_iter().for_each(|counts| total.merge(counts));
    total
}

/// The offers to drop if they have more than `entries_max` entries, given each one's counts and entries.
///
/// A fifth of the room is freed. Otherwise an offer that starts at noon would be dropped each time before it could grow.
pub(super) fn smallest_offers<'a>(
    offers: impl Iterator<Item = (&'a String, ActivityCounts, usize)>,
    entries_max: usize,
) -> Vec<String> {
    let weigh = |(id, counts, entries): (_, ActivityCounts, _)| {
        (Reverse(counts.offered + counts.sent + SALE_WEIGHT * counts.accepted), id, entries)
    };
    let mut offers = Vec::from_iter(offers.map(weigh));
    if offers.iter().map(|(.., entries)| entries).sum::<usize>() <= entries_max {
        return Vec::new();
    }

    offers.sort_unstable();
    let mut used = 0;
    let smallest = offers.into_iter().skip_while(|(.., entries)| {
        used += entries;
        used <= entries_max * 4 / 5
    });
    smallest.map(|(_, id, _)| String::clone(id)).collect()
}

/// Both rows of a day. The offers are `None` unless they cover all of it, which they don't before the upgrade was finalised.
pub async fn read_day(
    store: &dyn Store,
    day: Day,
) -> Result<Option<(Activity, Option<OfferDay>)>, StoreError> {
    let day = day.to_string();
    let Some(mut activity) = read_activity(store, &day).await? else { return Ok(None) };

    // A round writes this row first, so it is at least as new.
    let offers = read_offers(store, &day).await?;
    activity.has_dropped_offers |= !offers.is_whole() && !activity.has_offers();
    let total = sum(offers.all().map(|(.., counts)| counts));
    let is_whole = total.decisions >= activity.all.decisions && total.sent >= activity.all.sent;
    Ok(Some((activity, is_whole.then_some(offers))))
}

/// Like [`read_day`], but the offers may be only this one.
pub async fn read_day_of_offer(
    store: &dyn Store,
    day: Day,
    offer: &str,
) -> Result<Option<(Activity, Option<OfferDay>)>, StoreError> {
    let Some(mut activity) = read_activity(store, &day.to_string()).await? else { return Ok(None) };
    if activity.has_offers() {
        // An earlier release began this day, so only the sum of all offers tells whether their row covers it.
        return read_day(store, day).await;
    }

    let row = read_offers_row(store, &day.to_string()).await?;
    let decode = |row: &Row| {
        OfferDay::decode_offer(&row.value, offer).ok_or_else(|| corrupt_row(row, &"it is no day of offers"))
    };
    let offers = row.as_ref().map(decode).transpose()?.unwrap_or_default();
    activity.has_dropped_offers |= !offers.is_whole();
    Ok(Some((activity, Some(offers))))
}

/// A day's activity, with its breakdown by offer.
pub async fn read_with_offers(store: &dyn Store, day: &str) -> Result<Option<Activity>, StoreError> {
    let Some(mut activity) = read_activity(store, day).await? else { return Ok(None) };
    if !activity.has_offers() {
        activity.add_offers(&read_offers(store, day).await?);
    }
    Ok(Some(activity))
}

async fn read_offers(store: &dyn Store, day: &str) -> Result<OfferDay, StoreError> {
    Ok(read_offers_row(store, day).await?.as_ref().map(decode).transpose()?.unwrap_or_default())
}

async fn read_offers_row(store: &dyn Store, day: &str) -> Result<Option<Row>, StoreError> {
    Ok(store.rows(RowRange::single(&activity_partition(day), OFFERS_KEY), IGNORE_EXPIRY).await?.pop())
}

#[cfg(test)]
mod tests {
    use super::*;

    const APP: Source<'static> = Source { channel: "app", origin: "inbound", run: "" };

    fn impressions(offered: u64) -> ActivityCounts {
        ActivityCounts { offered, ..ActivityCounts::default() }
    }

    #[test]
    fn a_large_offer_that_comes_last_is_kept_and_a_dropped_one_is_unknown() {
        let (mut offers, mut activity) = (OfferDay::default(), Activity::default());
        for batch in 0..20 {
            let (mut more_offers, mut more_activity) = (OfferDay::default(), Activity::default());
            for number in 1_000 * batch..1_000 * (batch + 1) {
                let counts = impressions(if number == 19_999 { 50 } else { 1 });
                more_offers.add_counts(&format!("o{number:05}"), APP, &counts);
                more_activity.breakdown.insert(format!("offer:o{number:05}"), counts);
            }
            offers.add_all(&more_offers);
            activity.merge(&more_activity);
            activity.keep_largest_offers();
        }

        assert!(offers.entry_count() <= ENTRIES_MAX + 1 && activity.breakdown.len() <= BREAKDOWN_KEYS_MAX);
        assert_eq!(Vec::from_iter(offers.of_offer("o19999")), [(APP, &impressions(50))]);
        assert_eq!(sum(offers.all().map(|(.., counts)| counts)), impressions(20_049));
        assert!(!offers.knows("o15999"));
        let one = OfferDay::decode_offer(&playbook::base::msgpack::to_vec_named(&offers), "o19999").unwrap();
        assert_eq!(
            (Vec::from_iter(one.all()), one.is_whole()),
            (vec![("o19999", APP, &impressions(50))], false)
        );
        assert_eq!(["o19999", "o15999"].map(|id| activity.offer(id)), [Some(impressions(50)), None]);
        assert_eq!(Activity::default().offer("o15999"), Some(impressions(0)));
    }

    #[test]
    fn invented_runs_do_not_crowd_out_a_channel() {
        let mut day = OfferDay::default();
        for number in 0..1_000 {
            day.add_counts("pass", Source { run: &number.to_string(), ..APP }, &impressions(1));
        }
        day.add_counts("pass", APP, &impressions(7));

        assert_eq!(day.entry_count(), SOURCES_MAX + 2);
        assert!(day.of_offer("pass").any(|source| source == (APP, &impressions(7))));
    }
}
