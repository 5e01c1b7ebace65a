//! Reads parsed files into the sections of a playbook.

use super::fields::Fields;
use super::keys::{self, PLAYBOOK};
use super::shape::{Keys, Shape};
use super::{
    Affinity, Event, Located, Model, Offer, Order, OrderBudget, OrderLimit, SharedText, Source, Tag, Tenant,
    Text, TranslatedTagTexts, Update, Voucher, catalogues, channels, extras, read_policy,
};
use crate::edition;
use crate::parallel::map_halves;
use crate::text::{DiagnosticSink, FilePosition, Node, NodeKind};
use playbook::base::nearest::suggest;
use std::cell::RefCell;
use std::collections::BTreeMap;

/// Like [`read`], with the rows of the tables among `files`, from which `nodes` were parsed.
pub fn read_files(
    nodes: &[Node],
    files: &[(String, String)],
    diagnostics: &RefCell<DiagnosticSink>,
) -> Source {
    let mut source = read(nodes, diagnostics);
    catalogues::add_rows(&mut source, files, diagnostics);
    if !source.catalogues.is_empty() {
        edition::resolve_defaults(&mut source);
    }
    source
}

/// Merges the sections of all files. Invalid items are reported and skipped.
pub fn read(files: &[Node], diagnostics: &RefCell<DiagnosticSink>) -> Source {
    let mut source = Source::default();
    let mut seen: BTreeMap<&str, FilePosition> = BTreeMap::new();
    let mut offers = Vec::new();
    for file in files {
        let sections = match &file.kind {
            NodeKind::Map(sections) => sections,
            NodeKind::Null => continue,
            _ => {
                let message = format!("the file holds {}", file.type_description());
                diagnostics.borrow_mut().error(file.at, message, "begin with a section, such as `offers:`");
                continue;
            }
        };
        for (name, node) in sections {
            if let Some(key) = PLAYBOOK.get(name) {
                key.check_version(node, diagnostics);
            }
            // Lists may be spread over files; every other section may appear only once.
            if PLAYBOOK.get(name).is_some_and(|section| !matches!(section.shape, Shape::List(_)))
                && let Some(previous) = seen.insert(name, node.at)
            {
                diagnostics.borrow_mut().report_duplicate(name, node.at, previous);
                continue;
            }
            match name.as_str() {
                // There may be tens of thousands, so they are collected and read in parallel below.
                "offers" if !matches!(node.kind, NodeKind::Null) => {
                    offers.extend(Items { node, item: "offer", keys: &keys::OFFER, diagnostics }.nodes());
                }
                _ => section(name, node, &mut source, diagnostics),
            }
        }
    }
    source.offers = read_offers(&offers, diagnostics, |node, sink| read_offer(node, sink));
    edition::resolve_defaults(&mut source);
    source
}

/// Reads an offer from each item, in parallel.
pub(super) fn read_offers<T: Sync>(
    items: &[T],
    diagnostics: &RefCell<DiagnosticSink>,
    read: impl Fn(&T, &RefCell<DiagnosticSink>) -> Option<Offer> + Sync,
) -> Vec<Offer> {
    let empty_sink = diagnostics.borrow().fork();
    let halves = map_halves(items, |items| {
        let sink = RefCell::new(empty_sink.clone());
        let offers = Vec::from_iter(items.iter().filter_map(|item| read(item, &sink)));
        (offers, sink.into_inner().reported)
    });

    let mut offers = Vec::new();
    for (parsed, reported) in halves {
        offers.extend(parsed);
        diagnostics.borrow_mut().merge(reported);
    }
    offers
}

pub(super) fn read_offer(node: &Node, diagnostics: &RefCell<DiagnosticSink>) -> Option<Offer> {
    item(node, "offer", &keys::OFFER, diagnostics, offer)
}

