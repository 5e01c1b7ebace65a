//! The strategy: the KPI, the learning objective and the levers.

use super::new_experiment::offer_field;
use super::signed;
use crate::api_client::ApiError;
use crate::form::Form;
use crate::formatting::{format_count, humanize, id_label, pluralize};
use crate::layout::{MenuItem, redirect_to};
use crate::numbers;
use crate::page_context::PageContext;
use crate::playbook::change::{self, Change};
use crate::playbook::{active_playbook, edit};
use crate::rules;
use crate::table::{Cell, Table};
use crate::ui::{self, Header};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::playbook_edit::ItemEdit;
use node_api::value::plain_text;
use node_web::access::rights::Right;
use playbook::Playbook;
use serde_json::{Value as Json, json};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

const PATH: &str = "/console/settings/strategy";
/// The maximum number of groups, and of offers, whose levers are listed.
const LEVERS_MAX: usize = 24;
/// The prefix of the hidden fields that hold the values which the page first showed.
const SHOWN: &str = "shown.";
const OBJECTIVES: [(&str, &str); 2] =
    [("acceptance", "Expected value"), ("incremental", "Incremental value")];

/// The change that one field of the form makes.
enum StrategyChange<'a> {
    Kpi(&'a str),
    Objective(&'a str),
    /// A new KPI, with the first offer that has a value in it, and that value.
    NewKpi(&'a str, &'a str, f64),
    /// A group or an offer, and its lever before and after.
    Group(&'a str, [f64; 2]),
    Offer(&'a str, [f64; 2]),
}

impl StrategyChange<'_> {
    fn describe(&self, context: &PageContext) -> String {
        let lever = |name: String, before_after: &[f64; 2]| {
            let [old, new] = before_after.map(|percent| signed(percent, usize::from(percent.fract() != 0.0)));
            format!("Priority boost of {name} from {old}\u{a0}% to {new}\u{a0}%")
        };
        match self {
            StrategyChange::Kpi(kpi) => format!("Switch the KPI to {}", id_label(kpi)),
            StrategyChange::NewKpi(kpi, ..) => format!("Add the KPI {}", id_label(kpi)),
            StrategyChange::Objective("incremental") => "Rank by incremental value".to_owned(),
            StrategyChange::Objective(_) => "Rank by expected value".to_owned(),
            StrategyChange::Group(group, before_after) => {
                lever(format!("the group {}", id_label(group)), before_after)
            }
            StrategyChange::Offer(offer, before_after) => lever(context.formatter.offer(offer), before_after),
        }
    }
}

fn objective(playbook: &Playbook) -> &'static str {
    OBJECTIVES[usize::from(playbook.objective.window_ms().is_some())].0
}

/// The levers of groups: the context weights that always apply to a whole group.
fn group_levers(playbook: &Playbook) -> BTreeMap<&str, f64> {
    let mut levers = BTreeMap::new();
    for weight in playbook.context_weights.iter().filter(|weight| weight.when.text() == "true") {
        if let (Some(group), None, None) = (&weight.scope.group, &weight.scope.family, &weight.scope.offer) {
            *levers.entry(&**group).or_default() += weight.weight;
        }
    }
    levers
}

/// The fields that the user has changed, and that differ from the active playbook. Records their errors.
fn changes<'a>(playbook: &Playbook, form: &'a Form) -> Vec<StrategyChange<'a>> {
    let groups = group_levers(playbook);
    let lever = |name: &str, old: f64| {
        let new = form.number(name).unwrap_or_default();
        if new != old && !(-100.0..=100_000.0).contains(&new) {
            form.fail(name, "Enter a percentage from -100 to 100000.");
        }
        (new != old).then_some([old, new])
    };
    let read = |(name, value): &'a (String, String)| {
        if form.raw(&format!("{SHOWN}{name}")).is_some_and(|shown| shown == *value) {
            return None;
        }
        let setting = match name.split_once('.').unwrap_or((name, "")) {
            ("kpi", "") if *value != *playbook.kpi => StrategyChange::Kpi(value),
            ("objective", "") if value != objective(playbook) => StrategyChange::Objective(value),
            ("new_kpi", "") if !value.is_empty() => {
                let offer = form.required("kpi_offer");
                if !offer.is_empty() && !playbook.declares_offer(offer) {
                    form.fail("kpi_offer", "Choose an offer of the playbook.");
                }
                if playbook.kpis.iter().any(|(id, _)| humanize(id).eq_ignore_ascii_case(&humanize(value))) {
                    form.fail("new_kpi", "This KPI exists. Change an offer's value in its editor.");
                }
                form.required("kpi_value");
                StrategyChange::NewKpi(value, offer, form.number("kpi_value").unwrap_or_default())
            }
            ("group", id) => {
                StrategyChange::Group(id, lever(name, groups.get(id).copied().unwrap_or_default())?)
            }
            ("offer", id) => StrategyChange::Offer(id, lever(name, playbook.offer(id)?.lever)?),
            _ => return None,
        };
        Some(setting)
    };
    form.pairs().iter().filter_map(read).collect()
}

