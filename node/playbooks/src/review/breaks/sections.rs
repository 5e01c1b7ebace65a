//! What is stored under the ids of each section of a playbook.
//!
//! Every section in the compiler's table of keys is either in [`SECTIONS`] or in [`STATELESS`], which a test checks.

use engine::state::Customer;
use engine::state::measurement::results::ReportKind;
use playbook::contact_rules::CapSubject;
use playbook::phases::parse_report_id;
use playbook::{AliasKind, Name, Playbook, TagKind};
use std::collections::BTreeMap;

/// The sections under whose ids nothing is stored. A journey version has its own copy of the texts and layouts that it uses, and
/// `models` and `lifecycle` store their state in tags.
const STATELESS: &[&str] = &[
    "approvals",
    "best_hour",
    "billing",
    "calendar",
    "call_reasons",
    "campaign_approvals",
    "catalogues",
    "context_weights",
    "edition",
    "explore",
    "family_max",
    "fit",
    "kpi",
    "languages",
    "layouts",
    "learning",
    "lifecycle",
    "models",
    "off_limits",
    "pauses",
    "preferred_channel",
    "quiet_hours",
    "replies",
    "suppress",
    "texts",
    "trained_models",
    "web",
];

pub(super) struct Section {
    /// Its key in a playbook.
    pub key: &'static str,
    /// What one of its items is called.
    pub kind: &'static str,
    pub items: fn(&Playbook) -> Items,
    pub state: State,
    /// Whether an item has state that no customer holds.
    pub has_global_state: fn(&str, &Playbook) -> bool,
    /// The effect of losing the state, after "would".
    pub loss: &'static str,
    pub protection: Protection,
    pub fix: &'static str,
}

/// Each id with the properties, as names and values, that give its state a meaning. An item that loses one of them reuses its id.
type Items = BTreeMap<Name, Vec<(String, String)>>;

/// How to tell whether an item has state.
#[derive(Clone, Copy)]
pub(super) enum State {
    /// Returns the ids under which a customer has state.
    Customers(fn(&Customer, &Playbook) -> Vec<Name>),
    /// A customer has a value that only one of the playbooks can read.
    Tags,
    /// A feature lists it as a [dependent](node_web::dependents) with the item's kind and id.
    Dependent,
    /// Every item has state once there are customers.
    Always,
    /// There is none, but running journeys depend on the name.
    OnlyNamed,
}

/// When a break loses a protection.
#[derive(Clone, Copy)]
pub(super) enum Protection {
    Never,
    Always,
    /// If the version also adds an item, which starts without the state.
    IfReplaced,
    /// If a pause, a cap, quiet hours, a campaign or a running journey reads the tag.
    IfRead,
}

/// Whether the rule knows this section of a playbook.
pub fn is_covered(key: &str) -> bool {
    STATELESS.contains(&key) || SECTIONS.iter().any(|section| section.key == key)
}

/// The defaults of a row.
const ROW: Section = Section {
    key: "",
    kind: "",
    items: |_| Items::new(),
    state: State::Always,
    has_global_state: |_, _| false,
    loss: "end its counts in reports",
    protection: Protection::Never,
    fix: "keep the id: titles and texts can change freely",
};

