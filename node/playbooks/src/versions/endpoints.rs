//! Applies the options `endpoints`, `links_url` and `staging` to every playbook that a node compiles. Its id and its stored form stay the same.
//!
//! In staging, an address without an override becomes [`NO_HOST`] or [`NO_PATH`]. Senders, connection tests, sources and erasure never
//! see production's addresses, so none of them checks for staging. Hubs are not in the playbook: see `node_facts::hubs`.

pub(crate) mod check;

use node_outbound::allowlist::{NO_HOST, NO_PATH};
use node_runtime::options::endpoints::{Endpoint, Endpoints};
use playbook::http_channel::{Auth, HttpChannel, OAuthClient, Segment, Syntax, Template};
use playbook::protocols::{SmppAccount, Smtp, SmtpTls};
use playbook::sources::{BrokerAccess, BrokerLogin};
use playbook::{Destination, Name, Playbook};
use std::sync::Arc;

pub use check::warnings;

/// The `endpoints`, `links_url` and `staging` options. The default changes nothing.
#[derive(Default)]
pub(crate) struct Overrides {
    pub endpoints: Endpoints,
    pub links_url: Option<Name>,
    pub is_staging: bool,
}

impl Overrides {
    /// The playbook with this environment's addresses.
    pub(crate) fn apply(&self, mut playbook: Playbook) -> Arc<Playbook> {
        let Endpoints { channels, feeds, sources, billing, hubs: _ } = &self.endpoints;
        let override_for = |endpoint: Option<&Endpoint>| Override {
            endpoint: endpoint.cloned().unwrap_or_default(),
            is_staging: self.is_staging,
        };
        let adapters =
            playbook.channels.iter_mut().map(|(id, channel)| (channels.get(&**id), &mut channel.adapter));
        for (endpoint, adapter) in adapters.chain([(billing.as_ref(), &mut playbook.billing)]) {
            if let Some(destination) = adapter.as_mut().and_then(|adapter| adapter.destination.as_mut()) {
                override_for(endpoint).redirect(destination);
            }
        }
        for feed in &mut playbook.feeds {
            override_for(feeds.get(&*feed.id)).redirect(&mut feed.destination);
        }
        for source in &mut playbook.sources {
            let source_override = override_for(sources.get(&*source.id));
            source_override.redirect_kafka(&mut source.brokers, &mut source.topic);
            source.destination =
                Destination::Kafka { brokers: source.brokers.clone(), topic: Name::clone(&source.topic) };
            if let Some(registry) = &mut source.schema_registry {
                source_override.redirect(registry);
            }
            set_if_some(&mut source.group, &source_override.endpoint.group);
            // Disable the dead-letter topic in staging, which may share production's brokers.
            source.dead_letter = source_override
                .endpoint
                .dead_letter
                .or(source.dead_letter.take().filter(|_| !self.is_staging));
        }
        for folder in &mut playbook.folders {
            let source_override = override_for(sources.get(&*folder.id));
            source_override.set_address(&mut folder.path, &source_override.endpoint.path, NO_PATH);
            source_override.redirect(&mut folder.destination);
            folder.node = source_override.endpoint.node.or(folder.node.take());
        }
        let authored_url = playbook.tenant.links_url.take().filter(|_| !self.is_staging);
        playbook.tenant.links_url = self.links_url.clone().or(authored_url);
        Arc::new(playbook)
    }
}

/// The override of one channel, feed or source, which may be empty.
struct Override {
    endpoint: Endpoint,
    is_staging: bool,
}

impl Override {
    fn redirect(&self, destination: &mut Destination) {
        match destination {
            Destination::File { path } => self.set_address(path, &self.endpoint.path, NO_PATH),
            Destination::Webhook { url } => *url = self.url(url),
            Destination::Http(http) => self.redirect_http(Arc::make_mut(http)),
            Destination::Kafka { brokers, topic } => self.redirect_kafka(brokers, topic),
            Destination::Smpp(smpp) => self.redirect_smpp(&mut Arc::make_mut(smpp).account),
            Destination::Smtp(smtp) => self.redirect_smtp(Arc::make_mut(smtp)),
        }
    }

