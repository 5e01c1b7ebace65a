//! A customer's logged decisions as chains of frames. The first frame of a chain is complete; each later one holds what differs
//! from the frame before. Decoding needs the frames of the chain and nothing else: no playbook, no model, and no rule.
//!
//! A frame has the decision's time, id and expiry, its parts and its items (`super::items`). Its inputs follow, the customer's sections
//! and tags, which the store may expire earlier. A part is a byte string, or a reference to the same string in the frame before,
//! which the writer recognises by a 64-bit hash. Tags and derived tags are deltas from those of the frame before.

use super::items::{ItemLayout, put_items, take_items};
use super::withheld;
use crate::effects::{Decision, Item, LoggedDecision};
use crate::state::Input;
use crate::state::encoding::compact::{put_bytes, put_count, put_signed, put_text};
use crate::state::encoding::log_chain::{CHAIN_SPAN_MS, LogChain};
use crate::state::profile::derived_tags::delta::{self as derivations, DirtyDerivations};
use crate::state::profile::tags::delta::{DirtyTags, apply_deltas};
use crate::state::snapshot::logged::{DERIVATIONS, TAGS, join_sections, split_sections};
use playbook::Timestamp;
use playbook::base::decision_request::DecisionRequest;
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// Limits the frames that are read and decoded for one decision.
const CHAIN_FRAMES_MAX: u8 = 32;
/// The first byte of a chain. A row of the first releases starts with a MessagePack list.
pub(super) const CHAIN_VERSION: u8 = 1;
/// Shorter parts are repeated, since their hash would take as much space in the customer's state.
const HASHED_BYTES_MIN: usize = 9;
const FORMAT_NAME: &str = "logged decision";

/// Marks a frame whose inputs follow its items. Earlier releases, which wrote the inputs first, have the section count at this position.
const INPUTS_LAST: usize = 127;
/// Since `ClusterVersion::V2`: the same, with [`ItemLayout::SeparateReasons`].
const SEPARATE_REASONS: usize = 126;
/// The first byte of the inputs. The store replaces expired ones with a zero byte.
const HAS_INPUTS: u8 = 1;

/// Since `ClusterVersion::V2`: the pseudo section number of a delta that replaces the section `derivations`.
const DERIVATIONS_DELTA: u8 = 254;

const NO_TAGS: u8 = 0;
const WHOLE_TAGS: u8 = 1;
const TAG_DELTA: u8 = 2;

/// A decision as it is stored. [`LoggedDecision::decode`] reads the `bytes` of its chain up to it, concatenated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frame {
    /// The time of the chain's first decision, in milliseconds since 1970.
    pub chain_ms: i64,
    /// Distinguishes the customer's chains that begin in the same millisecond.
    pub chain_serial: u64,
    /// Its position in the chain, from 0.
    pub index: u8,
    /// The encoded frame.
    pub bytes: Vec<u8>,
    /// The offset of the inputs in `bytes`.
    pub inputs_at: usize,
}

