//! Turns an export of products into a catalogue whose offers can be ordered.

use super::{CATALOGUE, Inputs, Setup, history};
use crate::files::product_tables::refresh::Refresh;
use crate::files::product_tables::{REPLACES, conventions, declaration, first_defaults};
use crate::{PlaybookFiles, list_diagnostics};
use compiler::compile::compile;
use node_tables::TableError;
use node_tables::export::Export;
use node_tables::products::ProductFile;
use node_tables::products::new_mapping::warn_of_missing;
use node_tables::proposal::ProposedMapping;
use playbook::base::timestamp::DAY_MS;
use playbook::{Dictionary, Formula, Timestamp};
use serde_json::{Value as Json, json};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};

pub(super) const KPI: &str = "clv";
const ORDER: &str = "order-product";
/// The best offer and twelve more.
const LIST_LENGTH: usize = 13;
const FAMILY_MAX_DEFAULT: usize = 3;
const EMAIL_TEXT: &str =
    "We think you may like {{ title }}. You can order it in our app.\n\nUnsubscribe: {{ unsubscribe_url }}";
const REJECTED_SHOWN_MAX: usize = 10;
const NAMES_SHOWN_MAX: usize = 10;

/// The products, and what the other exports say about them.
pub(super) struct Shop<'a> {
    pub export: &'a Export,
    pub purchases: Option<(&'a Export, &'a ProposedMapping)>,
    /// The outbound channels.
    pub channels: Vec<&'static str>,
}

impl Setup {
    /// `playbook` returns the files for a currency and a text with offers.
    pub(super) fn add_products(
        &mut self,
        shop: &Shop<'_>,
        proposal: &mut ProposedMapping,
        inputs: &Inputs,
        playbook: &dyn Fn(&str, &str) -> PlaybookFiles,
    ) -> Result<(), TableError> {
        let export = shop.export;
        let mut file =
            ProductFile::read_new(export, proposal, &conventions(&playbook(&self.currency, "")), inputs.now)?;
        proposal.add_settings(std::mem::take(&mut file.settled_formats));

        let mut reported = proposal.clone();
        warn_of_missing(export, &mut reported);
        self.report("products", export, &reported);

        let withheld_count = file.products.iter().filter(|product| !product.is_available).count();
        if withheld_count > 0 {
            self.notes.push(format!("products: {withheld_count} are not for sale, by their status or stock"));
        }

        let mut defaults = first_defaults(&file, KPI);
        defaults["order"] = ORDER.into();
        defaults["channels"] = json!([&["app", "desk"], &shop.channels[..]].concat());
        if shop.channels.contains(&"sms") {
            defaults["content"]["sms"] = json!({"text": "Picked for you: {{ title }}."});
        }
        if shop.channels.contains(&"email") {
            defaults["content"]["email"] =
                json!({"subject": "Picked for you: {{ title }}", "text": EMAIL_TEXT});
            self.notes.push(
                "e-mails have an unsubscribe link, so none is sent until you set the address for links, tenant.links_url".to_owned(),
            );
        }

        let price_column = proposal.column_of("price").map(|index| export.columns()[index].to_lowercase());
        let is_monthly = price_column.is_some_and(|name| name.contains("month"));
        let examine =
            |(export, mapping)| history::examine(export, mapping, &file, is_monthly, inputs.now).ok();
        let findings = shop.purchases.and_then(examine).unwrap_or_default();

        if !file.columns.iter().any(|column| column == "lasts") {
            self.notes.push(set_lasts(&findings.lasting, &mut file, &mut defaults));
        }
        if !findings.plan_families.is_empty() {
            self.notes.extend(set_replaces(&findings.plan_families, &mut file));
            self.warnings.extend(describe_unknown(&findings.unknown_products));
        }

        let sections = declaration(CATALOGUE, &inputs.table_file, &defaults) + &other_sections(&file);
        let refresh = Refresh::new(&playbook(&self.currency, &sections), CATALOGUE, file, inputs.now)
            .map_err(TableError::Format)?;
        self.notes.push(format!(
            "products: {} offers, {} rows rejected",
            refresh.added.len(),
            refresh.rejected.len()
        ));
        for reject in refresh.rejected.iter().take(REJECTED_SHOWN_MAX) {
            self.warnings.push(format!("products, line {} is left out: {}", reject.line, reject.detail));
        }

        self.scenarios = scenario(&refresh, inputs.now).map_err(TableError::Format)?;
        self.files = refresh.files;
        Ok(())
    }
}