fn section(name: &str, node: &Node, source: &mut Source, diagnostics: &RefCell<DiagnosticSink>) {
    let list = |item: &'static str| Items { node, item, keys: PLAYBOOK.inner(name), diagnostics };
    match name {
        _ if matches!(node.kind, NodeKind::Null) => {}
        "edition" => {
            let number = whole_number(name, node, diagnostics);
            source.edition = number.and_then(|number| edition::check(number, &mut diagnostics.borrow_mut()));
        }
        "tenant" => source.tenant = tenant(node, diagnostics),
        "kpi" => {
            if let Some(mut fields) = Fields::section(node, "kpi", diagnostics) {
                source.kpi = fields.text("active");
                fields.close();
            }
        }
        "tags" => source.tags.extend(list("tag").read(tag)),
        "events" => source.events.extend(list("event").read(event)),
        "context_weights" => {
            source.context_weights.extend(list("a context weight").read(read_policy::context_weight));
        }
        "catalogues" => source.catalogues.extend(list("catalogue").read(catalogues::catalogue)),
        "caps" => source.caps.extend(list("cap").read(read_policy::cap)),
        "suppress" => source.suppress.extend(list("a suppression").read(read_policy::suppress)),
        "quiet_hours" => source.quiet_hours.extend(list("quiet hours").read(read_policy::quiet_hours)),
        "calendar" => source.calendar.extend(list("calendar entry").read(read_policy::calendar_entry)),
        "holdouts" => source.holdouts.extend(list("holdout").read(read_policy::holdout)),
        "experiments" => source.experiments.extend(list("experiment").read(read_policy::experiment)),
        "journeys" => source.journeys.extend(list("journey").read(super::journeys::journey)),
        "explore" => source.explore = read_policy::explore(node, diagnostics),
        "learning" => {
            if let Some(mut fields) = Fields::section(node, "learning", diagnostics) {
                source.learning = fields.flag("enabled");
                source.learning_strength = fields.number("strength");
                source.learning_model = fields.text("model");
                source.learning_objective = fields.text("objective");
                fields.close();
            }
        }
        "family_max" => source.family_max = whole_number(name, node, diagnostics),
        "approvals" => source.approvals = whole_number(name, node, diagnostics),
        "campaign_approvals" => source.campaign_approvals = whole_number(name, node, diagnostics),
        #[cfg(feature = "test-util")]
        "test_release" if PLAYBOOK.get(name).is_some() => {
            source.test_release = whole_number(name, node, diagnostics);
        }
        "channels" => source.channels = channels::channels(node, diagnostics),
        "blocklists" => source.blocklists.extend(list("blocklist").read(channels::blocklist)),
        "purposes" => source.default_bases = channels::default_bases(node, diagnostics),
        "best_hour" => source.best_hour = channels::best_hour(node, diagnostics),
        "replies" => source.replies = channels::replies(node, diagnostics),
        "billing" => source.billing = Fields::section(node, name, diagnostics).and_then(channels::billing),
        "feeds" => source.feeds.extend(list("feed").read(channels::feed)),
        "off_limits" => source.off_limits = channels::off_limits(node, diagnostics),
        "preferred_channel" => {
            let fields = Fields::section(node, name, diagnostics);
            source.preferred_channel = fields.map(channels::preferred_channel);
        }
        "lifecycle" => source.lifecycle = read_policy::life_cycle(node, diagnostics),
        "pauses" => source.pauses.extend(list("pause").read(read_policy::pause)),
        "fences" => source.fences.extend(list("fence").read(read_policy::fence)),
        "use_cases" => source.use_cases.extend(list("use case").read(read_policy::use_case)),
        "aliases" => source.aliases.extend(list("a kind of alias").read(read_policy::alias)),
        "web" => source.web = Fields::section(node, name, diagnostics).map(web),
        "orders" => source.orders.extend(list("order").read(order)),
        "vouchers" => source.vouchers.extend(list("a voucher pool").read(voucher)),
        "sources" => source.sources.extend(list("source").read(channels::event_source)),
        "outcomes" => source.outcomes.extend(list("outcome").read(read_policy::outcome)),
        "segments" => source.segments.extend(list("segment").read(read_policy::segment)),
        "audiences" => source.audiences.extend(list("audience").read(read_policy::audience)),
        "models" => source.models.extend(list("model").read(model)),
        "texts" => source.texts.extend(list("text").read(shared_text)),
        "layouts" => source.layouts.extend(list("layout").read(layout)),
        "fit" => source.fit.extend(list("a fit rule").read(extras::fit)),
        "price_plans" => source.price_plans.extend(list("price plan").read(extras::price_plan)),
        "partners" => source.partners.extend(list("partner").read(extras::partner)),
        "languages" => {
            source.languages = Fields::section(node, "languages", diagnostics).map(extras::languages);
        }
        "scenarios" => {
            let fix = "keep them in a file of their own, such as NAME.test.yaml, and do not upload it";
            diagnostics.borrow_mut().error(node.at, "scenarios are no part of a playbook", fix);
        }
        _ => {
            let fix =
                suggest(name, PLAYBOOK.names(), &format!("the sections are {}", PLAYBOOK.names().join(", ")));
            diagnostics.borrow_mut().error(node.at, format!("unknown section {name}"), fix);
        }
    }
}

