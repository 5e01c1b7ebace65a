//! Finds the sheet of a workbook that holds the customers, the plans, the products or the purchases.
//!
//! Orders refer to other sheets and none refers to them, which holds in any language. Names only tell the others apart.

use super::{Export, Role};
use crate::column_names::{PLAN_STEMS, has_stem, letters, usual_attribute};
use crate::id_column::ID_NAMES;
use crate::mapping::Mapping;
use crate::products::new_mapping::new_mapping;
use crate::proposal::holds_times;
use crate::proposal::links::{LinkHints, find_link, first_key};
use std::cmp::Reverse;

/// Each pair is compared, so further sheets are read only if they are named.
pub(super) const SHEETS_COMPARED_MAX: usize = 12;

const SHEET_STEMS: [(Role, &str); 4] = [
    (Role::Customers, "customer client kunde subscriber member user"),
    (Role::Plans, PLAN_STEMS),
    (Role::Products, "product produ article artikel goods catalog"),
    (Role::Purchases, "order sale purchase transaction invoice bestell command pedido vent"),
];

/// What a sheet's own cells show.
struct Sheet {
    /// The one role that its name suggests.
    named_role: Option<Role>,
    key: Option<usize>,
    has_people: bool,
    has_plans: bool,
    has_prices: bool,
    has_times: bool,
}

impl Sheet {
    fn new(export: &Export) -> Sheet {
        let title = export.text.sheet.as_deref().unwrap_or_default();
        let roles = Vec::from_iter(SHEET_STEMS.iter().filter(|(_, stems)| has_stem(title, stems)));
        let names = export.columns();
        let is_personal = |name: &String| {
            ID_NAMES.contains(&letters(name).as_str())
                || usual_attribute(name).is_some_and(|attribute| attribute != "language")
        };

        // Only an ambiguous price fails.
        let as_products = new_mapping(export, &Mapping::default(), "clv");
        Sheet {
            named_role: if let [(role, _)] = roles[..] { Some(*role) } else { None },
            key: first_key(export),
            has_people: names.iter().any(is_personal),
            has_plans: names.iter().any(|name| has_stem(name, PLAN_STEMS)),
            has_prices: as_products.ok().is_none_or(|mapping| mapping.column_of("price").is_some()),
            has_times: (0..names.len()).any(|index| holds_times(export, index)),
        }
    }
}

/// The index of the likeliest sheet. Of equal ones, it is the largest for products and else the first.
pub(super) fn choose(exports: &[Export], role: Role) -> usize {
    let sheets = Vec::from_iter(exports.iter().map(Sheet::new));
    let all = || 0..sheets.len();
    let refers = |from: usize, to: usize| {
        let preferred = Vec::from_iter(sheets[to].key);
        let hints = LinkHints { preferred, allows_other_keys: false, expected: None, taken: Vec::new() };
        from != to && find_link(&exports[to], &exports[from], &hints).is_some_and(|link| !link.is_doubtful)
    };
    let targets = Vec::from_iter(all().map(|from| Vec::from_iter(all().filter(|to| refers(from, *to)))));

    let rank = |index: &usize| {
        let sheet = &sheets[*index];
        let link_count = targets[*index].len();
        let is_target = targets.iter().flatten().any(|target| target == index);
        let has_orders = !is_target && targets[*index].iter().any(|target| !sheets[*target].has_prices);

        let signs = match role {
            Role::Customers => [!has_orders, sheet.has_people, !sheet.has_prices, is_target, link_count == 0],
            Role::Plans => [!has_orders, !sheet.has_people, sheet.has_prices, sheet.has_plans, is_target],
            Role::Products => [!has_orders, !sheet.has_people, sheet.has_prices, !sheet.has_plans, is_target],
            Role::Purchases => {
                [link_count > 1, has_orders, link_count > 0, sheet.has_people, sheet.has_times]
            }
        };
        let size_bytes = exports[*index].text.size_bytes.filter(|_| role == Role::Products);
        (sheet.named_role == Some(role), signs, size_bytes, Reverse(*index))
    };
    all().max_by_key(rank).unwrap_or(0)
}
