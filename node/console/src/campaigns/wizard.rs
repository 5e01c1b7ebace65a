//! The campaign wizard. Each step saves its fields into the draft whose id is in the URL.

use super::plan::{self, Plan};
use super::{LIST, NEW, all_runs, composer, drafts, launch, load, review, steps, title};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::layout::{MenuItem, redirect_to};
use crate::page_context::PageContext;
use crate::rules::RuleField;
use crate::ui::{self, Header, Tone};
use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::campaign::{CampaignAnswer, CampaignBody};
use node_api::campaign_draft::CampaignDraft;
use node_api::draft::DraftAnswer;
use node_api::url::encode;
use node_web::access::rights::Right;
use node_web::access::token::new_secret;
use node_web::error::Problem;
use node_web::personal_rows::digest;
use playbook::channels::PREFERRED;
use playbook::{Name, Playbook};

pub(super) const CONTENT: usize = 1;
pub(super) const SCHEDULE: usize = 2;
pub(super) const REVIEW: usize = 4;
/// The page for writing a message, which is an optional part of the step [`CONTENT`].
pub(super) const MESSAGE: usize = 5;
const STEPS: [&str; REVIEW + 1] =
    ["Audience", "Offer and channel", "Schedule and budget", "Goal and control group", "Review"];
/// The default size of a campaign's own control group.
const CONTROL_SHARE: f64 = 0.1;

/// A campaign that is being edited.
pub(super) struct Wizard<'a> {
    pub context: &'a PageContext,
    pub playbook: &'a Playbook,
    pub id: String,
    /// `None` until a step is saved.
    pub draft: Option<CampaignDraft>,
    /// The playbook draft with the message that was written for it.
    pub message: Option<DraftAnswer>,
    pub plan: Plan,
    pub runs: Vec<CampaignAnswer>,
    step: usize,
}

/// `GET /console/campaigns/new?draft=ID&step=N`. A draft starts as the run `ID`, as a duplicate of the run `from`, or with only an `audience`.
pub(super) async fn open(mut context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Draft)?;
    if !context.query().has("draft") {
        // With the id in the address, the browser's Back button returns to this draft instead of starting another.
        let id = digest(&new_secret().map_err(|error| ApiError::internal(&error))?);
        return Ok(redirect_to(
            format!("{NEW}?draft={id}&{}", context.request.query_string()).trim_end_matches('&'),
        ));
    }
    let message = composer::load(&mut context).await?;
    let mut wizard = Box::pin(Wizard::load(&context, message)).await?;
    Box::pin(wizard.show(Form::default())).await
}

/// `POST /console/campaigns/new`
pub(super) async fn submit(
    mut context: PageContext,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    context.require(Right::Draft)?;
    let form = context.read_form(payload).await?;
    let message = composer::load(&mut context).await?;
    let mut wizard = Box::pin(Wizard::load(&context, message)).await?;
    if wizard.step >= REVIEW || wizard.is_draft_closed() {
        Box::pin(wizard.show(form)).await
    } else {
        Ok(Box::pin(wizard.save_step(form)).await)
    }
}

impl<'a> Wizard<'a> {
    pub fn page(&self, form: &Form, body: &Html) -> HttpResponse {
        let title = if self.plan.is_change { "Edit campaign" } else { "New campaign" };
        let mut header = Header::new(title).back("Campaigns", LIST);
        if let Some(name) = &self.plan.body.title {
            header = header.description(html! { bdi { (name) } });
        }
        if let Some((status, tone)) = self.draft.as_ref().map(drafts::status) {
            header = header.badge(ui::badge(status, tone));
        }
        let body = html! {
            (header)
            @if let Some(rejection) = self.draft.as_ref().and_then(|draft| draft.rejection.as_ref()) {
                (ui::notice(Tone::Warn, html! { "Rejected by " bdi { (rejection.who) } ": " bdi { (rejection.reason) } }))
            }
            (ui::stepper(&STEPS, if self.step == MESSAGE { CONTENT } else { self.step }))
            (form.errors())
            (body)
        };
        self.context.form_page(title, MenuItem::Campaigns, &body, form)
    }