pub(crate) fn append(chain: &mut LogChain, logged: &LoggedDecision, serial: u64) -> Frame {
    let decision = &*logged.decision;
    let at_ms = logged.decision.at.ms();
    let mut out = Vec::with_capacity(1024);
    // Timestamps never decrease within a chain, so the store can find its frames with a range query.
    let is_in_span = (chain.last_ms..=chain.first_ms + CHAIN_SPAN_MS).contains(&at_ms);
    let has_layout = ItemLayout::from_fingerprints(&chain.item_hashes) == ItemLayout::SeparateReasons;
    if !(is_in_span && has_layout && (1..CHAIN_FRAMES_MAX).contains(&chain.frames)) {
        *chain = LogChain { first_ms: at_ms, serial, tags: DirtyTags::all(), ..LogChain::default() };
        out.push(CHAIN_VERSION);
    }
    put_signed(&mut out, at_ms - chain.last_ms);
    put_signed(&mut out, decision.expires_at.ms() - at_ms);
    put_text(&mut out, &decision.decision_id, "d-");

    let seed = chain.first_ms as u64;
    let previous_hashes = std::mem::take(&mut chain.part_hashes);
    let mut put_part = |out: &mut Vec<u8>, part: &[u8], seed: u64| {
        let hash = (part.len() >= HASHED_BYTES_MIN).then(|| xxh3_64_with_seed(part, seed).to_le_bytes());
        let slot = hash.and_then(|hash| {
            previous_hashes.as_chunks::<8>().0.iter().position(|previous| *previous == hash)
        });
        chain.part_hashes.extend(hash.into_iter().flatten());
        put_count(out, slot.map_or(0, |slot| slot + 1));
        if slot.is_none() {
            put_bytes(out, part, &[]);
        }
    };
    put_part(&mut out, &stable_part(logged).encode(), seed);
    put_part(&mut out, decision.playbook.as_bytes(), seed);
    put_part(&mut out, logged.evidence.as_deref().unwrap_or("").as_bytes(), seed);
    put_part(&mut out, &msgpack::to_vec(&decision.lineage), seed);
    put_part(&mut out, &withheld::encode(&decision.withheld, logged.request.request_id.as_deref()), seed);
    put_count(&mut out, SEPARATE_REASONS);
    chain.item_hashes = put_items(&mut out, &decision.items, &chain.item_hashes, seed).into();

    let inputs_at = out.len();
    out.push(HAS_INPUTS);
    let mut sections = split_sections(&logged.snapshot);
    let tags = sections.iter().position(|(number, _)| *number == TAGS).map(|ix| sections.remove(ix).1);
    put_count(&mut out, sections.len());
    let dirty_derivations = chain.derivations.take();
    for (number, section) in sections {
        let is_derivations = number == DERIVATIONS;
        let delta =
            dirty_derivations.as_ref().filter(|_| is_derivations).and_then(|dirty| dirty.delta(section));
        out.push(if delta.is_some() { DERIVATIONS_DELTA } else { number });
        // Use a different seed, so that a part of the result never refers to the inputs.
        put_part(&mut out, delta.as_deref().unwrap_or(section), !seed);
        if is_derivations {
            chain.derivations = Some(DirtyDerivations::none());
        }
    }

    match tags {
        None => out.push(NO_TAGS),
        Some(tags) => {
            let delta = chain.tags.delta(tags);
            out.push(if delta.is_some() { TAG_DELTA } else { WHOLE_TAGS });
            put_bytes(&mut out, delta.as_deref().unwrap_or(tags), &[]);
        }
    }
    chain.tags = if tags.is_some() { DirtyTags::default() } else { DirtyTags::all() };
    chain.last_ms = at_ms;
    chain.frames += 1;
    Frame {
        chain_ms: chain.first_ms,
        chain_serial: chain.serial,
        index: chain.frames - 1,
        bytes: out,
        inputs_at,
    }
}

/// The decision without the fields that a frame stores separately. It rarely differs between a customer's decisions.
fn stable_part(logged: &LoggedDecision) -> LoggedDecision {
    let decision = &*logged.decision;
    let decision = Decision {
        decision_id: String::new(),
        at: Timestamp::from_ms(0),
        expires_at: Timestamp::from_ms(0),
        playbook: Arc::default(),
        items: Vec::new(),
        withheld: Vec::new(),
        lineage: None,
        channel: decision.channel.clone(),
        counterfactual: decision.counterfactual.clone(),
        line: decision.line.clone(),
        experiment: decision.experiment.clone(),
        overlapping: decision.overlapping.clone(),
        pinned: decision.pinned.clone(),
        holds: decision.holds.clone(),
        ..*decision
    };
    LoggedDecision {
        decision: Arc::new(decision),
        request: DecisionRequest { request_id: None, ..logged.request.clone() },
        snapshot: Vec::new(),
        evidence: logged.evidence.as_ref().map(|_| Arc::default()),
        units_left: logged.units_left.clone(),
        time_zones: logged.time_zones.clone(),
        interactions: logged.interactions.clone(),
        fallback: logged.fallback.clone(),
        address: logged.address.clone(),
        trial: logged.trial.clone(),
        ..*logged
    }
}

/// The last frame read, with its references resolved.
#[derive(Default)]
struct DecodedFrame {
    at_ms: i64,
    expires_at_ms: i64,
    decision_id: String,
    /// The five parts of the decision, then the customer's sections.
    parts: Vec<Vec<u8>>,
    section_numbers: Vec<u8>,
    tags: Vec<u8>,
    tag_deltas: Vec<Vec<u8>>,
    derivations: Vec<u8>,
    derivation_deltas: Vec<Vec<u8>>,
    items: Vec<Item>,
    older_items: Vec<Item>,
    inputs_expired: bool,
}

