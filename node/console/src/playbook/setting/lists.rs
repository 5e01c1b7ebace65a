//! The list of each kind of setting.

use super::forms::{SETTINGS, TYPES};
use super::view;
use crate::api_client::ApiError;
use crate::formatting::{capitalize, channel, format_duration, id_label, pluralize};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::playbook::inputs::language_name;
use crate::playbook::{active_playbook, change, edit};
use crate::rules;
use crate::settings::tokens;
use crate::table::{Cell, Table};
use crate::ui::{self, Header};
use crate::used_by;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::url::encode;
use node_api::uses::{UsedSection, UsesAnswer};
use node_api::value::plain_text;
use node_outbound::allowlist::address;
use node_web::access::rights::Right;
use playbook::Playbook;
use playbook::contact_rules::CapWindow;
use playbook::outcomes::OutcomeSource;
use playbook::vouchers::voucher_pool_name;
use serde_json::Value as Json;

/// `GET /console/settings/{attributes|events|outcomes|orders|partners|layouts|channels|pauses|call-reasons|replies|lifecycle}`
pub(crate) async fn show(context: PageContext, list: web::Path<String>) -> Result<HttpResponse, ApiError> {
    let playbook = active_playbook(&context)?;
    let setting = SETTINGS
        .iter()
        .find(|setting| setting.list.1.ends_with(list.as_str()))
        .expect("the route names a list");
    let table = match setting.section {
        "tags" => attributes(&context, playbook),
        "events" => events(&context, playbook),
        "lifecycle" => moves(&context, playbook),
        "outcomes" => outcomes(&context, playbook),
        "orders" => orders(&context, playbook),
        "partners" => partners(&context, playbook),
        "layouts" => layouts(&context, playbook),
        "pauses" => pauses(&context, playbook),
        "call_reasons" => call_reasons(&context, playbook),
        "replies" => replies(&context).await?,
        _ => channels(&context, playbook, &used_by::load(&context, UsedSection::Channels, None).await?),
    };
    let header = Header::new(setting.list.0).back_to(MenuItem::Settings);
    let action = match setting.section {
        "lifecycle" if playbook.life_cycle.is_some() => edit::link(&context, "lifecycle", "lifecycle"),
        section => edit::new_link(&context, section, "primary"),
    };
    let body = html! { (header.actions(action)) (table) };
    Ok(context.page(setting.list.0, MenuItem::Settings, &body))
}

fn attributes(context: &PageContext, playbook: &Playbook) -> Html {
    let mut tags = Vec::from_iter(playbook.tags.values());
    tags.sort_by_cached_key(|tag| tag.text.to_lowercase());
    Table::new("attributes", &tags)
        .column("Attribute", |tag| {
            Cell::text(capitalize(&tag.text)).note(if tag.private { "Private" } else { "" })
        })
        .column("ID in files and the API", |tag| Cell::text(&tag.id))
        .column("Type", |tag| {
            Cell::text(
                TYPES.iter().find(|option| option.0 == tag.kind.as_str()).map_or("", |option| option.1),
            )
        })
        .actions(|tag| edit::link(context, "tags", &tag.id))
        .search("Search attributes")
        .render(context)
}

fn events(context: &PageContext, playbook: &Playbook) -> Html {
    let mut events = Vec::from_iter(&playbook.events);
    events.sort_by_key(|(id, _)| *id);
    Table::new("events", &events)
        .column("Event", |(id, _)| Cell::text(id))
        .column("Fields", |(_, event)| {
            Cell::text(Vec::from_iter(event.data.keys().map(|id| &**id)).join(", "))
        })
        .column("Attribute changes", |(_, event)| Cell::count(event.updates.len() as u64))
        .actions(|(id, _)| edit::link(context, "events", id))
        .search("Search events")
        .empty(ui::empty("No events", "Events update attributes, start journeys and count as outcomes.", ""))
        .render(context)
}

