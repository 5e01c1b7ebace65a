//! Lets the engine decide for a sample of the real customers under the new playbook, so that the user sees its results, and wrong ones stop
//! the setup whatever the columns are called. Everybody counts as consenting, and nothing is learned yet.

use super::history::History;
use super::plans::{self, ends, present};
use super::questions::{Choice, NO_COLUMN, Question, SetupError, Topic};
use super::rejects::Rejects;
use super::{Inputs, Mappings};
use engine::inputs::Turn;
use engine::profile::tags::TagPatch;
use engine::state::snapshot::Snapshot;
use engine::turn::entry::{EntryUpdate, StoredEntry};
use engine::turn::{Command, Reply};
use learning::active::PlaybookState;
use node_api::import::TagLine;
use node_tables::cell_values::{bare_id, clean_cell};
use node_tables::column_plan::TableSchema;
use node_tables::dates::DateStyle;
use node_tables::export::{Export, Role};
use node_tables::mapping::Mapping;
use node_tables::proposal::ProposedMapping;
use node_tables::row::{Row, validated_row};
use playbook::base::consent::{ConsentRecord, ConsentState};
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Direction};
use playbook::base::timestamp::DAY_MS;
use playbook::base::version::ClusterVersion;
use playbook::offer::Offer;
use playbook::plan_families::Period;
use playbook::{Name, Playbook, Timestamp};
use std::collections::{HashMap, HashSet};
use std::fmt;
use std::sync::Arc;

/// The sample has the first so many customers of their table, and as many of the purchases.
pub(super) const SAMPLE_HALF: usize = 50;
const EXAMPLE_COUNT: usize = 3;
const OFFERS_SHOWN_MAX: usize = 3;
/// If one in so many customers is offered their own plan, that is no stray row.
const MISOFFERED_ONE_IN: usize = 10;

/// A real customer. Each product is written with its price.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Example {
    pub customer: String,
    pub holdings: Vec<String>,
    /// The first ones.
    pub offers: Vec<String>,
}

impl fmt::Display for Example {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let list = |names: &[String]| if names.is_empty() { "nothing".to_owned() } else { names.join("; ") };
        write!(f, "{} holds {}, and is offered {}", self.customer, list(&self.holdings), list(&self.offers))
    }
}

/// The first ids of the customers' table, after that of `first`.
pub(super) fn first_customers(inputs: &Inputs, mappings: &Mappings, first: Option<&str>) -> Vec<CustomerId> {
    let rows = mappings.with_export(inputs, Role::Customers).into_iter().flat_map(|(export, mapping)| {
        export.cells().filter_map(|cells| CustomerId::new(bare_id(cells.get(mapping.id?))))
    });
    first.and_then(CustomerId::new).into_iter().chain(rows.take(SAMPLE_HALF)).collect()
}

/// Reads the whole table as its import will, and returns the tags of the sample.
pub(super) fn read_tags(
    (export, mapping): (&Export, &ProposedMapping),
    schema: &TableSchema,
    sample: &[CustomerId],
) -> (HashMap<CustomerId, TagPatch>, Rejects) {
    let stated = Mapping::parse(&mapping.to_string()).unwrap_or_default();
    // The examples are worth more than the order of day and month, which a warning asks for.
    let day_first = Mapping { dates: stated.dates.or(Some(DateStyle::default())), ..stated.clone() };
    let table = export.table(&stated, schema).or_else(|_| export.table(&day_first, schema));
    let rows: Box<dyn Iterator<Item = Row>> = match table.ok().zip(export.reader().ok()) {
        Some((table, bytes)) => Box::new(table.rows(bytes).flatten()),
        // The consents are still imported by these ids.
        None => Box::new(export.cells().zip(2..).map(|(cells, line)| {
            validated_row(line, mapping.id.map(|id| bare_id(cells.get(id))), Vec::new())
        })),
    };

    let sample: HashSet<&CustomerId> = sample.iter().collect();
    let (mut patches, mut rejects) = (HashMap::new(), Rejects::default());
    for row in rows {
        rejects.count(&row);
        if let Row::Ready(row) = row
            && sample.contains(&row.customer)
            && let Ok(TagLine { source, set, .. }) = serde_json::from_slice(&row.json)
        {
            patches.insert(
                row.customer,
                TagPatch { source, as_of: None, set: set.into_iter().collect(), unset: Vec::new() },
            );
        }
    }
    (patches, rejects)
}

