//! What tests share. They live in it/ (real processes), sim/ (a cluster in one thread), mutations/ (readers of bytes from
//! outside, by seed) and fuzz/ (the same, for libFuzzer).

pub mod rng;
