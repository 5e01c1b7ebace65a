//! The keys whose defaults differ between the editions of stored playbooks. Files are always read in the current edition.
//!
//! Defaults are written into the source when files are read, and so enter the playbook's id and its journeys' versions. A key that is
//! absent from a canonical form has its old default.

use crate::compile::orders::channels_for_orders;
use crate::source::journeys::Journey;
use crate::source::{self, Located, Source};
use crate::text::{self, DiagnosticSink, FilePosition};
use playbook::base::case_folding::is_same_name;
use playbook::base::version::ClusterVersion;
use playbook::replies::REPLY_EVENT;
use std::cell::RefCell;
use std::sync::Arc;

/// The default of `lifecycle.daily`: after most nightly files, and before the day's marketing.
const ROUND_TIME: &str = "06:00";

/// The value of the key `edition`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Edition(pub i64);

impl Edition {
    /// The edition of a stored playbook without the key.
    pub const FIRST: Edition = Edition(1);
    pub(crate) const SECOND: Edition = Edition(2);
    /// The edition in the canonical form of all new playbooks.
    pub const CURRENT: Edition = Edition(3);

    /// Orders over `http` are delivered at most once. The canonical form says so by its keys, so only stored files have this edition.
    pub const FOURTH: Edition = Edition(4);

    /// The edition in which files are read now.
    pub fn of_files() -> Edition {
        if ClusterVersion::V7.is_active() { Edition::FOURTH } else { Edition::CURRENT }
    }

    pub(crate) fn from_source(source: &Source) -> Edition {
        source.edition.as_ref().map_or(Edition::FIRST, |number| Edition(number.value))
    }

    pub(crate) fn to_key(self) -> Option<Located<i64>> {
        Some(Located { value: self.0, at: FilePosition::START })
    }
}

/// One use of a key whose default has changed. Values are plain YAML scalars.
#[derive(Debug)]
pub struct Setting {
    /// The keys from the top of a file. An item of a list is named by its id.
    pub path: Vec<String>,
    /// The default of earlier editions.
    pub old: String,
    /// The current default.
    pub new: String,
    /// The value that applies.
    pub value: String,
}

/// Validates the key `edition` in a file.
pub(crate) fn check(number: &Located<i64>, diagnostics: &mut DiagnosticSink) {
    let edition = Edition(number.value);
    if (Edition::FIRST..Edition::CURRENT).contains(&edition) {
        let fix = "`rapport playbook pull DIR` writes the active playbook with its old defaults spelled out. To take the \
                   current defaults instead, remove the key";
        diagnostics.error(number.at, format!("edition {} is not read any more", edition.0), fix);
    } else if edition != Edition::CURRENT {
        diagnostics.error(number.at, format!("there is no edition {}", edition.0), "remove the key");
    }
}

/// Sets the omitted keys that have a new default in the source's edition. Call it again after adding offers.
pub(crate) fn resolve_defaults(source: &mut Source) {
    let edition = Edition::from_source(source);
    Resolver::run(source, edition, OldDefaults::Omit);
    if edition >= Edition::SECOND {
        resolve_prices(source);
    }
}

/// Like [`resolve_defaults`], for a source that was just read from files.
pub(crate) fn resolve_file_defaults(source: &mut Source) {
    Resolver::run(source, Edition::of_files(), OldDefaults::Omit);
    resolve_prices(source);
    if ClusterVersion::V7.is_active() {
        source.offers.iter_mut().for_each(crate::compile::offer_terms::insert_fixed_terms);
    }

    // Converted files take this default too: the review of their first publication announces the rounds.
    if let Some(life_cycle) = source.lifecycle.as_mut().filter(|_| ClusterVersion::V7.is_active()) {
        life_cycle.daily.get_or_insert(Located { value: ROUND_TIME.to_owned(), at: life_cycle.tag.at });
    }
}

/// Sets the omitted keys of a stored playbook to the defaults of its edition, so that it can be compared with new ones.
pub fn write_old_defaults(source: &mut Source) {
    Resolver::run(source, Edition::from_source(source), OldDefaults::Write);
}

/// All uses of these keys in a playbook.
pub fn settings(source: &Source) -> Vec<Setting> {
    Resolver::run(&mut source.clone(), Edition::from_source(source), OldDefaults::Omit).settings
}

