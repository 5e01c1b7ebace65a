//! The form that creates, duplicates and changes an offer, with its texts by channel and language and its control group.
//!
//! Partners use it to propose offers, with the fields that they may set.

use super::change::{self, Change};
use super::composer::languages::{self, Location, TranslatedMessage};
use super::composer::placeholders;
use super::control_group::{self, FIELD_BEFORE};
use super::edit::{apply_rule, rule_field};
use super::inputs::{Input, Kind, placement_label};
use super::offer_settings::{self, Group};
use super::{active_playbook, message, offer_path, partner, working_draft};
use crate::api_client::ApiError;
use crate::form::{self, Form};
use crate::layout::MenuItem;
use crate::page_context::{IdPath, PageContext};
use crate::rules::RuleField;
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use engine::measurement::own_control::ControlGroup;
use maud::{Html, html};
use node_api::message_test::MessagePreview;
use node_api::playbook_edit::ItemEdit;
use node_api::proposal::{PARTNER_KEYS, PartnerOffer};
use node_api::value::plain_text;
use node_playbooks::files::price_check::with_placeholder;
use node_web::access::rights::Right;
use playbook::Playbook;
use playbook::contents::ANY_CHANNEL;
use serde_json::{Value as Json, json};

const RULES: [[&str; 2]; 3] = [["rules", "eligible"], ["rules", "applicable"], ["rules", "suitable"]];
/// Proposed when the playbook declares no channels.
const DEFAULT_CHANNELS: [&str; 5] = ["sms", "email", "push", "app", "web"];

/// `GET /console/offers/new`, `GET /console/offers/id/{id}/edit`
pub(super) async fn show(context: PageContext) -> Result<HttpResponse, ApiError> {
    let mut form = Form::from_pairs(&[("copy_of", context.query().text("from"))]);
    let editor = Editor::open(&context, &mut form).await?;
    Ok(Box::pin(editor.page(&form)).await)
}

/// `POST` to the same addresses.
pub(super) async fn save(context: PageContext, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let mut form = context.read_form(payload).await?;
    let editor = Editor::open(&context, &mut form).await?;
    if form.has("fragment") {
        return Ok(context.respond(&Box::pin(editor.preview(&form)).await));
    }
    if let Some(price) = editor.item["price"].as_f64().filter(|_| form.text("do") == "placeholder") {
        let is_text = |name: &str| {
            name.contains("content.") && !["image", "logo", "link"].iter().any(|key| name.ends_with(key))
        };
        for (name, text) in std::mem::take(&mut form).pairs() {
            form.add(name, if is_text(name) { with_placeholder(text, price) } else { text.clone() });
        }
        form.set("do", "review");
    }
    if change::is_submitted(&form) && editor.is_partner {
        editor.validate(&form);
        let edit = editor.edit(&form);
        if form.is_valid()
            && let Some(response) = partner::propose(&context, &form, edit).await?
        {
            return Ok(response);
        }
    } else if change::is_submitted(&form) {
        // The review page sends the id back, so that a second click on Publish creates no second offer.
        form.set("new_id", &editor.id);
        editor.validate(&form);
        let verb = if editor.is_new { "Create" } else { "Change" };
        let name = form.text("title");
        let summary = format!("{verb} offer {}", if name.is_empty() { editor.id.as_str() } else { name });
        let mut edits = vec![editor.edit(&form)];
        if editor.is_new || control_group::is_changed(&form) {
            edits.extend(
                control_group::edit(ControlGroup::Offer(&editor.id), &context, editor.playbook, &form)
                    .await?,
            );
        }
        if form.is_valid() {
            match change::submit(
                &context,
                &form,
                Change { summary, edits, success_path: offer_path(&editor.id) },
            )
            .await?
            {
                Ok(response) => return Ok(response),
                Err(rejection) => rejection.report(&form, &format!("offers.{}", editor.id)),
            }
        }
    }
    Ok(Box::pin(editor.page(&form)).await)
}

