//! The demo's playbook: the recipes that have a journey, `playbook.yaml`, `offers.yaml`, and the generated attributes and partners.

use super::attributes;
use super::partners::Catalogue;
use super::world::World;
use crate::client::{CallError, Client};
use crate::cmd::playbook::request_files;
use crate::error::Failure;
use compiler::compile::compile;
use node_api::draft::DraftEdit;
use node_api::playbook::PlaybookUpload;
use node_api::playbook_edit::{ItemAnswer, ItemEdit, PlaybookEdit};
use node_api::report::KpisAnswer;
use node_api::url::encode;
use node_api::voucher::VoucherCodes;
use node_playbooks::recipes::{RECIPES, SHARED};
use playbook::{Dictionary, Playbook};
use serde::de::IgnoredAny;
use std::net::SocketAddr;

/// The voucher pool of the recipe `nearby-coupon`, and the most codes that one request takes.
const VOUCHER_POOL: &str = "shop-coupons";
const CODES_MAX: u32 = 50_000;
/// The summary of the publication that causes a fall.
pub const LOWER_PRIORITY: &str = "Make room for other offers";
/// The steps that a visitor with the phone would otherwise wait for.
const SHORTENED_WAITS: [&str; 3] = ["first-week", "after-warning", "after-arrival"];

/// Publishes the playbook. Messages go to `gateway`, or without one to files.
pub fn publish(client: &Client, world: &World, gateway: Option<SocketAddr>) -> Result<(), CallError> {
    let mut demo_yaml =
        render_demo_yaml([world.day_at(60), world.days + 30].map(|day| world.date(day).to_string()));
    demo_yaml = super::channels::redirect(&demo_yaml, None, gateway);
    let files = request_files(&files(demo_yaml, &world.catalogue));
    let upload = PlaybookUpload { files, activate: true, ..PlaybookUpload::default() };
    client.clone().for_playbooks().post::<IgnoredAny>("/v1/playbooks", &upload).map(drop)
}

/// Loads more voucher codes than the customers will claim.
pub fn add_voucher_codes(client: &Client, world: &World) -> Result<(), CallError> {
    let codes =
        (0..world.customers.clamp(1_000, CODES_MAX)).map(|number| format!("SHOP-{number:05}")).collect();
    client
        .post::<IgnoredAny>(&format!("/v1/vouchers/{VOUCHER_POOL}/codes"), &VoucherCodes { codes })
        .map(drop)
}

/// Lowers the priority of the offer that visitors accept most, so that the tour has a fall to explain.
pub fn lower_a_priority(client: &Client) -> Result<(), CallError> {
    let mut rows = client.get::<KpisAnswer>("/v1/kpis?by=offer")?.into_inner().items;
    rows.retain(|row| row.sent < row.funnel.impressions / 2);
    rows.sort_by_key(|row| std::cmp::Reverse(row.accepted));

    // The offers of the product table are no items.
    let read = |id: &str| {
        client.get::<ItemAnswer>(&format!("/v1/playbooks/active/items/offers/{}", encode(id))).ok()
    };
    let items = rows.iter().filter_map(|row| Some((&row.id, read(&row.id)?.into_inner().item)));
    let mut visible = items.filter(|(id, item)| {
        *id != "family-tv" && item["journey_only"].is_null() && item["trigger"].is_null()
    });
    let Some((id, mut offer)) = visible.next() else { return Ok(()) };

    offer["lever"] = (-80).into();
    let edit = PlaybookEdit {
        edits: vec![ItemEdit::replace("offers", id, offer)],
        began_from: None,
        summary: Some(LOWER_PRIORITY.to_owned()),
        activate: true,
        accept_breaks: false,
    };
    client.clone().for_playbooks().post::<IgnoredAny>("/v1/playbooks/edits", &edit).map(drop)
}

/// Submits a draft, which waits for review whatever else is published.
pub fn submit_price_change(client: &Client) -> Result<(), CallError> {
    let mut offer =
        client.get::<ItemAnswer>("/v1/playbooks/active/items/offers/family-tv")?.into_inner().item;
    offer["price"] = 11.99.into();
    let edit = DraftEdit {
        name: Some("Lower the price of Family TV".to_owned()),
        edits: vec![ItemEdit::replace("offers", "family-tv", offer)],
        began_from: None,
    };
    client.post::<IgnoredAny>("/v1/drafts/family-tv-price/edits", &edit)?;
    client.post_empty::<IgnoredAny>("/v1/drafts/family-tv-price/submit").map(drop)
}

/// The playbook as a node compiles it, apart from the dates of its experiments.
pub fn compiled(catalogue: &Catalogue) -> Result<Playbook, Failure> {
    match compile(&undated_files(catalogue), &Dictionary::default()) {
        Ok(compiled) => Ok(compiled.playbook),
        Err(errors) => Err(Failure::Failed(format!("the demo's playbook is invalid: {errors:#?}"))),
    }
}

