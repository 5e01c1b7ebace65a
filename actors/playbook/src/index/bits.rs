//! Sets of offers: bitsets, or sorted lists when sparse.
//!
//! What is always inlined here and in the index of rules is compiled for each level of vector instructions of the ranker that calls it.

const MEMBERS_STEP: usize = 8;

/// A set of offers, one bit each.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Bits(Vec<u64>);

impl Bits {
    /// An empty set with room for `offer_count` offers.
    pub fn empty(offer_count: usize) -> Bits {
        Bits(vec![0; offer_count.div_ceil(64)])
    }

    /// Clears the set and resizes it. Allocates only when it grows.
    #[inline]
    pub fn reset(&mut self, offer_count: usize) {
        self.0.clear();
        self.0.resize(offer_count.div_ceil(64), 0);
    }

    /// Overwrites the set with `other`. Allocates only when it grows.
    #[inline]
    pub fn copy_from(&mut self, other: &Bits) {
        self.0.clear();
        self.0.extend_from_slice(&other.0);
    }

    /// Resizes the set and inserts every offer.
    #[inline]
    pub fn fill(&mut self, offer_count: usize) {
        self.reset(offer_count);
        self.0.fill(u64::MAX);
        if let Some(last) = self.0.last_mut()
            && !offer_count.is_multiple_of(64)
        {
            *last = (1 << (offer_count % 64)) - 1;
        }
    }

    #[inline]
    pub fn insert(&mut self, offer: u32) {
        self.0[offer as usize / 64] |= 1 << (offer % 64);
    }

    #[inline]
    pub fn remove(&mut self, offer: u32) {
        self.0[offer as usize / 64] &= !(1 << (offer % 64));
    }

    #[inline]
    pub fn contains(&self, offer: u32) -> bool {
        self.0[offer as usize / 64] & (1 << (offer % 64)) != 0
    }

    #[inline(always)]
    pub fn union_with(&mut self, other: &Bits) {
        for (word, other) in self.0.iter_mut().zip(&other.0) {
            *word |= other;
        }
    }

    /// Removes the members of `other`, and returns how many were removed.
    #[inline(always)]
    pub fn subtract(&mut self, other: &Bits) -> usize {
        let mut removed = 0;
        for (word, other) in self.0.iter_mut().zip(&other.0) {
            removed += (*word & other).count_ones();
            *word &= !other;
        }
        removed as usize
    }

    #[inline]
    pub fn intersect(&mut self, other: &Bits) {
        for (word, other) in self.0.iter_mut().zip(&other.0) {
            *word &= other;
        }
    }

    /// Moves the members that `other` has too into `target`.
    pub fn move_common(&mut self, other: &Bits, target: &mut Bits) {
        for ((word, other), target) in self.0.iter_mut().zip(&other.0).zip(&mut target.0) {
            *target |= *word & other;
            *word &= !other;
        }
    }

    /// Intersects the set with the union of `left` and `right`.
    #[inline]
    pub fn intersect_with_union(&mut self, left: &Bits, right: &Bits) {
        for ((word, left), right) in self.0.iter_mut().zip(&left.0).zip(&right.0) {
            *word &= left | right;
        }
    }

    #[inline]
    pub fn len(&self) -> usize {
        self.0.iter().map(|word| word.count_ones() as usize).sum()
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.iter().all(|word| *word == 0)
    }

    /// The offers in the set, in the order of the playbook.
    #[inline]
    pub fn iter(&self) -> impl Iterator<Item = u32> {
        set_bits(self.0.iter().copied())
    }

    /// The offers that are in both sets, in the order of the playbook.
    #[inline]
    pub fn iter_common(&self, other: &Bits) -> impl Iterator<Item = u32> {
        set_bits(self.0.iter().zip(&other.0).map(|(word, other)| word & other))
    }

    /// The same as `iter().collect()`, in a buffer that only grows. Writing eight members at a time avoids most mispredicted branches.
    #[inline(always)]
    pub fn members<'a>(&self, buffer: &'a mut Vec<u32>) -> &'a [u32] {
        self.fit_buffer(buffer);

        let mut count = 0;
        for (first, mut word) in (0..).step_by(64).zip(self.0.iter().copied()) {
            let end = count + word.count_ones() as usize;
            while count < end {
                for member in &mut buffer[count..count + MEMBERS_STEP] {
                    *member = first + word.trailing_zeros();
                    word &= word.wrapping_sub(1);
                }
                count += MEMBERS_STEP;
            }
            count = end;
        }
        &buffer[..count]
    }

    /// Makes room for [`Bits::members`] of any set of this size.
    #[inline]
    pub fn fit_buffer(&self, buffer: &mut Vec<u32>) {
        buffer.resize(buffer.len().max(64 * self.0.len() + MEMBERS_STEP), 0);
    }

    /// The same as `iter().nth(n)`, a word at a time.
    pub fn nth(&self, mut n: usize) -> Option<u32> {
        for (first, word) in (0..).step_by(64).zip(&self.0) {
            let count = word.count_ones() as usize;
            if n < count {
                return set_bits([*word].into_iter()).nth(n).map(|bit| first + bit);
            }
            n -= count;
        }
        None
    }

    /// Each word has 64 offers, the first in its lowest bit.
    #[inline]
    pub fn words(&self) -> &[u64] {
        &self.0
    }

    #[inline]
    pub fn words_mut(&mut self) -> &mut [u64] {
        &mut self.0
    }

    /// The allocated capacity, in words.
    pub fn capacity(&self) -> usize {
        self.0.capacity()
    }
}

