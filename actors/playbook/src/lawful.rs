//! The lawful bases (GDPR article 6(1)) and permitted purposes of tags.
//!
//! A tag without a basis is covered by consent to profiling. For consents, see `engine::state::profile::consent`. For deletion when one
//! ends, see `engine::profile::lawful_basis`.

use crate::base::case_folding::is_same_name;
use crate::base::value::Name;
use std::fmt;

crate::string_enum! {
    /// The legal grounds for storing a tag.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum LawfulBasisKind {
        /// The customer consented, and may withdraw.
        Consent = "consent",
        /// Necessary to perform a contract with the customer.
        Contract = "contract",
        /// Required by law.
        LegalObligation = "legal_obligation",
        /// Necessary to protect somebody's life.
        VitalInterests = "vital_interests",
        /// Necessary for a task in the public interest.
        PublicTask = "public_task",
        /// Our interest outweighs the customer's.
        LegitimateInterest = "legitimate_interest",
    }
}

/// The lawful basis of a tag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LawfulBasis {
    pub kind: LawfulBasisKind,
    /// The purpose that needs the customer's consent. Set only for [`LawfulBasisKind::Consent`].
    pub consent: Option<Name>,
    /// The purposes of the offers that may read the tag; empty for all.
    pub purposes: Vec<Name>,
}

impl LawfulBasis {
    /// Whether an offer of this purpose may read the tag.
    pub fn permits(&self, purpose: &str) -> bool {
        self.purposes.is_empty() || self.purposes.iter().any(|permitted| **permitted == *purpose)
    }
}

/// `contract`, or `consent to enrichment`.
impl fmt::Display for LawfulBasis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.kind.as_str())?;
        self.consent.iter().try_for_each(|purpose| write!(f, " to {purpose}"))
    }
}

/// The purposes that a tenant in an opt-out market pursues without consent, each with its lawful basis.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DefaultBases(pub Vec<(Name, LawfulBasisKind)>);

impl DefaultBases {
    /// The basis of a purpose; `None` if it needs consent.
    pub fn get(&self, purpose: &str) -> Option<LawfulBasisKind> {
        self.0.iter().find(|(declared, _)| is_same_name(declared, purpose)).map(|(_, kind)| *kind)
    }
}

/// Service and regulatory messages need no consent; every other purpose does.
pub fn needs_consent(purpose: &str) -> bool {
    !is_service(purpose)
}

/// Whether the purpose is `service` or `regulatory`.
#[inline]
pub fn is_service(purpose: &str) -> bool {
    matches!(purpose, "service" | "regulatory")
}
