//! Plans are declared, and nobody is offered their own or a cheaper one.

use super::corrections::edited;
use super::exports::{describe, of, of_goods, refusal};
use super::*;
use crate::recipes::setup::questions::Question;

const TARIFFS: &str = "plan_id,plan_name,monthly_fee\nS,Small,10\nM,Medium,20\nL,Large,30\n";
const HOLDERS: &str = "Customer ID,Age,Tariff\nann,30,L\nben,40,S\ncat,50,\n";
const PEOPLE: &str = "Customer ID,Age\nann,30\nben,40\ncat,50\n";
const CONTRACTS: &str = "Customer ID,plan_id,Start,End\nann,L,2026-01-01,\nben,S,2026-01-02,\n";
const UPGRADES: [&str; 3] = ["ann Large >", "ben Small > Large Medium", "cat > Large Medium Small"];

fn with_plans(customers: &str, plans: &str, purchases: &str) -> Inputs {
    let mut inputs = of(customers, plans, purchases);
    inputs.add_answer((Topic::Plans, String::new()));
    inputs
}

fn question(inputs: &Inputs) -> Question {
    match Setup::new(inputs).unwrap_err() {
        SetupError::Open(question) => question,
        other => panic!("{other:?}"),
    }
}

/// Takes the choice whose label has this text.
fn answered(mut inputs: Inputs, label: &str) -> Inputs {
    let question = question(&inputs);
    let choice = question.choices.iter().find(|choice| choice.label.contains(label));
    choice
        .unwrap_or_else(|| panic!("{label}: {question:?}"))
        .answers
        .iter()
        .for_each(|answer| inputs.add_answer(answer.clone()));
    inputs
}

/// Each example as `customer holdings > offers`, without prices.
fn results(inputs: &Inputs) -> Vec<String> {
    let setup = Setup::new(inputs).unwrap_or_else(|error| panic!("{}", describe(error)));
    let titles = |names: &[String]| {
        String::from_iter(names.iter().map(|name| format!(" {}", name.split(" (").next().unwrap())))
    };
    let mut results = Vec::from_iter(setup.examples.iter().map(|example| {
        format!("{}{} >{}", example.customer, titles(&example.holdings), titles(&example.offers))
    }));
    results.sort();
    results
}

#[test]
fn the_present_plan_comes_from_a_column_of_ids_or_titles_or_from_contracts() {
    assert_eq!(results(&with_plans(HOLDERS, TARIFFS, "")), UPGRADES);
    assert_eq!(results(&with_plans(PEOPLE, TARIFFS, CONTRACTS)), UPGRADES);

    let polish = "Kod,Nazwa,Opłata\nSmall,a,10\nMedium,b,20\nLarge,c,30\n";
    let by_title = "Customer ID,Pakiet\nann,large\nben,Small\ncat,\n";
    assert_eq!(results(&answered(with_plans(by_title, polish, ""), "Opłata")), UPGRADES);

    let french = "id_forfait,nom_forfait,prix\n1,Small,10\n2,Medium,20\n3,Large,30\n";
    let both = "id_abonne,enfants,forfait,id_forfait\nann,1,Large,3\nben,2,Small,1\ncat,3,,\n";
    assert_eq!(results(&with_plans(both, french, "")), UPGRADES);

    let example = Setup::new(&with_plans(HOLDERS, TARIFFS, "")).unwrap().examples.remove(1).to_string();
    assert_eq!(
        example,
        "ben holds Small (10 EUR per month), and is offered Large (30 EUR per month); Medium (20 EUR per month)"
    );
}

