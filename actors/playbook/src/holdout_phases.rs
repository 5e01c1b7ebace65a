//! The phases of holdouts. A phase is a period in which the same customers are held out from the same marketing, and has its own counts.
//!
//! Like [those of experiments](crate::phases), they follow from the sequence of activations.

use crate::arms::bucket;
use crate::base::timestamp::Timestamp;
use crate::base::value::Name;
use crate::experiments::Holdout;
use crate::phases::report_id;
use crate::{Playbook, Rule};
use serde::{Deserialize, Serialize};

/// Beyond this many phases, the oldest that have ended are forgotten.
const PHASES_MAX: usize = 500;

/// The phases of all holdouts, oldest first. Until [`HoldoutPhases::start_tracking`], every holdout is in phase 1.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct HoldoutPhases(Option<Vec<HoldoutPhase>>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HoldoutPhase {
    pub holdout: Name,
    /// Among the holdout's phases, from 1.
    pub number: u32,
    /// Among all phases, from 1.
    pub sequence: u32,
    /// The id under which it is counted.
    pub report_id: Name,
    /// Why it started, as a clause that can follow "because".
    pub reason: String,
    pub started_at: Timestamp,
    pub ended_at: Option<Timestamp>,
    /// The last playbook of the phase.
    pub playbook: Name,
    /// Whether it is universal and follows another universal phase, whose customers then enter it.
    pub inherits_customers: bool,
    pub definition: HoldoutDefinition,
    /// The declared covariate, unless a treatment under the same salt may have changed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub adjusted_by: Option<Name>,
}

/// The settings that a phase's counts depend on.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HoldoutDefinition {
    salt: Name,
    pub buckets: u32,
    /// Its use case or rule; `None` for a universal holdout.
    scope: Option<Name>,
    /// The salts and sizes of the other universal holdouts, whose customers are in neither group.
    excluded: Vec<(Name, u32)>,
    /// Whether it is the first universal holdout, which the overview reports.
    pub is_primary: bool,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub adjust_by: Option<Name>,
}

impl HoldoutPhases {
    /// Makes later activations start phases. It must be stored before them, so that all nodes agree.
    pub fn start_tracking(&mut self) {
        self.0.get_or_insert_default();
    }

    pub fn is_untracked(&self) -> bool {
        self.0.is_none()
    }

    pub fn all(&self) -> &[HoldoutPhase] {
        self.0.as_deref().unwrap_or_default()
    }

    pub fn universal(&self) -> impl Iterator<Item = &HoldoutPhase> {
        self.all().iter().filter(|phase| phase.definition.scope.is_none())
    }

    /// The sequence number of the latest phase that inherits customers.
    pub fn last_inheriting(&self) -> Option<u32> {
        self.all().iter().rfind(|phase| phase.inherits_customers).map(|phase| phase.sequence)
    }

    pub fn by_report_id(&self, id: &str) -> Option<&HoldoutPhase> {
        self.all().iter().rfind(|phase| *phase.report_id == *id)
    }

    /// The id under which the holdout is counted now.
    pub fn report_id<'a>(&'a self, holdout: &'a Holdout) -> &'a Name {
        self.all()
            .iter()
            .rfind(|phase| phase.holdout == holdout.id)
            .map_or(&holdout.id, |phase| &phase.report_id)
    }

    /// The tag by which the holdout is adjusted now.
    pub fn adjusted_by<'a>(&'a self, holdout: &'a Holdout) -> Option<&'a Name> {
        let declared = holdout.adjust_by.as_ref()?;
        let phase = self.all().iter().rfind(|phase| phase.holdout == holdout.id);
        phase.map_or(Some(declared), |phase| phase.adjusted_by.as_ref())
    }

    /// The ids under which the whole programme counts something that happened at this time.
    pub fn programme_ids<'a>(&'a self, playbook: &'a Playbook, at: Timestamp) -> Vec<&'a Name> {
        if self.is_untracked() {
            return playbook.holdouts.iter().map(|holdout| &holdout.id).collect();
        }
        self.universal().filter(|phase| phase.includes(at)).map(|phase| &phase.report_id).collect()
    }

