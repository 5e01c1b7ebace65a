//! The messages of an offer or a journey step as a customer would get them: previewed, or sent to another address as a test.
//!
//! A test goes through the channel's gateway, marked as such. Nothing is decided or reserved, so no consent, cap or hold is asked, and no
//! report counts it.

use super::test_recipients;
use crate::addresses::Addresses;
use crate::gateway::Gateway;
use crate::gateway::links::NO_LINKS_URL;
use actix_web::http::StatusCode;
use actix_web::{HttpRequest, web};
use actors::serving::address_book::AddressBook;
use actors::serving::error::TurnError;
use engine::command::addresses::AddressLookups;
use engine::command::outcome::Turn;
use engine::command::sample::MessageSample;
use engine::command::send_and_retry::OutboundMessage;
use engine::customer::Customer;
use engine::links::{has_unsigned_link, parts_sent, with_signed_link};
use engine::plain_text::with_plain_text;
use learning::active::PlaybookState;
use node_api::message_test::{
    BLANK_CUSTOMER, MessagePreview, MessagePreviewAnswer, MessageTest, MessageTestAnswer, NotSent,
    PreviewedMessage, describe_result,
};
use node_api::playbook_edit::ItemEdit;
use node_api::value;
use node_playbooks::draft_hidden_tag_usage;
use node_playbooks::edits::try_edits;
use node_runtime::call_error::CallError;
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::admission::{audit_customer, require};
use node_web::customer::{load_customer, load_view};
use node_web::error::Problem;
use node_web::masks::TagMask;
use node_web::masks::drafts::HiddenTagUsage;
use node_web::reply::{self, ApiResult, ReplyOrigin};
use node_web::request::Body;
use playbook::arms::AssignedArm;
use playbook::base::customer_id::CustomerId;
use playbook::base::decision_request::{DecisionRequest, Delivery, Direction};
use playbook::base::timestamp::HOUR_MS;
use playbook::channels::{BILLING, PREFERRED};
use playbook::contents::ANY_CHANNEL;
use playbook::extras::Variant;
use playbook::lawful::needs_consent;
use playbook::offer::{Offer, OfferKind};
use playbook::text_message::{TextMessageLength, text_message};
use playbook::{Name, Playbook, Timestamp, Value};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Disambiguates tests sent in the same millisecond.
static COUNT: AtomicU64 = AtomicU64::new(0);
/// When a caller who found no place is asked to come back.
const RETRY_AFTER_MS: u64 = 1_000;
/// Messages in a preview: an offer may have many languages and placements.
const PREVIEWED_MAX: usize = 200;

/// `POST /v1/message-previews`
///
/// # Errors
/// 403 `forbidden`, 404 `unknown_offer`, 422 `unknown_channel`, those of the edits, the request, the call and the store.
pub async fn preview(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<MessagePreview>,
) -> ApiResult<MessagePreviewAnswer> {
    let asked = body.read(&core).await?;
    let customer = asked.customer()?;
    if !asked.edits.is_empty() {
        require(&caller, Right::Draft)?;
    }
    let nobody = CustomerId::new(BLANK_CUSTOMER).expect("a valid id");
    let mut sampler = Sampler::new(&request, &core, &asked.edits, &nobody).await?;
    if let Some(customer) = &customer {
        test_recipients::require_customer(&core, &caller, customer).await?;
        audit_customer(&request, customer.as_str());
        sampler.load(&core, customer).await?;
        sampler.look_up_addresses(&core).await;
    }
    let link_chars = core.state::<Gateway>().links.link_chars(sampler.customer.customer_id());
    let render =
        move || render_previews(&sampler, &asked, link_chars).map(|answer| serde_json::to_vec(&answer));
    Ok(reply::json_bytes(core.blocking_pool.run(render).await??))
}

