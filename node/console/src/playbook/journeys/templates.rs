//! Templates for new journeys. Attributes and events that the playbook does not declare are left for the author to choose.

use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::ui::Header;
use actix_web::HttpResponse;
use maud::html;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::{Playbook, Rule};
use serde_json::{Value as Json, json};

const TEMPLATES: [(&str, &str, &str); 4] = [
    ("welcome", "Welcome", "Greet new customers, wait three days, and ask how it is going."),
    (
        "win-back",
        "Win-back",
        "Make an offer to customers who are leaving, and ask for the reason if they decline.",
    ),
    ("recharge", "Recharge", "Warn of a low balance, wait for a top-up, and make an offer if none comes."),
    ("blank", "Blank journey", "Start without steps."),
];

pub(super) fn page(context: &PageContext) -> HttpResponse {
    let body = html! {
        (Header::new("New journey").back("Journeys", &format!("{CONSOLE_PREFIX}/journeys")).description("Choose a template to start from."))
        div.grid {
            @for (id, title, description) in TEMPLATES {
                a.card href={ (CONSOLE_PREFIX) "/journeys/new?template=" (id) } { h2 { (title) } p.quiet { (description) } }
            }
        }
    };
    context.page("New journey", MenuItem::Journeys, &body)
}

/// The proposed name and the journey.
pub(super) fn find(playbook: &Playbook, id: &str) -> Option<(&'static str, Json)> {
    let entry = |rule: &str, reentry: &str| match Rule::compile(rule, &playbook.scope()) {
        Ok(_) => json!({"when": rule, "reentry": reentry}),
        Err(_) => json!({"reentry": reentry}),
    };
    let message = |id: &str, purpose: &str, text: &str, then: &str| json!({"id": id, "message": {"channel": "preferred", "purpose": purpose, "content": {"text": text}}, "then": then});
    let offer = |id: &str, accepted: &str, otherwise: &str| {
        json!({"id": id, "offer": "", "send": "preferred", "on_accept": accepted, "on_reject": otherwise,
            "on_ignore": {"after": "3d", "then": otherwise}})
    };
    let goal = |id: &str| json!({"id": id, "goal": id, "then": "end"});
    let top_ups = playbook
        .events
        .keys()
        .filter(|kind| ["topup", "top_up", "recharge"].iter().any(|keyword| kind.contains(keyword)));
    let &(_, title, _) = TEMPLATES.iter().find(|template| template.0 == id)?;
    let item = match id {
        "welcome" => json!({"entry": entry("t.life_stage == 'new'", "never"), "steps": [
            message("welcome", "service", "Welcome! Your plan and your usage are in our app.", "pause"),
            {"id": "pause", "wait": {"for": "3d"}, "then": "follow-up"},
            message("follow-up", "marketing", "How is it going so far? If you have a question, our app has the answer.", "end"),
        ]}),
        "win-back" => json!({"entry": entry("t.life_stage == 'leaving'", "90d"), "steps": [
            offer("reason-to-stay", "won-back", "ask-why"),
            goal("won-back"),
            message("ask-why", "service", "We are sorry to see you go. Would you tell us why?", "end"),
        ]}),
        "recharge" => json!({"entry": entry("t.balance < 2", "per week"), "steps": [
            message("low-balance", "service", "Your balance is running low. Top up in our app to stay connected.", "top-up"),
            {"id": "top-up", "wait": {"event": top_ups.min().map_or("", |kind| &**kind), "timeout": "2d"},
                "then": "recharged", "else": "bonus"},
            offer("bonus", "recharged", "end"),
            goal("recharged"),
        ]}),
        _ => return Some(("", json!({"steps": []}))),
    };
    Some((title, item))
}