    pub async fn save(&self) -> Result<(), ApiError> {
        self.context.api.send(Method::PUT, &drafts::api_path(&self.id), &self.plan.body).await
    }

    /// The run that the draft changes.
    pub fn current_run(&self) -> Option<&CampaignAnswer> {
        self.runs.iter().find(|run| self.plan.is_change && run.run == self.plan.body.run)
    }

    /// Whether the draft changes a run that has started. Such a change has only a review.
    pub fn has_started(&self) -> bool {
        self.current_run().is_some_and(plan::has_started)
    }

    /// The draft of the message, unless the campaign has been given other offers since.
    pub fn unpublished_message(&self) -> Option<&DraftAnswer> {
        let is_sent = |id: &str| self.plan.body.offers.iter().flatten().any(|offer| **offer == *id);
        self.message.as_ref().filter(|draft| draft.edits.iter().any(|edit| is_sent(&edit.id)))
    }

    pub fn is_sent_by_another_run(&self, offer: &Name) -> bool {
        let mut others = self.runs.iter().filter(|run| !self.plan.is_change || run.run != self.plan.body.run);
        others.any(|run| run.offers.iter().flatten().any(|id| id == offer))
    }

    /// Goes to step `next` after a save, unless "Save and close" was pressed. That applies a new schedule of an existing run if the user may
    /// do so alone, and takes its other changes to the review, so that none is mistaken as being in effect.
    pub async fn leave(&self, form: &Form, next: usize) -> Result<HttpResponse, ApiError> {
        let may_apply = self.context.may(Right::Publish) && !self.needs_approval() && self.step == SCHEDULE;
        Ok(match self.current_run() {
            _ if form.text("go") != "close" => redirect_to(&drafts::step_path(&self.id, next)),
            None => self.context.redirect_with_notice(LIST, "The draft is saved."),
            Some(run)
                if may_apply
                    && self.message.is_none()
                    && plan::differs_only_in_schedule(plan::to_body(run), &self.plan.body) =>
            {
                Box::pin(launch::launch(self)).await?
            }
            Some(_) => redirect_to(&drafts::step_path(&self.id, REVIEW)),
        })
    }

    /// The hidden fields of a step's form, and the button that Enter presses.
    pub fn form_start(&self) -> Html {
        html! { button hidden name="go" value="next" {} (self.context.form_fields()) }
    }

    pub fn step_buttons(&self) -> Html {
        html! {
            div.actions {
                @if self.step > 0 { button name="go" value="back" { "Back" } }
                button.primary name="go" value="next" { "Next" }
                button name="go" value="close" { "Save and close" }
            }
        }
    }

    async fn load(context: &'a PageContext, message: Option<DraftAnswer>) -> Result<Self, ApiError> {
        let missing = || Problem::conflict("no_playbook", "publish a playbook with an offer first");
        let playbook = context.formatter.playbook().ok_or_else(missing)?;
        let query = context.query();
        let id = query.text("draft").to_owned();
        let runs = all_runs(context).await?;
        let draft = drafts::load(context).await?.into_iter().find(|draft| draft.id == id);
        let run = runs.iter().find(|run| run.run == id);
        let body = match (&draft, run) {
            (Some(draft), _) => draft.campaign.clone(),
            (_, Some(run)) => plan::to_change(run),
            _ if query.has("from") => {
                let original = load(context, query.text("from")).await?;
                let title = Some(format!("{} (copy)", title(&original)));
                CampaignBody { title, start: None, end: None, ..plan::to_body(&original) }
            }
            _ => {
                let channels = plan::channels(playbook);
                let default_channel = [PREFERRED, "sms"].into_iter().find(|id| channels.contains(id));
                let channel = Some(default_channel.or(channels.first().copied()).unwrap_or(PREFERRED).into());
                let audience = query.optional("audience");
                CampaignBody {
                    audience,
                    channel,
                    control_share: Some(CONTROL_SHARE),
                    ..CampaignBody::default()
                }
            }
        };
        let plan = Plan { is_change: run.is_some_and(|run| run.run == body.run), body };
        let has_started = plan.is_change && run.is_some_and(plan::has_started);
        let step = if has_started { REVIEW } else { query.text("step").parse().unwrap_or(0).min(MESSAGE) };
        Ok(Wizard { context, playbook, id, draft, message, plan, runs, step })
    }

