//! The rule builder that forms embed, and rules as sentences.
//!
//! The builder keeps its state in the form's fields, so it works without script. With script, the same markup is fetched in parts.
//! Reading order: rows and their code ([`rows`]), sentences ([`words`]), markup ([`view`]).

mod rows;
mod words;
mod view;

use crate::api_client::ApiError;
use crate::audience::reach;
use crate::form::Form;
use crate::page_context::Visit;
use crate::playbook::partner;
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::campaign::ReachBody;
use node_web::access::rights::Right;
use playbook::Rule;
use playbook::rules::parse::parse;
use rows::{RowErrors, Rows, Terms};

/// Registers the parts that the script fetches.
pub fn configure(pages: &mut web::ServiceConfig) {
    pages.route("/rules/{part:builder|summary|reach}", web::post().to(part));
}

/// A rule in plain words. Text that is no rule is returned as it is.
pub fn sentence(visit: &Visit, rule: &str) -> String {
    Terms::of(visit).map_or_else(|| rule.to_owned(), |terms| terms.sentence(rule))
}

/// The sentence, with the code folded below it.
pub fn describe(visit: &Visit, rule: &str) -> Markup {
    html! {
        bdi { (sentence(visit, rule)) }
        @if is_rule(rule) {
            details.rule-code { summary { "Show code" } code dir="ltr" { (rule) } }
        }
    }
}

/// False for the text that the API returns in the place of a rule over a private tag.
pub fn is_rule(text: &str) -> bool {
    parse(text).is_ok()
}

/// One rule of a form.
pub struct RuleField {
    name: String,
    /// The rule that the form was opened with.
    original: String,
    input: Input,
    /// Empty: no condition.
    rule: Result<String, String>,
    row_errors: RowErrors,
    /// The builder's button that was pressed.
    action: String,
    /// The rest of the form's say in who is reached.
    question: ReachBody,
}

enum Input {
    Rows(Rows),
    Code(String),
}

impl RuleField {
    /// A stored rule, or none.
    pub fn new(visit: &Visit, name: &str, rule: &str) -> RuleField {
        let rule = rule.trim();
        let mut field = RuleField {
            name: name.to_owned(),
            original: rule.to_owned(),
            input: Input::of(visit, rule),
            rule: Ok(String::new()),
            row_errors: RowErrors::new(),
            action: String::new(),
            question: reach::default_request(visit),
        };
        field.check(visit);
        field
    }

