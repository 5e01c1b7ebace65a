//! Counts over hidden tags: rounded at random and audited.
//!
//! Plain rounding is not enough: two rules that differ by one person can be padded to lie on both sides of a step. Here one person changes
//! the probability of rounding up by a tenth, so learning one bit about a person takes dozens of requests, all of them audited.

use super::TagMask;
use crate::admission::audit_subject;
use crate::error::Problem;
use actix_web::HttpRequest;
use node_api::scan::ScanPage;
use playbook::offer::Offer;
use playbook::{Rule, Tag, TagNumber};
use std::collections::BTreeSet;
use std::hash::{BuildHasher, Hash, RandomState};
use std::sync::LazyLock;

/// Rounded counts are multiples of this.
const STEP: u64 = 10;
/// Counts below this, after the offset is added, are reported as 0.
const SHOWN_MIN: u64 = 15;
/// The fixed page size when counts are rounded. Pages are rounded separately, so small ones would all report 0.
pub(crate) const ROUNDED_PAGE_ROWS: usize = 10_000;

/// The secret of this process from which offsets are derived.
static SECRET: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// How the counts of one response are rounded. The default leaves them exact.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rounding {
    /// Below [`STEP`]. Added before rounding down, so that sums over many pages have no bias.
    offset: Option<u64>,
    /// The number of rounds after the first, each of which may count the same person again.
    repeats: u64,
}

impl Rounding {
    /// Equal queries get the same offset, so repeating one reveals nothing more.
    pub(super) fn for_query(query: impl Hash) -> Rounding {
        Rounding { offset: Some(SECRET.hash_one(query) % STEP), repeats: 0 }
    }

    /// Adapts the rounding to totals over a run's rounds. The step grows with the number of rounds, or repetition would reveal one person.
    pub(super) fn over_rounds(self, rounds: u32) -> Rounding {
        Rounding { repeats: u64::from(rounds.saturating_sub(1)), ..self }
    }

    /// Whether counts are rounded.
    pub fn is_rounded(self) -> bool {
        self.offset.is_some()
    }

    /// A count as the caller may see it.
    pub fn apply(self, count: u64) -> u64 {
        let rounds = self.repeats + 1;
        match self.offset.map(|offset| count / rounds + offset) {
            None => count,
            Some(..SHOWN_MIN) => 0,
            Some(shifted) => (shifted - shifted % STEP) * rounds,
        }
    }

    /// Scales a sum over `count` items to the rounded count.
    pub fn scale(self, sum: f64, count: u64) -> f64 {
        match self.apply(count) {
            _ if !self.is_rounded() => sum,
            0 => 0.0,
            rounded => sum / count as f64 * rounded as f64,
        }
    }

    /// The page to scan instead of the requested one.
    pub fn page(self, requested: ScanPage) -> ScanPage {
        if self.is_rounded() { ScanPage { rows_max: ROUNDED_PAGE_ROWS, ..requested } } else { requested }
    }
}

impl TagMask {
    /// The rounding for a rule's count on the page after `cursor`. Audits the request if the rule reads a hidden tag.
    ///
    /// # Errors
    /// 403 `forbidden` if it reads an identifying tag too.
    pub fn rounding_for_rule(
        &self,
        request: &HttpRequest,
        rule: Option<&Rule>,
        cursor: Option<&str>,
    ) -> Result<Rounding, Problem> {
        let tags_read: Vec<&Tag> = self.tags_by_number(rule.into_iter().flat_map(Rule::reads_tags)).collect();
        let rounding =
            self.audit_and_round(request, tags_read.iter().copied(), (rule.map(Rule::text), cursor));
        self.check_combination(&tags_read).map(|()| rounding)
    }

    /// The rounding for the number of a segment's customers who pass rules that read `tags`. It is rounded if a tag is hidden and the
    /// request can single out a person, by its segment or by a `control_group`, whose members follow from its name and size.
    pub fn rounding_for_offers(
        &self,
        request: &HttpRequest,
        segment: Option<&Rule>,
        tags: Vec<TagNumber>,
        control_group: Option<(&str, u16)>,
        cursor: Option<&str>,
    ) -> Rounding {
        let tags_read: Vec<&Tag> =
            self.tags_by_number(segment.into_iter().flat_map(Rule::reads_tags)).collect();
        if control_group.is_none() && !tags_read.iter().copied().any(super::is_identifying) {
            return Rounding::default();
        }
        let tags_read = tags_read.into_iter().chain(self.tags_by_number(tags.into_iter()));
        self.audit_and_round(request, tags_read, (segment.map(Rule::text), control_group, cursor))
    }

    /// The rounding for one offer's counts in a preflight of a draft.
    pub fn rounding_for_offer(&self, offer: &Offer, draft: &str) -> Rounding {
        self.rounding_for_offer_tags(&offer.id, reads_tags(offer), draft)
    }

    /// Like [`TagMask::rounding_for_offer`], given the offer's id and its [`reads_tags`].
    pub fn rounding_for_offer_tags(
        &self,
        offer: &str,
        tags: impl Iterator<Item = TagNumber>,
        draft: &str,
    ) -> Rounding {
        if self.tags_by_number(tags).any(|tag| self.hides(tag)) {
            Rounding::for_query((draft, offer))
        } else {
            Rounding::default()
        }
    }

    /// Rounds and audits if one of the tags is hidden. Only their names are logged, since the rule may identify a person.
    pub(super) fn audit_and_round<'a>(
        &self,
        request: &HttpRequest,
        tags_read: impl Iterator<Item = &'a Tag>,
        query: impl Hash,
    ) -> Rounding {
        let hidden: BTreeSet<&str> = tags_read.filter(|tag| self.hides(tag)).map(|tag| &*tag.id).collect();
        if hidden.is_empty() {
            return Rounding::default();
        }
        audit_subject(request, format!("private tags: {}", Vec::from_iter(hidden).join(", ")));
        Rounding::for_query(query)
    }
}

/// The tags that decide whether a customer gets an offer.
pub fn reads_tags(offer: &Offer) -> impl Iterator<Item = TagNumber> {
    let rules = offer.rules();
    rules.flat_map(Rule::reads_tags).chain(offer.value_tags())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_counts_are_hidden_and_others_have_no_bias() {
        let sum = |count| {
            (0..STEP).map(|offset| Rounding { offset: Some(offset), repeats: 0 }.apply(count)).sum::<u64>()
        };
        assert!((0..=5).all(|count| sum(count) == 0));
        assert!((15..200).all(|count| sum(count) == count * STEP));
        assert!(
            (0..200).all(|count| sum(count + 1) - sum(count) <= STEP * 2),
            "one person shifts the expected count only slightly"
        );
        assert_eq!([40, 1_200].map(|count| Rounding::for_query(0).over_rounds(40).apply(count)), [0, 1_200]);
    }
}
