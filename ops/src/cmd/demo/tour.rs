//! The tour on the console's Home page, and the true effects beside the measured ones.
//!
//! A stop is left out if its subject does not exist, as in a small demo. Customers move on, so the [`examples`] are chosen again at each
//! start. What only the history knows is saved in the data directory.

mod examples;

use super::playbook::LOWER_PRIORITY;
use super::saved::write_json;
use super::truth::{Effect, Findings};
use crate::client::Client;
use crate::error::{Failure, file_failure};
use crate::output::format_count;
use node::embedding::{NoteRow, NoteTable, PageNote, Tour, TourStop};
use node_api::attention::AttentionAnswer;
use node_api::report::KpisAnswer;
use node_api::url::encode;
use playbook::Playbook;
use serde::{Deserialize, Serialize};
use std::io::ErrorKind;
use std::path::Path;

const FILE_NAME: &str = "tour.json";
const PROGRAMME_PAGE: &str = "/console/experiments/id/universal";
const STAGES_PAGE: &str = "/console/reports/stages";
const NOTE_TITLE: &str = "Measured and true uplift";
const NOTE_TEXT: &str = "Rapport measures against a control group. The true effect is known only because the customers are simulated. \
                         Both are as of the end of the simulated history, and include what you changed until then.";

/// The part of the tour that comes from the history's [`Findings`].
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct SavedTour {
    segment: Option<TourStop>,
    uplift: Option<TourStop>,
    notes: Vec<PageNote>,
}

/// Keeps what [`build`] needs of the findings.
pub fn save(data_dir: &Path, findings: &Findings) -> Result<(), Failure> {
    let saved =
        SavedTour { segment: segment_stop(findings), uplift: uplift_stop(findings), notes: notes(findings) };
    write_json(data_dir, FILE_NAME, &saved)
}

/// Puts the tour together for the active playbook.
pub fn build(
    data_dir: &Path,
    client: &Client,
    playbook: &Playbook,
    has_phone: bool,
) -> Result<Tour, Failure> {
    let SavedTour { segment, uplift, notes } = load(data_dir)?;
    let customer_stop = |title: &str, text: &str, id: String, query: &str| {
        stop(title, text, format!("/console/customers/{}{query}", encode(&id)))
    };

    let phone = has_phone.then(|| {
        let text = "Be the customer: open Phones and buy one, take what the banner offers next, and answer the SMS with a score.";
        stop("A subscriber's phone", text, super::phone::PATH.to_owned())
    });
    let offers = examples::with_most_reasons(client)?.map(|id| {
        let text = "The best of the whole catalogue, ranked by propensity and value, with the reasons.";
        customer_stop("One customer's 13 offers", text, id, "?whole=1")
    });
    let channels = examples::with_one_offer_everywhere(client)?.map(|id| {
        let text = "The app, the website and the help desk lead with one offer at one price. Messages also obey caps.";
        customer_stop("The same offer in every channel", text, id, "?channels=1")
    });
    let plan = examples::with_personal_plan(client)?.map(|id| {
        let text = "Its volume and price are computed from this customer's last three months of usage.";
        customer_stop("A personal price plan", text, id, "")
    });

    let stages = playbook.life_cycle.as_ref().map(|_| {
        let text = "A daily round notices the prepaid customers who fall silent. See who became late or dormant, and who came back.";
        stop("The prepaid life cycle", text, STAGES_PAGE.to_owned())
    });

    let stops =
        [phone, offers, channels, segment, kpi_stop(playbook), plan, stages, uplift, fall_stop(client)?];
    Ok(Tour { stops: stops.into_iter().flatten().collect(), notes })
}

/// The directory of an older demo has no such file.
fn load(data_dir: &Path) -> Result<SavedTour, Failure> {
    let path = data_dir.join(FILE_NAME);
    match std::fs::read(&path) {
        Ok(json) => serde_json::from_slice(&json)
            .map_err(|error| Failure::Failed(format!("{} is damaged ({error}); delete it", path.display()))),
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(SavedTour::default()),
        Err(error) => Err(file_failure("read", &path, &error)),
    }
}

fn stop(title: &str, text: &str, link: String) -> TourStop {
    TourStop { title: title.to_owned(), text: text.to_owned(), link }
}

fn segment_stop(findings: &Findings) -> Option<TourStop> {
    let segment = findings.segment.as_ref()?;
    let text = "Rapport takes a few seconds to search all attributes for the groups that buy one offer most.";

    Some(stop(
        "A discovered micro-segment",
        text,
        format!("/console/audiences/discover?offer={}", encode(&segment.offer)),
    ))
}