    fn redirect_http(&self, http: &mut HttpChannel) {
        let url = self.url(&http.address);
        if url != http.address {
            let literal = || Template(vec![Segment::Literal(Name::clone(&url))]);
            http.url = Template::parse(&url, Syntax::Url).unwrap_or_else(literal);
            http.address = url;
            // Drop the original `Host` header, which a shared load balancer would use for routing.
            http.headers.retain(|(name, _)| &**name != "host");
        }
        match &mut http.auth {
            Some(Auth::OAuth2(client)) => self.redirect_oauth(client),
            Some(Auth::Basic { user }) => set_if_some(user, &self.endpoint.user),
            Some(Auth::Bearer) | None => {}
        }
    }

    fn redirect_kafka(&self, brokers: &mut BrokerAccess, topic: &mut Name) {
        self.set_address(&mut brokers.addresses, &self.endpoint.brokers, NO_HOST);
        set_if_some(topic, &self.endpoint.topic);
        set_if_some(&mut brokers.tls, &self.endpoint.tls);
        match &mut brokers.login {
            Some(BrokerLogin::Password(user)) => set_if_some(&mut user.name, &self.endpoint.user),
            Some(BrokerLogin::OAuth(client)) => self.redirect_oauth(client),
            None => {}
        }
    }

    fn redirect_oauth(&self, client: &mut OAuthClient) {
        self.set_address(&mut client.token_url, &self.endpoint.token_url, &disconnected_url());
        set_if_some(&mut client.id, &self.endpoint.user);
    }

    fn redirect_smpp(&self, account: &mut SmppAccount) {
        self.set_server(&mut account.host, &mut account.port);
        set_if_some(&mut account.is_tls, &self.endpoint.tls);
        set_if_some(&mut account.system_id, &self.endpoint.user);
        let (host, port) = account.failover.take().filter(|_| !self.is_staging).unzip();
        let port = self.endpoint.failover_port.or(port).unwrap_or(account.port);
        account.failover =
            self.endpoint.failover_host.clone().or(host).map(|host| (host.to_lowercase().into(), port));
    }

    fn redirect_smtp(&self, smtp: &mut Smtp) {
        self.set_server(&mut smtp.host, &mut smtp.port);
        set_if_some(&mut smtp.user, &self.endpoint.user);
        smtp.tls = match (self.endpoint.tls, smtp.tls) {
            (Some(false), _) => SmtpTls::None,
            (Some(true), SmtpTls::None) => SmtpTls::StartTls,
            (_, original) => original,
        };
    }

    /// An override with only a host and port keeps the original path and query, with their placeholders.
    fn url(&self, original: &Name) -> Name {
        let path_start = |url: &str| url.match_indices(['/', '?']).nth(2).map(|(offset, _)| offset);
        match (&self.endpoint.url, path_start(original)) {
            (Some(url), Some(offset)) if path_start(url).is_none() => {
                format!("{url}{}", &original[offset..]).into()
            }
            (Some(url), _) => Name::clone(url),
            (None, _) if self.is_staging => disconnected_url().into(),
            (None, _) => Name::clone(original),
        }
    }

    fn set_server(&self, host: &mut Name, port: &mut u16) {
        self.set_address(host, &self.endpoint.host.as_ref().map(|host| host.to_lowercase().into()), NO_HOST);
        set_if_some(port, &self.endpoint.port);
    }

    fn set_address(&self, address: &mut Name, replacement: &Option<Name>, disconnected: &str) {
        if self.is_staging {
            *address = disconnected.into();
        }
        set_if_some(address, replacement);
    }
}

fn set_if_some<T: Clone>(field: &mut T, replacement: &Option<T>) {
    if let Some(value) = replacement {
        field.clone_from(value);
    }
}

fn disconnected_url() -> String {
    format!("http://{NO_HOST}")
}

#[cfg(test)]
mod tests;
