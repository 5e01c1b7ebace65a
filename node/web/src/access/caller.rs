//! Who calls, and what that allows.

use crate::access::rights::Right;
use crate::access::token::KnownToken;
use playbook::Name;
use playbook::base::case_folding::is_same_name;
use std::sync::Arc;

/// Who calls.
#[derive(Clone, Debug)]
pub enum Caller {
    /// Somebody who has shown nothing, and may only ask whether the node lives.
    Nobody,
    /// Somebody who has shown nothing where everybody may do everything.
    Anybody,
    /// Somebody with a token.
    Known(Arc<KnownToken>),
}

impl Caller {
    /// Whether the caller has a right.
    pub fn may(&self, right: Right) -> bool {
        match self {
            Caller::Nobody => right == Right::Health,
            Caller::Anybody => true,
            Caller::Known(token) if right == Right::Events && token.stored.events.is_some() => true,
            Caller::Known(token) => token.role.as_ref().is_some_and(|role| role.may(right)),
        }
    }

    /// The role, as in a sentence.
    pub fn role(&self) -> &str {
        match self {
            Caller::Nobody | Caller::Anybody => "",
            Caller::Known(token) => &token.stored.role,
        }
    }

    /// Whether the caller may act for a partner: true for that partner and for non-partners.
    pub fn speaks_for(&self, partner: &str) -> bool {
        self.partner().is_none_or(|own| **own == *partner)
    }

    /// The partner that the caller is, if any.
    pub fn partner(&self) -> Option<&Name> {
        self.token()?.role.as_ref()?.partner()
    }

    /// The name, for lists.
    pub fn name(&self) -> &str {
        match self {
            Caller::Nobody => "nobody",
            Caller::Anybody => "anybody",
            Caller::Known(token) => &token.stored.name,
        }
    }

    /// The token that was shown.
    pub fn token(&self) -> Option<&Arc<KnownToken>> {
        match self {
            Caller::Nobody | Caller::Anybody => None,
            Caller::Known(token) => Some(token),
        }
    }

    /// The channels that the caller is bound to; `None`: none.
    pub fn channels(&self) -> Option<&[Name]> {
        self.token()?.stored.channels.as_deref()
    }

    /// The only event types that the caller may send; `None`: its rights alone decide.
    pub fn events(&self) -> Option<&[Name]> {
        self.token()?.stored.events.as_deref()
    }

    /// Whether the caller may ask and report for a channel.
    pub fn may_use(&self, channel: &str) -> bool {
        self.channels().is_none_or(|own| own.iter().any(|one| is_same_name(one, channel)))
    }

    /// Whether the caller may see a tag that is private: an admin, and the team that answers for it.
    pub fn may_see_private(&self, owner_team: Option<&Name>) -> bool {
        let own_team = self.token().and_then(|token| token.stored.team.as_ref());
        self.may(Right::SeePrivate) || owner_team.is_some() && owner_team == own_team
    }
}
