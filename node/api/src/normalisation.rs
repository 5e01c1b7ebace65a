//! Reports which terms of a request were normalised to another spelling.
//!
//! Informational only: the customer's turn applies the same vocabulary itself ([`playbook::vocabulary`]).

use engine::policy::external_contact::ExternalContact;
use playbook::Vocabulary;
use playbook::base::consent::ConsentRecord;
use playbook::base::decision_request::DecisionRequest;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// The reported value of an unknown term, which applies to every channel or purpose that it could mean.
const ANY: &str = "any";

/// A term in a request that was normalised to the playbook's spelling.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct UnderstoodWord {
    /// The field, such as `channel` or `[1].purpose`.
    pub field: String,
    /// The term as it was sent.
    pub written: String,
    /// The normalised term. `any` means that the playbook does not have the term, so it applies to everything that it could mean.
    #[serde(rename = "as")]
    pub counts_as: String,
}

impl UnderstoodWord {
    fn if_changed(field: impl Into<String>, original: &str, canonical: &str) -> Option<Self> {
        (original != canonical).then(|| UnderstoodWord {
            field: field.into(),
            written: original.to_owned(),
            counts_as: canonical.to_owned(),
        })
    }

    /// The normalised terms of a decision request. Rejected terms are reported in the error instead.
    pub fn in_request(request: &DecisionRequest, vocabulary: &Vocabulary) -> Vec<Self> {
        let Ok(normalised) = vocabulary.normalize_request(request) else { return Vec::new() };
        let channel = Self::if_changed("channel", &request.channel, &normalised.channel);
        let purpose = request.purpose.as_ref().zip(normalised.purpose.as_ref());
        let purpose =
            purpose.and_then(|(original, canonical)| Self::if_changed("purpose", original, canonical));
        channel.into_iter().chain(purpose).collect()
    }

    /// The normalised terms of consent records. Each field is prefixed with its record's index.
    pub fn in_consents(records: &[ConsentRecord], vocabulary: &Vocabulary) -> Vec<Self> {
        let mut terms = Vec::new();
        for (ix, record) in records.iter().enumerate() {
            let mut normalised = vocabulary.normalize_consent(record);
            if let [first, others @ ..] = &vocabulary.expand_opt_out(record, records)[..] {
                normalised.channel = first.channel.clone();
                if vocabulary.purposes.is_unknown(&record.purpose) {
                    normalised.purpose = if others.is_empty() { first.purpose.clone() } else { ANY.into() };
                }
            }
            terms.extend(Self::if_changed(format!("[{ix}].purpose"), &record.purpose, &normalised.purpose));
            terms.extend(Self::if_changed(format!("[{ix}].channel"), &record.channel, &normalised.channel));
        }
        terms
    }

    /// The normalised terms of an external contact.
    pub fn in_contact(contact: &ExternalContact, vocabulary: &Vocabulary) -> Vec<Self> {
        let fields = [
            ("channel", &contact.channel, &vocabulary.channels),
            ("purpose", &contact.purpose, &vocabulary.purposes),
        ];
        let terms = fields.into_iter().filter_map(|(field, original, list)| {
            let canonical = if list.is_unknown(original) { ANY.into() } else { list.canonical(original) };
            Self::if_changed(field, original, &canonical)
        });
        terms.collect()
    }
}
