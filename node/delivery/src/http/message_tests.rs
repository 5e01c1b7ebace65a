//! Renders the messages of an offer or a journey step for a customer, as a preview or as a test message to another address.
//!
//! A test message goes through the channel's gateway and is marked as a test. Nothing is decided or reserved, so consents, caps and holds
//! are not checked, and reports do not count it.

use super::test_recipients;
use crate::addresses::Addresses;
use crate::gateway::Gateway;
use actix_web::{HttpRequest, web};
use actors::serving::error::TurnError;
use engine::effects::outbound::OutboundMessage;
use engine::inputs::Turn;
use engine::inputs::addresses::AddressLookups;
use engine::rendering::links::{
    NO_LINKS_URL, NO_LINKS_URL_DETAIL, has_unsigned_link, link_chars, parts_sent, with_signed_link,
};
use engine::rendering::plain_text::with_plain_text;
use engine::sending::step_text::MessageSample;
use engine::state::Customer;
use learning::active::PlaybookState;
use node_api::message_test::{
    BLANK_CUSTOMER, MessagePreview, MessagePreviewAnswer, MessageTest, MessageTestAnswer, NotSent,
    PreviewedMessage, describe_result,
};
use node_api::playbook_edit::ItemEdit;
use node_api::value;
use node_playbooks::versions::active_files::try_edits;
use node_playbooks::{Playbooks, draft_hidden_tag_usage};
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
use playbook::base::version::ClusterVersion;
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
static TEST_SEQUENCE: AtomicU64 = AtomicU64::new(0);
/// The retry delay suggested when the channel's queue is full.
const RETRY_AFTER_MS: u64 = 1_000;
/// Maximum messages per preview, since an offer may have many languages and placements.
const PREVIEWED_MAX: usize = 200;

/// `POST /v1/message-previews`
///
/// # Errors
/// 403 `forbidden`, 404 `unknown_offer` or `unknown_playbook`, 422 `unknown_channel`, or edit, request, call and store errors.
pub async fn preview(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    body: Body<MessagePreview>,
) -> ApiResult<MessagePreviewAnswer> {
    let params = body.read(&core).await?;
    let customer = params.customer()?;
    if !params.edits.is_empty() {
        require(&caller, Right::Draft)?;
    }
    let blank_customer = CustomerId::new(BLANK_CUSTOMER).expect("a valid id");
    let mut renderer = MessageRenderer::new(&request, &core, &params.edits, &blank_customer).await?;
    if let Some(id) = params.playbook.as_deref().filter(|id| **id != *renderer.active.playbook.id) {
        let playbooks = core.state::<Playbooks>();
        // A customer's texts may depend on the other products that they own.
        let playbook = match customer {
            Some(_) => playbooks.by_id(id).await?,
            None => playbooks.with_offer(id, &params.offer).await?,
        };
        renderer.active = PlaybookState::new(playbook, renderer.active.learning_since);
    }
    if let Some(customer) = &customer {
        test_recipients::require_customer(&core, &caller, customer).await?;
        audit_customer(&request, customer.as_str());
        renderer.load(&core, customer).await?;
        renderer.addresses = Addresses::from_core(&core)
            .look_up_all(&renderer.customer, &renderer.active.playbook, renderer.now)
            .await;
    }
    let link_chars = link_chars(renderer.active.playbook.links_url(), renderer.customer.id());
    let render =
        move || render_previews(&renderer, &params, link_chars).map(|response| serde_json::to_vec(&response));
    Ok(reply::json_bytes(core.blocking_pool.run(render).await??))
}

