//! The faults of configuration that keep a campaign from reaching its customers as intended.
//!
//! Those of messages are found in their templates, so that an empty audience hides none.

use crate::messages::Message;
use node_api::campaign_check::{LaunchCheck, LaunchFinding};
use playbook::addresses::AddressKind;
use playbook::channels::Destination;
use playbook::fields::LINK_PLACEHOLDERS;
use playbook::lawful::needs_consent;
use playbook::phone::parse_msisdn;
use playbook::placeholder::placeholders;
use playbook::text_message::collect_texts;
use playbook::{Name, Playbook, Value};

/// Maximum messages checked, since a run may choose from a whole catalogue.
pub const MESSAGES_MAX: usize = 100;
/// Maximum messages reported for lacking an unsubscribe link.
const WITHOUT_LINK_MAX: usize = 5;

pub fn in_messages<'a>(
    messages: impl Iterator<Item = Message<'a>>,
    playbook: &Playbook,
) -> Vec<LaunchFinding> {
    let mut findings: Vec<LaunchFinding> = Vec::new();
    for message in messages.take(MESSAGES_MAX) {
        for finding in message.channels.iter().flat_map(|channel| in_message(&message, channel, playbook)) {
            // One change of the settings fixes the other faults for all messages.
            let count_max = if finding.code == "no_unsubscribe_link" { WITHOUT_LINK_MAX } else { 1 };
            if findings.iter().filter(|other| other.code == finding.code).count() < count_max {
                findings.push(finding);
            }
        }
    }
    findings
}

/// Whether the gateway would get this id as the address, although it is none. Other gateways than SMPP and SMTP may resolve ids themselves,
/// so they count only for SMS, in a playbook that knows where phone numbers are.
pub fn is_misaddressed(id: &str, channel: &str, playbook: &Playbook) -> bool {
    let country = playbook.phone_country();
    let needs_number = is_protocol(channel, playbook) || playbook.tenant.phone_tag.is_some();

    if playbook.address_source(channel).is_some() {
        false
    } else if playbook.is_smtp(channel) {
        AddressKind::Email.normalize(id, country).is_none()
    } else if !playbook.is_sms(channel) || !needs_number {
        false
    } else if id.starts_with('+') {
        AddressKind::Phone.normalize(id, country).is_none()
    } else if id.starts_with('0') {
        // Most customer numbers can be read as a phone number, but few as a mobile one.
        AddressKind::Phone.normalize(id, country).is_none_or(|number| parse_msisdn(&number).is_none())
    } else {
        parse_msisdn(&format!("+{id}")).is_none()
    }
}

/// Whether the channel works only for customers whose id is their address.
pub fn needs_ids_as_addresses(channel: &str, playbook: &Playbook) -> bool {
    is_protocol(channel, playbook) && playbook.address_source(channel).is_none()
}

fn is_protocol(channel: &str, playbook: &Playbook) -> bool {
    let destination = playbook.adapter(channel).and_then(|adapter| adapter.destination.as_ref());
    matches!(destination, Some(Destination::Smpp(_) | Destination::Smtp(_)))
}

/// A few odd ids are a fault of the data, and only warn. So does a gateway that may resolve them.
pub fn misaddressed(channel: &Name, count: u64, recipients: u64, playbook: &Playbook) -> LaunchFinding {
    let text = format!(
        "channel {channel} sends to the customer's id, which is no valid address for {count} of {recipients} sampled recipients; \
         choose the recipient's address in the channel's settings (to)"
    );
    LaunchFinding {
        channel: Some(channel.clone()),
        ..finding("id_is_no_address", text, count * 2 >= recipients && is_protocol(channel, playbook))
    }
}

