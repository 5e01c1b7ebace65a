//! Finds the tags whose stored values a version would hide or revive.
//!
//! A sample of customers shows whether there are such values. The warnings have no counts, because a tag may be private.

use crate::compiling::run_blocking;
use compiler::compile::collect_offer_tags;
use engine::state::Customer;
use node_api::uses::{Breakage, ItemUser};
use node_web::error::Problem;
use node_web::{Core, sample};
use playbook::contact_rules::CapSubject;
use playbook::{Name, Playbook, Tag, TagNumber, TagValue, Timestamp};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

/// A whole catalogue may read one tag.
const READERS_LISTED_MAX: usize = 10;

/// A change to a tag's declaration, and its effect on the sample.
struct TagChange {
    description: String,
    hides: bool,
    revives: bool,
}

struct Comparison {
    active: Arc<Playbook>,
    next: Arc<Playbook>,
    changes: BTreeMap<Name, TagChange>,
}

/// Reads customers only if a declaration has changed.
pub(crate) async fn tag_breakages(
    core: &Core,
    active: &Arc<Playbook>,
    next: &Arc<Playbook>,
) -> Result<Vec<Breakage>, Problem> {
    let change = |id: &Name| {
        let description = describe_change(active.tag(id), next.tag(id), active)?;
        Some((id.clone(), TagChange { description, hides: false, revives: false }))
    };
    let changes: BTreeMap<Name, TagChange> =
        active.tag_numbers.keys().chain(next.tag_numbers.keys()).filter_map(change).collect();
    if changes.is_empty() {
        return Ok(Vec::new());
    }
    let comparison = Comparison { active: Arc::clone(active), next: Arc::clone(next), changes };
    let (comparison, share) = sample::fold(core, active, comparison, Comparison::add).await?;
    Ok(run_blocking(move || comparison.breakages(share == Some(1.0))).await?)
}

impl Comparison {
    fn add(&mut self, customer: &Customer, now: Timestamp) {
        let mut afterwards = customer.clone();
        afterwards.refresh(&self.next, now);
        for (id, change) in &mut self.changes {
            let before = visible_number(customer, id, &self.active, now);
            let after = visible_number(&afterwards, id, &self.next, now);
            if before.map(|number| self.next.current_number(number)) != after {
                change.hides |= before.is_some();
                change.revives |= after.is_some();
            }
        }
    }

    fn breakages(&self, is_sample_complete: bool) -> Vec<Breakage> {
        let readers = readers_by_tag(&self.next);
        let mut breakages = Vec::new();
        for (id, change) in &self.changes {
            let after = self.next.tag(id);
            let readers =
                after.and_then(|tag| readers.get(&tag.number)).map_or_else(String::new, list_readers);
            let mut warn = |code: &'static str, effect: &str, fix: &str| {
                let text = format!("{} {effect}{readers}; {fix}", change.description);
                breakages.push(ItemUser::new("tag", id, None).breakage(code, text));
            };
            // A sample can miss the few customers who have a value, such as debtors.
            let may_hide =
                !is_sample_complete && self.active.tag(id).is_some_and(|before| can_hide(before, after));
            if change.hides || may_hide {
                let effect = if change.hides { "hides stored values" } else { "may hide stored values" };
                warn("values_hidden", effect, "if they are needed, import them into a new tag first");
            }
            if change.revives {
                warn(
                    "values_revived",
                    "revives values that were stored earlier",
                    "import current ones, or use a new id",
                );
            }
        }
        breakages
    }
}

/// `None` if both declarations read the same stored values.
fn describe_change(before: Option<&Tag>, after: Option<&Tag>, active: &Playbook) -> Option<String> {
    let Some(before) = before else { return Some("declaring it".to_owned()) };
    let Some(after) = after else { return Some("removing it".to_owned()) };
    if !keeps_values(before, after) {
        return Some(format!("changing it from {} to {}", before.kind.as_str(), after.kind.as_str()));
    }
    if let Some(value) = removed_value(before, after) {
        return Some(format!(
            "removing or renaming its value {}",
            active.dictionary.enum_text(before.number, value)?
        ));
    }
    let keys = [
        ("values", removed_value(after, before).is_some()),
        ("max_age", before.age_max_ms != after.age_max_ms),
        ("consent", consent(before) != consent(after)),
        ("derivation", before.derived != after.derived),
    ];
    keys.into_iter().find(|(_, differs)| *differs).map(|(key, _)| format!("changing its {key}"))
}

fn can_hide(before: &Tag, after: Option<&Tag>) -> bool {
    after.is_none_or(|after| {
        !keeps_values(before, after)
            || removed_value(before, after).is_some()
            || after.age_max_ms.unwrap_or(i64::MAX) < before.age_max_ms.unwrap_or(i64::MAX)
            || consent(after).is_some() && consent(after) != consent(before)
            || before.derived != after.derived
    })
}

fn keeps_values(before: &Tag, after: &Tag) -> bool {
    before.kind == after.kind || after.int_number == Some(before.number)
}

fn removed_value(before: &Tag, after: &Tag) -> Option<u16> {
    let declared: HashSet<&u16> = after.values.iter().collect();
    before.values.iter().find(|value| !declared.contains(value)).copied()
}

fn consent(tag: &Tag) -> Option<&str> {
    tag.basis.as_ref()?.consent.as_deref()
}

/// The tag's number, if the customer has a value that the playbook declares and may use.
fn visible_number(customer: &Customer, id: &str, playbook: &Playbook, now: Timestamp) -> Option<TagNumber> {
    let tag = playbook.tag(id)?;
    match customer.fresh_tag(tag.number, playbook, now)? {
        TagValue::Enum(value) if !tag.values.contains(value) => None,
        _ => Some(tag.number),
    }
}

/// Kinds and ids. Pauses and caps, which protect customers, come first.
type Readers<'a> = Vec<(&'static str, &'a Name)>;

fn readers_by_tag(playbook: &Playbook) -> HashMap<TagNumber, Readers<'_>> {
    let pauses = playbook
        .pauses
        .iter()
        .map(|pause| ("pause", &pause.id, pause.when.reads_tags().collect::<HashSet<_>>()));
    let caps = playbook.caps.iter().map(|cap| {
        let subject = if let CapSubject::Shared(tag) = cap.subject { Some(tag) } else { None };
        ("cap", &cap.id, cap.matches.reads_tags().chain(subject).collect::<HashSet<_>>())
    });
    let offers = playbook.offers.iter().map(|offer| {
        let mut tags = HashSet::new();
        collect_offer_tags(offer, playbook, &mut tags);
        ("offer", &offer.id, tags)
    });
    let mut readers = HashMap::<TagNumber, Readers<'_>>::new();
    for (kind, id, tags) in pauses.chain(caps).chain(offers) {
        for tag in tags {
            readers.entry(tag).or_default().push((kind, id));
        }
    }
    readers
}

fn list_readers(readers: &Readers<'_>) -> String {
    let mut names: Vec<String> =
        readers.iter().take(READERS_LISTED_MAX).map(|(kind, id)| format!("{kind} {id}")).collect();
    if readers.len() > names.len() {
        names.push(format!("{} more", readers.len() - READERS_LISTED_MAX));
    }
    format!(" (read by {})", names.join(", "))
}