#[test]
fn products_that_look_like_plans_are_asked_about() {
    let unnamed = "SKU,Name,Price\nS,Small,10\nM,Medium,20\nL,Large,30\n";
    let payments = String::from_iter((0..12).map(|row| format!("c{},S,2026-0{}-01\n", row / 2, 1 + row % 2)));
    for (inputs, reason) in [
        (of(PEOPLE, TARIFFS, ""), "a column plan_id"),
        (of(&HOLDERS.replace("Tariff", "Pakiet"), unnamed, ""), "column Pakiet names them"),
        (
            of(PEOPLE, unnamed, &CONTRACTS.replace("plan_id", "SKU").replace("01,\n", "01,2028-01-01\n")),
            "run for a time",
        ),
        (of("", unnamed, &format!("Customer ID,SKU,Date\n{payments}")), "repeat as payments do"),
    ] {
        assert!(question(&inputs).text.contains(reason), "{reason}: {:?}", question(&inputs));
    }

    assert_eq!(results(&answered(of(HOLDERS, TARIFFS, ""), "yes")), UPGRADES);
    assert_eq!(results(&answered(of(PEOPLE, TARIFFS, CONTRACTS), "no"))[0], "ann Large > Large Medium Small");
}

#[test]
fn plans_stand_beside_products_or_among_them() {
    let extras = "SKU,Name,Price\nmusic,Music,4\n";
    let orders = format!("{CONTRACTS}ben,music,2026-01-03,\n");
    let beside =
        Inputs { products: Some(open(extras, RowKind::Products)), ..with_plans(PEOPLE, TARIFFS, &orders) };
    assert_eq!(results(&beside)[..2], ["ann Large > Music", "ben Small Music > Large Medium Music"]);

    let clashing =
        Inputs { products: Some(open("SKU,Name,Price\nS,Socks,4\n", RowKind::Products)), ..beside };
    assert!(refusal(&clashing).contains("the plans have these ids too: S"));

    let mixed = "SKU,Name,Category,Price\nS,Small,Tariffs,10\nL,Large,Tariffs,30\nmusic,Music,Extras,4\n";
    assert_eq!(
        results(&answered(of(HOLDERS, mixed, ""), "Tariffs")),
        ["ann Large > Music", "ben Small > Large Music", "cat > Large Small Music"]
    );
}

#[test]
fn the_price_is_the_one_that_recurs() {
    let plans =
        "minutes,usd_monthly_pay,usd_per_gb,setup_fee,plan_name\n500,20,10,50,Small\n900,70,7,40,Large\n";
    let setup = Setup::new(&with_plans("", plans, "")).unwrap();
    assert_eq!(
        (&*setup.currency, find_item(&setup.files, "offers", "Large").unwrap().1["price"].as_f64()),
        ("USD", Some(70.0))
    );

    let two_prices = with_plans("", "plan_id,monthly_cost,list_price\nS,3,10\nL,5,30\n", "");
    let files = Setup::new(&answered(two_prices, "list_price")).unwrap().files;
    assert_eq!(find_item(&files, "offers", "L").unwrap().1["price"].as_f64(), Some(30.0));
}

#[test]
fn a_yearly_price_is_settled_by_a_cycle_of_billing_or_asked_about() {
    let plans = |header: &str, title: &str, cells: [&str; 3]| {
        let [small, yearly, large] = cells;
        format!(
            "plan_id,plan_name,price,{header}\nS,Small,10,{small}\nY,{title},100,{yearly}\nL,Large,30,{large}\n"
        )
    };
    let check = |inputs: &Inputs| assert_eq!(results(inputs)[..2], ["ann Large >", "ben Small > Large"]);
    let plain = plans("data", "Saver", ["x"; 3]);

    check(&with_plans(HOLDERS, &plans("Abrechnung", "Saver", ["monatlich", "jährlich", "monatlich"]), ""));
    let cycles = "Customer ID,plan_id,Start,Cycle\nann,L,2026-01-01,monthly\nben,S,2026-01-01,monthly\ncat,Y,2026-01-01,annual\n";
    check(&with_plans(PEOPLE, &plain, cycles));

    let validity = || with_plans(HOLDERS, &plans("validity", "Saver", ["28", "365", "28"]), "");
    check(&answered(validity(), "as column validity says"));
    check(&answered(
        with_plans(HOLDERS, &plans("data", "Small for a year", ["x"; 3]), ""),
        "as their names say",
    ));
    check(&answered(with_plans(HOLDERS, &plain, ""), "Saver (100) per year"));
    assert_eq!(results(&answered(validity(), "all per month"))[0], "ann Large > Saver");

    let inputs = answered(validity(), "as column validity says");
    assert_eq!(Setup::new(&inputs).unwrap().files, edited(&inputs, &[]).unwrap().files);
}