fn render_previews(
    sampler: &Sampler,
    asked: &MessagePreview,
    link_chars: u16,
) -> Result<MessagePreviewAnswer, Problem> {
    let (playbook, offer) = (&sampler.active.playbook, sampler.subject(&asked.offer)?);
    let channels = match &asked.channel {
        None => playbook
            .offer(&asked.offer)
            .map_or_else(|| offer.channels.clone(), |offer| channels_of(playbook, offer)),
        Some(name) => vec![playbook.vocabulary.channels.find(name).cloned().ok_or_else(|| {
            Problem::new(StatusCode::UNPROCESSABLE_ENTITY, "unknown_channel", format!("no channel {name}"))
        })?],
    };
    let mut wanted = Vec::from_iter(channels.iter().map(|channel| (asked.language.clone(), channel)));
    let variants = offer.variants.iter();
    for variant in
        variants.filter(|it| it.tone.is_none() && asked.customer.is_none() && asked.language.is_none())
    {
        let has = |key: &str| variant.content.get(key).is_some();
        let translated = channels.iter().filter(|channel| has(channel) || has(ANY_CHANNEL));
        wanted.extend(translated.map(|channel| (variant.language.clone(), channel)));
    }
    let (mut messages, mut warnings) = (Vec::new(), BTreeSet::new());
    for (language, channel) in wanted.into_iter().take(PREVIEWED_MAX) {
        let request = sampler.request(channel, language.as_deref());
        let MessageSample { content, missing, .. } =
            sampler.write(&asked.offer, asked.arm.as_deref(), &request)?;
        let has_link = has_unsigned_link(content.at("html").unwrap_or(&content));
        let unsigned = (has_link && link_chars == 0).then(|| ("no_links_url", NO_LINKS_URL.to_owned()));
        if unsigned.is_some() {
            warnings.insert(format!("The message is not sent: {NO_LINKS_URL}."));
        } else if !has_link
            && request.delivery.uses_outbox()
            && content.at("subject").is_some()
            && needs_consent(offer.purpose)
        {
            warnings.insert(
                "This marketing e-mail has no unsubscribe link. Add {{ unsubscribe_url }}.".to_owned(),
            );
        }
        let obstacle = asked.customer.as_ref().and_then(|_| {
            sampler.customer.withholding_reason(&asked.offer, &request, sampler.turn()).or(unsigned)
        });
        let content = with_plain_text(content);
        let parts = parts_sent(channel, &content, offer.id, link_chars, &sampler.active);
        let characters = || TextMessageLength::from_text(&text_message(&content, str::to_owned)).characters;
        messages.push(PreviewedMessage {
            channel: Name::clone(channel),
            language,
            content: value::to_json(&content),
            missing,
            is_sent: playbook.adapter(channel).is_some(),
            characters: playbook.is_sms(channel).then(characters),
            parts,
            cost: playbook.results.contact_costs.get(channel).map(|cost| cost * f64::from(parts)),
            not_sent: obstacle.map(|(code, detail)| NotSent { code: code.into(), detail }),
        });
    }
    Ok(MessagePreviewAnswer {
        currency: Name::clone(&playbook.tenant.currency),
        messages,
        warnings: Vec::from_iter(warnings),
    })
}

/// `POST /v1/customers/{id}/test-messages`: sends the message, and waits for what its gateway says.
pub async fn send(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    asked: CustomerId,
    body: Body<MessageTest>,
) -> ApiResult<MessageTestAnswer> {
    let mut test = body.read(&core).await?;
    let address = test.address()?;
    let mut sampler = Sampler::new(&request, &core, &test.edits, &address).await?;
    let origin = sampler.load(&core, &asked).await?;
    if asked.as_str() != BLANK_CUSTOMER || origin.revision() > 0 {
        test_recipients::require_customer(&core, &caller, &asked).await?;
    }
    let (playbook, offer) = (&sampler.active.playbook, sampler.subject(&test.offer)?);
    let channel = choose_channel(playbook, &offer, test.channel.as_ref())?;
    test.to = test_recipients::destination(&core, &caller, &channel, &test.to).await?;
    let address = test.address()?;
    let item = sampler.write(
        &test.offer,
        test.arm.as_deref(),
        &sampler.request(&channel, test.language.as_deref()),
    )?;
    // The unsubscribe link is the recipient's, and so the customer's only if the test goes to their own address.
    let own_address =
        sampler.customer.address(&channel, &core.node.require_playbook()?.playbook, sampler.now);
    let is_own = own_address.is_some_and(|own| own.normalized == playbook.normalize_address(&test.to).0);
    let recipient = if is_own { sampler.customer.customer_id() } else { &address };
    let link = core.state::<Gateway>().links.preferences_url(recipient, "").await?;
    let (now, number) = (sampler.now, COUNT.fetch_add(1, Ordering::Relaxed));
    let contact_id = format!("test-{}-{:x}-{number:x}", core.options.node_id, now.ms());
    let deadline_ms = core.options.deadline_ms;
    let adapter_ms = playbook.adapter(&channel).map_or(0, |adapter| adapter.timeout_ms);
    let message = OutboundMessage {
        customer: address,
        contact_id: contact_id.clone(),
        attempt: 1,
        channel: channel.clone(),
        purpose: offer.purpose.clone(),
        offer: offer.id.clone(),
        line: None,
        content: link.map_or_else(|| item.content.clone(), |url| with_signed_link(&item.content, &url)),
        script: item.script,
        to: Some(test.to.clone()),
        instruction: None,
        order: None,
        hold_attributes: None,
        traceparent: None,
        is_at_most_once: false,
        dispatched_at: now,
        begin_by: now.plus_ms(i64::try_from(deadline_ms).unwrap_or(HOUR_MS)),
        expires_at: now.plus_ms(HOUR_MS),
    };
    let patience = Duration::from_millis(deadline_ms.saturating_add(u64::try_from(adapter_ms).unwrap_or(0)));
    let filled_for = sampler.customer.customer_id().clone();
    let result =
        core.state::<Gateway>().test_sender.send(message, origin.epoch(), filled_for, patience).await;
    let Some(result) = result else {
        let overloaded =
            TurnError::Overloaded { queue: "the channel's messages", retry_after_ms: RETRY_AFTER_MS };
        return Err(CallError::from(overloaded).into());
    };
    let (result, detail) = describe_result(result);
    let content = value::to_json(&with_plain_text(item.content));
    let answer =
        MessageTestAnswer { contact_id, channel, to: test.to, result: result.into(), detail, content };
    Ok(reply::customer_json(origin, &answer))
}