/// The keys that the files of an earlier edition must gain to keep their meaning.
pub fn omitted_old_defaults(files: &[(String, String)], edition: Edition) -> Vec<Setting> {
    let mut source = read_without_defaults(files);
    let Resolver { settings, written, .. } = Resolver::run(&mut source, edition, OldDefaults::Write);
    settings.into_iter().filter(|setting| written.contains(&setting.path)).collect()
}

/// The canonical form that an earlier release stored for files of this edition.
#[cfg(feature = "test-util")]
pub fn stored_form(files: &[(String, String)], edition: Edition) -> Vec<u8> {
    let mut source = read_without_defaults(files);
    source.edition = edition.to_key().filter(|_| edition > Edition::FIRST);
    resolve_defaults(&mut source);
    source.sort();
    playbook::base::msgpack::to_vec_named(&source)
}

fn read_without_defaults(files: &[(String, String)]) -> Source {
    let sink = RefCell::new(DiagnosticSink::lenient());
    let nodes = text::read_all(files, &mut sink.borrow_mut());
    let mut source = source::read(&nodes, &sink);
    source::catalogues::add_rows(&mut source, files, &sink);
    source
}

/// Only a price plan gives `c.price` a value in a decision. For any other offer it defaults to the offer's own price.
/// The offers of a catalogue get theirs when they are compiled, in every edition.
fn resolve_prices(source: &mut Source) {
    for offer in source.offers.iter_mut().filter(|offer| has_unresolved_price(offer)) {
        let offer = Arc::make_mut(offer);
        let Some(price) = offer.price.as_ref().map(|price| format!("{:?}", price.value)) else { continue };
        for formula in offer.value.values_mut() {
            if let Some(resolved) = replace_name(&formula.value, "c.price", &price) {
                formula.value = resolved;
            }
        }
    }
}

/// Whether the offer's value reads a `c.price` that, after the first edition, is its own price.
pub fn has_unresolved_price(offer: &source::Offer) -> bool {
    offer.catalogue().is_none()
        && offer.price.is_some()
        && offer.value.values().any(|formula| replace_name(&formula.value, "c.price", "").is_some())
}

/// Replaces a variable in a formula; `None` if the formula does not read it.
pub(crate) fn replace_name(formula: &str, name: &str, replacement: &str) -> Option<String> {
    if !formula.contains(name) {
        return None;
    }
    let is_separator = |ch: char| !ch.is_alphanumeric() && !"._".contains(ch);
    let replace = |word: &str| {
        if word.trim_end_matches(is_separator) == name {
            word.replace(name, replacement)
        } else {
            word.to_owned()
        }
    };
    Some(formula.split_inclusive(is_separator).map(replace).collect()).filter(|replaced| replaced != formula)
}

#[derive(Clone, Copy, PartialEq)]
enum OldDefaults {
    /// A stored journey would otherwise get another version.
    Omit,
    Write,
}

struct Resolver {
    edition: Edition,
    old_defaults: OldDefaults,
    settings: Vec<Setting>,
    /// The paths that got their old default.
    written: Vec<Vec<String>>,
}

/// A key's old default, its new one, and the edition that introduced the new one.
struct Change<T>(T, T, Edition);

impl Resolver {
    fn run(source: &mut Source, edition: Edition, old_defaults: OldDefaults) -> Resolver {
        let mut resolver = Resolver { edition, old_defaults, settings: Vec::new(), written: Vec::new() };
        resolver.resolve_orders(source);
        source.journeys.iter_mut().for_each(|journey| resolver.resolve_steps(journey));
        resolver.resolve_region(source);
        resolver.resolve_channels(source);
        resolver
    }

    fn resolve_orders(&mut self, source: &mut Source) {
        for order in &mut source.orders {
            for (name, key) in
                [("recheck", &mut order.recheck), ("release_on_failure", &mut order.release_on_failure)]
            {
                let path = ["orders", &order.id.value, name];
                self.resolve(key, &path, order.id.at, Change(false, true, Edition::SECOND));
            }
        }
    }