fn render_previews(
    renderer: &MessageRenderer,
    params: &MessagePreview,
    link_chars: u16,
) -> Result<MessagePreviewAnswer, Problem> {
    let playbook = &renderer.active.playbook;
    let offer = renderer.find_source(&params.offer)?;
    let channels = match &params.channel {
        None => playbook
            .offer(&params.offer)
            .map_or_else(|| offer.channels.clone(), |offer| channels_of(playbook, offer)),
        Some(name) => {
            let unknown = || Problem::invalid("unknown_channel", format!("no channel {name}"));
            vec![playbook.vocabulary.channels.find(name).cloned().ok_or_else(unknown)?]
        }
    };
    let mut combinations = Vec::from_iter(channels.iter().map(|channel| (params.language.clone(), channel)));
    let variants = offer.variants.iter();
    for variant in variants
        .filter(|variant| variant.tone.is_none() && params.customer.is_none() && params.language.is_none())
    {
        let has_content = |key: &str| variant.content.get(key).is_some();
        let translated = channels.iter().filter(|channel| has_content(channel) || has_content(ANY_CHANNEL));
        combinations.extend(translated.map(|channel| (variant.language.clone(), channel)));
    }
    let mut messages = Vec::new();
    let mut warnings = BTreeSet::new();
    for (language, channel) in combinations.into_iter().take(PREVIEWED_MAX) {
        let request = renderer.request(channel, language.as_deref());
        let MessageSample { content, missing, has_text, has_example_plan, .. } =
            renderer.render(&params.offer, params.arm.as_deref(), &request)?;
        let has_link = has_unsigned_link(content.at("html").unwrap_or(&content));
        let unsigned_link_reason =
            (has_link && link_chars == 0).then(|| (NO_LINKS_URL, NO_LINKS_URL_DETAIL.to_owned()));
        if unsigned_link_reason.is_some() {
            warnings.insert(format!("The message is not sent: {NO_LINKS_URL_DETAIL}."));
        } else if !has_link
            && request.delivery.uses_outbox()
            && (playbook.is_smtp(channel) || content.at("subject").is_some())
            && needs_consent(offer.purpose)
        {
            warnings.insert(
                "This marketing e-mail has no unsubscribe link. Add {{ unsubscribe_url }}.".to_owned(),
            );
        }
        let not_sent_reason = params.customer.as_ref().and_then(|_| {
            renderer
                .customer
                .withholding_reason(&params.offer, &request, renderer.turn())
                .or(unsigned_link_reason)
        });
        let content = with_plain_text(content);
        let parts = parts_sent(channel, &content, offer.id, link_chars, &renderer.active);
        let characters = || TextMessageLength::from_text(&text_message(&content, str::to_owned)).characters;
        messages.push(PreviewedMessage {
            channel: Name::clone(channel),
            language,
            content: value::to_json(&content),
            missing,
            title_only: !has_text,
            example_plan: has_example_plan,
            is_sent: playbook.adapter(channel).is_some(),
            characters: playbook.is_sms(channel).then(characters),
            parts,
            cost: playbook.results.contact_costs.get(channel).map(|cost| cost * f64::from(parts)),
            not_sent: not_sent_reason.map(|(code, detail)| NotSent { code: code.into(), detail }),
        });
    }
    Ok(MessagePreviewAnswer {
        currency: Name::clone(&playbook.tenant.currency),
        messages,
        warnings: Vec::from_iter(warnings),
    })
}

