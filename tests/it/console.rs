//! The console as people use it: in a real browser, with the customers of the demo.
//!
//! One story, because demo and browser take long to start: each part leaves the node ready for the next.

pub mod browser;
mod demo;
mod agent;
mod operator;
mod marketer;
mod visitors;

use browser::Browser;
use demo::Demo;

#[test]
#[ignore = "needs browser"]
fn people_find_their_way_through_the_console() {
    let demo = Demo::start();
    let browser = Browser::start(demo.client.server());
    agent::answers_for_a_customer(&browser, &demo);
    agent::sees_words_of_people_as_text(&browser, &demo);
    operator::finds_out_why_events_are_refused(&browser, &demo);
    operator::stops_sending_and_lets_it_go_on(&browser, &demo);
    marketer::finds_an_audience_and_starts_a_campaign(&browser, &demo);
    marketer::reads_what_was_gained(&browser);
    marketer::reads_the_playbook(&browser);
    marketer::changes_an_offer(&browser, &demo);
}

#[test]
fn whoever_shows_no_token_sees_nobody() {
    visitors::sign_in_and_see_what_their_role_may();
}