/// What the engine makes of the sample.
pub(super) struct Trial {
    playbook: Arc<Playbook>,
    customers: Vec<Decided>,
}

struct Decided {
    id: CustomerId,
    holdings: Vec<Name>,
    offers: Vec<Name>,
    has_purchases: bool,
}

impl Trial {
    pub fn run(
        playbook: Arc<Playbook>,
        mut tags: HashMap<CustomerId, TagPatch>,
        history: &History,
        now: Timestamp,
    ) -> Trial {
        let active = PlaybookState::new(Arc::clone(&playbook), now);
        let request =
            DecisionRequest { skips_exploration: true, ..DecisionRequest::new("app", Direction::Inbound) };
        let decide = |id: &CustomerId| {
            let mut snapshot = Snapshot::empty();
            let mut apply = |command: Command| {
                let turn =
                    Turn { before: snapshot.bytes(), ..Turn::new(&active, now, ClusterVersion::active()) };
                let (outcome, update) = StoredEntry::open(id, &snapshot).apply(id, &command, None, turn);
                if let EntryUpdate::Save(saved) = update {
                    snapshot = saved;
                }
                outcome.reply
            };

            apply(Command::PutConsents(["marketing", "profiling"].map(|purpose| grant(purpose, now)).into()));
            tags.remove(id).map(Command::PatchTags).map(&mut apply);
            history.purchases.get(id).cloned().map(Command::ImportPurchases).map(&mut apply);
            let Reply::DryRun(logged) = apply(Command::DryRun(Box::new(request.clone()))) else {
                return None;
            };

            let StoredEntry::Customer(customer) = StoredEntry::open(id, &snapshot) else { return None };
            Some(Decided {
                id: id.clone(),
                has_purchases: history.purchases.get(id).is_some_and(|purchases| !purchases.is_empty()),
                holdings: customer.owned_product_names(&playbook, now),
                offers: logged.decision.items.iter().map(|item| Name::clone(&item.offer)).collect(),
            })
        };
        let customers = history.sample.iter().filter_map(decide).collect();
        Trial { playbook, customers }
    }

    /// The first customer, and others whose holdings differ. Those who hold something come first.
    pub fn examples(&self) -> Vec<Example> {
        let mut seen = HashSet::new();
        let mut ranked = Vec::from_iter(self.customers.iter().enumerate().map(|(position, customer)| {
            ((position > 0, !seen.insert(&customer.holdings), customer.holdings.is_empty()), customer)
        }));
        ranked.sort_by_key(|(rank, _)| *rank);

        let example = |(_, customer): &(_, &Decided)| Example {
            customer: customer.id.as_str().to_owned(),
            holdings: self.describe(&customer.holdings),
            offers: self.describe(&customer.offers),
        };
        ranked.iter().take(EXAMPLE_COUNT).map(example).collect()
    }

    /// Asks if many customers may be offered their own plan.
    pub fn check(&self, inputs: &Inputs, mappings: &Mappings) -> Result<(), SetupError> {
        self.check_own_rows(inputs, mappings)?;

        let contracts = mappings.with_export(inputs, Role::Purchases);
        let Some(contracts) = contracts.filter(|_| inputs.has_plans() && !mappings.has_present_plans())
        else {
            return Ok(());
        };
        let is_plan = |id: &Name| self.playbook.offer(id).is_some_and(Offer::replaces_family);
        let buyers = Vec::from_iter(self.customers.iter().filter(|customer| customer.has_purchases));
        let lapsed_count = buyers.iter().filter(|customer| !customer.holdings.iter().any(is_plan)).count();
        ends::check(inputs, contracts, [lapsed_count, buyers.len()])
    }

