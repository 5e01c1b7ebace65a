//! The table of rights: what each role may do.
//!
//! Each route declares the right that it needs. This is the only place that maps rights to roles; callers get their roles from tokens.

use compiler::text::suggestion_suffix;
use playbook::Name;
use std::fmt;

/// The names of all roles. A partner's role is followed by the partner's name: `partner:acme`.
pub const ROLES: [&str; 12] = [
    WEB,
    "ingest",
    "channel",
    "gateway",
    "billing",
    "agent",
    "marketer",
    "publisher",
    "operator",
    "reader",
    "partner",
    "admin",
];

/// The role of keys that are embedded in web pages, and are therefore public.
pub const WEB: &str = "web";
/// The roles whose tokens are secret.
const SECRET_ROLES: &[&str] = ROLES.split_at(1).1;

/// The roles for programs. All others are for people.
const SERVICE_ROLES: &[&str] = &[WEB, "ingest", "channel", "gateway", "billing"];

macro_rules! table_of_rights {
    ($($(#[doc = $description:literal])+ $right:ident: $name:literal, $roles:expr;)+) => {
        /// A permission that a call requires.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Right {
            $($(#[doc = $description])+ $right,)+
        }

        impl Right {
            /// Every right.
            pub const ALL: &[Right] = &[$(Right::$right),+];

            const fn row(self) -> RightRow {
                match self {
                    $(Right::$right => RightRow { name: $name, description: concat!($($description),+), roles: $roles },)+
                }
            }
        }
    };
}

/// One row of the table of rights.
struct RightRow {
    name: &'static str,
    description: &'static str,
    /// The roles that have the right. `admin` has every right, and is not listed.
    roles: &'static [&'static str],
}

table_of_rights! {
    /// Call the liveness and readiness probes, which need no token.
    Health: "health", &ROLES;
    /// Read non-personal information, such as the OpenAPI document.
    Describe: "describe", SECRET_ROLES;
    /// Send the calls of Segment's SDKs; `web` only what the playbook opens to it.
    Collect: "collect", &[WEB, "ingest"];
    /// Send events; a `channel` token too, of the types that it was created with.
    Events: "events", &["ingest"];
    /// Set tags, run imports and report contacts of other tools.
    Ingest: "ingest", &["ingest"];
    /// Record a customer's consents.
    Consents: "consents", &["ingest", "agent"];
    /// Record that a customer denied or withdrew a consent.
    OptOut: "opt_out", &["ingest", "channel", "gateway", "agent", "publisher"];
    /// Import consents, which pauses marketing meanwhile, and change blocklists.
    LoadConsents: "load_consents", &["publisher", "operator"];
    /// Change the members of list audiences.
    LoadAudiences: "load_audiences", &["ingest", "publisher"];
    /// Request the next best action.
    Decide: "decide", &["channel", "agent", "publisher"];
    /// Report responses to messages and offers.
    Respond: "respond", &["channel", "gateway", "agent"];
    /// Report customers' text replies.
    Reply: "reply", &["channel", "gateway"];
    /// Check whether a message may be sent now.
    Clear: "clear", &["gateway"];
    /// Read the price plan that applies to a customer.
    Rate: "rate", &["billing", "agent"];
    /// Cancel plans, read their ledger, report order results.
    Billing: "billing", &["billing"];
    /// See a customer: data, history, explanations, export.
    SeeCustomer: "see_customer", &["agent", "reader"];
    /// See tags that the playbook marks as private.
    SeePrivate: "see_private", &[];
    /// Pin or block offers for a customer.
    Override: "override", &["agent"];
    /// Manage aliases and merge customers.
    Identify: "identify", &["agent"];
    /// Erase a customer.
    Erase: "erase", &[];
    /// Preview and explain a decision for a customer.
    Look: "look", &["agent", "publisher"];
    /// Count the customers who match a rule.
    Count: "count", &["marketer", "publisher", "reader"];
    /// List customers by their ids.
    List: "list", &["publisher", "reader"];
    /// See queued and abandoned messages.
    SeeMessages: "see_messages", &["agent", "publisher", "operator"];
    /// Pause sending.
    Hold: "hold", &["agent", "marketer", "publisher", "operator"];
    /// Stop an offer in every channel.
    Stop: "stop", &["marketer", "publisher", "operator"];
    /// Resume sending and resend messages.
    Release: "release", &["publisher", "operator"];
    /// Read reports and model cards.
    Report: "report", &["marketer", "publisher", "operator", "reader"];
    /// Read playbooks.
    SeePlaybooks: "see_playbooks", &["ingest", "billing", "agent", "marketer", "publisher", "operator", "reader"];
    /// Store playbooks and test them, without activating them.
    Draft: "draft", &["marketer", "publisher"];
    /// Propose one's own offers, and estimate their audience.
    Propose: "propose", &["partner"];
    /// See what partners propose; a partner sees its own.
    SeeProposals: "see_proposals", &["partner", "marketer", "publisher"];
    /// Activate playbooks and run campaigns.
    Publish: "publish", &["publisher"];
    /// Read the fact log.
    Facts: "facts", &["reader"];
    /// Read metrics.
    Metrics: "metrics", &["operator", "reader"];
    /// See and change the cluster and its feeds.
    Operate: "operate", &["operator"];
    /// Read the audit log.
    Audit: "audit", &["operator", "reader"];
    /// Create and revoke tokens.
    Access: "access", &[];
}

impl Right {
    pub fn as_str(self) -> &'static str {
        self.row().name
    }

    /// Describes what the right permits, without a final full stop.
    pub fn description(self) -> &'static str {
        self.row().description.trim().trim_end_matches('.')
    }

    /// The roles that have the right, as a comma-separated list.
    pub fn allowed_roles(self) -> String {
        let others = self.row().roles.iter().filter(|role| **role != "admin");
        others.chain(&["admin"]).copied().collect::<Vec<_>>().join(", ")
    }

    /// Whether programs exercise this right unattended. Any other right counts as a user action, regardless of the caller.
    pub fn is_service_right(self) -> bool {
        self.row().roles.iter().any(|role| SERVICE_ROLES.contains(role))
    }

    pub fn exposes_personal_data(self) -> bool {
        matches!(
            self,
            Right::SeeCustomer
                | Right::Rate
                | Right::Look
                | Right::List
                | Right::Identify
                | Right::SeeMessages
                | Right::Facts
        )
    }
}

