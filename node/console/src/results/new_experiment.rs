//! A new A/B test: variants of an offer's text in one channel, or of a journey's message, against the current text.

use super::report_path;
use super::tested_text::{self, by_language, translation};
use crate::api_client::ApiError;
use crate::form::{self, Field, Form};
use crate::formatting::{capitalize, channel, id_label};
use crate::layout::MenuItem;
use crate::page_context::PageContext;
use crate::playbook::active_playbook;
use crate::playbook::change::{self, Change};
use crate::playbook::composer::languages::{Location, TranslatedMessage};
use crate::playbook::composer::placeholders;
use crate::playbook::{covariate_options, message, working_draft};
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use maud::{Html, html};
use node_api::message_test::MessagePreview;
use node_api::playbook_edit::ItemEdit;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Playbook;
use playbook::arms::BUCKETS;
use playbook::contents::ANY_CHANNEL;
use playbook::experiments::{Experiment, StopRule};
use serde_json::{Value as Json, json};

/// With more offers than this, a text field for the id replaces the drop-down list.
const CHOICES_MAX: usize = 1_000;
/// The maximum number of variants, not counting the current text.
const VARIANTS_MAX: usize = 7;
pub(super) const STOP_RULES: [(StopRule, &str, &str); 3] = [
    (StopRule::Harmful, "harmful", "When a variant does harm"),
    (StopRule::Decided, "decided", "When it does harm or is decided"),
    (StopRule::Never, "never", "Never"),
];

/// A field for choosing one offer.
pub(super) fn offer_field(playbook: &Playbook, field: Field<'_>) -> Html {
    if playbook.offers.len() > CHOICES_MAX {
        return field.offer_id();
    }
    let mut titles = Vec::from_iter(playbook.offers.iter().map(|offer| (&*offer.id, &*offer.title)));
    titles.sort_by_key(|(_, title)| *title);
    field.select([("", "Choose an offer")].into_iter().chain(titles))
}

/// The text under test, as returned by [`tested_text::editable`], and the composers of its variants.
struct TextTest {
    current: Json,
    /// Keyed by the number in their field names, which does not change when another variant is removed.
    variants: Vec<(u32, TranslatedMessage)>,
}

impl TextTest {
    /// The variants are initialised with the texts of `source_arms`.
    async fn open(
        context: &PageContext,
        form: &mut Form,
        source_arms: &[Json],
    ) -> Result<Option<TextTest>, ApiError> {
        let playbook = active_playbook(context)?;
        let Some(current) = tested_text::editable(context, playbook, form).await? else { return Ok(None) };
        let [key, content_channel] = ["offer", "channel"].map(|name| form.text(name).to_owned());
        let remaining = form.all("variant").into_iter().filter(|number| *number != form.text("remove"));
        let mut numbers = Vec::from_iter(remaining.filter_map(|number| number.parse::<u32>().ok()));
        numbers.extend((1..).take(source_arms.len()));
        if form.text("do") == "add" || numbers.is_empty() {
            numbers.push(numbers.last().map_or(1, |last| last.saturating_add(1)));
        }
        let mut variants = Vec::new();
        for (index, number) in numbers.into_iter().take(VARIANTS_MAX).enumerate() {
            let mut initial = current.clone();
            for (language, content) in source_arms.get(index).into_iter().flat_map(by_language) {
                if let Some(text) = content[&key].get(&content_channel) {
                    translation(&mut initial, language)["content"] = text.clone();
                }
            }
            let channel = tested_text::channel(context, &key, &content_channel);
            let name = format!("v{number}.");
            variants.push((
                number,
                TranslatedMessage::new(playbook, &initial, channel, Location::Single(&name), form),
            ));
        }
        Ok(Some(TextTest { current, variants }))
    }

    /// An arm with those texts of a variant that differ from the current ones.
    fn arm(&self, form: &Form, texts: &TranslatedMessage) -> Json {
        let mut edited = self.current.clone();
        let mut arm = json!({});
        texts.apply(form, &mut edited);
        for ((language, content), (_, current)) in by_language(&edited).zip(by_language(&self.current)) {
            if content != current && !content.is_null() {
                translation(&mut arm, language)["content"] =
                    json!({form.text("offer"): {form.text("channel"): content}});
            }
        }
        arm
    }

