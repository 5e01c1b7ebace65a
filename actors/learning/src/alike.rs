//! Lookalike audiences: describes what distinguishes a set of customers, as a readable rule that a campaign can use.
//!
//! Uses sequential covering. The most discriminating feature starts a group, and further features narrow it while the gain is
//! significant. The covered customers are removed, and the search repeats on the rest.

use crate::binary_features::{BinaryFeature, Known, TagTest, derive_features, held_of};
use crate::boosting::{Answers, QUESTIONS_MAX};
use playbook::{Dictionary, TagNumber, TagValue};

/// A smaller seed set supports no conclusion and could reveal individuals.
pub const THESE_MIN: usize = 20;
const GROUPS_MAX: usize = 3;
const CONDITIONS_MAX: usize = 3;
/// Standard errors that are no chance, although a thousand conditions are tried.
const ERRORS_MIN: f64 = 4.0;
/// So many of these a group holds at least.
const GROUP_MIN: f64 = 10.0;

/// Somebody to compare.
#[derive(Clone, Debug)]
pub struct Compared {
    /// What may be learned from, sorted by number.
    pub tags: Vec<(TagNumber, TagValue)>,
    /// Whether this is one of those whose like is looked for.
    pub is_one_of_these: bool,
}

/// A question by its number, and the answer that is wanted.
type WantedAnswer = (u16, bool);

/// Groups of people, each by the answers that all of them give.
#[derive(Debug)]
pub struct Likeness {
    traits: Vec<BinaryFeature>,
    groups: Vec<Vec<WantedAnswer>>,
}

/// People, and how many of them are of these.
#[derive(Clone, Copy, Default)]
struct HeadCount {
    all: f64,
    these: f64,
}

impl Likeness {
    /// What sets these apart; `None`: nothing but chance.
    pub fn find(people: &[Compared]) -> Option<Likeness> {
        let known: Vec<Known<'_>> = people.iter().map(|one| (None, &one.tags[..])).collect();
        let mut found = Likeness { traits: derive_features(&known, QUESTIONS_MAX), groups: Vec::new() };
        let mut rest: Vec<(Answers, bool)> =
            people.iter().map(|one| (found.ask(one), one.is_one_of_these)).collect();
        let everybody = HeadCount::of(&rest);
        while found.groups.len() < GROUPS_MAX {
            let (group, count) = best_group(rest.clone(), found.traits.len());
            if group.is_empty() || count.excess_in(everybody) < ERRORS_MIN {
                break;
            }
            rest.retain(|(answers, _)| !gives(answers, &group));
            found.groups.push(group);
        }
        (!found.groups.is_empty()).then_some(found)
    }

    /// Whether somebody is alike.
    pub fn holds(&self, one: &Compared) -> bool {
        let answers = self.ask(one);
        self.groups.iter().any(|group| gives(&answers, group))
    }

    /// For each group its conditions: a tag, a test, and whether that has to hold.
    pub fn groups(&self) -> impl Iterator<Item = impl Iterator<Item = (TagNumber, &TagTest, bool)>> {
        self.groups.iter().map(|group| {
            group.iter().filter_map(|(question, wanted)| match &self.traits[usize::from(*question)] {
                BinaryFeature::Tag(tag, test) => Some((*tag, test, *wanted)),
                BinaryFeature::Channel(_) => None,
            })
        })
    }

    /// The same in the language of rules.
    pub fn rule(&self, dictionary: &Dictionary) -> String {
        let condition = |(tag, test, wanted): (TagNumber, &TagTest, bool)| {
            let id = dictionary.id(tag).map_or("", |id| id);
            let text = |text: &str| format!("== '{}'", text.replace('\\', "\\\\").replace('\'', "\\'"));
            let compared = match test {
                TagTest::AtLeast(least) => Some(format!(">= {least:?}")),
                TagTest::Is(TagValue::Bool(truth)) => Some(format!("== {truth}")),
                TagTest::Is(TagValue::Enum(value)) => dictionary.enum_text(tag, *value).map(|it| text(it)),
                TagTest::Is(TagValue::Text(value)) => Some(text(value)),
                TagTest::Is(_) | TagTest::Known => None,
            };
            let holds =
                format!("has(t.{id}){}", compared.map(|it| format!(" && t.{id} {it}")).unwrap_or_default());
            if wanted { holds } else { format!("!({holds})") }
        };
        let groups =
            self.groups().map(|group| format!("({})", group.map(condition).collect::<Vec<_>>().join(" && ")));
        groups.collect::<Vec<_>>().join(" || ")
    }

