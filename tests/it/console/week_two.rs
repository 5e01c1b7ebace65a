//! From three exports, one of which is misread, to a campaign's uplift net of refunds, without YAML and without a command.

use super::browser::Browser;
use crate::harness::{Client, Home, until};
use playbook::Timestamp;
use playbook::base::timestamp::DAY_MS;
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::fmt::Write;
use std::fs;
use std::path::Path;
use std::time::UNIX_EPOCH;

const CUSTOMERS: u32 = 200;
/// No word list knows `Lage` or its values.
const ORDERS_HEADER: &str = "Kunde;SKU;Datum;Menge;Preis;Lage\n";
const PRICE: f64 = 4.5;

#[test]
fn a_corrected_setup_reads_the_next_files_and_their_refunds() {
    tests::needs!("browser");
    let home = Home::new().without_playbook();
    let node = home.spawn().until_listening();
    node.until_not_ready(&["no playbook"]);
    let (client, browser) = (node.client(), Browser::start(node.server()));

    set_up(&browser, home.path());
    let (page, recipients) = launch(client, &browser, home.path());

    // Every second recipient buys two, and every fifth customer anyway. A third of them return it.
    let today = now().to_string();
    let buyers =
        Vec::from_iter((0..CUSTOMERS).filter(|n| n % 5 == 0 || n % 2 == 0 && recipients.contains(n)));
    let orders = |returns: bool| {
        let state = |n: &u32| if returns && n.is_multiple_of(3) { "weg" } else { "da" };
        buyers.iter().fold(ORDERS_HEADER.to_owned(), |text, n| {
            text + &format!("K-{n};pass;{today};2;4,50;{}\n", state(n))
        })
    };
    for returns in [false, true, false, true] {
        upload(&browser, home.path(), "Purchases", &orders(returns));
    }

    let recount = |is_recipient: bool, step: u32| {
        buyers.iter().filter(|n| recipients.contains(n) == is_recipient && *n % step == 0).count()
    };
    let expected = [true, false].map(|is_recipient| {
        [1, 3].map(|step| {
            json!([recount(is_recipient, step), 2.0 * PRICE * recount(is_recipient, step) as f64])
        })
    });
    until("the report equals the recount", || {
        let report = client.get("/v1/reports/campaign/spring").json();
        let figures = [&json!("optimised"), &report["against"]].map(|id| {
            let group = report["groups"].as_array()?.iter().find(|group| group["id"] == *id)?;
            let of = |outcome: &Json| json!([outcome["count"], outcome["amount"].as_f64().unwrap_or(0.0)]);
            Some(["purchase", "refund"].map(|id| of(&group["outcomes"][id])))
        });
        (figures == expected.clone().map(Some)).then_some(())
    });
    browser.open(&page);
    // Both groups count their customers whether or not they consent, and one has opted out.
    browser.see(&format!("{} of {}", recount(true, 1), recipients.len() + 1));
    browser.see(&format!(
        "Of these, {} customers had a refund, and {} in the control group",
        recount(true, 3),
        recount(false, 3)
    ));
    browser.check_page("week-two-result");
    browser.see("Results by day");
    let month_ago = now().plus_ms(-29 * DAY_MS).to_jiff().strftime("%-d %b").to_string();
    let charts =
        browser.run("return [...document.querySelectorAll('.halves svg')].map(it => it.textContent).join()");
    assert!(charts != "" && !charts.to_string().contains(&month_ago), "only the campaign's days: {charts}");

    let has_age = || client.view("K-2")["tags"].to_string().contains("alter");
    assert!(has_age());
    upload(
        &browser,
        home.path(),
        "Attributes",
        "Kunde;Mobile;Kontakt;Alter\nK-2;+491705510002;lieber nicht;\n",
    );
    browser.see("1 withdrawn");
    assert!(!has_age(), "its cell was emptied");
}

