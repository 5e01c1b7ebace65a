//! The console on a phone, and without script.

use super::browser::Browser;
use super::sample::Sample;

const MENU: &str =
    "Home Campaigns Offers Journeys Audiences Experiments Reports Customers Drafts Settings Operations";

#[test]
fn the_console_works_on_a_phone() {
    tests::needs!("browser");
    let sample = Sample::start();
    let browser = Browser::start(sample.client.server());
    browser.resize(390, 844);
    browser.block_scripts();
    browser.open("/");
    for item in MENU.split(' ') {
        browser.go(item);
        assert_eq!(browser.current_path(), format!("/console/{}", item.to_lowercase()));
        assert_eq!(browser.run("return document.documentElement.scrollWidth"), 390, "{item} is too wide");
        browser.screenshot(&item.to_lowercase());
    }

    browser.press("Pause sending");
    browser.choose("What to pause", "All sending");
    browser.fill("Reason", "A wrong price");
    browser.press("Pause sending");
    browser.see("All sending is paused");
    assert_eq!(sample.client.get("/v1/holds").ok()["holds"][0]["reason"], "A wrong price");

    browser.go("Offers");
    browser.press("Next");
    browser.see("26–50 of");
    browser.fill("Search", "roaming");
    browser.press("Search");
    let csv = browser.download("Download CSV");
    assert!(csv.contains("Frequent traveller,") && !csv.contains("Sunday rolls"), "{csv}");
    browser.check_page("offers-searched");
}
