//! The phases of experiments. A phase is a period in which an experiment's definition stays the same, and has its own counts.
//!
//! Phases depend only on the sequence of activations, so all nodes number them identically. Storage is handled elsewhere.

use crate::base::hold::{Hold, HoldCause};
use crate::base::msgpack;
use crate::base::timestamp::Timestamp;
use crate::base::value::Name;
use crate::contents::{ANY_CHANNEL, Content};
use crate::experiments::Experiment;
use crate::extras::Variant;
use crate::holdout_phases::HoldoutPhases;
use crate::{Contents, Playbook, Rule};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// The phases kept per experiment, at about 300 bytes each.
const PHASES_MAX: usize = 20;
/// Beyond this many phases in total, the experiments that were removed first are forgotten.
const PHASES_TOTAL_MAX: usize = 2_000;
/// Separates the experiment from the number in a [`report_id`].
const SEPARATOR: &str = "#phase";
/// The author of a hold that a stop rule has set.
const STOP_RULE: &str = "its rule";

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Phases {
    pub experiments: ExperimentPhases,
    pub holdouts: HoldoutPhases,
}

/// The phases of current and removed experiments, oldest first. An experiment that is not listed is in phase 1.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ExperimentPhases(BTreeMap<Name, Vec<Phase>>);

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Phase {
    /// From 1.
    pub number: u32,
    pub cause: PhaseCause,
    pub started_at: Timestamp,
    /// When the next phase started, or the experiment was removed.
    pub ended_at: Option<Timestamp>,
    /// The last playbook of the phase.
    pub playbook: Name,
    /// The phase in which the name was last reused. Only that renews `budget` and `contacts_max`.
    pub budget_phase: u32,
    /// The phase in which the experiment itself last changed. Only that overrules its stop rule.
    stop_phase: u32,
    definition: Definition,
    /// The declared covariate, unless a treatment under the same salt may have changed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub adjusted_by: Option<Name>,
}

/// Why a phase started.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PhaseCause {
    Created,
    Reused,
    Salt,
    Shares,
    Participants,
    Treatment,
    OfferContent,
    Adjustment,
}

/// Hashes of the settings that a phase's counts depend on. They are stored, so their inputs must not change in later releases.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
struct Definition {
    salt: u64,
    shares: u64,
    segment: u64,
    ramp_buckets: u64,
    treatment: u64,
    /// The content of the tested offers, which is shown in arms that do not override it.
    offer_content: u64,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    adjust_by: Option<u64>,
}

/// The id under which a phase is counted. The first phase uses the experiment's id.
pub fn report_id(experiment: &Name, number: u32) -> Name {
    if number == 1 { Name::clone(experiment) } else { format!("{experiment}{SEPARATOR}{number}").into() }
}

/// The inverse of [`report_id`].
pub fn parse_report_id(id: &str) -> (&str, u32) {
    let parts = id.rsplit_once(SEPARATOR);
    parts.and_then(|(experiment, number)| Some((experiment, number.parse().ok()?))).unwrap_or((id, 1))
}

impl Phases {
    pub fn for_experiment(&self, experiment: &str) -> &[Phase] {
        self.experiments.0.get(experiment).map_or(&[], Vec::as_slice)
    }

    /// The [`report_id`] of the latest phase.
    pub fn report_id(&self, experiment: &Name) -> Name {
        report_id(experiment, self.for_experiment(experiment).last().map_or(1, |phase| phase.number))
    }

    /// The tag by which the experiment is adjusted now.
    pub fn adjusted_by<'a>(&'a self, experiment: &'a Experiment) -> Option<&'a Name> {
        let declared = experiment.adjust_by.as_ref()?;
        self.for_experiment(&experiment.id).last().map_or(Some(declared), |phase| phase.adjusted_by.as_ref())
    }

    /// Whether a moment belongs to the phase with this [`report_id`]. Once the next phase starts, its customers get another treatment.
    pub fn includes(&self, report_id: &str, at: Timestamp) -> bool {
        let (experiment, number) = parse_report_id(report_id);
        let mut phases = self.for_experiment(experiment).iter().rev();
        phases.find(|phase| phase.started_at <= at).map_or(1, |phase| phase.number) == number
    }

