//! The tag vector of version 1: delta-encoded numbers and times, and values prefixed by their kind.

use crate::state::encoding::packed::SectionReader;
use crate::state::profile::tags::TagVector;
use crate::state::section::SectionBytes;
use playbook::base::unreadable::Unreadable;
use playbook::base::varint::unzigzag;
use playbook::{Name, TagNumber, TagValue, Timestamp};

const FORMAT_NAME: &str = "tag vector";

/// Kind bytes. Never reuse one.
mod kind {
    pub const INT: u8 = 0;
    pub const NUMBER_32: u8 = 1;
    pub const NUMBER_64: u8 = 2;
    pub const FALSE: u8 = 3;
    pub const TRUE: u8 = 4;
    pub const ENUM: u8 = 5;
    pub const TEXT: u8 = 6;
    pub const TIME: u8 = 7;
    pub const NUMBER_INT: u8 = 8;
}

pub(in crate::state::snapshot) fn decode(bytes: &[u8]) -> Result<TagVector, Unreadable> {
    let section = SectionBytes::new(&bytes.into(), 0..bytes.len());
    let mut input = SectionReader::new(&section, FORMAT_NAME);
    let source_count = input.count(1)?;
    let sources =
        (0..source_count).map(|_| input.text().map(Into::into)).collect::<Result<Vec<Name>, _>>()?;
    let entry_count = input.count(4)?;
    let mut tags = TagVector::default();
    let mut number = 0u32;
    let mut as_of = 0i64;
    for ix in 0..entry_count {
        let step = u32::try_from(input.unsigned()?).map_err(|_| unreadable("a tag number is too large"))?;
        if ix > 0 && step == 0 {
            return Err(unreadable("a tag is duplicated"));
        }
        number = number.checked_add(step).ok_or_else(|| unreadable("a tag number is too large"))?;
        as_of = as_of.wrapping_add(unzigzag(input.unsigned()?));
        let source = usize::try_from(input.unsigned()?).ok().and_then(|ix| sources.get(ix));
        let source = source.ok_or_else(|| unreadable("no such source"))?;
        let value = read_value(&mut input)?;
        tags.put(TagNumber(number), value, Timestamp::from_ms(as_of), source);
    }
    input.end()?;
    Ok(tags)
}

fn unreadable(detail: &str) -> Unreadable {
    Unreadable::new(FORMAT_NAME, detail)
}

fn read_value(input: &mut SectionReader<'_>) -> Result<TagValue, Unreadable> {
    let [kind] = read_array(input)?;
    Ok(match kind {
        kind::INT => TagValue::Int(unzigzag(input.unsigned()?)),
        kind::NUMBER_INT => TagValue::Number(unzigzag(input.unsigned()?) as f64),
        kind::NUMBER_32 => TagValue::Number(f64::from(f32::from_le_bytes(read_array(input)?))),
        kind::NUMBER_64 => TagValue::Number(f64::from_le_bytes(read_array(input)?)),
        kind::FALSE => TagValue::Bool(false),
        kind::TRUE => TagValue::Bool(true),
        kind::ENUM => {
            TagValue::Enum(u16::try_from(input.unsigned()?).map_err(|_| unreadable("no such enum value"))?)
        }
        kind::TEXT => TagValue::Text(input.text()?.into()),
        kind::TIME => TagValue::Time(Timestamp::from_ms(unzigzag(input.unsigned()?))),
        other => return Err(Unreadable::new(FORMAT_NAME, format!("kind {other} is of a newer version"))),
    })
}

fn read_array<const N: usize>(input: &mut SectionReader<'_>) -> Result<[u8; N], Unreadable> {
    let mut array = [0; N];
    array.copy_from_slice(input.take(N)?);
    Ok(array)
}
