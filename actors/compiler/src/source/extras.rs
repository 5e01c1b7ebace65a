//! The optional parts of an offer as written, and the sections that belong to them.

use super::fields::Fields;
use super::read::order_text;
use super::{Located, OrderText, PlanQuantity, PricePlan, Text, sections};
use playbook::base::value::Value;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

sections! {
    /// The rarely used keys of an offer
    Extras {
        requires: Vec<Text>, excludes: Vec<Text>, follows: Vec<Text>, components: Vec<Text>,
        volume: Option<Located<f64>>, place: Option<Place>, hours: Vec<OpenHours>, trigger: Option<Trigger>,
        partner_pays: Option<Located<f64>>, audience_min: Option<Located<i64>>, variants: Vec<Variant>,
        /// This and the following fields are omitted from the canonical form when unset, to keep playbook ids stable.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        price_plan: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        journey_only: Option<Located<bool>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        use_case: Option<Text>,
        /// The response window by channel; `default` applies to all others.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        answer_within: BTreeMap<String, Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        order: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        cost: Option<Located<f64>>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        accepted_by: Option<AcceptedBy>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        campaign_only: Option<Located<bool>>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        learn: Option<Located<bool>>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        on_done: Option<Box<OrderText>>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        on_failed: Option<Box<OrderText>>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        outcome: Option<Text>,
        /// Since `ClusterVersion::V4`.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        lasts: Option<Text>,
        /// Since `ClusterVersion::V4`. No key sets it.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        catalogue: Option<super::catalogues::Membership>,
    }
    /// `accepted_by` of an offer
    AcceptedBy {
        event: Text, when: Option<Text>, sum: Option<Text>, at_least: Option<Text>, within: Text,
        reversed_by: Option<Text>, on_reversal: Option<Text>,
    }
    /// `place` of an offer
    Place { lat: Located<f64>, lon: Located<f64>, within_m: Located<f64>, zone: Option<Text>, }
    /// One of an offer's `hours`
    OpenHours {
        local: Vec<Text>, days: Vec<Text>, holidays: Vec<Text>,
        #[serde(rename = "place")] position: Located<()>,
    }
    /// `trigger` of an offer
    Trigger { at: Text, lives: Text, }
    /// One of an offer's `variants`
    Variant {
        language: Option<Text>, tone: Option<Text>, title: Option<Text>, content: BTreeMap<String, Located<Value>>,
        #[serde(rename = "place")] position: Located<()>,
    }
    /// One of `fit`
    Fit {
        usage: Text, min: Option<Located<f64>>, max: Option<Located<f64>>, family: Option<Text>, group: Option<Text>,
    }
    /// One of `partners`
    Partner { id: Text, tags: Vec<Text>, audience_min: Option<Located<i64>>, }
    /// `languages`
    Languages { tag: Option<Text>, tone_tag: Option<Text>, words: BTreeMap<String, LocaleSettings>,
        #[serde(default, skip_serializing_if = "Option::is_none")] default: Option<Text>,
        /// Since `ClusterVersion::V2`.
        #[serde(default, skip_serializing_if = "Option::is_none")] separators: Option<Text>,
    }
    /// The built-in phrases and formats of one of `languages`
    LocaleSettings {
        why_this: Option<Text>, presented_before: Option<Text>, yes: Option<Text>, no: Option<Text>, thousands: Option<Text>, decimal: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")] date: Option<Text>,
        #[serde(default, skip_serializing_if = "Option::is_none")] money: Option<Text>,
        /// Since `ClusterVersion::V3`.
        #[serde(default, skip_serializing_if = "Option::is_none")] because_bought: Option<Text>,
    }
}

/// The optional parts of an offer; `None` when it has none of them.
pub(super) fn extras(fields: &mut Fields<'_>) -> Option<Box<Extras>> {
    let found_before = fields.found_count();
    let extras = Extras {
        requires: fields.texts("requires"),
        excludes: fields.texts("excludes"),
        follows: fields.texts("follows"),
        components: fields.texts("components"),
        volume: fields.number("volume"),
        place: place(fields),
        hours: fields.nested("hours", "hours", open_hours),
        trigger: trigger(fields),
        partner_pays: fields.number("partner_pays"),
        audience_min: fields.int("audience_min"),
        variants: fields.nested("variants", "a variant", variant),
        price_plan: fields.text("price_plan"),
        journey_only: fields.flag("journey_only"),
        use_case: fields.text("use_case"),
        answer_within: fields.text_or_map("answer_within"),
        order: fields.text("order"),
        cost: fields.number("cost"),
        accepted_by: accepted_by(fields),
        campaign_only: fields.flag("campaign_only"),
        learn: fields.flag("learn"),
        on_done: fields.inner("on_done").and_then(order_text),
        on_failed: fields.inner("on_failed").and_then(order_text),
        outcome: fields.text("outcome"),
        lasts: fields.text("lasts"),
        catalogue: None,
    };
    (fields.found_count() > found_before).then(|| Box::new(extras))
}