/// Opens the strategy with another KPI already chosen: the one that most offers have a value in.
fn kpi_stop(playbook: &Playbook) -> Option<TourStop> {
    let others = playbook.kpis.iter().filter(|(id, _)| **id != playbook.kpi);
    let (kpi, _) = others.max_by_key(|(_, offer_count)| **offer_count)?;
    let text = "One setting decides what all offers are ranked by. Press “Review” and then “See what would change” to try the other KPI on these customers.";

    Some(stop("The KPI switch", text, format!("/console/settings/strategy?kpi={}", encode(kpi))))
}

/// The fall that the history's last publication has caused, while it needs attention.
fn fall_stop(client: &Client) -> Result<Option<TourStop>, Failure> {
    for item in &client.get::<AttentionAnswer>("/v1/attention")?.items {
        let (Some(fall), "offer") = (&item.fall, &*item.kind) else { continue };
        let kpis = client.get::<KpisAnswer>(&format!("/v1/kpis?of=offer:{}", encode(&item.id)))?;

        if kpis.changes.iter().any(|change| change.description == LOWER_PRIORITY) {
            let text = "This offer fell last week. Press “Why?”, and Rapport replays its decisions to find the change that did it.";
            let link = format!("/console/offers/id/{}?from={}&to={}", encode(&item.id), fall.from, fall.to);
            return Ok(Some(stop("What moved, and why", text, link)));
        }
    }
    Ok(None)
}

fn uplift_stop(findings: &Findings) -> Option<TourStop> {
    let mut text = "What the control groups measured, beside what really happened.".to_owned();
    let worst = findings
        .campaigns
        .iter()
        .min_by(|left, right| left.net_value.truth.total_cmp(&right.net_value.truth));
    if let Some(campaign) = worst.filter(|campaign| loses_money(&campaign.net_value)) {
        text += &format!(" The campaign “{}” loses money.", campaign.title);
    }

    (!findings.programme.is_empty()).then(|| stop(NOTE_TITLE, &text, PROGRAMME_PAGE.to_owned()))
}

/// All effects on the page of the universal control group, and each campaign's on its own page.
fn notes(findings: &Findings) -> Vec<PageNote> {
    let programme = findings.programme.iter().map(|effect| row(effect.measure.label(), effect));
    let mut campaigns = Vec::new();
    let mut notes = Vec::new();

    for campaign in &findings.campaigns {
        let effect = &campaign.net_value;
        let path = format!("/console/campaigns/id/{}", encode(&campaign.run));
        let warning = loses_money(effect).then(|| "Loses money".to_owned());

        campaigns.push(NoteRow {
            link: Some(path.clone()),
            warning: warning.clone(),
            ..row(&campaign.title, effect)
        });
        notes.push(note(
            path,
            [("This campaign", vec![NoteRow { warning, ..row(effect.measure.label(), effect) }])],
        ));
    }

    let tables =
        [("All marketing", programme.collect()), ("Net incremental value of a campaign (EUR)", campaigns)];
    notes.push(note(PROGRAMME_PAGE.to_owned(), tables));
    notes.retain(|note| !note.tables.is_empty());
    notes
}

fn loses_money(net_value: &Effect) -> bool {
    net_value.truth < 0.0
}

fn note<const N: usize>(path: String, tables: [(&str, Vec<NoteRow>); N]) -> PageNote {
    let table = |(subject, rows): (&str, Vec<NoteRow>)| NoteTable {
        columns: [subject, "Measured", "True"].map(str::to_owned).into(),
        rows,
    };
    let tables = tables.into_iter().filter(|(_, rows)| !rows.is_empty()).map(table).collect();

    PageNote { path, title: NOTE_TITLE.to_owned(), text: NOTE_TEXT.to_owned(), tables }
}

fn row(name: &str, effect: &Effect) -> NoteRow {
    let digits = effect.measure.digits();
    let figure = |value: f64| {
        let sign = if value < 0.0 { '−' } else { '+' };
        let size = value.abs();
        if digits == 0 {
            format!("{sign}{}", format_count(size.round() as u64))
        } else {
            format!("{sign}{size:.digits$}")
        }
    };

    NoteRow {
        cells: vec![name.to_owned(), figure(effect.measured), figure(effect.truth)],
        ..NoteRow::default()
    }
}
