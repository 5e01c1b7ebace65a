//! The texts that a campaign has sent, from the playbooks that were active at the time.

use crate::api_client::ApiError;
use crate::formatting::{format_count, id_label};
use crate::page_context::PageContext;
use crate::playbook::message::{error_detail, render_previews};
use crate::playbook::offer_path;
use crate::results::report_path;
use crate::ui;
use maud::{Html, html};
use node_api::campaign::CampaignAnswer;
use node_api::message_test::{MessagePreview, MessagePreviewAnswer};
use node_api::origin::PlaybookUse;
use node_api::report::{ResultsAnswer, ResultsQuery};
use node_api::url::encode;
use node_playbooks::Playbooks;
use playbook::Name;
use playbook::arms::BUCKETS;
use playbook::channels::PREFERRED;
use playbook::experiments::{Experiment, ExperimentArm};
use std::cmp::Reverse;

const OFFERS_MAX: usize = 3;

/// A card for each of the run's first offers.
pub(super) async fn cards(context: &PageContext, run: &CampaignAnswer) -> Html {
    let mut cards = Vec::new();
    for offer in run.offers.iter().flatten().take(OFFERS_MAX) {
        cards.push(card(context, run, offer).await);
    }
    html! {
        @for card in &cards { (card) }
        @if cards.is_empty() && run.journey.is_none() {
            (ui::card("Message", html! { p.quiet { "Each customer gets the message of their best offer." } }))
        }
    }
}

/// The texts of the latest messages, and those of the first and of the next ones if they differ.
async fn card(context: &PageContext, run: &CampaignAnswer, offer: &Name) -> Html {
    let last = run.messages.last_decision.as_ref().filter(|_| run.messages.sent > 0);
    let link = html! { a href=(offer_path(offer)) { bdi { (context.formatter.offer(offer)) } } };
    let title = if last.is_some() { "Message sent" } else { "Message" };
    let message = Message { context, run, offer };
    let latest = match message.load(last).await {
        Ok(texts) => texts,
        Err(error) => {
            return ui::card_with(title, link, html! { p.quiet { "No preview: " (error_detail(&error)) } });
        }
    };

    let other = async |label: &str, decision: Option<&PlaybookUse>| {
        let is_known = |text: &Text| latest.iter().any(|known| has_same_texts(&text.preview, &known.preview));
        let texts = message.load(decision).await.ok();
        let texts = texts.filter(|texts| texts.len() != latest.len() || !texts.iter().all(is_known));
        html! { @if let Some(texts) = texts { details { summary { (label) } (render(context, &texts)) } } }
    };
    let mut others = Vec::new();
    if let Some(last) = last {
        if let Some(first) =
            run.messages.first_decision.as_ref().filter(|first| first.playbook != last.playbook)
        {
            others.push(other("The campaign began with another text", Some(first)).await);
        }
        if run.state != "ended" || run.messages.waiting > 0 {
            others.push(other("The next messages have another text", None).await);
        }
    }

    let body = html! {
        (render(context, &latest))
        @for preview in others { (preview) }
        @if last.is_none() && run.messages.sent > 0 { p.note { "This is the offer's current text. It may have been changed since it was sent." } }
    };
    ui::card_with(title, link, body)
}

fn render(context: &PageContext, texts: &[Text]) -> Html {
    html! { @for text in texts { (text.heading) (render_previews(context, &text.preview)) } }
}

/// The offer's own text, or a variant of it.
struct Text {
    heading: Html,
    preview: MessagePreviewAnswer,
}

/// One offer of a run.
struct Message<'a> {
    context: &'a PageContext,
    run: &'a CampaignAnswer,
    offer: &'a Name,
}

