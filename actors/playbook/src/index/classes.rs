//! Equivalence classes of offers, so that a stage evaluates one representative per class.

use super::bits::{Bits, Members};
use crate::Rule;
use crate::base::case_folding::fold_name;
use crate::base::sort::SharedSort;
use crate::base::value::Name;
use crate::offer::{ContextWeight, Offer, OfferScope};
use crate::rules::expr::{Expr, Literal};
use hashbrown::HashTable;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::Hash;
use xxhash_rust::xxh3::xxh3_64;

/// A partition of the offers.
#[derive(Debug, Default)]
pub struct Classes(Box<[Class]>);

/// Offers that are alike.
#[derive(Debug)]
pub struct Class {
    /// The index of a representative offer.
    pub example: u32,
    pub members: Members,
    pub size: usize,
}

impl Classes {
    /// Offers with the same key are alike; some are left out.
    pub fn by<K: Hash + Eq>(offers: &[Offer], left_out: &Bits, key: impl Fn(&Offer) -> K) -> Classes {
        let mut number: HashMap<K, usize> = HashMap::new();
        let mut lists: Vec<Vec<u32>> = Vec::new();
        for (ix, offer) in offers.iter().enumerate() {
            if left_out.contains(ix as u32) {
                continue;
            }
            let class = *number.entry(key(offer)).or_insert(lists.len());
            if class == lists.len() {
                lists.push(Vec::new());
            }
            lists[class].push(ix as u32);
        }
        let class = |list: Vec<u32>| Class {
            example: list[0],
            size: list.len(),
            members: Members::of(list, offers.len()),
        };
        Classes(lists.into_iter().map(class).collect())
    }

    /// The classes, in the order of their first offers.
    pub fn iter(&self) -> impl Iterator<Item = &Class> {
        self.0.iter()
    }

    #[inline]
    pub fn len(&self) -> usize {
        self.0.len()
    }

    #[inline]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Bytes on the heap.
    pub fn bytes(&self) -> usize {
        self.0.iter().map(|class| class.members.bytes() + size_of::<Class>()).sum()
    }
}

/// How closely some rules look at one field of an offer (`c.family`, `c.offer`, ...).
#[derive(Debug, PartialEq)]
enum FieldUse {
    /// They only compare it with these words, given by the form that all spellings share: offers with any other are alike.
    Among(BTreeSet<Name>),
    /// They may do anything with it.
    Whole,
}