async fn edits(
    context: &PageContext,
    form: &Form,
    changes: &[StrategyChange<'_>],
) -> Result<Vec<ItemEdit>, ApiError> {
    let mut items = BTreeMap::<(&str, &str), Json>::new();
    for setting in changes.iter().take(LEVERS_MAX * 3) {
        let key @ (section, id) = match setting {
            StrategyChange::Kpi(_) => ("kpi", "kpi"),
            StrategyChange::Objective(_) => ("learning", "learning"),
            StrategyChange::Group(..) => ("context_weights", "context_weights"),
            StrategyChange::Offer(id, _) | StrategyChange::NewKpi(_, id, _) => ("offers", *id),
        };
        let mut item = match items.remove(&key) {
            Some(item) => item,
            None => match change::item(context, Some(form), section, id).await {
                Err(error) if &*error.problem.code == "not_found" && section != "offers" => json!({}),
                result => result?,
            },
        };
        match setting {
            StrategyChange::Kpi(kpi) => item["active"] = json!(kpi),
            StrategyChange::NewKpi(kpi, _, value) => item["value"][*kpi] = json!(value),
            StrategyChange::Objective(objective) => item["objective"] = json!(objective),
            StrategyChange::Offer(_, [_, lever]) => item["lever"] = json!(lever),
            StrategyChange::Group(group, [old, new]) => {
                item["entries"] = add_weight(&item["entries"], group, new - old);
            }
        }
        items.insert(key, item);
    }
    Ok(items.into_iter().map(|((section, id), item)| ItemEdit::replace(section, id, item)).collect())
}

/// Weights add up, so `delta` is applied to just one of them.
fn add_weight(weights: &Json, group: &str, delta: f64) -> Json {
    let mut weights = weights.as_array().cloned().unwrap_or_default();
    let is_lever = |weight: &Json| {
        weight["group"] == group
            && plain_text(&weight["when"]) == "true"
            && weight["family"].is_null()
            && weight["offer"].is_null()
            && weight["first"].is_null()
    };
    let index = weights.iter().position(is_lever).unwrap_or_else(|| {
        weights.push(json!({"when": true, "group": group}));
        weights.len() - 1
    });
    let weight = ((weights[index]["weight"].as_f64().unwrap_or_default() + delta) * 1e6).round() / 1e6;
    weights[index]["weight"] = weight.into();
    if weight == 0.0 {
        weights.remove(index);
    }
    weights.into()
}

/// `GET /console/settings/strategy`. The query may preselect values.
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    page(&context, context.query())
}

/// `POST /console/settings/strategy`
pub(super) async fn submit(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    context.require(Right::Draft)?;
    let playbook = active_playbook(&context)?;
    let mut form = context.read_form(payload).await?;
    add_lever(playbook, &mut form);
    let changes = changes(playbook, &form);
    if changes.is_empty() && form.is_valid() && form.text("do") == "publish" {
        // Publish was clicked twice, and the change is already active.
        return Ok(redirect_to(PATH));
    }
    if !form.is_valid() || !change::is_submitted(&form) {
        return page(&context, form);
    }
    let edits = edits(&context, &form, &changes).await?;
    let fields = [("objective", "objective"), ("KPI", "kpi")];
    if edits.is_empty() {
        form.fail("", "Change the KPI, the objective or a priority first.");
    } else {
        let summary = Vec::from_iter(changes.iter().map(|setting| setting.describe(&context))).join("; ");
        match change::submit(&context, &form, Change { summary, edits, success_path: PATH.to_owned() })
            .await?
        {
            Ok(response) => return Ok(response),
            Err(rejection) => form.add_api_error(rejection.error(), &fields),
        }
    }
    page(&context, form)
}

