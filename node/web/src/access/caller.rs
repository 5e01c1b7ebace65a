//! The identity and permissions of a request's caller.

use crate::access::rights::Right;
use crate::access::token::LoadedToken;
use playbook::Name;
use playbook::base::case_folding::is_same_name;
use std::sync::Arc;

/// The identity behind a request.
#[derive(Clone, Debug)]
pub enum Caller {
    /// A caller without a token where one is required. It may only call the health probes.
    Unauthenticated,
    /// An anonymous caller on a node without authentication. It has every right.
    Anonymous,
    /// A caller with a valid token.
    Authenticated(Arc<LoadedToken>),
}

impl Caller {
    pub fn has_right(&self, right: Right) -> bool {
        match self {
            Caller::Unauthenticated => right == Right::Health,
            Caller::Anonymous => true,
            Caller::Authenticated(token) if right == Right::Events && token.stored.events.is_some() => true,
            Caller::Authenticated(token) => token.role.as_ref().is_some_and(|role| role.has_right(right)),
        }
    }

    /// The role's name, or an empty string without a token.
    pub fn role(&self) -> &str {
        match self {
            Caller::Unauthenticated | Caller::Anonymous => "",
            Caller::Authenticated(token) => &token.stored.role,
        }
    }

    /// Whether the caller may act for a partner: true for that partner and for non-partners.
    pub fn may_act_for(&self, partner: &str) -> bool {
        self.partner().is_none_or(|own_partner| **own_partner == *partner)
    }

    /// The partner that the caller is, if any.
    pub fn partner(&self) -> Option<&Name> {
        self.token()?.role.as_ref()?.partner()
    }

    /// The display name.
    pub fn name(&self) -> &str {
        match self {
            Caller::Unauthenticated => "nobody",
            Caller::Anonymous => "anybody",
            Caller::Authenticated(token) => &token.stored.name,
        }
    }

    /// The token that the caller presented.
    pub fn token(&self) -> Option<&Arc<LoadedToken>> {
        match self {
            Caller::Unauthenticated | Caller::Anonymous => None,
            Caller::Authenticated(token) => Some(token),
        }
    }

    /// The channels that the caller is restricted to, or `None` if it is unrestricted.
    pub fn channels(&self) -> Option<&[Name]> {
        self.token()?.stored.channels.as_deref()
    }

    /// The only event types that the caller may send; `None`: its rights alone decide.
    pub fn events(&self) -> Option<&[Name]> {
        self.token()?.stored.events.as_deref()
    }

    /// Whether the caller may request decisions and report responses for a channel.
    pub fn may_use_channel(&self, channel: &str) -> bool {
        self.channels().is_none_or(|channels| channels.iter().any(|allowed| is_same_name(allowed, channel)))
    }

    /// Whether the caller may see a private tag. Admins and the owning team may.
    pub fn may_see_private(&self, owner_team: Option<&Name>) -> bool {
        let own_team = self.token().and_then(|token| token.stored.team.as_ref());
        self.has_right(Right::SeePrivate) || owner_team.is_some() && owner_team == own_team
    }
}
