use super::*;
use learning::binary_features::TagTest;
use playbook::base::splitmix::SplitMix64;
use playbook::{TagNumber, TagValue};

const BASE_RATE: f64 = 0.1;

/// Customers with independent attributes. Even tags are numbers from 0 to 99, and odd ones enums of four values. Half of the customers own
/// `p0`, and 2 % each other product.
struct World {
    profiles: Vec<Profile>,
    sample: DiscoverySample,
}

impl World {
    fn new(customers: usize, tags: u32, products: usize) -> World {
        let mut rng = SplitMix64::new(1);
        let mut names: Vec<Name> = (0..products).map(|product| format!("p{product}").into()).collect();
        names.sort();

        let mut profiles = vec![Profile::default(); customers];
        for profile in &mut profiles {
            for tag in 0..tags {
                let value = match tag % 2 {
                    0 => TagValue::Int(rng.below(100) as i64),
                    _ => TagValue::Enum(rng.below(4) as u16),
                };
                profile.tags.push((TagNumber(tag), value));
            }
            let owned =
                names.iter().filter(|name| rng.random_bool(if &***name == "p0" { 0.5 } else { 0.02 }));
            profile.products = owned.cloned().collect();
        }
        World::from_profiles(profiles)
    }

    fn from_profiles(profiles: Vec<Profile>) -> World {
        let mut sample = DiscoverySample::default();
        for profile in &profiles {
            sample.add(profile.clone());
        }
        World { profiles, sample }
    }

    fn discover(&mut self, seed: u64, rate: impl Fn(&Profile) -> f64) -> Discovery {
        let mut rng = SplitMix64::new(SplitMix64::spread(seed + 2));
        let is_target: Vec<bool> =
            self.profiles.iter().map(|profile| rng.random_bool(rate(profile))).collect();
        self.sample.discover(&is_target, None, Restatements::LeaveOut)
    }

    /// The number of runs, of 100, that report nothing.
    fn empty_runs_on_noise(&mut self) -> usize {
        (0..100).filter(|seed| self.discover(*seed, |_| BASE_RATE).groups.is_empty()).count()
    }

    /// Whether each planted segment has a group that shares most of their combined customers. Thresholds are only estimated.
    fn finds_planted_segments(&mut self, seed: u64) -> bool {
        let is_planted = |profile: &Profile| PLANTED.iter().any(|contains| contains(profile));
        let found =
            self.discover(seed, |profile| if is_planted(profile) { 3.0 * BASE_RATE } else { BASE_RATE });
        for group in &found.groups {
            println!("seed {seed}: lift {:.2} of {:?}", group.lift, group.conditions);
        }

        PLANTED.iter().all(|contains| {
            found.groups.iter().any(|group| {
                let sides =
                    self.profiles.iter().map(|profile| (contains(profile), is_member(group, profile)));
                let both = sides.clone().filter(|(planted, found)| *planted && *found).count();
                let either = sides.filter(|(planted, found)| *planted || *found).count();
                2 * both > either
            })
        })
    }
}

/// Two segments of 5 % each, with two and three conditions.
const PLANTED: [fn(&Profile) -> bool; 2] = [
    |profile| number(profile, 0) >= 80 && profile.tags[1].1 == TagValue::Enum(2),
    |profile| number(profile, 2) < 40 && profile.tags[3].1 == TagValue::Enum(0) && owns(profile, "p0"),
];

fn number(profile: &Profile, tag: usize) -> i64 {
    let TagValue::Int(number) = profile.tags[tag].1 else { panic!("tag {tag} is no number") };
    number
}

fn owns(profile: &Profile, product: &str) -> bool {
    profile.products.iter().any(|owned| &**owned == product)
}

fn is_member(group: &DiscoveredGroup, profile: &Profile) -> bool {
    group.conditions.iter().all(|condition| match &condition.feature {
        Feature::Tag(tag, test) => test.matches(&profile.tags[tag.0 as usize].1) == condition.holds,
        Feature::Owns(product) => owns(profile, product) == condition.holds,
    })
}

/// 2,000 customers whose only tag is this function of their position within their half.
fn discover_by_position(
    tag: impl Fn(usize) -> u16,
    is_target: impl Fn(usize, usize) -> bool,
    restatements: Restatements,
) -> Discovery {
    let profile =
        |n: usize| Profile { tags: vec![(TagNumber(0), TagValue::Enum(tag(n / 2)))], products: Vec::new() };
    let is_target: Vec<bool> = (0..2_000_usize).map(|n| is_target(n % 2, n / 2)).collect();
    World::from_profiles((0..2_000).map(profile).collect()).sample.discover(&is_target, None, restatements)
}