    /// The author of the hold with which the experiment's rule would stop it now.
    pub fn stop_author(&self, experiment: &str) -> Name {
        match self.for_experiment(experiment).last().map_or(1, |phase| phase.stop_phase) {
            1 => STOP_RULE.into(),
            number => format!("{STOP_RULE} of phase {number}").into(),
        }
    }

    /// Whether a stop rule has set this hold for another definition of the experiment.
    pub fn is_outdated_stop(&self, hold: &Hold) -> bool {
        hold.cause() == HoldCause::Experiment
            && hold.by.starts_with(STOP_RULE)
            && hold.by != self.stop_author(&hold.subject)
    }

    /// Applies an activation of the playbook stored as `id`. Repeating it changes nothing.
    pub fn activate(&mut self, id: &str, playbook: &Playbook, at: Timestamp) {
        self.holdouts.activate(id, playbook, at);
        let is_removed = |name: &Name| playbook.experiments.iter().all(|experiment| experiment.id != *name);
        let removed = self.experiments.0.iter_mut().filter(|(name, _)| is_removed(name));
        for last in removed.filter_map(|(_, phases)| phases.last_mut()) {
            last.ended_at.get_or_insert(at);
        }
        for experiment in &playbook.experiments {
            let definition = Definition::new(experiment, playbook);
            let adjusted_by =
                experiment.adjust_by.clone().filter(|_| self.can_adjust(experiment, definition.salt));
            let first = Phase { definition, adjusted_by, ..Phase::first(id, at) };
            let is_running = experiment.enabled && experiment.until.is_none_or(|until| at < until);
            let phases = self.experiments.0.entry(Name::clone(&experiment.id)).or_default();
            let Some(last) = phases.last_mut() else {
                phases.push(first);
                continue;
            };
            // Adopting the winner changes the offer's content and stops the experiment. The result must remain.
            let cause = last.detect_change(&first.definition);
            match cause.filter(|cause| is_running || *cause != PhaseCause::OfferContent) {
                Some(cause) => {
                    last.ended_at.get_or_insert(at);
                    let next = last.successor(cause, first);
                    phases.push(next);
                    phases.drain(..phases.len().saturating_sub(PHASES_MAX));
                }
                None => {
                    last.playbook = first.playbook;
                    last.definition.ramp_buckets = last.definition.ramp_buckets.max(experiment.ramp_buckets);
                }
            }
        }
        self.evict_oldest();
    }

    /// Records that an experiment was in a playbook from before phases were kept. Call it for the latest playbook first.
    pub fn backdate(&mut self, experiment: Name, playbook: &str, [from, to]: [Timestamp; 2]) {
        let ended = || vec![Phase { ended_at: Some(to), ..Phase::first(playbook, from) }];
        self.experiments.0.entry(experiment).or_insert_with(ended)[0].started_at = from;
    }

    /// Whether nobody was treated under the experiment's salt, which has this hash, before its covariate was frozen.
    fn can_adjust(&self, experiment: &Experiment, salt: u64) -> bool {
        self.experiments.0.iter().all(|(id, phases)| {
            let mut same_salt = phases.iter().filter(|phase| phase.definition.salt == salt);
            same_salt.all(|phase| *id == experiment.id && phase.adjusted_by == experiment.adjust_by)
        })
    }

    fn evict_oldest(&mut self) {
        while self.experiments.0.values().map(Vec::len).sum::<usize>() > PHASES_TOTAL_MAX {
            let removed =
                self.experiments.0.iter().filter_map(|(name, phases)| Some((phases.last()?.ended_at?, name)));
            let Some(oldest) = removed.min().map(|(_, name)| Name::clone(name)) else { return };
            self.experiments.0.remove(&oldest);
        }
    }
}

impl Phase {
    fn first(playbook: &str, at: Timestamp) -> Self {
        Phase {
            number: 1,
            cause: PhaseCause::Created,
            started_at: at,
            ended_at: None,
            playbook: playbook.into(),
            budget_phase: 1,
            stop_phase: 1,
            definition: Definition::default(),
            adjusted_by: None,
        }
    }

