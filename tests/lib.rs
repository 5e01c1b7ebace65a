//! Code shared by the test suites: `it/` (real processes), `sim/` (a cluster in one thread), `mutations/` (parsers of untrusted input, with
//! seeded mutations) and `fuzz/` (the same parsers under libFuzzer).

pub mod isolation;
pub mod rng;
