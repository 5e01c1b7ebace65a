//! The listing of campaign runs has no end.

use super::{DAY, with_customers};
use crate::json;
use crate::scans::wait;
use std::time::Duration;
use storage::RowStore;

#[test]
fn pages_list_every_run_once_including_those_of_an_earlier_release() {
    let tenant = with_customers(DAY, 0);
    let name = |number: usize| format!("r{number}");
    let create = |number: usize| {
        tenant.clock.advance(Duration::from_secs(1));
        tenant.begin(&name(number), &json!({"start": "2032-01-01T00:00:00Z"}));
        // The oldest stays open.
        if number > 0 {
            tenant.change(&name(number), "end");
        }
    };
    let list = |query: &str| {
        let mut pages = Vec::new();
        let mut cursor = String::new();
        for _ in 0..50 {
            let page = tenant.client().get(&format!("/v1/campaigns?{query}{cursor}")).ok();
            let runs = page["campaigns"].as_array().unwrap().iter();
            pages.push(Vec::from_iter(runs.map(|run| run["run"].as_str().unwrap().to_owned())));
            let Some(next) = page["next_cursor"].as_str() else { break };
            cursor = format!("&cursor={next}");
        }
        pages
    };
    (0..203).for_each(create);
    // Earlier releases kept no history.
    wait(tenant.nodes.site.store.delete_partition("campaigns/history", 1)).unwrap();
    assert_eq!(list("")[1], ["r3", "r2", "r1"]);

    (203..410).for_each(create);
    let expected = Vec::from_iter((211..410).rev().chain([0]).chain((1..211).rev()).map(name));
    assert_eq!(list(""), Vec::from_iter(expected.chunks(200)));
    assert_eq!(list("limit=82"), Vec::from_iter(expected.chunks(82)));
    let page = tenant.client().get("/console/campaigns").body;
    assert!(String::from_utf8_lossy(&page).contains("/console/campaigns?cursor="));
    for (query, code) in [("limit=0", "bad_limit"), ("limit=201", "bad_limit"), ("cursor=x", "bad_cursor")] {
        assert_eq!(tenant.client().get(&format!("/v1/campaigns?{query}")).json()["code"], code);
    }
    tenant.stop();
}