fn whole_number(name: &str, node: &Node, diagnostics: &RefCell<DiagnosticSink>) -> Option<Located<i64>> {
    if let NodeKind::Int(value) = node.kind {
        return Some(Located { value, at: node.at });
    }
    diagnostics.borrow_mut().error(
        node.at,
        format!("{name} is {}", node.type_description()),
        "give a whole number",
    );
    None
}

/// The items of a section that is a list.
struct Items<'a> {
    node: &'a Node,
    item: &'static str,
    keys: &'static Keys,
    diagnostics: &'a RefCell<DiagnosticSink>,
}

impl<'a> Items<'a> {
    fn read<T>(self, read: impl Fn(&mut Fields<'a>) -> Option<T>) -> Vec<T> {
        self.nodes()
            .iter()
            .filter_map(|node| item(node, self.item, self.keys, self.diagnostics, &read))
            .collect()
    }

    fn nodes(&self) -> &'a [Node] {
        let NodeKind::List(items) = &self.node.kind else {
            let message =
                format!("a section is {}, not a list of {}s", self.node.type_description(), self.item);
            self.diagnostics.borrow_mut().error(self.node.at, message, "begin each with `-`");
            return &[];
        };
        items
    }
}

fn item<'a, T>(
    node: &'a Node,
    label: &str,
    keys: &'static Keys,
    diagnostics: &'a RefCell<DiagnosticSink>,
    read: impl Fn(&mut Fields<'a>) -> Option<T>,
) -> Option<T> {
    let mut fields = Fields::open(node, label, keys, diagnostics)?;
    let result = read(&mut fields);
    fields.close();
    result
}

fn tenant(node: &Node, diagnostics: &RefCell<DiagnosticSink>) -> Option<Tenant> {
    let mut fields = Fields::section(node, "tenant", diagnostics)?;
    let tenant = Tenant {
        zone: fields.text("zone"),
        import_zone: fields.text("import_zone"),
        currency: fields.text("currency"),
        zone_tag: fields.text("zone_tag"),
        bill_day_tag: fields.text("bill_day_tag"),
        name: fields.text("name"),
        country: fields.text("country"),
        phone_tag: fields.text("phone_tag"),
        email_tag: fields.text("email_tag"),
        links_url: fields.text("links_url"),
    };
    fields.close();
    Some(tenant)
}

fn web(mut fields: Fields<'_>) -> super::Web {
    let web = super::Web { events: fields.texts("events"), tags: fields.texts("tags") };
    fields.close();
    web
}

