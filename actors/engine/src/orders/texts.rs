//! An order's confirmation and apology: which of them it may send, and sending each once. For their rendering, see
//! [`crate::sending::step_text`].

use crate::effects::Effects;
use crate::inputs::Turn;
use crate::orders::{OrderCause, OrdersMut};
use crate::policy::clearance::Objection;
use crate::sending::send_and_retry::MessageToSend;
use crate::sending::step_text::StepTextError;
use crate::state::orders::sales::ResultTexts;
use crate::state::{JourneyInstance, MessageStepRef, Order, UnsentMessage};
use playbook::base::origin::Origin;
use playbook::base::word::InternedStr;
use playbook::channels::PREFERRED;
use playbook::journeys::Action;
use playbook::offer::Offer;
use playbook::orders::{ON_DONE, ON_FAILED, OrderTexts, TEXT_SUBJECT_PREFIX};
use playbook::{Journey, Name, OrderTemplate, Playbook, Value};

impl OrdersMut<'_> {
    /// Sends the text for the order's result, or records why it is withheld. Neither is repeated.
    pub(super) fn send_result_text(&mut self, order: &Order, turn: Turn<'_>, effects: &mut Effects) {
        let Some(key) = order.result_text_key() else { return };
        if !self.take_pending_text(&order.key, key) {
            return;
        }

        let origin = Origin::Order { order: Name::clone(&order.order), text: Some(key.into()) };
        let text = order.find_text(key, turn);
        let preferred = || self.preferred_channels(&turn.active.playbook).into_iter().next();
        let channel = text.and_then(|(_, text)| text.channel.clone()).or_else(preferred);
        let channel = channel.unwrap_or_else(|| PREFERRED.into());

        match self.queue_result_text(order, key, &origin, &channel, turn) {
            Ok(queued) => effects.absorb(queued),
            Err((code, detail)) => {
                let withheld = UnsentMessage::withheld(origin, &channel, code.into(), &detail, turn.now);
                self.as_sending().record_not_sent(withheld, effects);
            }
        }
    }

    /// Returns whether the order could still send this text.
    fn take_pending_text(&mut self, order_key: &str, key: &str) -> bool {
        let account = self.billing_mut().orders.get_mut(order_key).and_then(|order| order.account.as_mut());
        let Some(texts) = account.and_then(|account| account.texts.as_mut()) else { return false };

        let count = texts.pending.len();
        texts.pending.retain(|pending| **pending != *key);
        texts.pending.len() < count
    }

    fn queue_result_text(
        &mut self,
        order: &Order,
        key: &str,
        origin: &Origin,
        channel: &str,
        turn: Turn<'_>,
    ) -> Result<Effects, (InternedStr, String)> {
        let to_reason = |error: StepTextError| (error.code(), error.detail());
        let (owner, text) =
            order.find_text(key, turn).ok_or(StepTextError::StepRemoved).map_err(to_reason)?;

        let message = MessageToSend {
            key: format!("{}\n{key}", order.key),
            channel: text.channel.clone(),
            purpose: "service".into(),
            subject: format!("{TEXT_SUBJECT_PREFIX}{owner}").into(),
            content: self.render_order_text(order, key, channel, turn).map_err(to_reason)?,
            origin: Some(origin.clone()),
        };
        let step_ref = MessageStepRef {
            version: Name::clone(&order.key),
            step: key.into(),
            event: Vec::new(),
            instance: None,
        };
        self.as_sending()
            .send_step_message(&message, Some(&step_ref), turn)
            .map_err(|Objection { code, detail, .. }| (code, detail))
    }
}

impl JourneyInstance {
    /// Notes which texts the journey's orders have now. An instance that began without one may have a step for the same purpose.
    pub(crate) fn record_order_texts(&mut self, journey: &Journey, playbook: &Playbook) {
        let mut record = |order: &Name, offer_texts: Option<&OrderTexts>| {
            let own_texts = playbook.orders.get(order).map(|template| &template.texts);
            for (key, _) in offer_texts.into_iter().chain(own_texts).flat_map(OrderTexts::iter) {
                self.save_field(&text_field(order, key), Value::Bool(true));
            }
        };

        for step in &journey.steps {
            match &step.action {
                Action::Order(step) => record(&step.order, None),
                Action::Offer(step) => {
                    let Some(offer) = playbook.offer(&step.offer) else { continue };
                    let orders =
                        offer.order().map_or_else(|| journey.orders_after_acceptance(step), |own| vec![own]);
                    for order in orders {
                        record(order, offer.order_texts());
                    }
                }
                _ => {}
            }
        }
    }

    fn began_with_text(&self, order: &str, key: &str) -> bool {
        let field = text_field(order, key);
        self.event.iter().any(|(name, _)| **name == *field)
    }
}

/// The texts that a new order may send, with the fields of `data` that they name.
pub(super) fn prepare(
    (id, template): (&Name, &OrderTemplate),
    offer: Option<&Offer>,
    data: &[(Name, Value)],
    cause: &OrderCause<'_>,
) -> Option<ResultTexts> {
    let offer_texts = offer.filter(|_| cause.fulfils_sale).and_then(Offer::order_texts);
    let mut texts = ResultTexts { fulfils_sale: cause.fulfils_sale, ..ResultTexts::default() };

    for key in [ON_DONE, ON_FAILED] {
        let Some(text) = offer_texts.and_then(|texts| texts.get(key)).or(template.texts.get(key)) else {
            continue;
        };
        if !cause.instances.iter().all(|instance| instance.began_with_text(id, key)) {
            continue;
        }

        texts.pending.push(key.into());
        for field in data {
            if text.fields.contains(&field.0)
                && !template.is_private(&field.0)
                && !texts.fields.contains(field)
            {
                texts.fields.push(field.clone());
            }
        }
    }
    (!texts.pending.is_empty()).then_some(texts)
}

/// The saved field that marks an instance that began with this text of an order.
fn text_field(order: &str, key: &str) -> String {
    format!("order.{key}:{order}")
}
