//! A columnar encoding for the facts of a turn with a decision, whose offers would repeat their field names in MessagePack.
//!
//! Neighbouring maps with the same fields form a table that names them once; each value is coded against the one above it.
//! Readers unpack it to the MessagePack format used by all other turns.

use super::{Fact, FactFields, FactValue};
use crate::state::encoding::compact::{Input, Trend, put_count, put_number, put_signed, put_text};
use playbook::base::msgpack;
use playbook::base::unreadable::Unreadable;

/// Field names and values that take one byte. Their positions are stored: only append.
#[rustfmt::skip]
const DICTIONARY: [&str; 38] = [
    "offer", "propensity", "shown_probability", "price", "decision", "channel", "direction", "playbook", "arm", "basis",
    "offers", "withheld", "decision_id", "inbound", "outbound", "optimised", "test", "control", "full", "context_only",
    "not_eligible", "placement", "purpose", "experiment", "experiment_arm", "withheld_offer", "request_id", "contact_id",
    "contact", "state", "reserved", "kind", "marketing", "counts", "origin", "campaign", "round", "request",
];

const TEXT: u8 = 0;
const SYMBOL: u8 = 1;
const NUMBER: u8 = 2;
const BOOL: u8 = 3;
const NAMES: u8 = 4;
const LIST: u8 = 5;

/// The maximum nesting of lists. Facts need two levels.
const DEPTH_MAX: u8 = 8;
/// MessagePack's markers of a list and a map with a 32-bit length.
const MSGPACK_LIST: u8 = 0xdd;
const MSGPACK_MAP: u8 = 0xdf;

pub(super) fn pack_bodies(facts: &[Fact]) -> Vec<u8> {
    let mut out = Vec::with_capacity(512);
    put_count(&mut out, facts.len());
    for fact in facts {
        put_symbol(&mut out, fact.kind.as_str());
        put_signed(&mut out, fact.at.ms());
        put_table(&mut out, &[&fact.body]);
    }
    out
}

pub(super) fn pack_personal(facts: &[Fact]) -> Vec<u8> {
    let mut out = Vec::with_capacity(64);
    put_list(&mut out, &facts.iter().map(|fact| &fact.personal).collect::<Vec<_>>());
    out
}

pub(super) fn unpack_bodies(packed: &[u8]) -> Result<Vec<u8>, Unreadable> {
    let mut input = Input::new(packed, "facts");
    let mut out = Vec::with_capacity(packed.len() * 5);
    let count = input.count()?;
    put_header(&mut out, MSGPACK_LIST, count);
    for _ in 0..count {
        put_header(&mut out, MSGPACK_LIST, 3);
        msgpack::write(&mut out, &*take_symbol(&mut input)?);
        msgpack::write(&mut out, &input.signed()?);
        unpack_table(&mut input, &mut out, 1, 0)?;
    }
    Ok(out)
}

pub(super) fn unpack_personal(packed: &[u8]) -> Result<Vec<u8>, Unreadable> {
    let mut out = Vec::with_capacity(128);
    unpack_list(&mut Input::new(packed, "facts"), &mut out, 0)?;
    Ok(out)
}

fn put_list(out: &mut Vec<u8>, rows: &[&FactFields]) {
    let same_fields = |a: &&FactFields, b: &&FactFields| {
        let mut pairs = a.0.iter().zip(&b.0);
        !a.0.is_empty()
            && a.0.len() == b.0.len()
            && pairs.all(|((a, x), (b, y))| a == b && type_of(x) == type_of(y))
    };
    put_count(out, rows.len());
    for table in rows.chunk_by(same_fields) {
        put_count(out, table.len());
        put_table(out, table);
    }
}