pub(super) static SECTIONS: &[Section] = &[
    Section {
        key: "tenant",
        kind: "tenant",
        items: |playbook| {
            let zone = playbook.tenant.zone.iana_name().unwrap_or("UTC");
            Items::from([("zone".into(), vec![("value".to_owned(), zone.to_owned())])])
        },
        state: State::Customers(|customer, playbook| {
            let mut dates = playbook.tags.values().filter(|tag| tag.kind == TagKind::Time);
            Vec::from_iter(dates.any(|tag| customer.tags.get(tag.number).is_some()).then(|| "zone".into()))
        }),
        loss: "move stored dates to another day, because each is stored as midnight in the zone of its import",
        protection: Protection::Always,
        fix: "import the dates again afterwards",
        ..ROW
    },
    Section {
        key: "tenant",
        kind: "tenant",
        items: |playbook| {
            let zone =
                playbook.tenant.import_zone.as_ref().and_then(|zone| zone.iana_name()).unwrap_or("UTC");
            Items::from([("import_zone".into(), vec![("value".to_owned(), zone.to_owned())])])
        },
        state: State::Customers(|customer, _| {
            let has_purchases = !customer.holdings.is_empty() || !customer.purchases.is_empty();
            Vec::from_iter(has_purchases.then(|| "import_zone".into()))
        }),
        loss: "keep refunds and repeated files from finding the imported purchases, which are known by their time",
        protection: Protection::Always,
        fix: "write the present zone as `import_zone` under `tenant`",
        ..ROW
    },
    Section {
        key: "tags",
        kind: "tag",
        items: |playbook| from_ids(playbook.tag_numbers.keys()),
        state: State::Tags,
        loss: "hide stored values",
        protection: Protection::IfRead,
        fix: "if they are needed, import them into a new tag first; its text can change freely",
        ..ROW
    },
    Section {
        key: "aliases",
        kind: "alias",
        items: |playbook| {
            let item = |kind: &AliasKind| match kind {
                AliasKind::Email => ("email".into(), Vec::new()),
                AliasKind::Phone { country } => {
                    ("phone".into(), vec![("country".to_owned(), country.to_string())])
                }
            };
            playbook.aliases.iter().map(item).collect()
        },
        loss: "treat other spellings of an id as new customers",
        fix: "check that all systems send ids in their normal form",
        ..ROW
    },
    Section {
        key: "events",
        kind: "event",
        items: |playbook| {
            let mut items = Items::new();
            for (id, event) in &playbook.events {
                let fields = event
                    .data
                    .iter()
                    .map(|(name, field)| (format!("field {name}"), field.kind.as_str().to_owned()));
                items.insert(id.clone(), fields.collect());
            }
            items
        },
        state: State::OnlyNamed,
        loss: "keep customers in older journey versions from seeing it",
        protection: Protection::Always,
        fix: "keep declaring and sending it until they have left, or migrate them",
        ..ROW
    },
    Section {
        key: "sources",
        kind: "source",
        items: |playbook| {
            let folders = playbook.folders.iter().map(|folder| &folder.id);
            from_ids(playbook.sources.iter().map(|source| &source.id).chain(folders))
        },
        loss: "forget what it has read",
        ..ROW
    },
    Section {
        key: "fences",
        kind: "fence",
        items: |playbook| from_ids(playbook.fences.iter().map(|fence| &fence.id)),
        loss: "forget who is in it, and since when",
        ..ROW
    },
    Section {
        key: "audiences",
        kind: "audience",
        // An audience with a rule has no state, and a journey version has its own copy of the rule.
        items: |playbook| {
            let lists = playbook.audiences.iter().filter(|(_, audience)| audience.list_tag().is_some());
            from_ids(lists.map(|(id, _)| id))
        },
        state: State::Customers(|customer, playbook| {
            let lists = playbook.audiences.iter().filter(|(_, audience)| {
                audience.list_tag().is_some_and(|tag| customer.membership_load(tag).is_some())
            });
            lists.map(|(id, _)| id.clone()).collect()
        }),
        loss: "forget the members of its list, so that it excludes nobody",
        protection: Protection::Always,
        ..ROW
    },
    Section {
        key: "offers",
        kind: "offer",
        items: |playbook| from_ids(playbook.offers.iter().map(|offer| &offer.id)),
        state: State::Customers(|customer, _| {
            let mut ids = suppressed_ids(customer);
            ids.extend(customer.holdings.products().chain(customer.products.iter()).cloned());
            ids.extend(customer.overrides.all().iter().map(|entry| entry.offer.clone()));
            ids.extend(customer.contacts.entries().map(|entry| entry.subject.offer.clone()));
            ids
        }),
        loss: "forget its refusals, contacts and owners, which do not pass to an offer with another id",
        protection: Protection::IfReplaced,
        ..ROW
    },
    Section {
        key: "price_plans",
        kind: "price_plan",
        items: |playbook| from_ids(playbook.offers.iter().filter_map(|offer| Some(&offer.price_plan()?.id))),
        state: State::Customers(|customer, _| {
            customer.plans.issued().iter().map(|issued| issued.terms.plan.clone()).collect()
        }),
        loss: "leave issued plans under an id that the playbook does not have",
        ..ROW
    },
    Section {
        key: "use_cases",
        kind: "use_case",
        items: |playbook| from_ids(playbook.use_cases.iter().map(|use_case| &use_case.id)),
        loss: "forget its stage and its counts in reports",
        ..ROW
    },
    Section {
        key: "partners",
        kind: "partner",
        items: |playbook| from_ids(playbook.partners.iter().map(|partner| &partner.id)),
        state: State::Customers(|customer, _| {
            let mut ids = suppressed_ids(customer);
            ids.extend(customer.contacts.entries().map(|entry| entry.subject.owner.clone()));
            ids
        }),
        loss: "forget its refusals and contacts",
        protection: Protection::IfReplaced,
        ..ROW
    },
    Section {
        key: "caps",
        kind: "cap",
        items: |playbook| {
            let mut items = Items::new();
            for cap in &playbook.caps {
                let is_total = matches!(cap.subject, CapSubject::OfferTotal | CapSubject::Shared(_));
                let window = is_total.then(|| ("window".to_owned(), format!("{:?}", cap.window)));
                items.insert(cap.id.clone(), Vec::from_iter(window));
            }
            items
        },
        has_global_state: |id, playbook| {
            playbook.caps.iter().any(|cap| *cap.id == *id && cap.subject == CapSubject::OfferTotal)
        },
        // Other caps are counted from the contacts each time.
        state: State::Customers(|customer, _| {
            let mut ids = Vec::new();
            for contact in customer.contacts.iter() {
                ids.extend(contact.matched_caps.iter().cloned());
                for unit in &contact.units {
                    let shared = if unit.is_shared() { unit.cap.rsplit_once('/') } else { None };
                    ids.push(shared.map_or_else(|| unit.cap.clone(), |(cap, _)| cap.into()));
                }
            }
            ids
        }),
        loss: "forget the contacts that it has counted",
        protection: Protection::IfReplaced,
        ..ROW
    },
    Section {
        key: "holdouts",
        kind: "holdout",
        items: |playbook| from_ids(playbook.holdouts.iter().map(|holdout| &holdout.id)),
        ..ROW
    },
    Section {
        key: "experiments",
        kind: "experiment",
        items: |playbook| from_ids(playbook.experiments.iter().map(|experiment| &experiment.id)),
        state: State::Customers(|customer, _| {
            let reports = customer.experiments.results.report_ids(ReportKind::Experiment);
            reports.map(|id| parse_report_id(id).0.into()).collect()
        }),
        ..ROW
    },
    Section {
        key: "outcomes",
        kind: "outcome",
        items: |playbook| from_ids(playbook.results.outcomes.iter().map(|outcome| &outcome.id)),
        ..ROW
    },
    Section {
        key: "segments",
        kind: "segment",
        items: |playbook| from_ids(playbook.results.segments.iter().map(|segment| &segment.id)),
        ..ROW
    },
    Section {
        key: "journeys",
        kind: "journey",
        items: |playbook| {
            let mut items = Items::new();
            for journey in playbook.journeys.iter() {
                let parts = journey.entry.key.iter().flat_map(|key| &key.0);
                let key = Vec::from_iter(parts.map(playbook::Formula::text)).join(", ");
                let event = journey.entry.on.as_deref().unwrap_or_default().to_owned();
                items.insert(
                    journey.id.clone(),
                    vec![("entry key".to_owned(), key), ("entry event".to_owned(), event)],
                );
            }
            items
        },
        state: State::Customers(|customer, _| {
            let past = customer.journeys.past().map(|past| past.journey.clone());
            customer.journeys.running().map(|instance| instance.journey.clone()).chain(past).collect()
        }),
        loss: "lose track of who has entered it and who may enter again",
        protection: Protection::IfReplaced,
        ..ROW
    },
    Section {
        key: "channels",
        kind: "channel",
        items: |playbook| from_ids(playbook.channels.keys()),
        state: State::Customers(|customer, _| {
            let mut ids =
                Vec::from_iter(customer.consents.history().iter().map(|record| record.channel.clone()));
            ids.extend(customer.contacts.entries().map(|entry| entry.subject.channel.clone()));
            let open_orders = customer.orders().all().iter().filter(|order| order.is_open());
            ids.extend(open_orders.map(|order| order.channel.clone()));
            ids
        }),
        loss: "forget its opt-outs, consents, contacts and open orders",
        protection: Protection::Always,
        ..ROW
    },
    Section {
        key: "blocklists",
        kind: "blocklist",
        items: |playbook| {
            let lists = playbook.blocklists.iter();
            lists
                .map(|list| (list.id.clone(), vec![("kind".to_owned(), format!("{:?}", list.kind))]))
                .collect()
        },
        state: State::Dependent,
        loss: "forget its addresses, so that it blocks nobody",
        protection: Protection::Always,
        fix: "keep its id, or add the new list and import it before you remove this one",
        ..ROW
    },
    Section {
        key: "purposes",
        kind: "purpose",
        items: |playbook| playbook.vocabulary.purposes.iter().map(|id| (id.into(), Vec::new())).collect(),
        state: State::Customers(|customer, _| {
            let opt_outs = customer.consents.history().iter().filter(|record| record.state.is_opt_out());
            opt_outs.map(|record| record.purpose.clone()).collect()
        }),
        loss: "forget its opt-outs",
        protection: Protection::IfReplaced,
        ..ROW
    },
    Section {
        key: "feeds",
        kind: "feed",
        items: |playbook| from_ids(playbook.feeds.iter().map(|feed| &feed.id)),
        loss: "forget its position in the log",
        ..ROW
    },
    Section {
        key: "orders",
        kind: "order",
        items: |playbook| from_ids(playbook.orders.keys()),
        state: State::Customers(|customer, _| {
            customer.orders().all().iter().map(|order| order.order.clone()).collect()
        }),
        loss: "forget the orders that count against its limit and budget",
        protection: Protection::IfReplaced,
        ..ROW
    },
    Section {
        key: "vouchers",
        kind: "voucher",
        items: |playbook| from_ids(playbook.vouchers.keys()),
        loss: "forget its codes, and which of them are issued",
        ..ROW
    },
];

fn from_ids<'a>(ids: impl Iterator<Item = &'a Name>) -> Items {
    ids.map(|id| (id.clone(), Vec::new())).collect()
}

/// The ids of the suppressed offers and partners, and of families and groups.
fn suppressed_ids(customer: &Customer) -> Vec<Name> {
    customer.refusals.iter().map(|suppression| suppression.id.clone()).collect()
}