/// Warns of a sample without recipients. Rounded counts can't show that.
pub fn in_reach(check: &LaunchCheck) -> Option<LaunchFinding> {
    // A list's sample has its members, so what excludes all of them is worth saying.
    let has_only_unprofiled = check.sample.lists_only && check.without_consent == check.scanned;
    if let Some(bound) = check.sample.at_most.filter(|_| check.recipients == 0 && !has_only_unprofiled) {
        let text = format!(
            "the sample is too small: {} of its {} customers are in the audience, which has at most {bound}",
            check.customers, check.scanned
        );
        return Some(finding("small_sample", text, false));
    }

    let scope = if check.share == Some(1.0) { "" } else { " in the sample" };
    match (check.customers, check.recipients) {
        _ if check.rounded => None,
        (0, _) if check.without_consent > 0 => {
            let text = format!(
                "no customer{scope} is in the audience now: it reads attributes, and {} have not consented to profiling",
                check.without_consent
            );
            Some(finding("empty_audience", text, false))
        }
        (0, _) => {
            Some(finding("empty_audience", format!("no customer{scope} is in the audience now"), false))
        }
        (_, 0) => Some(finding("no_recipients", format!("nobody{scope} would get a message now"), false)),
        _ => None,
    }
}

/// Warns of the customers that a rule such as `t.visits == 0` omits, because they have never had a value.
pub fn missing_values(count: u64, scanned: u64) -> Option<LaunchFinding> {
    let text = format!(
        "{count} of {scanned} sampled customers are left out only because they have no value in an attribute that the audience reads; \
         to include them, add the alternative that it is unknown"
    );
    (count > 0).then(|| finding("missing_values", text, false))
}

fn in_message(message: &Message<'_>, channel: &Name, playbook: &Playbook) -> Vec<LaunchFinding> {
    let name = message.offer.map_or(&message.key, |offer| &offer.title);
    let contents = Vec::from_iter(message.texts.iter().filter_map(|text| text.for_channel(channel)));
    let has_field = |field: &str| contents.iter().any(|content| content.at(field).is_some());
    let is_smtp = playbook.is_smtp(channel);
    let is_mail = is_smtp || channel.contains("mail") || has_field("subject");
    let is_marketing_mail = is_mail && needs_consent(message.purpose);
    let with_link = contents.iter().filter(|content| has_link(content)).count();
    // Without content for the channel, the offer's title is sent.
    let has_original = message.texts.first().is_some_and(|text| text.for_channel(channel).is_some());
    let mut findings = Vec::new();
    if playbook.links_url().is_none() && (with_link > 0 || is_marketing_mail) {
        let text = format!(
            "“{name}” needs an unsubscribe link, but there is no address for links; set one (tenant.links_url)"
        );
        findings.push(finding("no_links_url", text, true));
    }
    if is_marketing_mail && (with_link < contents.len() || !has_original) {
        let text = format!(
            "the marketing e-mail “{name}” has no unsubscribe link; add {{{{ unsubscribe_url }}}} in every language, or use a layout"
        );
        // A gateway that applies its own templates gets the link beside the content.
        findings.push(finding("no_unsubscribe_link", text, is_smtp || has_field("html")));
    }
    let is_translated =
        message.texts.iter().any(|text| text.language.is_some() && text.for_channel(channel).is_some());
    if is_translated && playbook.languages.tag.is_none() {
        let text = format!(
            "“{name}” has translations, but nobody would get them; choose the attribute that holds the language (languages.tag)"
        );
        findings.push(finding("no_language_tag", text, true));
    }
    let locate = |finding| LaunchFinding {
        offer: Some(message.key.clone()),
        channel: Some(channel.clone()),
        ..finding
    };
    findings.into_iter().map(locate).collect()
}

/// Mail clients show the HTML, so a link in the plain text alone does not count.
fn has_link(content: &Value) -> bool {
    let mut texts = Vec::new();
    collect_texts(content.at("html").unwrap_or(content), &mut texts);
    texts.into_iter().flat_map(placeholders).any(|placeholder| LINK_PLACEHOLDERS.contains(&placeholder.name))
}

pub fn finding(code: &'static str, text: String, blocks: bool) -> LaunchFinding {
    LaunchFinding { code: code.into(), text, blocks, offer: None, channel: None }
}
