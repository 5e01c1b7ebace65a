//! The General page: the company, its region, its links, its address attributes and approvals. The first run shows all but the last.
//!
//! One form edits an item of each of [`SECTIONS`]. Its fields are named `SECTION.KEY`, and labelled in [`forms`](super::forms).

use super::{Setting, view};
use crate::api_client::ApiError;
use crate::form::Form;
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::playbook::active_playbook;
use crate::playbook::change::{self, Change};
use crate::playbook::inputs::{self, Input};
use crate::ui::{self, Header};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::playbook_edit::ItemEdit;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Playbook;
use serde_json::{Value as Json, json};

pub(crate) const PATH: &str = "/console/settings/general";
const SECTIONS: [&str; 6] = ["tenant", "languages", "aliases", "layouts", "approvals", "campaign_approvals"];
/// The id of the company's layout, unless the playbook has just one of another name.
const BRAND: &str = "brand";

const APPROVALS: &str = "Approvals";
const CARDS: [(&str, &[&str]); 5] = [
    ("Company", &["tenant.name", "layouts.color", "layouts.logo", "layouts.footer"]),
    ("Region", &["tenant.country", "tenant.zone", "tenant.currency", "languages.default"]),
    ("Links in messages", &["tenant.links_url"]),
    ("Customer attributes", &["tenant.phone_tag", "tenant.email_tag", "languages.tag", "aliases.kinds"]),
    (APPROVALS, &["approvals.count", "campaign_approvals.count"]),
];

/// Words in the compiler's errors, and the fields that they are about.
const ERROR_FIELDS: [(&str, &str); 7] = [
    ("campaign_approvals", "campaign_approvals.count"),
    ("approvals", "approvals.count"),
    ("links_url", "tenant.links_url"),
    ("time zone", "tenant.zone"),
    ("currency", "tenant.currency"),
    ("country", "tenant.country"),
    ("color", "layouts.color"),
];

/// The layout of new e-mails, if the playbook has an obvious one.
pub(crate) fn company_layout(playbook: &Playbook) -> Option<&str> {
    let is_only = playbook.layouts.len() == 1;
    playbook.layouts.iter().map(|id| &**id).find(|id| is_only || *id == BRAND)
}

/// `GET /console/settings/general`
pub(crate) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    let mut form = Form::default();
    let general = load(&context, &mut form).await?;
    Ok(page(&context, &general, &form))
}

/// `POST /console/settings/general`
pub(crate) async fn save(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let mut form = context.read_form(payload).await?;
    let general = load(&context, &mut form).await?;
    if change::is_submitted(&form) {
        let edits = general.edits(&form);
        if edits.is_empty() && form.is_valid() {
            form.fail("", "Nothing has been changed yet.");
        }
        let change =
            Change { summary: "Change general settings".to_owned(), edits, success_path: PATH.to_owned() };
        if form.is_valid() {
            match change::submit(&context, &form, change).await? {
                Ok(response) => return Ok(response),
                Err(rejection) => General::report_errors(&form, rejection.error()),
            }
        }
    }
    Ok(page(&context, &general, &form))
}

async fn load(context: &PageContext, form: &mut Form) -> Result<General, ApiError> {
    context.require(Right::Draft)?;
    let playbook = active_playbook(context)?;
    let mut items = json!({});
    for (section, id) in General::item_ids(playbook) {
        items[section] = match change::item(context, Some(form), section, id).await {
            Err(error) if error.problem.code == "not_found" => json!({}),
            result => result?,
        };
    }
    Ok(General::new(playbook, items, form))
}

fn page(context: &PageContext, general: &General, form: &Form) -> HttpResponse {
    let review = html! { button.primary name="do" value="review" { "Review" } };
    let body = html! {
        form.narrow method="post" action=(PATH) {
            (Header::new("General").back_to(MenuItem::Settings).actions(&review))
            (context.form_fields()) (change::base_field(context, Some(form))) (form.errors())
            (general.fields(context, form))
            div.actions { (review) }
        }
    };
    context.form_page("General", MenuItem::Settings, &body, form)
}

