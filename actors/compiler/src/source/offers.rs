//! The keys of offers, and of the texts, layouts and price plans that they share.

use super::declare::{keys, maps};
use super::extras::{EXTRAS, Extras};
use super::fields::Fields;
use super::{Located, SmallMap, Text};
use playbook::base::value::Value;
use std::collections::BTreeMap;

maps! {
    /// An offer, or any other message to a customer.
    OFFER: Offer, named("offer"), including(&[&EXTRAS]) => finish_offer {
        /// Its name.
        id: Text = Text, required;
        /// Display name. Default: the id.
        title: Option<Text> = Text;
        /// `own`, or `partner:NAME`.
        owner: Option<Text> = Text => "own";
        /// Offers of one family replace each other, such as data plans. Default: the id.
        family: Option<Text> = Text;
        /// A wider grouping, for weights, levers and suppression.
        group: Option<Text> = Text;
        /// `nothing` hides itself and all offers that rank below it.
        kind: Option<Text> = OneOf(&["offer", "service", "retention", "info", "survey", "nothing"]) => "offer";
        /// Purpose of a contact. `service` and `regulatory` need no consent; nothing that sells may carry them.
        purpose: Option<Text> = Text => "marketing";
        /// Its entry in `calendar`.
        campaign: Option<Text> = Text;
        /// When the offer is available. Default: always.
        ("valid") = Object(&VALIDITY);
        valid_from: Option<Text>;
        valid_to: Option<Text>;
        /// In the tenant's currency.
        price: Option<Located<f64>> = Number;
        /// The value of an acceptance, by KPI. An offer without a positive value in the active KPI is withheld with `no_value`.
        value: SmallMap<Text> = Map(&Expression), title("map of formulas");
        /// Expected acceptance rate before any learning: under `default`, or by channel.
        prior: SmallMap<Located<f64>> = Map(&Number), title("map of numbers"), keyed_by("channels") => {"default": 0.01};
        /// Customer tags and purchases that change the propensity: each entry shifts the log-odds.
        affinity: Vec<Affinity> = List(&Object(&AFFINITY));
        /// Percent on top of the priority. At -100 the offer comes last.
        lever: Option<Located<f64>> = Number => 0;
        /// Who may get the offer. All three must hold.
        ("rules") = Object(&RULES);
        eligible: Option<Text>;
        applicable: Option<Text>;
        suitable: Option<Text>;
        /// Where it may be shown or sent. Default: everywhere.
        channels: Vec<Text> = List(&Expression), title("list of channels"), names("channels");
        /// What is shown or sent: any fields, by channel (`app`), by placement in one (`"web:home_banner"`), or under `default`. Texts may hold
        /// `{{ t.<tag> }}` and `{{ price }}`. `{text: ID}` names an entry of `texts`.
        content: BTreeMap<String, Located<Value>> = Map(&Any), title("map by channel"), keyed_by("channels");
        extras: Option<Box<Extras>>;
    }

    /// A shift of the log-odds: by a curve over a number, when a tag equals a value, or after a purchase.
    AFFINITY: Affinity, label("an affinity") => finish_affinity {
        /// The tag to read; required without `bought`. A missing tag has no effect.
        tag: Text = Text, title("tag"), names("tags");
        /// Size of the shift: for one `scale`, or with `equals` or `bought` as a whole.
        weight: Located<f64> = Number, required;
        /// The value that shifts nothing, for a number.
        center: Option<Located<f64>> = Number;
        /// The step that shifts by one `weight`, for a number. Four steps at most count.
        scale: Option<Located<f64>> = Number;
        /// An offset, given as a probability: its log-odds are subtracted from the scaled value.
        mean: Option<Located<f64>> = Number => 0.5;
        /// Shifts only when the tag has this value. Instead of `center` and `scale`.
        equals: Option<Located<Value>> = Any;
        /// Shifts when this product is among the customer's latest purchases. Instead of `tag`.
        bought: Option<Text> as omitted = Expression, title("product");
    }

    /// A text, by channel.
    SHARED_TEXT: SharedText, named("text") => finish_shared_text {
        /// Contents name it: `{text: ID}`. All other keys of the entry are channels, as in the `content` of an offer.
        id: Text = Text, required;
        /// By channel, like an offer's.
        content: BTreeMap<String, Located<Value>>;
    }

    /// The frame of an e-mail.
    LAYOUT: Layout, named("layout") {
        /// Contents name it in `layout`.
        id: Text = Text, required;
        /// Contains `{{ content }}`, and may contain the slots `subject`, `logo`, `footer` and `unsubscribe_link`. Default: the
        /// built-in frame.
        html: Option<Text> = Text;
        /// The URL of an image.
        logo: Option<Text> = Text;
        /// Plain text, such as the sender's postal address.
        footer: Option<Text> = Text;
        /// The colour of buttons, such as `"#0a5"`.
        color: Option<Text> as omitted = Text;
    }

    /// A price plan.
    PRICE_PLAN: PricePlan, named("price plan") {
        /// Offers name it in `price_plan`.
        id: Text = Text, required;
        /// Unit of the volume, such as `GB`.
        unit: Text = Text, required;
        /// The included volume.
        volume: PlanQuantity = Object(&PLAN_VOLUME), required;
        /// The price, in the tenant's currency.
        price: PlanQuantity = Object(&PLAN_PRICE), required;
        /// How long the plan is valid, from the moment at which it was first shown.
        lasts: Text = Text, required, title("duration");
        /// How long the customer can accept it, at most as long as the plan `lasts`.
        accept_within: Option<Text> = Text, title("duration") => "7d";
    }

    PLAN_VOLUME: PlanQuantity {
        /// May read tags only.
        formula: Text = Expression, required, title("formula");
        /// Rounds to a multiple of this.
        step: Option<Located<f64>> = Number, required_later;
        /// The rounding mode.
        round: Option<Text> = OneOf(&["half_up", "up", "down"]) => "half_up";
        /// Smallest volume. Default: one `step`.
        min: Option<Located<f64>> = Number;
        /// Largest volume.
        max: Option<Located<f64>> = Number;
        /// Beyond `min` and `max`: `refuse` makes no plan, `clamp` takes the bound.
        outside: Option<Text> = OneOf(&["refuse", "clamp"]) => "refuse";
    }

    /// A use case.
    USE_CASE: UseCase, named("use case") {
        /// Offers name it in `use_case`.
        id: Text = Text, required;
        /// `draft` reaches nobody, `pilot` a few customers, `scale` all.
        stage: Text = OneOf(&["draft", "pilot", "scale"]), required;
        /// Share of customers reached. Default: 0.05 for a `pilot` (0.2 at most), 1 at `scale`.
        share: Option<Located<f64>> = Number, min(0), max(1);
        /// The tags that its offers need.
        tags: Vec<Text> as omitted = List(&Text), title("list of tags"), names("tags");
    }
}