fn tag(fields: &mut Fields<'_>) -> Option<Tag> {
    let id = fields.id("id", "tag");
    let kind = fields.text("type");
    let values = fields.texts("values");
    let max_age = fields.text("max_age");
    let private = fields.flag("private").is_some_and(|flag| flag.value);
    let money = fields.flag("money");
    let learn = fields.flag("learn");
    let personalises = fields.flag("personalises");
    let range = fields.range("range");
    let group = fields.text("group");
    let owner_team = fields.text("owner_team");
    let basis = fields.text("basis");
    let consent = fields.text("consent");
    let purposes = fields.texts("purposes");
    let text = fields.text("text");
    let reason = fields.text("reason");
    let translations =
        fields.maps("translations").into_iter().map(|(language, fields)| (language, tag_translation(fields)));
    let translations: BTreeMap<String, TranslatedTagTexts> = translations.collect();
    let translations = (!translations.is_empty()).then_some(translations);
    Some(Tag {
        id: id?,
        kind: kind?,
        values,
        max_age,
        private,
        text,
        reason,
        translations,
        basis,
        consent,
        purposes,
        money,
        range,
        group,
        owner_team,
        learn,
        personalises,
    })
}

fn model(fields: &mut Fields<'_>) -> Option<Model> {
    let id = fields.id("id", "model");
    let offer = fields.text("for");
    let since = fields.text("since");
    let base = fields.number("base");
    let sigmoid = fields.number("sigmoid");
    let bits = fields.int("bits");
    let inputs = fields.texts("inputs");
    let trees = fields.texts("trees");
    Some(Model { id: id?, offer, since, inputs, base, sigmoid, bits, trees })
}

fn tag_translation(mut fields: Fields<'_>) -> TranslatedTagTexts {
    let translation = TranslatedTagTexts { text: fields.text("text"), reason: fields.text("reason") };
    fields.close();
    translation
}

fn event(fields: &mut Fields<'_>) -> Option<Event> {
    let id = fields.id("type", "event");
    let data = fields.expressions("data");
    let updates = fields.nested("updates", "an update", update);
    Some(Event { id: id?, data, updates })
}

/// The operations of an update.
pub const UPDATE_OPERATIONS: [&str; 17] = [
    "set", "last", "add", "take", "max", "min", "count", "sum", "avg", "ewma", "distinct", "crosses", "near",
    "dwell", "unset", "own", "disown",
];
/// The parameters of these operations, except `at`, which is a list and read separately.
const UPDATE_PARAMETERS: [&str; 11] =
    ["window", "half_life", "month", "months", "per", "of", "within", "on", "lat", "lon", "fences"];

fn update(fields: &mut Fields<'_>) -> Option<Update> {
    let tag = fields.text("tag");
    let changes = read_expressions(&UPDATE_OPERATIONS, fields);
    let parameters = read_expressions(&UPDATE_PARAMETERS, fields);
    Some(Update {
        tag,
        changes,
        terms: parameters,
        at: fields.texts("at"),
        when: fields.expression("when"),
        position: Located { value: (), at: fields.position() },
    })
}