#[test]
#[ignore = "long"]
fn noise_in_600_attributes_has_no_groups() {
    let empty_runs = World::new(4_000, 600, 2_000).empty_runs_on_noise();
    println!("{empty_runs} of 100 runs found nothing");
    assert!(empty_runs >= 95);
}

#[test]
fn two_planted_segments_are_found() {
    let mut world = World::new(12_000, 20, 20);
    assert!((0..3).all(|seed| world.finds_planted_segments(seed)));
}

#[test]
#[ignore = "long"]
fn two_planted_segments_are_found_among_600_attributes() {
    let mut world = World::new(20_000, 600, 2_000);
    let successes = (0..10).filter(|seed| world.finds_planted_segments(*seed)).count();
    println!("{successes} of 10 runs found both");
    assert!(successes >= 9);
}

#[test]
fn size_and_lift_are_those_of_the_holdout() {
    // Of the first 100 customers of each half, 80 are targets where groups are found, and 40 in the holdout. Of the other 900, 60 are.
    let is_target = |half: usize, n| n < [80, 40][half] || n >= 940;
    let found = discover_by_position(|n| u16::from(n < 100), is_target, Restatements::LeaveOut);

    let [group] = &found.groups[..] else { panic!("{found:?}") };
    let feature = Feature::Tag(TagNumber(0), TagTest::Is(TagValue::Enum(1)));
    assert_eq!(group.conditions, [Condition { feature, holds: true }]);
    assert_eq!(group.targets, Share { count: 40, total: 100 });
    assert_eq!(found.holdout, Share { count: 100, total: 1_000 });
    assert!((group.lift - 4.0).abs() < 1e-9);
}

#[test]
fn a_group_that_the_holdout_does_not_confirm_is_not_reported() {
    let is_target = |half: usize, n| n < [80, 12][half] || n >= 940;
    assert!(discover_by_position(|n| u16::from(n < 100), is_target, Restatements::Keep).groups.is_empty());
}

#[test]
fn a_group_needs_twenty_customers_in_each_half() {
    for (size, groups) in [(19, 0), (20, 1)] {
        let found = discover_by_position(|n| u16::from(n < size), |_, n| n < size, Restatements::Keep);
        assert_eq!(found.groups.len(), groups, "{size}");
    }
}

#[test]
fn a_tag_that_restates_the_target_is_left_out_on_request() {
    for (restatements, expected) in [(Restatements::LeaveOut, (0, 1)), (Restatements::Keep, (1, 0))] {
        let found = discover_by_position(|n| u16::from(n < 70), |_, n| (2..100).contains(&n), restatements);
        assert_eq!((found.groups.len(), found.left_out.len()), expected);
    }
}

#[test]
fn at_most_eight_groups_are_reported() {
    let profile = |n: usize| Profile { tags: Vec::new(), products: vec![format!("p{}", n / 2 % 40).into()] };
    let mut world = World::from_profiles((0..4_000).map(profile).collect());
    let found = world.discover(0, |profile| if profile.products[0].len() == 2 { 0.8 } else { 0.02 });
    assert_eq!(found.groups.len(), 8);
}

#[test]
fn a_sample_without_contrast_has_no_groups() {
    for (customers, rate) in [(0, 0.5), (1, 1.0), (200, 0.0), (200, 1.0)] {
        let found = World::new(customers, 4, 2).discover(0, |_| rate);
        assert!(found.groups.is_empty() && found.left_out.is_empty(), "{found:?}");
    }
}

/// Fisher's tea tasting: four of eight cups are picked.
#[test]
fn p_values_are_exact() {
    for (seeds, ways) in [(4.0, 1.0), (3.0, 17.0), (0.0, 70.0)] {
        let p = p_value(SeedCount { total: 4.0, seeds }, SeedCount { total: 8.0, seeds: 4.0 });
        assert!((p - ways / 70.0).abs() < 1e-12, "{p}");
    }
}

mod slow {
    use super::*;

    #[test]
    fn noise_has_no_groups() {
        let empty_runs = World::new(1_000, 24, 1).empty_runs_on_noise();
        println!("{empty_runs} of 100 runs found nothing");
        assert!(empty_runs >= 95);
    }
}
