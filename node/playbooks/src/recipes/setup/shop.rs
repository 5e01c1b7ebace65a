//! Turns the exports of plans and products into catalogues whose offers can be ordered.

use super::history::History;
use super::plans::periods::{self, MONTH, Plan};
use super::questions::{SetupError, list_some};
use super::{Inputs, Mappings, Setup, plans};
use crate::files::product_tables::refresh::Refresh;
use crate::files::product_tables::{REPLACES, conventions, declaration, first_defaults};
use crate::{PlaybookFiles, list_diagnostics};
use compiler::compile::compile;
use node_tables::export::Role;
use node_tables::products::new_mapping::warn_of_missing;
use node_tables::products::{Conventions, Product, ProductFile};
use playbook::base::timestamp::DAY_MS;
use playbook::{Dictionary, Formula, Playbook, Timestamp};
use serde_json::{Value as Json, json};
use std::cmp::Reverse;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;

pub(super) const KPI: &str = "clv";
const ORDER: &str = "order-product";
/// The best offer and twelve more.
const LIST_LENGTH: usize = 13;
const FAMILY_MAX_DEFAULT: usize = 3;
const EMAIL_TEXT: &str =
    "We think you may like {{ title }}. You can order it in our app.\n\nUnsubscribe: {{ unsubscribe_url }}";
const REJECTED_SHOWN_MAX: usize = 10;
const PERIOD: &str = "period";

/// What the other exports say about the products.
pub(super) struct Shop<'a> {
    pub inputs: &'a Inputs,
    pub history: &'a History,
    /// The outbound channels.
    pub channels: Vec<&'static str>,
    /// Returns the files for a text with offers.
    pub playbook: &'a dyn Fn(&str) -> PlaybookFiles,
}

/// A catalogue, which is called after its role.
struct Catalogue {
    role: Role,
    file: ProductFile,
    defaults: Json,
}

impl Setup {
    /// Returns the playbook that its files compile to.
    pub(super) fn add_offers(
        &mut self,
        shop: &Shop<'_>,
        mappings: &mut Mappings,
    ) -> Result<Arc<Playbook>, SetupError> {
        let inputs = shop.inputs;
        let mut catalogues = Vec::new();
        for role in [Role::Plans, Role::Products].into_iter().filter(|role| inputs.export(*role).is_some()) {
            catalogues.push(self.read_catalogue(shop, mappings, role)?);
        }
        check_distinct(&catalogues)?;
        self.cover_unknown_products(shop, mappings, &mut catalogues);
        if shop.channels.contains(&"email") {
            self.notes.push(
                "e-mails have an unsubscribe link, so none is sent until you set the address for links, tenant.links_url".to_owned(),
            );
        }

        let other_sections = other_sections(&catalogues);
        let mut declared = Vec::new();
        let mut problem = (Role::Products, String::new());
        for Catalogue { role, file, defaults } in catalogues {
            declared.push((role.as_str(), inputs.table_file(role), defaults));
            let mut files = (shop.playbook)(&(declaration(&declared) + &other_sections));
            files.extend(self.files.drain(..).skip(1));

            let refresh = Refresh::new(&files, role.as_str(), file, inputs.now);
            let refresh = refresh.map_err(|problem| SetupError::new(role, problem))?;
            self.report_rows(role, &refresh);
            let first =
                refresh.rejected.first().map(|reject| format!("; line {}: {}", reject.line, reject.detail));
            problem = (
                role,
                format!("it has no product that is on sale and has a value{}", first.unwrap_or_default()),
            );
            self.files = refresh.files;
        }

        let compiled = compile(&self.files, &Dictionary::default());
        let playbook =
            compiled.map_err(|errors| SetupError::new(problem.0, list_diagnostics(&errors[..1])))?.playbook;
        if !has_offer_on_sale(&playbook, inputs.now) {
            return Err(SetupError::new(problem.0, problem.1));
        }
        // It holds for whichever product is the best, so that it survives a refresh.
        self.scenarios = include_str!("shop.test.yaml").replace("START", &inputs.now.to_string());
        Ok(Arc::new(playbook))
    }