/// `POST /v1/customers/{id}/test-messages`: sends the message and waits for the gateway's response.
pub async fn send(
    request: HttpRequest,
    core: web::Data<Core>,
    caller: Caller,
    requested_id: CustomerId,
    body: Body<MessageTest>,
) -> ApiResult<MessageTestAnswer> {
    let mut test = body.read(&core).await?;
    let address = test.address()?;
    let mut renderer = MessageRenderer::new(&request, &core, &test.edits, &address).await?;
    let origin = renderer.load(&core, &requested_id).await?;
    if requested_id.as_str() != BLANK_CUSTOMER || origin.revision() > 0 {
        test_recipients::require_customer(&core, &caller, &requested_id).await?;
    }
    let playbook = &renderer.active.playbook;
    let offer = renderer.find_source(&test.offer)?;
    let channel = choose_channel(playbook, &offer, test.channel.as_ref())?;
    test.to = test_recipients::destination(&core, &caller, &channel, &test.to).await?;
    let address = test.address()?;
    let sample = renderer.render(
        &test.offer,
        test.arm.as_deref(),
        &renderer.request(&channel, test.language.as_deref()),
    )?;
    // The unsubscribe link belongs to the recipient. That is the customer only if the test goes to the customer's address.
    let customer_address =
        renderer.customer.address(&channel, &core.node.require_playbook()?.playbook, renderer.now);
    let is_to_customer =
        customer_address.is_some_and(|stored| stored.normalized == playbook.normalize_address(&test.to).0);
    let recipient = if is_to_customer { renderer.customer.customer_id() } else { &address };
    let link = core
        .state::<Gateway>()
        .links
        .preferences_url(&core.node.require_playbook()?.playbook, recipient, "")
        .await?;
    let now = renderer.now;
    let number = TEST_SEQUENCE.fetch_add(1, Ordering::Relaxed);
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
        content: link.map_or_else(|| sample.content.clone(), |url| with_signed_link(&sample.content, &url)),
        script: sample.script,
        to: Some(test.to.clone()),
        instruction: None,
        order: None,
        hold_attributes: None,
        traceparent: None,
        is_at_most_once: false,
        dispatched_at: now,
        begin_by: now.plus_ms(i64::try_from(deadline_ms).unwrap_or(HOUR_MS)),
        expires_at: now.plus_ms(HOUR_MS),
        retry_at: None,
        admission: None,
    };
    let timeout = Duration::from_millis(deadline_ms.saturating_add(u64::try_from(adapter_ms).unwrap_or(0)));
    let personalised_for = renderer.customer.customer_id().clone();
    let result =
        core.state::<Gateway>().test_sender.send(message, origin.epoch(), personalised_for, timeout).await;
    let Some(result) = result else {
        let overloaded =
            TurnError::Overloaded { queue: "the channel's messages", retry_after_ms: RETRY_AFTER_MS };
        return Err(CallError::from(overloaded).into());
    };
    let (result, detail) = describe_result(result);
    let content = value::to_json(&with_plain_text(sample.content));
    let response =
        MessageTestAnswer { contact_id, channel, to: test.to, result: result.into(), detail, content };
    Ok(reply::customer_json(origin, &response))
}

/// An offer, or a journey's message step.
struct MessageSource<'a> {
    /// The id of the offer or the journey.
    id: &'a Name,
    purpose: &'a Name,
    /// The allowed channels; empty allows all.
    channels: Vec<Name>,
    variants: &'a [Variant],
}

/// Renders messages for one customer, with the active playbook or an edited one.
struct MessageRenderer {
    active: PlaybookState,
    /// Private tags that the edits could print.
    hidden_tags: HiddenTagUsage,
    customer: Customer,
    addresses: AddressLookups,
    line: Option<Name>,
    now: Timestamp,
}

impl MessageRenderer {
    /// Creates a renderer for an empty customer with this id.
    async fn new(
        request: &HttpRequest,
        core: &Core,
        edits: &[ItemEdit],
        id: &CustomerId,
    ) -> Result<Self, Problem> {
        let mut active = core.node.require_playbook()?;
        let mut hidden_tags = HiddenTagUsage::default();
        if !edits.is_empty() {
            let draft = Box::pin(try_edits(core, edits)).await?;
            hidden_tags = draft_hidden_tag_usage(core, &TagMask::from_request(request, core), &draft).await?;
            active = PlaybookState {
                holds: Arc::clone(&active.holds),
                ..PlaybookState::new(draft.playbook, active.learning_since)
            };
        }
        Ok(MessageRenderer {
            active,
            hidden_tags,
            customer: Customer::new(id),
            addresses: AddressLookups::default(),
            line: None,
            now: (core.clock)(),
        })
    }

    async fn load(&mut self, core: &Core, requested: &CustomerId) -> Result<ReplyOrigin, Problem> {
        let (origin, view) = load_view(core, requested).await?;
        self.customer = load_customer(core, &view.customer).await?;
        self.customer.refresh(&self.active.playbook, self.now);
        self.hidden_tags.withhold(&mut self.customer, &self.active.playbook);
        self.line = view
            .links
            .iter()
            .find(|link| link.alias == *requested)
            .and_then(|link| link.pointer.line.clone());
        Ok(origin)
    }

