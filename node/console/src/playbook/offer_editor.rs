//! The form that creates, duplicates and changes an offer, with its texts by channel and language and its control group.
//!
//! Partners use it to propose offers, with the fields that they may set.

use super::change::{self, Change};
use super::composer::languages::{self, Location, TranslatedMessage};
use super::composer::placeholders;
use super::edit::{apply_rule, rule_field};
use super::inputs::{self, Input, Kind, placement_label};
use super::offer_settings::{self, Group};
use super::{active_playbook, message, offer_path, partner, working_draft};
use crate::api_client::ApiError;
use crate::form::{self, Form};
use crate::layout::MenuItem;
use crate::numbers;
use crate::page_context::{IdPath, Visit};
use crate::rules::RuleField;
use crate::ui::{self, Header, Tone};
use actix_web::{HttpResponse, web};
use maud::{Markup, html};
use node_api::message_test::MessagePreview;
use node_api::playbook_edit::ItemEdit;
use node_api::proposal::{PARTNER_KEYS, PartnerOffer};
use node_api::value::plain_text;
use node_playbooks::price_check::with_placeholder;
use node_web::access::rights::Right;
use node_web::page_session::CONSOLE_PREFIX;
use playbook::Playbook;
use playbook::contents::ANY_CHANNEL;
use playbook::experiments::Holdout;
use serde_json::{Value as Json, json};

const RULES: [[&str; 2]; 3] = [["rules", "eligible"], ["rules", "applicable"], ["rules", "suitable"]];
/// Proposed when the playbook declares no channels.
const USUAL_CHANNELS: [&str; 5] = ["sms", "email", "push", "app", "web"];

/// The holdout that is for this offer alone.
pub(super) fn control_group<'a>(playbook: &'a Playbook, offer: &str) -> Option<&'a Holdout> {
    let rule = control_rule(offer);
    playbook
        .holdouts
        .iter()
        .find(|group| group.matches.as_ref().is_some_and(|own| *own.public_text() == *rule))
}

fn control_rule(offer: &str) -> String {
    format!("c.offer == '{}'", offer.replace('\\', "\\\\").replace('\'', "\\'"))
}

/// `GET /console/offers/new`, `GET /console/offers/id/{id}/edit`
pub(super) async fn show(visit: Visit) -> Result<HttpResponse, ApiError> {
    let mut form = Form::from_pairs(&[("copy_of", visit.query().text("from"))]);
    let editor = Editor::open(&visit, &mut form).await?;
    Ok(Box::pin(editor.page(&form)).await)
}

/// `POST` to the same addresses.
pub(super) async fn save(visit: Visit, payload: web::Payload) -> Result<HttpResponse, ApiError> {
    let mut form = visit.read_form(payload).await?;
    let editor = Editor::open(&visit, &mut form).await?;
    if form.has("fragment") {
        return Ok(visit.answer(&Box::pin(editor.preview(&form)).await));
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
        editor.check(&form);
        let edit = editor.edit(&form);
        if form.is_valid()
            && let Some(response) = partner::propose(&visit, &form, edit).await?
        {
            return Ok(response);
        }
    } else if change::is_submitted(&form) {
        // The review page sends the id back, so that a second click on Publish creates no second offer.
        form.set("new_id", &editor.id);
        editor.check(&form);
        let (verb, name) = (if editor.is_new { "Create" } else { "Change" }, form.text("title"));
        let summary = format!("{verb} offer {}", if name.is_empty() { editor.id.as_str() } else { name });
        let mut edits = vec![editor.edit(&form)];
        edits.extend(editor.control_edit(&form).await?);
        if form.is_valid() {
            match change::submit(
                &visit,
                &form,
                Change { summary, edits, success_path: offer_path(&editor.id) },
            )
            .await?
            {
                Ok(response) => return Ok(response),
                Err(rejected) => rejected.report(&form, &format!("offers.{}", editor.id)),
            }
        }
    }
    Ok(Box::pin(editor.page(&form)).await)
}

struct Editor<'a> {
    visit: &'a Visit,
    playbook: &'a Playbook,
    id: String,
    is_new: bool,
    is_partner: bool,
    /// False if the operator keeps the rules from a partner.
    has_rules: bool,
    /// Before the form's changes, with an empty variant for each language that the form adds.
    item: Json,
    basics: Vec<Input>,
    /// The offer's name in other languages.
    titles: Vec<Input>,
    /// By channel, placement or `default`.
    texts: Vec<(String, TranslatedMessage)>,
    others: Vec<Group>,
    rules: [RuleField; 3],
}

