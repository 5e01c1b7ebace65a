//! The items of a frame, without loss: a byte of flags for each, then for each what the flags do not give.
//!
//! An item whose offer, terms, words and reasons were in the frame before is a reference to it. Any other is coded against its
//! neighbour, which usually has the same price, wording and reasons in part.

use crate::compact::{Input, Trend, finite, put_bytes, put_count, put_number, put_text};
use crate::decision::{Item, ReasonText};
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;
use playbook::base::value::{Name, Value};
use playbook::base::value_map::ValueMap;
use xxhash_rust::xxh3::xxh3_64_with_seed;

/// The item's position in the frame before, plus one; 0 for a new item.
const SLOT: u8 = 0x0f;
const SAME_PROPENSITY: u8 = 0x10;
const PROBABILITY_AS_PREDICTED: u8 = 0x20;
const PRIORITY_AS_PREDICTED: u8 = 0x40;
const RANK_IS_POSITION: u8 = 0x80;

/// How a reason begins. Greater numbers refer to a reason of the same frame.
const NEW_REASON: usize = 0;
const NEW_REASON_WITHOUT_TAG: usize = 1;
const KNOWN_REASONS: usize = 2;

/// Writes the items, and returns what the next call needs as `known`.
pub(super) fn put_items(out: &mut Vec<u8>, items: &[Item], known: &[u8], seed: u64) -> Vec<u8> {
    let known = known.as_chunks::<8>().0.as_chunks::<2>().0;
    let (mut remembered, mut scratch) = (Vec::with_capacity(items.len() * 16), Vec::with_capacity(512));
    let (mut all_flags, mut trend) = (Vec::with_capacity(items.len()), Trend::default());
    for (position, item) in items.iter().enumerate() {
        scratch.clear();
        put_terms(&mut scratch, item);
        msgpack::write(
            &mut scratch,
            &(&item.offer, item.value, item.stored_content(), &item.script, &item.reasons),
        );
        let (hash, propensity) =
            (xxh3_64_with_seed(&scratch, seed).to_le_bytes(), item.propensity.to_le_bytes());
        remembered.extend_from_slice([hash, propensity].as_flattened());
        let slot = known.iter().take(SLOT.into()).position(|[known, _]| *known == hash);
        let flag = |flag: u8, is_set: bool| if is_set { flag } else { 0 };
        all_flags.push(
            slot.map_or(0, |slot| slot as u8 + 1)
                | flag(SAME_PROPENSITY, slot.is_some_and(|slot| known[slot][1] == propensity))
                | flag(
                    PROBABILITY_AS_PREDICTED,
                    item.shown_probability.to_bits() == trend.predicted().to_bits(),
                )
                | flag(PRIORITY_AS_PREDICTED, item.priority.to_bits() == product(item).to_bits())
                | flag(RANK_IS_POSITION, item.rank == position + 1),
        );
        trend.record(item.shown_probability);
    }
    put_count(out, items.len());
    out.extend_from_slice(&all_flags);

    let flagged = || items.iter().zip(all_flags.iter().copied());
    let repeated = || flagged().filter(|(_, flags)| flags & SLOT != 0).map(|(item, _)| item);
    let mut reasons: Vec<&ReasonText> = repeated().flat_map(|item| &item.reasons).collect();
    let (blank, mut trend) = (blank(), Trend::default());
    let mut neighbour = repeated().next().unwrap_or(&blank);
    for (item, flags) in flagged() {
        if flags & SLOT == 0 {
            put_new(out, item, neighbour, &mut reasons);
        }
        if flags & SAME_PROPENSITY == 0 {
            put_number(out, item.propensity, 0.0);
        }
        if flags & PROBABILITY_AS_PREDICTED == 0 {
            put_number(out, item.shown_probability, trend.predicted());
        }
        if flags & PRIORITY_AS_PREDICTED == 0 {
            put_number(out, item.priority, product(item));
        }
        if flags & RANK_IS_POSITION == 0 {
            put_count(out, item.rank);
        }
        trend.record(item.shown_probability);
        neighbour = item;
    }
    remembered
}

/// Reads what [`put_items`] wrote, given the items of the frame before.
pub(super) fn take_items(input: &mut Input<'_>, before: &[Item]) -> Result<Vec<Item>, Unreadable> {
    let mut flagged = Vec::new();
    for _ in 0..input.count()? {
        let flags = input.byte()?;
        let slot = usize::from(flags & SLOT).checked_sub(1);
        flagged.push((
            slot.map(|slot| before.get(slot).ok_or_else(|| input.corrupt_error())).transpose()?,
            flags,
        ));
    }
    let repeated = || flagged.iter().filter_map(|(item, _)| *item);
    let mut reasons: Vec<ReasonText> = repeated().flat_map(|item| item.reasons.iter().cloned()).collect();
    let (blank, mut trend, mut items) = (blank(), Trend::default(), Vec::<Item>::new());
    for &(known, flags) in &flagged {
        let neighbour = items.last().or_else(|| repeated().next()).unwrap_or(&blank);
        let mut item = match known {
            Some(known) => known.clone(),
            None => take_new(input, neighbour, &mut reasons)?,
        };
        let mut number =
            |flag: u8, predicted| if flags & flag == 0 { input.number(predicted) } else { Ok(predicted) };
        if flags & SAME_PROPENSITY == 0 {
            item.propensity = number(SAME_PROPENSITY, 0.0)?;
        }
        item.shown_probability = number(PROBABILITY_AS_PREDICTED, trend.predicted())?;
        item.priority = number(PRIORITY_AS_PREDICTED, product(&item))?;
        item.rank = if flags & RANK_IS_POSITION == 0 { input.index()? } else { items.len() + 1 };
        trend.record(item.shown_probability);
        items.push(item);
    }
    Ok(items)
}

