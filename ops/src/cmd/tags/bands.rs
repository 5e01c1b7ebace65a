//! `rapport tags bands`: a formula that divides the customers into bands of equal size, such as deciles.
//!
//! The cut points stay in the playbook. Bands that moved by themselves would hide a fall of the whole base.

use super::PAGE_ROWS;
use crate::client::pages;
use crate::cmd::flags::CallArgs;
use crate::error::Failure;
use crate::output::{OutputFormat, format_count, print, print_json, print_status};
use clap::Args;
use node_api::customer_export::{CustomerExportPage, CustomerExportQuery};
use node_api::scan::SAMPLE_CUSTOMERS;
use serde_json::json;

/// `rapport tags bands`.
#[derive(Debug, Args)]
pub struct BandsArgs {
    /// A tag of type int or number
    tag: String,
    /// The number of bands
    #[arg(long, value_name = "N", default_value_t = 10, value_parser = clap::value_parser!(u8).range(2..=20))]
    count: u8,
    /// Sample size, rounded up to a multiple of 1000
    #[arg(long, value_name = "N", default_value_t = SAMPLE_CUSTOMERS, value_parser = clap::value_parser!(u64).range(1..))]
    customers_max: u64,
    #[command(flatten)]
    call: CallArgs,
}

pub fn run(args: &BandsArgs) -> Result<(), Failure> {
    let tag = &args.tag;
    let mut values = sample(args)?;
    let cuts = cut_points(&mut values, args.count.into());
    if cuts.is_empty() {
        return Err(Failure::Failed(format!("the sampled customers have too few different values of {tag}")));
    }

    let formula = formula(tag, &cuts);
    if args.call.client_and_format().1 == OutputFormat::Json {
        print_json(&json!({"customers": values.len(), "cuts": cuts, "formula": formula}));
    } else {
        print(&format_args!("- {{id: {tag}_band, type: int, formula: \"{formula}\"}}"));
        print_status(&format_args!(
            "{} bands, from {} customers with a value",
            cuts.len() + 1,
            format_count(values.len() as u64)
        ));
    }
    Ok(())
}

fn sample(args: &BandsArgs) -> Result<Vec<f64>, Failure> {
    let client = args.call.client();
    let tag = args.tag.as_str();
    let mut values = Vec::new();
    let mut customers = 0;
    let query = |cursor| CustomerExportQuery {
        limit: Some(PAGE_ROWS),
        cursor,
        tags: Some(tag.to_owned()),
        ..CustomerExportQuery::default()
    };
    for page in pages(|cursor| client.query::<CustomerExportPage>("/v1/export/customers", &query(cursor))) {
        let page = page?.into_inner();
        if !page.tags.get(tag).is_some_and(|kind| *kind == "int" || *kind == "number") {
            return Err(Failure::Failed(format!(
                "{tag} is no tag of type int or number that this token may see"
            )));
        }
        values.extend(page.customers.iter().filter_map(|customer| customer.tags.get(tag)?.as_f64()));
        customers += page.customers.len() as u64;
        if customers >= args.customers_max {
            break;
        }
    }
    Ok(values)
}

/// The lowest value of each band but the first. Equal values share a band, so there may be fewer bands.
fn cut_points(values: &mut [f64], count: usize) -> Vec<f64> {
    values.sort_unstable_by(f64::total_cmp);
    let after_band = |band: usize| {
        let last = values.get((values.len() * band / count).checked_sub(1)?)?;
        values.get(values.partition_point(|value| value <= last)).copied()
    };
    let mut cuts = Vec::from_iter((1..count).filter_map(after_band));
    cuts.dedup();
    cuts
}

fn formula(tag: &str, cuts: &[f64]) -> String {
    let cases =
        String::from_iter(cuts.iter().zip(1..).map(|(cut, band)| format!("t.{tag} < {cut:?} ? {band} : ")));
    format!("{cases}{}", cuts.len() + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bands_are_equally_large_unless_values_are_equal() {
        let check = |values: &[u8], count, expected: &str| {
            let mut values = Vec::from_iter(values.iter().copied().map(f64::from));
            let formula = formula("a", &cut_points(&mut values, count));
            assert_eq!(formula, expected);
            assert!(playbook::rules::parse::parse(&formula).is_ok());
        };
        check(&[6, 5, 4, 3, 2, 1], 3, "t.a < 3.0 ? 1 : t.a < 5.0 ? 2 : 3");
        check(&[0, 0, 0, 0, 0, 0, 7, 9], 4, "t.a < 7.0 ? 1 : 2");
        check(&[5, 5], 10, "1");
        check(&[], 10, "1");
    }
}
