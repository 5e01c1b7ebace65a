//! Equivalence classes of offers, so that a stage evaluates one representative per class.

use super::bits::{Bits, OfferSet};
use crate::base::case_folding::fold_name;
use crate::base::sort::SharedSort;
use crate::base::value::Name;
use crate::offer::{Offer, OfferScope};
use crate::rules::expr::{Expr, Literal};
use crate::{Playbook, Rule};
use hashbrown::HashTable;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::Hash;
use xxhash_rust::xxh3::xxh3_64;

/// A partition of the offers.
#[derive(Debug, Default)]
pub struct Classes(Box<[Class]>);

/// A set of equivalent offers.
#[derive(Debug)]
pub struct Class {
    /// The index of a representative offer.
    pub representative: u32,
    pub members: OfferSet,
    pub size: usize,
}

impl Classes {
    /// Groups the offers by key, skipping those in `excluded`.
    pub fn from_key<K: Hash + Eq>(offers: &[Offer], excluded: &Bits, key: impl Fn(&Offer) -> K) -> Classes {
        let mut class_by_key: HashMap<K, usize> = HashMap::new();
        let mut lists: Vec<Vec<u32>> = Vec::new();
        for (ix, offer) in offers.iter().enumerate() {
            if excluded.contains(ix as u32) {
                continue;
            }
            let class = *class_by_key.entry(key(offer)).or_insert(lists.len());
            if class == lists.len() {
                lists.push(Vec::new());
            }
            lists[class].push(ix as u32);
        }
        let class = |list: Vec<u32>| Class {
            representative: list[0],
            size: list.len(),
            members: OfferSet::from_sorted(list, offers.len()),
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
}

/// How a set of rules uses one offer field, such as `c.family` or `c.offer`.
#[derive(Debug, PartialEq)]
enum FieldUse {
    /// The rules only compare the field with these case-folded names, so offers with any other value are equivalent.
    ComparedWith(BTreeSet<Name>),
    /// The rules may depend on the exact value.
    Arbitrary,
}

/// The offer fields and values that a set of rules depends on.
#[derive(Debug)]
pub struct OfferProjection([(&'static str, FieldUse); 5]);

impl OfferProjection {
    #[inline]
    pub fn from_rules(rules: &[&Rule]) -> OfferProjection {
        OfferProjection(["owner", "offer", "family", "group", "kind"].map(|path| {
            let mut usage = FieldUse::ComparedWith(BTreeSet::new());
            for expr in rules.iter().filter_map(|rule| rule.rest()) {
                record_field_use(expr, path, &mut usage);
            }
            (path, usage)
        }))
    }

    /// The rules cannot distinguish offers with the same key. The key always includes the purpose.
    pub fn key(&self, offer: &Offer) -> (Name, [Option<Name>; 5]) {
        let projected = self.0.each_ref().map(|(path, usage)| {
            let text: Name = match *path {
                "owner" => Name::clone(&offer.owner),
                "offer" => Name::clone(&offer.id),
                "family" => Name::clone(&offer.family),
                "group" => Name::clone(&offer.group),
                _ => offer.kind.as_str().into(),
            };
            match usage {
                FieldUse::Arbitrary => Some(text),
                FieldUse::ComparedWith(names) => names.contains(&*fold_name(&text)).then_some(text),
            }
        });
        (Name::clone(&offer.purpose), projected)
    }
}

/// Records how `expr` uses `c.<path>`.
fn record_field_use(expr: &Expr, path: &str, usage: &mut FieldUse) {
    let is_field = |child: &Expr| matches!(child, Expr::Context(field) if **field == *path);
    let as_literal = |child: &Expr| match child {
        Expr::Literal(literal) => Some(literal.clone()),
        _ => None,
    };
    match expr {
        Expr::Compare(comparison, left, right) if comparison.is_equality() => {
            let literal = match (is_field(left), is_field(right)) {
                (true, false) => as_literal(right),
                (false, true) => as_literal(left),
                _ => None,
            };
            if let Some(literal) = literal {
                return record_literals(usage, &[literal]);
            }
        }
        Expr::In(inner, literals) if is_field(inner) => return record_literals(usage, literals),
        // Every offer has every field.
        Expr::HasContext(field) if **field == *path => return,
        child if is_field(child) => *usage = FieldUse::Arbitrary,
        _ => {}
    }
    for child in expr.children() {
        record_field_use(child, path, usage);
    }
}

fn record_literals(usage: &mut FieldUse, literals: &[Literal]) {
    if let FieldUse::ComparedWith(texts) = usage {
        texts.extend(literals.iter().filter_map(|literal| match literal {
            Literal::Text(text) => Some(fold_name(text).into()),
            _ => None,
        }));
    }
}

/// Classes of offers that match the same context weights, and whose levers every arm changes alike.
#[derive(Debug, Default)]
pub struct Scopes {
    /// By offer: its class. Empty when the playbook has neither context weights nor arms with levers.
    class_of: Box<[u32]>,
    classes: Classes,
}

impl Scopes {
    /// Partitions the offers by the groups, families and ids that weights and arms refer to.
    pub fn new(playbook: &Playbook) -> Scopes {
        let arms = playbook.experiments.iter().flat_map(|experiment| &experiment.arms);
        let of_levers = Vec::from_iter(arms.flat_map(|arm| &arm.levers).map(|lever| &lever.scope));
        let mut scopes = of_levers.clone();
        scopes.extend(playbook.context_weights.iter().map(|weight| &weight.scope));
        if scopes.is_empty() {
            return Scopes::default();
        }

        let offers = &playbook.offers;
        let referenced = |field: fn(&OfferScope) -> Option<&Name>| -> HashSet<&Name> {
            scopes.iter().copied().filter_map(field).collect()
        };
        let groups = referenced(|scope| scope.group.as_ref());
        let families = referenced(|scope| scope.family.as_ref());
        let ids = referenced(|scope| scope.offer.as_ref());
        let classes = Classes::from_key(offers, &Bits::empty(offers.len()), |offer| {
            // An arm adds to the offer's own lever, so the factor between the two depends on it.
            let lever = of_levers.iter().any(|scope| scope.includes(offer)).then(|| offer.lever.to_bits());
            (groups.get(&offer.group), families.get(&offer.family), ids.get(&offer.id), lever)
        });

        let mut class_of = vec![0; offers.len()];
        for (number, class) in (0..).zip(classes.iter()) {
            class.members.for_each(offers.len(), |offer| class_of[offer as usize] = number);
        }
        Scopes { class_of: class_of.into(), classes }
    }

    /// The class of each offer.
    pub fn class_of(&self) -> &[u32] {
        &self.class_of
    }

    pub fn classes(&self) -> impl Iterator<Item = &Class> {
        self.classes.iter()
    }
}

/// A hash table from offer id to index. Binary search would miss the cache at every step.
#[derive(Debug, Default)]
pub struct ById(HashTable<u32>);

impl ById {
    pub fn new(offers: &[Offer]) -> ById {
        let hash = |ix: &u32| xxh3_64(offers[*ix as usize].id.as_bytes());
        let mut indices = HashTable::with_capacity(offers.len());
        for ix in 0..offers.len() as u32 {
            indices.insert_unique(hash(&ix), ix, hash);
        }
        ById(indices)
    }

    /// The index of the offer with this id.
    #[inline]
    pub fn find(&self, offers: &[Offer], id: &str) -> Option<usize> {
        self.0.find(xxh3_64(id.as_bytes()), |ix| *offers[*ix as usize].id == *id).map(|ix| *ix as usize)
    }
}

/// Offer indices sorted by a name field, for finding all offers with the same value.
#[derive(Debug, Default)]
pub struct ByName(Box<[u32]>);

impl ByName {
    /// Sorts offers by a name.
    pub fn new(offers: &[Offer], name: impl Fn(&Offer) -> &Name) -> ByName {
        let mut order: Vec<u32> = (0..offers.len() as u32).collect();
        order.shared_sort_by(|a, b| name(&offers[*a as usize]).cmp(name(&offers[*b as usize])));
        ByName(order.into())
    }

    /// The indices of the offers with this name.
    pub fn find_all<'a>(&'a self, offers: &[Offer], name: impl Fn(&Offer) -> &Name, key: &str) -> &'a [u32] {
        let text = |ix: &u32| &**name(&offers[*ix as usize]);
        let from = self.0.partition_point(|ix| text(ix) < key);
        let length = self.0[from..].partition_point(|ix| text(ix) == key);
        &self.0[from..from + length]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Dictionary;
    use crate::rules::Scope;

    fn field_use(text: &str, path: &str) -> FieldUse {
        let rule = Rule::compile(text, &Scope::new(&Dictionary::default())).expect("a rule");
        let OfferProjection(field_uses) = OfferProjection::from_rules(&[&rule]);
        field_uses.into_iter().find(|(field, _)| *field == path).expect("a field").1
    }

    #[test]
    fn equality_rules_depend_only_on_their_literals() {
        let compared_with =
            |texts: &[&str]| FieldUse::ComparedWith(texts.iter().map(|text| Name::from(*text)).collect());
        let check = |text: &str, path: &str, expected: FieldUse| {
            assert_eq!(field_use(text, path), expected, "{text}");
        };
        check("c.purpose == 'marketing'", "family", compared_with(&[]));
        check("c.family == 'tv' || 'radio' != c.family", "family", compared_with(&["radio", "tv"]));
        check("!(c.group in ['a', 'b']) && c.channel == 'sms'", "group", compared_with(&["a", "b"]));
        check("has(c.offer)", "offer", compared_with(&[]));
        check("c.family == c.group", "family", FieldUse::Arbitrary);
        check("c.family == c.group", "group", FieldUse::Arbitrary);
        check("c.family == c.group", "kind", compared_with(&[]));
        check("c.offer < 'm'", "offer", FieldUse::Arbitrary);
        check("c.family == c.place || c.family == 'tv'", "family", FieldUse::Arbitrary);
    }
}
