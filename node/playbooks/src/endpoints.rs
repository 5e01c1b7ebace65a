//! Applies the options `endpoints` and `staging` to every playbook that a node compiles. Its id and its stored form stay the same.
//!
//! In staging, an address without an override becomes [`NO_HOST`] or [`NO_PATH`]. Senders, connection tests, sources and erasure never
//! see production's addresses, so none of them checks for staging. Hubs are not in the playbook: see `node_facts::hubs`.

pub(crate) mod check;

use node_outbound::allowlist::{NO_HOST, NO_PATH};
use node_runtime::options::endpoints::{Endpoint, Endpoints};
use playbook::http_channel::{Auth, HttpChannel, Segment, Syntax, Template};
use playbook::protocols::{SmppAccount, Smtp, SmtpTls};
use playbook::sources::BrokerAccess;
use playbook::{Destination, Name, Playbook};
use std::sync::Arc;

pub use check::warnings;

/// The two options. The default changes nothing.
#[derive(Default)]
pub(crate) struct Overrides {
    pub endpoints: Endpoints,
    pub is_staging: bool,
}

impl Overrides {
    /// The playbook with this environment's addresses.
    pub(crate) fn apply(&self, mut playbook: Playbook) -> Arc<Playbook> {
        let Endpoints { channels, feeds, sources, billing, hubs: _ } = &self.endpoints;
        let of = |to: Option<&Endpoint>| Override {
            to: to.cloned().unwrap_or_default(),
            is_staging: self.is_staging,
        };
        let adapters = playbook.channels.iter_mut().map(|(id, one)| (channels.get(&**id), &mut one.adapter));
        for (endpoint, adapter) in adapters.chain([(billing.as_ref(), &mut playbook.billing)]) {
            if let Some(destination) = adapter.as_mut().and_then(|adapter| adapter.destination.as_mut()) {
                of(endpoint).redirect(destination);
            }
        }
        for feed in &mut playbook.feeds {
            of(feeds.get(&*feed.id)).redirect(&mut feed.destination);
        }
        for source in &mut playbook.sources {
            let own = of(sources.get(&*source.id));
            own.redirect_kafka(&mut source.brokers, &mut source.topic);
            set(&mut source.group, &own.to.group);
            // Staging may share production's brokers.
            source.dead_letter =
                own.to.dead_letter.or(source.dead_letter.take().filter(|_| !self.is_staging));
        }
        for folder in &mut playbook.folders {
            let own = of(sources.get(&*folder.id));
            own.set_address(&mut folder.path, &own.to.path, NO_PATH);
            own.redirect(&mut folder.destination);
            folder.node = own.to.node.or(folder.node.take());
        }
        Arc::new(playbook)
    }
}

/// The override of one channel, feed or source, which may be empty.
struct Override {
    to: Endpoint,
    is_staging: bool,
}

impl Override {
    fn redirect(&self, destination: &mut Destination) {
        match destination {
            Destination::File { path } => self.set_address(path, &self.to.path, NO_PATH),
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
            // A shared load balancer would route by it.
            http.headers.retain(|(name, _)| &**name != "host");
        }
        match &mut http.auth {
            Some(Auth::OAuth2 { token_url, client_id, .. }) => {
                self.set_address(token_url, &self.to.token_url, &no_url());
                set(client_id, &self.to.user);
            }
            Some(Auth::Basic { user }) => set(user, &self.to.user),
            Some(Auth::Bearer) | None => {}
        }
    }

    fn redirect_kafka(&self, brokers: &mut BrokerAccess, topic: &mut Name) {
        self.set_address(&mut brokers.addresses, &self.to.brokers, NO_HOST);
        set(topic, &self.to.topic);
        set(&mut brokers.tls, &self.to.tls);
        if let Some(user) = &mut brokers.user {
            set(&mut user.name, &self.to.user);
        }
    }

    fn redirect_smpp(&self, account: &mut SmppAccount) {
        self.set_server(&mut account.host, &mut account.port);
        set(&mut account.is_tls, &self.to.tls);
        set(&mut account.system_id, &self.to.user);
        let (host, port) = account.failover.take().filter(|_| !self.is_staging).unzip();
        let port = self.to.failover_port.or(port).unwrap_or(account.port);
        account.failover =
            self.to.failover_host.clone().or(host).map(|host| (host.to_lowercase().into(), port));
    }

    fn redirect_smtp(&self, smtp: &mut Smtp) {
        self.set_server(&mut smtp.host, &mut smtp.port);
        set(&mut smtp.user, &self.to.user);
        smtp.tls = match (self.to.tls, smtp.tls) {
            (Some(false), _) => SmtpTls::None,
            (Some(true), SmtpTls::None) => SmtpTls::StartTls,
            (_, written) => written,
        };
    }

    /// An override that ends after its host and port keeps the written path and query, with their placeholders.
    fn url(&self, written: &Name) -> Name {
        let path_at = |url: &str| url.match_indices(['/', '?']).nth(2).map(|(at, _)| at);
        match (&self.to.url, path_at(written)) {
            (Some(url), Some(at)) if path_at(url).is_none() => format!("{url}{}", &written[at..]).into(),
            (Some(url), _) => Name::clone(url),
            (None, _) if self.is_staging => no_url().into(),
            (None, _) => Name::clone(written),
        }
    }

    fn set_server(&self, host: &mut Name, port: &mut u16) {
        self.set_address(host, &self.to.host.as_ref().map(|host| host.to_lowercase().into()), NO_HOST);
        set(port, &self.to.port);
    }

    fn set_address(&self, address: &mut Name, to: &Option<Name>, disconnected: &str) {
        if self.is_staging {
            *address = disconnected.into();
        }
        set(address, to);
    }
}

fn set<T: Clone>(field: &mut T, to: &Option<T>) {
    if let Some(value) = to {
        field.clone_from(value);
    }
}

fn no_url() -> String {
    format!("http://{NO_HOST}")
}

#[cfg(test)]
mod tests;