    fn turn(&self) -> Turn<'_> {
        Turn {
            addresses: Some(&self.addresses),
            ..Turn::new(&self.active, self.now, ClusterVersion::active())
        }
    }

    fn find_source(&self, id: &str) -> Result<MessageSource<'_>, Problem> {
        let playbook = &self.active.playbook;
        if let Some(offer) = playbook.offer(id).filter(|offer| offer.kind != OfferKind::Nothing) {
            return Ok(MessageSource {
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
        Ok(MessageSource { id: &journey.id, purpose: &step.purpose, channels, variants: &step.variants })
    }

    fn render(
        &self,
        source_id: &str,
        arm: Option<&str>,
        request: &DecisionRequest,
    ) -> Result<MessageSample, Problem> {
        let find = |name: &str| {
            let experiments = self.active.playbook.experiments.iter();
            let mut arms = experiments.flat_map(|experiment| {
                experiment.arms.iter().map(move |arm| AssignedArm { experiment, arm })
            });
            let found =
                arms.find(|candidate| format!("{}/{}", candidate.experiment.id, candidate.arm.id) == name);
            found.ok_or_else(|| {
                Problem::not_found(
                    "unknown_experiment",
                    format!("there is no arm {name}; write EXPERIMENT/ARM"),
                )
            })
        };
        let sample = self.customer.render_sample(source_id, request, arm.map(find).transpose()?, self.turn());
        sample.ok_or_else(|| Problem::internal("internal", "the message is missing from the playbook"))
    }

    /// Builds the decision request for a target, written as `CHANNEL` or `CHANNEL:PLACEMENT`.
    fn request(&self, target: &str, language: Option<&str>) -> DecisionRequest {
        let (channel, placement) = target
            .split_once(':')
            .map_or((target, None), |(channel, placement)| (channel, Some(placement.into())));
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

/// The channels and placements in which an offer can appear.
fn channels_of(playbook: &Playbook, offer: &Offer) -> Vec<Name> {
    let mut channels: BTreeSet<Name> = offer.channels.iter().cloned().collect();
    let content_keys = offer.content.keys().filter(|key| *key != ANY_CHANNEL);
    channels
        .extend(content_keys.filter(|key| offer.channels.is_empty() || key.contains(':')).map(Name::from));
    if offer.channels.is_empty() {
        channels.extend(
            playbook
                .channels
                .iter()
                .filter(|(_, channel)| !channel.orders_only)
                .map(|(name, _)| Name::clone(name)),
        );
    }
    let mut channels = Vec::from_iter(channels);
    channels.sort_by_key(|channel| (!playbook.is_sms(channel), playbook.adapter(channel).is_none()));
    channels
}

/// The requested channel, or else the only one that can send the offer.
fn choose_channel(
    playbook: &Playbook,
    offer: &MessageSource<'_>,
    requested: Option<&Name>,
) -> Result<Name, Problem> {
    let reject = |code, detail| Err(Problem::invalid(code, detail));
    let can_send = |name: &&Name| {
        ***name != *BILLING
            && playbook.adapter(name).is_some()
            && !playbook.channels.get(*name).is_some_and(|channel| channel.orders_only)
            && (offer.channels.is_empty() || offer.channels.contains(name))
    };
    let candidates: Vec<&Name> = playbook.channels.keys().filter(can_send).collect();
    let list = candidates.iter().map(|name| &***name).collect::<Vec<_>>().join(", ");
    let canonical = requested.map(|name| playbook.vocabulary.channels.canonical(name));
    match (canonical, &candidates[..]) {
        (_, []) => reject("no_adapter", format!("offer {} is sent by no channel of the playbook", offer.id)),
        (Some(name), _) if !playbook.channels.contains_key(&name) => {
            reject("unknown_channel", format!("no channel {name}; offer {} is sent by {list}", offer.id))
        }
        (Some(name), _) if !candidates.contains(&&name) => {
            reject("no_adapter", format!("channel {name} does not send offer {}; {list} can", offer.id))
        }
        (Some(name), _) => Ok(name),
        (None, [only]) => Ok(Name::clone(only)),
        (None, _) => Err(Problem::bad_request("bad_channel", format!("name the channel: {list}"))),
    }
}