/// An offer, or a journey's message step.
struct Subject<'a> {
    /// Of the offer or the journey.
    id: &'a Name,
    purpose: &'a Name,
    /// Empty: any.
    channels: Vec<Name>,
    variants: &'a [Variant],
}

/// Writes messages for one customer, by the active playbook or by an edited one.
struct Sampler {
    active: PlaybookState,
    /// Private tags that the edits could print.
    hidden: HiddenTagUsage,
    customer: Customer,
    addresses: AddressLookups,
    line: Option<Name>,
    now: Timestamp,
}

impl Sampler {
    /// For a customer with this id of whom nothing is known.
    async fn new(
        request: &HttpRequest,
        core: &Core,
        edits: &[ItemEdit],
        id: &CustomerId,
    ) -> Result<Self, Problem> {
        let (mut active, mut hidden) = (core.node.require_playbook()?, HiddenTagUsage::default());
        if !edits.is_empty() {
            let draft = Box::pin(try_edits(core, edits)).await?;
            hidden = draft_hidden_tag_usage(core, &TagMask::from_request(request, core), &draft).await?;
            active = PlaybookState {
                holds: Arc::clone(&active.holds),
                ..PlaybookState::new(draft.playbook, active.learning_since)
            };
        }
        Ok(Sampler {
            active,
            hidden,
            customer: Customer::new(id),
            addresses: AddressLookups::default(),
            line: None,
            now: (core.clock)(),
        })
    }

    async fn load(&mut self, core: &Core, asked: &CustomerId) -> Result<ReplyOrigin, Problem> {
        let (origin, view) = load_view(core, asked).await?;
        self.customer = load_customer(core, &view.customer).await?;
        self.customer.refresh(&self.active.playbook, self.now);
        self.hidden.withhold(&mut self.customer, &self.active.playbook);
        self.line =
            view.links.iter().find(|link| link.alias == *asked).and_then(|it| it.pointer.line.clone());
        Ok(origin)
    }

    async fn look_up_addresses(&mut self, core: &Core) {
        let playbook = &self.active.playbook;
        let addresses =
            playbook.channels.keys().filter_map(|channel| self.customer.address(channel, playbook, self.now));
        for address in BTreeSet::from_iter(addresses.map(|address| address.normalized)) {
            let record = Addresses::from_core(core).look_up(&address, playbook).await;
            self.addresses.insert(address, record.ok().map(|record| record.blocklist_status));
        }
    }

