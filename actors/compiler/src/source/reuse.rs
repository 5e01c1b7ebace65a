//! Reads files of which an earlier version has been read, without parsing the offers that stay.
//!
//! An offer is reused if it has the same text at the same line of the same file. Its lines are blanked, and the rest is read as usual.

use super::{Offer, Source};
use crate::edition::resolve_file_defaults;
use crate::table::{ROWS_MAX, is_table_file};
use crate::text::offer_list::OfferList;
use crate::text::{FILE_BYTES_MAX, check_limits, file_indexes};
use std::collections::BTreeMap;
use std::sync::Arc;

/// A version that has compiled as new input.
#[derive(Clone, Copy)]
pub struct Previous<'a> {
    /// Its files.
    pub files: &'a [(String, String)],
    /// What was read from them.
    pub source: &'a Source,
}

pub(crate) struct Reuse<'a> {
    previous: &'a Source,
    /// What is left to read.
    pub files: Vec<(String, String)>,
    /// For each file with blanked offers, the first line of each run of offers, and whether it is reused.
    offers: BTreeMap<u32, Vec<(u32, bool)>>,
    /// How many offers are left in those files.
    remaining_count: usize,
}

impl<'a> Reuse<'a> {
    pub fn new(files: &[(String, String)], previous: Previous<'a>) -> Self {
        let old_files = BTreeMap::from_iter(file_indexes(previous.files).zip(previous.files));
        let mut old_counts = BTreeMap::<u32, usize>::new();
        for offer in &previous.source.offers {
            *old_counts.entry(offer.id.at.file).or_default() += 1;
        }

        let mut reuse = Reuse {
            previous: previous.source,
            files: Vec::new(),
            offers: BTreeMap::new(),
            remaining_count: 0,
        };
        for (file, (name, text)) in file_indexes(files).zip(files) {
            let old =
                old_files.get(&file).filter(|(old_name, _)| old_name == name).zip(old_counts.get(&file));
            let rest =
                old.and_then(|((_, old_text), count)| reuse.blank(file, name, [old_text, text], *count));
            reuse.files.push((name.clone(), rest.unwrap_or_else(|| text.clone())));
        }
        reuse
    }

    /// Adds the reused offers to what was read. `None` if the whole files might read differently.
    pub fn complete(&self, mut source: Source) -> Option<Source> {
        let previous = self.previous;
        let read_count =
            source.offers.iter().filter(|offer| self.offers.contains_key(&offer.id.at.file)).count();
        let has_same_rows = || {
            let has_text = |id| previous.texts.iter().any(|text| text.id == id);
            source.catalogues.len() == previous.catalogues.len()
                && source.catalogues.iter().all(|catalogue| previous.catalogues.contains(catalogue))
                && (source.catalogues.is_empty() || source.texts.iter().all(|text| has_text(text.id.clone())))
        };
        if read_count != self.remaining_count || !has_same_rows() {
            return None;
        }

        source
            .offers
            .splice(..0, previous.offers.iter().filter(|offer| self.is_reused(offer)).map(Arc::clone));
        resolve_file_defaults(&mut source);
        Some(source)
    }

    /// The new text without the offers that stay; `None` if they can't be told apart.
    fn blank(
        &mut self,
        file: u32,
        name: &str,
        [old_text, text]: [&str; 2],
        old_count: usize,
    ) -> Option<String> {
        let old = OfferList::find(name, old_text).filter(|old| old.entries.len() == old_count)?;
        if text == old_text {
            self.offers.insert(file, vec![(0, true)]);
            return Some(old.keep_only(|_, _| false));
        }

        let new = OfferList::find(name, text)?;
        let is_comparable = if is_table_file(name) {
            new.head() == old.head() && new.entries.len() <= ROWS_MAX && text.len() <= FILE_BYTES_MAX
        } else {
            check_limits(text).is_ok()
        };
        if !is_comparable {
            return None;
        }

        let old_index = |index: usize| {
            let entry = new.entries.get(index)?;
            let found = old.entries.binary_search_by_key(&entry.line, |old| old.line).ok();
            found.filter(|found| old.entries[*found] == *entry)
        };
        // A change may alter how its neighbours parse, as an open quote does. So they are read too, as are both ends of the list.
        let reused_index =
            |index: usize| old_index(index.checked_sub(1)?).and(old_index(index + 1)).and(old_index(index));

        let mut offers = Vec::from_iter(old.entries.iter().map(|entry| (entry.line, false)));
        let reused = Vec::from_iter((0..new.entries.len()).map(reused_index));
        reused.iter().flatten().for_each(|index| offers[*index].1 = true);
        self.remaining_count += reused.iter().filter(|index| index.is_none()).count();
        self.offers.insert(file, offers);
        Some(new.keep_only(|index, _| reused[index].is_none()))
    }

    fn is_reused(&self, offer: &Offer) -> bool {
        let Some(offers) = self.offers.get(&offer.id.at.file) else { return false };
        let starting_before = &offers[..offers.partition_point(|(line, _)| *line <= offer.id.at.line)];
        starting_before.last().is_some_and(|(_, is_reused)| *is_reused)
    }
}