fn moves(context: &PageContext, playbook: &Playbook) -> Html {
    let Some(life_cycle) = &playbook.life_cycle else {
        return ui::empty(
            "No life cycle",
            "It puts each customer into a stage, such as active or dormant.",
            "",
        );
    };
    let stage = |ix: &usize| id_label(&life_cycle.stages[*ix].name);
    Table::new("moves", &life_cycle.transitions)
        .column("From", |transition| match transition.from.as_slice() {
            [] => Cell::text("Any stage"),
            from => Cell::text(Vec::from_iter(from.iter().map(stage)).join(", ")),
        })
        .column("To", |transition| Cell::text(stage(&transition.to)))
        .column("Event", |transition| Cell::text(transition.on.as_deref().unwrap_or_default()))
        .column("Condition", |transition| {
            let sentence = transition.when.as_ref().map(|when| crate::rules::sentence(context, when.text()));
            let is_daily = transition.depends_on_time && life_cycle.daily_minute.is_some();
            Cell::text(sentence.unwrap_or_default()).note(if is_daily {
                "Also checked every day"
            } else {
                ""
            })
        })
        .empty(ui::empty("No moves", "Only imports and journeys set the stage.", ""))
        .render(context)
}

fn outcomes(context: &PageContext, playbook: &Playbook) -> Html {
    Table::new("outcomes", &playbook.results.outcomes)
        .column("Outcome", |outcome| Cell::text(id_label(&outcome.id)))
        .column("Event", |outcome| match &outcome.source {
            OutcomeSource::Event(kind) => Cell::text(kind),
            OutcomeSource::Purchases => Cell::text("Imported purchases"),
            OutcomeSource::Refunds => Cell::text("Imported refunds and returns"),
            OutcomeSource::Stage(stage) => Cell::text(format!("Reaching the stage {stage}")),
        })
        .column("Within", |outcome| Cell::text(format_duration(outcome.within_ms / 1_000)))
        .actions(|outcome| edit::link(context, "outcomes", &outcome.id))
        .empty(ui::empty("No outcomes", "Without one, reports count only responses.", ""))
        .render(context)
}

fn orders(context: &PageContext, playbook: &Playbook) -> Html {
    let orders = Vec::from_iter(&playbook.orders);
    Table::new("orders", &orders)
        .column("Order", |(id, _)| Cell::text(id_label(id)))
        .column("System", |(_, order)| match voucher_pool_name(&order.to) {
            Some(pool) => Cell::text("Vouchers").note(id_label(pool)),
            None => Cell::text(capitalize(&channel(&order.to))),
        })
        .column("Cost", |(_, order)| {
            order.cost.as_ref().map_or_else(Cell::none, |cost| match cost.text().parse::<f64>() {
                Ok(amount) => Cell::money(&context.formatter, amount),
                Err(_) => Cell::text(cost.text()),
            })
        })
        .column("Limit per customer", |(_, order)| {
            order.limit.map_or_else(Cell::none, |limit| {
                Cell::count(limit.count as u64).note(describe_window(limit.window))
            })
        })
        .column("Budget", |(_, order)| {
            order.budget.map_or_else(Cell::none, |budget| {
                let window = budget.period.map_or(CapWindow::Lifetime, CapWindow::Calendar);
                Cell::money(&context.formatter, Some(budget.amount)).note(describe_window(window))
            })
        })
        .actions(|(id, _)| edit::link(context, "orders", id))
        .empty(ui::empty("No orders", "An order asks another system to deliver a purchase or a reward.", ""))
        .render(context)
}

fn describe_window(window: CapWindow) -> String {
    match window {
        CapWindow::Calendar(unit) => format!("per {}", unit.as_str()),
        CapWindow::Rolling { length_ms } => format!("within {}", format_duration(length_ms / 1_000)),
        CapWindow::Lifetime => "in total".to_owned(),
    }
}

fn partners(context: &PageContext, playbook: &Playbook) -> Html {
    Table::new("partners", &playbook.partners)
        .column("Partner", |partner| Cell::text(id_label(&partner.id)))
        .column("Attributes", |partner| Cell::count(partner.tags.len() as u64))
        .column("Smallest audience", |partner| Cell::count(partner.audience_min))
        .actions(|partner| {
            let token = format!("{}/new?role=partner:{}", tokens::PATH, encode(&partner.id));
            html! { (edit::link(context, "partners", &partner.id)) @if context.may(Right::Access) { " " a href=(token) { "Create token" } } }
        })
        .empty(ui::empty("No partners", "Partners propose their own offers, which you approve.", ""))
        .render(context)
}

