//! Paginated responses.

use crate::{audit, campaign, customer_export, delivery, journey, plan, scan, tag_quality, waiting};

/// One page of a paginated response.
pub trait Page {
    /// The `cursor` of the next request; `None` on the last page.
    fn next_cursor(&self) -> Option<String>;
}

macro_rules! pages {
    ($($page:ty),+ $(,)?) => {$(
        impl Page for $page {
            fn next_cursor(&self) -> Option<String> {
                self.next_cursor.clone()
            }
        }
    )+};
}

pages![
    audit::AuditPage,
    campaign::ReachPage,
    customer_export::CustomerExportPage,
    delivery::DeliveriesPage,
    journey::JourneyPositionsPage,
    plan::LedgerPage,
    scan::EngagedPage,
    scan::SegmentPage,
    scan::SpellingsPage,
    scan::UnsentPage,
    tag_quality::TagQualityPage,
    waiting::WaitingPage,
];