/// The offer fields and values that a set of rules depends on.
#[derive(Debug)]
pub struct OfferProjection([(&'static str, FieldUse); 5]);

impl OfferProjection {
    /// What these rules see.
    #[inline]
    pub fn of(rules: &[&Rule]) -> OfferProjection {
        OfferProjection(["owner", "offer", "family", "group", "kind"].map(|path| {
            let mut look = FieldUse::Among(BTreeSet::new());
            for expr in rules.iter().filter_map(|rule| rule.rest()) {
                record_field_use(expr, path, &mut look);
            }
            (path, look)
        }))
    }

    /// Offers with the same key look the same to the rules. The purpose is always seen whole.
    pub fn key(&self, offer: &Offer) -> (Name, [Option<Name>; 5]) {
        let seen = self.0.each_ref().map(|(path, look)| {
            let text: Name = match *path {
                "owner" => Name::clone(&offer.owner),
                "offer" => Name::clone(&offer.id),
                "family" => Name::clone(&offer.family),
                "group" => Name::clone(&offer.group),
                _ => offer.kind.as_str().into(),
            };
            match look {
                FieldUse::Whole => Some(text),
                FieldUse::Among(words) => words.contains(&*fold_name(&text)).then_some(text),
            }
        });
        (Name::clone(&offer.purpose), seen)
    }
}

/// Notes how `expr` looks at `c.<path>`.
fn record_field_use(expr: &Expr, path: &str, look: &mut FieldUse) {
    let is_field = |part: &Expr| matches!(part, Expr::Context(seen) if **seen == *path);
    let text = |part: &Expr| match part {
        Expr::Literal(literal) => Some(literal.clone()),
        _ => None,
    };
    match expr {
        Expr::Compare(comparison, left, right) if comparison.is_equality() => {
            let literal = match (is_field(left), is_field(right)) {
                (true, false) => text(right),
                (false, true) => text(left),
                _ => None,
            };
            if let Some(literal) = literal {
                return note(look, &[literal]);
            }
        }
        Expr::In(inner, literals) if is_field(inner) => return note(look, literals),
        // Every offer has every field.
        Expr::HasContext(seen) if **seen == *path => return,
        part if is_field(part) => *look = FieldUse::Whole,
        _ => {}
    }
    for part in expr.parts() {
        record_field_use(part, path, look);
    }
}

fn note(look: &mut FieldUse, literals: &[Literal]) {
    if let FieldUse::Among(texts) = look {
        texts.extend(literals.iter().filter_map(|literal| match literal {
            Literal::Text(text) => Some(fold_name(text).into()),
            _ => None,
        }));
    }
}

/// Classes of offers that match the same context weights.
#[derive(Debug, Default)]
pub struct Scopes {
    /// By offer: its class. Empty when the playbook has no context weights.
    class_of: Box<[u32]>,
    /// By class: the place in the playbook of one of its offers.
    examples: Box<[u32]>,
}

impl Scopes {
    /// Partitions the offers by the groups, families and ids that weights refer to.
    pub fn of(offers: &[Offer], weights: &[ContextWeight]) -> Scopes {
        if weights.is_empty() {
            return Scopes::default();
        }
        let named = |part: fn(&OfferScope) -> Option<&Name>| -> HashSet<&Name> {
            weights.iter().filter_map(|weight| part(&weight.scope)).collect()
        };
        let groups = named(|scope| scope.group.as_ref());
        let families = named(|scope| scope.family.as_ref());
        let ids = named(|scope| scope.offer.as_ref());
        let mut numbers = HashMap::new();
        let mut examples = Vec::new();
        let mut class_of = Vec::with_capacity(offers.len());
        for (ix, offer) in offers.iter().enumerate() {
            let key = (groups.get(&offer.group), families.get(&offer.family), ids.get(&offer.id));
            class_of.push(*numbers.entry(key).or_insert_with(|| {
                examples.push(ix as u32);
                examples.len() as u32 - 1
            }));
        }
        Scopes { class_of: class_of.into(), examples: examples.into() }
    }

    /// The class of each offer.
    pub fn class_of(&self) -> &[u32] {
        &self.class_of
    }

    /// One offer of each class.
    pub fn examples(&self) -> &[u32] {
        &self.examples
    }

    /// Bytes on the heap.
    pub fn bytes(&self) -> usize {
        (self.class_of.len() + self.examples.len()) * 4
    }
}

/// A hash table from offer id to index. Binary search would miss the cache at every step.
#[derive(Debug, Default)]
pub struct ById(HashTable<u32>);

impl ById {
    pub fn of(offers: &[Offer]) -> ById {
        let hash = |ix: &u32| xxh3_64(offers[*ix as usize].id.as_bytes());
        let mut places = HashTable::with_capacity(offers.len());
        for ix in 0..offers.len() as u32 {
            places.insert_unique(hash(&ix), ix, hash);
        }
        ById(places)
    }

    /// The place of the offer with this id.
    #[inline]
    pub fn find(&self, offers: &[Offer], id: &str) -> Option<usize> {
        self.0.find(xxh3_64(id.as_bytes()), |ix| *offers[*ix as usize].id == *id).map(|ix| *ix as usize)
    }

    /// Bytes on the heap.
    pub fn bytes(&self) -> usize {
        self.0.allocation_size()
    }
}

/// Offers in the order of one of their names, for finding all that share it.
#[derive(Debug, Default)]
pub struct ByName(Box<[u32]>);

impl ByName {
    /// Sorts offers by a name.
    pub fn of(offers: &[Offer], name: impl Fn(&Offer) -> &Name) -> ByName {
        let mut order: Vec<u32> = (0..offers.len() as u32).collect();
        order.shared_sort_by(|a, b| name(&offers[*a as usize]).cmp(name(&offers[*b as usize])));
        ByName(order.into())
    }

    /// The offers with this name, by place in the playbook.
    pub fn all<'a>(&'a self, offers: &[Offer], name: impl Fn(&Offer) -> &Name, wanted: &str) -> &'a [u32] {
        let text = |ix: &u32| &**name(&offers[*ix as usize]);
        let from = self.0.partition_point(|ix| text(ix) < wanted);
        let length = self.0[from..].partition_point(|ix| text(ix) == wanted);
        &self.0[from..from + length]
    }

    /// Bytes on the heap.
    pub fn bytes(&self) -> usize {
        self.0.len() * 4
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Dictionary;
    use crate::rules::Scope;

    fn sees(text: &str, path: &str) -> FieldUse {
        let rule = Rule::compile(text, &Scope::new(&Dictionary::default())).expect("a rule");
        let OfferProjection(looks) = OfferProjection::of(&[&rule]);
        looks.into_iter().find(|(seen, _)| *seen == path).expect("a field").1
    }

    #[test]
    fn rules_that_compare_with_texts_see_only_these_texts() {
        let among = |texts: &[&str]| FieldUse::Among(texts.iter().map(|text| Name::from(*text)).collect());
        let check =
            |text: &str, path: &str, expected: FieldUse| assert_eq!(sees(text, path), expected, "{text}");
        check("c.purpose == 'marketing'", "family", among(&[]));
        check("c.family == 'tv' || 'radio' != c.family", "family", among(&["radio", "tv"]));
        check("!(c.group in ['a', 'b']) && c.channel == 'sms'", "group", among(&["a", "b"]));
        check("has(c.offer)", "offer", among(&[]));
        check("c.family == c.group", "family", FieldUse::Whole);
        check("c.family == c.group", "group", FieldUse::Whole);
        check("c.family == c.group", "kind", among(&[]));
        check("c.offer < 'm'", "offer", FieldUse::Whole);
        check("c.family == c.place || c.family == 'tv'", "family", FieldUse::Whole);
    }
}
