//! Every night the CRM exports all customers again. It has no dates, and does not know of opt-outs that came by other ways.

use super::customers::path;
use super::site::{count, items};
use super::world::World;

const SOURCE: &str = "nightly-crm";
/// A first and a latest record for each choice, before and after an opt-out, of a customer and those who were merged into it.
const RECORDS_MAX: usize = 12;

pub fn export(world: &World) {
    let mut consents = "customer,purpose,channel,state,source\n".to_owned();
    let mut tags = "customer,cohort\n".to_owned();
    for number in world.books.customers(|_| true) {
        let person = &world.books.people[number];
        // One in ten is never called, which the campaigns do not notice.
        let calls = if number.is_multiple_of(10) { "withdrawn" } else { "granted" };
        consents +=
            &format!("c{number},marketing,any,granted,{SOURCE}\nc{number},telesales,any,{calls},{SOURCE}\n");
        tags += &format!("c{number},{}\n", person.cohort);
    }

    for (kind, table) in [("consents", consents), ("tags", tags)] {
        let headers = [("content-type", "text/csv")];
        let reply =
            world.site.client().send("POST", &format!("/v1/imports/{kind}"), &headers, table.as_bytes());
        let is_complete = reply.status == 200 && count(&reply.json()["rejected_count"]) == 0;
        world.discrepancies.require(is_complete, format_args!("the nightly export of {kind}: {reply}"));
    }
}

pub fn check(world: &World) {
    for number in world.books.customers(|_| true) {
        let consents = world.site.get(&path(number, "/consents"));
        let exported = items(&consents["history"]).iter().filter(|record| record["source"] == SOURCE).count();
        world.discrepancies.require(
            exported <= RECORDS_MAX,
            format_args!("the nightly exports have left records: {exported} for c{number}"),
        );
    }
}
