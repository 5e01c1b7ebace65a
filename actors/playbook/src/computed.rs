//! Tags that formulas and models compute from other tags. Their values are never stored.

use crate::rules::expr::Expr;
use crate::{Derived, Formula, Playbook, Rule, TagNumber};
use std::collections::HashMap;

/// The computed tags, each after those that it reads.
#[derive(Debug, Default)]
pub struct ComputedTags {
    ordered: Vec<ComputedTag>,
    positions: HashMap<TagNumber, usize, foldhash::fast::FixedState>,
}

#[derive(Debug)]
pub struct ComputedTag {
    pub number: TagNumber,
    pub computation: Computation,
    /// Every tag that it reads, also through other computed tags. Sorted.
    pub inputs: Vec<TagNumber>,
    /// Whether it reads the clock, also through other computed tags.
    pub reads_clock: bool,
}

#[derive(Debug)]
pub enum Computation {
    Formula(Formula),
    /// An index into [`Playbook::models`].
    Model(usize),
    /// The score of the prediction with this index in [`Playbook::predictions`].
    Score(usize),
    /// The decile of that score.
    Decile(usize),
}

impl Computation {
    /// Whether the tag is computed only where it is read, and can't be imported. An imported model is evaluated in every turn.
    pub fn is_on_demand(&self) -> bool {
        !matches!(self, Computation::Model(_))
    }
}

impl ComputedTags {
    /// Appends a tag. The computed ones among `reads` must have been added.
    pub fn push(&mut self, number: TagNumber, computation: Computation, reads: &[TagNumber]) {
        let mut inputs = reads.to_vec();
        let mut reads_clock = matches!(&computation, Computation::Formula(formula) if formula.expr().any_node(Expr::reads_clock));
        for earlier in reads.iter().filter_map(|tag| self.get(*tag)) {
            inputs.extend(&earlier.inputs);
            reads_clock |= earlier.reads_clock;
        }
        inputs.sort_unstable();
        inputs.dedup();

        self.positions.insert(number, self.ordered.len());
        self.ordered.push(ComputedTag { number, computation, inputs, reads_clock });
    }

    #[inline]
    pub fn all(&self) -> &[ComputedTag] {
        &self.ordered
    }

    /// The tag's index in [`ComputedTags::all`].
    #[inline]
    pub fn position(&self, tag: TagNumber) -> Option<usize> {
        self.positions.get(&tag).copied()
    }

    pub fn get(&self, tag: TagNumber) -> Option<&ComputedTag> {
        Some(&self.ordered[self.position(tag)?])
    }

    /// What a formula or a prediction reads; nothing for any other tag. A change of these counts as a change of the tag.
    pub fn formula_inputs(&self, tag: TagNumber) -> &[TagNumber] {
        let formula = self.get(tag).filter(|tag| tag.computation.is_on_demand());
        formula.map_or(&[], |tag| &tag.inputs)
    }
}

impl Playbook {
    #[inline]
    pub fn has_formulas(&self) -> bool {
        self.computed.all().len() > self.models.len()
    }

    /// Whether time alone can change the rule's result: through the clock, a window or `max_age`, also behind a formula or a model.
    pub fn depends_on_time(&self, rule: &Rule) -> bool {
        let ages = |number: &TagNumber| {
            self.tags.get(number).is_some_and(|tag| {
                tag.age_max_ms.is_some() || !matches!(tag.derived, None | Some(Derived::Ledger))
            })
        };
        let is_timed = |tag: &ComputedTag| tag.reads_clock || tag.inputs.iter().any(ages);
        rule.reads_clock()
            || rule.reads_tags().any(|tag| ages(&tag) || self.computed.get(tag).is_some_and(is_timed))
    }
}