struct Editor<'a> {
    context: &'a PageContext,
    playbook: &'a Playbook,
    id: String,
    is_new: bool,
    is_partner: bool,
    /// False if the operator has hidden the rules from the partner.
    has_rules: bool,
    /// The offer before the form's changes, with an empty variant for each language that the form adds.
    item: Json,
    basics: Vec<Input>,
    /// The offer's name in other languages.
    titles: Vec<Input>,
    /// Keyed by channel, placement or `default`.
    texts: Vec<(String, TranslatedMessage)>,
    setting_groups: Vec<Group>,
    rules: [RuleField; 3],
}

impl<'a> Editor<'a> {
    /// Loads the offer, and prefills the fields that the form does not have yet.
    async fn open(context: &'a PageContext, form: &mut Form) -> Result<Self, ApiError> {
        let is_partner = context.caller.partner().is_some();
        let is_first_load = !form.has(form::TOKEN_FIELD);
        let (playbook, partner_offers) = match context.formatter.playbook() {
            Some(playbook) if is_partner => (playbook, partner::offers(context).await?),
            _ => (context.require(Right::Draft).and_then(|()| active_playbook(context))?, Vec::new()),
        };

        let edited_id = context.request.match_info().load::<IdPath>().ok().map(|IdPath { id }| id);
        let source = edited_id.clone().or_else(|| form.raw("copy_of")).filter(|id| !id.is_empty());
        let mut item = match &source {
            Some(id) if is_partner => {
                let mut item = partner::find(&partner_offers, id)?.item.clone();
                item["id"] = id.as_str().into();
                item
            }
            Some(id) => change::item(context, Some(form), "offers", id).await?,
            None => json!({}),
        };

        if is_first_load && let Some(id) = &source {
            if edited_id.is_none() {
                form.set("title", format!("Copy of {}", context.formatter.offer(id)));
                form.set("valid.from", "");
                form.set("valid.to", "");
            }
            if !is_partner {
                control_group::prefill(ControlGroup::Offer(id), playbook, form);
            }
            for channel in &offer_channels(playbook, &item) {
                form.add("channels", channel);
            }
        } else if is_first_load {
            let audience = context.query().text("audience").to_owned();
            if !is_partner && playbook.audiences.contains_key(audience.as_str()) {
                item["rules"] = json!({"eligible": format!("in_audience('{audience}')")});
            }
            for language in &playbook.languages.translated {
                form.add("languages", language);
            }
        }

        languages::add(&mut item, form);
        let variant_count = item["variants"].as_array().map_or(0, Vec::len);
        let mut titles = Vec::new();
        for index in 0..variant_count {
            titles.push(Input::new(&item, &["variants", &index.to_string(), "title"], Kind::Text));
        }
        let mut texts = Vec::new();
        for placement in placements(playbook, &item) {
            let message = TranslatedMessage::new(playbook, &item, &placement, Location::ByChannel, form);
            texts.push((placement, message));
        }

        let mut basics = basics(playbook, &item);
        let mut setting_groups = offer_settings::groups(playbook, &item, &basics);
        if is_partner {
            basics.retain(|input| PARTNER_KEYS.contains(&input.path[0].as_str()));
            let mut fee = Input::new(&item, &["partner_pays"], Kind::Number);
            (fee.unit, fee.hint) =
                (playbook.tenant.currency.to_string(), "What you pay for each acceptance.".to_owned());
            basics.insert(2, fee);
            setting_groups.clear();
        }

        let name = form.text("title");
        let is_taken =
            |id: &str| playbook.offer(id).is_some() || partner_offers.iter().any(|offer| offer.id == id);
        let new_id = || match (context.caller.partner(), form.text("new_id")) {
            (Some(partner), _) => form::unique_slug(&format!("{partner} {name}"), is_taken),
            (_, "") => form::unique_slug(name, is_taken),
            (_, id) => id.to_owned(),
        };
        let is_new = edited_id.is_none();

        let rules = RULES.map(|path| rule_field(context, &path, form, &item));
        let id = edited_id.unwrap_or_else(new_id);
        let has_rules =
            !partner_offers.iter().any(|offer: &PartnerOffer| offer.id == id && offer.has_locked_rules);
        let editor = Editor {
            context,
            playbook,
            id,
            is_new,
            is_partner,
            has_rules,
            item,
            basics,
            titles,
            texts,
            setting_groups,
            rules,
        };
        editor.fields().for_each(|input| input.prefill(form));
        Ok(editor)
    }

