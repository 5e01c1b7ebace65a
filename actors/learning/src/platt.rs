//! Platt scaling: an intercept and a slope that turn a given score into the log-odds that live outcomes show.
//!
//! It calibrates the history's scores and those of imported models, in each channel.

use crate::InteractionTable;
use playbook::models::ImportedModel;
use playbook::{Name, Playbook};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use xxhash_rust::xxh3::xxh3_64;

/// Since `ClusterVersion::V3`. The default changes nothing.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Line {
    pub intercept: f64,
    pub slope: f64,
}

/// Since `ClusterVersion::V3`: the calibration of an offer's imported model.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct ImportedCalibration {
    /// The fingerprint of the model that it was fitted to.
    pub model: u64,
    pub by_channel: BTreeMap<Name, Line>,
}

impl Default for Line {
    fn default() -> Self {
        Line { intercept: 0.0, slope: 1.0 }
    }
}

impl Line {
    #[inline]
    pub fn apply(self, score: f64) -> f64 {
        self.intercept + self.slope * score
    }
}

impl ImportedCalibration {
    /// By offer index. A model that the table was not fitted to is taken as it is. Empty for a table of an earlier release, which adds its
    /// weights to imported models too.
    pub(crate) fn by_offer(playbook: &Playbook, table: &InteractionTable) -> BTreeMap<usize, Self> {
        let calibration = |model: &ImportedModel| {
            let offer = model.offer.as_ref()?;
            let stored = table.supplement.extension.as_ref()?.imported.get(offer);
            let current = stored.filter(|stored| stored.model == fingerprint(model));
            Some((playbook.offer_ix(offer)?, current.cloned().unwrap_or_default()))
        };
        playbook.models.iter().filter_map(calibration).collect()
    }

    pub(crate) fn in_channel(&self, channel: &str) -> Line {
        self.by_channel.get(channel).copied().unwrap_or_default()
    }
}

/// Changes with every import, which sets `since`.
pub fn fingerprint(model: &ImportedModel) -> u64 {
    let since = model.since.map_or(0, playbook::Timestamp::ms);
    let parts = [
        since as u64,
        model.base.to_bits(),
        model.tag.0.into(),
        model.inputs.len() as u64,
        model.trees.len() as u64,
    ];
    xxh3_64(parts.map(u64::to_le_bytes).as_flattened())
}
