//! The section `web`: what a token of the role `web` may write.

use crate::base::value::Name;
use std::collections::BTreeSet;

/// The events and tags that are open to web pages. By default there are none.
#[derive(Debug, Default)]
pub struct WebAccess {
    /// Event types.
    pub events: BTreeSet<Name>,
    /// Tag ids.
    pub tags: BTreeSet<Name>,
}
