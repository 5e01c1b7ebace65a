//! The second model tier as an immutable, content-addressed table of interactions between tags and offers.
//!
//! Decisions log its id so that they can be replayed. For scoring, see [`crate::offer_model`].

use crate::binary_features::BinaryFeature;
use crate::challenger::ChallengerResult;
use crate::history::HistoryTable;
use crate::supplement::TableSupplement;
use crate::table::content_id;
use playbook::base::msgpack;
use playbook::base::timestamp::Timestamp;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::Name;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;

/// Weights are stored in thousandths, which keeps tables small and identical on every machine.
pub const FIXED_POINT_SCALE: f64 = 1_000.0;

/// An intercept, and a weight for each feature, in thousandths.
pub type Weights = (i32, Vec<i16>);

/// A table of weights.
#[derive(Clone, Debug, PartialEq)]
pub struct InteractionTable {
    id: Name,
    pub body: InteractionBody,
    /// The other models and the diagnostics, encoded after the weights.
    pub supplement: TableSupplement,
    bytes: Vec<u8>,
}

/// The contents of a table. Weights are log-odds in thousandths.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct InteractionBody {
    /// Its input features.
    pub features: Vec<BinaryFeature>,
    /// The intercept shared by all offers.
    #[serde(rename = "start")]
    pub intercept: i32,
    /// The weights shared by all offers, by feature.
    pub shared: Vec<i16>,
    /// By offer: an intercept, and a weight for each feature.
    pub offers: BTreeMap<Name, (i32, Vec<i16>)>,
    /// The total number of matured outcomes so far.
    pub outcomes: u64,
    /// The number of most recent outcomes used for training.
    #[serde(rename = "learned_from")]
    pub training_size: u64,
    /// The training time.
    pub learned_at: Timestamp,
    /// The result of its check against the base tier.
    #[serde(rename = "standing")]
    pub check_result: ChallengerResult,
}

impl InteractionTable {
    /// Encodes the weights and the higher tiers as an immutable table.
    pub fn freeze(body: InteractionBody, supplement: TableSupplement) -> InteractionTable {
        let mut bytes = Vec::new();
        if let Some(extension) = &supplement.extension {
            let (mut body, mut extension) = (body.clone(), extension.clone());
            body.offers.values_mut().chain(extension.families.values_mut()).for_each(compress_zeros);
            msgpack::write(&mut bytes, &body);
            msgpack::write(&mut bytes, &supplement);
            msgpack::write_named(&mut bytes, &extension);
        } else {
            msgpack::write(&mut bytes, &body);
            if supplement != TableSupplement::default() {
                msgpack::write(&mut bytes, &supplement);
            }
        }
        InteractionTable { id: content_id(&bytes), body, supplement, bytes }
    }

    /// Decodes a table and verifies its content hash.
    ///
    /// # Errors
    /// [`Unreadable`] if it is corrupt, has another id, or is of a newer version.
    pub fn read(expected_id: &str, bytes: &[u8]) -> Result<InteractionTable, Unreadable> {
        let id = content_id(bytes);
        if *id != *expected_id {
            let detail = format!("expected {expected_id}, found {id}");
            return Err(Unreadable::new("table of interactions", detail));
        }
        let mut input = msgpack::Reader::new(bytes);
        let mut body = InteractionBody::deserialize(&mut input)
            .map_err(|error| Unreadable::new("table of interactions", error))?;

        // Higher tiers written by a newer release are ignored: the weights suffice to decide.
        let mut supplement = TableSupplement::default();
        if let Ok(stored) = TableSupplement::deserialize(&mut input) {
            supplement = TableSupplement { extension: input.read().ok(), ..stored };
        }
        if let Some(extension) = &mut supplement.extension {
            let rows = body.offers.values_mut().chain(extension.families.values_mut());
            rows.for_each(|weights| expand_zeros(weights, body.features.len()));
        }

        let is_complete = |weights: &Vec<i16>| weights.len() == body.features.len();
        if !is_complete(&body.shared) || !body.offers.values().all(|(_, weights)| is_complete(weights)) {
            return Err(Unreadable::new("table of interactions", "it lacks weights"));
        }
        if !supplement.is_valid(body.features.len()) {
            return Err(Unreadable::new("table of interactions", "its upper model tiers are damaged"));
        }
        Ok(InteractionTable { id, body, supplement, bytes: bytes.to_vec() })
    }

    /// SHA-256 of the bytes, hexadecimal.
    pub fn id(&self) -> &Name {
        &self.id
    }

    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// Keeps what was learned from live responses.
    pub fn without_history(&self) -> InteractionTable {
        let mut supplement = self.supplement.clone();
        if let Some(extension) = &mut supplement.extension {
            extension.history_id = None;
            extension.history = None;
            extension.history_lines.clear();
        }
        InteractionTable::freeze(self.body.clone(), supplement)
    }

    /// The history that the table builds on. A reader has to [attach](Self::attach_history) it.
    pub fn history_id(&self) -> Option<&Name> {
        self.supplement.extension.as_ref()?.history_id.as_ref()
    }

    pub fn history(&self) -> Option<&Arc<HistoryTable>> {
        self.supplement.extension.as_ref()?.history.as_ref()
    }

    /// Supplies the table that [`Self::history_id`] names.
    pub fn attach_history(&mut self, history: Arc<HistoryTable>) {
        assert_eq!(self.history_id(), Some(history.id()), "a table gets the history that it names");
        self.supplement.extension.get_or_insert_default().history = Some(history);
    }
}

/// Replaces each run of zeros by one zero and its length.
fn compress_zeros((_, weights): &mut Weights) {
    let runs = weights.chunk_by(|a, b| *a == 0 && *b == 0);
    *weights =
        runs.flat_map(|run| [Some(run[0]), (run[0] == 0).then_some(run.len() as i16)]).flatten().collect();
}

/// Reverts [`compress_zeros`]. Stops beyond `length`, which a damaged row may exceed.
fn expand_zeros((_, weights): &mut Weights, length: usize) {
    let mut stored = std::mem::take(weights).into_iter();
    while let Some(weight) = stored.next().filter(|_| weights.len() <= length) {
        let count = if weight == 0 { stored.next().unwrap_or(0).max(0) } else { 1 };
        weights.extend(std::iter::repeat_n(weight, count as usize));
    }
}

/// Converts a stored weight to log-odds.
pub fn log_odds(weight: impl Into<f64>) -> f64 {
    weight.into() / FIXED_POINT_SCALE
}
