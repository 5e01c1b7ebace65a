//! What the node remembers of imports: their counts, their files, the files that were stopped, and the states that can't be read.

pub(crate) mod history;
pub(crate) mod files;
pub(crate) mod stopped;
pub(crate) mod words;
