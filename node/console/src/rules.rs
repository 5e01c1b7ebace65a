//! The rule builder that forms embed, and rules as sentences.
//!
//! The builder keeps its state in the form's fields, so it works without JavaScript. With JavaScript, the same markup is fetched as
//! fragments.
//! Reading order: rows and their code ([`rows`]), rules in English ([`sentences`]), markup ([`view`]).

mod event_fields;
mod rows;
mod sentences;
mod view;

use crate::api_client::ApiError;
use crate::audience::reach;
use crate::form::Form;
use crate::page_context::PageContext;
use crate::playbook::partner;
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::campaign::ReachBody;
use node_web::access::rights::Right;
use playbook::Rule;
use playbook::rules::parse::parse;
use rows::{RowErrors, Rows, RuleVocabulary};

/// Registers the page fragments that the script fetches.
pub fn configure(pages: &mut web::ServiceConfig) {
    pages.route("/rules/{part:builder|summary|reach}", web::post().to(fragment));
}

/// A rule as an English sentence. Text that does not parse is returned unchanged.
pub fn sentence(context: &PageContext, rule: &str) -> String {
    RuleVocabulary::from_context(context)
        .map_or_else(|| rule.to_owned(), |vocabulary| vocabulary.sentence(rule))
}

/// The rule as a sentence, with its code collapsed below.
pub fn describe(context: &PageContext, rule: &str) -> Html {
    html! {
        bdi { (sentence(context, rule)) }
        @if is_rule(rule) {
            details.rule-code { summary { "Show code" } code dir="ltr" { (rule) } }
        }
    }
}

/// False for the placeholder text that the API returns instead of a rule that reads a private tag.
pub fn is_rule(text: &str) -> bool {
    parse(text).is_ok()
}

/// One rule of a form.
pub struct RuleField {
    name: String,
    /// The rule that the form was opened with.
    original: String,
    event: RuleEvent,
    input: Input,
    /// Empty: no condition.
    rule: Result<String, String>,
    row_errors: RowErrors,
    /// The builder's button that was pressed.
    action: String,
    /// The parameters of the reach estimate that come from the rest of the form.
    reach_request: ReachBody,
}

/// The event on which a rule is checked. Both names are empty for a rule without one.
#[derive(Default)]
pub struct RuleEvent {
    /// The form's field in which the event is chosen.
    pub field: String,
    pub kind: String,
}

enum Input {
    Rows(Rows),
    Code(String),
}

impl RuleField {
    /// Creates the field from a stored rule, which may be empty.
    pub fn new(context: &PageContext, name: &str, rule: &str) -> RuleField {
        RuleField::on_event(context, name, rule, RuleEvent::default())
    }

    /// Like [`Self::new`], for a rule that may read the event's data.
    pub fn on_event(context: &PageContext, name: &str, rule: &str, event: RuleEvent) -> RuleField {
        let rule = rule.trim();
        let mut field = RuleField {
            name: name.to_owned(),
            original: rule.to_owned(),
            event,
            input: Input::Code(String::new()),
            rule: Ok(String::new()),
            row_errors: RowErrors::new(),
            action: String::new(),
            reach_request: reach::default_request(context),
        };
        field.input = field.to_input(context, rule);
        field.validate(context);
        field
    }

    /// The rule of a submitted form, after the builder's own button has been applied.
    pub fn from_form(context: &PageContext, name: &str, form: &Form) -> RuleField {
        let subfield = |key: &str| form.text(&format!("{name}.{key}")).to_owned();
        let mode = subfield("mode");
        let original = if mode.is_empty() { form.text(name).to_owned() } else { subfield("original") };
        let event_field = subfield("event_field");
        let event = RuleEvent { kind: form.text(&event_field).to_owned(), field: event_field };
        let mut field =
            RuleField { action: subfield("do"), ..RuleField::on_event(context, name, &original, event) };
        match (mode.as_str(), field.vocabulary(context)) {
            ("rows", Some(vocabulary)) => {
                field.input = Input::Rows(Rows::from_form(&vocabulary, name, form, &field.action));
            }
            ("code", _) => field.input = Input::Code(subfield("code")),
            _ => {}
        }
        field.validate(context);
        match (field.action.as_str(), &field.rule) {
            ("code", Ok(rule)) => field.input = Input::Code(rule.clone()),
            ("rows", Ok(rule)) => field.input = field.to_input(context, rule),
            _ => {}
        }
        let request = &mut field.reach_request;
        request.channel = form.optional("channel").unwrap_or_else(|| request.channel.clone());
        (request.audience, request.offers) =
            (form.optional("audience"), form.optional("offer").map(|id| vec![id]));
        request.use_case = form.optional("use_case").filter(|_| !form.has("offer"));
        field
    }

    /// Whether one of the builder's buttons submitted the form, which is then shown again and not saved.
    pub fn is_editing(&self) -> bool {
        !self.action.is_empty()
    }

