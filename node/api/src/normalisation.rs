//! Reports which terms of a request were normalised to another spelling.
//!
//! Informational only: the customer's turn applies the same vocabulary itself ([`playbook::vocabulary`]).

use engine::command::external_contact::ExternalContact;
use playbook::Vocabulary;
use playbook::base::consent::ConsentRecord;
use playbook::base::decision_request::DecisionRequest;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Stands for every channel or purpose that a word could have meant.
const ANY: &str = "any";

/// A word of a request that was normalised.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnderstoodWord {
    /// The field, such as `channel` or `[1].purpose`.
    pub field: String,
    /// As it was written.
    pub written: String,
    /// What it counts as; `any` for a word that the playbook does not have: everything that it could have meant.
    #[serde(rename = "as")]
    pub counts_as: String,
}

impl UnderstoodWord {
    fn differing(field: impl Into<String>, written: &str, counts_as: &str) -> Option<Self> {
        (written != counts_as).then(|| UnderstoodWord {
            field: field.into(),
            written: written.to_owned(),
            counts_as: counts_as.to_owned(),
        })
    }

    /// The normalised terms of a decision request. Rejected terms are reported in the error instead.
    pub fn in_question(asked: &DecisionRequest, words: &Vocabulary) -> Vec<Self> {
        let Ok(understood) = words.normalize_request(asked) else { return Vec::new() };
        let channel = Self::differing("channel", &asked.channel, &understood.channel);
        let purpose = asked.purpose.as_ref().zip(understood.purpose.as_ref());
        let purpose = purpose.and_then(|(written, word)| Self::differing("purpose", written, word));
        channel.into_iter().chain(purpose).collect()
    }

    /// Those of consents, each field with its place in the list.
    pub fn in_consents(said: &[ConsentRecord], words: &Vocabulary) -> Vec<Self> {
        let mut found = Vec::new();
        for (place, record) in said.iter().enumerate() {
            let mut understood = words.normalize_consent(record);
            if let [first, others @ ..] = &words.expand_opt_out(record, said)[..] {
                understood.channel = first.channel.clone();
                if words.purposes.is_unknown(&record.purpose) {
                    understood.purpose = if others.is_empty() { first.purpose.clone() } else { ANY.into() };
                }
            }
            found.extend(Self::differing(format!("[{place}].purpose"), &record.purpose, &understood.purpose));
            found.extend(Self::differing(format!("[{place}].channel"), &record.channel, &understood.channel));
        }
        found
    }

    /// Those of a contact that another tool made.
    pub fn in_contact(told: &ExternalContact, words: &Vocabulary) -> Vec<Self> {
        let fields =
            [("channel", &told.channel, &words.channels), ("purpose", &told.purpose, &words.purposes)];
        let differing = fields.into_iter().filter_map(|(field, written, list)| {
            let counts_as = if list.is_unknown(written) { ANY.into() } else { list.canonical(written) };
            Self::differing(field, written, &counts_as)
        });
        differing.collect()
    }
}