    /// All inputs but the texts.
    fn fields(&self) -> impl Iterator<Item = &Input> {
        self.basics
            .iter()
            .chain(&self.titles)
            .chain(self.setting_groups.iter().flat_map(|group| &group.inputs))
    }

    /// Rejects input that the compiler would accept but that is almost certainly unintended.
    fn validate(&self, form: &Form) {
        if self.is_new {
            form.required("title");
        }
        if self.is_new && !self.is_partner {
            form.required(&format!("value.{}", self.playbook.kpi));
        }
        let selected_channels = form.all("channels");
        if selected_channels.is_empty() {
            form.fail("channels", "Choose at least one channel.");
        }
        let has_default = !self.item["content"][ANY_CHANNEL].is_null();
        for (placement, texts) in
            self.texts.iter().filter(|(placement, _)| selected_channels.contains(&placement.as_str()))
        {
            let had_no_text = !self.item["id"].is_null()
                && self.item["content"][placement].is_null()
                && offer_channels(self.playbook, &self.item).contains(placement);
            if !has_default && !had_no_text && texts.original().content(form).is_null() {
                form.fail(texts.original().main_field(), "Write a text, or untick this channel.");
            }
        }
    }

    /// Builds the edit from the form's values. Records field errors in the form.
    fn edit(&self, form: &Form) -> ItemEdit {
        let mut item = self.item.clone();
        let selected_channels = form.all("channels");
        let texts = self.texts.iter().filter(|(placement, _)| {
            !is_channel(placement) || selected_channels.contains(&placement.as_str())
        });
        self.fields().for_each(|input| input.apply(form, &mut item));
        texts.for_each(|(_, texts)| texts.apply(form, &mut item));
        self.rules.iter().zip(&RULES).for_each(|(rule, path)| apply_rule(rule, path, form, &mut item));
        let before = offer_channels(self.playbook, &self.item);
        if self.item["id"].is_null()
            || before.len() != selected_channels.len()
            || !before.iter().all(|channel| selected_channels.contains(&channel.as_str()))
        {
            item["channels"] = selected_channels.into();
        }
        languages::remove_empty(&mut item);
        if self.is_new {
            ItemEdit::create("offers", &self.id, item)
        } else {
            ItemEdit::replace("offers", &self.id, item)
        }
    }

