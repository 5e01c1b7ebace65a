//! The table of rights: what each role may do.
//!
//! A route names the right that it needs, and this is the only place that says who has it. Leaves out who has which role.

use compiler::text::suggestion_suffix;
use playbook::Name;
use std::fmt;

/// Every kind of role, as it is written. A partner's has its name behind it: `partner:acme`.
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

/// The role of keys that stand in web pages, where everybody can read them.
pub const WEB: &str = "web";
/// The roles whose tokens are secret.
const OF_SECRETS: &[&str] = ROLES.split_at(1).1;

/// Those of programs. What all others do is the work of people.
const OF_PROGRAMS: &[&str] = &[WEB, "ingest", "channel", "gateway", "billing"];

macro_rules! table_of_rights {
    ($($(#[doc = $does:literal])+ $right:ident: $word:literal, $roles:expr;)+) => {
        /// What a call needs.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum Right {
            $($(#[doc = $does])+ $right,)+
        }

        impl Right {
            /// All that there are.
            pub const ALL: &[Right] = &[$(Right::$right),+];

            const fn row(self) -> RightRow {
                match self {
                    $(Right::$right => RightRow { word: $word, does: concat!($($does),+), roles: $roles },)+
                }
            }
        }
    };
}

/// What the table says of a right.
struct RightRow {
    word: &'static str,
    does: &'static str,
    /// Who has it. `admin` has every right, and is not listed.
    roles: &'static [&'static str],
}

table_of_rights! {
    /// Call the liveness and readiness probes, which need no token.
    Health: "health", &ROLES;
    /// Read non-personal information, such as the OpenAPI document.
    Describe: "describe", OF_SECRETS;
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
    /// Its name.
    pub fn word(self) -> &'static str {
        self.row().word
    }

    /// What it lets somebody do.
    pub fn does(self) -> &'static str {
        self.row().does.trim().trim_end_matches('.')
    }

    /// Who has it, as in a sentence.
    pub fn holders(self) -> String {
        let others = self.row().roles.iter().filter(|role| **role != "admin");
        others.chain(&["admin"]).copied().collect::<Vec<_>>().join(", ")
    }

    /// Whether programs exercise this right unattended. Any other right counts as a user action, regardless of the caller.
    pub fn is_of_programs(self) -> bool {
        self.row().roles.iter().any(|role| OF_PROGRAMS.contains(role))
    }

    /// Whether it shows persons.
    pub fn shows_persons(self) -> bool {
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

/// What somebody is, and with it what they may do.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Role {
    kind: &'static str,
    /// Only a partner has one.
    partner: Option<Name>,
}

impl Role {
    /// Reads a role: one of [`ROLES`], and behind `partner:` who that is.
    ///
    /// # Errors
    /// There is none of this name; says which there are.
    pub fn read(text: &str) -> Result<Role, String> {
        let (kind, partner) = match text.split_once(':') {
            Some((kind, name)) if kind == "partner" && !name.trim().is_empty() => {
                (kind, Some(Name::from(name.trim())))
            }
            _ => (text, None),
        };
        match ROLES.iter().find(|role| **role == kind && (**role == "partner") == partner.is_some()) {
            Some(kind) => Ok(Role { kind, partner }),
            None => {
                let known = ROLES.map(|role| if role == "partner" { "partner:NAME" } else { role });
                let meant = suggestion_suffix(text, known.iter().copied());
                Err(format!("there is no role {text}; there are {}{meant}", known.join(", ")))
            }
        }
    }

    /// The one that may do everything.
    pub fn admin() -> Role {
        Role { kind: "admin", partner: None }
    }

    /// Whether it may do everything.
    pub fn is_admin(&self) -> bool {
        self.kind == "admin"
    }

    /// Whether people have it. What they do is kept in the audit.
    pub fn is_of_people(&self) -> bool {
        !OF_PROGRAMS.contains(&self.kind)
    }

    /// Which partner it is of; `None`: of none.
    pub fn partner(&self) -> Option<&Name> {
        self.partner.as_ref()
    }

    /// Whether it has a right.
    pub fn may(&self, right: Right) -> bool {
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
    fn a_role_is_read_as_it_is_written() {
        for text in ["ingest", "agent", "admin", "partner:acme"] {
            assert_eq!(Role::read(text).expect("a role").to_string(), text);
        }
        for wrong in ["", "Admin", "partner", "partner:", "agent:ann", "root"] {
            let error = Role::read(wrong).expect_err("no role");
            assert!(error.contains("partner:NAME") && error.contains("operator"), "{error}");
        }
    }

    #[test]
    fn an_admin_may_do_everything_and_a_partner_sees_nobody() {
        let partner = Role::read("partner:acme").expect("a role");
        for right in Right::ALL.iter().copied() {
            assert!(Role::admin().may(right), "{right:?}");
            assert!(!(partner.may(right) && right.shows_persons()), "{right:?}");
            assert!(right.holders().contains("admin"), "{right:?}");
        }
    }

    #[test]
    fn who_only_writes_reads_nothing_of_anybody() {
        let ingest = Role::read("ingest").expect("a role");
        assert!(Right::ALL.iter().all(|right| !(ingest.may(*right) && right.shows_persons())));
    }
}