/// Turns the "Another offer" row into a lever field for the chosen offer.
fn add_lever(playbook: &Playbook, form: &mut Form) {
    let id = form.text("new_offer").to_owned();
    let lever = form.text("new_lever").to_owned();
    if id.is_empty() && lever.is_empty() {
        return;
    }
    if playbook.offer(&id).is_none() {
        form.fail("new_offer", "Choose an offer of the playbook.");
    } else if !playbook.declares_offer(&id) {
        form.fail(
            "new_offer",
            "This offer is managed in the product catalogue. Use the priority boost of its group.",
        );
    } else if !form.required("new_lever").is_empty() {
        form.set(&format!("offer.{id}"), lever);
        ["new_offer", "new_lever"].into_iter().for_each(|name| form.set(name, ""));
    }
}

fn page(context: &PageContext, mut form: Form) -> Result<HttpResponse, ApiError> {
    let playbook = active_playbook(context)?;
    let levers = group_levers(playbook);

    // Only so many groups fit: those with a lever, the tenant's own, and then the largest.
    let mut sizes = BTreeMap::<&str, u64>::new();
    let mut own = BTreeSet::new();
    for offer in playbook.offers.iter().filter(|offer| !offer.group.is_empty()) {
        *sizes.entry(&offer.group).or_default() += 1;
        own.extend(offer.partner().is_none().then_some(&*offer.group));
    }
    let mut groups = Vec::from_iter(sizes);
    let is_chosen = |id: &str| {
        levers.contains_key(id) || form.text("new_group") == id || form.has(&format!("group.{id}"))
    };
    groups.sort_by_key(|(id, size)| Reverse((is_chosen(id), own.contains(id), *size)));
    let mut others = Vec::from_iter(groups.iter().skip(LEVERS_MAX).map(|(id, _)| (*id, id_label(id))));
    others.sort_unstable();
    groups.truncate(LEVERS_MAX);
    groups.sort_by_key(|(id, _)| (!own.contains(id), *id));

    // Fields that the form does not have yet show the playbook's values.
    let offers =
        playbook.offers.iter().filter(|offer| offer.lever != 0.0 && playbook.declares_offer(&offer.id));
    let number = |lever: Option<&f64>| lever.copied().map(numbers::to_input_value).unwrap_or_default();
    let mut current = vec![
        ("kpi".to_owned(), playbook.kpi.to_string()),
        ("objective".to_owned(), objective(playbook).to_owned()),
    ];
    current.extend(groups.iter().map(|(id, _)| (format!("group.{id}"), number(levers.get(id)))));
    for offer in offers.clone().take(LEVERS_MAX) {
        current.push((format!("offer.{}", offer.id), number(Some(&offer.lever))));
    }
    for (name, value) in current {
        for name in [format!("{SHOWN}{name}"), name] {
            if form.raw(&name).is_none() {
                form.set(&name, &value);
            }
        }
    }
    let unlisted = offers.count().saturating_sub(LEVERS_MAX) as u64;

    let kpis = playbook.kpis.iter().map(|(id, count)| match playbook.offers.len().saturating_sub(*count) {
        0 => (id, id_label(id)),
        missing_count => {
            (id, format!("{} (no value for {})", id_label(id), pluralize(missing_count as u64, "offer")))
        }
    });
    let goal = html! {
        (form.field("kpi", "KPI").hint("Offers are ranked by their value in this KPI.").radios(kpis))
        (form.field("objective", "Learning objective").hint(
            "Expected value is propensity times value. Incremental value is what a contact adds to the outcomes, \
             less its cost; it takes effect once its model has enough data.",
        ).radios(OBJECTIVES))
        details open[form.has("new_kpi")] {
            summary { "Add a KPI" }
            p.hint { "Give one offer a value in it. Once that is published, every offer's editor has a field for it." }
            div.fields {
                (form.field("new_kpi", "Name of the new KPI").placeholder("margin").text())
                (offer_field(playbook, form.field("kpi_offer", "First offer with a value")))
                (form.field("kpi_value", "That value").number())
            }
        }
        @if context.may(Right::Report) { p { a href="/console/reports/learning" { "See what the models have learned" } } }
    };

    let levers = html! {
        p.hint { "A boost raises or lowers the priority: 20 makes an offer count 1.2 times, and -50 half." }
        @if !groups.is_empty() {
            h3 { "Groups" }
            div.fields.levers { @for (id, size) in &groups {
                (form.field(&format!("group.{id}"), &id_label(id)).unit("%").placeholder("0").hint(&pluralize(*size, "offer")).number())
            } }
        }
        @if !others.is_empty() {
            div.with-button {
                (form.field("new_group", "Another group").select([("", String::new())].into_iter().chain(others)))
                button name="do" value="edit" { "Show its boost" }
            }
        }
        h3 { "Offers" }
        div.fields.levers { @for (name, _) in form.pairs() { @if let Some(id) = name.strip_prefix("offer.") {
            (form.field(name, &context.formatter.offer(id)).unit("%").placeholder("0").number())
        } } }
        @if unlisted > 0 { p.hint { (format_count(unlisted)) " more have a boost. Choose one below to change it." } }
        div.with-button {
            (offer_field(playbook, form.field("new_offer", "Another offer")))
            (form.field("new_lever", "Its boost").unit("%").number())
            button name="do" value="edit" { "Add boost" }
        }
    };

    let may_edit = context.may(Right::Draft);
    let actions = html! { @if may_edit {
        button.primary name="do" value="review" { "Review" }
    } };
    let header = Header::new("Strategy").back_to(MenuItem::Settings);
    let body = html! {
        form method="post" action=(PATH) {
            (header.description("What decides which eligible offer comes first.").actions(&actions))
            (context.form_fields()) (change::base_field(context, Some(&form))) (form.errors())
            @for (name, value) in form.pairs().iter().filter(|(name, _)| name.starts_with(SHOWN)) {
                input type="hidden" name=(name) value=(value);
            }
            fieldset.strategy disabled[!may_edit] { (ui::card("Goal", goal)) (ui::card("Priorities", levers)) }
            div.actions { (actions) }
        }
        (weights_table(context, playbook))
        div.actions { (edit::new_link(context, "context_weights", "")) }
    };
    Ok(context.form_page("Strategy", MenuItem::Settings, &body, &form))
}