pub fn undated_files(catalogue: &Catalogue) -> Vec<(String, String)> {
    files(render_demo_yaml(["2026-01-01"; 2].map(String::from)), catalogue)
}

/// `playbook.yaml` with the last days of its two experiments.
fn render_demo_yaml([first, second]: [String; 2]) -> String {
    include_str!("playbook.yaml").replace("FIRST_TEST_ENDS", &first).replace("SECOND_TEST_ENDS", &second)
}

/// Of the recipes' shared declarations, the demo replaces only the channels.
fn files(demo_yaml: String, catalogue: &Catalogue) -> Vec<(String, String)> {
    // A section and its comment form one paragraph.
    let is_kept = |paragraph: &&str| !paragraph.lines().any(|line| line.starts_with("channels:"));
    let shared = Vec::from_iter(SHARED.split("\n\n").filter(is_kept)).join("\n\n");
    let own = [
        ("demo", demo_yaml),
        ("offers", include_str!("offers.yaml").to_owned()),
        ("shared", shared),
        ("attributes", attributes::declarations()),
    ];
    let is_replaced = |name| RECIPES.iter().any(|recipe| recipe.replaces.contains(&name));
    // The other recipes bring example offers, whose place `offers.yaml` takes.
    let recipes =
        RECIPES.iter().filter(|recipe| recipe.main_item().0 == "journeys" && !is_replaced(recipe.name));
    let recipes = recipes.map(|recipe| (format!("recipes/{}.yaml", recipe.name), adapt_recipe(recipe.text)));
    own.into_iter()
        .chain(super::trees::FILES.map(|(name, text)| (name, text.to_owned())))
        .map(|(name, text)| (format!("{name}.yaml"), text))
        .chain(recipes)
        .chain(catalogue.files())
        .collect()
}

/// Gives a recipe's offers a value in the second KPI, and its partner a commission. Removes its quiet hours, and shortens waits.
fn adapt_recipe(text: &str) -> String {
    let adapt_line = |line: &str| {
        if let Some(clv) = line.strip_prefix("    value: {clv: ").and_then(|rest| rest.strip_suffix('}')) {
            // A year's margin is a third of the revenue of twelve months.
            format!("    value: {{clv: {clv}, revenue_30d: \"{} / 4\"}}\n", clv.trim_matches('"'))
        } else if line.contains("{id: after-purchase, wait: ") {
            // The insurance follows a purchase at once.
            String::new()
        } else if line.contains("offer: phone-insurance, ") {
            // Without its week of waiting, the survey would overtake the order's confirmation.
            let offer = line.replace("on_accept: first-week", "on_accept: insure");
            format!(
                "{offer}\n      - {{id: insure, order: insure-phone, then: first-week, else: first-week}}\n"
            )
        } else if SHORTENED_WAITS.iter().any(|step| line.contains(&format!("{{id: {step}, wait: "))) {
            let (step, rest) = line.split_once("wait: ").unwrap_or_default();
            format!("{step}wait: {{for: 2s{}\n", rest.trim_start_matches(|ch| ch != '}'))
        } else if line.starts_with("    owner: \"partner:") {
            format!("{line}\n    partner_pays: 25\n")
        } else {
            format!("{line}\n")
        }
    };
    let paragraphs = text.split_inclusive("\n\n").filter(|paragraph| !paragraph.contains("quiet_hours:"));
    paragraphs.flat_map(str::lines).map(adapt_line).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use node_simulator::scenario::read_scenarios;
    use std::sync::Arc;

    const SLOW_CRM: &str = r#"
scenarios:
  - name: the CRM takes a minute
    start: 2025-03-01T12:00
    customers:
      ann: {tags: {phone: "+491705550100"}, consents: [marketing, profiling]}
    timeline:
      - {at: 0s, event: purchase.completed, data: {product: Nova 12, category: phone, amount: 599}}
      - {at: 1m, reply: "YES"}
      - {at: 2m, order_result: done}
    until: 1h
    expect:
      - {at: 0s, message: sms, offer: phone-insurance}
      - {at: 1m, order: insure-phone}
      - {at: 2m, message: sms, contains: is insured}
      - {at: 2m2s, message: sms, contains: recommend}
"#;

    #[test]
    fn the_survey_follows_the_confirmation_of_the_insurance() {
        let playbook = Arc::new(compiled(&Catalogue::new(0)).unwrap());
        let scenarios =
            read_scenarios(&[("crm.test.yaml".to_owned(), SLOW_CRM.to_owned())], &playbook).unwrap();
        let failures = scenarios[0].run(&playbook).failures;
        assert!(failures.is_empty(), "{failures:#?}");
    }

    #[test]
    fn every_offer_has_a_value_in_both_kpis() {
        let playbook = compiled(&Catalogue::new(150)).unwrap();
        let counts = Vec::from_iter(playbook.kpis.iter().map(|(kpi, offers)| (&**kpi, *offers)));
        assert_eq!(counts, [("clv", playbook.offers.len()), ("revenue_30d", playbook.offers.len())]);
    }
}