impl Message<'_> {
    /// The texts at the time of a decision, or else now: the variants of experiments, and the offer's own if anybody gets it.
    async fn load(&self, decision: Option<&PlaybookUse>) -> Result<Vec<Text>, ApiError> {
        let own = self.preview(decision, None).await?;
        let playbook = match decision {
            Some(decision) => {
                self.context.core.state::<Playbooks>().with_offer(&decision.playbook, self.offer).await.ok()
            }
            None => self.context.core.node.playbook().map(|active| active.playbook),
        };

        let mut texts = Vec::new();
        let mut is_own_sent = true;
        let experiments = playbook.iter().flat_map(|playbook| &playbook.experiments);
        for experiment in
            Vec::from_iter(experiments.filter(|experiment| self.is_tested_by(experiment, decision)))
        {
            let variants = self.variants(experiment, decision).await?;
            // It may vary the text of another channel.
            if variants.iter().any(|variant| !has_same_texts(&variant.preview, &own)) {
                is_own_sent &= experiment.segment.is_some() || experiment.ramp_buckets < BUCKETS;
                texts.extend(variants);
            }
        }

        if is_own_sent && !texts.iter().any(|text| has_same_texts(&text.preview, &own)) {
            let heading = html! { @if !texts.is_empty() { p { strong { "Outside the experiment" } } } };
            texts.push(Text { heading, preview: own });
        }
        Ok(texts)
    }

    /// Whether the experiment varies the offer, and was running when the run began, or without a decision still is.
    fn is_tested_by(&self, experiment: &Experiment, decision: Option<&PlaybookUse>) -> bool {
        let first = decision.and(self.run.messages.first_decision.as_ref());
        let at = first.map_or_else(|| (self.context.core.clock)(), |first| first.at.0);
        let active = self.context.core.node.playbook();
        let stopped_at =
            active.as_ref().and_then(|active| active.experiment_stop(&experiment.id)).map(|hold| hold.at);

        experiment.enabled
            && experiment.until.into_iter().chain(stopped_at).all(|end| at < end)
            && experiment.arms.iter().any(|arm| arm.content.contains_key(self.offer))
    }

    /// The text of each arm, the one with the most acceptances first.
    async fn variants(
        &self,
        experiment: &Experiment,
        decision: Option<&PlaybookUse>,
    ) -> Result<Vec<Text>, ApiError> {
        let groups = self.results(experiment, decision).await.map(|report| report.groups).unwrap_or_default();
        let group_of =
            |arm: &ExperimentArm| groups.iter().find(|group| *group.id == *arm.id && group.customers > 0);
        let mut arms = Vec::from_iter(&experiment.arms);
        arms.sort_by_key(|arm| Reverse(group_of(arm).map(|group| group.accepted)));

        let mut texts = Vec::new();
        for arm in arms {
            let heading = html! {
                p {
                    a href=(report_path("experiment", &experiment.id)) { "Variant “" bdi { (id_label(&arm.id)) } "”" }
                    @if let Some(group) = group_of(arm) {
                        span.quiet { ": " (format_count(group.accepted)) " of " (format_count(group.customers)) " accepted in the whole experiment" }
                    }
                }
            };
            let preview =
                self.preview(decision, Some(format!("{}/{}", experiment.id, arm.id).into())).await?;
            texts.push(Text { heading, preview });
        }
        Ok(texts)
    }

    /// The experiment's report in the phase of the decision.
    async fn results(
        &self,
        experiment: &Experiment,
        decision: Option<&PlaybookUse>,
    ) -> Option<ResultsAnswer> {
        let active = self.context.core.node.playbook()?;
        let phases = active.phases.for_experiment(&experiment.id);
        let phase =
            phases.iter().rfind(|phase| decision.is_none_or(|decision| phase.started_at <= decision.at.0));
        let query = ResultsQuery { phase: phase.map(|phase| phase.number), ..ResultsQuery::default() };
        self.context
            .api
            .query(&format!("/v1/reports/experiment/{}", encode(&experiment.id)), &query)
            .await
            .ok()
    }

    async fn preview(
        &self,
        decision: Option<&PlaybookUse>,
        arm: Option<Name>,
    ) -> Result<MessagePreviewAnswer, ApiError> {
        let request = MessagePreview {
            offer: self.offer.clone(),
            channel: Some(self.run.channel.clone()).filter(|channel| **channel != *PREFERRED),
            playbook: decision.map(|decision| decision.playbook.clone()),
            arm,
            ..MessagePreview::default()
        };
        let preview = self.context.api.post("/v1/message-previews", &request).await?;
        // They are advice for a text that is being written.
        Ok(MessagePreviewAnswer { warnings: Vec::new(), ..preview })
    }
}

fn has_same_texts(left: &MessagePreviewAnswer, right: &MessagePreviewAnswer) -> bool {
    left.messages
        .iter()
        .map(|message| &message.content)
        .eq(right.messages.iter().map(|message| &message.content))
}