    fn read_catalogue(
        &mut self,
        shop: &Shop<'_>,
        mappings: &mut Mappings,
        role: Role,
    ) -> Result<Catalogue, SetupError> {
        let inputs = shop.inputs;
        let conventions = conventions(&(shop.playbook)(""));
        let file = read_file(inputs, mappings, role, &conventions)?;
        let mut catalogue = Catalogue { role, defaults: first_defaults(&file, KPI), file };

        let notes = catalogue.declare_plans(inputs, mappings, &conventions)?;
        let (export, mapping) = mappings.with_export(inputs, role).expect("the file was read by it");
        let mut reported = mapping.clone();
        warn_of_missing(export, &mut reported);
        self.report(role.as_str(), export, &reported);
        self.notes.extend(notes);

        let Catalogue { file, defaults, .. } = &mut catalogue;
        let withheld_count = file.products.iter().filter(|product| !product.is_available).count();
        if withheld_count > 0 {
            self.notes.push(format!(
                "{}: {withheld_count} are not for sale, by their status or stock",
                role.as_str()
            ));
        }
        if role == Role::Plans {
            defaults["lasts"] = "forever".into();
        } else if !file.columns.iter().any(|column| column == "lasts") {
            let mut lasting = shop.history.find_lasting(file, inputs);
            for (is_lasting, product) in lasting.iter_mut().zip(&file.products) {
                *is_lasting |= plans::is_plan(inputs, role, cell(file, product, "family"));
            }
            self.notes.push(set_lasts(&lasting, file, defaults));
        }

        defaults["order"] = ORDER.into();
        defaults["channels"] = json!([&["app", "desk"], &shop.channels[..]].concat());
        if shop.channels.contains(&"sms") {
            defaults["content"]["sms"] = json!({"text": "Picked for you: {{ title }}."});
        }
        if shop.channels.contains(&"email") {
            defaults["content"]["email"] =
                json!({"subject": "Picked for you: {{ title }}", "text": EMAIL_TEXT});
        }
        Ok(catalogue)
    }

    /// The owner of an old tariff that the table lacks would be offered cheaper ones. If only plans are sold, it gets a row without a price.
    fn cover_unknown_products(&mut self, shop: &Shop<'_>, mappings: &Mappings, catalogues: &mut [Catalogue]) {
        if mappings.has_present_plans() || !shop.inputs.has_plans() {
            return;
        }

        let products = catalogues.iter().flat_map(|catalogue| &catalogue.file.products);
        let known: HashSet<&str> = products.map(|product| product.id.as_str()).collect();
        let mut unknown = Vec::from_iter(shop.history.products().filter(|(id, _)| !known.contains(id)));
        unknown.sort_by_key(|(id, count)| (Reverse(*count), *id));
        if unknown.is_empty() {
            return;
        }

        let names = list_some(unknown.iter().map(|(id, count)| format!("{id} ({count})")));
        let effect = if let [Catalogue { role: Role::Plans, file, .. }] = catalogues {
            let cells = vec![String::new(); file.columns.len()];
            let old_tariff = |(id, _): &(&str, u64)| Product {
                line: 0,
                id: (*id).to_owned(),
                cells: cells.clone(),
                is_available: false,
            };
            file.products.extend(unknown.iter().map(old_tariff));
            "They count as old plans, whose holders are offered none until you give each its price"
        } else {
            "Add those that are plans, with their prices and as not for sale, or their holders are offered cheaper ones"
        };
        self.warnings.push(format!("customers have bought products that the table lacks: {names}. {effect}"));
    }

    fn report_rows(&mut self, role: Role, refresh: &Refresh) {
        let label = role.as_str();
        self.notes.push(format!(
            "{label}: {} offers, {} rows rejected",
            refresh.added.len(),
            refresh.rejected.len()
        ));
        for reject in refresh.rejected.iter().take(REJECTED_SHOWN_MAX) {
            self.warnings.push(format!("{label}, line {} is left out: {}", reject.line, reject.detail));
        }
    }
}

impl Catalogue {
    /// Makes its plans replace each other, by their prices for a month. Returns the note that says so.
    fn declare_plans(
        &mut self,
        inputs: &Inputs,
        mappings: &mut Mappings,
        conventions: &Conventions,
    ) -> Result<Option<String>, SetupError> {
        let role = self.role;
        let is_plan = |file: &ProductFile, product: &Product| {
            plans::is_plan(inputs, role, cell(file, product, "family"))
        };
        let plans =
            self.file.products.iter().filter(|product| is_plan(&self.file, product)).map(|product| Plan {
                id: product.id.clone(),
                title: Some(cell(&self.file, product, "title"))
                    .filter(|title| !title.is_empty())
                    .unwrap_or(&product.id)
                    .to_owned(),
                price: cell(&self.file, product, "price").parse().ok(),
            });
        let plans = Vec::from_iter(plans);
        if plans.is_empty() {
            return Ok(None);
        }

        if self.defaults["value"][KPI] == "c.price" {
            self.defaults["value"][KPI] = "c.monthly_price".into();
        }
        if role == Role::Plans {
            self.defaults["family"] = plans::FAMILY.into();
            self.defaults[REPLACES] = "family".into();
        } else {
            add_column(
                &mut self.file,
                REPLACES,
                |file, product| if is_plan(file, product) { "family" } else { "" },
            );
        }

        let mut prices = "as their column of periods says".to_owned();
        if self.file.columns.iter().any(|column| column == PERIOD) {
            self.default_to_months();
        } else {
            let reading = periods::settle(inputs, mappings, role, &plans)?;
            prices = reading.describe(&plans);
            match (&reading.column, mappings.plans.as_mut().filter(|_| role == Role::Plans)) {
                // The mapping then gives next month's plan its period too.
                (Some((index, values)), Some(mapping)) => {
                    mapping.rules[*index] = json!({"field": PERIOD, "values": values});
                    self.file = read_file(inputs, mappings, role, conventions)?;
                    self.default_to_months();
                }
                (None, Some(_)) if reading.is_uniform(&plans) => {
                    self.defaults[PERIOD] = reading.period_of(&plans[0].id).into();
                }
                _ => add_column(&mut self.file, PERIOD, |file, product| {
                    if is_plan(file, product) { reading.period_of(&product.id) } else { "" }
                }),
            }
        }
        Ok(Some(format!(
            "{}: a plan is offered only as an upgrade, by its price for a month, and is worth the difference. The prices are {prices}",
            role.as_str()
        )))
    }