    async fn preview(&self, context: &PageContext, form: &Form) -> Html {
        let selected = self.variants.iter().find(|(number, _)| number.to_string() == form.text("previewed"));
        let mut arm = self.arm(form, &selected.unwrap_or(&self.variants[0]).1);
        (arm["id"], arm["share"]) = (json!("variant"), json!(0.5));
        let experiment = json!({"salt": "preview", "arms": [{"id": "current", "share": 0.5}, arm]});
        let request = MessagePreview {
            offer: form.text("offer").into(),
            channel: Some(form.text("channel"))
                .filter(|channel_id| *channel_id != ANY_CHANNEL && !channel_id.contains(':'))
                .map(Into::into),
            arm: Some("preview/variant".into()),
            edits: working_draft::with_edits(
                context,
                &[ItemEdit::replace("experiments", "preview", experiment)],
            ),
            ..MessagePreview::default()
        };
        let messages = Box::pin(message::panel(context, Some(form), request)).await;
        html! { div #preview-panel { (messages) } }
    }
}

/// `GET /console/experiments/new`: the choice of a text, the form for `offer` and `channel`, or a copy of `from`.
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    context.require(Right::Draft)?;
    let playbook = active_playbook(&context)?;
    let query = context.query();
    let mut form = Form::from_pairs(&[("kpi", "accepted"), ("share", "100"), ("stop", "harmful")]);
    ["offer", "channel"].into_iter().for_each(|name| form.set(name, query.text(name)));
    let mut arms = Vec::new();
    if let Some(source) = playbook.experiments.iter().find(|experiment| *experiment.id == *query.text("from"))
    {
        prefill_from(source, &mut form);
        let item = change::item(&context, None, "experiments", &source.id).await?;
        let has_texts =
            |arm: &&Json| by_language(arm).any(|(_, content)| !content[form.text("offer")].is_null());
        arms.extend(item["arms"].as_array().into_iter().flatten().filter(has_texts).cloned());
    }
    match TextTest::open(&context, &mut form, &arms).await? {
        Some(text_test) => page(&context, &form, &text_test).await,
        None => Ok(choice_page(&context, playbook, &form)),
    }
}

/// Fills in the form from an experiment and the first text that it tests.
fn prefill_from(source: &Experiment, form: &mut Form) {
    form.set("name", format!("{} copy", id_label(&source.id)));
    form.set("hypothesis", source.hypothesis.as_deref().unwrap_or_default());
    form.set("kpi", source.kpi.as_deref().unwrap_or("accepted"));
    form.set("adjust_by", source.adjust_by.as_deref().unwrap_or_default());
    source.guardrails.iter().for_each(|id| form.add("guardrails", id));
    if let Some(text) = source.arms.iter().flat_map(tested_text::arm_texts).next() {
        form.set("offer", text.key);
        form.set("channel", text.channel);
    }
}

/// `POST /console/experiments/new`
pub(super) async fn submit(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    context.require(Right::Draft)?;
    let playbook = active_playbook(&context)?;
    let mut form = context.read_form(payload).await?;
    let Some(text_test) = TextTest::open(&context, &mut form, &[]).await? else {
        return Ok(choice_page(&context, playbook, &form));
    };
    if form.has("fragment") {
        return Ok(context.respond(&text_test.preview(&context, &form).await));
    }
    if !change::is_submitted(&form) {
        return page(&context, &form, &text_test).await;
    }
    if !form.has("new_id") {
        // Holdouts are reported as experiments, so they share the ids.
        let taken = playbook.experiments.iter().map(|experiment| &*experiment.id);
        let taken = Vec::from_iter(taken.chain(playbook.holdouts.iter().map(|holdout| &*holdout.id)));
        // The review page sends the id back, so that a second click on Publish starts no second experiment.
        form.set("new_id", form::unique_slug(form.text("name"), |id| taken.contains(&id)));
    }
    let id = form.text("new_id");
    let summary = format!("Start the experiment {}", form.required("name"));
    let mut edits = vec![ItemEdit::create("experiments", id, build_item(&form, &text_test, id))];
    if form.has("until") && *form.text("until") < *context.formatter.now().date().to_string() {
        form.fail("until", "This day has passed. Choose a later one, or none.");
    }
    // A test that has ended is still enabled, and no two enabled tests may vary one text.
    for (ended, _) in other_tests(&context, &form).filter(|(_, is_running)| !is_running) {
        let mut item = change::item(&context, Some(&form), "experiments", &ended.id).await?;
        item["enabled"] = false.into();
        edits.push(ItemEdit::replace("experiments", &ended.id, item));
    }
    if form.is_valid() {
        match change::submit(
            &context,
            &form,
            Change { summary, edits, success_path: report_path("experiment", id) },
        )
        .await?
        {
            Ok(response) => return Ok(response),
            Err(rejection) => {
                let variants = text_test
                    .variants
                    .iter()
                    .zip(1..)
                    .map(|((_, texts), index)| (format!("arms.{index}"), texts.original().main_field()));
                for (path, field) in variants.chain([("until".to_owned(), "until")]) {
                    rejection
                        .error_at(&format!("experiments.{id}.{path}"))
                        .into_iter()
                        .for_each(|message| form.fail(field, message));
                }
                if form.is_valid() {
                    form.add_api_error(rejection.error(), &[]);
                }
            }
        }
    }
    page(&context, &form, &text_test).await
}