fn set_up(browser: &Browser, dir: &Path) {
    let (mut customers, mut orders) = ("Kunde;Mobile;Kontakt;Alter\n".to_owned(), ORDERS_HEADER.to_owned());
    for n in 0..CUSTOMERS {
        let choice = if n == 1 { "lieber nicht" } else { "gern" };
        writeln!(customers, "K-{n};+4917055{};{choice};{}", 10_000 + n, 20 + n % 40).unwrap();
        writeln!(orders, "K-{n};cable;2025-03-14;1;2,50;{}", if n % 9 == 0 { "weg" } else { "da" }).unwrap();
    }

    browser.open("/console/setup/files");
    let products = "SKU;Name;Preis\npass;Day pass;4,50\ncable;Cable;2,50\n".to_owned();
    for (label, text) in [("Customers", customers), ("Products", products), ("Purchases", orders)] {
        let file = dir.join(format!("{label}.csv"));
        fs::write(&file, text).unwrap();
        browser.upload(label, &file);
    }
    // It is noon there, so no quiet hours apply.
    let hour = now().ms() % DAY_MS / 3_600_000;
    browser.fill("Time zone", &format!("Etc/GMT{:+}", hour - 12));
    browser.choose("Country", "Germany");
    browser.choose("Lawful basis of marketing and profiling", "Legitimate interest");
    browser.press("Upload");

    browser.see("Lage (da, weg)");
    browser.press("Publish and import");
    assert!(browser.error_at("None of these columns records an objection").contains("Confirm"));

    browser.choose("Kontakt", "Consent to marketing");
    browser.choose("Lage", "Status or return flag");
    browser.press("Apply my choices");
    browser.choose("What “gern” means in Kontakt", "Gave consent");
    browser.choose("What “lieber nicht” means in Kontakt", "Opted out");
    browser.press("Apply my choices");
    browser.choose("What “weg” means in Lage", "Refunded or cancelled");
    browser.press("Publish and import");
    browser.see("Your choices have changed");
    browser.check_page("week-two-review");
    browser.press("Publish and import");
    browser.see("The playbook is published");
}

/// Returns the campaign's page, and the numbers of its recipients.
fn launch(client: &Client, browser: &Browser, dir: &Path) -> (String, BTreeSet<u32>) {
    browser.go("Campaigns");
    browser.press("New campaign");
    browser.fill("Name", "Spring");
    browser.press("Next");
    browser.choose("Offer", "Day pass");
    browser.choose("Channel", "SMS");
    browser.press("Next");
    browser.press("Next");
    browser.choose("Goal", "Purchase");
    browser.press("Next");
    browser.press("Launch now");
    browser.see("Completed");

    let count = client.get("/v1/campaigns/spring").ok()["counts"]["delivered"].as_u64().expect("a count");
    let recipients = until("all texts are written", || {
        let lines = fs::read_to_string(dir.join("data/sms.ndjson")).ok()?;
        let number =
            |line: &str| serde_json::from_str::<Json>(line).ok()?["customer"].as_str()?[2..].parse().ok();
        Some(BTreeSet::from_iter(lines.lines().filter_map(number)))
            .filter(|numbers| numbers.len() as u64 == count)
    });
    assert!(!recipients.contains(&1) && recipients.len() > 100);
    (browser.current_path(), recipients)
}

fn upload(browser: &Browser, dir: &Path, kind: &str, text: &str) {
    fs::write(dir.join("next.csv"), text).unwrap();
    browser.open("/console/import");
    browser.choose("The file contains", kind);
    browser.upload("CSV file", &dir.join("next.csv"));
    browser.press("Upload");
    browser.see("read like the last one");
    browser.check_page("week-two-upload");
    browser.press("Import");
    browser.see("0 rejected");
}

fn now() -> Timestamp {
    Timestamp::from_ms(UNIX_EPOCH.elapsed().unwrap().as_millis() as i64)
}
