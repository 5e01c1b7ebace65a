//! The lawful bases (GDPR article 6(1)) and permitted purposes of tags.
//!
//! A tag without a basis is covered by consent to profiling. For consents, see `engine::customer::consent`. For deletion when one
//! ends, see `engine::customer::lawful`.

use crate::base::case_folding::is_same_name;
use crate::base::value::Name;
use std::fmt;

crate::word_enum! {
    /// Why a tag may be kept.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum Ground {
        /// The customer consented, and may withdraw.
        Consent = "consent",
        /// The contract with the customer needs it.
        Contract = "contract",
        /// A law demands it.
        LegalObligation = "legal_obligation",
        /// Somebody's life is at stake.
        VitalInterests = "vital_interests",
        /// It serves the public.
        PublicTask = "public_task",
        /// Our interest outweighs the customer's.
        LegitimateInterest = "legitimate_interest",
    }
}

/// The lawful basis of a tag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LawfulBasis {
    /// Why it may be kept.
    pub ground: Ground,
    /// What the customer has to have consented to; with [`Ground::Consent`] alone.
    pub consent: Option<Name>,
    /// The purposes of the offers that may read it; empty: all.
    pub purposes: Vec<Name>,
}

impl LawfulBasis {
    /// Whether an offer of this purpose may read the tag.
    pub fn serves(&self, purpose: &str) -> bool {
        self.purposes.is_empty() || self.purposes.iter().any(|one| **one == *purpose)
    }
}

/// `contract`, or `consent to enrichment`.
impl fmt::Display for LawfulBasis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.ground.as_str())?;
        self.consent.iter().try_for_each(|purpose| write!(f, " to {purpose}"))
    }
}

/// The purposes that a tenant in an opt-out market pursues without consent, each with its lawful basis.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct DefaultBases(pub Vec<(Name, Ground)>);

impl DefaultBases {
    /// The basis of a purpose; `None`: it needs consent.
    pub fn of(&self, purpose: &str) -> Option<Ground> {
        self.0.iter().find(|(known, _)| is_same_name(known, purpose)).map(|(_, ground)| *ground)
    }
}

/// Service and regulatory messages need no consent; every other purpose does.
pub fn needs_consent(purpose: &str) -> bool {
    !matches!(purpose, "service" | "regulatory")
}
