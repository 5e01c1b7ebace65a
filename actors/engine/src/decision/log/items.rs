//! Lossless encoding of a frame's items: one flag byte per item, then the fields that the flags do not determine.
//!
//! An item whose offer, terms and texts appear in the previous frame is stored as a reference. Any other is delta-encoded against
//! its neighbour, which usually shares part of its price, wording and reasons.

use crate::effects::{Item, ReasonText};
use crate::state::Input;
use crate::state::encoding::compact::{Trend, finite, put_bytes, put_count, put_number, put_text};
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use playbook::base::value_map::ValueMap;
use playbook::{Name, Value};
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The item's position in the frame before, plus one; 0 for a new item.
const SLOT: u8 = 0x0f;
const SAME_PROPENSITY: u8 = 0x10;
const PROBABILITY_AS_PREDICTED: u8 = 0x20;
const PRIORITY_AS_PREDICTED: u8 = 0x40;
const RANK_IS_POSITION: u8 = 0x80;

/// The code that precedes each reason. Codes from `REASON_REFERENCE_BASE` up refer to another reason in the same frame.
const NEW_REASON: usize = 0;
const NEW_REASON_WITHOUT_TAG: usize = 1;
const REASON_REFERENCE_BASE: usize = 2;

/// Items kept from before the previous frame: the lists of two other channels.
const OLDER_MAX: usize = 26;
const FINGERPRINT_WORDS: usize = 3;

/// What a frame can refer to.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ItemLayout {
    /// Unchanged items of the previous frame. It is only read.
    WholeItems,
    /// Since `ClusterVersion::V2`: also items with other reasons, which quote tags, or another contact id. After the flags, one bit for
    /// each item marks the references that these follow.
    ///
    /// A frame that repeats no item, as in another channel, moves the previous ones to a list of older items. An item without a slot starts
    /// with its position there, plus one, or with 0.
    SeparateReasons,
}

impl ItemLayout {
    /// The layout of the chain that has these fingerprints. Only the newer one has a byte before them, the number of items.
    pub(super) fn from_fingerprints(fingerprints: &[u8]) -> Self {
        if fingerprints.len().is_multiple_of(8) {
            ItemLayout::WholeItems
        } else {
            ItemLayout::SeparateReasons
        }
    }
}

/// Writes the items with [`ItemLayout::SeparateReasons`]. Returns their fingerprints, to be passed as `previous` to the next call.
pub(super) fn put_items(out: &mut Vec<u8>, items: &[Item], previous: &[u8], seed: u64) -> Vec<u8> {
    let (count, hashes) = previous.split_first().unwrap_or((&0, &[]));
    let (previous, older) = hashes
        .as_chunks::<8>()
        .0
        .split_at_checked(usize::from(*count) * FINGERPRINT_WORDS)
        .unwrap_or_default();
    let previous = previous.as_chunks::<FINGERPRINT_WORDS>().0.iter().take(SLOT.into());
    let mut fingerprints = Vec::with_capacity(1 + (items.len() * FINGERPRINT_WORDS + OLDER_MAX) * 8);
    fingerprints.push(items.len().min(SLOT.into()) as u8);

    let mut older_positions = Vec::with_capacity(items.len());
    let mut scratch = Vec::with_capacity(512);
    let mut all_flags = Vec::with_capacity(items.len());
    let mut new_reasons = vec![0; items.len().div_ceil(8)];
    let mut trend = Trend::default();
    for (position, item) in items.iter().enumerate() {
        let fingerprint = fingerprint(item, seed, &mut scratch);
        if position < usize::from(SLOT) {
            fingerprints.extend_from_slice(fingerprint.as_flattened());
        }
        older_positions.push(older.iter().position(|hash| *hash == fingerprint[0]));

        let same_item = previous.clone().enumerate().find(|(_, other)| other[0] == fingerprint[0]);
        if same_item.is_some_and(|(_, other)| other[2] != fingerprint[2]) {
            new_reasons[position / 8] |= 1 << (position % 8);
        }

        let flag = |flag: u8, is_set: bool| if is_set { flag } else { 0 };
        all_flags.push(
            same_item.map_or(0, |(slot, _)| slot as u8 + 1)
                | flag(SAME_PROPENSITY, same_item.is_some_and(|(_, other)| other[1] == fingerprint[1]))
                | flag(
                    PROBABILITY_AS_PREDICTED,
                    item.shown_probability.to_bits() == trend.predicted().to_bits(),
                )
                | flag(PRIORITY_AS_PREDICTED, item.priority.to_bits() == predicted_priority(item).to_bits())
                | flag(RANK_IS_POSITION, item.rank == position + 1),
        );
        trend.record(item.shown_probability);
    }

    put_count(out, items.len());
    out.extend_from_slice(&all_flags);
    out.extend_from_slice(&new_reasons);

    let is_other_list = all_flags.iter().all(|flags| flags & SLOT == 0);
    let moved = previous.filter(|_| is_other_list).map(|fingerprint| &fingerprint[0]);
    fingerprints.extend(moved.chain(older).take(OLDER_MAX).flatten());

    let flagged = || items.iter().zip(all_flags.iter().copied()).enumerate();
    let unchanged = || {
        let repeated =
            flagged().filter(|(position, (_, flags))| flags & SLOT != 0 && !is_set(&new_reasons, *position));
        repeated.map(|(_, (item, _))| item)
    };
    let mut reasons: Vec<&ReasonText> = unchanged().flat_map(|item| &item.reasons).collect();

    let blank = blank();
    let mut trend = Trend::default();
    let mut neighbour = unchanged().next().unwrap_or(&blank);
    for (position, (item, flags)) in flagged() {
        let is_repeated = flags & SLOT != 0;
        let older_position = older_positions[position].filter(|_| !is_repeated);
        if !is_repeated {
            put_count(out, older_position.map_or(0, |position| position + 1));
        }
        if !is_repeated && older_position.is_none() {
            put_new(out, item, neighbour, &mut reasons);
        } else if !is_repeated || is_set(&new_reasons, position) {
            put_count(out, item.reasons.len() << 1 | usize::from(item.contact_id.is_some()));
            item.contact_id.iter().for_each(|id| put_text(out, id, "c-"));
            put_reasons(out, item, &mut reasons);
        }

        // The numbers that the flags do not determine.
        if flags & SAME_PROPENSITY == 0 {
            put_number(out, item.propensity, 0.0);
        }
        if flags & PROBABILITY_AS_PREDICTED == 0 {
            put_number(out, item.shown_probability, trend.predicted());
        }
        if flags & PRIORITY_AS_PREDICTED == 0 {
            put_number(out, item.priority, predicted_priority(item));
        }
        if flags & RANK_IS_POSITION == 0 {
            put_count(out, item.rank);
        }

        trend.record(item.shown_probability);
        neighbour = item;
    }
    fingerprints
}