fn layouts(context: &PageContext, playbook: &Playbook) -> Html {
    Table::new("layouts", &playbook.layouts)
        .column("Layout", |id| Cell::text(id_label(id)))
        .actions(|id| edit::link(context, "layouts", id))
        .empty(ui::empty("No layouts", "E-mails use the built-in one, without your logo.", ""))
        .render(context)
}

fn pauses(context: &PageContext, playbook: &Playbook) -> Html {
    Table::new("pauses", &playbook.pauses)
        .column("Pause", |pause| Cell::text(id_label(&pause.id)))
        .column("Lasts while", |pause| Cell::text(rules::sentence(context, pause.when.public_text())))
        .actions(|pause| edit::link(context, "pauses", &pause.id))
        .empty(ui::empty(
            "No sales pauses",
            "A pause suspends offers while a condition holds, such as an open complaint.",
            "",
        ))
        .render(context)
}

fn call_reasons(context: &PageContext, playbook: &Playbook) -> Html {
    Table::new("call-reasons", &playbook.call_reasons)
        .column("Reason", |reason| Cell::text(&reason.title))
        .column("Sends the event", |reason| Cell::text(reason.event.as_deref().unwrap_or_default()))
        .actions(|reason| edit::link(context, "call_reasons", &reason.id))
        .empty(ui::empty(
            "No call reasons",
            "Agents choose one to see the offers for it. Give each a weight under Strategy.",
            "",
        ))
        .render(context)
}

async fn replies(context: &PageContext) -> Result<Html, ApiError> {
    let item = match change::item(context, None, "replies", "replies").await {
        Err(error) if error.problem.code == "not_found" => Json::Null,
        result => result?,
    };
    let languages = Vec::from_iter(view::pairs(&item["entries"]));
    let mut table =
        Table::new("replies", &languages).column("Language", |(code, _)| Cell::text(language_name(code)));
    for (title, key) in [("Accept", "yes"), ("Decline", "no"), ("Opt out", "stop"), ("Opt in", "start")] {
        table = table.column(title, move |(_, keywords)| {
            Cell::text(Vec::from_iter(view::entries(&keywords[key]).map(plain_text)).join(", "))
        });
    }
    let table = table.actions(|(code, _)| edit::link(context, "replies", code)).empty(ui::empty(
        "No keywords of your own",
        "Add those with which customers accept or decline.",
        "",
    ));
    Ok(
        html! { (table.render(context)) p.quiet { "STOP and other common words for opting out always work, and so does START." } },
    )
}

fn channels(context: &PageContext, playbook: &Playbook, uses: &UsesAnswer) -> Html {
    let channels: Vec<_> = playbook.channels.iter().collect();
    Table::new("channels", &channels)
        .column("Channel", |(id, _)| Cell::text(capitalize(&channel(id))))
        .column("Use", |(_, config)| {
            let destination = config.adapter.as_ref().and_then(|adapter| adapter.destination.as_ref());
            Cell::text(match (config.inbound_only, config.orders_only) {
                (true, _) => "Shows offers on request",
                (false, true) => "Fulfils orders",
                (false, false) => "Sends messages",
            })
            .note(destination.map(address).unwrap_or_default())
        })
        .column("Used by", |(id, _)| {
            uses.get(id).map_or_else(Cell::none, |uses| {
                let count = pluralize(uses.count, "item");
                Cell::markup(&count, html! { details { summary { (count) } (used_by::list(uses)) } })
            })
        })
        .column("Messages per second", |(id, _)| {
            let rate = playbook.adapter(id).and_then(|adapter| adapter.rate);
            rate.map_or_else(Cell::none, |rate| Cell::count(rate.into()))
        })
        .actions(|(id, _)| edit::link(context, "channels", id))
        .render(context)
}
