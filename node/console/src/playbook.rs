//! The pages that show and change the playbook: offers, journeys, the contact policy, versions and approvals.
//!
//! Every change goes through [`change`], which reviews and publishes it.

pub(crate) mod change;
pub(crate) mod message;
pub(crate) mod composer;
mod control_group;
pub(crate) mod device;
pub(crate) mod edit;
pub(crate) mod inputs;
mod review;
mod advice;
mod impact;
pub(crate) mod launch_check;
mod offers;
mod offer_selection;
mod catalogues;
mod offer_editor;
mod offer_settings;
mod journeys;
mod flow;
mod limits;
mod setting;
mod versions;
pub(crate) mod publications;
mod comparison;
mod undo;
mod approvals;
mod drafts;
mod conflicts;
pub(crate) mod working_draft;
pub(crate) mod partner;
mod proposal;
mod findings;

pub(crate) use setting::{covariate_options, general};

use crate::api_client::ApiError;
use crate::page_context::PageContext;
use actix_web::web;
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::error::Problem;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Playbook;

pub fn configure(pages: &mut web::ServiceConfig) {
    pages
        .route("/offers", web::get().to(offers::list))
        .route("/offers/pause", web::post().to(offer_selection::pause))
        .route("/offers/end", web::post().to(offer_selection::end))
        .route("/offers/catalogues", web::get().to(catalogues::show))
        .route("/offers/catalogues", web::post().to(catalogues::upload))
        .route("/offers/new", web::get().to(offer_editor::show))
        .route("/offers/new", web::post().to(offer_editor::save))
        .route("/offers/id/{id}", web::get().to(offers::show))
        .route("/offers/id/{id}", web::post().to(offers::preview))
        .route("/offers/id/{id}/edit", web::get().to(offer_editor::show))
        .route("/offers/id/{id}/edit", web::post().to(offer_editor::save))
        .route("/{section:offers|journeys}/id/{id}/{action:archive|restore}", web::post().to(edit::archive))
        .route("/preview-frame/{images}", web::get().to(device::empty_frame))
        .configure(journeys::configure)
        .route("/drafts", web::get().to(approvals::list))
        .route("/drafts/id/{id}", web::get().to(drafts::show))
        .route("/drafts/id/{id}", web::post().to(drafts::handle_action))
        .route("/offers/withdraw", web::post().to(partner::withdraw))
        .route("/offers/id/{id}/withdraw", web::post().to(partner::withdraw))
        .route("/settings/versions", web::get().to(publications::list))
        .route("/settings/versions/{number}", web::get().to(publications::show))
        .route("/settings/versions/{number}", web::post().to(publications::act))
        .route("/settings/versions/id/{id}/impact", web::get().to(impact::fragment))
        .route(
            "/settings/{list:attributes|events|outcomes|orders|partners|layouts|channels|pauses|call-reasons|replies|lifecycle}",
            web::get().to(setting::lists::show),
        )
        .route("/settings/general", web::get().to(general::show))
        .route("/settings/general", web::post().to(general::save))
        .route("/settings/contact-policy", web::get().to(limits::show));
    for path in ["/settings/new/{section}", "/settings/edit/{section}/{id}"] {
        pages
            .route(path, web::get().to(setting::editor::show))
            .route(path, web::post().to(setting::editor::save));
    }
    for path in ["/approvals/proposals/{partner}", "/approvals/proposals/{partner}/offers/{offer}"] {
        pages.route(path, web::get().to(proposal::show)).route(path, web::post().to(proposal::decide));
    }
    for path in ["/approvals/id/{id}", "/settings/versions/id/{id}"] {
        pages
            .route(path, web::get().to(approvals::show))
            .route(path, web::post().to(approvals::decide))
            .route(&format!("{path}/update"), web::post().to(approvals::update))
            .route(&format!("{path}/patch"), web::get().to(comparison::download));
    }
}

pub(crate) fn offer_path(id: &str) -> String {
    format!("{CONSOLE_PREFIX}/offers/id/{}", encode(id))
}

pub(crate) fn journey_path(id: &str) -> String {
    format!("{CONSOLE_PREFIX}/journeys/id/{}", encode(id))
}

/// The active playbook, if the user may see it.
pub(crate) fn active_playbook(context: &PageContext) -> Result<&Playbook, ApiError> {
    context.require(Right::SeePlaybooks)?;
    let detail = "no playbook is active yet; publish one with `rapport playbook apply DIR`";
    context.formatter.playbook().ok_or_else(|| Problem::not_found("no_playbook", detail).into())
}