fn weights_table(context: &PageContext, playbook: &Playbook) -> Html {
    let weights = Vec::from_iter(playbook.context_weights.iter().enumerate());
    Table::new("context-weights", &weights)
        .title("Context weights")
        .column("Offers", |(_, weight)| {
            let scope = &weight.scope;
            let name = scope.offer.as_ref().or(scope.family.as_ref()).or(scope.group.as_ref());
            Cell::text(name.map_or_else(|| "All".to_owned(), |name| id_label(name)))
        })
        .column("Applies when", |(_, weight)| Cell::text(rules::sentence(context, weight.when.public_text())))
        .column("Effect", |(_, weight)| {
            Cell::text(if weight.is_first {
                "Come first".to_owned()
            } else {
                format!("{:+} %", weight.weight)
            })
        })
        .actions(|(index, _)| edit::link(context, "context_weights", &index.to_string()))
        .empty(ui::empty(
            "No context weights",
            "They favour offers in a situation, such as a cancellation call.",
            "",
        ))
        .render(context)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_group_lever_leaves_other_weights_alone() {
        let shop = json!({"when": "c.place == 'shop'", "group": "a", "weight": 30});
        let lever = |weight: f64| json!([shop, {"when": true, "group": "a", "weight": weight}]);
        assert_eq!(add_weight(&json!([shop]), "a", 20.0), lever(20.0));
        assert_eq!(add_weight(&lever(20.0), "a", -30.0), lever(-10.0));
        assert_eq!(add_weight(&lever(20.0), "a", -20.0), json!([shop]));
    }
}
