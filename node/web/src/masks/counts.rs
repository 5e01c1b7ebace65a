//! Counts over hidden tags: rounded at random and audited.
//!
//! Plain rounding would not do: two rules that differ by one person can be padded to lie on both sides of a step. Here one person moves
//! the chance of the next step by a tenth, so one yes or no about a person takes dozens of requests, each of them in the audit.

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
/// The least rounded count but 0.
const SHOWN_MIN: u64 = 15;
/// Customers in a page whose counts are rounded, whatever the caller asks for. Pages are rounded one by one, and small ones would be 0.
const PAGE_ROWS: usize = 10_000;

/// The secret of this process from which offsets are derived.
static SECRET: LazyLock<RandomState> = LazyLock::new(RandomState::new);

/// How the counts of one response are rounded. The default leaves them exact.
#[derive(Clone, Copy, Debug, Default)]
pub struct Rounding {
    /// Below [`STEP`]. Added before rounding down, so that sums over many pages have no bias.
    offset: Option<u64>,
    /// How often one person may be counted again.
    repeats: u64,
}

impl Rounding {
    /// The same `question` has the same offset, so repeating it reveals nothing more.
    pub(super) fn of(question: impl Hash) -> Rounding {
        Rounding { offset: Some(SECRET.hash_one(question) % STEP), repeats: 0 }
    }

    /// For sums over the rounds of a run. The steps grow with them, or repetition would make one person visible.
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

    /// A sum over `count` items, as if there were as many as the caller may see.
    pub fn scale(self, sum: f64, count: u64) -> f64 {
        match self.apply(count) {
            _ if !self.is_rounded() => sum,
            0 => 0.0,
            shown => sum / count as f64 * shown as f64,
        }
    }

    /// The page to scan for the one that was asked for.
    pub fn page(self, asked: ScanPage) -> ScanPage {
        if self.is_rounded() { ScanPage { rows_max: PAGE_ROWS, ..asked } } else { asked }
    }
}

impl TagMask {
    /// How to report the count of a rule on the page behind `cursor`. Has the request audited if the rule reads a hidden tag.
    ///
    /// # Errors
    /// 403 `forbidden` if it reads an identifying tag too.
    pub fn count(
        &self,
        request: &HttpRequest,
        rule: Option<&Rule>,
        cursor: Option<&str>,
    ) -> Result<Rounding, Problem> {
        let read: Vec<&Tag> = self.declared(rule.into_iter().flat_map(Rule::reads_tags)).collect();
        let rounding = self.audited(request, read.iter().copied(), (rule.map(Rule::text), cursor));
        self.check_together(&read).map(|()| rounding)
    }

    /// How to report how many of a segment pass rules that read these `tags`: rounded if one is hidden and the request can single
    /// out a person, by its segment or by a `control_group`, whose members follow from its name and size.
    pub fn count_offers(
        &self,
        request: &HttpRequest,
        segment: Option<&Rule>,
        tags: Vec<TagNumber>,
        control_group: Option<(&str, u16)>,
        cursor: Option<&str>,
    ) -> Rounding {
        let read: Vec<&Tag> = self.declared(segment.into_iter().flat_map(Rule::reads_tags)).collect();
        if control_group.is_none() && !read.iter().copied().any(super::is_identifying) {
            return Rounding::default();
        }
        let read = read.into_iter().chain(self.declared(tags.into_iter()));
        self.audited(request, read, (segment.map(Rule::text), control_group, cursor))
    }

    /// How to report the counts of one offer in a preflight of a draft.
    pub fn count_offer(&self, offer: &Offer, draft: &str) -> Rounding {
        self.count_offer_reading(&offer.id, reads_tags(offer), draft)
    }

    /// Like [`TagMask::count_offer`], given the offer's id and its [`reads_tags`].
    pub fn count_offer_reading(
        &self,
        offer: &str,
        tags: impl Iterator<Item = TagNumber>,
        draft: &str,
    ) -> Rounding {
        match self.declared(tags).any(|tag| self.hides(tag)) {
            true => Rounding::of((draft, offer)),
            false => Rounding::default(),
        }
    }

    /// Rounds and audits if one of the tags is hidden. The audit gets their names, since the rule may name a person.
    pub(super) fn audited<'a>(
        &self,
        request: &HttpRequest,
        read: impl Iterator<Item = &'a Tag>,
        question: impl Hash,
    ) -> Rounding {
        let hidden: BTreeSet<&str> = read.filter(|tag| self.hides(tag)).map(|tag| &*tag.id).collect();
        if hidden.is_empty() {
            return Rounding::default();
        }
        audit_subject(request, format!("private tags: {}", Vec::from_iter(hidden).join(", ")));
        Rounding::of(question)
    }
}

/// The tags that decide whether a customer gets an offer.
pub fn reads_tags(offer: &Offer) -> impl Iterator<Item = TagNumber> {
    let rules = [&offer.eligible, &offer.applicable, &offer.suitable].into_iter().flatten();
    rules.flat_map(Rule::reads_tags).chain(offer.value.iter().flat_map(|value| value.reads_tags()))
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
        assert!((0..200).all(|count| sum(count + 1) - sum(count) <= STEP * 2), "no step is sharp");
        assert_eq!([40, 1_200].map(|count| Rounding::of(0).over_rounds(40).apply(count)), [0, 1_200]);
    }
}