    fn turn(&self) -> Turn<'_> {
        Turn {
            active: &self.active,
            now: self.now,
            before: &[],
            units_left: &[],
            addresses: Some(&self.addresses),
        }
    }

    fn subject(&self, id: &str) -> Result<Subject<'_>, Problem> {
        let playbook = &self.active.playbook;
        if let Some(offer) = playbook.offer(id).filter(|offer| offer.kind != OfferKind::Nothing) {
            return Ok(Subject {
                id: &offer.id,
                purpose: &offer.purpose,
                channels: offer.channels.to_vec(),
                variants: offer.variants(),
            });
        }
        let unknown =
            || Problem::not_found("unknown_offer", format!("the playbook has no offer or message step {id}"));
        let (journey, _, step) = playbook.message_step(id).ok_or_else(unknown)?;
        let channels = playbook
            .sending_channels(&step.channel.clone().unwrap_or_else(|| PREFERRED.into()))
            .cloned()
            .collect();
        Ok(Subject { id: &journey.id, purpose: &step.purpose, channels, variants: &step.variants })
    }

    fn write(
        &self,
        subject: &str,
        arm: Option<&str>,
        request: &DecisionRequest,
    ) -> Result<MessageSample, Problem> {
        let find = |name: &str| {
            let experiments = self.active.playbook.experiments.iter();
            let mut arms = experiments.flat_map(|experiment| {
                experiment.arms.iter().map(move |arm| AssignedArm { experiment, arm })
            });
            let found = arms.find(|one| format!("{}/{}", one.experiment.id, one.arm.id) == name);
            found.ok_or_else(|| {
                Problem::not_found(
                    "unknown_experiment",
                    format!("there is no arm {name}; write EXPERIMENT/ARM"),
                )
            })
        };
        let sample = self.customer.render_sample(subject, request, arm.map(find).transpose()?, self.turn());
        sample.ok_or_else(|| Problem::internal("internal", "a message of the playbook is not in it"))
    }

    /// For a channel, or a placement in one.
    fn request(&self, place: &str, language: Option<&str>) -> DecisionRequest {
        let (channel, placement) =
            place.split_once(':').map_or((place, None), |(by, at)| (by, Some(at.into())));
        let (direction, delivery) = match self.active.playbook.adapter(channel) {
            Some(_) => (Direction::Outbound, Delivery::OutboxNow),
            None => (Direction::Inbound, Delivery::Caller),
        };
        let context = language.map(|language| ("language".to_owned(), Value::Text(language.to_owned())));
        DecisionRequest {
            delivery,
            line: self.line.clone(),
            placement,
            context: Value::Map(context.into_iter().collect()),
            ..DecisionRequest::new(channel, direction)
        }
    }
}

/// The channels and placements in which customers may meet an offer.
fn channels_of(playbook: &Playbook, offer: &Offer) -> Vec<Name> {
    let mut channels: BTreeSet<Name> = offer.channels.iter().cloned().collect();
    let own = offer.content.keys().filter(|key| *key != ANY_CHANNEL);
    channels.extend(own.filter(|key| offer.channels.is_empty() || key.contains(':')).map(Name::from));
    if offer.channels.is_empty() {
        channels.extend(
            playbook.channels.iter().filter(|(_, it)| !it.orders_only).map(|(name, _)| Name::clone(name)),
        );
    }
    let mut channels = Vec::from_iter(channels);
    channels.sort_by_key(|channel| (!playbook.is_sms(channel), playbook.adapter(channel).is_none()));
    channels
}

/// The channel asked for, or the only one by which the offer is sent.
fn choose_channel(playbook: &Playbook, offer: &Subject<'_>, asked: Option<&Name>) -> Result<Name, Problem> {
    let refused = |code, detail| Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, code, detail));
    let sends = |name: &&Name| {
        ***name != *BILLING
            && playbook.adapter(name).is_some()
            && !playbook.channels.get(*name).is_some_and(|channel| channel.orders_only)
            && (offer.channels.is_empty() || offer.channels.contains(name))
    };
    let fitting: Vec<&Name> = playbook.channels.keys().filter(sends).collect();
    let list = fitting.iter().map(|name| &***name).collect::<Vec<_>>().join(", ");
    let asked = asked.map(|name| playbook.vocabulary.channels.canonical(name));
    match (asked, &fitting[..]) {
        (_, []) => refused("no_adapter", format!("offer {} is sent by no channel of the playbook", offer.id)),
        (Some(name), _) if !playbook.channels.contains_key(&name) => {
            refused("unknown_channel", format!("no channel {name}; offer {} is sent by {list}", offer.id))
        }
        (Some(name), _) if !fitting.contains(&&name) => {
            refused("no_adapter", format!("channel {name} does not send offer {}; {list} can", offer.id))
        }
        (Some(name), _) => Ok(name),
        (None, [one]) => Ok(Name::clone(one)),
        (None, _) => Err(Problem::bad_request("bad_channel", format!("name the channel: {list}"))),
    }
}
