//! Counts the rows that are not applied.

use std::collections::BTreeMap;

/// By error code, the number of rows and the first one's detail.
#[derive(Clone, Debug, Default)]
pub struct Rejections(BTreeMap<String, (u64, String)>);

impl Rejections {
    pub fn add(&mut self, code: &str, detail: &dyn std::fmt::Display) {
        match self.0.get_mut(code) {
            Some((count, _)) => *count += 1,
            None => drop(self.0.insert(code.to_owned(), (1, detail.to_string()))),
        }
    }

    /// The code, the count and an example.
    pub fn iter(&self) -> impl Iterator<Item = (&str, u64, &str)> {
        self.0.iter().map(|(code, (count, example))| (code.as_str(), *count, example.as_str()))
    }
}