impl<'a> Editor<'a> {
    /// Fills in what the form does not have yet.
    async fn open(visit: &'a Visit, form: &mut Form) -> Result<Self, ApiError> {
        let (is_partner, is_fresh) = (visit.caller.partner().is_some(), !form.has(form::TOKEN_FIELD));
        let (playbook, own) = match visit.formatter.playbook().filter(|_| is_partner) {
            Some(playbook) => (playbook, partner::offers(visit).await?),
            None => (visit.require(Right::Draft).and_then(|()| active_playbook(visit))?, Vec::new()),
        };
        let edited = visit.request.match_info().load::<IdPath>().ok().map(|IdPath { id }| id);
        let source = edited.clone().or_else(|| form.raw("copy_of")).filter(|id| !id.is_empty());
        let mut item = match &source {
            Some(id) if is_partner => {
                let mut item = partner::find(&own, id)?.item.clone();
                item["id"] = id.as_str().into();
                item
            }
            Some(id) => change::item(visit, Some(form), "offers", id).await?,
            None => json!({}),
        };
        if let Some(id) = source.as_ref().filter(|_| is_fresh && edited.is_none()) {
            form.set("title", format!("Copy of {}", visit.formatter.offer(id)));
            ["valid.from", "valid.to"].into_iter().for_each(|name| form.set(name, ""));
        }
        if is_fresh {
            let audience = visit.query().text("audience").to_owned();
            if playbook.audiences.contains_key(audience.as_str()) && source.is_none() && !is_partner {
                item["rules"] = json!({"eligible": format!("in_audience('{audience}')")});
            }
            let group = source.as_ref().filter(|_| !is_partner).and_then(|id| control_group(playbook, id));
            form.set(
                "control",
                group.map(|it| numbers::to_input_value(f64::from(it.buckets) / 100.0)).unwrap_or_default(),
            );
            let channels = if source.is_some() { offered_in(playbook, &item) } else { Vec::new() };
            channels.iter().for_each(|channel| form.add("channels", channel));
            let languages = playbook.languages.translated.iter().filter(|_| source.is_none());
            languages.for_each(|language| form.add("languages", language));
        }
        languages::add(&mut item, form);
        let variants =
            Vec::from_iter((0..item["variants"].as_array().map_or(0, Vec::len)).map(|at| at.to_string()));
        let titles =
            variants.iter().map(|at| Input::new(&item, &["variants", at, "title"], Kind::Text)).collect();
        let texts = places(playbook, &item)
            .into_iter()
            .map(|place| {
                (place.clone(), TranslatedMessage::new(playbook, &item, &place, Location::ByChannel, form))
            })
            .collect();
        let mut basics = basics(playbook, &item);
        let mut others = offer_settings::groups(playbook, &item, &basics);
        if is_partner {
            basics.retain(|input| PARTNER_KEYS.contains(&input.path[0].as_str()));
            let mut fee = Input::new(&item, &["partner_pays"], Kind::Number);
            (fee.unit, fee.hint) =
                (playbook.tenant.currency.to_string(), "What you pay for each acceptance.".to_owned());
            basics.insert(2, fee);
            others.clear();
        }
        let name = form.text("title");
        // A proposal with the same name is replaced, so that a second click creates no second one.
        let is_taken = |id: &str| {
            playbook.offer(id).is_some() || own.iter().any(|one| one.id == id && partner::title(one) != name)
        };
        let new_id = || match (visit.caller.partner(), form.text("new_id")) {
            (Some(partner), _) => form::unique_slug(&format!("{partner} {name}"), is_taken),
            (_, "") => form::unique_slug(name, is_taken),
            (_, id) => id.to_owned(),
        };
        let (is_new, rules) = (edited.is_none(), RULES.map(|path| rule_field(visit, &path, form, &item)));
        let id = edited.unwrap_or_else(new_id);
        let has_rules = !own.iter().any(|one: &PartnerOffer| one.id == id && one.has_locked_rules);
        let editor = Editor {
            visit,
            playbook,
            id,
            is_new,
            is_partner,
            has_rules,
            item,
            basics,
            titles,
            texts,
            others,
            rules,
        };
        editor.fields().for_each(|input| input.prefill(form));
        Ok(editor)
    }

    /// All inputs but the texts.
    fn fields(&self) -> impl Iterator<Item = &Input> {
        self.basics.iter().chain(&self.titles).chain(self.others.iter().flat_map(|group| &group.inputs))
    }

