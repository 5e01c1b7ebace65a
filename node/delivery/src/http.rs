//! The routes of this crate, and their handlers.

pub mod blocklists;
pub mod channel_tests;
pub mod holds;
pub mod links;
pub mod message_tests;
pub mod test_recipients;
pub mod vouchers;

use node_web::route;
use node_web::routes::Route;

pub(crate) const ROUTES: &[Route] = &[
    route!(Post, "/v1/customers/{id}/test-messages", "sendTestMessage", Draft, message_tests::send)
        .summary(
            "Send a test of an offer's message, personalised for a customer, to another address. It is \
             marked as a test and not counted.",
        )
        .errors(&[400, 404, 409, 413, 422, 429, 503]),
    route!(Get, "/v1/test-recipients", "listTestRecipients", Draft, test_recipients::list)
        .partial()
        .summary("List the recipients to whom marketers may send test messages.")
        .errors(&[503]),
    route!(Post, "/v1/test-recipients", "addTestRecipient", Access, test_recipients::add)
        .partial()
        .summary("Add a test recipient, or rename the one with the same address and customer.")
        .errors(&[400, 413, 429, 503]),
    route!(Delete, "/v1/test-recipients/{id}", "removeTestRecipient", Access, test_recipients::remove)
        .partial()
        .summary("Remove a test recipient.")
        .errors(&[400, 503]),
    route!(Post, "/v1/message-previews", "previewMessages", SeePlaybooks, message_tests::preview)
        .summary("Preview an offer's rendered messages, with their parts and cost. Sends nothing.")
        .errors(&[400, 404, 409, 413, 422, 503]),
    route!(Post, "/v1/channel-tests", "testChannel", Publish, channel_tests::test)
        .summary("Test a channel's connection, also with unpublished edits. Sends no message.")
        .errors(&[400, 403, 404, 409, 413, 422, 503]),
    route!(Get, "/v1/holds", "listHolds", Hold, holds::list)
        .summary("List holds (sending pauses), with start, author and reason.")
        .errors(&[503]),
    route!(Post, "/v1/holds", "holdSending", Hold, holds::hold)
        .summary(
            "Pause sending immediately on every node: everything, or a channel, campaign, offer or journey. \
             Messages are queued.",
        )
        .errors(&[400, 409, 413, 422, 503]),
    route!(Post, "/v1/holds/{hold}/customers", "nameHeldCustomers", Release, holds::add_customers)
        .summary(
            "Limit the hold of a consent import to the listed customers. A standalone node then resumes \
             sending to all others.",
        )
        .errors(&[400, 404, 409, 413, 503]),
    route!(Delete, "/v1/holds/{hold}", "releaseSending", Release, holds::release)
        .summary("Release a hold. Queued messages are checked again before they are sent.")
        .errors(&[400, 404, 409, 503]),
    route!(Get, "/v1/blocklists", "listBlocklists", Report, blocklists::list)
        .summary("List blocklists and whether each is up to date.")
        .errors(&[429, 503]),
    route!(Get, "/v1/blocklists/{id}", "getBlocklist", Report, blocklists::show)
        .summary("Get one blocklist and whether it is up to date.")
        .errors(&[400, 404, 429, 503]),
    route!(Post, "/v1/blocklists/{id}", "changeBlocklist", LoadConsents, blocklists::change)
        .summary("Add addresses to a blocklist or to a load of it, or remove some.")
        .errors(&[400, 404, 409, 413, 429, 503]),
    route!(Post, "/v1/blocklists/{id}/loads", "beginBlocklistLoad", LoadConsents, blocklists::begin_load)
        .summary("Start replacing a whole blocklist. Any uncommitted load is abandoned.")
        .errors(&[400, 404, 429, 503]),
    route!(
        Post,
        "/v1/blocklists/{id}/loads/{load}/commit",
        "commitBlocklistLoad",
        LoadConsents,
        blocklists::commit_load
    )
    .summary("Switch a blocklist to the addresses of a load, atomically.")
    .errors(&[400, 404, 409, 429, 503]),
    route!(Post, "/v1/blocklists/{id}/lookup", "lookUpAddress", SeeMessages, blocklists::look_up)
        .summary("Check whether an address is on a blocklist.")
        .errors(&[400, 404, 413, 429, 503]),
    route!(Post, "/v1/blocklists/suppression/lifts", "liftSuppressions", LoadConsents, blocklists::lift)
        .summary("Lift the hard bounces or the complaints of a period. An address with another cause stays listed.")
        .errors(&[400, 409, 413, 429, 503]),
    route!(Get, "/v1/vouchers", "listVouchers", Report, vouchers::list)
        .partial()
        .summary("List voucher pools and their remaining codes.")
        .errors(&[429, 503]),
    route!(Post, "/v1/vouchers/{id}/codes", "addVoucherCodes", Publish, vouchers::add)
        .summary("Add codes to a pool. Duplicates are skipped.")
        .errors(&[400, 404, 413, 422, 429, 503]),
];