#[test]
fn two_columns_or_small_numbers_are_asked_about() {
    let two = "Customer ID,Before,Today\nann,S,L\nben,M,S\ncat,S,\n";
    assert_eq!(results(&answered(with_plans(two, TARIFFS, ""), "Today")), UPGRADES);

    let numbered = "Code,Name,Fee\n1,Small,10\n2,Medium,20\n3,Large,30\n";
    let by_chance = || with_plans("Customer ID,Stufe\nann,3\nben,1\ncat,\n", numbered, "");
    assert_eq!(results(&answered(by_chance(), "Stufe")), UPGRADES);
    assert_eq!(results(&answered(by_chance(), "none"))[0], "ann > Large Medium Small");
}

#[test]
fn a_plan_that_the_table_lacks_leads_to_none() {
    let customers = HOLDERS.replace("cat,50,", "cat,50,Classic");
    assert_eq!(results(&with_plans(&customers, TARIFFS, ""))[2], "cat Classic >");
    assert!(
        Setup::new(&with_plans(&customers, TARIFFS, ""))
            .unwrap()
            .warnings
            .concat()
            .contains("has twice: Classic.")
    );

    let contracts = format!("{CONTRACTS}cat,Classic,2026-01-03,\n");
    assert_eq!(results(&with_plans(PEOPLE, TARIFFS, &contracts))[2], "cat Classic >");

    let misspelled = with_plans("Customer ID,Tariff\nann,Plan L\nben,Plan S\n", TARIFFS, "");
    assert!(
        refusal(&answered(misspelled, "Tariff"))
            .contains("in most rows, column Tariff names plans that the table lacks")
    );
}

#[test]
fn offering_many_their_own_plan_stops_the_setup() {
    let as_goods = || of_goods(HOLDERS, TARIFFS, "");
    assert!(
        refusal(&as_goods())
            .starts_with("2 of 3 sampled customers would be offered what their own row names")
    );
    assert_eq!(results(&answered(as_goods(), "yes")), UPGRADES);
    assert_eq!(results(&answered(as_goods(), "no"))[0], "ann > Large Medium Small");

    let skipped = edited(&with_plans(HOLDERS, TARIFFS, ""), &[(r#"tag: "plan""#, r#"tag: "tariff""#)]);
    assert!(skipped.unwrap_err().contains("as ann would Large"));
}

#[test]
fn an_end_that_leaves_subscribers_without_a_plan_is_asked_about() {
    let contracts = "Customer ID,plan_id,Start,Trial end,Left\nann,L,2026-01-01,2026-01-15,\nben,S,2026-01-02,2026-01-16,\n\
        cat,M,2026-01-02,2026-01-16,2026-06-30\n";
    let inputs = || with_plans(PEOPLE, TARIFFS, contracts);
    assert!(refusal(&inputs()).starts_with("by column Trial end, 3 of 3 sampled subscribers hold no plan"));

    assert_eq!(results(&answered(inputs(), "Left")), UPGRADES);
    assert_eq!(results(&answered(inputs(), "none"))[2], "cat Medium > Large");
    assert_eq!(results(&answered(inputs(), "Trial end"))[0], "ann > Large Medium Small");
}

#[test]
fn an_id_that_counts_the_rows_is_asked_about() {
    let numbered = with_plans("Abonent,Tariff\n1,L\n2,S\n", TARIFFS, "");
    assert_eq!(results(&answered(numbered, "Abonent")), ["1 Large >", "2 Small > Large Medium"]);
}
