//! The sample playbook, inside the program: the demo needs no files.

use crate::client::{CallError, Client};
use node_api::playbook::{PlaybookFile, PlaybookUpload};
use serde::de::IgnoredAny;

/// The files of `playbooks/telco`, by name.
pub const FILES: &[(&str, &str)] = &[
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

/// Puts the sample playbook in force, with files in place of its gateways, so that what is sent can be read. Doing it again changes
/// nothing.
pub fn apply(client: &Client) -> Result<(), CallError> {
    let file = |(name, text): &(&str, &str)| PlaybookFile {
        name: (*name).to_owned(),
        text: with_files_for_gateways(text),
    };
    let upload = PlaybookUpload {
        files: FILES.iter().map(file).collect(),
        activate: true,
        ..PlaybookUpload::default()
    };
    client.post::<IgnoredAny>("/v1/playbooks", &upload).map(|_| ())
}

/// `kind: webhook, url: "http://127.0.0.1:9090/sms"` becomes `kind: file, path: "sent-sms.ndjson"`. A file reports nothing, so an
/// order that it holds is done.
fn with_files_for_gateways(text: &str) -> String {
    text.replace("kind: webhook, url: \"http://127.0.0.1:9090/", "kind: file, path: \"sent-")
        .replace("done_when: reported, report_within: 2d", "done_when: taken")
        .lines()
        .map(
            |line| {
                if line.contains("path: \"sent-") {
                    line.replace("\"}", ".ndjson\"}")
                } else {
                    line.to_owned()
                }
            },
        )
        .fold(String::new(), |text, line| text + &line + "\n")
}

/// The sample playbook as a node compiles it.
#[cfg(test)]
pub fn compiled() -> actors::playbook::Playbook {
    let files: Vec<_> = FILES.iter().map(|(name, text)| ((*name).to_owned(), (*text).to_owned())).collect();
    match actors::playbook::compile::compile(&files, &actors::playbook::Dictionary::default()) {
        Ok(compiled) => compiled.playbook,
        Err(mistakes) => panic!("{mistakes:#?}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_gateways_of_the_sample_are_files_in_the_demo() {
        let (_, channels) = FILES[0];
        let text = with_files_for_gateways(channels);
        assert!(text.contains("sms: {kind: file, path: \"sent-sms.ndjson\"}"), "{text}");
        assert!(!text.contains("webhook, url"), "{text}");
    }

    #[test]
    fn the_program_holds_every_file_of_the_sample_playbook() {
        let dir = std::path::Path::new(env!("CARGO_MANIFEST_DIR")).join("../playbooks/telco");
        let entries = std::fs::read_dir(dir).expect("the sample playbook");
        let names = entries.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned());
        let mut names: Vec<String> = names.filter(|name| name.ends_with(".yaml")).collect();
        names.sort();
        assert_eq!(names, FILES.iter().map(|(name, _)| *name).collect::<Vec<_>>());
    }
}