    fn resolve_steps(&mut self, journey: &mut Journey) {
        let reply_waits = Vec::from_iter(journey.path.iter().filter_map(|step| {
            let event = step.wait.as_ref()?.event.as_ref()?;
            (event.value == REPLY_EVENT).then(|| step.id.value.clone())
        }));

        for step in &mut journey.path {
            let at = step.id.at;
            let step_path = ["journeys", &journey.id.value, "steps", &step.id.value];
            let path = |keys: &[&'static str]| [&step_path, keys].concat();

            if let Some(message) = &mut step.message
                && step.then.as_ref().is_some_and(|next| reply_waits.contains(&next.value))
            {
                let change = Change(false, true, Edition::SECOND);
                self.resolve(&mut message.claims_replies, &path(&["message", "claims_replies"]), at, change);
            }
            if step.offer.is_some() && step.send.is_some() {
                let change = Change(true, false, Edition::SECOND);
                self.resolve(&mut step.arbitrate, &path(&["arbitrate"]), at, change);
                if let Some(on_ignore) = &mut step.on_ignore {
                    let change = Change("step".into(), "sent".into(), Edition::SECOND);
                    self.resolve(&mut on_ignore.from, &path(&["on_ignore", "from"]), at, change);
                }
            }
            if step.order.is_some() {
                let change = Change(false, true, Edition::CURRENT);
                self.resolve(&mut step.wait_in_doubt, &path(&["wait_in_doubt"]), at, change);
            }
        }
    }

    /// Leaves a playbook alone where the defaults make no difference: without a zone, or without languages.
    fn resolve_region(&mut self, source: &mut Source) {
        if let Some(tenant) = &mut source.tenant
            && let Some(zone) = &tenant.zone
        {
            let change = Change("UTC".into(), zone.value.clone(), Edition::SECOND);
            self.resolve(&mut tenant.import_zone, &["tenant", "import_zone"], zone.at, change);
        }

        let declared =
            source.languages.iter().flat_map(|languages| languages.default.iter().chain(&languages.tag));
        let extras = source.offers.iter().filter_map(|offer| offer.extras.as_ref());
        let translated =
            extras.flat_map(|extras| &extras.variants).filter_map(|variant| variant.language.as_ref());
        if let Some(at) = declared.chain(translated).next().map(|text| text.at) {
            let separators = &mut source.languages.get_or_insert_default().separators;
            let change = Change("english".into(), "locale".into(), Edition::SECOND);
            self.resolve(separators, &["languages", "separators"], at, change);
        }
    }

    fn resolve_channels(&mut self, source: &mut Source) {
        let order_channels = Vec::from_iter(channels_for_orders(source).into_iter().map(str::to_owned));

        for (name, channel) in &mut source.channels {
            if !is_same_name(&channel.kind.value, "inbound") && !order_channels.contains(name) {
                let path = ["channels", name, "question_gap"];
                let change = Change("0s".into(), "30m".into(), Edition::CURRENT);
                self.resolve(&mut channel.question_gap, &path, channel.kind.at, change);
            }

            // A charging system that gets an order again after a timeout may credit twice.
            let takes_orders = order_channels.iter().any(|other| is_same_name(other, name));
            if takes_orders
                && is_same_name(&channel.kind.value, "http")
                && Edition::of_files() >= Edition::FOURTH
            {
                let change = Change("at_least_once".into(), "at_most_once".into(), Edition::FOURTH);
                self.resolve(&mut channel.delivery, &["channels", name, "delivery"], channel.kind.at, change);
            }
        }
    }

    /// `at` is the position of the item that has the key.
    fn resolve<T: ToString + PartialEq>(
        &mut self,
        key: &mut Option<Located<T>>,
        path: &[&str],
        at: FilePosition,
        Change(old, new, since): Change<T>,
    ) {
        let path = Vec::from_iter(path.iter().copied().map(str::to_owned));
        let is_old = self.edition < since && old != new;
        let default = if is_old { &old } else { &new };
        let value = key.as_ref().map_or(default, |given| &given.value).to_string();
        self.settings.push(Setting { path: path.clone(), old: old.to_string(), new: new.to_string(), value });

        if key.is_some() || self.edition < since && self.old_defaults == OldDefaults::Omit {
            return;
        }
        if is_old {
            self.written.push(path);
        }
        *key = Some(Located { value: if is_old { old } else { new }, at });
    }
}