/// Returns the note that says what was decided.
fn set_lasts(lasting: &[bool], file: &mut ProductFile, defaults: &mut Json) -> String {
    let count = lasting.iter().filter(|is_lasting| **is_lasting).count();
    if count == 0 {
        return "every product is offered to its owners again, since the history has repeats or is missing; `lasts` changes that".to_owned();
    }

    // The defaults also hold for the products that a refresh adds.
    if 2 * count > lasting.len() {
        defaults["lasts"] = "forever".into();
    }
    if count < lasting.len() {
        file.columns.push("lasts".to_owned());
        for (product, is_lasting) in file.products.iter_mut().zip(lasting) {
            product.cells.push(if *is_lasting { "forever" } else { "0s" }.to_owned());
        }
    }
    format!(
        "{count} of {} products have `lasts: forever`, and are not offered to their current owners: their families' purchases have ends, or hardly any repeats",
        lasting.len()
    )
}

/// Returns the note that says what was decided. A column of the export's own stays as it is.
fn set_replaces(families: &BTreeSet<String>, file: &mut ProductFile) -> Option<String> {
    let position = |name: &str| file.columns.iter().position(|column| column == name);
    let column = position("family").filter(|_| position(REPLACES).is_none())?;

    file.columns.push(REPLACES.to_owned());
    for product in &mut file.products {
        let is_plan = families.contains(&product.cells[column]);
        product.cells.push(if is_plan { "family" } else { "" }.to_owned());
    }
    Some(format!(
        "the products of {} have `replaces: family`, since customers hardly ever hold two at once: each is offered only as an upgrade, \
         and is worth the difference. Keep their old tariffs in the table",
        list_some(families.iter().cloned().collect())
    ))
}

fn describe_unknown(products: &BTreeMap<String, u64>) -> Option<String> {
    let mut products = Vec::from_iter(products);
    products.sort_by_key(|(_, count)| Reverse(**count));
    let names = Vec::from_iter(products.iter().map(|(id, count)| format!("{id} ({count})")));
    (!names.is_empty()).then(|| {
        format!(
            "customers own products that the table lacks: {}. Add each old tariff with its family, its price and a past `valid.to`, \
             or its owners are offered cheaper plans",
            list_some(names)
        )
    })
}

fn list_some(mut names: Vec<String>) -> String {
    let more = names.split_off(names.len().min(NAMES_SHOWN_MAX)).len();
    names.join(", ") + &if more > 0 { format!(" and {more} more") } else { String::new() }
}

fn other_sections(file: &ProductFile) -> String {
    let position = |name: &str| file.columns.iter().position(|column| column == name);
    let price = if position("price").is_some() { ", price: c.price" } else { "" };
    let mut text = format!(
        "\norders:\n  - {{id: {ORDER}, to: charging, done_when: taken, data: {{product: c.offer{price}}}}}\n"
    );

    let mut sizes = HashMap::new();
    for product in file.products.iter().filter(|product| product.is_available) {
        let family =
            position("family").map(|index| &product.cells[index]).filter(|family| !family.is_empty());
        *sizes.entry(family.unwrap_or(&product.id)).or_insert(0) += 1;
    }
    let fills_list = |max: &usize| sizes.values().map(|size| size.min(max)).sum::<usize>() > LIST_LENGTH;
    let family_max = (FAMILY_MAX_DEFAULT..LIST_LENGTH).find(fills_list).unwrap_or(LIST_LENGTH);
    if family_max > FAMILY_MAX_DEFAULT {
        text += &format!(
            "\n# With so few families, fewer offers of each would not fill a list.\nfamily_max: {family_max}\n"
        );
    }
    text
}

/// A test that holds for whichever product is the best, so that it survives a refresh.
fn scenario(refresh: &Refresh, now: Timestamp) -> Result<String, String> {
    let compiled =
        compile(&refresh.files, &Dictionary::default()).map_err(|errors| list_diagnostics(&errors[..1]))?;
    let is_on_sale = |offer: &playbook::offer::Offer| {
        offer.valid.from() <= Some(now)
            && offer.valid.to().is_none_or(|end| end > now.plus_ms(DAY_MS))
            && offer.value.as_ref().and_then(Formula::constant) > Some(0.0)
    };
    if !compiled.playbook.offers.iter().any(is_on_sale) {
        let reason =
            refresh.rejected.first().map(|reject| format!("; line {}: {}", reject.line, reject.detail));
        return Err(format!(
            "it has no product that is on sale and has a value{}",
            reason.unwrap_or_default()
        ));
    }
    Ok(include_str!("shop.test.yaml").replace("START", &now.to_string()))
}
