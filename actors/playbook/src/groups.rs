//! The fixed groups of a report. Each holdout is a further group, under its id.

/// The group that is compared with a control group.
pub const OPTIMISED: &str = "optimised";
/// The group of an offer that exploration ranked first.
pub const TEST: &str = "test";
/// The group of an offer that was accepted or clicked although another ranked first.
pub const LISTED: &str = "listed";
/// The group of an offer that ranked first only because of earlier marketing, which a control group never gets.
pub const FOLLOW_UP: &str = "follow_up";
/// A campaign run's own control group.
pub const RUN_CONTROL: &str = "campaign_control";
/// The groups that have no counterpart in a control group.
pub const UNCOMPARED: [&str; 3] = [TEST, LISTED, FOLLOW_UP];
/// The ids that a holdout must not have, because its customers would be counted in that group.
pub const RESERVED: [&str; 5] = [OPTIMISED, TEST, LISTED, FOLLOW_UP, RUN_CONTROL];