pub(crate) struct General {
    /// Each section's item before the form's changes.
    items: Json,
    /// The same in the shape of the form.
    views: Json,
    layout_id: String,
    cards: Vec<(&'static str, Vec<Input>)>,
}

impl General {
    /// The section and id of each item that the form edits.
    pub(crate) fn item_ids(playbook: &Playbook) -> [(&'static str, &str); 6] {
        let layout_id = company_layout(playbook).unwrap_or(BRAND);
        SECTIONS.map(|section| (section, if section == "layouts" { layout_id } else { section }))
    }

    /// `items` has an item for each section. Prefills the fields that the form lacks.
    pub(crate) fn new(playbook: &Playbook, items: Json, form: &mut Form) -> General {
        let mut views =
            Json::from_iter(SECTIONS.map(|section| (section, view::from_item(section, &items[section]))));
        // The country of `aliases` takes precedence, so the page shows it, and changes both.
        if let Some(country) = views["aliases"].get("country").cloned() {
            inputs::set(&mut views, &["tenant", "country"], country);
        }
        let input = |name: &&str| {
            let (section, key) = name.split_once('.')?;
            let mut fields = Setting::from_section(section)?.groups.iter().flat_map(|group| group.1);
            let &(_, label, control, hint) = fields.find(|field| field.0 == key)?;
            let kind = control.kind(playbook, &views[section][key]);
            Some(Input::new(&views, &[section, key], kind).labelled(label, hint))
        };
        let cards =
            Vec::from(CARDS.map(|(title, names)| (title, Vec::from_iter(names.iter().filter_map(input)))));
        cards.iter().flat_map(|(_, inputs)| inputs).for_each(|input| input.prefill(form));
        form.set("tenant.currency", form.text("tenant.currency").to_uppercase());
        General { items, views, layout_id: company_layout(playbook).unwrap_or(BRAND).to_owned(), cards }
    }

    pub(crate) fn fields(&self, context: &PageContext, form: &Form) -> Html {
        let options = &context.core.options;
        let is_shown = |title: &str| title != APPROVALS || context.formatter.playbook().is_some();
        html! {
            @for (title, inputs) in self.cards.iter().filter(|(title, _)| is_shown(title)) {
                (ui::card(title, html! {
                    // Anonymous users can't approve, so they would lock themselves out.
                    @if *title == APPROVALS && context.caller.token().is_none() {
                        p.quiet {
                            "Approvals need users who sign in. "
                            a href={ (CONSOLE_PREFIX) "/settings/tokens" } { "Create access tokens" } " first."
                        }
                    } @else {
                        div.fields { @for input in inputs { (input.render(form)) } }
                    }
                    @if inputs.iter().any(|input| input.name == "tenant.links_url") {
                        @if let Some(url) = &options.links_url {
                            p.quiet { "This node uses " bdi { (url) } " instead, from its option " code { "links_url" } "." }
                        } @else if options.staging {
                            p.quiet { "A staging node ignores this address, and needs the option " code { "links_url" } "." }
                        }
                    }
                }))
            }
        }
    }

    /// An edit for each item that the form changes. Errors are recorded in the form.
    pub(crate) fn edits(&self, form: &Form) -> Vec<ItemEdit> {
        let mut views = self.views.clone();
        self.cards.iter().flat_map(|(_, inputs)| inputs).for_each(|input| input.apply(form, &mut views));
        let has_phone_ids = view::entries(&views["aliases"]["kinds"]).any(|kind| kind == "phone");
        let country = has_phone_ids.then(|| views["tenant"]["country"].clone());
        inputs::set(&mut views, &["aliases", "country"], country.into());
        let is_changed = |section: &&str| {
            let [after, before] = [&views, &self.views]
                .map(|side| side[*section].as_object().filter(|fields| !fields.is_empty()));
            after != before
        };
        let edit = |section: &str| {
            let id = if section == "layouts" { self.layout_id.as_str() } else { section };
            ItemEdit::replace(section, id, view::to_item(section, &views[section], &self.items[section]))
        };
        SECTIONS.into_iter().filter(is_changed).map(edit).collect()
    }

    pub(crate) fn report_errors(form: &Form, error: &ApiError) {
        form.add_api_error(error, &ERROR_FIELDS);
    }
}