    /// What the compiler would accept, but nobody means.
    fn check(&self, form: &Form) {
        if self.is_new {
            form.required("title");
        }
        if self.is_new && !self.is_partner {
            form.required(&format!("value.{}", self.playbook.kpi));
        }
        let chosen = form.all("channels");
        if chosen.is_empty() {
            form.fail("channels", "Choose at least one channel.");
        }
        let has_default = !self.item["content"][ANY_CHANNEL].is_null();
        for (place, texts) in self.texts.iter().filter(|(place, _)| chosen.contains(&place.as_str())) {
            let had_none = !self.item["id"].is_null()
                && self.item["content"][place].is_null()
                && offered_in(self.playbook, &self.item).contains(place);
            if !has_default && !had_none && texts.original().content(form).is_null() {
                form.fail(texts.original().main_field(), "Write a text, or untick this channel.");
            }
        }
    }

    /// The offer as the form has it. Records the errors of fields.
    fn edit(&self, form: &Form) -> ItemEdit {
        let (mut item, chosen) = (self.item.clone(), form.all("channels"));
        let texts =
            self.texts.iter().filter(|(place, _)| !is_channel(place) || chosen.contains(&place.as_str()));
        self.fields().for_each(|input| input.apply(form, &mut item));
        texts.for_each(|(_, texts)| texts.apply(form, &mut item));
        self.rules.iter().zip(&RULES).for_each(|(rule, path)| apply_rule(rule, path, form, &mut item));
        let before = offered_in(self.playbook, &self.item);
        if self.item["id"].is_null()
            || before.len() != chosen.len()
            || !before.iter().all(|one| chosen.contains(&one.as_str()))
        {
            item["channels"] = chosen.into();
        }
        languages::remove_empty(&mut item);
        if self.is_new {
            ItemEdit::create("offers", &self.id, item)
        } else {
            ItemEdit::replace("offers", &self.id, item)
        }
    }

    /// A group that is resized keeps its salt, and so its members.
    async fn control_edit(&self, form: &Form) -> Result<Option<ItemEdit>, ApiError> {
        let share = form.number("control").unwrap_or_default();
        if !(0.0..100.0).contains(&share) {
            form.fail("control", "Enter at least 0 and less than 100.");
        }
        let share_json = inputs::number(share / 100.0);
        Ok(match control_group(self.playbook, &self.id) {
            _ if !self.is_new && form.text("control") == form.text("control_before") => None,
            Some(group) if share == 0.0 => Some(ItemEdit::remove("holdouts", &group.id)),
            Some(group) => {
                let mut item = change::item(self.visit, Some(form), "holdouts", &group.id).await?;
                item["share"] = share_json;
                Some(ItemEdit::replace("holdouts", &group.id, item))
            }
            None if share == 0.0 => None,
            None => {
                let id = format!("{}-control", self.id);
                Some(ItemEdit::create(
                    "holdouts",
                    &id,
                    json!({"share": share_json, "salt": id, "match": control_rule(&self.id)}),
                ))
            }
        })
    }

