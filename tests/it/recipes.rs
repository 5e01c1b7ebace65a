//! The recipes in playbooks/recipes, and `rapport recipe`.

use crate::harness::{CommandOutput, rapport};
use node_playbooks::files::directory::read_directory;
use node_playbooks::recipes::{RECIPES, compatible};
use std::fs;
use tempfile::TempDir;

const LIBRARY: &str = "../playbooks/recipes";
/// What a playbook needs besides the recipes' tenant and contact policy.
const MINIMAL: &str = "tags: [{id: age, type: int}] # Ours.
offers: [{id: news, kind: info, title: News, value: {clv: 1}}]
";

/// A playbook's directory with the recipes' `tenant.yaml`, and one more file.
struct Directory(TempDir);

impl Directory {
    fn with(text: &str) -> Directory {
        let directory = Directory(tempfile::tempdir().unwrap());
        fs::copy(format!("{LIBRARY}/tenant.yaml"), directory.0.path().join("tenant.yaml")).unwrap();
        directory.write("playbook.yaml", text);
        directory
    }

    fn write(&self, name: &str, text: &str) {
        fs::write(self.0.path().join(name), text).unwrap();
    }

    fn read(&self, name: &str) -> String {
        fs::read_to_string(self.0.path().join(name)).unwrap()
    }

    fn replace(&self, name: &str, from: &str, to: &str) {
        let text = self.read(name);
        assert!(text.contains(from), "{name} lacks {from}");
        self.write(name, &text.replace(from, to));
    }

    fn path(&self) -> &str {
        self.0.path().to_str().unwrap()
    }

    fn add(&self, name: &str) -> CommandOutput {
        rapport(&["recipe", "add", name, self.path()])
    }

    fn contents(&self) -> Vec<(String, String)> {
        let directory = read_directory(self.0.path()).unwrap();
        assert!(directory.ignored.is_empty(), "{:?}", directory.ignored);
        [directory.files, directory.scenarios].concat()
    }
}

fn assert_passes_without_warnings(dir: &str) {
    let validated = rapport(&["playbook", "validate", dir]);
    assert!(validated.exit_code == 0 && !validated.stdout.contains("warning"), "{}", validated.stdout);
    let tested = rapport(&["playbook", "test", dir]);
    assert!(tested.exit_code == 0, "{}{}", tested.stdout, tested.stderr);
}

#[test]
fn the_library_passes_and_every_recipe_in_it_is_listed() {
    assert_passes_without_warnings(LIBRARY);
    let listed = rapport(&["recipe", "list", "--json"]).assert_success().json()["recipes"].take();
    assert_eq!(listed.as_array().unwrap().len(), RECIPES.len());
    assert_eq!(compatible().count(), fs::read_dir(LIBRARY).unwrap().count().div_ceil(2) - 2);
    let page = fs::read_to_string("../docs/reference/recipes.md").unwrap();
    for recipe in RECIPES {
        assert!(page.contains(&format!("| `{}` |", recipe.name)), "{}", recipe.name);
        let (section, id) = recipe.main_item();
        assert!(section == "offers" || id == recipe.name, "{}", recipe.name);
        assert!(recipe.text.lines().nth(2).unwrap().starts_with("# Needs: "), "{}", recipe.name);
        let lines_max = if section == "offers" { 85 } else { 52 * (1 + recipe.replaces.len()) };
        assert!(recipe.text.lines().count() <= lines_max, "{}", recipe.name);
    }
}

#[test]
fn every_recipe_passes_alone_and_adding_it_again_changes_nothing() {
    for recipe in RECIPES {
        println!("{}", recipe.name);
        let directory = Directory::with(MINIMAL);
        directory.add(recipe.name).assert_success();
        assert_eq!(directory.read(&format!("recipes/{}.yaml", recipe.name)), recipe.text);
        assert_passes_without_warnings(directory.path());
        let before = directory.contents();
        assert!(directory.add(recipe.name).assert_success().stdout.contains("already has"));
        assert_eq!(directory.contents(), before);
    }
}

#[test]
fn all_recipes_work_together_under_another_kpi() {
    let directory = Directory::with(MINIMAL);
    directory.replace("tenant.yaml", "active: clv", "active: revenue");
    // This offer would outrank those of the recipes, if their steps arbitrated.
    directory.replace("playbook.yaml", "clv: 1}", "revenue: 9000}, channels: [sms]");
    for recipe in compatible() {
        directory.add(recipe.name).assert_success();
    }
    directory
        .write("together.test.yaml", &fs::read_to_string(format!("{LIBRARY}/together.test.yaml")).unwrap());
    assert_passes_without_warnings(directory.path());
    assert!(directory.read("playbook.yaml").contains("# Ours."));
    assert!(directory.add("low-balance").assert_success().stdout.contains("already has"));
}

