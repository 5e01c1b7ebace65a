//! Writes a decision's items as JSON, with the same bytes as serde gives for [`ItemAnswer`](node_api::decision::ItemAnswer).
//!
//! The items are most of a response. Copying them into their API form, and escaping each key, took a twentieth of a decision.

use engine::decision::Item;
use node_api::decision::DecisionAnswer;
use node_api::plan::PlanAnswer;
use playbook::Playbook;
use serde::Serialize;
use serde_json::Result;

/// No text can contain this, since a text's quotes are escaped.
const NO_ITEMS: &str = r#","items":[]"#;
/// Enough for most items, so that the buffer does not grow.
const ITEM_BYTES: usize = 768;

/// The JSON of `frame`, which has no items, with these. Their titles are those of the playbook.
pub fn to_json(frame: &DecisionAnswer, items: &[Item], playbook: Option<&Playbook>) -> Result<Vec<u8>> {
    let frame = serde_json::to_string(frame)?;
    let (head, tail) = frame.split_once(NO_ITEMS).expect("the frame has an empty list of items");

    let mut json = Writer(Vec::with_capacity(frame.len() + ITEM_BYTES * items.len()));
    json.literal(head);
    json.literal(r#","items":["#);
    for (position, item) in items.iter().enumerate() {
        json.literal(if position == 0 { "{" } else { ",{" });
        json.item(item)?;
        if let Some(offer) = playbook.and_then(|playbook| playbook.offer(&item.offer)) {
            json.field(r#","title":"#, &*offer.title)?;
        }
        json.literal("}");
    }
    json.literal("]");
    json.literal(tail);
    Ok(json.0)
}

struct Writer(Vec<u8>);

impl Writer {
    fn item(&mut self, item: &Item) -> Result<()> {
        self.field(r#""rank":"#, &item.rank)?;
        self.field(r#","offer":"#, &*item.offer)?;
        self.field(r#","kind":"#, &*item.kind)?;
        self.field(r#","action":"#, &*item.action)?;
        self.field(r#","contact_id":"#, &item.contact_id)?;

        self.field(r#","propensity":"#, &item.propensity)?;
        self.field(r#","context_weight":"#, &item.context_weight)?;
        self.field(r#","value":"#, &item.value)?;
        self.field(r#","lever":"#, &item.lever)?;
        self.field(r#","priority":"#, &item.priority)?;
        if let Some(effect) = &item.effect {
            self.field(r#","effect":"#, effect)?;
        }
        self.field(r#","shown_probability":"#, &item.shown_probability)?;

        self.field(r#","price":"#, &item.price)?;
        self.field(r#","content":"#, &item.content)?;
        self.field(r#","script":"#, item.script.as_str())?;

        self.literal(r#","reasons":["#);
        for (position, reason) in item.reasons.iter().enumerate() {
            self.field(if position == 0 { r#"{"text":"# } else { r#",{"text":"# }, reason.text.as_str())?;
            self.field(r#","tag":"#, &reason.tag)?;
            self.field(r#","contribution":"#, &reason.contribution)?;
            self.literal("}");
        }
        self.literal("]");

        self.field(r#","partner_pays":"#, &item.partner_pays)?;
        self.field(r#","plan":"#, &item.plan.as_ref().map(PlanAnswer::from_terms))
    }

    #[inline]
    fn field<T: Serialize + ?Sized>(&mut self, key: &str, value: &T) -> Result<()> {
        self.literal(key);
        serde_json::to_writer(&mut self.0, value)
    }

    #[inline]
    fn literal(&mut self, text: &str) {
        self.0.extend_from_slice(text.as_bytes());
    }
}

#[cfg(test)]
mod tests;