    fn needs_approval(&self) -> bool {
        let has_approvals = |draft: &CampaignDraft| draft.approvals_missing + draft.approved_by.len() > 0;
        self.playbook.campaign_approvals > 0 || self.draft.as_ref().is_some_and(has_approvals)
    }

    fn is_draft_closed(&self) -> bool {
        self.step > 0 && self.draft.is_none() && !self.plan.is_change
    }

    /// Shows the requested step, or an earlier one that has become invalid because time has passed or the playbook has changed.
    async fn show(&mut self, submitted: Form) -> Result<HttpResponse, ApiError> {
        if self.is_draft_closed() {
            let list = ui::link_button(LIST, "Go to campaigns", "primary");
            let notice =
                ui::card("", ui::empty("This draft is closed", "It has been launched or discarded.", list));
            return Ok(self.context.page(
                "New campaign",
                MenuItem::Campaigns,
                &html! { (Header::new("New campaign")) (notice) },
            ));
        }
        if self.step == MESSAGE {
            return Box::pin(composer::respond(self, submitted)).await;
        }
        let stored = self.plan.body.clone();
        let form = plan::to_form(&stored, self.playbook);
        let requested = self.step;
        if !self.has_started() {
            self.step = (0..requested).find(|step| !self.read(*step, &form)).unwrap_or(requested);
        }
        if self.step != REVIEW {
            return Ok(self.step_page(&form).await);
        }
        // Approvals are for the stored settings, which reading the steps may have normalised.
        if self.needs_approval() {
            self.plan.body = stored;
        }
        Box::pin(review::respond(self, &submitted)).await
    }

    async fn save_step(&mut self, mut form: Form) -> HttpResponse {
        if self.step == 0 {
            let rule = RuleField::from_form(self.context, "rule", &form);
            match rule.rule() {
                Ok(text) if !rule.is_editing() => form.set("rule", text.unwrap_or_default()),
                _ => return self.step_page(&form).await,
            }
        }
        if self.read(self.step, &form) {
            let next = match form.text("go") {
                "back" => self.step.saturating_sub(1),
                "write" => MESSAGE,
                _ => self.step + 1,
            };
            let saved = async {
                self.save().await?;
                self.leave(&form, next).await
            };
            match saved.await {
                Ok(response) => return response,
                Err(error) => form.add_api_error(&error, &[]),
            }
        }
        self.step_page(&form).await
    }

    /// Applies one step's fields, and returns whether they are valid.
    fn read(&mut self, step: usize, form: &Form) -> bool {
        match step {
            0 => self.plan.read_audience(form, self.playbook, &self.runs),
            CONTENT if form.text("go") == "write" => self.plan.read_channel(form, self.playbook),
            CONTENT => self.plan.read_content(form, self.playbook),
            SCHEDULE => self.plan.read_schedule(form, self.playbook, (self.context.core.clock)()),
            _ => self.plan.read_control(form, self.playbook),
        }
        form.is_valid()
    }

    async fn step_page(&self, form: &Form) -> HttpResponse {
        let context = self.context;
        let playbook = self.playbook;
        let fields = match self.step {
            0 => steps::audience_step(context, form, &RuleField::from_form(context, "rule", form)).await,
            CONTENT => steps::content_step(self, form),
            SCHEDULE => steps::schedule_step(form, playbook, &self.plan),
            _ => steps::control_step(context, form, playbook, &self.plan),
        };
        let action = format!(
            "{}&from={}",
            drafts::step_path(&self.id, self.step),
            encode(context.query().text("from"))
        );
        let body = html! {
            form.narrow method="post" action=(action) { (self.form_start()) (fields) (self.step_buttons()) }
        };
        self.page(form, &body)
    }
}