fn accepted_by(fields: &mut Fields<'_>) -> Option<AcceptedBy> {
    let mut rule = fields.inner("accepted_by")?;
    let event = rule.text("event");
    let within = rule.text("within");
    let when = rule.expression("when");
    let sum = rule.expression("sum");
    let at_least = rule.expression("at_least");
    let reversed_by = rule.text("reversed_by");
    let on_reversal = rule.text("on_reversal");
    rule.close();
    Some(AcceptedBy { event: event?, when, sum, at_least, within: within?, reversed_by, on_reversal })
}

fn place(fields: &mut Fields<'_>) -> Option<Place> {
    let mut place = fields.inner("place")?;
    let lat = place.number("lat");
    let lon = place.number("lon");
    let within_m = place.number("within_m");
    let zone = place.text("zone");
    place.close();
    Some(Place { lat: lat?, lon: lon?, within_m: within_m?, zone })
}

fn open_hours(fields: &mut Fields<'_>) -> Option<OpenHours> {
    let local = fields.texts("local");
    let days = fields.texts("days");
    let holidays = fields.texts("holidays");
    Some(OpenHours { local, days, holidays, position: Located { value: (), at: fields.position() } })
}

fn trigger(fields: &mut Fields<'_>) -> Option<Trigger> {
    let mut trigger = fields.inner("trigger")?;
    let at = trigger.text("at");
    let lives = trigger.text("lives");
    trigger.close();
    Some(Trigger { at: at?, lives: lives? })
}

fn variant(fields: &mut Fields<'_>) -> Option<Variant> {
    let language = fields.text("language");
    let tone = fields.text("tone");
    let title = fields.text("title");
    let position = Located { value: (), at: fields.position() };
    Some(Variant { language, tone, title, content: fields.values("content"), position })
}

pub(super) fn fit(fields: &mut Fields<'_>) -> Option<Fit> {
    let usage = fields.expression("usage");
    let min = fields.number("min");
    let max = fields.number("max");
    let family = fields.text("family");
    let group = fields.text("group");
    Some(Fit { usage: usage?, min, max, family, group })
}

pub(super) fn price_plan(fields: &mut Fields<'_>) -> Option<PricePlan> {
    let id = fields.id("id", "price plan");
    let unit = fields.text("unit");
    let volume = plan_quantity("volume", fields);
    let price = plan_quantity("price", fields);
    let lasts = fields.text("lasts");
    let accept_within = fields.text("accept_within");
    Some(PricePlan { id: id?, unit: unit?, volume: volume?, price: price?, lasts: lasts?, accept_within })
}

fn plan_quantity(key: &'static str, fields: &mut Fields<'_>) -> Option<PlanQuantity> {
    let mut inner = fields.inner(key)?;
    let formula = inner.expression("formula");
    let step = inner.number("step");
    let round = inner.text("round");
    let min = inner.number("min");
    let max = inner.number("max");
    let outside = inner.text("outside");
    inner.close();
    Some(PlanQuantity { formula: formula?, step, round, min, max, outside })
}

pub(super) fn partner(fields: &mut Fields<'_>) -> Option<Partner> {
    let id = fields.id("id", "partner");
    let tags = fields.texts("tags");
    let audience_min = fields.int("audience_min");
    Some(Partner { id: id?, tags, audience_min })
}

pub(super) fn languages(mut fields: Fields<'_>) -> Languages {
    let tag = fields.text("tag");
    let tone_tag = fields.text("tone_tag");
    let separators = fields.text("separators");
    let default = fields.text("default");
    let read = |mut fields: Fields<'_>| {
        let phrases = LocaleSettings {
            why_this: fields.text("why_this"),
            presented_before: fields.text("told_before"),
            because_bought: fields.text("because_bought"),
            yes: fields.text("yes"),
            no: fields.text("no"),
            thousands: fields.text("thousands"),
            decimal: fields.text("decimal"),
            date: fields.text("date"),
            money: fields.text("money"),
        };
        fields.close();
        phrases
    };
    let phrases = fields.maps("words").into_iter().map(|(name, fields)| (name, read(fields))).collect();
    fields.close();
    Languages { tag, tone_tag, words: phrases, default, separators }
}