    fn detect_change(&self, next: &Definition) -> Option<PhaseCause> {
        let current = &self.definition;
        // A larger ramp moves nobody, and a ramp of 0 is a stop.
        let loses_participants = (1..current.ramp_buckets).contains(&next.ramp_buckets);
        let changes = [
            (self.ended_at.is_some(), PhaseCause::Reused),
            (current.salt != next.salt, PhaseCause::Salt),
            (current.shares != next.shares, PhaseCause::Shares),
            (current.segment != next.segment || loses_participants, PhaseCause::Participants),
            (current.treatment != next.treatment, PhaseCause::Treatment),
            (current.adjust_by != next.adjust_by, PhaseCause::Adjustment),
            (current.offer_content != next.offer_content, PhaseCause::OfferContent),
        ];
        changes.into_iter().find_map(|(has_changed, cause)| has_changed.then_some(cause))
    }

    fn successor(&self, cause: PhaseCause, next: Phase) -> Phase {
        let number = self.number + 1;
        let budget_phase = if cause == PhaseCause::Reused { number } else { self.budget_phase };
        let stop_phase = if cause == PhaseCause::OfferContent { self.stop_phase } else { number };
        Phase { number, cause, budget_phase, stop_phase, ..next }
    }
}

impl PhaseCause {
    /// A clause that can follow "because".
    pub fn description(self) -> &'static str {
        match self {
            PhaseCause::Created => "the experiment was created",
            PhaseCause::Reused => "the name was used before",
            PhaseCause::Salt => "the salt changed",
            PhaseCause::Shares => "the arms or their shares changed",
            PhaseCause::Participants => "the participants changed",
            PhaseCause::Treatment => "the content or ranking of an arm changed",
            PhaseCause::OfferContent => "the content of a tested offer changed",
            PhaseCause::Adjustment => "adjust_by changed",
        }
    }
}

impl Definition {
    fn new(experiment: &Experiment, playbook: &Playbook) -> Self {
        let mut shares = Vec::new();
        let mut treatment = Vec::new();
        let mut offer_content = Vec::new();
        for arm in &experiment.arms {
            msgpack::write(&mut shares, &(&arm.id, arm.upto_bucket));
            msgpack::write(&mut treatment, &(arm.explore, &arm.list));
            for lever in &arm.levers {
                let scope = &lever.scope;
                msgpack::write(&mut treatment, &(&scope.group, &scope.family, &scope.offer, lever.percent));
            }
            for (id, contents) in &arm.content {
                msgpack::write(&mut treatment, id);
                write_contents(&mut treatment, contents, &|_| true);
                let mut translations: &[Variant] = &[];
                if let Some(offer) = playbook.offer(id) {
                    write_contents(&mut offer_content, &offer.content, &|key| is_replaced(key, contents));
                    translations = offer.variants();
                } else if let Some((_, _, step)) = playbook.message_step(id) {
                    msgpack::write(&mut offer_content, &step.content);
                    translations = &step.variants;
                }
                for variant in arm.variants.get(id).into_iter().flatten() {
                    msgpack::write(&mut treatment, &variant.language);
                    write_contents(&mut treatment, &variant.content, &|_| true);
                    for base in translations.iter().filter(|base| base.language == variant.language) {
                        write_contents(&mut offer_content, &base.content, &|key| {
                            is_replaced(key, &variant.content)
                        });
                    }
                }
            }
        }
        Definition {
            salt: xxh3_64(experiment.salt.as_bytes()),
            shares: xxh3_64(&shares),
            segment: xxh3_64(experiment.segment.as_ref().map_or("", Rule::text).as_bytes()),
            ramp_buckets: experiment.ramp_buckets,
            treatment: xxh3_64(&treatment),
            offer_content: xxh3_64(&offer_content),
            adjust_by: experiment.adjust_by.as_ref().map(|tag| xxh3_64(tag.as_bytes())),
        }
    }
}

/// Whether an arm's content may be presented instead of the offer's content for a channel or placement.
fn is_replaced(key: &str, by: &Contents) -> bool {
    by.keys().any(|arm_key| {
        [arm_key, key].contains(&ANY_CHANNEL) || arm_key.split(':').next() == key.split(':').next()
    })
}

fn write_contents(out: &mut Vec<u8>, contents: &Contents, is_included: &dyn Fn(&str) -> bool) {
    for key in contents.keys().filter(|key| is_included(key)) {
        msgpack::write(out, &(key, contents.get(key).map(Content::value)));
    }
}
