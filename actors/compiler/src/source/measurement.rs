//! The keys of learning, control groups, experiments and reports.

use super::declare::{keys, maps};
use super::{Located, Text};
use playbook::base::value::Value;
use playbook::base::version::ClusterVersion;
use std::collections::BTreeMap;

maps! {
    EXPLORE: Explore {
        /// Share on the first day.
        start: Located<f64> = Number, required;
        /// Share from the end of `ramp` on.
        steady: Located<f64> = Number, required;
        /// Time from the first share to the second.
        ramp: Text = Text, required, title("duration");
    }

    /// A model.
    MODEL: Model, named("model") {
        /// The tag that holds its score, of type `number`.
        id: Text = Text, required;
        /// The offer whose propensity it gives, instead of its affinities and its priors by channel.
        offer("for"): Option<Text> = Text;
        /// The time of the import, shown on its model card.
        since: Option<Text> = Text;
        /// What it reads: `TAG`, or `TAG=VALUE` for 1 where the tag has that value and 0 where it has another. With `predicts`: the tags to learn
        /// from, by default [all that suit](../../how-to/predict-an-outcome.md#inputs).
        inputs: Vec<Text> = List(&Text), names("tags");
        /// The base score that the trees are added to.
        base: Option<Located<f64>> = Number => 0;
        /// The sum times this gives the log-odds of the score. Default: the sum is the score.
        sigmoid: Option<Located<f64>> = Number;
        /// Floating-point precision: 32 or 64 bits.
        bits: Option<Located<i64>> = Int => 64;
        /// Each a sequence of nodes: a leaf value that is added, or a split followed by its left and right subtrees. `3<=7.5:l` goes left
        /// when input 3, counted from 0, is at most 7.5 or missing; with `:r` a missing input goes right, and with `:lz` and `:rz` zero
        /// counts as missing. `3|4=1:l` goes left when input 3 or 4 is 1.
        trees: Vec<Text> = List(&Text);
        /// The outcome that Rapport learns to predict, for the length of its `within`. Such a model has none of `for`, `since` and the keys of trees.
        predicts: Option<Text> as omitted = Text, title("outcome"), names("outcomes"), since(ClusterVersion::V7);
        /// Whether the score is the probability of at least one outcome, or the expected sum of their amounts.
        measure: Option<Text> as omitted = OneOf(&["rate", "amount"]), since(ClusterVersion::V7) => "rate";
        /// A tag of type `int` for the score's decile: 10 is the tenth with the highest scores.
        decile: Option<Text> as omitted = Text, title("tag"), names("tags"), since(ClusterVersion::V7);
        /// A tag of type `bool`, such as a formula tag. Only customers for whom it is true have a score, and are learned from. Default: all.
        among: Option<Text> as omitted = Text, title("tag"), names("tags"), since(ClusterVersion::V7);
    }

    /// The result of training a model. Since `ClusterVersion::V7`.
    TRAINED_MODEL: TrainedModel, named("trained model") {
        /// The model's id.
        id: Text = Text, required;
        /// What the model predicted when it was trained. The trees are not used once this, `measure` or `within` differs.
        predicts: Text = Text, required, title("outcome");
        /// As in the model.
        measure: Option<Text> = OneOf(&["rate", "amount"]) => "rate";
        /// As in the outcome.
        within: Text = Text, required, title("duration");
        /// The end of the last period that it has learned from.
        until: Text = Text, required, title("time");
        /// The tags that it was trained with, and the share of each in its scores.
        importance: BTreeMap<String, Located<f64>> = Map(&Number), title("map by tag");
        /// Its results on a later period.
        check: Option<Check> = Object(&CHECK);
        /// The lowest score of each decile but the first.
        cuts: Vec<Located<f64>> = List(&Number);
        /// What its trees read, as in an imported model.
        inputs: Vec<Text> = List(&Text);
        /// The median of each input, which a customer's reasons are compared with.
        typical: Vec<Located<f64>> = List(&Number);
        /// With the trees, it adds up to the log-odds of a rate, or to the logarithm of an amount.
        base: Located<f64> = Number, required;
        /// As in an imported model.
        trees: Vec<Text> = List(&Text);
    }

    /// Since `ClusterVersion::V7`.
    CHECK: Check, label("a check") {
        /// The start of the period.
        from: Text = Text, required, title("time");
        /// The customers in it.
        customers: Located<i64> = Int, required;
        /// The AUC of a rate, or the share of an amount's deviance that is explained.
        accuracy: Located<f64> = Number, required;
        /// The input that did best by itself.
        best_input: Text = Text, required, title("tag");
        /// Its accuracy.
        best_input_accuracy: Located<f64> = Number, required;
        /// The mean score of each decile, from the lowest.
        predicted: Vec<Located<f64>> = List(&Number);
        /// The mean outcome of each decile.
        observed: Vec<Located<f64>> = List(&Number);
    }

    /// A control group.
    HOLDOUT: Holdout, named("holdout") {
        /// Its name.
        id: Text = Text, required;
        /// Share of all customers, 0 to 1.
        share: Located<f64> = Number, required;
        /// Seeds the random assignment. A new salt selects a new group.
        salt: Text = Expression, required, title("text");
        /// The offers, journey messages and journey orders that the group does not get. May read only what `c` says of the offer. Default: everything but `service` and `regulatory`.
        matches("match"): Option<Text> as omitted = Expression, title("rule");
        /// Instead of `match`: the group does not get the offers of this use case, nor the marketing of its journeys.
        use_case: Option<Text> as omitted = Text;
        /// A tag that [narrows the intervals](../results.md#adjusting-for-earlier-behaviour). Adding it later needs a new salt.
        adjust_by: Option<Text> as omitted = Text, names("tags");
    }

    /// An experiment. Each customer stays in one arm.
    EXPERIMENT: Experiment, named("experiment") {
        /// Its name.
        id: Text = Text, required;
        /// Seeds the assignment of customers to arms. A new salt reassigns them.
        salt: Text = Expression, required, title("text");
        /// `share` in percent. Give only one of the two.
        ramp: Option<Located<f64>> = Number;
        /// `false` stops the experiment at once.
        enabled: Option<Located<bool>> = Flag => true;
        /// The arms that are compared. Their shares add up to 1.
        arms: Vec<ExperimentArm> = List(&Object(&ARM));
        /// Share of customers who take part. Raising it only adds customers. Default: all.
        share: Option<Located<f64>> as omitted = Number;
        /// The hypothesis, quoted in the report.
        hypothesis: Option<Text> as omitted = Text;
        /// The primary metric: an entry of `outcomes`, `accepted` or `clicked`.
        kpi: Option<Text> as omitted = Text;
        /// The last day on which it applies.
        until: Option<Text> as omitted = Text, title("date");
        /// Only customers for whom this holds take part. Default: everybody may.
        segment: Option<Text> as omitted = Expression, title("rule");
        /// The experiment stops after this many contacts.
        contacts_max: Option<Located<i64>> as omitted = Int;
        /// The experiment stops when its contacts have cost this much, by the `cost` of their channels.
        budget: Option<Located<f64>> as omitted = Number;
        /// Its [stop rule](../results.md#stop-rules).
        stop: Option<Text> as omitted = OneOf(&["never", "harmful", "decided"]) => "never";
        /// Which figure of `kpi` decides: the share of customers with at least one (`rate`), or the `amount` per customer.
        measure: Option<Text> as omitted = OneOf(&["rate", "amount"]) => "rate";
        /// The smallest difference that matters, relative to the first arm: `0.05` is 5 %. Default: "the same" is no reason to stop.
        margin: Option<Located<f64>> as omitted = Number;
        /// Outcomes that must not get worse, in rate or in amount.
        guardrails: Vec<Text> as omitted = List(&Expression), title("list of outcomes");
        /// A tag that [narrows the intervals](../results.md#adjusting-for-earlier-behaviour). Adding it later needs a new salt.
        adjust_by: Option<Text> as omitted = Text, names("tags");
        /// A test of texts that gets all its customers, whatever other experiments they are in. No other may change its offers or steps.
        overlaps: Option<Located<bool>> as omitted = Flag => false;
    }

    /// An arm of an experiment.
    ARM: ExperimentArm, label("an arm") {
        /// Its name.
        id: Text = Text, required;
        /// Share of the customers who take part, 0 to 1.
        share: Located<f64> = Number, required;
        /// Share of exploring decisions. Default: as `explore` says.
        explore: Option<Located<f64>> = Number;
        /// The first of these that may be shown comes first, 100 at most. Default: the best one does.
        list: Vec<Text> = List(&Expression), title("list of offers"), names("offers");
        /// Added to the levers of some offers, 32 at most.
        levers: Vec<ArmLever> as omitted = List(&Object(&ARM_LEVER));
        /// Replaces the `content` of some offers, for an A/B test of texts: `{OFFER: {CHANNEL: {text: ...}}}`. `JOURNEY/STEP`
        /// names a message step.
        content: BTreeMap<String, Located<Value>> as omitted = Map(&Map(&Any)), title("map by offer and channel");
        /// Translations of `content`.
        variants: Vec<ArmTranslation> as omitted = List(&Object(&ARM_TRANSLATION));
    }

    /// An arm's texts in a language.
    ARM_TRANSLATION: ArmTranslation, label("a variant") {
        /// For customers with this language.
        language: Text = Text, required;
        /// As `content` of the arm.
        content: BTreeMap<String, Located<Value>> = Map(&Map(&Any)), title("map by offer and channel");
    }

    /// A lever for some offers.
    ARM_LEVER: ArmLever, label("a lever") {
        /// Percent.
        lever: Located<f64> = Number, required;
        /// Only offers of this group.
        group: Option<Text> = Text;
        /// Only offers of this family.
        family: Option<Text> = Text;
        /// Only this offer.
        offer: Option<Text> = Text;
    }

    /// An event or an imported purchase that counts as an outcome.
    OUTCOME: Outcome, named("outcome") {
        /// Its name.
        id: Text = Text, required;
        /// The event. Required without `from` or `on_stage`.
        on: Option<Text> = Text, title("event type"), names("events");
        /// Only while this holds. May read `data`.
        when: Option<Text> = Expression, title("rule");
        /// Its size, in any unit. May read `data`.
        amount: Option<Text> = Expression, title("formula");
        /// The length of the outcome window, which starts at a customer's exposure. A year at most.
        within: Option<Text> = Text, title("duration") => "30d";
        /// Whether more or fewer of them are better.
        better: Option<Text> = OneOf(&["more", "less"]) => "more";
        /// The amount is an answer to a survey, 0 to 10 (`nps`) or 1 to 5 (`csat`).
        score: Option<Text> = OneOf(&["nps", "csat"]);
        /// What it gains, or loses if negative, in the tenant's currency. Reports add it to the net incremental value. May read `data`.
        worth: Option<Text> as omitted = Expression, title("formula");
        /// Counts imported purchases, or their refunds, in place of an event. Their `data` has `product`, and `amount` if the purchase has one.
        from: Option<Text> as omitted = OneOf(&["purchases", "refunds"]);
        /// Counts the moves into this stage of `lifecycle`, in place of an event. Such an outcome has no rule, amount or worth.
        on_stage: Option<Text> as omitted = Text, title("stage"), since(ClusterVersion::V7);
    }

    /// A segment.
    SEGMENT: Segment, named("segment") {
        /// Its name.
        id: Text = Text, required;
        /// Its members. Customers who do not consent to profiling are in no segment.
        matches("match"): Text = Expression, required, title("rule");
    }
}

keys! {
    KPI {
        /// A key of the offers' `value`, such as `clv`. Offers are ranked by its formulas.
        "active" = Text, required => "clv";
    }

    LEARNING {
        /// `false` keeps the priors as they are written.
        "enabled" = Flag => true;
        /// The weight of a prior, in impressions.
        "strength" = Number => 200;
        /// Which [model tier](../models.md#model-tiers) scores the offers. `auto`: the highest healthy tier. `central`: the same, and a policy [may hold
        /// marketing back](../models.md#now-later-or-never).
        "model" = OneOf(&["auto", "bayes", "interactions", "touchpoint", "central", "trees"]),
            values_since(&[#[cfg(feature = "test-util")] ("test_release", ClusterVersion::TEST)]) => "auto";
        /// What offers are ranked by. `acceptance`: propensity times value. `incremental`: the [effect of a contact](../models.md#incremental-value) on the
        /// `worth` of the outcomes, less its cost.
        "objective" = OneOf(&["acceptance", "incremental"]) => "acceptance";
    }
}