    async fn preview(&self, form: &Form) -> Html {
        // Errors are shown when the form is submitted, not while it is being filled in.
        let draft = form.clone();
        let has_changes = self.is_new || form.has(form::TOKEN_FIELD);
        let edits =
            working_draft::with_edits(self.context, has_changes.then(|| self.edit(&draft)).as_slice());
        let request = MessagePreview { offer: self.id.as_str().into(), edits, ..MessagePreview::default() };
        let messages = if form.has("channels") {
            if self.is_partner {
                partner::messages(self.context, &self.edit(&draft).item.unwrap_or_default())
            } else {
                message::panel(self.context, Some(form), request).await
            }
        } else {
            html! {
                p.quiet { "Tick a channel and write its text to see it here." }
                button.no-js name="do" value="preview" formnovalidate { "Update preview" }
            }
        };
        html! { div #preview-panel { (messages) } }
    }

    async fn page(&self, form: &Form) -> HttpResponse {
        let context = self.context;
        let title = if self.is_new {
            "New offer".to_owned()
        } else {
            format!(
                "Edit {}",
                self.item["title"].as_str().map_or_else(|| context.formatter.offer(&self.id), str::to_owned)
            )
        };
        let fields =
            |inputs: &[Input]| html! { div.fields { @for input in inputs { (input.render(form)) } } };
        let review = html! { button.primary name="do" value="review" { (if self.is_partner { "Send proposal" } else { "Review" }) } };
        let [eligible, applicable, suitable] = &self.rules;
        let eligibility = eligible.show_with_reach(context, "Eligibility").await;
        let preview = self.preview(form).await;
        let control_hint = "They never get the offer, so that reports can show what it adds.";
        let body = html! {
            form.offer-editor method="post" action=(context.request.path()) {
                (Header::new(&title).back_to(MenuItem::Offers).actions(&review))
                (context.form_fields()) (change::base_field(context, Some(form))) (form.errors())
                input type="hidden" name="copy_of" value=(form.text("copy_of"));
                input type="hidden" name=(FIELD_BEFORE) value=(form.text(FIELD_BEFORE));
                div.columns {
                    div {
                        (ui::card("Basics", fields(&self.basics)))
                        @if self.has_rules { (ui::card("Who can get it", html! {
                            (eligibility)
                            details open[self.rules[1..].iter().any(|rule| rule.is_editing() || rule.rule().is_err())] {
                                summary { "Applicability and suitability" }
                                (applicable.show(context, "Applicability: does it make sense now?"))
                                (suitable.show(context, "Suitability: is it right for this customer?"))
                            }
                        })) }
                        (self.messages(form))
                        @if !self.is_partner {
                            (ui::card("Control group", html! {
                                div.fields {
                                    (control_group::field(form, control_hint)) div {}
                                }
                            }))
                            (ui::card("More settings", html! { @for group in &self.setting_groups {
                                details.setting-group open[group.inputs.iter().any(|input| form.error(&input.name).is_some())] {
                                    summary { (group.title) " " span.note { (group.description) } } (fields(&group.inputs))
                                }
                            } }))
                        }
                        div.actions { (review) }
                    }
                    div.sticky { (ui::card("Preview", preview)) }
                }
            }
            (placeholders::picker(context, self.playbook, &placeholders::OFFER_PLACEHOLDERS))
        };
        context.form_page(&title, MenuItem::Offers, &body, form)
    }

    fn messages(&self, form: &Form) -> Html {
        let selected_channels = form.all("channels");
        let body = html! {
            p.hint {
                "Tick the channels and write their texts. " code { "{{ price }}" } " always shows the current price. "
                "Customers get the first text unless there is one in their language."
            }
            div #f-channels {
                @if let Some(error) = form.error("channels") { (ui::notice(Tone::Bad, error)) }
                @for (placement, texts) in &self.texts {
                    div.channel-texts {
                        @if is_channel(placement) {
                            label.choice {
                                input type="checkbox" name="channels" value=(placement)
                                checked[selected_channels.contains(&placement.as_str())]; (placement_label(placement))
                            }
                        } @else { h3 { (placement_label(placement)) } }
                        (texts.show(form))
                    }
                }
            }
            div.fields {
                @for input in &self.titles { (input.render(form)) }
                (languages::chooser(&self.item, form))
            }
        };
        ui::card("Channels and texts", body)
    }
}