fn put_new<'a>(out: &mut Vec<u8>, item: &'a Item, neighbour: &Item, reasons: &mut Vec<&'a ReasonText>) {
    put_text(out, &item.offer, &neighbour.offer);
    put_bytes(out, &terms(item), &terms(neighbour));
    put_number(out, item.value, neighbour.value);
    let fields = texts(item.stored_content()).zip(texts(neighbour.stored_content()));
    let fields =
        fields.filter(|(own, other)| own.iter().map(|field| field.0).eq(other.iter().map(|field| field.0)));
    let lead = script_lead(item);
    put_count(
        out,
        item.reasons.len() << 2 | usize::from(lead.is_some()) << 1 | usize::from(fields.is_some()),
    );
    match fields {
        Some((own, other)) => own.iter().zip(other).for_each(|(own, other)| put_text(out, own.1, other.1)),
        None => put_bytes(
            out,
            &msgpack::to_vec(item.stored_content()),
            &msgpack::to_vec(neighbour.stored_content()),
        ),
    }
    put_text(out, lead.unwrap_or(&item.script), &predicted_lead(&item.offer, neighbour));
    for reason in &item.reasons {
        match (
            reasons.iter().position(|known| known.text == reason.text && known.tag == reason.tag),
            &reason.tag,
        ) {
            (Some(known), _) => put_count(out, KNOWN_REASONS + known),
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
    let terms = input.bytes(&terms(neighbour))?;
    let mut terms = msgpack::Reader::new(&terms);
    let (kind, action, contact_id, context_weight, lever, price, partner_pays, plan) =
        terms.read().map_err(unreadable)?;
    let effect = if terms.is_at_end() { None } else { Some(terms.read().map_err(unreadable)?) };
    let (value, header) = (input.number(neighbour.value)?, input.index()?);
    let content = match texts(neighbour.stored_content()).filter(|_| header & 1 != 0) {
        Some(fields) => {
            let field = |(name, text): (&str, &str)| Ok((name.to_owned(), Value::Text(input.text(text)?)));
            Value::Map(fields.into_iter().map(field).collect::<Result<ValueMap, Unreadable>>()?)
        }
        None => msgpack::from_slice(&input.bytes(&msgpack::to_vec(neighbour.stored_content()))?)
            .map_err(unreadable)?,
    };
    let mut script = input.text(&predicted_lead(&offer, neighbour))?;
    let mut own = Vec::new();
    for _ in 0..header >> 2 {
        let position = match input.index()? {
            code @ (NEW_REASON | NEW_REASON_WITHOUT_TAG) => {
                let tag = (code == NEW_REASON).then(|| input.text("").map(Name::from)).transpose()?;
                let text = input.text(&predicted_reason(tag.as_ref()))?;
                reasons.push(ReasonText { text, tag, contribution: 0.0 });
                reasons.len() - 1
            }
            known => known - KNOWN_REASONS,
        };
        let reason = reasons.get(position).ok_or_else(|| input.corrupt_error())?;
        own.push(ReasonText { contribution: input.number(0.0)?, ..reason.clone() });
    }
    if header & 2 != 0 {
        script += &own.iter().map(|reason| &*reason.text).collect::<Vec<_>>().join("; ");
        script.push('.');
    }
    let (rank, propensity, priority, shown_probability, reasons) = (0, 0.0, 0.0, 0.0, own);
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

/// The fields that neighbours tend to share.
fn put_terms(out: &mut Vec<u8>, item: &Item) {
    let Item { kind, action, contact_id, context_weight, lever, price, partner_pays, plan, .. } = item;
    msgpack::write(out, &(kind, action, contact_id, context_weight, lever, price, partner_pays, plan));
    if let Some(effect) = &item.effect {
        msgpack::write(out, effect);
    }
}

fn terms(item: &Item) -> Vec<u8> {
    let mut out = Vec::with_capacity(64);
    put_terms(&mut out, item);
    out
}

/// The fields of a content that has only texts.
fn texts(content: &Value) -> Option<Vec<(&str, &str)>> {
    let Value::Map(fields) = content else { return None };
    let texts = fields.iter().map(|(name, value)| match value {
        Value::Text(text) => Some((name, text.as_str())),
        _ => None,
    });
    texts.collect()
}

/// What precedes the reasons in a script that ends with them.
fn script_lead(item: &Item) -> Option<&str> {
    let mut reasons = item.reasons.iter().rev();
    let lead = item.script.strip_suffix('.')?.strip_suffix(&*reasons.next()?.text)?;
    reasons.try_fold(lead, |lead, reason| lead.strip_suffix("; ")?.strip_suffix(&*reason.text))
}

/// An offer without a title is presented by its id.
fn predicted_lead(offer: &str, neighbour: &Item) -> String {
    let lead = script_lead(neighbour).unwrap_or(&neighbour.script);
    lead.strip_prefix(&*neighbour.offer).map_or_else(|| lead.to_owned(), |rest| [offer, rest].concat())
}

/// A tag without a label is presented by its id.
fn predicted_reason(tag: Option<&Name>) -> String {
    tag.map_or_else(String::new, |tag| [&**tag, ": "].concat())
}

fn product(item: &Item) -> f64 {
    finite(match item.effect {
        Some(effect) => effect * item.context_weight * item.lever,
        None => item.propensity * item.context_weight * item.value * item.lever,
    })
}

/// The neighbour of the first item. Its fields are part of the stored format.
fn blank() -> Item {
    Item { kind: "offer".into(), action: "show".into(), context_weight: 1.0, lever: 1.0, ..Item::default() }
}
