//! The routes of this crate, and their handlers.

mod drafts;
pub(crate) mod edits;
pub(crate) mod impact;
pub mod playbooks;
mod history;
pub(crate) mod preflights;
pub(crate) mod proposals;
mod partner_offers;
mod uses;
pub(crate) mod problem;

use node_web::limits::Limits;
use node_web::route;
use node_web::routes::{JsonObject, Route};

pub(crate) const ROUTES: &[Route] = &[
    route!(Get, "/v1/proposals", "listProposals", SeeProposals, proposals::list)
        .partial()
        .summary("List partner proposals and their status. A partner sees only its own."),
    route!(Put, "/v1/proposals/{partner}", "putProposal", Propose, proposals::put)
        .summary("Propose a partner's full set of offers, to replace its active ones.")
        .errors(&[400, 403, 404, 413, 422, 503]),
    route!(Post, "/v1/proposals/{partner}/refusal", "refuseProposal", Publish, proposals::refuse)
        .summary("Reject a partner's proposal, with a reason.")
        .errors(&[400, 403, 404, 413, 422, 503]),
    route!(Get, "/v1/proposals/{partner}/audience", "countAudience", Propose, proposals::audience)
        .summary("Estimate how many customers match a rule over the tags that the partner may read.")
        .errors(&[400, 403, 404, 422]),
    route!(Delete, "/v1/proposals/{partner}", "withdrawProposal", Propose, proposals::withdraw)
        .summary("Withdraw the files that a partner has proposed.")
        .errors(&[400, 403, 404, 503]),
    route!(Get, "/v1/proposals/{partner}/offers", "listPartnerOffers", SeeProposals, partner_offers::list)
        .partial()
        .summary("A partner's published and proposed offers.")
        .errors(&[400, 403, 404, 503]),
    route!(Put, "/v1/proposals/{partner}/offers/{offer}", "proposeOffer", Propose, partner_offers::put)
        .summary("Propose a new offer, or a change of one of the partner's offers.")
        .errors(&[400, 403, 404, 409, 413, 422, 503]),
    route!(
        Delete,
        "/v1/proposals/{partner}/offers/{offer}",
        "withdrawOffer",
        Propose,
        partner_offers::withdraw
    )
    .summary("Withdraw the proposal of an offer. A published version stays.")
    .errors(&[400, 403, 404, 503]),
    route!(
        Post,
        "/v1/proposals/{partner}/offers/{offer}/refusal",
        "refuseOffer",
        Publish,
        partner_offers::refuse
    )
    .summary("Reject a proposed offer, with a reason for the partner.")
    .errors(&[400, 403, 404, 413, 503]),
    route!(Get, "/v1/drafts", "listDrafts", SeePlaybooks, drafts::list)
        .partial()
        .summary("All drafts, with their edits and status.")
        .errors(&[503]),
    route!(Get, "/v1/drafts/{id}", "showDraft", SeePlaybooks, drafts::show)
        .summary("A draft, and its conflicts with the active playbook.")
        .errors(&[404, 503]),
    route!(Delete, "/v1/drafts/{id}", "discardDraft", Draft, drafts::discard)
        .partial()
        .summary("Discard a draft.")
        .errors(&[404, 409, 503]),
    route!(Post, "/v1/drafts/{id}/edits", "editDraft", Draft, drafts::edit)
        .partial()
        .summary("Add edits to a draft, or create it with them.")
        .errors(&[400, 404, 409, 413, 422, 503]),
    route!(Delete, "/v1/drafts/{id}/items/{section}/{item}", "removeDraftItem", Draft, drafts::remove_item)
        .partial()
        .summary("Take the edit of one item out of a draft.")
        .errors(&[400, 404, 409, 422, 503]),
    route!(Post, "/v1/drafts/{id}/resolve", "resolveDraft", Draft, drafts::resolve)
        .partial()
        .summary("Resolve a draft's conflicts with the active playbook. It then needs new approvals.")
        .errors(&[400, 404, 409, 413, 422, 503]),
    route!(Post, "/v1/drafts/{id}/submit", "submitDraft", Draft, drafts::submit)
        .summary("Submit a draft for review.")
        .errors(&[404, 409, 503]),
    route!(Post, "/v1/drafts/{id}/publish", "publishDraft", Publish, drafts::publish)
        .summary("Apply a draft's edits to the active playbook, now or at a set time.")
        .errors(&[400, 404, 409, 422, 503]),
    route!(Get, "/v1/playbooks", "listPlaybooks", SeePlaybooks, history::list)
        .partial()
        .summary("List all stored playbooks and the history of publications.")
        .errors(&[503]),
    route!(Post, "/v1/playbooks", "postPlaybook", Draft, playbooks::post)
        .limits(Limits::PLAYBOOK)
        .summary("Store a valid playbook, and optionally activate it.")
        .errors(&[400, 409, 413, 422, 503]),
    route!(Post, "/v1/playbooks/edits", "editPlaybook", Draft, edits::post)
        .summary("Add, replace or remove items of the active playbook, keeping its files' comments.")
        .errors(&[400, 404, 409, 413, 422, 503]),
    route!(Post, "/v1/playbooks/edits/check", "checkPlaybookEdit", Draft, edits::check)
        .summary("Validate the same edits and describe what they would change; stores nothing.")
        .errors(&[400, 404, 409, 413, 422, 503]),
    route!(Get, "/v1/playbooks/active", "showActivePlaybook", SeePlaybooks, playbooks::active)
        .summary("Get a summary of the active playbook.")
        .errors(&[404, 503]),
    route!(Get, "/v1/playbooks/active/uses", "listPlaybookUses", SeePlaybooks, uses::list)
        .partial()
        .summary("List what uses each item of a section. Campaigns need the right `report`.")
        .errors(&[400, 503]),
    route!(Get, "/v1/playbooks/scheduled", "listScheduledPlaybooks", SeePlaybooks, playbooks::scheduled)
        .summary("List scheduled activations.")
        .errors(&[503]),
    route!(Delete, "/v1/playbooks/scheduled/{id}", "unschedulePlaybook", Publish, playbooks::unschedule)
        .summary("Cancel a scheduled activation.")
        .errors(&[404, 503]),
    route!(Post, "/v1/playbooks/preflight", "beginPreflight", Draft, preflights::start)
        .limits(Limits::PLAYBOOK_FILES)
        .summary(
            "Start a preflight, which tests a playbook against the stored customers before activation. \
            Returns immediately.",
        )
        .errors(&[400, 409, 413, 422, 503]),
    route!(Get, "/v1/playbooks/preflight", "showPreflight", SeePlaybooks, preflights::show)
        .summary("Get the progress or findings of the latest preflight. Every activation starts one.")
        .errors(&[404, 503]),
    route!(Delete, "/v1/playbooks/preflight", "stopPreflight", Draft, preflights::stop)
        .summary("Stop the running preflight.")
        .errors(&[404]),
    route!(Post, "/v1/playbooks/impact", "showPlaybookImpact", Draft, impact::show)
        .limits(Limits::PLAYBOOK_FILES)
        .summary(
            "Estimate the impact of a changed playbook: who gains or loses an offer, and who is at a \
             changed step. Samples for one second.",
        )
        .errors(&[400, 413, 422, 503]),
    route!(Get, "/v1/playbooks/schema", "showPlaybookSchema", Describe, playbooks::schema)
        .summary("JSON Schema of a playbook's files.")
        .responds_with::<JsonObject>("application/schema+json"),
    route!(Get, "/v1/playbooks/{id}", "showPlaybook", SeePlaybooks, playbooks::show)
        .summary("Get a summary of a playbook.")
        .errors(&[404, 503]),
    route!(Get, "/v1/playbooks/{id}/changes", "showPlaybookChanges", SeePlaybooks, playbooks::changes)
        .summary("Compare two playbooks, also as a patch of their files.")
        .errors(&[404, 503]),
    route!(Get, "/v1/playbooks/{id}/breaks", "listPlaybookBreaks", Report, uses::breaks)
        .summary("List what activating a stored playbook would break.")
        .errors(&[404, 503]),
    route!(Get, "/v1/playbooks/{id}/files", "getPlaybookFiles", SeePlaybooks, playbooks::files)
        .summary(
            "Get a playbook's files as they were uploaded, comments included. Uploading them again gives \
             the same playbook.",
        )
        .errors(&[404, 503]),
    route!(Get, "/v1/playbooks/{id}/items/{section}/{item}", "getPlaybookItem", SeePlaybooks, edits::show)
        .summary("Get one item, such as an offer, as written in its file. The playbook's id may be `active`.")
        .errors(&[404, 503]),
    route!(Post, "/v1/playbooks/{id}/reject", "rejectPlaybook", Publish, history::reject)
        .summary(
            "Reject a submitted playbook: this clears its approvals and cancels any scheduled activation.",
        )
        .errors(&[400, 404, 409, 413, 503]),
    route!(Post, "/v1/playbooks/{id}/activate", "activatePlaybook", Publish, playbooks::activate)
        .summary("Activate a stored playbook, immediately or at a set time. For one that is or was active, this is a rollback.")
        .errors(&[404, 409, 422, 503]),
    route!(Post, "/v1/playbooks/{id}/approve", "approvePlaybook", Publish, history::approve)
        .summary("Approve a playbook that somebody else submitted.")
        .errors(&[404, 409, 503]),
];
