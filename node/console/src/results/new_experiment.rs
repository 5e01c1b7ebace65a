//! A new A/B test: variants of one offer's text in one channel, against the text that it has.

use super::experiments::{all, is_running};
use super::strategy::active;
use super::{address, label};
use crate::form::{self, Field, Form};
use crate::formatting::{channel, sentence};
use crate::layout::Place;
use crate::own_api::ApiRefusal;
use crate::playbook::change::{self, Change};
use crate::playbook::message::{HEADINGS, bubble};
use crate::ui::{self, Header, Tone};
use crate::visit::Visit;
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::playbook_edit::ItemEdit;
use node_api::value::to_json;
use node_web::access::rights::Right;
use node_web::page_session::PAGES;
use playbook::Playbook;
use playbook::arms::BUCKETS;
use playbook::contents::ANY_CHANNEL;
use playbook::experiments::{Experiment, StopRule};
use serde_json::{Value as Json, json};

/// With more offers than this, the offer's id is typed.
const CHOICES_MAX: usize = 1_000;
/// Beside the current text.
const VARIANTS_MAX: usize = 7;
pub(super) const STOP_RULES: [(StopRule, &str, &str); 3] = [
    (StopRule::Harmful, "harmful", "When a variant does harm"),
    (StopRule::Decided, "decided", "When it does harm or is decided"),
    (StopRule::Never, "never", "Never"),
];

/// The choice of one offer.
pub(super) fn offer_field(playbook: &Playbook, field: Field<'_>) -> Markup {
    if playbook.offers.len() > CHOICES_MAX {
        return field.placeholder("The offer's ID").text();
    }
    let mut titles = Vec::from_iter(playbook.offers.iter().map(|offer| (&*offer.id, &*offer.title)));
    titles.sort_by_key(|(_, title)| *title);
    field.select([("", "Choose an offer")].into_iter().chain(titles))
}

/// The text under test.
struct Tested(Json);

impl Tested {
    /// What the chosen offer shows in the chosen channel.
    fn of(playbook: &Playbook, form: &Form) -> Option<Tested> {
        let contents = &playbook.offer(form.text("offer"))?.content;
        let content = contents.get(form.text("channel")).or_else(|| contents.get(ANY_CHANNEL))?;
        Some(Tested(to_json(&content.value()))).filter(|it| !it.keys().is_empty())
    }

    /// The keys of its texts, headings first. A content that is only a text has the empty key.
    fn keys(&self) -> Vec<&str> {
        let texts = self.0.as_object().into_iter().flatten().filter(|(_, text)| text.is_string());
        let mut keys = Vec::from_iter(texts.map(|(key, _)| key.as_str()).chain(self.0.as_str().map(|_| "")));
        keys.sort_by_key(|key| !HEADINGS.contains(key));
        keys
    }

    fn write(&self, form: &mut Form, variant: usize, content: &Json) {
        for key in self.keys() {
            form.set(
                &format!("v{variant}.{key}"),
                content.get(key).unwrap_or(content).as_str().unwrap_or_default(),
            );
        }
    }

    fn read(&self, form: &Form, variant: usize) -> Json {
        let mut content = self.0.clone();
        for key in self.keys() {
            let text = form.required(&format!("v{variant}.{key}")).replace("\r\n", "\n");
            let old = if key.is_empty() { &mut content } else { &mut content[key] };
            if old.as_str().map(str::trim) != Some(&text) {
                *old = text.into();
            }
        }
        content
    }

    /// The field at which the errors of a variant are shown.
    fn main_field(&self, variant: usize) -> String {
        format!("v{variant}.{}", self.keys().last().unwrap_or(&""))
    }
}

fn variant_count(form: &Form) -> usize {
    form.text("variants").parse().unwrap_or(1).clamp(1, VARIANTS_MAX)
}

/// `GET /console/experiments/new`: the choice of a text, the form for `offer` and `channel`, or a copy of `from`.
pub(super) async fn show(visit: Visit) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::Draft)?;
    let (playbook, query) = (active(&visit)?, visit.query());
    let mut form = Form::of(&[("kpi", "accepted"), ("share", "100"), ("stop", "harmful")]);
    ["offer", "channel"].into_iter().for_each(|name| form.set(name, query.text(name)));
    let source = playbook.experiments.iter().find(|one| *one.id == *query.text("from"));
    let mut variants = source.map(|source| copy(source, &mut form)).unwrap_or_default();
    let Some(tested) = Tested::of(playbook, &form) else { return Ok(choice_page(&visit, playbook, &form)) };
    if variants.is_empty() {
        variants.push(tested.0.clone());
    }
    form.set("variants", variants.len());
    variants.iter().zip(1..).for_each(|(content, variant)| tested.write(&mut form, variant, content));
    page(&visit, &form, &tested).await
}