#[test]
fn a_conflict_is_refused_and_changes_no_file() {
    for (recipe, text, expected) in [
        ("low-balance", "tags: [{id: balance, type: string}]", "attribute balance has the type string"),
        (
            "low-balance",
            "offers: [{id: emergency-pack, value: {clv: 1}}]",
            "other.yaml already has a different",
        ),
        ("low-balance", "events: [{type: balance.changed}]", "field balance of the event balance.changed"),
        ("low-balance", "channels: {sms: {kind: inbound}}", "a channel sms that sends"),
        ("device-insurance", "offers: [{id: tv, owner: 'partner:tv', value: {clv: 1}}]", "would be invalid"),
        (
            "prepaid-life-cycle",
            "journeys: [{id: win-back, entry: {when: 'true'}, steps: [{id: a, exit: a}]}]",
            "two offers",
        ),
        (
            "prepaid-life-cycle",
            "tags: [{id: s, type: enum, values: [a]}]\nlifecycle: {tag: s, stages: [a]}",
            "can have only one",
        ),
        ("low-balanse", "events: []", "did you mean low-balance?"),
    ] {
        let directory = Directory::with(MINIMAL);
        directory.write("other.yaml", text);
        let before = directory.contents();
        let output = directory.add(recipe);
        assert!(output.exit_code != 0 && output.stderr.contains(expected), "{output:?}");
        assert_eq!(directory.contents(), before);
    }
}

#[test]
fn the_users_declarations_are_kept_and_only_what_is_used_is_added() {
    let directory = Directory::with(
        "tags: [{id: phone, type: string, private: true}, {id: spent, type: number}]
events:
  - {type: topup.completed, data: {amount: number}, updates: [{tag: spent, add: data.amount}]}
channels:
  sms: {kind: file, path: ours.ndjson, to: t.phone}
replies:
  id: {yes: [ya]}
suppress: [{on: accepted, scope: offer, then: 90d}]
offers: [{id: news, kind: info, title: News, value: {clv: 1}}]
",
    );
    directory.add("win-back").assert_success();
    let text = directory.read("playbook.yaml");
    for kept in
        ["private: true", "add: data.amount", "data: {amount: number}", "ours.ndjson", "id: {yes: [ya]}"]
    {
        assert!(text.contains(kept), "{kept}: {text}");
    }
    assert!(text.contains("set: event.time") && text.contains("charging:"), "{text}");
    assert!(!text.contains("topups_90d") && !text.contains("crm"), "{text}");
    assert!(directory.add("low-balance").assert_success().stderr.contains("To sell it repeatedly"));
    assert!(directory.add("welcome").assert_success().stderr.contains("Replace these links"));

    directory.replace("recipes/win-back.yaml", "gb: 5", "gb: 6");
    assert_eq!(directory.add("win-back").exit_code, 1);
    assert!(directory.read("recipes/win-back.yaml").contains("gb: 6"));
}

#[test]
fn a_playbook_keeps_its_order_and_channel_and_is_warned_of_them() {
    let directory = Directory::with(
        "tags: [{id: phone, type: string}, {id: contract, type: string}]
channels:
  sms: {kind: file, path: sms.ndjson, to: t.phone}
  crm: {kind: file, path: crm.ndjson}
  charging: {kind: file, path: charging.ndjson}
orders: [{id: add-bundle, to: charging, done_when: taken, data: {bundle: c.offer, price: c.price}}]
offers: [{id: news, kind: info, title: News, value: {clv: 1}}]
",
    );
    directory.replace("tenant.yaml", " && c.kind != 'retention'", "");
    directory.replace("tenant.yaml", "match: \"c.kind != 'retention'\", ", "");

    for (recipe, expected) in [
        ("low-balance", ["`add-bundle` is confirmed as soon as it is taken", "`sms` has no `footer`"]),
        ("port-out", ["cap `marketing-week` can withhold", "`stay-with-us` after a rejection"]),
        ("prepaid-to-postpaid", ["only once `crm` reports its result", "`sms` has no `footer`"]),
    ] {
        let warnings = directory.add(recipe).assert_success().stderr;
        assert!(expected.iter().all(|text| warnings.contains(text)), "{warnings}");
    }

    // With the warning followed, the scenarios pass: confirmations, a CRM that answers late, and customers without a contract or status.
    directory.replace("tenant.yaml", "{on: rejected, ", "{on: rejected, match: \"c.kind != 'retention'\", ");
    assert!(directory.read("playbook.yaml").contains("done_when: taken"));
    assert_passes_without_warnings(directory.path());
}

#[test]
fn the_weekly_campaign_sends_no_offer_that_is_worth_less_than_its_message() {
    let directory = Directory::with(MINIMAL);
    directory.add("weekly-best-offer").assert_success();
    // Between the priorities of its two offers.
    directory.replace("recipes/weekly-best-offer.yaml", "clv: 0.05", "clv: 0.1");
    let second = "message: sms, offer: minutes-300";
    directory.replace("recipes/weekly-best-offer.test.yaml", second, "withheld: silence");
    assert_passes_without_warnings(directory.path());
}

#[test]
fn the_budget_for_dropped_calls_holds() {
    let directory = Directory::with(MINIMAL);
    directory.add("dropped-calls").assert_success();
    directory.replace("recipes/dropped-calls.yaml", "amount: 5000", "amount: 1.5");
    let last = "{at: 1d2h, order: dropped-call-credit}";
    directory.replace("recipes/dropped-calls.test.yaml", last, "{at: 1d2h, withheld: order_budget}");
    directory.replace("recipes/dropped-calls.test.yaml", "count: 4", "count: 3");
    assert_passes_without_warnings(directory.path());
}

#[test]
fn a_value_reads_the_fixed_price() {
    let directory = Directory::with(MINIMAL);
    directory.add("bundle-expiry").assert_success();
    // Positive only with the price of 4.99.
    directory.replace("recipes/bundle-expiry.yaml", "clv: 5", "clv: \"min(c.price-4.98, 5 - c.price)\"");
    assert_passes_without_warnings(directory.path());
}
