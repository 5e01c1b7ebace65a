//! A sparse linear regression of each offer on the products that its buyers had by then (SLIM, Ning and Karypis 2011).
//!
//! Purchases are dated by day, so those of the same day count as earlier. Later ones never do.

use super::components::Bought;
use learning::binary_features::CUSTOMERS_MIN;
use learning::history::WEIGHTS_MAX;
use playbook::base::sort::SharedSort;

/// The products that an offer is regressed on.
const NEIGHBOURS_MAX: usize = 64;
/// The ridge penalty, in customers.
const PENALTY: f32 = 300.0;
/// Passes of coordinate descent.
const SWEEPS: usize = 4;
/// How many standard errors more buyers a neighbour shares with the offer than chance would give it.
const Z_SCORE_MIN: f32 = 2.0;

/// A product that precedes an offer.
#[derive(Clone, Copy)]
pub(super) struct Neighbour {
    pub product: u32,
    pub weight: f32,
    /// Whether neither chance among all pairs of products explains the link, nor that some customers buy more of everything.
    pub is_cause: bool,
}

/// A customer in the regression of one offer.
#[derive(Clone, Copy)]
struct Row {
    residual: f32,
    /// The last day whose purchases may predict.
    until: i32,
}

/// For each offer, its positive weights by product, the largest first. `buyers` has each product's customers, by their index in `baskets`.
pub(super) fn fit(
    baskets: &[Vec<Bought>],
    buyers: &[Vec<(u32, Bought)>],
    offer_count: usize,
) -> Vec<Vec<Neighbour>> {
    let mut rows = vec![Row { residual: 0.0, until: 0 }; baskets.len()];
    let mut shared = vec![[0; 2]; buyers.len()];
    let common_products = buyers.iter().filter(|buyers| buyers.len() >= CUSTOMERS_MIN).count();
    let evidence_min = 2.0 * (common_products as f32).ln() + 2.0;
    let purchase_count = baskets.iter().map(Vec::len).sum();

    let weights = |offer: usize| {
        let neighbours = find_neighbours(offer, baskets, buyers, &mut shared);
        if neighbours.is_empty() {
            return Vec::new();
        }

        rows.fill(Row { residual: 0.0, until: i32::MAX });
        for (customer, bought) in &buyers[offer] {
            rows[*customer as usize] = Row { residual: 1.0, until: bought.last_day };
        }
        let weights = regress(&neighbours, buyers, &mut rows);

        let own = &buyers[offer];
        let own_purchases = own.iter().map(|(customer, _)| baskets[*customer as usize].len()).sum();
        let neighbour = |(product, weight): (u32, f32)| {
            let holders = &buyers[product as usize];
            let both =
                holders.iter().filter(|(customer, _)| rows[*customer as usize].until < i32::MAX).count();
            let group = |size: usize, holders: usize, purchases: usize| Group {
                size: size as f32,
                holders: holders as f32,
                other_purchases: (purchases - own.len() - holders) as f32,
            };
            let evidence = group(own.len(), both, own_purchases).evidence_against(&group(
                baskets.len(),
                holders.len(),
                purchase_count,
            ));
            Neighbour { product, weight, is_cause: evidence >= evidence_min }
        };
        weights.into_iter().map(neighbour).collect()
    };
    (0..offer_count).map(weights).collect()
}

/// The products that most often precede the offer, by cosine similarity. `shared` is a buffer of zeros.
fn find_neighbours(
    offer: usize,
    baskets: &[Vec<Bought>],
    buyers: &[Vec<(u32, Bought)>],
    shared: &mut [[u32; 2]],
) -> Vec<u32> {
    let mut products = Vec::new();
    for (customer, target) in &buyers[offer] {
        for bought in &baskets[*customer as usize] {
            let [ever, earlier] = &mut shared[bought.product as usize];
            if *ever == 0 {
                products.push(bought.product);
            }
            *ever += 1;
            *earlier += u32::from(bought.first_day <= target.last_day);
        }
    }

    let share = buyers[offer].len() as f32 / baskets.len() as f32;
    let mut similarities = Vec::new();
    for product in products {
        let [ever, earlier] = std::mem::take(&mut shared[product as usize]);
        let count = buyers[product as usize].len();
        let expected = share * count as f32;
        let error = (expected * (1.0 - share) * (1.0 - count as f32 / baskets.len() as f32)).sqrt();
        let is_related = earlier > 1 && ever as f32 > expected + Z_SCORE_MIN * error;
        if is_related && count >= CUSTOMERS_MIN && product as usize != offer {
            similarities.push((product, earlier as f32 / (count as f32 + PENALTY / 4.0).sqrt()));
        }
    }
    similarities.shared_sort_by(|a, b| b.1.total_cmp(&a.1));
    similarities.into_iter().take(NEIGHBOURS_MAX).map(|(product, _)| product).collect()
}

fn regress(neighbours: &[u32], buyers: &[Vec<(u32, Bought)>], rows: &mut [Row]) -> Vec<(u32, f32)> {
    let column = |product: &u32| {
        let earlier = buyers[*product as usize]
            .iter()
            .filter(|(customer, bought)| bought.first_day <= rows[*customer as usize].until);
        earlier.map(|(customer, _)| *customer as usize).collect()
    };
    let columns: Vec<Vec<usize>> = neighbours.iter().map(column).collect();

    let mut weights: Vec<(u32, f32)> = neighbours.iter().map(|product| (*product, 0.0)).collect();
    for _ in 0..SWEEPS {
        for ((_, weight), column) in weights.iter_mut().zip(&columns) {
            let gradient: f32 = column.iter().map(|row| rows[*row].residual).sum();
            let step = (gradient - PENALTY * *weight) / (column.len() as f32 + PENALTY);
            column.iter().for_each(|row| rows[*row].residual -= step);
            *weight += step;
        }
    }

    weights.retain(|(_, weight)| *weight > 0.0);
    weights.shared_sort_by(|a, b| b.1.total_cmp(&a.1));
    weights.truncate(WEIGHTS_MAX);
    weights
}

/// An offer's buyers, or all customers.
struct Group {
    size: f32,
    /// Those who have the neighbour.
    holders: f32,
    /// Of products other than the offer and the neighbour.
    other_purchases: f32,
}

impl Group {
    /// The log-likelihood ratio of having more holders than all customers would, if they bought as much as this group.
    fn evidence_against(&self, all: &Group) -> f32 {
        let activity = (self.other_purchases / self.size) / (all.other_purchases.max(1.0) / all.size);
        let expected = 1.0 - (1.0 - all.holders / all.size).powf(activity.max(1.0));
        let observed = self.holders / (self.size + 0.5);
        if observed <= expected {
            return 0.0;
        }
        self.size
            * (observed * (observed / expected).ln()
                + (1.0 - observed) * ((1.0 - observed) / (1.0 - expected)).ln())
    }
}