keys! {
    VALIDITY {
        /// First day or moment.
        "from" = Text, title("date");
        /// Last day (inclusive), or the time at which it ends.
        "to" = Text, title("date");
    }

    RULES {
        /// Eligibility: may the customer have it?
        "eligible" = Expression, title("rule");
        /// Applicability: is it relevant now?
        "applicable" = Expression, title("rule");
        /// Suitability: is it right for this customer?
        "suitable" = Expression, title("rule");
    }

    PLAN_PRICE {
        /// May read tags, and `c.volume`: the volume after rounding.
        "formula" = Expression, required, title("formula");
        /// Rounds to a multiple of this. Default: to the currency's minor unit.
        "step" = Number;
        /// The rounding mode.
        "round" = OneOf(&["half_up", "up", "down"]) => "half_up";
        /// Lowest price.
        "min" = Number => 0;
        /// Highest price.
        "max" = Number;
        /// Beyond `min` and `max`: `refuse` makes no plan, `clamp` takes the bound.
        "outside" = OneOf(&["refuse", "clamp"]) => "refuse";
    }
}

fn finish_offer(offer: &mut Offer, fields: &mut Fields<'_>) -> Option<()> {
    [offer.valid_from, offer.valid_to] = fields.flatten("valid");
    [offer.eligible, offer.applicable, offer.suitable] = fields.flatten("rules");
    offer.extras = fields.included().map(Box::new);
    Some(())
}

/// With `bought`, the tag is empty.
fn finish_affinity(affinity: &mut Affinity, fields: &mut Fields<'_>) -> Option<()> {
    if fields.node("tag").is_none() && fields.node("bought").is_none() {
        fields.report_missing("tag");
    }
    (affinity.bought.is_some() || affinity.tag.is_written()).then_some(())
}

fn finish_shared_text(text: &mut SharedText, fields: &mut Fields<'_>) -> Option<()> {
    text.content = fields.others();
    if text.content.is_empty() {
        fields.report_missing("a channel, such as sms");
    }
    Some(())
}
