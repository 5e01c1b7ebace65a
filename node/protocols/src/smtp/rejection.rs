//! Classifies a mail server's rejection by its enhanced status code (RFC 3463) and its text.
//!
//! Servers use the same codes for an unknown recipient, an unknown sender and their own policy. A rejection is therefore a hard bounce only
//! if it blames the recipient and not the sender. A phrase matches from the start of a word.

/// Phrases that blame the sender's address, account, server or volume.
const SENDER_PHRASES: &str = "sender, send as, sendas, sending, submission, mail from, from address, return path, your account, your domain, \
    your ip, client host, helo, spf, dkim, dmarc, authenticat, unauthenticat, not verified, relaying, relay access, relay not, to relay, \
    blacklist, blocklist, block list, blocked using, is listed, spamhaus, reputation, rate, daily, hourly, too many";
const MAILBOX_FULL_PHRASES: &str = "mailbox full, mailbox is full, over quota, out of storage";
const UNKNOWN_RECIPIENT_PHRASES: &str = "user unknown, unknown user, no such user, user not found, user does not exist, user doesn t have, \
    recipient unknown, unknown recipient, no such recipient, recipient not found, recipient does not exist, invalid recipient, \
    addressee unknown, address unknown, no such mailbox, no mailbox here, mailbox not found, mailbox does not exist, mailbox is disabled, mailbox disabled";
/// Phrases that mean an unknown recipient only with this status.
const UNKNOWN_WITH_STATUS: [(&str, &str); 4] = [
    ("5.2.1", "disabled, inactive"),
    // Microsoft 365.
    ("5.4.1", "recipient address rejected"),
    ("5.4.4", "domain name not found"),
    // Outlook.com.
    ("5.5.0", "mailbox unavailable"),
];
/// No such mailbox, no such domain, bad syntax, moved, a domain without mail.
const UNKNOWN_STATUSES: [&str; 5] = ["5.1.1", "5.1.2", "5.1.3", "5.1.6", "5.1.10"];
const CONTENT_PHRASES: &str = "spam, virus, content, too large, too big";
const RECIPIENT_PHRASES: &str = "recipient address, mailbox, greylist, unrouteable";
/// Phrases of a refusal that may concern the sender.
const POLICY_PHRASES: &str = "prohibit, policy, denied, block, banned, refused, not allowed, not permitted, unauthori, not authori, \
    message rejected, abuse, reverse, account disabled, limit";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RejectionKind {
    /// The address does not exist.
    UnknownRecipient,
    /// This mail will not be accepted; another one to the address may be.
    Mail,
    /// This recipient is refused for now.
    Recipient,
    /// The sender is refused, or no reason is given. Time or an operator may fix it.
    Sender,
}

impl RejectionKind {
    /// Classifies a reply that a delivery report quotes. The report's `status` counts only if the reply has none and suggests no
    /// policy: some servers report every 550 as an unknown mailbox.
    pub fn classify_reported(code: u16, text: &str, status: &str) -> RejectionKind {
        let is_trusted = status.starts_with('5')
            && status_in(text).is_none()
            && !contains_phrase(&normalize_words(text), POLICY_PHRASES);
        RejectionKind::classify(code, &format!("{} {text}", if is_trusted { status } else { "" }))
    }

    /// Classifies a reply with a code of 400 or above.
    pub fn classify(code: u16, text: &str) -> RejectionKind {
        let status = status_in(text).unwrap_or_default();
        let words = normalize_words(text);
        let mentions = |phrases: &str| contains_phrase(&words, phrases);
        let is_permanent = code >= 500 && !status.starts_with('4');
        let is_unknown = mentions(UNKNOWN_RECIPIENT_PHRASES)
            || UNKNOWN_STATUSES.contains(&status)
            || UNKNOWN_WITH_STATUS
                .iter()
                .any(|(required_status, phrases)| status == *required_status && mentions(phrases));
        if code == 530 || mentions(SENDER_PHRASES) || ["5.1.7", "5.1.8"].contains(&status) {
            RejectionKind::Sender
        } else if is_permanent
            && (mentions(MAILBOX_FULL_PHRASES) || mentions(CONTENT_PHRASES) || status == "5.2.2")
        {
            RejectionKind::Mail
        } else if is_permanent && is_unknown {
            RejectionKind::UnknownRecipient
        } else if is_permanent
            && (code == 552 || ["5.2.3", "5.3.4"].contains(&status) || status.starts_with("5.6."))
        {
            RejectionKind::Mail
        } else if is_unknown || mentions(MAILBOX_FULL_PHRASES) || mentions(RECIPIENT_PHRASES) {
            RejectionKind::Recipient
        } else {
            RejectionKind::Sender
        }
    }
}

/// The first enhanced status code of a failure in a text.
pub fn status_in(text: &str) -> Option<&str> {
    let is_number =
        |part: &str| (1..=3).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_digit());
    text.split(|ch: char| ch.is_whitespace() || "#()-".contains(ch)).find(|word| {
        matches!(word.get(..2), Some("4." | "5."))
            && word.split('.').count() == 3
            && word.split('.').all(is_number)
    })
}

fn contains_phrase(words: &str, phrases: &str) -> bool {
    phrases.split(", ").any(|phrase| words.contains(&format!(" {phrase}")))
}

/// The words in lower case, each after a space. Addresses and URLs are left out.
fn normalize_words(text: &str) -> String {
    let prose = text.split_whitespace().filter(|word| !word.contains('@') && !word.contains("://"));
    let words = prose.flat_map(|word| word.split(|ch: char| !ch.is_ascii_alphanumeric()));
    words
        .filter(|word| !word.is_empty())
        .flat_map(|word| [" ", word])
        .collect::<String>()
        .to_ascii_lowercase()
}
