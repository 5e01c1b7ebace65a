//! The console's model cards say what the API says.

use super::{PLAYBOOK, Visitors, home_of, learned};
use crate::console::browser::Browser;
use crate::harness::until;

#[test]
#[ignore = "long"]
fn model_cards_for_web_pages_have_plain_words_and_charts() {
    tests::needs!("browser");
    let tags =
        "{id: ill, type: bool, private: true}, {id: unset, type: int}, {id: plan, text: '<script>plan'";
    let home = home_of(&PLAYBOOK.replace("{id: plan", tags));
    let node = home.start();
    let mut crowd = Visitors { client: node.client(), count: 0 };
    crowd.simulate(120);
    learned(node.client(), 120);
    crowd.simulate(80);
    learned(node.client(), 200);
    // A busy machine can find the model too slow, and then tries it again a minute later.
    let card = until("the model to decide", || {
        let card = node.client().get("/v1/learning/models/interactions").ok();
        (card["decides"] == true).then_some(card)
    });
    assert_eq!(card["gate"]["verdict"], "better", "{card:#}");

    let browser = Browser::start(node.server());
    browser.open("/console/reports");
    browser.press("Learning");
    browser.see("Offers are scored by Personalised model");
    browser
        .see(&format!("Better than the base rates, in a test on {} unseen examples", card["gate"]["judged"]));
    // An AUC needs ten rejections after the first training run, whose timing varies.
    if let Some(auc) = card["auc"].as_f64() {
        browser.see(&format!("This model {:.0} %", auc * 100.0));
    }
    browser.see("<script>plan 100 %");
    browser.press("Personalised model");
    let dots = browser.run("return document.querySelectorAll('.agreement circle').length");
    assert_eq!(dots, card["calibration"].as_array().expect("bands").len());
    browser.press_in("Personalised model", "It uses 1 attribute");
    browser.see("Not used: private 1 attribute");
    browser.see("Not used: too little data unset");
    browser.check_page("model-cards");
}