/// Decodes the last of the frames that follow [`CHAIN_VERSION`].
pub(super) fn decode(frames: &[u8]) -> Result<LoggedDecision, Unreadable> {
    let mut input = Input::new(frames, FORMAT_NAME);
    let mut last = DecodedFrame::default();
    while !input.is_at_end() {
        last.advance(&mut input)?;
    }
    let [stable, playbook, evidence, lineage, varying, sections @ ..] = &last.parts[..] else {
        return Err(input.corrupt_error());
    };
    let unreadable = |error| Unreadable::new(FORMAT_NAME, error);
    let name = |bytes: &[u8]| str::from_utf8(bytes).map(Arc::<str>::from).map_err(|_| input.corrupt_error());
    let mut logged = LoggedDecision::decode_standalone(stable)?;
    let decision = Arc::make_mut(&mut logged.decision);
    decision.decision_id = last.decision_id;
    decision.at = Timestamp::from_ms(last.at_ms);
    decision.expires_at = Timestamp::from_ms(last.expires_at_ms);
    decision.playbook = name(playbook)?;
    decision.items = last.items;
    decision.lineage = msgpack::from_slice(lineage).map_err(unreadable)?;
    (decision.withheld, logged.request.request_id) = withheld::decode(varying)?;
    logged.evidence = logged.evidence.map(|_| name(evidence)).transpose()?;
    if last.inputs_expired {
        return Ok(LoggedDecision { inputs_expired: true, ..logged });
    }
    let tags = apply_deltas(&last.tags, &last.tag_deltas)?;
    let derivations = derivations::apply_deltas(&last.derivations, &last.derivation_deltas)?;
    let others = last.section_numbers.iter().zip(sections).map(|(number, section)| match *number {
        DERIVATIONS_DELTA => (DERIVATIONS, &derivations[..]),
        number => (number, &section[..]),
    });
    logged.snapshot = join_sections(&others.chain([(TAGS, &tags[..])]).collect::<Vec<_>>())?;
    Ok(logged)
}

impl DecodedFrame {
    fn advance(&mut self, input: &mut Input<'_>) -> Result<(), Unreadable> {
        self.at_ms = self.at_ms.wrapping_add(input.signed()?);
        self.expires_at_ms = self.at_ms.wrapping_add(input.signed()?);
        self.decision_id = input.text("d-")?;
        let mut previous_parts = std::mem::take(&mut self.parts);
        previous_parts.retain(|part| part.len() >= HASHED_BYTES_MIN);
        let take_part = |input: &mut Input<'_>| match input.index()?.checked_sub(1) {
            None => input.bytes(&[]),
            Some(slot) => previous_parts.get(slot).cloned().ok_or_else(|| input.corrupt_error()),
        };
        for _ in 0..5 {
            self.parts.push(take_part(input)?);
        }
        let mut sections = input.index()?;
        let are_inputs_last = [INPUTS_LAST, SEPARATE_REASONS].contains(&sections);
        let layout =
            if sections == SEPARATE_REASONS { ItemLayout::SeparateReasons } else { ItemLayout::WholeItems };
        if are_inputs_last {
            self.items = take_items(input, &self.items, &mut self.older_items, layout)?;
            if input.byte()? != HAS_INPUTS {
                self.inputs_expired = true;
                return Ok(());
            }
            sections = input.count()?;
        }
        self.section_numbers.clear();
        for _ in 0..sections {
            let number = input.byte()?;
            let part = take_part(input)?;
            match number {
                DERIVATIONS => (self.derivations, self.derivation_deltas) = (part.clone(), Vec::new()),
                DERIVATIONS_DELTA => self.derivation_deltas.push(part.clone()),
                _ => {}
            }
            self.section_numbers.push(number);
            self.parts.push(part);
        }
        match input.byte()? {
            NO_TAGS => (self.tags, self.tag_deltas) = (Vec::new(), Vec::new()),
            WHOLE_TAGS => (self.tags, self.tag_deltas) = (input.bytes(&[])?, Vec::new()),
            TAG_DELTA => self.tag_deltas.extend(Some(input.bytes(&[])?).filter(|delta| !delta.is_empty())),
            _ => return Err(input.corrupt_error()),
        }
        if !are_inputs_last {
            self.items = take_items(input, &self.items, &mut self.older_items, layout)?;
        }
        Ok(())
    }
}
