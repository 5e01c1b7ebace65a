//! The demo's playbook: the sample playbook and `playbook.yaml`, both compiled into the program.

use super::world::World;
use crate::client::{CallError, Client};
use crate::error::Failure;
use compiler::compile::compile;
use node_api::draft::DraftEdit;
use node_api::playbook::{PlaybookFile, PlaybookUpload};
use node_api::playbook_edit::{ItemAnswer, ItemEdit};
use playbook::{Dictionary, Playbook};
use serde::de::IgnoredAny;
use std::net::SocketAddr;

/// The files of `playbooks/telco`, by name.
const FILES: &[(&str, &str)] = &[
    ("channels.yaml", include_str!("../../../../playbooks/telco/channels.yaml")),
    ("events.yaml", include_str!("../../../../playbooks/telco/events.yaml")),
    ("journeys.yaml", include_str!("../../../../playbooks/telco/journeys.yaml")),
    ("life.yaml", include_str!("../../../../playbooks/telco/life.yaml")),
    ("offers-devices.yaml", include_str!("../../../../playbooks/telco/offers-devices.yaml")),
    ("offers-insurance.yaml", include_str!("../../../../playbooks/telco/offers-insurance.yaml")),
    ("offers-journeys.yaml", include_str!("../../../../playbooks/telco/offers-journeys.yaml")),
    ("offers-moment.yaml", include_str!("../../../../playbooks/telco/offers-moment.yaml")),
    ("offers-partners.yaml", include_str!("../../../../playbooks/telco/offers-partners.yaml")),
    ("offers-plans.yaml", include_str!("../../../../playbooks/telco/offers-plans.yaml")),
    ("offers-retention.yaml", include_str!("../../../../playbooks/telco/offers-retention.yaml")),
    ("offers-roaming.yaml", include_str!("../../../../playbooks/telco/offers-roaming.yaml")),
    ("offers-service.yaml", include_str!("../../../../playbooks/telco/offers-service.yaml")),
    ("orders.yaml", include_str!("../../../../playbooks/telco/orders.yaml")),
    ("partners.yaml", include_str!("../../../../playbooks/telco/partners.yaml")),
    ("plans.yaml", include_str!("../../../../playbooks/telco/plans.yaml")),
    ("rules.yaml", include_str!("../../../../playbooks/telco/rules.yaml")),
    ("tags.yaml", include_str!("../../../../playbooks/telco/tags.yaml")),
    ("tenant.yaml", include_str!("../../../../playbooks/telco/tenant.yaml")),
    ("texts.yaml", include_str!("../../../../playbooks/telco/texts.yaml")),
];

/// Sections of the sample that the demo replaces. It drops `best_hour`, because a simulated day is too short for its timers.
const REPLACED: [&str; 6] = ["channels:", "holdouts:", "outcomes:", "explore:", "learning:", "best_hour:"];

/// Edits of the sample: keeping a customer has a cost, and no system reports on orders.
const EDITS: [(&str, &str); 2] = [
    ("    kind: retention\n", "    kind: retention\n    cost: 20\n"),
    ("done_when: reported, report_within: 2d", "done_when: taken"),
];

/// Publishes the playbook. Messages go to `gateway`, or without one to files.
pub fn publish(client: &Client, world: &World, gateway: Option<SocketAddr>) -> Result<(), CallError> {
    let mut demo_yaml =
        render_demo_yaml([world.day_at(60), world.days + 30].map(|day| world.date(day).to_string()));
    if let Some(gateway) = gateway {
        let webhook = format!("kind: webhook, in_flight: 32, url: \"http://{gateway}/");
        demo_yaml = demo_yaml.replace("kind: file, path: \"", &webhook);
    }
    let files = files(demo_yaml).into_iter().map(|(name, text)| PlaybookFile { name, text }).collect();
    let upload = PlaybookUpload { files, activate: true, ..PlaybookUpload::default() };
    client.post::<IgnoredAny>("/v1/playbooks", &upload).map(drop)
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
pub fn compiled() -> Result<Playbook, Failure> {
    match compile(&files(render_demo_yaml(["2026-01-01"; 2].map(String::from))), &Dictionary::default()) {
        Ok(compiled) => Ok(compiled.playbook),
        Err(errors) => Err(Failure::Failed(format!("the demo's playbook is invalid: {errors:#?}"))),
    }
}

/// `playbook.yaml` with the last days of its two experiments.
fn render_demo_yaml([first, second]: [String; 2]) -> String {
    include_str!("playbook.yaml").replace("FIRST_TEST_ENDS", &first).replace("SECOND_TEST_ENDS", &second)
}

fn files(demo_yaml: String) -> Vec<(String, String)> {
    let sample = FILES.iter().map(|(name, text)| {
        let is_replaced = |line: &str| REPLACED.iter().any(|section| line.starts_with(section));
        // A section and its comment form one paragraph.
        let paragraphs: Vec<&str> =
            text.split("\n\n").filter(|paragraph| !paragraph.lines().any(is_replaced)).collect();
        (
            (*name).to_owned(),
            EDITS.iter().fold(paragraphs.join("\n\n"), |text, (from, to)| text.replace(from, to)),
        )
    });
    sample.chain([("demo.yaml".to_owned(), demo_yaml)]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_edit_matches_the_sample_playbook() {
        for text in REPLACED.into_iter().chain(EDITS.map(|(from, _)| from)) {
            assert!(FILES.iter().any(|(_, file)| file.contains(text)), "{text}");
        }
    }

    #[test]
    fn every_sample_playbook_file_is_embedded() {
        let dir = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../playbooks/telco");
        let entries = std::fs::read_dir(dir).expect("the sample playbook");
        let names = entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned());
        let mut names: Vec<String> = names.filter(|name| name.ends_with(".yaml")).collect();
        names.sort();
        assert_eq!(names, FILES.iter().map(|(name, _)| *name).collect::<Vec<_>>());
    }
}
