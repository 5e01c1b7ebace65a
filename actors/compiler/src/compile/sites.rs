//! The fields of `c.*` that have a value where an expression stands.
//!
//! A name without one makes its rule unknown for everybody, so that a journey admits nobody or a text takes the wrong branch. For names that
//! exist nowhere, see [`super::rule_names`].

use super::context::CompileContext;
use super::offer_terms::has_term;
use super::offers::is_former_plan;
use super::references::ReadsInputs;
use crate::source::Offer;
use crate::text::FilePosition;
use playbook::base::version::ClusterVersion;
use playbook::fields::{OFFER_FIELDS, PRICE, VOLUME, is_offer_term};
use playbook::orders::ORDER_FIELDS;
use playbook::rules::expr::Expr;
use std::fmt::Display;

/// The fields of a message that a journey or an order sends.
const MESSAGE_FIELDS: [&str; 3] = ["channel", "direction", "provider"];

/// What an expression is evaluated for.
#[derive(Clone, Copy)]
pub enum Site<'a> {
    /// A customer or an event, outside any decision.
    Customer,
    /// A decision request, before any offer.
    Request,
    /// Any offer or contact in a decision.
    Contact,
    /// This offer in a decision. The terms of the list are computed from the expression, which therefore can't read them.
    Offer(&'a Offer, &'static [&'static str]),
    /// A message of a journey or an order.
    Message,
    /// An order omits a field that its offer lacks, since offers share orders.
    Order,
    /// A price plan, whose formulas [`super::price_plans`] checks.
    Plan,
}

impl CompileContext<'_> {
    /// Reports the fields of `c.*` that an expression reads, and that have no value at its site.
    pub fn check_site(
        &mut self,
        compiled: &impl ReadsInputs,
        site: Site<'_>,
        at: FilePosition,
        label: impl Display,
    ) {
        for path in compiled.context_paths() {
            if let Site::Offer(offer, later) = site
                && is_offer_term(path)
                && !later.contains(&&**path)
            {
                self.check_term(compiled, offer, path, at, &label);
            } else if let Some(fix) = find_fix(site, path) {
                self.error_unless_stored(
                    "no_value_here",
                    at,
                    format!("{label}: c.{path} has no value here"),
                    fix,
                );
            }
        }
    }

    /// Reports `event.time` in an expression that is evaluated without an event, or after it.
    pub fn refuse_event_time(&mut self, compiled: &impl ReadsInputs, at: FilePosition, label: impl Display) {
        if compiled.any_node(&|node| matches!(node, Expr::EventTime)) {
            let fix = "use now(), or keep the time in a tag with `max: event.time`".to_owned();
            self.error_unless_stored(
                "no_value_here",
                at,
                format!("{label}: event.time has no value here"),
                fix,
            );
        }
    }

    /// Reports a term that the offer lacks.
    pub fn check_term(
        &mut self,
        compiled: &impl ReadsInputs,
        offer: &Offer,
        term: &str,
        at: FilePosition,
        label: &dyn Display,
    ) {
        let is_guarded = compiled.any_node(&|node| matches!(node, Expr::HasContext(path) if **path == *term));
        if has_term(offer, term) {
            let is_of_plan = [PRICE, VOLUME].contains(&term);
            if !is_of_plan && !self.diagnostics.is_stored() {
                self.require_version(at, &format!("c.{term}"), ClusterVersion::V7);
            }
        } else if offer.catalogue().is_some() {
            // An empty cell must not stop the nightly refresh of a table.
            if !is_guarded && !is_former_plan(offer) {
                let message = format!("{label} reads c.{term}, which the offer does not have");
                self.warning("no_price", at, message, "write the amount; as it is, the offer is never made");
            }
        } else if !is_former_plan(offer) {
            let message = format!("{label} reads c.{term}, which the offer does not have");
            let fix = format!(
                "give the offer one. A field of your own context needs another name, such as c.session.{term}"
            );
            self.error_unless_stored("no_price", at, message, fix);
        }
    }
}

/// What to do about a field that has no value at the site; `None` if it has one.
fn find_fix(site: Site<'_>, path: &str) -> Option<String> {
    let (has_value, fix) = match site {
        Site::Customer => (false, "read tags: c.* exists only in decisions and orders".to_owned()),
        Site::Request | Site::Contact | Site::Offer(..) if is_offer_term(path) => (
            false,
            format!(
                "read it in the offer's rules, value or texts. A field of your own context needs another name, such as c.session.{path}"
            ),
        ),
        Site::Request => (
            path == "purpose" || !OFFER_FIELDS.contains(&path),
            "this rule is evaluated once for all offers: read tags or the request".to_owned(),
        ),
        Site::Contact | Site::Offer(..) | Site::Plan => return None,
        Site::Message => {
            (MESSAGE_FIELDS.contains(&path), format!("a message has c.{}", MESSAGE_FIELDS.join(", c.")))
        }
        Site::Order => (
            is_offer_term(path)
                || [&OFFER_FIELDS[..], &ORDER_FIELDS, &["channel", "line"]].concat().contains(&path),
            "an order reads its offer and that offer's terms, c.channel, c.line and c.journey".to_owned(),
        ),
    };
    (!has_value).then_some(fix)
}