    /// The rule of a submitted form, after the builder's own button has been applied.
    pub fn read(visit: &Visit, name: &str, form: &Form) -> RuleField {
        let own = |key: &str| form.text(&format!("{name}.{key}")).to_owned();
        let mode = own("mode");
        let original = if mode.is_empty() { form.text(name).to_owned() } else { own("original") };
        let mut field = RuleField { action: own("do"), ..RuleField::new(visit, name, &original) };
        match (mode.as_str(), Terms::of(visit)) {
            ("rows", Some(terms)) => field.input = Input::Rows(Rows::read(&terms, name, form, &field.action)),
            ("code", _) => field.input = Input::Code(own("code")),
            _ => {}
        }
        field.check(visit);
        match (field.action.as_str(), &field.rule) {
            ("code", Ok(rule)) => field.input = Input::Code(rule.clone()),
            ("rows", Ok(rule)) => field.input = Input::of(visit, rule),
            _ => {}
        }
        let chosen = |key: &str| Some(form.text(key)).filter(|id| !id.is_empty()).map(playbook::Name::from);
        let question = &mut field.question;
        question.channel = chosen("channel").unwrap_or_else(|| question.channel.clone());
        (question.audience, question.offers) = (chosen("audience"), chosen("offer").map(|id| vec![id]));
        question.use_case = chosen("use_case").filter(|_| !form.has("offer"));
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
    pub fn show(&self, visit: &Visit, legend: &str) -> Markup {
        self.with_summary(visit, legend, "summary", &self.summary(visit))
    }

    /// The same with live reach. The script loads that later, so only the button "Update" waits for the sample.
    pub async fn show_with_reach(&self, visit: &Visit, legend: &str) -> Markup {
        if !visit.may(Right::Count) && !visit.may(Right::Propose) {
            return self.show(visit, legend);
        }
        let summary = if self.action == "update" { self.reach(visit).await } else { self.summary(visit) };
        self.with_summary(visit, legend, "reach", &summary)
    }

    fn with_summary(&self, visit: &Visit, legend: &str, part: &str, summary: &Markup) -> Markup {
        html! {
            div.rule data-rule=(self.name) {
                (view::builder(visit, self, legend))
                div.rule-summary data-part=(part) aria-live="polite" { (summary) }
            }
        }
    }

    fn summary(&self, visit: &Visit) -> Markup {
        html! {
            @match &self.rule {
                Ok(rule) => p.rule-sentence { bdi { (sentence(visit, rule)) } },
                Err(error) => p.rule-sentence.warn { (error) },
            }
        }
    }

    async fn reach(&self, visit: &Visit) -> Markup {
        let Ok(segment) = self.rule() else { return self.summary(visit) };
        let found = match visit.caller.partner() {
            Some(_) => partner::audience(visit, segment.as_deref()).await,
            None => reach::section(visit, &ReachBody { segment, ..self.question.clone() }).await,
        };
        html! { (self.summary(visit)) (found) }
    }

    fn check(&mut self, visit: &Visit) {
        self.row_errors.clear();
        let Some(terms) = Terms::of(visit) else {
            self.rule = Err("Publish a playbook first: it declares the attributes of customers.".to_owned());
            return;
        };
        let code = match &self.input {
            Input::Code(code) => on_one_line(code),
            Input::Rows(rows) => {
                let before = Rows::parse(&terms, &self.original).and_then(|rows| rows.code(&terms).ok());
                match rows.code(&terms) {
                    Ok(code) if Some(&code) == before.as_ref() => on_one_line(&self.original).or(Ok(code)),
                    Ok(code) => Ok(code),
                    Err(errors) => {
                        self.row_errors = errors;
                        Err(self.row_errors.values().next().cloned().unwrap_or_default())
                    }
                }
            }
        };
        self.rule = code.and_then(|code| match Rule::compile(&code, &terms.scope()) {
            Err(faults) if !code.is_empty() => {
                let messages = faults.iter().map(|fault| format!("{}; {}", fault.message, fault.fix));
                Err(format!("The rule is not valid: {}", messages.collect::<Vec<_>>().join(". ")))
            }
            _ => Ok(code),
        });
    }
}

impl Input {
    fn of(visit: &Visit, rule: &str) -> Input {
        let rows = Terms::of(visit).and_then(|terms| Rows::parse(&terms, rule));
        rows.map_or_else(|| Input::Code(rule.to_owned()), Input::Rows)
    }
}

/// The API takes no line breaks in a rule. Without them, a comment would swallow the lines after it.
fn on_one_line(code: &str) -> Result<String, String> {
    let line = code.lines().map(str::trim).collect::<Vec<_>>().join(" ").replace('\t', " ");
    match parse(code) {
        Ok(tree) if parse(&line).as_ref() != Ok(&tree) => {
            Err("Remove the // comments from the rule.".to_owned())
        }
        _ => Ok(line),
    }
}

/// `POST /console/rules/{part}`, with the fields of the form that embeds the builder.
async fn part(
    visit: Visit,
    part: web::Path<String>,
    payload: web::Payload,
) -> Result<HttpResponse, ApiError> {
    visit.require(Right::Propose).or_else(|_| visit.require(Right::SeePlaybooks))?;
    let form = visit.read_form(payload).await?;
    let field = RuleField::read(&visit, form.text("rule_name"), &form);
    let markup = match part.as_str() {
        "builder" => view::builder(&visit, &field, form.text("rule_legend")),
        "reach" => field.reach(&visit).await,
        _ => field.summary(&visit),
    };
    Ok(visit.answer(&markup))
}

#[cfg(test)]
mod tests;
