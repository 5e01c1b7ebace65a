//! The filters of the list of offers, and pausing or ending all offers that the list shows.

use super::active_playbook;
use super::change::{self, Change};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{format_count, pluralize};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::ui::Tone;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::playbook_edit::ItemEdit;
use node_playbooks::files::edits::end_offers;
use node_tables::ids::unique_slug;
use node_web::access::rights::Right;
use playbook::fields::{OFFER_FIELDS, OfferFields};
use playbook::life_cycle::Pause;
use playbook::offer::Offer;
use playbook::rules::parse::RULE_BYTES_MAX;
use playbook::{Playbook, Timestamp};
use serde_json::json;
use std::collections::{BTreeMap, BTreeSet};

pub(super) const ARCHIVED: (&str, Tone) = ("Archived", Tone::Neutral);
const PAUSED: (&str, Tone) = ("Paused", Tone::Warn);
/// Each filter's field, as rules name it too, and its label.
const FILTERS: [(&str, &str); 4] =
    [("owner", "Partner"), ("family", "Family"), ("group", "Group"), ("catalogue", "Catalogue")];
/// The table's own fields.
const SEARCH: &str = "offers.q";
const STATUS: &str = "offers.status";
/// With more values, a filter is typed.
const OPTIONS_MAX: usize = 1_000;

/// The fields of the list's query that have a value.
pub(super) struct Selection<'a> {
    form: &'a Form,
    fields: Vec<(&'static str, &'a str)>,
}

impl<'a> Selection<'a> {
    pub fn new(form: &'a Form) -> Self {
        let names = FILTERS.into_iter().map(|(name, _)| name).chain([SEARCH, STATUS]);
        Selection {
            form,
            fields: names.filter(|name| form.has(name)).map(|name| (name, form.text(name))).collect(),
        }
    }

    /// The table applies the search and the status itself.
    pub fn passes_filters(&self, offer: &Offer) -> bool {
        self.fields.iter().all(|(name, value)| field(offer, name).is_none_or(|actual| actual == *value))
    }

    pub fn render(&self, context: &PageContext, playbook: &Playbook) -> Html {
        let filters = Vec::from_iter(
            FILTERS.into_iter().filter_map(|(name, label)| self.filter_field(playbook, name, label)),
        );
        let now = (context.core.clock)();
        let selected = if context.may(Right::Draft) { self.offers(playbook, now) } else { Vec::new() };
        let is_paused = selected.iter().all(|offer| status(offer, Some(playbook), now) == PAUSED);

        html! {
            @if !filters.is_empty() {
                form.offer-filters action=(MenuItem::Offers.path()) {
                    (self.form.hidden(&["owner", "family", "group", "catalogue", "offers.page"]))
                    div.fields { @for filter in &filters { (filter) } div.actions { button { "Filter" } } }
                }
            }
            @if !selected.is_empty() {
                section.card { div.row {
                    span { (pluralize(selected.len() as u64, "offer")) " selected" }
                    div.actions {
                        @if is_paused { a href="/console/settings/pauses" { "Remove the pause to resume them" } }
                        @else { (context.button("/console/offers/pause", "Pause them", "", &self.fields)) }
                        (context.button("/console/offers/end", "End them", "", &self.fields))
                    }
                } }
            }
        }
    }

    /// `None` if it would not narrow the list.
    fn filter_field(&self, playbook: &Playbook, name: &str, label: &str) -> Option<Html> {
        let mut counts = BTreeMap::<&str, u64>::new();
        for offer in &playbook.offers {
            if let Some(value) = field(offer, name).filter(|value| !value.is_empty() && **value != *offer.id)
            {
                *counts.entry(value).or_default() += 1;
            }
        }
        if counts.len() <= usize::from(name == "owner") {
            return None;
        }

        let options = counts.iter().map(|(value, count)| {
            (*value, format!("{} ({})", value.trim_start_matches("partner:"), format_count(*count)))
        });
        let field = self.form.field(name, label);
        Some(if counts.len() > OPTIONS_MAX {
            field.text()
        } else {
            field.select([("", "All".to_owned())].into_iter().chain(options))
        })
    }