/// The hash of what a reference stands for, the propensity, and the hash of the reasons and contact id.
fn fingerprint(item: &Item, seed: u64, scratch: &mut Vec<u8>) -> [[u8; 8]; FINGERPRINT_WORDS] {
    let propensity = item.propensity.to_le_bytes();
    let hash = |bytes: &[u8]| xxh3_64_with_seed(bytes, seed).to_le_bytes();
    scratch.clear();
    put_common_fields(scratch, item, None);
    let prefix = script_prefix(item);
    let script = prefix.unwrap_or(&item.script);
    msgpack::write(scratch, &(&item.offer, item.value, item.stored_content(), script, prefix.is_some()));
    let reasons_at = scratch.len();
    msgpack::write(scratch, &(&item.reasons, &item.contact_id));
    [hash(&scratch[..reasons_at]), propensity, hash(&scratch[reasons_at..])]
}

fn is_set(bits: &[u8], position: usize) -> bool {
    bits.get(position / 8).is_some_and(|byte| byte >> (position % 8) & 1 == 1)
}

/// Reads what [`put_items`] wrote, given the items of the frame before. Updates the `older` items.
pub(super) fn take_items(
    input: &mut Input<'_>,
    previous: &[Item],
    older: &mut Vec<Item>,
    layout: ItemLayout,
) -> Result<Vec<Item>, Unreadable> {
    let mut flagged = Vec::new();
    for _ in 0..input.count()? {
        let flags = input.byte()?;
        let slot = usize::from(flags & SLOT).checked_sub(1);
        flagged.push((
            slot.map(|slot| previous.get(slot).ok_or_else(|| input.corrupt_error())).transpose()?,
            flags,
        ));
    }
    let new_reasons =
        input.take(if layout == ItemLayout::WholeItems { 0 } else { flagged.len().div_ceil(8) })?;
    let unchanged = || {
        let candidates = flagged.iter().enumerate().filter(|(position, _)| !is_set(new_reasons, *position));
        candidates.filter_map(|(_, (item, _))| *item)
    };
    let mut reasons: Vec<ReasonText> = unchanged().flat_map(|item| item.reasons.iter().cloned()).collect();
    let blank = blank();
    let mut trend = Trend::default();
    let mut items = Vec::<Item>::new();
    for &(referenced, flags) in &flagged {
        let neighbour = items.last().or_else(|| unchanged().next()).unwrap_or(&blank);
        let mut item = match referenced {
            Some(referenced) if is_set(new_reasons, items.len()) => {
                take_with_new_reasons(input, referenced, &mut reasons)?
            }
            Some(referenced) => referenced.clone(),
            None if layout == ItemLayout::WholeItems => take_new(input, neighbour, &mut reasons)?,
            None => match input.index()?.checked_sub(1) {
                Some(position) => {
                    let referenced = older.get(position).ok_or_else(|| input.corrupt_error())?;
                    take_with_new_reasons(input, referenced, &mut reasons)?
                }
                None => take_new(input, neighbour, &mut reasons)?,
            },
        };
        let mut number =
            |flag: u8, predicted| if flags & flag == 0 { input.number(predicted) } else { Ok(predicted) };
        if flags & SAME_PROPENSITY == 0 {
            item.propensity = number(SAME_PROPENSITY, 0.0)?;
        }
        item.shown_probability = number(PROBABILITY_AS_PREDICTED, trend.predicted())?;
        item.priority = number(PRIORITY_AS_PREDICTED, predicted_priority(&item))?;
        item.rank = if flags & RANK_IS_POSITION == 0 { input.index()? } else { items.len() + 1 };
        trend.record(item.shown_probability);
        items.push(item);
    }
    if layout == ItemLayout::SeparateReasons && flagged.iter().all(|(item, _)| item.is_none()) {
        older.splice(..0, previous.iter().take(SLOT.into()).cloned());
        older.truncate(OLDER_MAX);
    }
    Ok(items)
}