/// The numbers of the bits that are set, counted across the words.
#[inline]
pub fn set_bits(mut words: impl Iterator<Item = u64>) -> impl Iterator<Item = u32> {
    let mut word = 0;
    let mut word_end = 0;
    std::iter::from_fn(move || {
        while word == 0 {
            word = words.next()?;
            word_end += u64::BITS;
        }
        let offer = word_end - u64::BITS + u64::trailing_zeros(word);
        word &= word - 1;
        Some(offer)
    })
}

/// An immutable set of offers in its most compact representation.
#[derive(Clone, Debug)]
pub enum OfferSet {
    /// Every offer.
    All,
    Dense(Bits),
    /// Sorted offer indices.
    Sparse(Box<[u32]>),
}

impl OfferSet {
    /// Builds the set from sorted indices below `offer_count`.
    pub fn from_sorted(list: Vec<u32>, offer_count: usize) -> OfferSet {
        debug_assert!(list.is_sorted());
        if list.len() == offer_count {
            return OfferSet::All;
        }
        if list.len() * 4 <= offer_count.div_ceil(64) * 8 {
            return OfferSet::Sparse(list.into());
        }
        let mut bits = Bits::empty(offer_count);
        list.iter().for_each(|offer| bits.insert(*offer));
        OfferSet::Dense(bits)
    }

    pub fn contains(&self, offer: u32) -> bool {
        match self {
            OfferSet::All => true,
            OfferSet::Dense(bits) => bits.contains(offer),
            OfferSet::Sparse(list) => list.binary_search(&offer).is_ok(),
        }
    }

    /// The first member that is also in `set` and matches.
    pub fn find_in(&self, set: &Bits, predicate: impl FnMut(&u32) -> bool) -> Option<u32> {
        match self {
            OfferSet::All => set.iter().find(predicate),
            OfferSet::Dense(members) => members.iter_common(set).find(predicate),
            OfferSet::Sparse(members) => {
                members.iter().copied().filter(|ix| set.contains(*ix)).find(predicate)
            }
        }
    }

    pub fn for_each(&self, offer_count: usize, visit: impl FnMut(u32)) {
        match self {
            OfferSet::All => (0..offer_count as u32).for_each(visit),
            OfferSet::Dense(bits) => bits.iter().for_each(visit),
            OfferSet::Sparse(list) => list.iter().copied().for_each(visit),
        }
    }

    /// Inserts all members into `set`.
    #[inline(always)]
    pub fn add_to(&self, set: &mut Bits, offer_count: usize) {
        match self {
            OfferSet::All => set.fill(offer_count),
            OfferSet::Dense(bits) => set.union_with(bits),
            OfferSet::Sparse(list) => list.iter().for_each(|offer| set.insert(*offer)),
        }
    }

    /// Removes all members from `set`, and returns how many it contained.
    #[inline]
    pub fn remove_from(&self, set: &mut Bits) -> usize {
        match self {
            OfferSet::All => {
                let removed = set.len();
                set.0.fill(0);
                removed
            }
            OfferSet::Dense(bits) => set.subtract(bits),
            OfferSet::Sparse(list) => list
                .iter()
                .filter(|offer| {
                    let inside = set.contains(**offer);
                    set.remove(**offer);
                    inside
                })
                .count(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bitset_tracks_inserts_and_removals() {
        let mut set = Bits::empty(130);
        for offer in [0, 63, 64, 129] {
            set.insert(offer);
        }
        set.remove(64);
        assert_eq!(set.iter().collect::<Vec<_>>(), [0, 63, 129]);
        assert_eq!((set.len(), set.contains(129), set.contains(64)), (3, true, false));
        let mut other = Bits::empty(130);
        other.insert(63);
        other.insert(5);
        assert_eq!(set.subtract(&other), 1);
        assert_eq!(set.iter().collect::<Vec<_>>(), [0, 129]);
    }

    #[test]
    fn members_are_the_same_in_every_form() {
        for list in [vec![], vec![3, 64], (0..200).step_by(2).collect::<Vec<u32>>(), (0..200).collect()] {
            let members = OfferSet::from_sorted(list.clone(), 200);
            let mut set = Bits::empty(200);
            members.add_to(&mut set, 200);
            assert_eq!(set.iter().collect::<Vec<_>>(), list);
            assert_eq!(set.members(&mut vec![7; 3]), list);
            assert!((0..=200).all(|n| set.nth(n) == list.get(n).copied()));
            assert_eq!(members.remove_from(&mut set), list.len());
            assert!(set.is_empty());
        }
    }
}