fn read_expressions(names: &[&'static str], fields: &mut Fields<'_>) -> BTreeMap<String, Text> {
    let read_entry = |name: &&'static str| Some(((*name).to_owned(), fields.expression(name)?));
    names.iter().filter_map(read_entry).collect()
}

fn offer(fields: &mut Fields<'_>) -> Option<Offer> {
    let id = fields.id("id", "offer");
    let mut valid_from = None;
    let mut valid_to = None;
    if let Some(mut valid) = fields.inner("valid") {
        (valid_from, valid_to) = (valid.text("from"), valid.text("to"));
        valid.close();
    }
    let mut eligible = None;
    let mut applicable = None;
    let mut suitable = None;
    if let Some(mut rules) = fields.inner("rules") {
        eligible = rules.expression("eligible");
        applicable = rules.expression("applicable");
        suitable = rules.expression("suitable");
        rules.close();
    }
    let offer = Offer {
        id: id.clone().unwrap_or_default(),
        title: fields.text("title"),
        owner: fields.text("owner"),
        family: fields.text("family"),
        group: fields.text("group"),
        kind: fields.text("kind"),
        purpose: fields.text("purpose"),
        campaign: fields.text("campaign"),
        valid_from,
        valid_to,
        price: fields.number("price"),
        value: fields.expressions("value"),
        prior: fields.numbers("prior"),
        affinity: fields.nested("affinity", "an affinity", affinity),
        lever: fields.number("lever"),
        eligible,
        applicable,
        suitable,
        channels: fields.texts("channels"),
        content: fields.values("content"),
        extras: extras::extras(fields),
    };
    id.map(|_| offer)
}

fn layout(fields: &mut Fields<'_>) -> Option<super::Layout> {
    let id = fields.id("id", "layout");
    let html = fields.text("html");
    let logo = fields.text("logo");
    let footer = fields.text("footer");
    let color = fields.text("color");
    Some(super::Layout { id: id?, html, logo, footer, color })
}

fn shared_text(fields: &mut Fields<'_>) -> Option<SharedText> {
    let id = fields.id("id", "text");
    let content = fields.others();
    if content.is_empty() {
        fields.report_missing("a channel, such as sms");
    }
    Some(SharedText { id: id?, content })
}

fn order(fields: &mut Fields<'_>) -> Option<Order> {
    let id = fields.id("id", "order");
    let voucher = fields.text("voucher");
    if voucher.is_none() && fields.node("to").is_none() {
        fields.report_missing("to");
    }
    let to = fields.text("to");
    let data = fields.expressions("data");
    let done_when = fields.text("done_when");
    let report_within = fields.text("report_within");
    let cost = fields.expression("cost");
    let limit = fields.inner("limit").and_then(order_limit);
    let budget = fields.inner("budget").and_then(order_budget);
    let recheck = fields.flag("recheck");
    let release_on_failure = fields.flag("release_on_failure");
    let on_done = fields.inner("on_done").and_then(order_text);
    let on_failed = fields.inner("on_failed").and_then(order_text);
    (to.is_some() || voucher.is_some()).then_some(Order {
        id: id?,
        to,
        voucher,
        data,
        done_when,
        report_within,
        cost,
        limit,
        budget,
        recheck,
        release_on_failure,
        on_done,
        on_failed,
    })
}

pub(super) fn order_text(mut fields: Fields<'_>) -> Option<Box<super::OrderText>> {
    let channel = fields.text("channel");
    let content = fields.value("content");
    let variants = super::journeys::translations(&mut fields);
    fields.close();
    Some(Box::new(super::OrderText { channel: channel?, content: content?, variants }))
}

fn order_limit(mut fields: Fields<'_>) -> Option<OrderLimit> {
    let count = fields.int("count");
    let mut calendar = None;
    let mut rolling = None;
    if let Some(mut window) = fields.inner("window") {
        calendar = window.text("calendar");
        rolling = window.text("rolling");
        window.close();
    }
    fields.close();
    Some(OrderLimit { count: count?, calendar, rolling })
}

fn order_budget(mut fields: Fields<'_>) -> Option<OrderBudget> {
    let amount = fields.number("amount");
    let mut calendar = None;
    if let Some(mut window) = fields.inner("window") {
        calendar = window.text("calendar");
        window.close();
    }
    fields.close();
    Some(OrderBudget { amount: amount?, calendar })
}

fn voucher(fields: &mut Fields<'_>) -> Option<Voucher> {
    let id = fields.id("id", "pool");
    let warn_below = fields.int("warn_below");
    Some(Voucher { id: id?, warn_below })
}

fn affinity(fields: &mut Fields<'_>) -> Option<Affinity> {
    let tag = fields.text("tag");
    let weight = fields.number("weight");
    let center = fields.number("center");
    let scale = fields.number("scale");
    let mean = fields.number("mean");
    let equals = fields.value("equals");
    let bought = fields.expression("bought");
    if fields.node("tag").is_none() && fields.node("bought").is_none() {
        fields.report_missing("tag");
    }

    let tag = if bought.is_some() { tag.unwrap_or_default() } else { tag? };
    Some(Affinity { tag, weight: weight?, center, scale, mean, equals, bought })
}
