//! The root of the table of keys. The source structs, their readers and `playbooks/schema.json` follow from that table.
//!
//! The comment on a key is its description in editors and in `docs/reference/playbook/README.md`. After a change, rewrite both:
//!
//! ```text
//! RAPPORT_WRITE_SCHEMA=1 cargo test -p compiler schema
//! RAPPORT_WRITE_PLAYBOOK_PAGE=1 cargo test -p ops key_tables
//! ```

use super::declare::keys;
use super::{
    catalogues, channels, event_sources, extras, journeys, measurement, offers, orders, policy, profile,
};
use playbook::base::version::ClusterVersion;

keys! {
    /// A file of a playbook. A playbook is a directory of such files; sections that are lists may be spread over files.
    PLAYBOOK {
        /// The company, its time zone and currency, and the tags with a special meaning.
        "tenant" = Object(&profile::TENANT);
        /// The KPI that decisions optimise.
        "kpi" = Object(&measurement::KPI);
        /// Customer attributes.
        "tags" = List(&Object(&profile::TAG));
        /// Kinds of ids that are normalised, so that different spellings match.
        "aliases" = List(&Object(&profile::ALIAS));
        /// Events that are accepted, and the tags that they change.
        "events" = List(&Object(&profile::EVENT));
        /// Kafka topics and folders from which events are read.
        "sources" = List(&Object(&event_sources::SOURCE));
        /// Everything that a token of the role `web` may write.
        "web" = Object(&profile::WEB);
        /// Customer lifecycle stages and the transitions between them.
        "lifecycle" = Object(&profile::LIFECYCLE);
        /// Geofences, which the update `dwell` uses to detect presence.
        "fences" = List(&Object(&profile::FENCE));
        /// The reasons that an agent can choose for a call. The choice is `c.reason` in the page's decisions.
        "call_reasons" = List(&Object(&profile::CALL_REASON));
        /// Named sets of customers, from a rule or an imported list. Rules read them by `in_audience('ID')`.
        "audiences" = List(&Object(&profile::AUDIENCE));
        /// The offer catalogue: offers, service messages and surveys.
        "offers" = List(&Object(&offers::OFFER));
        /// Tables of offers, and the defaults of offers that come over TMF620.
        "catalogues" = List(&Object(&catalogues::CATALOGUE));
        /// Texts that several offers and journeys share.
        "texts" = List(&OpenObject(&offers::SHARED_TEXT)), keyed_by("channels");
        /// HTML frames for e-mails.
        "layouts" = List(&Object(&offers::LAYOUT));
        /// Personalised plans, with volume and price computed by formula.
        "price_plans" = List(&Object(&offers::PRICE_PLAN));
        /// Which volumes suit a customer's usage. The first entry that matches an offer applies.
        "fit" = List(&Object(&extras::FIT));
        /// Groups of offers that are rolled out together: draft, pilot, then full scale.
        "use_cases" = List(&Object(&offers::USE_CASE));
        /// Partners, and what their offers may read. Once one is declared, all have to be.
        "partners" = List(&Object(&extras::PARTNER));
        /// Frequency caps.
        "caps" = List(&Object(&policy::CAP));
        /// Suppression of offers after a response, or after no response.
        "suppress" = List(&Object(&policy::SUPPRESS));
        /// Times at which customers are not contacted, in their local time.
        "quiet_hours" = List(&Object(&policy::QUIET_HOURS));
        /// Send-time optimisation: messages wait for the hour at which the customer usually engages.
        "best_hour" = Object(&policy::BEST_HOUR);
        /// Periods reserved for a campaign.
        "calendar" = List(&Object(&policy::CALENDAR));
        /// Keeps Rapport's marketing and other tools' campaigns from overlapping.
        "off_limits" = Object(&policy::OFF_LIMITS);
        /// Conditions that suspend selling, such as an open complaint.
        "pauses" = List(&Object(&policy::PAUSE));
        /// Weights that boost offers in some contexts, such as in a shop.
        "context_weights" = List(&Object(&policy::CONTEXT_WEIGHT));
        /// Has no effect. Only 3 is accepted.
        "edition" = Int, min(3), max(3);
        /// Maximum number of offers of one family in a list.
        "family_max" = Int => 3;
        /// How many people besides its author must approve the next playbook.
        "approvals" = Int, min(0), max(5) => 0;
        /// How many people besides its authors must [approve a campaign](../../how-to/run-a-campaign.md#require-approval).
        "campaign_approvals" = Int, min(0), max(5) => 0;
        /// Has no effect.
        #[cfg(feature = "test-util")]
        "test_release" = Int, since(ClusterVersion::TEST);
        /// Exploration: the share of decisions that try an offer other than the best one. Default: 10 %.
        "explore" = Object(&measurement::EXPLORE);
        /// How responses update the offers' priors.
        "learning" = Object(&measurement::LEARNING);
        /// Models that [predict an outcome](../../how-to/predict-an-outcome.md), and those that `rapport learning import` has written.
        "models" = List(&Object(&measurement::MODEL));
        /// The trees of the models with `predicts`, as `rapport learning predict` writes them. Do not edit them.
        "trained_models" = List(&Object(&measurement::TRAINED_MODEL)), since(ClusterVersion::V7);
        /// Control groups: customers who get no marketing, to measure its incremental effect.
        "holdouts" = List(&Object(&measurement::HOLDOUT));
        /// A/B tests with two or more arms.
        "experiments" = List(&Object(&measurement::EXPERIMENT));
        /// Events that count as results, such as conversions, in reports.
        "outcomes" = List(&Object(&measurement::OUTCOME));
        /// Customer groups by which reports are broken down, 20 at most.
        "segments" = List(&Object(&measurement::SEGMENT));
        /// Multi-step customer journeys.
        "journeys" = List(&Object(&journeys::JOURNEY));
        /// How customers are reached.
        "channels" = Map(&Object(&channels::CHANNEL)), title("map by channel"), keyed_by("channels");
        /// Lists of addresses that must not be contacted, such as a national do-not-disturb register.
        "blocklists" = List(&Object(&policy::BLOCKLIST));
        /// For opt-out markets: purposes that are permitted until the customer objects.
        "purposes" = Map(&Object(&policy::PURPOSE)), title("map by purpose");
        /// How billing is notified, in order, of issued and cancelled price plans. Default: billing queries the API.
        "billing" = Object(&channels::BILLING);
        /// Systems that receive the outbound event log ([facts](../../how-to/export-facts.md)) in order.
        "feeds" = List(&Object(&channels::FEED));
        /// Fulfilment requests to other systems.
        "orders" = List(&Object(&orders::ORDER));
        /// Pools of single-use voucher codes.
        "vouchers" = List(&Object(&orders::VOUCHER));
        /// Which channel `preferred` stands for.
        "preferred_channel" = Object(&channels::PREFERRED_CHANNEL);
        /// Keywords in customers' replies, by language.
        "replies" = Map(&Object(&channels::REPLIES)), title("map by language");
        /// Language and tone of texts.
        "languages" = Object(&extras::LANGUAGES);
    }
}