    fn ask(&self, one: &Compared) -> Answers {
        held_of(&self.traits, "", &one.tags).into_iter().collect()
    }
}

fn gives(answers: &Answers, group: &[WantedAnswer]) -> bool {
    group.iter().all(|(question, wanted)| answers.has(*question) == *wanted)
}

fn best_group(mut inside: Vec<(Answers, bool)>, questions: usize) -> (Vec<WantedAnswer>, HeadCount) {
    let everybody = HeadCount::of(&inside);
    let (mut group, mut count) = (Vec::new(), everybody);
    while group.len() < CONDITIONS_MAX {
        let mut yes = vec![HeadCount::default(); questions];
        inside.iter().for_each(|(answers, is_one)| answers.each(|question| yes[question].add(*is_one)));
        let no = yes.iter().map(|yes| HeadCount { all: count.all - yes.all, these: count.these - yes.these });
        // Of two that say the same the later is taken: "is prepaid" reads better than "is not postpaid".
        let sides = (0..).zip(no).map(|(question, side)| ((question, false), side));
        let sides = sides.chain((0..).zip(&yes).map(|(question, side)| ((question, true), *side)));
        let sure = sides.filter(|(_, side)| side.these >= GROUP_MIN && side.excess_in(count) >= ERRORS_MIN);
        let best = sure.max_by(|a, b| a.1.excess_in(everybody).total_cmp(&b.1.excess_in(everybody)));
        let Some((wanted, side)) =
            best.filter(|(_, side)| side.excess_in(everybody) > count.excess_in(everybody))
        else {
            break;
        };
        inside.retain(|(answers, _)| gives(answers, &[wanted]));
        group.push(wanted);
        count = side;
    }
    (group, count)
}

impl HeadCount {
    fn of(people: &[(Answers, bool)]) -> HeadCount {
        HeadCount {
            all: people.len() as f64,
            these: people.iter().filter(|(_, is_one)| *is_one).count() as f64,
        }
    }

    fn add(&mut self, is_one: bool) {
        (self.all, self.these) = (self.all + 1.0, self.these + f64::from(is_one));
    }

    /// By how many standard errors more of these are here than in as many people drawn from `whole`.
    fn excess_in(self, whole: HeadCount) -> f64 {
        let share = whole.these / whole.all;
        let variance = self.all * share * (1.0 - share) * (1.0 - self.all / whole.all);
        if variance > 0.0 { (self.these - self.all * share) / variance.sqrt() } else { 0.0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use playbook::arms::tie_break;

    fn draw(tag: u32, n: usize) -> i64 {
        (tie_break(&tag.to_string(), &n.to_string()) % 4) as i64
    }

    fn people(is_one: impl Fn(usize) -> bool) -> Vec<Compared> {
        let tags = |n| (0..20).map(|tag| (TagNumber(tag), TagValue::Int(draw(tag, n)))).collect();
        (0..3_000).map(|n| Compared { tags: tags(n), is_one_of_these: is_one(n) }).collect()
    }

    #[test]
    fn half_of_two_kinds_of_people_lead_to_all_of_them() {
        let is_of_kind = |n| draw(0, n) == 3 && draw(1, n) < 2 || draw(2, n) == 0 && draw(3, n) == 0;
        let people = people(|n| is_of_kind(n) && n % 2 == 0);
        let found = Likeness::find(&people).unwrap();
        assert!(
            people.iter().enumerate().all(|(n, one)| found.holds(one) == is_of_kind(n)),
            "{:?}",
            found.groups
        );
    }

    #[test]
    fn a_random_seed_set_has_no_lookalikes() {
        assert!(Likeness::find(&people(|n| n % 10 == 0)).is_none());
    }
}
