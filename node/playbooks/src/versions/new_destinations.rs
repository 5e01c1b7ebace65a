//! Without `allowed_hosts`, only a caller with the right `access` chooses where customers' data and secrets go.
//!
//! Otherwise any publisher could point a channel at a host of their own, and so obtain both.

use crate::versions::destinations::destinations;
use node_api::uses::{Breakage, ItemUser};
use node_outbound::allowlist::{NO_HOST, OutboundTarget};
use node_web::Core;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::error::Problem;
use playbook::{Destination, Playbook};

/// A host that a feed, channel or source calls.
struct HostUse {
    /// Such as `channel sms`, which also names its secret.
    owner: String,
    host: OutboundTarget,
    /// A secret that only signs is not sent.
    sends_secret: bool,
}

/// Refuses a caller without the right `access` if `next` has a new destination.
///
/// # Errors
/// 403 `forbidden`.
pub fn require_rights(caller: &Caller, core: &Core, next: &Playbook) -> Result<(), Problem> {
    refuse(caller, new_uses(core, next))
}

/// Like [`require_rights`], for one channel.
pub fn require_rights_for_channel(
    caller: &Caller,
    core: &Core,
    next: &Playbook,
    channel: &str,
) -> Result<(), Problem> {
    let owner = format!("channel {channel}");
    refuse(caller, new_uses(core, next).into_iter().filter(|new| new.owner == owner))
}

/// Like [`require_rights`], for a hub's callback. `registered` are the callbacks of the other hubs.
pub fn require_rights_for_hub<'a>(
    caller: &Caller,
    core: &Core,
    callback: &str,
    registered: impl Iterator<Item = &'a str>,
) -> Result<(), Problem> {
    let hub = HostUse {
        owner: "the hub".to_owned(),
        host: OutboundTarget::from_url(callback),
        sends_secret: false,
    };
    let active = core.node.playbook().map(|active| host_uses(core, &active.playbook)).unwrap_or_default();
    let mut known =
        active.into_iter().map(|active| active.host).chain(registered.map(OutboundTarget::from_url));
    refuse(caller, (is_unrestricted(core) && !known.any(|host| host == hub.host)).then_some(hub))
}

/// The new destinations, for the review. They are left out where nobody uses tokens.
pub(crate) fn breakages(core: &Core, next: &Playbook) -> Vec<Breakage> {
    let to_breakage = |new: HostUse| {
        let text = format!("{}. Only an admin can publish that", new.describe());
        ItemUser::new("setting", &new.owner, None).breakage("new_destination", text)
    };
    new_uses(core, next).into_iter().filter(|_| core.access.has_admin()).map(to_breakage).collect()
}

fn refuse(caller: &Caller, new_uses: impl IntoIterator<Item = HostUse>) -> Result<(), Problem> {
    let Some(new) = new_uses.into_iter().next().filter(|_| !caller.has_right(Right::Access)) else {
        return Ok(());
    };
    let detail = format!(
        "{} {}, which needs the right access. Ask an admin to do it, or to list the permitted hosts in the node option allowed_hosts",
        new.owner,
        new.describe()
    );
    Err(Problem::forbidden("forbidden", detail))
}

/// Empty for the first playbook.
fn new_uses(core: &Core, next: &Playbook) -> Vec<HostUse> {
    let Some(active) = core.node.playbook().filter(|_| is_unrestricted(core)) else { return Vec::new() };
    let active = host_uses(core, &active.playbook);

    let mut uses = host_uses(core, next);
    uses.retain(|new| {
        !active.iter().any(|old| old.host == new.host && (!new.sends_secret || old.owner == new.owner))
    });
    uses
}

fn is_unrestricted(core: &Core) -> bool {
    !core.outbound.options().allowlist.restricts_hosts()
}

fn host_uses(core: &Core, playbook: &Playbook) -> Vec<HostUse> {
    let mut uses = Vec::new();
    for (owner, destination) in destinations(playbook) {
        let sends_secret = match destination {
            // `allowed_paths` confines files.
            Destination::File { .. } => continue,
            // A source's schema registry logs in.
            Destination::Webhook { .. } => owner.starts_with("source "),
            Destination::Http(http) => http.sends_secret(),
            Destination::Smpp(_) | Destination::Smtp(_) | Destination::Kafka { .. } => true,
        };
        let hosts = core.outbound.options().allowlist.targets(destination).into_iter();
        let hosts =
            hosts.filter(|target| !matches!(target, OutboundTarget::Host(host, _) if host == NO_HOST));
        uses.extend(hosts.map(|host| HostUse { owner: owner.clone(), host, sends_secret }));
    }
    uses
}

impl HostUse {
    fn describe(&self) -> String {
        let what = if self.sends_secret { "its secret and data" } else { "data" };
        format!("would send {what} to a new host, {}", self.host)
    }
}