/// A named set of rights.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Role {
    kind: &'static str,
    /// The partner's name, for the role `partner` only.
    partner: Option<Name>,
}

impl Role {
    /// Parses one of [`ROLES`], or `partner:NAME`.
    ///
    /// # Errors
    /// The role is unknown. The message lists the valid roles.
    pub fn parse(text: &str) -> Result<Role, String> {
        let (kind, partner) = match text.split_once(':') {
            Some((kind, name)) if kind == "partner" && !name.trim().is_empty() => {
                (kind, Some(Name::from(name.trim())))
            }
            _ => (text, None),
        };
        match ROLES.iter().find(|role| **role == kind && (**role == "partner") == partner.is_some()) {
            Some(kind) => Ok(Role { kind, partner }),
            None => {
                let valid = ROLES.map(|role| if role == "partner" { "partner:NAME" } else { role });
                let suggestion = suggestion_suffix(text, valid.iter().copied());
                Err(format!("there is no role {text}; there are {}{suggestion}", valid.join(", ")))
            }
        }
    }

    /// The role that has every right.
    pub fn admin() -> Role {
        Role { kind: "admin", partner: None }
    }

    pub fn is_admin(&self) -> bool {
        self.kind == "admin"
    }

    /// Whether the role is for people, whose actions are audited.
    pub fn is_human(&self) -> bool {
        !SERVICE_ROLES.contains(&self.kind)
    }

    /// The partner's name, if this is a partner role.
    pub fn partner(&self) -> Option<&Name> {
        self.partner.as_ref()
    }

    pub fn has_right(&self, right: Right) -> bool {
        self.is_admin() || right.row().roles.contains(&self.kind)
    }
}

impl fmt::Display for Role {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.partner {
            Some(partner) => write!(f, "{}:{partner}", self.kind),
            None => f.write_str(self.kind),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_role_name_round_trips() {
        for text in ["ingest", "agent", "admin", "partner:acme"] {
            assert_eq!(Role::parse(text).expect("a role").to_string(), text);
        }
        for invalid in ["", "Admin", "partner", "partner:", "agent:ann", "root"] {
            let error = Role::parse(invalid).expect_err("no role");
            assert!(error.contains("partner:NAME") && error.contains("operator"), "{error}");
        }
    }

    #[test]
    fn an_admin_has_every_right_and_a_partner_sees_no_customers() {
        let partner = Role::parse("partner:acme").expect("a role");
        for right in Right::ALL.iter().copied() {
            assert!(Role::admin().has_right(right), "{right:?}");
            assert!(!(partner.has_right(right) && right.exposes_personal_data()), "{right:?}");
            assert!(right.allowed_roles().contains("admin"), "{right:?}");
        }
    }

    #[test]
    fn write_only_roles_cannot_read_customers() {
        let ingest = Role::parse("ingest").expect("a role");
        assert!(Right::ALL.iter().all(|right| !(ingest.has_right(*right) && right.exposes_personal_data())));
    }
}