fn put_new<'a>(out: &mut Vec<u8>, item: &'a Item, neighbour: &Item, reasons: &mut Vec<&'a ReasonText>) {
    put_text(out, &item.offer, &neighbour.offer);
    put_bytes(out, &common_fields(item), &common_fields(neighbour));
    put_number(out, item.value, neighbour.value);
    let fields = text_fields(item.stored_content()).zip(text_fields(neighbour.stored_content()));
    let fields = fields
        .filter(|(current, other)| current.iter().map(|field| field.0).eq(other.iter().map(|field| field.0)));
    let prefix = script_prefix(item);
    put_count(
        out,
        item.reasons.len() << 2 | usize::from(prefix.is_some()) << 1 | usize::from(fields.is_some()),
    );
    match fields {
        Some((current, other)) => {
            current.iter().zip(other).for_each(|(current, other)| put_text(out, current.1, other.1));
        }
        None => put_bytes(
            out,
            &msgpack::to_vec(item.stored_content()),
            &msgpack::to_vec(neighbour.stored_content()),
        ),
    }
    put_text(out, prefix.unwrap_or(&item.script), &predicted_prefix(&item.offer, neighbour));
    put_reasons(out, item, reasons);
}

/// `reasons` holds those that the frame has so far.
fn put_reasons<'a>(out: &mut Vec<u8>, item: &'a Item, reasons: &mut Vec<&'a ReasonText>) {
    for reason in &item.reasons {
        match (
            reasons.iter().position(|existing| existing.text == reason.text && existing.tag == reason.tag),
            &reason.tag,
        ) {
            (Some(ix), _) => put_count(out, REASON_REFERENCE_BASE + ix),
            (None, tag) => {
                put_count(out, if tag.is_some() { NEW_REASON } else { NEW_REASON_WITHOUT_TAG });
                tag.iter().for_each(|tag| put_text(out, tag, ""));
                put_text(out, &reason.text, &predicted_reason(tag.as_ref()));
                reasons.push(reason);
            }
        }
        put_number(out, reason.contribution, 0.0);
    }
}

fn take_new(
    input: &mut Input<'_>,
    neighbour: &Item,
    reasons: &mut Vec<ReasonText>,
) -> Result<Item, Unreadable> {
    let unreadable = |error| Unreadable::new("logged decision", error);
    let offer: Name = input.text(&neighbour.offer)?.into();
    let common = input.bytes(&common_fields(neighbour))?;
    let mut common = msgpack::Reader::new(&common);
    let (kind, action, contact_id, context_weight, lever, price, partner_pays, plan) =
        common.read().map_err(unreadable)?;
    let effect = if common.is_at_end() { None } else { Some(common.read().map_err(unreadable)?) };
    let value = input.number(neighbour.value)?;
    let header = input.index()?;
    let content = match text_fields(neighbour.stored_content()).filter(|_| header & 1 != 0) {
        Some(fields) => {
            let field = |(name, text): (&str, &str)| Ok((name.to_owned(), Value::Text(input.text(text)?)));
            Value::Map(fields.into_iter().map(field).collect::<Result<ValueMap, Unreadable>>()?)
        }
        None => msgpack::from_slice(&input.bytes(&msgpack::to_vec(neighbour.stored_content()))?)
            .map_err(unreadable)?,
    };
    let mut script = input.text(&predicted_prefix(&offer, neighbour))?;
    let item_reasons = take_reasons(input, header >> 2, reasons)?;
    if header & 2 != 0 {
        script = script_with_reasons(&script, &item_reasons);
    }
    let rank = 0;
    let propensity = 0.0;
    let priority = 0.0;
    let shown_probability = 0.0;
    let reasons = item_reasons;
    Ok(Item {
        rank,
        offer,
        kind,
        action,
        contact_id,
        propensity,
        context_weight,
        value,
        lever,
        priority,
        shown_probability,
        price,
        content,
        reference: None,
        script,
        reasons,
        partner_pays,
        plan,
        effect,
    })
}