    /// Applies an activation of the playbook stored as `id`. Repeating it changes nothing.
    pub fn activate(&mut self, id: &str, playbook: &Playbook, at: Timestamp) {
        let had_universal = self.universal().next().is_some();
        let Some(phases) = &mut self.0 else { return };
        for phase in phases.iter_mut().filter(|phase| phase.ended_at.is_none()) {
            let holdout = playbook.holdouts.iter().find(|holdout| holdout.id == phase.holdout);
            if holdout.is_some_and(|holdout| HoldoutDefinition::new(holdout, playbook) == phase.definition) {
                phase.playbook = id.into();
            } else {
                phase.ended_at = Some(at);
            }
        }
        for holdout in &playbook.holdouts {
            let last = phases.iter().rfind(|phase| phase.holdout == holdout.id);
            if last.is_some_and(|last| last.ended_at.is_none()) {
                continue;
            }
            let definition = HoldoutDefinition::new(holdout, playbook);
            let number = last.map_or(1, |last| last.number + 1);
            let reason =
                last.map_or("the holdout was created", |last| last.definition.describe_change(&definition));
            let sequence = phases.last().map_or(1, |last| last.sequence + 1);
            let adjusted_by = holdout.adjust_by.clone().filter(|_| can_adjust(holdout, phases));
            phases.push(HoldoutPhase {
                holdout: Name::clone(&holdout.id),
                number,
                sequence,
                report_id: report_id(&holdout.id, number),
                reason: reason.to_owned(),
                started_at: at,
                ended_at: None,
                playbook: id.into(),
                inherits_customers: had_universal && holdout.matches.is_none(),
                definition,
                adjusted_by,
            });
        }
        while phases.len() > PHASES_MAX
            && let Some(oldest) = phases.iter().position(|phase| phase.ended_at.is_some())
        {
            phases.remove(oldest);
        }
    }
}

/// Whether nobody was treated under the holdout's salt before its covariate was frozen.
fn can_adjust(holdout: &Holdout, earlier: &[HoldoutPhase]) -> bool {
    let mut same_salt = earlier.iter().filter(|phase| phase.definition.salt == holdout.salt);
    same_salt.all(|phase| phase.holdout == holdout.id && phase.adjusted_by == holdout.adjust_by)
}

impl HoldoutPhase {
    /// Whether an event at this time counts in this phase. Unless it inherits customers, their own exposure is the lower bound.
    pub fn includes(&self, at: Timestamp) -> bool {
        (!self.inherits_customers || self.started_at <= at) && self.ended_at.is_none_or(|end| at < end)
    }
}

impl HoldoutDefinition {
    fn new(holdout: &Holdout, playbook: &Playbook) -> Self {
        let universal = || playbook.holdouts.iter().filter(|other| other.matches.is_none());
        let others = universal().filter(|other| other.id != holdout.id);
        HoldoutDefinition {
            salt: Name::clone(&holdout.salt),
            buckets: holdout.buckets,
            scope: holdout
                .use_case
                .clone()
                .or_else(|| holdout.matches.as_ref().map(Rule::text).map(Name::from)),
            excluded: others.map(|other| (Name::clone(&other.salt), other.buckets)).collect(),
            is_primary: universal().next().is_some_and(|first| first.id == holdout.id),
            adjust_by: holdout.adjust_by.clone(),
        }
    }

    /// Whether the customer is held out; `None` if it is in another universal holdout.
    pub fn holds_out(&self, customer: &str) -> Option<bool> {
        let is_member = |salt: &Name, buckets: u32| bucket(salt, customer) < u64::from(buckets);
        let is_excluded = self.excluded.iter().any(|(salt, buckets)| is_member(salt, *buckets));
        (!is_excluded).then(|| is_member(&self.salt, self.buckets))
    }

    fn describe_change(&self, next: &HoldoutDefinition) -> &'static str {
        let changes = [
            (self.salt != next.salt, "the salt changed"),
            (self.buckets != next.buckets, "the share changed"),
            (self.scope != next.scope, "it withholds other marketing"),
            (self.adjust_by != next.adjust_by, "adjust_by changed"),
            (self != next, "a universal holdout changed"),
        ];
        changes
            .into_iter()
            .find_map(|(has_changed, reason)| has_changed.then_some(reason))
            .unwrap_or("the name was used before")
    }
}