    /// For the empty cells of a table that has only plans.
    fn default_to_months(&mut self) {
        if self.role == Role::Plans {
            self.defaults[PERIOD] = MONTH.into();
        }
    }
}

fn read_file(
    inputs: &Inputs,
    mappings: &mut Mappings,
    role: Role,
    conventions: &Conventions,
) -> Result<ProductFile, SetupError> {
    let (export, mapping) =
        inputs.export(role).zip(mappings.of_mut(role)).expect("each export has a mapping");
    let mut file =
        ProductFile::read_new(export, mapping, conventions, inputs.now).map_err(SetupError::of(role))?;
    mapping.add_settings(std::mem::take(&mut file.settled_formats));
    Ok(file)
}

/// Empty if the file lacks the column.
fn cell<'a>(file: &ProductFile, product: &'a Product, column: &str) -> &'a str {
    file.columns.iter().position(|name| name == column).map_or("", |index| &product.cells[index])
}

/// A column of the export's own stays as it is.
fn add_column<'a>(file: &mut ProductFile, name: &str, cell: impl Fn(&ProductFile, &Product) -> &'a str) {
    if file.columns.iter().any(|column| column == name) {
        return;
    }
    let cells = Vec::from_iter(file.products.iter().map(|product| cell(file, product).to_owned()));
    file.columns.push(name.to_owned());
    file.products.iter_mut().zip(cells).for_each(|(product, cell)| product.cells.push(cell));
}

/// A purchase or an order names its product only by the id.
fn check_distinct(catalogues: &[Catalogue]) -> Result<(), SetupError> {
    let [plans, products] = catalogues else { return Ok(()) };
    let ids: HashSet<&str> = plans.file.products.iter().map(|plan| plan.id.as_str()).collect();
    let shared = products.file.products.iter().filter(|product| ids.contains(product.id.as_str()));

    let shared = list_some(shared.map(|product| product.id.clone()));
    if shared.is_empty() {
        return Ok(());
    }
    let problem = format!(
        "the plans have these ids too: {shared}. Remove the plans from the products, or give them ids of their own"
    );
    Err(SetupError::new(Role::Products, problem))
}

/// Returns the note that says what was decided.
fn set_lasts(lasting: &[bool], file: &mut ProductFile, defaults: &mut Json) -> String {
    let count = lasting.iter().filter(|is_lasting| **is_lasting).count();
    if count == 0 {
        return "every product is offered to its owners again, since the history has repeats, or is missing or short; `lasts` changes that".to_owned();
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

fn other_sections(catalogues: &[Catalogue]) -> String {
    let has_prices =
        catalogues.iter().all(|catalogue| catalogue.file.columns.iter().any(|column| column == "price"));
    let price = if has_prices { ", price: c.price" } else { "" };
    let mut text = format!(
        "\norders:\n  - {{id: {ORDER}, to: charging, done_when: taken, data: {{product: c.offer{price}}}}}\n"
    );

    let mut sizes = HashMap::new();
    for Catalogue { file, defaults, .. } in catalogues {
        for product in file.products.iter().filter(|product| product.is_available) {
            let family = Some(cell(file, product, "family")).filter(|family| !family.is_empty());
            *sizes.entry(family.or(defaults["family"].as_str()).unwrap_or(&product.id)).or_insert(0) += 1;
        }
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

fn has_offer_on_sale(playbook: &Playbook, now: Timestamp) -> bool {
    playbook.offers.iter().any(|offer| {
        offer.valid.from() <= Some(now)
            && offer.valid.to().is_none_or(|end| end > now.plus_ms(DAY_MS))
            && offer.value.as_ref().and_then(Formula::constant) > Some(0.0)
    })
}