fn basics(playbook: &Playbook, item: &Json) -> Vec<Input> {
    let currency = &*playbook.tenant.currency;
    let date = |key: &str| {
        if item["valid"][key].as_str().is_none_or(|day| day.len() == 10) { Kind::Date } else { Kind::Text }
    };
    let fields: [(&[&str], Kind, &str, &str); 10] = [
        (&["title"], Kind::Text, "", ""),
        (&["price"], Kind::Number, currency, "What the customer pays."),
        (&["period"], periods(), "", "For a plan. Plans are compared by their price for a month."),
        (
            &["value", &playbook.kpi],
            Kind::Formula,
            "",
            "What one acceptance is worth to us. Offers are ranked by it.",
        ),
        (&["cost"], Kind::Number, currency, "What one acceptance costs us."),
        (&["valid", "from"], date("from"), "", "Empty: at once."),
        (&["valid", "to"], date("to"), "", "Empty: no end."),
        (&["prior", "default"], Kind::Percent, "%", "Used until responses come in. Empty: 1 %."),
        (&["lever"], Kind::Number, "%", "20 makes it count 1.2 times in the ranking. At -100 it comes last."),
        (
            &["outcome"],
            Kind::Select(crate::results::goal::choices(playbook, [])),
            "",
            "The headline of its results.",
        ),
    ];
    let input = |(path, kind, unit, hint): (&[&str], Kind, &str, &str)| {
        let mut input = Input::new(item, path, kind);
        (input.unit, input.hint) = (unit.to_owned(), hint.to_owned());
        input
    };
    let order = offer_settings::input(playbook, item, "order", "").filter(|_| !playbook.orders.is_empty());
    let mut inputs = Vec::from_iter(fields.into_iter().map(input).chain(order));

    let other_kpis = playbook.kpis.keys().filter(|kpi| **kpi != playbook.kpi);
    let hint = "Without it, the offer stops if this KPI becomes the active one.";
    let position = inputs.iter().position(|input| input.path[0] == "value").map_or(0, |index| index + 1);
    inputs
        .splice(position..position, other_kpis.map(|kpi| input((&["value", kpi], Kind::Formula, "", hint))));
    inputs
}

#[rustfmt::skip]
fn periods() -> Kind {
    let periods = [
        ("day", "Every day"), ("week", "Every week"), ("14d", "Every 14 days"), ("28d", "Every 28 days"), ("month", "Every month"),
        ("90d", "Every 90 days"), ("180d", "Every 180 days"), ("year", "Every year"),
    ];
    Kind::Choice(periods.map(|(value, label)| (value.to_owned(), label.to_owned())).into())
}

/// The fields that a publisher sets when approving a partner's offer.
pub(super) fn publisher_inputs(playbook: &Playbook, item: &Json) -> Vec<Input> {
    let mut fields = basics(playbook, item);
    fields.retain(|input| ["value", "prior", "order"].contains(&input.path[0].as_str()));
    fields
}

fn is_channel(placement: &str) -> bool {
    placement != ANY_CHANNEL && !placement.contains(':')
}

/// The channels that the offer lists, or all channels if it lists none.
fn offer_channels(playbook: &Playbook, item: &Json) -> Vec<String> {
    match item["channels"].as_array().filter(|explicit_channels| !explicit_channels.is_empty()) {
        Some(explicit_channels) => explicit_channels.iter().map(plain_text).collect(),
        None => placements(playbook, item).into_iter().filter(|placement| is_channel(placement)).collect(),
    }
}

/// Every channel or placement that the offer can have a text for, outbound channels first.
fn placements(playbook: &Playbook, item: &Json) -> Vec<String> {
    let declared =
        playbook.channels.iter().filter(|(_, channel)| !channel.orders_only).map(|(name, _)| &**name);
    let defaults = DEFAULT_CHANNELS.into_iter().filter(|_| playbook.channels.is_empty());
    let explicit_channels = item["channels"].as_array().into_iter().flatten().filter_map(Json::as_str);
    let owners = item["variants"].as_array().into_iter().flatten().chain([item]);
    let with_content = owners
        .filter_map(|owner| owner["content"].as_object())
        .flat_map(|content| content.keys().map(String::as_str));
    let mut keys = Vec::from_iter(declared.chain(defaults).chain(explicit_channels).chain(with_content));
    keys.sort_by_key(|placement| {
        (
            !is_channel(placement),
            !playbook.is_sms(placement),
            playbook.adapter(placement).is_none(),
            *placement,
        )
    });
    keys.dedup();
    keys.into_iter().map(str::to_owned).collect()
}
