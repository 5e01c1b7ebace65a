//! Points the demo's outbound channels at the simulated gateway, or at files.

use crate::client::{CallError, Client};
use node_api::playbook::{PlaybookFile, PlaybookFilesAnswer, PlaybookUpload, PlaybooksAnswer};
use serde::de::IgnoredAny;
use std::net::SocketAddr;

const ATTEMPTS_MAX: u32 = 5;

/// Publishes the active playbook with other destinations, each a gateway or `None` for files. It keeps whatever a visitor has changed.
pub fn switch(client: &Client, from: Option<SocketAddr>, to: Option<SocketAddr>) -> Result<(), CallError> {
    for _ in 1..ATTEMPTS_MAX {
        match try_switch(client, from, to) {
            // A visitor has published meanwhile.
            Err(CallError::Refused(problem)) if problem.status == 409 => {}
            result => return result,
        }
    }
    try_switch(client, from, to)
}

fn try_switch(client: &Client, from: Option<SocketAddr>, to: Option<SocketAddr>) -> Result<(), CallError> {
    let client = client.clone().for_playbooks();
    let Some(id) = client.get::<PlaybooksAnswer>("/v1/playbooks")?.into_inner().active else { return Ok(()) };
    let active = client.get::<PlaybookFilesAnswer>(&format!("/v1/playbooks/{id}/files"))?.into_inner();
    let mut files = Vec::from_iter(active.files.into_iter().map(PlaybookFile::from));
    for file in &mut files {
        file.text = redirect(&file.text, from, to);
    }

    let upload = PlaybookUpload { files, activate: true, began_from: Some(active.id), ..Default::default() };
    client.post::<IgnoredAny>("/v1/playbooks", &upload).map(drop)
}

/// Replaces the destination in the channels of `playbook.yaml`.
pub fn redirect(yaml: &str, from: Option<SocketAddr>, to: Option<SocketAddr>) -> String {
    let destination = |gateway: Option<SocketAddr>| match gateway {
        Some(gateway) => format!("kind: webhook, in_flight: 32, url: \"http://{gateway}/sent-"),
        None => "kind: file, path: \"sent-".to_owned(),
    };
    yaml.replace(&destination(from), &destination(to))
}
