//! Revisions of the decision logic. See "Change a decision" in CONTRIBUTING.md.

use playbook::base::arithmetic::Arithmetic;
use playbook::base::version::ClusterVersion;

/// Selects the logic of a decision. It is logged with the decision, and a replay uses the logged one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Revision(pub u8);

impl Revision {
    /// Release 0.2. It added withholding per offer and the exploration floor, and stopped deferring a run's holdouts.
    pub const R1: Revision = Revision(1);
    /// Release 0.3. Suppressions spare regulatory offers, and service offers unless their scope is the offer.
    ///
    /// The texts of an offer that is presented again show its original price.
    /// Texts have Liquid's `unless`, `comment` and operators, plain digits in links, and all of CLDR's regions. A `number` tag reads
    /// the values that were stored while it was an `int`.
    /// Exploration below `kind: nothing` samples only marketing offers, and so gets its full share.
    pub const R2: Revision = Revision(2);
    /// Release 0.4. Decisions follow the same contact policy as the clearance before sending.
    ///
    /// Pauses and calendar segments read the offer's fields.
    /// Of overlapping quiet hours, those that drop a contact take precedence.
    /// A presented offer is sent again only within its use case's rollout.
    /// A request for a use case finds its offers also when it is fully rolled out.
    /// Texts keep the digits of small amounts, such as 0.002.
    /// Stopping an experiment does not hold a journey with the same id.
    /// An offer whose acceptance would be refused is withheld.
    /// An opt-out for an SMS or e-mail channel covers its siblings.
    /// Linear tiers rank all offers, instead of rescoring the best 80 of the base tier.
    /// A contact that is dated more than a week ahead counts in caps from when that was noticed.
    /// Reasons' contributions have five significant digits. Below the first item, so have a model's `shown_probability` and a fact's propensity.
    pub const R3: Revision = Revision(3);
    /// Release 0.5. Ownership and purchases follow from the holdings, which end on time.
    ///
    /// An offer that excludes its owners and has `recheck` is withheld from its order until the ownership is reported.
    /// A journey's exits that hold apply before its offer is shown.
    /// A learned reason needs evidence and a real size, measured against the average customer.
    pub const R4: Revision = Revision(4);
    /// Release 0.6. It decides like `R4`, with tables of history that are trained differently.
    ///
    /// They lower unsold offers, and leave out the tags that follow the age of a purchase. A replay reads its decision's own table.
    /// Offerings take only live prices that charge. A replay reads its decision's own version of the catalogue.
    pub const R5: Revision = Revision(5);
    /// Release 0.7. It decides like `R5`, and knows offers that replace an owned product.
    pub const R6: Revision = Revision(6);
    /// Release 0.8. A campaign run takes a `journey_only` offer only if it names it.
    ///
    /// It knows prices with a `period` and tags with `owns`, which no earlier playbook has.
    pub const R7: Revision = Revision(7);

    /// Since `R2`, rules, formulas and windowed sums are exact for decimal amounts.
    pub fn arithmetic(self) -> Arithmetic {
        if self >= Revision::R2 { Arithmetic::Decimal } else { Arithmetic::Binary }
    }

    /// The newest revision that all nodes of a cluster at this version implement. Each version has the revision of its number.
    #[inline]
    pub fn for_version(version: ClusterVersion) -> Revision {
        Revision(version.0.min(Revision::R7.0.into()) as u8)
    }
}