/// Writes one or more maps with the same fields.
fn put_table(out: &mut Vec<u8>, rows: &[&FactFields]) {
    put_count(out, rows[0].0.len());
    let mut columns = Vec::with_capacity(rows[0].0.len());
    for (name, value) in &rows[0].0 {
        put_symbol(out, name);
        out.push(type_of(value));
        columns.push((type_of(value), first_prediction(name), Trend::default()));
    }
    for row in rows {
        for ((_, value), (value_type, previous, trend)) in row.0.iter().zip(&mut columns) {
            match value {
                FactValue::Text(symbol) if *value_type == SYMBOL => put_symbol(out, symbol),
                FactValue::Text(text) => put_text(out, text, std::mem::replace(previous, &**text)),
                FactValue::Time(text) => put_text(out, text, std::mem::replace(previous, &**text)),
                FactValue::Number(number) => {
                    put_number(out, *number, trend.predicted());
                    trend.record(*number);
                }
                FactValue::Bool(flag) => out.push(u8::from(*flag)),
                FactValue::Names(names) => {
                    put_count(out, names.len());
                    names.iter().for_each(|name| put_symbol(out, name));
                }
                FactValue::List(list) => put_list(out, &list.iter().collect::<Vec<_>>()),
            }
        }
    }
}

fn unpack_list(input: &mut Input<'_>, out: &mut Vec<u8>, depth: u8) -> Result<(), Unreadable> {
    let mut remaining = input.count()?;
    put_header(out, MSGPACK_LIST, remaining);
    while remaining > 0 {
        let rows = input.count()?;
        remaining =
            remaining.checked_sub(rows).filter(|_| depth < DEPTH_MAX).ok_or_else(|| input.corrupt_error())?;
        unpack_table(input, out, rows, depth + 1)?;
    }
    Ok(())
}

fn unpack_table(input: &mut Input<'_>, out: &mut Vec<u8>, rows: usize, depth: u8) -> Result<(), Unreadable> {
    let mut columns = Vec::new();
    for _ in 0..input.count()? {
        let name = take_symbol(input)?;
        let previous = first_prediction(&name).to_owned();
        columns.push((name, input.byte()?, previous, Trend::default()));
    }
    for _ in 0..rows {
        put_header(out, MSGPACK_MAP, columns.len());
        for (name, value_type, previous, trend) in &mut columns {
            msgpack::write(out, &**name);
            match *value_type {
                SYMBOL => msgpack::write(out, &*take_symbol(input)?),
                TEXT => {
                    *previous = input.text(previous)?;
                    msgpack::write(out, previous.as_str());
                }
                NUMBER => {
                    let number = input.number(trend.predicted())?;
                    trend.record(number);
                    msgpack::write(out, &number);
                }
                BOOL => msgpack::write(out, &(input.byte()? != 0)),
                NAMES => {
                    let count = input.count()?;
                    put_header(out, MSGPACK_LIST, count);
                    for _ in 0..count {
                        msgpack::write(out, &*take_symbol(input)?);
                    }
                }
                LIST => unpack_list(input, out, depth)?,
                _ => return Err(input.corrupt_error()),
            }
        }
    }
    Ok(())
}

fn type_of(value: &FactValue) -> u8 {
    match value {
        FactValue::Text(text) if DICTIONARY.contains(&&**text) => SYMBOL,
        FactValue::Text(_) | FactValue::Time(_) => TEXT,
        FactValue::Number(_) => NUMBER,
        FactValue::Bool(_) => BOOL,
        FactValue::Names(_) => NAMES,
        FactValue::List(_) => LIST,
    }
}

/// The prediction for a column's first value. With its prefix predicted, an id is pure hex and packs into half the space.
fn first_prediction(field: &str) -> &'static str {
    match field {
        "decision_id" => "d-",
        "contact_id" => "c-",
        _ => "",
    }
}

fn put_symbol(out: &mut Vec<u8>, symbol: &str) {
    let position = DICTIONARY.iter().position(|candidate| *candidate == symbol);
    put_count(out, position.map_or(0, |position| position + 1));
    if position.is_none() {
        put_text(out, symbol, "");
    }
}

fn take_symbol(input: &mut Input<'_>) -> Result<std::borrow::Cow<'static, str>, Unreadable> {
    match input.index()?.checked_sub(1) {
        None => input.text("").map(Into::into),
        Some(position) => {
            DICTIONARY.get(position).map(|symbol| (*symbol).into()).ok_or_else(|| input.corrupt_error())
        }
    }
}

fn put_header(out: &mut Vec<u8>, marker: u8, length: usize) {
    out.push(marker);
    out.extend((length as u32).to_be_bytes());
}
