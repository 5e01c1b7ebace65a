//! Changes to the playbook: offers, audiences, the journey and the experiment.

use super::books::ACCEPTANCE_CENTS;
use super::customers::COHORTS;
use super::site::{count, items, number, text};
use super::world::{DAY, World};
use super::{Parameters, campaigns, holdings, plans, rewards};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// The offers that campaigns send.
pub const OFFERS: [&str; 4] = ["data", "roaming", "router", "sample"];
/// Every change uses this name again.
const DRAFT: &str = "/v1/drafts/work";

/// The items that the active playbook should have, by section and id.
#[derive(Default)]
pub struct Catalogue(BTreeMap<(&'static str, String), Json>);

impl Catalogue {
    /// Null if there is none.
    pub fn item(&self, section: &'static str, id: &str) -> &Json {
        self.0.get(&(section, id.to_owned())).unwrap_or(&Json::Null)
    }

    pub fn is_available(&self, offer: &str) -> bool {
        let offer = self.item("offers", offer);
        offer.is_object() && offer["valid"].is_null()
    }

    pub fn response_window_hours(&self, offer: &str) -> u64 {
        number(self.item("offers", offer)["answer_within"].as_str().unwrap_or("14d")) as u64 * DAY
    }

    /// The texts that a message may have. Everybody who gets the tested offer is in an arm.
    pub fn texts(&self, offer: &str, channel: &str) -> Vec<&str> {
        let arms = items(&self.item("experiments", "wording")["arms"]).iter();
        let steps = items(&self.item("journeys", offer)["steps"]).iter().map(|step| &step["message"]);
        let of_steps =
            steps.filter(|message| message["channel"] == channel).map(|message| &message["content"]);
        let contents = arms.map(|arm| &arm["content"][offer][channel]).chain(of_steps);
        let texts = Vec::from_iter(contents.filter_map(|content| content["text"].as_str()));
        if texts.is_empty() {
            vec![text(&self.item("offers", offer)["content"]["default"]["text"])]
        } else {
            texts
        }
    }

    fn set(&mut self, section: &'static str, item: Json) {
        self.0.insert((section, text(&item["id"]).to_owned()), item);
    }
}

pub fn publish_first(world: &mut World, parameters: &Parameters) {
    let mut offers = vec![
        with(offer("data", 1), "channels", json!(["brand", "promo", "email", "app"])),
        with(offer("roaming", 3), "order", json!("sale")),
        with(with(offer("pass", 1), "order", json!("sale")), "channels", json!(["app"])),
        with(
            with(with(offer("upgrade", 1), "order", json!("sale")), "channels", json!(["desk"])),
            "excludes",
            json!(["pass"]),
        ),
        offer("router", 2),
        offer("sample", 1),
        with(without(offer("gift", 2), "answer_within"), "journey_only", json!(true)),
        archived(offer("expired", 1)),
        with_all(without(offer(rewards::BONUS, 1), "answer_within"), rewards::offer()),
        json!({"id": "notice", "kind": "service", "purpose": "regulatory", "value": {"clv": 1}, "channels": ["shortcode"],
               "content": {"default": content("Prices rise", 1)}}),
        json!({"id": "bill", "kind": "service", "purpose": "service", "value": {"clv": 1}, "channels": ["shortcode", "smsc", "relay", "email"],
               "content": {"default": content("Your bill", 2), "email": {"text": "The bill of {{ t.household }}"},
                           "relay": {"subject": "Your bill", "text": "It is ready."}}}),
    ];
    offers.extend(
        plans::PLANS.iter().zip(0..).map(|(id, position)| with_all(offer(id, 1), plans::offer(position))),
    );
    let sections = [
        ("offers", offers),
        ("audiences", vec![json!({"id": "vip", "list": true}), audience(0)]),
        ("journeys", vec![journey(0)]),
        ("experiments", vec![experiment(0, 0.5)]),
    ];
    let mut yaml = read_file("playbook.yaml");
    for (section, list) in sections {
        yaml += &format!("{section}:\n");
        for item in list {
            yaml += &format!("  - {item}\n");
            world.catalogue.set(section, item);
        }
    }
    if let Some(fault) = parameters.fault {
        yaml = fault.plant(&yaml);
    }
    let tags = Json::from_iter(
        (0..parameters.unused_tags).map(|index| json!({"id": format!("unused_{index}"), "type": "number"})),
    );

    let defaults =
        with(with(offer("A product", 1), "order", json!("sale")), "channels", json!(holdings::CHANNELS));
    let mut table = "id,lasts\n".to_owned();
    for (id, lasts) in [(holdings::COVER, "forever"), (holdings::WEEK_PASS, "7d")] {
        table += &format!("{id},{lasts}\n");
        world.catalogue.set("offers", with(defaults.clone(), "id", json!(id)));
    }
    yaml += &format!(
        "catalogues: [{}]\n",
        json!({"id": "shop", "file": "shop.csv", "defaults": without(defaults, "id")})
    );

    let files = [
        ("all.yaml", yaml),
        ("shop.csv", table),
        ("programmes.yaml", read_file("programmes.yaml")),
        ("tags.yaml", format!("tags: {tags}")),
    ];
    let files = files.map(|(name, yaml)| json!({"name": name, "text": yaml}));
    world.site.post("/v1/playbooks", &json!({"files": files, "activate": true}));
    world.books.programme.start_phase(0, "u", 0.05, Vec::new());
    world.site.wait_until_ready();
}

/// Three editors have opened the same version. The changes to different fields are both kept, and the third is a conflict.
pub fn edit_offer_together(world: &mut World) {
    let id = world.pick(&OFFERS).unwrap();
    let parts = world.rng.within(1, 3);
    world.log(format_args!("editors rename {id} and give it {parts} parts"));
    let seen = with(world.catalogue.item("offers", id).clone(), "title", json!("Working title"));
    let version = world.site.post(&format!("{DRAFT}/edits"), &replacement("offers", &seen))["version"].take();
    let title = format!("{id} {}", world.hour);
    let reworded = with(seen.clone(), "content", offer_content(&title, parts));
    let edits =
        [reworded.clone(), with(seen.clone(), "title", json!(title)), with(seen, "title", json!("Other"))];
    let statuses = edits.map(|item| {
        let body = with(replacement("offers", &item), "began_from", json!(version));
        world.site.client().json("POST", &format!("{DRAFT}/edits"), &body).status
    });
    world.discrepancies.compare("concurrent edits", &statuses, &[200, 200, 409]);
    publish_draft(world);
    let merged = with(reworded, "title", json!(title));
    let active = world.site.get(&format!("/v1/playbooks/active/items/offers/{id}"));
    for field in ["title", "content"] {
        world.discrepancies.compare(
            format_args!("the {field} of {id}"),
            &active["item"][field],
            &merged[field],
        );
    }
    world.catalogue.set("offers", merged);
}

/// Archives an offer for two days. The app always needs `data`.
pub fn archive_offer(world: &mut World) {
    let id = world.pick(&OFFERS[1..]).unwrap();
    if !world.catalogue.is_available(id) {
        return;
    }
    world.log(format_args!("{id} is archived"));
    let item = archived(world.catalogue.item("offers", id).clone());
    let review = publish(world, "offers", item);
    campaigns::check_warned(world, id, &review);
    world.after(2 * DAY, move |world| {
        world.log(format_args!("{id} is restored"));
        let item = without(world.catalogue.item("offers", id).clone(), "valid");
        publish(world, "offers", item);
    });
}

/// A new offer gets a recurring campaign, and is then rolled back.
pub fn publish_and_roll_back(world: &mut World) {
    world.log("flash is published, and then rolled back");
    let before = active_version(world);
    publish(world, "offers", offer("flash", 2));
    let run = campaigns::launch_daily(world, "flash");
    let review = world.site.post(&format!("/v1/playbooks/{before}/activate"), &json!({}));
    world.site.wait_until_ready();
    world.catalogue.0.remove(&("offers", "flash".to_owned()));
    campaigns::check_warned(world, "flash", &review);
    if let Some(run) = run {
        campaigns::cancel_run(world, run);
    }
}

pub fn change_roaming_terms(world: &mut World) {
    change_terms(world, "roaming");
}

/// What was presented keeps its price and its response window.
pub fn change_terms(world: &mut World, id: &str) {
    let mut item = world.catalogue.item("offers", id).clone();
    item["price"] = json!(world.rng.within(100, 999) as f64 / 100.0);
    item["answer_within"] = json!(world.pick(&["2d", "5d", "9d"]));
    item["prior"] = json!({"default": world.pick(&[0.05, 0.3])});
    world.log(format_args!("{id} costs {} within {}", item["price"], item["answer_within"]));
    publish(world, "offers", item);
}

/// The group grows under a new salt, and next time shrinks under the same one. From the first edit on, it is adjusted.
pub fn edit_control_group(world: &mut World) {
    let programme = &world.books.programme;
    let (share, salt) = if programme.share() < 0.1 {
        (0.1, format!("u{}", world.hour))
    } else {
        (0.05, programme.salt().to_owned())
    };
    world.log(format_args!("the universal control group gets the salt {salt} and a share of {share}"));
    let holdout = json!({"id": "universal", "share": share, "salt": salt, "adjust_by": "cohort"});
    let review = publish(world, "holdouts", holdout);
    let is_warned = items(&review["breaks"]).iter().any(|breakage| breakage["code"] == "new_phase");
    world.discrepancies.require(is_warned, format_args!("no warning of a new phase: {review}"));
    let customers = world.books.customers(|_| true);
    world.books.programme.start_phase(world.hour, &salt, share, customers);
    world.site.finish_scans();
}

pub fn edit_audience(world: &mut World) {
    let cohort = world.rng.below(COHORTS);
    world.log(format_args!("the audience focus becomes cohort {cohort}"));
    publish(world, "audiences", audience(cohort));
}

pub fn edit_journey(world: &mut World) {
    let is_archived = world.rng.percent(20);
    world.log(format_args!("the journey gets new texts; archived: {is_archived}"));
    let item = with(journey(world.hour), "archived", json!(is_archived));
    publish(world, "journeys", item);
}

/// A new test under the old name starts without results.
pub fn restart_experiment(world: &mut World) {
    let share = world.pick(&[0.25, 0.5, 0.75]).unwrap();
    world.log(format_args!("the experiment gets new texts and a baseline of {share}"));
    let item = experiment(world.hour, share);
    publish(world, "experiments", item);
    let report = world.site.get("/v1/reports/experiment/wording");
    let customers: u64 = items(&report["groups"]).iter().map(|group| count(&group["customers"])).sum();
    world.discrepancies.compare("customers of a new experiment", &customers, &0);
}

/// Returns the review.
fn publish(world: &mut World, section: &'static str, item: Json) -> Json {
    world.site.post(&format!("{DRAFT}/edits"), &replacement(section, &item));
    world.catalogue.set(section, item);
    publish_draft(world)
}

fn publish_draft(world: &World) -> Json {
    let review = world.site.post(&format!("{DRAFT}/publish"), &json!({}));
    world.site.wait_until_ready();
    review
}

fn active_version(world: &World) -> String {
    text(&world.site.get("/v1/playbooks/active")["id"]).to_owned()
}

fn replacement(section: &str, item: &Json) -> Json {
    json!({"edits": [{"section": section, "id": item["id"], "action": "replace", "item": item}]})
}

fn with(mut item: Json, field: &str, value: Json) -> Json {
    item[field] = value;
    item
}

fn with_all(item: Json, fields: Json) -> Json {
    let Json::Object(fields) = fields else { panic!("{fields} is no object") };
    fields.into_iter().fold(item, |item, (field, value)| with(item, &field, value))
}

fn without(mut item: Json, field: &str) -> Json {
    item.as_object_mut().unwrap().remove(field);
    item
}

/// Tests run in the directory of their package.
fn read_file(name: &str) -> String {
    std::fs::read_to_string(format!("it/year/{name}")).expect(name)
}

fn archived(offer: Json) -> Json {
    with(offer, "valid", json!({"to": "2030-12-31"}))
}

fn content(wording: &str, parts: u64) -> Json {
    json!({"text": wording.to_owned() + &".".repeat((parts as usize - 1) * 160)})
}

fn offer_content(wording: &str, parts: u64) -> Json {
    json!({"default": with(content(wording, parts), "price", json!("{{ price }}"))})
}

fn offer(id: &str, parts: u64) -> Json {
    // The app shows the pass in second place, and the journey sends its gift although that is outranked.
    let value = if matches!(id, "pass" | "gift") { 1 } else { 10_000 };
    json!({"id": id, "title": id, "value": {"clv": value}, "cost": ACCEPTANCE_CENTS as f64 / 100.0, "price": 2.99,
           "answer_within": "7d", "channels": ["brand", "promo", "email"], "content": offer_content(id, parts)})
}

fn audience(cohort: u64) -> Json {
    json!({"id": "focus", "match": campaigns::cohort_rule(cohort)})
}

fn journey(version: u64) -> Json {
    let message = |channel: &str, purpose: &str| json!({"channel": channel, "purpose": purpose, "content": content(&format!("Renewed {version}"), 1 + version % 2)});
    let mut tips = message("email", "marketing");
    for (key, value) in [("layout", "brand"), ("subject", "Tips"), ("html", "<p>Tips</p>")] {
        tips["content"][key] = json!(value);
    }
    json!({"id": "renewal", "entry": {"on": "renewed", "reentry": "1d"}, "steps": [
        {"id": "thanks", "message": message("shortcode", "service"), "then": "rest"},
        {"id": "rest", "wait": {"for": "2d"}, "then": "tips"},
        {"id": "tips", "message": tips, "then": "gift"},
        {"id": "gift", "offer": "gift", "send": "brand", "on_ignore": {"after": "3d", "then": "end"}}
    ]})
}

fn experiment(version: u64, baseline_share: f64) -> Json {
    let arm = |id: &str, share: f64, parts: u64| {
        let content = content(&format!("{id} {version}"), parts);
        json!({"id": id, "share": share, "content": {"data": {"brand": content, "promo": content, "email": content}}})
    };
    let arms = [arm("short", baseline_share, 1), arm("long", 1.0 - baseline_share, 2)];
    json!({"id": "wording", "salt": "w", "kpi": "purchase", "arms": arms})
}