/// The enabled tests of the same offer or step, and whether each is running.
fn other_tests<'a>(context: &'a PageContext, form: &'a Form) -> impl Iterator<Item = (&'a Experiment, bool)> {
    let tests = context.formatter.playbook().into_iter().flat_map(|playbook| &playbook.experiments);
    let others = tests
        .filter(|test| test.enabled && test.varies(form.text("offer")) && *test.id != *form.text("new_id"));
    others.map(|test| {
        let is_stopped =
            context.core.node.playbook().is_some_and(|active| active.experiment_stop(&test.id).is_some());
        (test, !is_stopped && test.until.is_none_or(|until| (context.core.clock)() < until))
    })
}

/// Builds the experiment from the form's values. Records field errors in the form.
fn build_item(form: &Form, text_test: &TextTest, id: &str) -> Json {
    let count = text_test.variants.len();
    let share = form.number("share").unwrap_or(100.0);
    if share <= 0.0 || share > 100.0 {
        form.fail("share", "Enter a share above 0 and up to 100.");
    }
    let buckets_per_arm = BUCKETS / (count as u64 + 1);
    let to_share = |buckets: u64| buckets as f64 / BUCKETS as f64;
    let mut arms =
        vec![json!({"id": "current-text", "share": to_share(BUCKETS - buckets_per_arm * count as u64)})];
    let mut seen = vec![json!({})];
    for ((_, texts), index) in text_test.variants.iter().zip(1..) {
        let mut arm = text_test.arm(form, texts);
        if seen.contains(&arm) {
            form.fail(texts.original().main_field(), "Change this variant: it is the same as a text above.");
        }
        seen.push(arm.clone());
        (arm["id"], arm["share"]) = (json!(format!("variant-{index}")), json!(to_share(buckets_per_arm)));
        arms.push(arm);
    }
    let mut item = json!({"salt": id, "share": share / 100.0, "kpi": form.text("kpi"), "arms": arms});
    item["overlaps"] = true.into();
    for name in ["hypothesis", "stop", "until", "adjust_by"].into_iter().filter(|name| form.has(name)) {
        item[name] = form.text(name).into();
    }
    if form.has("guardrails") {
        item["guardrails"] = form.all("guardrails").into();
    }
    item
}

fn header() -> Header {
    Header::new("New experiment").back_to(MenuItem::Experiments)
}

fn choice_page(context: &PageContext, playbook: &Playbook, form: &Form) -> HttpResponse {
    if form.has("offer") && playbook.offer(form.text("offer")).is_none() {
        form.fail("offer", "There is no offer with this ID. Copy it from the offer's page.");
    } else if form.has("offer") && form.has("channel") {
        form.fail("channel", "The offer has no text for this channel. Choose another channel.");
    }
    let channels = playbook.channels.iter().filter(|(_, config)| !config.orders_only).map(|(id, _)| &**id);
    let channels =
        channels.map(|id| (id, capitalize(&channel(id)))).chain([(ANY_CHANNEL, "Other channels".to_owned())]);
    let fields = html! {
        div.fields {
            (offer_field(playbook, form.field("offer", "Offer").required()))
            (form.field("channel", "Channel").select(channels))
        }
        p.hint { "You can also choose “Add variant” beside a text on an offer's page, or beside a message in the journey editor." }
    };
    let body = html! {
        (header())
        form.narrow action={ (CONSOLE_PREFIX) "/experiments/new" } {
            (form.errors()) (ui::card("Which text to test", fields))
            div.actions { button.primary { "Continue" } }
        }
    };
    context.form_page("New experiment", MenuItem::Experiments, &body, form)
}