/// Fills in the form from the first text that an experiment tests, and returns its variants.
fn copy(source: &Experiment, form: &mut Form) -> Vec<Json> {
    form.set("name", format!("{} copy", label(&source.id)));
    form.set("hypothesis", source.hypothesis.as_deref().unwrap_or_default());
    form.set("kpi", source.kpi.as_deref().unwrap_or("accepted"));
    source.guardrails.iter().for_each(|id| form.add("guardrails", id));
    let mut texts = source.arms.iter().flat_map(|arm| &arm.content);
    let Some((offer, channel)) = texts.find_map(|(offer, all)| Some((offer, all.keys().next()?))) else {
        return Vec::new();
    };
    form.set("offer", offer);
    form.set("channel", channel);
    source
        .arms
        .iter()
        .filter_map(|arm| Some(to_json(&arm.content.get(offer)?.get(channel)?.value())))
        .collect()
}

/// `POST /console/experiments/new`
pub(super) async fn submit(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiRefusal> {
    visit.require(Right::Draft)?;
    let (playbook, mut form) = (active(&visit)?, visit.read_form(payload).await?);
    let Some(tested) = Tested::of(playbook, &form) else { return Ok(choice_page(&visit, playbook, &form)) };
    let count = variant_count(&form);
    if form.text("do") == "add" && count < VARIANTS_MAX {
        tested.write(&mut form, count + 1, &tested.0);
        form.set("variants", count + 1);
    } else if let Ok(removed @ 1..) = form.text("remove").parse::<usize>() {
        for variant in removed..count {
            let next = tested.read(&form.clone(), variant + 1);
            tested.write(&mut form, variant, &next);
        }
        form.set("variants", count - 1);
    }
    if !change::is_submitted(&form) {
        return page(&visit, &form, &tested).await;
    }
    if !form.has("new_id") {
        // Holdouts are reported as experiments, so they share the ids.
        let taken = playbook.experiments.iter().map(|one| &*one.id);
        let taken = Vec::from_iter(taken.chain(playbook.holdouts.iter().map(|one| &*one.id)));
        // The review page sends the id back, so that a second click on Publish starts no second experiment.
        form.set("new_id", form::id_from(form.text("name"), |id| taken.contains(&id)));
    }
    let (id, summary) = (form.text("new_id"), format!("Start the experiment {}", form.required("name")));
    let edits = vec![ItemEdit::create("experiments", id, item(&form, &tested, id))];
    if form.is_valid() {
        match change::submit(&visit, &form, Change { summary, edits, done: address("experiment", id) })
            .await?
        {
            Ok(response) => return Ok(response),
            Err(rejected) => {
                let variants = (1..=count).map(|at| (format!("arms.{at}"), tested.main_field(at)));
                for (path, field) in variants.chain([("until".to_owned(), "until".to_owned())]) {
                    rejected
                        .at(&format!("experiments.{id}.{path}"))
                        .into_iter()
                        .for_each(|it| form.fail(&field, it));
                }
                if form.is_valid() {
                    form.refuse(rejected.refusal(), &[]);
                }
            }
        }
    }
    page(&visit, &form, &tested).await
}

/// The experiment as the form has it. Records the errors of fields.
fn item(form: &Form, tested: &Tested, id: &str) -> Json {
    let (count, share) = (variant_count(form), form.number("share").unwrap_or(100.0));
    if share <= 0.0 || share > 100.0 {
        form.fail("share", "Enter a share above 0 and up to 100.");
    }
    let each = BUCKETS / (count as u64 + 1);
    let part = |buckets: u64| buckets as f64 / BUCKETS as f64;
    let mut arms = vec![json!({"id": "current-text", "share": part(BUCKETS - each * count as u64)})];
    let mut seen = vec![tested.0.clone()];
    for variant in 1..=count {
        let content = tested.read(form, variant);
        if seen.contains(&content) {
            form.fail(&tested.main_field(variant), "Change this variant: it is the same as a text above.");
        }
        let texts = json!({form.text("offer"): {form.text("channel"): content}});
        arms.push(json!({"id": format!("variant-{variant}"), "share": part(each), "content": texts}));
        seen.push(content);
    }
    let mut item = json!({"salt": id, "share": share / 100.0, "kpi": form.text("kpi"), "arms": arms});
    for name in ["hypothesis", "stop", "until"].into_iter().filter(|name| form.has(name)) {
        item[name] = form.text(name).into();
    }
    if form.has("guardrails") {
        item["guardrails"] = form.all("guardrails").into();
    }
    item
}

fn header() -> Header {
    Header::new("New experiment").back("Experiments", &format!("{PAGES}/experiments"))
}

fn choice_page(visit: &Visit, playbook: &Playbook, form: &Form) -> HttpResponse {
    if form.has("offer") && playbook.offer(form.text("offer")).is_none() {
        form.fail("offer", "There is no offer with this ID. Copy it from the offer's page.");
    } else if form.has("offer") && form.has("channel") {
        form.fail("channel", "The offer has no text for this channel. Choose another channel.");
    }
    let channels = playbook.channels.iter().filter(|(_, one)| !one.orders_only).map(|(id, _)| &**id);
    let channels =
        channels.map(|id| (id, sentence(&channel(id)))).chain([(ANY_CHANNEL, "Other channels".to_owned())]);
    let fields = html! {
        div.fields {
            (offer_field(playbook, form.field("offer", "Offer").required()))
            (form.field("channel", "Channel").select(channels))
        }
        p.hint { "You can also choose “Add variant” beside a text on an offer's page." }
    };
    let body = html! {
        (header())
        form.narrow action={ (PAGES) "/experiments/new" } {
            (form.errors()) (ui::card("Which text to test", fields))
            div.actions { button.primary { "Continue" } }
        }
    };
    visit.form_page("New experiment", Place::Experiments, &body, form)
}

async fn page(visit: &Visit, form: &Form, tested: &Tested) -> Result<HttpResponse, ApiRefusal> {
    let outcomes = active(visit)?.results.outcomes.iter().map(|one| &*one.id);
    let metrics = ["accepted", "clicked"].into_iter().chain(outcomes).map(|id| (id, label(id)));
    let mut running = all(visit).await?;
    running.retain(|(one, report)| is_running(visit, one, report.as_ref()));
    let takes_all = running.iter().any(|(one, _)| one.ramp_buckets >= BUCKETS && one.segment.is_none());
    let names = Vec::from_iter(running.iter().map(|(one, _)| label(&one.id))).join(", ");
    let others = html! {
        "A customer takes part in one experiment at a time, and running ones come first: " bdi { (names) } ". "
        @if takes_all { strong { "They take all customers, so this one gets nobody until you stop them." } }
    };
    let count = variant_count(form);
    let variants = html! {
        h3 { "Current text" } (bubble(&tested.0))
        @for variant in 1..=count {
            fieldset.variant {
                legend { "Variant " (variant) }
                @for key in tested.keys() {
                    @let (name, title) = (format!("v{variant}.{key}"), label(if key.is_empty() { "text" } else { key }));
                    @let field = form.field(&name, &title).required();
                    (if HEADINGS.contains(&key) { field.text() } else { field.area(3) })
                }
                @if count > 1 { button.small name="remove" value=(variant) formnovalidate { "Remove variant " (variant) } }
            }
        }
        @if count < VARIANTS_MAX { p { button name="do" value="add" formnovalidate { "Add variant" } } }
        p.hint { "Customers are split evenly between the texts. Those who get a translation keep it and are not counted." }
    };
    let measure = html! {
        (form.field("name", "Name").required().text())
        (form.field("hypothesis", "Hypothesis").placeholder("A shorter text sells more").text())
        (form.field("kpi", "Success metric").select(metrics.clone()))
        (form.field("guardrails", "Guardrails").hint("A variant that makes one of these worse can't win.").checks(metrics))
        (form.field("stop", "Stop automatically").hint("Harm is a worse success metric or guardrail.")
            .select(STOP_RULES.map(|(_, word, title)| (word, title))))
        div.fields {
            (form.field("share", "Customers taking part").unit("%").number())
            (form.field("until", "Last day").input("date"))
        }
    };
    let about =
        html! { bdi { (visit.formatter.offer(form.text("offer"))) } ", " (channel(form.text("channel"))) };
    let review = html! { button.primary name="do" value="review" { "Review" } };
    let body = html! {
        form method="post" action={ (PAGES) "/experiments/new" } {
            (header().about(about).actions(&review))
            (visit.form_fields()) (change::base_field(visit, Some(form))) (form.errors())
            @for name in ["offer", "channel", "variants"] { input type="hidden" name=(name) value=(form.text(name)); }
            @if !running.is_empty() { (ui::notice(if takes_all { Tone::Warn } else { Tone::Info }, others)) }
            div.halves { div { (ui::card("Texts", variants)) } div { (ui::card("What to find out", measure)) } }
            div.actions { (review) }
        }
    };
    Ok(visit.form_page("New experiment", Place::Experiments, &body, form))
}
