//! A rule of the store contract. The rules themselves are in the crate `storage-contract`, which is not optimised.

use crate::Store;
use std::pin::Pin;
use std::sync::Arc;

pub type CheckFuture = Pin<Box<dyn Future<Output = ()> + Send>>;

/// A named conformance check.
pub struct Check {
    pub name: &'static str,
    /// Takes an empty store, and panics if the store violates the rule.
    pub run: fn(Arc<dyn Store>) -> CheckFuture,
}