fn take_with_new_reasons(
    input: &mut Input<'_>,
    referenced: &Item,
    reasons: &mut Vec<ReasonText>,
) -> Result<Item, Unreadable> {
    let header = input.index()?;
    let contact_id = (header & 1 != 0).then(|| input.text("c-")).transpose()?;
    let item_reasons = take_reasons(input, header >> 1, reasons)?;
    let script = script_prefix(referenced)
        .map_or_else(|| referenced.script.clone(), |prefix| script_with_reasons(prefix, &item_reasons));
    Ok(Item { contact_id, script, reasons: item_reasons, ..referenced.clone() })
}

fn take_reasons(
    input: &mut Input<'_>,
    count: usize,
    reasons: &mut Vec<ReasonText>,
) -> Result<Vec<ReasonText>, Unreadable> {
    let mut item_reasons = Vec::new();
    for _ in 0..count {
        let position = match input.index()? {
            code @ (NEW_REASON | NEW_REASON_WITHOUT_TAG) => {
                let tag = (code == NEW_REASON).then(|| input.text("").map(Name::from)).transpose()?;
                let text = input.text(&predicted_reason(tag.as_ref()))?;
                reasons.push(ReasonText { text, tag, contribution: 0.0 });
                reasons.len() - 1
            }
            code => code - REASON_REFERENCE_BASE,
        };
        let reason = reasons.get(position).ok_or_else(|| input.corrupt_error())?;
        item_reasons.push(ReasonText { contribution: input.number(0.0)?, ..reason.clone() });
    }
    Ok(item_reasons)
}

/// The inverse of [`script_prefix`].
fn script_with_reasons(prefix: &str, reasons: &[ReasonText]) -> String {
    format!("{prefix}{}.", Vec::from_iter(reasons.iter().map(|reason| &*reason.text)).join("; "))
}

/// The fields that neighbours tend to share.
fn put_common_fields(out: &mut Vec<u8>, item: &Item, contact_id: Option<&str>) {
    let Item { kind, action, context_weight, lever, price, partner_pays, plan, .. } = item;
    msgpack::write(out, &(kind, action, contact_id, context_weight, lever, price, partner_pays, plan));
    if let Some(effect) = &item.effect {
        msgpack::write(out, effect);
    }
}

fn common_fields(item: &Item) -> Vec<u8> {
    let mut out = Vec::with_capacity(64);
    put_common_fields(&mut out, item, item.contact_id.as_deref());
    out
}

/// The content's fields, if all of them are text.
fn text_fields(content: &Value) -> Option<Vec<(&str, &str)>> {
    let Value::Map(fields) = content else { return None };
    let texts = fields.iter().map(|(name, value)| match value {
        Value::Text(text) => Some((name, text.as_str())),
        _ => None,
    });
    texts.collect()
}

/// The text before the reasons, if the script ends with them.
fn script_prefix(item: &Item) -> Option<&str> {
    let mut reasons = item.reasons.iter().rev();
    let prefix = item.script.strip_suffix('.')?.strip_suffix(&*reasons.next()?.text)?;
    reasons.try_fold(prefix, |prefix, reason| prefix.strip_suffix("; ")?.strip_suffix(&*reason.text))
}

/// An offer without a title is presented by its id.
fn predicted_prefix(offer: &str, neighbour: &Item) -> String {
    let prefix = script_prefix(neighbour).unwrap_or(&neighbour.script);
    prefix.strip_prefix(&*neighbour.offer).map_or_else(|| prefix.to_owned(), |rest| [offer, rest].concat())
}

/// A tag without a label is presented by its id.
fn predicted_reason(tag: Option<&Name>) -> String {
    tag.map_or_else(String::new, |tag| [&**tag, ": "].concat())
}

fn predicted_priority(item: &Item) -> f64 {
    finite(match item.effect {
        Some(effect) => effect * item.context_weight * item.lever,
        None => item.propensity * item.context_weight * item.value * item.lever,
    })
}

/// The neighbour of the first item. Its fields are part of the stored format.
fn blank() -> Item {
    Item { kind: "offer".into(), action: "show".into(), context_weight: 1.0, lever: 1.0, ..Item::default() }
}