    /// Unless the user has said which columns have the present plan.
    fn check_own_rows(&self, inputs: &Inputs, mappings: &Mappings) -> Result<(), SetupError> {
        let customers = mappings.with_export(inputs, Role::Customers);
        let Some((export, mapping)) = customers.filter(|_| !inputs.answers.has(Topic::PlanColumn)) else {
            return Ok(());
        };
        let decided: HashMap<&str, &Decided> =
            self.customers.iter().map(|customer| (customer.id.as_str(), customer)).collect();

        for role in [Role::Plans, Role::Products] {
            let table = mappings.with_export(inputs, role);
            let products =
                Vec::from_iter(table.into_iter().flat_map(|(export, mapping)| plans::rows(export, mapping)));

            for column in present::naming_columns(inputs, mappings, &products) {
                let misoffered = export.cells().filter_map(|cells| {
                    let customer = decided.get(bare_id(cells.get(mapping.id?)))?;
                    let cell = clean_cell(cells.get(column.index)).to_lowercase();
                    let mut offers = customer.offers.iter().filter_map(|id| self.playbook.offer(id));
                    let offer = offers.find(|offer| {
                        [&offer.id, &offer.title].iter().any(|name| name.to_lowercase() == cell)
                    })?;
                    Some((customer.id.as_str(), &offer.title))
                });
                let misoffered = Vec::from_iter(misoffered);
                if let Some((customer, title)) = misoffered.first()
                    && misoffered.len() * MISOFFERED_ONE_IN >= decided.len()
                {
                    let text = format!(
                        "{} of {} sampled customers would be offered what their own row names in column {}, as {customer} would {title}. \
                        Is that the plan which they hold?",
                        misoffered.len(),
                        decided.len(),
                        column.name
                    );
                    return Err(SetupError::Open(own_plan_question(inputs, role, text, &column.name)));
                }
            }
        }
        Ok(())
    }

    fn describe(&self, products: &[Name]) -> Vec<String> {
        let currency = &self.playbook.tenant.currency;
        let describe = |id: &Name| {
            let Some(offer) = self.playbook.offer(id) else { return id.to_string() };
            let period =
                offer.period().map(|period| match Period::NAMES.iter().find(|(_, named)| *named == period) {
                    Some((name, _)) => format!(" per {name}"),
                    None => format!(" per {} days", period.length_ms() / DAY_MS),
                });
            match offer.price {
                Some(price) => format!("{} ({price} {currency}{})", offer.title, period.unwrap_or_default()),
                None => offer.title.to_string(),
            }
        };

        let mut names = Vec::from_iter(products.iter().take(OFFERS_SHOWN_MAX).map(describe));
        if products.len() > OFFERS_SHOWN_MAX {
            names.push(format!("{} more", products.len() - OFFERS_SHOWN_MAX));
        }
        names
    }
}

fn own_plan_question(inputs: &Inputs, role: Role, text: String, column: &str) -> Question {
    let mut choices = vec![Choice::new("no: they may get it again", Topic::PlanColumn, NO_COLUMN)];
    if role == Role::Products && inputs.plans.is_none() {
        let mut yes = Choice::new("yes: each of the products is a plan", Topic::Plans, "");
        yes.answers.push((Topic::PlanColumn, column.to_owned()));
        choices.insert(0, yes);
    } else if role == Role::Plans {
        choices.insert(0, Choice::new("yes", Topic::PlanColumn, column));
    }
    Question { role: Role::Customers, text, choices, allows_several: false }
}

fn grant(purpose: &str, at: Timestamp) -> ConsentRecord {
    ConsentRecord { state: ConsentState::Granted, ..ConsentRecord::withdrawal(purpose, "any", "setup", at) }
}