async fn page(context: &PageContext, form: &Form, text_test: &TextTest) -> Result<HttpResponse, ApiError> {
    let outcomes = active_playbook(context)?.results.outcomes.iter().map(|outcome| &*outcome.id);
    let metrics = ["accepted", "clicked"].into_iter().chain(outcomes).map(|id| (id, id_label(id)));

    let count = text_test.variants.len();
    let channel_id = tested_text::channel(context, form.text("offer"), form.text("channel"));
    let edits = working_draft::with_edits(context, &[]);
    let request = MessagePreview { offer: form.text("offer").into(), edits, ..MessagePreview::default() };
    let current = Box::pin(message::in_channel(context, &request, channel_id)).await;
    let variants = html! {
        details { summary { "Current text" } (current) }
        @for ((number, texts), ordinal) in text_test.variants.iter().zip(1_usize..) {
            fieldset.variant data-variant=(number) {
                legend { "Variant " (ordinal) }
                input type="hidden" name="variant" value=(number);
                (texts.show(form))
                @if count > 1 { button.small name="remove" value=(number) formnovalidate { "Remove variant " (ordinal) } }
            }
        }
        @if count < VARIANTS_MAX { p { button name="do" value="add" formnovalidate { "Add variant" } } }
        p.hint { "Customers are split evenly between the texts. A translation that no variant changes is not tested." }
    };

    let covariates = covariate_options(active_playbook(context)?);
    let measure = html! {
        (form.field("name", "Name").required().text())
        (form.field("hypothesis", "Hypothesis").placeholder("A shorter text sells more").text())
        (form.field("kpi", "Success metric").select(metrics.clone()))
        (form.field("guardrails", "Guardrails").hint("A variant that makes one of these worse can't win.").checkboxes(metrics))
        @if (1..=CHOICES_MAX).contains(&covariates.len()) {
            (form.field("adjust_by", "Adjust results by").hint("An attribute that predicts the success metric gives a verdict sooner.")
                .select([(String::new(), "None".to_owned())].into_iter().chain(covariates)))
        }
        (form.field("stop", "Stop automatically").hint("Harm is a worse success metric or guardrail.")
            .select(STOP_RULES.map(|(_, key, title)| (key, title))))
        div.fields {
            (form.field("share", "Customers taking part").unit("%").number())
            (form.field("until", "Last day").input("date"))
        }
    };

    let description = html! { (tested_text::link(context, form.text("offer"))) ", " (channel(channel_id)) };
    let messages = text_test.preview(context, form).await;
    let choices = text_test
        .variants
        .iter()
        .zip(1..)
        .map(|((number, _), ordinal)| (number, format!("Variant {ordinal}")));
    let preview = html! { @if count > 1 { (form.field("previewed", "Show").select(choices)) } (messages) };

    let extra_placeholders = if active_playbook(context)?.offer(form.text("offer")).is_some() {
        &placeholders::OFFER_PLACEHOLDERS[..]
    } else {
        &[]
    };
    let picker = placeholders::picker(context, active_playbook(context)?, extra_placeholders);

    let review = html! { button.primary name="do" value="review" { "Review" } };
    let body = html! {
        form method="post" action={ (CONSOLE_PREFIX) "/experiments/new" } {
            (header().description(description).actions(&review))
            (context.form_fields()) (change::base_field(context, Some(form))) (form.errors())
            @for (test, _) in other_tests(context, form).filter(|(_, is_running)| *is_running) {
                (ui::notice(Tone::Warn, html! {
                    "The experiment " a href=(report_path("experiment", &test.id)) { bdi { (id_label(&test.id)) } }
                    " still tests this text. Press “Stop” on its page before you start another."
                }))
            }
            @for name in ["offer", "channel"] { input type="hidden" name=(name) value=(form.text(name)); }
            div.columns {
                div { (ui::card("Texts", variants)) (ui::card("What to find out", measure)) }
                div.sticky { (ui::card("Preview", preview)) }
            }
            div.actions { (review) }
        }
        (picker)
    };
    Ok(context.form_page("New experiment", MenuItem::Experiments, &body, form))
}
