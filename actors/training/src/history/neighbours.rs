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
) -> Vec<Vec<(u32, f32)>> {
    let mut rows = vec![Row { residual: 0.0, until: 0 }; baskets.len()];
    let mut shared = vec![[0; 2]; buyers.len()];
    let weights = |offer: usize| {
        let neighbours = find_neighbours(offer, baskets, buyers, &mut shared);
        if neighbours.is_empty() {
            return Vec::new();
        }

        rows.fill(Row { residual: 0.0, until: i32::MAX });
        for (customer, bought) in &buyers[offer] {
            rows[*customer as usize] = Row { residual: 1.0, until: bought.last_day };
        }
        regress(&neighbours, buyers, &mut rows)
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