    /// The listed offers that have not ended. Without a filter or a search, none is selected.
    fn offers<'p>(&self, playbook: &'p Playbook, now: Timestamp) -> Vec<&'p Offer> {
        if self.fields.iter().all(|(name, _)| *name == STATUS) {
            return Vec::new();
        }

        let search = self.form.text(SEARCH).to_lowercase();
        let is_listed = |offer: &&Offer| {
            let state = status(offer, Some(playbook), now);
            let text = search_text(offer).to_lowercase();
            state != ARCHIVED
                && ["", state.0].contains(&self.form.text(STATUS))
                && search.split(' ').all(|word| text.contains(word))
        };
        playbook.offers.iter().filter(|offer| self.passes_filters(offer)).filter(is_listed).collect()
    }

    /// A rule that holds for the selected offers. If it can be made of the filters, it covers later offers too.
    fn rule(&self, selected: &[&Offer], playbook: &Playbook, now: Timestamp) -> Option<String> {
        if self.fields.iter().all(|(name, _)| OFFER_FIELDS.contains(name)) {
            return Some(
                Vec::from_iter(
                    self.fields.iter().map(|(name, value)| format!("c.{name} == {}", json!(value))),
                )
                .join(" && "),
            );
        }

        let mut exact_rules = ["offer", "family", "group", "owner"].into_iter().filter_map(|name| {
            let values = BTreeSet::from_iter(selected.iter().map(|offer| field(offer, name)));
            let covered = playbook
                .offers
                .iter()
                .filter(|offer| status(offer, None, now) != ARCHIVED && values.contains(&field(offer, name)));
            (covered.count() == selected.len()
                && !values.contains(&Some(""))
                && !values.contains(&Some("own")))
            .then(|| format!("c.{name} in {}", json!(values)))
        });
        exact_rules.find(|rule| rule.len() <= RULE_BYTES_MAX)
    }

    fn describe(&self) -> String {
        Vec::from_iter(self.fields.iter().map(|(_, value)| value.trim_start_matches("partner:"))).join(", ")
    }
}

/// `POST /console/offers/pause`: adds an entry to `pauses`.
pub(super) async fn pause(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    context.require(Right::Draft)?;
    let form = context.read_form(payload).await?;
    let playbook = active_playbook(&context)?;
    let now = (context.core.clock)();
    let selection = Selection::new(&form);
    let offers = selection.offers(playbook, now);

    let Some(rule) = selection.rule(&offers, playbook, now).filter(|_| !offers.is_empty()) else {
        let detail =
            "a pause can't name these offers one by one; select them by partner, family or group alone";
        return Err(ApiError::bad_request(detail));
    };
    let id = unique_slug(&format!("offers {}", selection.describe()), |id| {
        playbook.pauses.iter().any(|pause| *pause.id == *id)
    });
    let change = Change {
        summary: format!("Pause {}: {}", pluralize(offers.len() as u64, "offer"), selection.describe()),
        edits: vec![ItemEdit::create("pauses", &id, json!({"when": rule}))],
        success_path: MenuItem::Offers.path(),
    };
    change::submit_or_fail(&context, &form, change).await
}

/// `POST /console/offers/end`
pub(super) async fn end(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    context.require(Right::Draft)?;
    let form = context.read_form(payload).await?;
    let playbook = active_playbook(&context)?;
    let selection = Selection::new(&form);
    let offers = selection.offers(playbook, (context.core.clock)());
    if offers.is_empty() || offers.iter().any(|offer| !playbook.declares_offer(&offer.id)) {
        let detail = "select offers of the playbook; those of a connected catalogue can be paused here, or retired there";
        return Err(ApiError::bad_request(detail));
    }

    let ids = BTreeSet::from_iter(offers.iter().map(|offer| offer.id.to_string()));
    let time = context.formatter.now().strftime("%Y-%m-%dT%H:%M:%S%:z").to_string();
    let base = change::active_id(&context);
    let files = change::files_of(&context, &base).await?;
    let files = context.core.blocking_pool.run(move || end_offers(files, &ids, &time)).await??;

    let summary = format!("End {}: {}", pluralize(offers.len() as u64, "offer"), selection.describe());
    change::save_version(&context, base, files, &summary).await
}

/// Without a playbook, no offer is paused.
pub(super) fn status(offer: &Offer, playbook: Option<&Playbook>, now: Timestamp) -> (&'static str, Tone) {
    let stops_for_everybody = |pause: &Pause| {
        pause.when.reads_tags().next().is_none()
            && !pause.when.tests_for_absence()
            && pause.suspends(&offer.purpose)
            && pause.when.holds(&OfferFields(offer, now)) == Some(true)
    };
    match (offer.valid.from(), offer.valid.to()) {
        (_, Some(end)) if end <= now => ARCHIVED,
        _ if playbook.is_some_and(|playbook| playbook.pauses.iter().any(stops_for_everybody)) => PAUSED,
        (Some(start), _) if start > now => ("Scheduled", Tone::Info),
        _ => ("Active", Tone::Good),
    }
}

pub(super) fn search_text(offer: &Offer) -> String {
    format!(
        "{}\n{} {} {} {}",
        offer.title,
        offer.id,
        offer.group,
        offer.family,
        offer.partner().unwrap_or_default()
    )
}

fn field<'a>(offer: &'a Offer, name: &str) -> Option<&'a str> {
    if name == "catalogue" { Some(offer.catalogue().map_or("", |id| id)) } else { offer.field(name) }
}