    /// The rule's code; `None` if there is no condition.
    ///
    /// # Errors
    /// The first error. The builder shows all of them itself.
    pub fn rule(&self) -> Result<Option<String>, String> {
        self.rule.clone().map(|rule| Some(rule).filter(|rule| !rule.is_empty()))
    }

    /// The builder and the rule's sentence.
    pub fn show(&self, context: &PageContext, legend: &str) -> Html {
        self.with_summary(context, legend, "summary", &self.summary(context))
    }

    /// The builder with a live reach estimate. The script loads the estimate later, so only the "Update" button waits for the sample.
    pub async fn show_with_reach(&self, context: &PageContext, legend: &str) -> Html {
        if !context.may(Right::Count) && !context.may(Right::Propose) {
            return self.show(context, legend);
        }
        let summary = if self.action == "update" { self.reach(context).await } else { self.summary(context) };
        self.with_summary(context, legend, "reach", &summary)
    }

    fn with_summary(&self, context: &PageContext, legend: &str, fragment_name: &str, summary: &Html) -> Html {
        html! {
            div.rule data-rule=(self.name) {
                (view::builder(context, self, legend))
                div.rule-summary data-part=(fragment_name) aria-live="polite" { (summary) }
            }
        }
    }

    fn summary(&self, context: &PageContext) -> Html {
        html! {
            @match &self.rule {
                Ok(rule) if rule.trim().is_empty() && self.reach_request.audience.is_some() => p.rule-sentence { "No further conditions" },
                Ok(rule) => p.rule-sentence {
                    bdi { (self.vocabulary(context).map_or_else(|| rule.clone(), |vocabulary| vocabulary.sentence(rule))) }
                },
                Err(error) => p.rule-sentence.warn { (error) },
            }
        }
    }

    async fn reach(&self, context: &PageContext) -> Html {
        let Ok(segment) = self.rule() else { return self.summary(context) };
        let estimate = match context.caller.partner() {
            Some(_) => partner::audience(context, segment.as_deref()).await,
            None => reach::section(context, &ReachBody { segment, ..self.reach_request.clone() }).await,
        };
        html! { (self.summary(context)) (estimate) }
    }

    fn validate(&mut self, context: &PageContext) {
        self.row_errors.clear();
        let Some(vocabulary) = self.vocabulary(context) else {
            self.rule = Err("Publish a playbook first: it declares the attributes of customers.".to_owned());
            return;
        };
        let code = match &self.input {
            Input::Code(code) => to_single_line(code),
            Input::Rows(rows) => {
                let before =
                    Rows::parse(&vocabulary, &self.original).and_then(|rows| rows.to_code(&vocabulary).ok());
                match rows.to_code(&vocabulary) {
                    Ok(code) if Some(&code) == before.as_ref() => to_single_line(&self.original).or(Ok(code)),
                    Ok(code) => Ok(code),
                    Err(errors) => {
                        self.row_errors = errors;
                        Err(self.row_errors.values().next().cloned().unwrap_or_default())
                    }
                }
            }
        };
        self.rule = code.and_then(|code| match Rule::compile(&code, &vocabulary.scope()) {
            Err(diagnostics) if !code.is_empty() => {
                let messages = diagnostics
                    .iter()
                    .map(|diagnostic| format!("{}; {}", diagnostic.message, diagnostic.fix));
                Err(format!("The rule is not valid: {}", messages.collect::<Vec<_>>().join(". ")))
            }
            _ => Ok(code),
        });
    }

    fn vocabulary<'a>(&self, context: &'a PageContext) -> Option<RuleVocabulary<'a>> {
        Some(RuleVocabulary::from_context(context)?.with_event(&self.event.kind))
    }

    fn to_input(&self, context: &PageContext, rule: &str) -> Input {
        let rows = self.vocabulary(context).and_then(|vocabulary| Rows::parse(&vocabulary, rule));
        rows.map_or_else(|| Input::Code(rule.to_owned()), Input::Rows)
    }
}

/// Joins the lines of a rule, because the API rejects line breaks. Fails if a `//` comment would swallow the lines after it.
fn to_single_line(code: &str) -> Result<String, String> {
    let line = code.lines().map(str::trim).collect::<Vec<_>>().join(" ").replace('\t', " ");
    match parse(code) {
        Ok(tree) if parse(&line).as_ref() != Ok(&tree) => {
            Err("Remove the // comments from the rule.".to_owned())
        }
        _ => Ok(line),
    }
}

/// `POST /console/rules/{part}`, with the fields of the form that embeds the builder.
async fn fragment(
    context: PageContext,
    fragment_name: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    context.require(Right::Propose).or_else(|_| context.require(Right::SeePlaybooks))?;
    let form = context.read_form(payload).await?;
    let field = RuleField::from_form(&context, form.text("rule_name"), &form);
    let markup = match fragment_name.as_str() {
        "builder" => view::builder(&context, &field, form.text("rule_legend")),
        "reach" => field.reach(&context).await,
        _ => field.summary(&context),
    };
    Ok(context.respond(&markup))
}

#[cfg(test)]
mod tests;