    async fn preview(&self, form: &Form) -> Markup {
        // Errors are shown when the form is submitted, not while it is being filled in.
        let draft = form.clone();
        let has_changes = self.is_new || form.has(form::TOKEN_FIELD);
        let edits = working_draft::with_edits(self.visit, has_changes.then(|| self.edit(&draft)).as_slice());
        let question = MessagePreview { offer: self.id.as_str().into(), edits, ..MessagePreview::default() };
        let messages = match form.has("channels") {
            true if self.is_partner => {
                partner::messages(self.visit, &self.edit(&draft).item.unwrap_or_default())
            }
            true => message::panel(self.visit, Some(form), question).await,
            false => html! {
                p.quiet { "Tick a channel and write its text to see it here." }
                button.no-js name="do" value="preview" formnovalidate { "Update preview" }
            },
        };
        html! { div #preview-panel { (messages) } }
    }

    async fn page(&self, form: &Form) -> HttpResponse {
        let visit = self.visit;
        let title = if self.is_new {
            "New offer".to_owned()
        } else {
            format!(
                "Edit {}",
                self.item["title"].as_str().map_or_else(|| visit.formatter.offer(&self.id), str::to_owned)
            )
        };
        let fields =
            |inputs: &[Input]| html! { div.fields { @for input in inputs { (input.render(form)) } } };
        let review = html! { button.primary name="do" value="review" { (if self.is_partner { "Send proposal" } else { "Review" }) } };
        let [eligible, applicable, suitable] = &self.rules;
        let (eligibility, preview) =
            (eligible.show_with_reach(visit, "Eligibility").await, self.preview(form).await);
        let control_hint = "They never get the offer, so that reports can show what it adds.";
        let body = html! {
            form.offer-editor method="post" action=(visit.request.path()) {
                (Header::new(&title).back("Offers", &format!("{CONSOLE_PREFIX}/offers")).actions(&review))
                (visit.form_fields()) (change::base_field(visit, Some(form))) (form.errors())
                input type="hidden" name="copy_of" value=(form.text("copy_of"));
                input type="hidden" name="control_before"
                value=(form.raw("control_before").or_else(|| form.raw("control")).unwrap_or_default());
                div.columns {
                    div {
                        (ui::card("Basics", fields(&self.basics)))
                        @if self.has_rules { (ui::card("Who can get it", html! {
                            (eligibility)
                            details open[self.rules[1..].iter().any(|rule| rule.is_editing() || rule.rule().is_err())] {
                                summary { "Applicability and suitability" }
                                (applicable.show(visit, "Applicability: does it make sense now?"))
                                (suitable.show(visit, "Suitability: is it right for this customer?"))
                            }
                        })) }
                        (self.messages(form))
                        @if !self.is_partner {
                            (ui::card("Control group", html! {
                                div.fields {
                                    (form.field("control", "Control group size").unit("%").placeholder("None")
                                        .hint(control_hint).number()) div {}
                                }
                            }))
                            (ui::card("More settings", html! { @for group in &self.others {
                                details.setting-group open[group.inputs.iter().any(|input| form.error(&input.name).is_some())] {
                                    summary { (group.title) " " span.note { (group.about) } } (fields(&group.inputs))
                                }
                            } }))
                        }
                        div.actions { (review) }
                    }
                    div.sticky { (ui::card("Preview", preview)) }
                }
            }
            (placeholders::picker(visit, self.playbook, &placeholders::OFFER_PLACEHOLDERS))
        };
        visit.form_page(&title, MenuItem::Offers, &body, form)
    }

    fn messages(&self, form: &Form) -> Markup {
        let chosen = form.all("channels");
        let body = html! {
            p.hint {
                "Tick the channels and write their texts. " code { "{{ price }}" } " always shows the current price. "
                "Customers get the first text unless there is one in their language."
            }
            div #f-channels {
                @if let Some(error) = form.error("channels") { (ui::notice(Tone::Bad, error)) }
                @for (place, texts) in &self.texts {
                    div.channel-texts {
                        @if is_channel(place) {
                            label.choice {
                                input type="checkbox" name="channels" value=(place)
                                checked[chosen.contains(&place.as_str())]; (placement_label(place))
                            }
                        } @else { h3 { (placement_label(place)) } }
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
    let fields: [(&[&str], Kind, &str, &str); 7] = [
        (&["title"], Kind::Text, "", ""),
        (&["price"], Kind::Number, currency, "What the customer pays."),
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
    ];
    let input = |(path, kind, unit, hint): (&[&str], Kind, &str, &str)| {
        let mut input = Input::new(item, path, kind);
        (input.unit, input.hint) = (unit.to_owned(), hint.to_owned());
        input
    };
    let order = offer_settings::input(playbook, item, "order", "").filter(|_| !playbook.orders.is_empty());
    fields.into_iter().map(input).chain(order).collect()
}

/// What a publisher sets when approving a partner's offer.
pub(super) fn terms(playbook: &Playbook, item: &Json) -> Vec<Input> {
    let mut terms = basics(playbook, item);
    terms.retain(|input| ["value", "prior", "order"].contains(&input.path[0].as_str()));
    terms
}

fn is_channel(place: &str) -> bool {
    place != ANY_CHANNEL && !place.contains(':')
}

/// The channels that the offer names, or else all.
fn offered_in(playbook: &Playbook, item: &Json) -> Vec<String> {
    match item["channels"].as_array().filter(|named| !named.is_empty()) {
        Some(named) => named.iter().map(plain_text).collect(),
        None => places(playbook, item).into_iter().filter(|place| is_channel(place)).collect(),
    }
}

/// All that an offer can have a text for, those channels first that send.
fn places(playbook: &Playbook, item: &Json) -> Vec<String> {
    let declared =
        playbook.channels.iter().filter(|(_, channel)| !channel.orders_only).map(|(name, _)| &**name);
    let usual = USUAL_CHANNELS.into_iter().filter(|_| playbook.channels.is_empty());
    let named = item["channels"].as_array().into_iter().flatten().filter_map(Json::as_str);
    let owners = item["variants"].as_array().into_iter().flatten().chain([item]);
    let written =
        owners.filter_map(|owner| owner["content"].as_object()).flat_map(|it| it.keys().map(String::as_str));
    let mut places = Vec::from_iter(declared.chain(usual).chain(named).chain(written));
    places.sort_by_key(|place| {
        (!is_channel(place), !playbook.is_sms(place), playbook.adapter(place).is_none(), *place)
    });
    places.dedup();
    places.into_iter().map(str::to_owned).collect()
}
