//! A marketer who looks for an audience, starts a campaign and reads what was gained.

use super::browser::Browser;
use super::demo::Demo;
use crate::harness::until;

/// From a condition in words to a campaign that runs.
pub fn finds_an_audience_and_starts_a_campaign(browser: &Browser, demo: &Demo) {
    browser.open("/console/audience");
    browser.look("audience");
    browser.fill("input[name=tag]", "months with us");
    browser.run("document.querySelector('select[name=sign]').value = '>'");
    browser.fill("input[name=value]", "a lot");
    browser.press("How many are they?");
    browser.until_says("is a number: write one");
    browser.fill("input[name=value]", "24");
    browser.press("How many are they?");
    browser.until_says("would get a message now");
    browser.until_says("t.tenure_months > 24");
    browser.look("audience-found");

    browser.fill("input[name=run]", "loyal-1");
    browser.press("Start");
    browser.until_says("The campaign is started");
    let run = demo.client.get("/v1/campaigns/loyal-1").ok();
    assert_eq!(run["segment"], "t.tenure_months > 24", "{run}");

    browser.open("/console/audience?rule=t.tenure_months%3E24");
    browser.click("a[href*='/audience/alike']");
    browser.until_says("What they have in common");
    browser.look("audience-alike");
    browser.click("a.button.main");
    browser.until_says("would get a message now");
}

/// Figures, a report, and what was learned.
pub fn reads_what_was_gained(browser: &Browser) {
    browser.open("/console/results");
    browser.until_says("Where offers are accepted");
    browser.look("results");
    browser.click("td a[href^='/console/results/offer/']");
    browser.until_says("What may be said");
    browser.look("results-offer");
    browser.open("/console/results/learned");
    browser.until_says("As learned");
    browser.look("results-learned");
    browser.open("/console/results/offer/nothing");
    browser.until_says("This is not there");
}

/// A new text for an offer: wrong at first, then checked, handed in, put in force, and taken back.
pub fn changes_an_offer(browser: &Browser, demo: &Demo) {
    let in_force = || demo.client.get("/v1/playbooks").ok()["active"].as_str().expect("an id").to_owned();
    let first = in_force();
    browser.open("/console/playbook/offers/data-m");
    browser.press("Change it");
    browser.look("playbook-edit");
    browser.fill("input[name=price]", "dear");
    browser.press("Check it");
    browser.until_says("price is a number");
    browser.fill("input[name=price]", "18.9");
    browser.fill("[name='content.sms.text']", "Data M: 18 GB for 18.90 a month. Book it in the app.");
    browser.press("Check it");
    browser.until_says("It is valid");
    browser.until_says("the same customers may have it");
    browser.press("As a patch");
    browser.until_says("+    price: 18.9");
    browser.look("playbook-checked");
    browser.press("Hand it in");
    browser.until_says("What it changes");
    browser.until_says("Download the patch");
    assert_eq!(in_force(), first);
    browser.look("playbook-version");
    browser.press("Put in force");
    browser.until_says("is in force since");
    assert_ne!(in_force(), first);
    let offer = demo.client.get("/v1/playbooks/active").ok()["document"]["offers"].clone();
    let offer =
        offer.as_array().expect("a list").iter().find(|one| one["id"] == "data-m").expect("it").clone();
    assert_eq!(offer["price"], 18.9, "{offer}");
    browser.press("Go back to it");
    until("the first playbook to be in force", || (in_force() == first).then_some(()));
}

/// Offers as customers see them, the year, and the people in a journey.
pub fn reads_the_playbook(browser: &Browser) {
    browser.open("/console/playbook");
    browser.until_says("is in force since");
    browser.until_says("The year");
    browser.look("playbook");
    browser.press("as customers see them");
    browser.fill("#words", "data m");
    browser.press("Find");
    browser.until_says("Data M, 18 GB");
    browser.look("playbook-offers");
    browser.press("Data M, 18 GB");
    browser.until_says("As customers see it");
    browser.until_says("unused data moves to the next month");
    browser.look("playbook-offer");
    browser.open("/console/playbook/journeys/port-out");
    browser.until_says("customers were looked at");
    browser.look("playbook-journey");
}
