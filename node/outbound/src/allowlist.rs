//! Where a node may write and whom it may call: the options `allowed_paths` and `allowed_hosts`, and the node's own files.
//!
//! Hosts are compared as written and never resolved; the HTTP client follows no redirects. Leaves out the exceptions that playbooks
//! inherit from the active one (`node_playbooks`).

use crate::connection::Endpoint;
use playbook::Destination;
use std::fmt;
use std::path::{Component, Path, PathBuf};

/// Replaces a host that staging must not reach. The clients refuse it, and it can never resolve (RFC 6761).
pub const NO_HOST: &str = "no-endpoint.invalid";
/// The same for a path. Nothing can be opened or created below a device.
pub const NO_PATH: &str = "/dev/null/no-endpoint";
/// Entries of the data directory that belong to the store or the cluster.
const OWN_NAMES: [&str; 5] = ["cluster", "erased", "holder", "lock", "restored"];
/// The same for files that have companions, such as `store.db-wal`.
const OWN_PREFIXES: [&str; 2] = ["store.db", "ownership.msgpack"];
/// Symbolic links followed in one path, as on Linux.
const LINKS_MAX: usize = 40;

/// The places that a node may send to.
#[derive(Clone, Debug)]
pub struct Allowlist {
    data_dir: PathBuf,
    paths: Vec<PathBuf>,
    /// In lower case, each with its port if it names one. Empty: any host.
    hosts: Vec<(String, Option<u16>)>,
    protected: Vec<PathBuf>,
}

/// A place that data is sent to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Place {
    /// An absolute path without links.
    File(PathBuf),
    /// A host in lower case, and a port.
    Host(String, u16),
}

/// Why a place is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Refusal {
    /// It is one of the node's own files. No option allows it.
    OwnFile,
    /// It is outside the data directory and `allowed_paths`.
    Path,
    /// It is not in `allowed_hosts`.
    Host,
    /// It is [`NO_HOST`] or [`NO_PATH`].
    NoEndpoint,
}

impl Allowlist {
    /// From the options, whose lists are separated by commas.
    pub fn new(data_dir: &Path, paths: &str, hosts: &str) -> Allowlist {
        Allowlist {
            data_dir: data_dir.to_owned(),
            paths: entries(paths).map(PathBuf::from).collect(),
            hosts: entries(hosts).map(host_and_port).collect(),
            protected: Vec::new(),
        }
    }

    /// Counts these files and directories as the node's own too.
    #[must_use]
    pub fn protecting<'a>(self, paths: impl Iterator<Item = &'a Path>) -> Allowlist {
        Allowlist { protected: paths.map(Path::to_owned).collect(), ..self }
    }

    /// The places of a destination. Reads the file system.
    pub fn places(&self, destination: &Destination) -> Vec<Place> {
        match destination {
            Destination::File { path } => vec![self.file(path)],
            Destination::Webhook { url } => vec![Place::of_url(url)],
            Destination::Smpp(smpp) => {
                smpp.account.servers().map(|(host, port)| Place::Host(host.to_owned(), port)).collect()
            }
            Destination::Smtp(smtp) => vec![Place::Host(smtp.host.to_string(), smtp.port)],
            Destination::Http(http) => {
                // The host has no placeholder, and what follows it may not be a URL yet.
                let place = |url: &playbook::Name| {
                    let literal = url.split_once("{{").map_or(&**url, |(before, _)| before);
                    let is_template = *url == http.address && http.placeholders().next().is_some();
                    Place::of_url(if is_template { literal } else { url })
                };
                http.addresses().map(place).collect()
            }
            Destination::Kafka { brokers, .. } => {
                let brokers = entries(&brokers.addresses).map(host_and_port);
                brokers.map(|(host, port)| Place::Host(host, port.unwrap_or_default())).collect()
            }
        }
    }

    /// Checks a place. For a file, reads the file system.
    pub fn check(&self, place: &Place) -> Result<(), Refusal> {
        let (is_allowed, refusal) = match place {
            Place::Host(host, _) if host == NO_HOST => (false, Refusal::NoEndpoint),
            // A parallel feed adds an extension.
            Place::File(path) if path.to_string_lossy().starts_with(NO_PATH) => (false, Refusal::NoEndpoint),
            Place::File(path) if self.is_own(path) => (false, Refusal::OwnFile),
            Place::File(path) => {
                let mut roots = self.paths.iter().chain([&self.data_dir]);
                (roots.any(|root| path.starts_with(resolve(root))), Refusal::Path)
            }
            Place::Host(host, port) => {
                let matches = |(allowed, only): &(String, Option<u16>)| {
                    let is_below = allowed.strip_prefix('*').is_some_and(|domain| host.ends_with(domain));
                    (allowed == host || is_below) && only.is_none_or(|only| only == *port)
                };
                (self.hosts.is_empty() || self.hosts.iter().any(matches), Refusal::Host)
            }
        };
        if is_allowed { Ok(()) } else { Err(refusal) }
    }

    /// Where a path of the active playbook leads, unless no playbook may use it. Reads the file system.
    pub fn usable_path(&self, path: &str) -> Result<PathBuf, String> {
        match self.check(&self.file(path)) {
            Ok(()) | Err(Refusal::Path) => Ok(self.data_dir.join(path)),
            Err(refusal) => Err(format!("{path} {refusal}")),
        }
    }

    fn file(&self, path: &str) -> Place {
        Place::File(resolve(&self.data_dir.join(path)))
    }

    fn is_own(&self, path: &Path) -> bool {
        let inside = path.strip_prefix(resolve(&self.data_dir)).ok();
        let is_of_store = inside.and_then(|inside| inside.iter().next()).is_some_and(|name| {
            // Some file systems ignore case.
            let name = name.to_string_lossy().to_lowercase();
            OWN_NAMES.contains(&&*name) || OWN_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        });
        is_of_store || self.protected.iter().any(|own| path.starts_with(resolve(own)))
    }
}

impl Place {
    /// The host that the HTTP client would call. A URL that it can't call has an empty one.
    pub fn of_url(url: &str) -> Place {
        let endpoint = url.parse().ok().and_then(|url| Endpoint::of(&url));
        endpoint.map_or(Place::Host(String::new(), 0), |endpoint| Place::Host(endpoint.host, endpoint.port))
    }
}

impl fmt::Display for Place {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Place::File(path) => path.display().fmt(f),
            Place::Host(host, port) if host.contains(':') => write!(f, "[{host}]:{port}"),
            Place::Host(host, port) => write!(f, "{host}:{port}"),
        }
    }
}

impl Refusal {
    /// What is wrong with the place, and the fix.
    pub fn explain(self) -> (&'static str, &'static str) {
        match self {
            Refusal::OwnFile => ("is one of the node's own files", "choose another path"),
            Refusal::Path => (
                "is outside the data directory",
                "choose a path inside it, or add the directory to the node option allowed_paths",
            ),
            Refusal::Host => ("is not an allowed host", "add it to the node option allowed_hosts"),
            Refusal::NoEndpoint => {
                ("is disconnected in staging", "give it an address in the node option endpoints")
            }
        }
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (what, fix) = self.explain();
        write!(f, "{what}; {fix}")
    }
}

/// Refuses [`NO_HOST`], with the fix, before a resolver or a proxy sees it.
pub(crate) fn require_endpoint(host: &str) -> std::io::Result<()> {
    if host == NO_HOST { Err(std::io::Error::other(format!("it {}", Refusal::NoEndpoint))) } else { Ok(()) }
}

/// A destination as logs and lists show it: a URL without the user, password and query, which may be secrets.
pub fn address(destination: &Destination) -> String {
    match destination {
        Destination::File { path } => path.to_string(),
        Destination::Smpp(smpp) => {
            Vec::from_iter(smpp.account.servers().map(|(host, port)| format!("{host}:{port}"))).join(" or ")
        }
        Destination::Smtp(smtp) => format!("{}:{}", smtp.host, smtp.port),
        Destination::Kafka { brokers, topic } => format!("{}/{topic}", brokers.addresses),
        Destination::Http(http) => address(&Destination::Webhook { url: http.address.clone() }),
        Destination::Webhook { url } => {
            let url = url.split(['?', '#']).next().unwrap_or_default();
            let (scheme, rest) = url.split_once("://").unwrap_or(("", url));
            let user = rest.split('/').next().and_then(|authority| authority.rfind('@'));
            format!("{scheme}://{}", &rest[user.map_or(0, |at| at + 1)..])
        }
    }
}

fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.split(',').map(str::trim).filter(|entry| !entry.is_empty())
}

fn host_and_port(entry: &str) -> (String, Option<u16>) {
    let split = entry.rsplit_once(':').filter(|(host, _)| !host.contains(':') || host.ends_with(']'));
    let (host, port) =
        split.and_then(|(host, port)| Some((host, Some(port.parse().ok()?)))).unwrap_or((entry, None));
    (host.trim_matches(['[', ']']).to_lowercase(), port)
}

/// The absolute path without `..` and symbolic links. Unlike [`Path::canonicalize`], it need not exist yet.
fn resolve(path: &Path) -> PathBuf {
    fn follow(resolved: &mut PathBuf, path: &Path, links_left: &mut usize) {
        for component in path.components() {
            match component {
                Component::CurDir => {}
                Component::ParentDir => drop(resolved.pop()),
                Component::RootDir | Component::Prefix(_) => resolved.push(component),
                Component::Normal(name) => match resolved.join(name).read_link() {
                    Ok(target) if *links_left > 0 => {
                        *links_left -= 1;
                        follow(resolved, &target, links_left);
                    }
                    _ => resolved.push(name),
                },
            }
        }
    }
    let (mut resolved, mut links_left) = (std::env::current_dir().unwrap_or_default(), LINKS_MAX);
    follow(&mut resolved, path, &mut links_left);
    resolved
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn a_path_is_judged_by_where_it_leads() {
        let dir = tempfile::tempdir().unwrap();
        let (data, lake) = (dir.path().join("data"), dir.path().join("lake"));
        std::fs::create_dir(&data).unwrap();
        for (target, name) in [("..", "up"), ("store.db", "link"), ("loop", "loop")] {
            symlink(target, data.join(name)).unwrap();
        }
        let token = data.join("admin-token");
        let list = Allowlist::new(&data, lake.to_str().unwrap(), "").protecting([&*token].into_iter());
        let check = |paths: &[&str], expected| {
            paths.iter().for_each(|path| assert_eq!(list.check(&list.file(path)), expected, "{path}"));
        };
        check(&["facts.ndjson", "a/../b", "../lake/x", "up/data/x", "a/store.db", "locks", "loop"], Ok(()));
        check(&["../x", "up/x", "../lake2/x", "../data2/x", "a/../../x"], Err(Refusal::Path));
        let own = ["store.db", "./STORE.db-wal", "../data/lock", "link", "cluster/log", "admin-token"];
        check(&own, Err(Refusal::OwnFile));
    }

    #[test]
    fn a_host_is_allowed_by_name_port_or_domain() {
        let list =
            Allowlist::new(Path::new("data"), "", "DWH.example, crm.example:8443, *.gw.example, [::1]:9");
        let check = |urls: &[&str], expected: bool| {
            urls.iter()
                .for_each(|url| assert_eq!(list.check(&Place::of_url(url)).is_ok(), expected, "{url}"));
        };
        check(
            &[
                "http://dwh.example:1/x",
                "https://crm.example:8443",
                "https://a.gw.example",
                "http://[::1]:9/",
            ],
            true,
        );
        check(
            &[
                "https://crm.example",
                "http://dwh.example@b.example/",
                "http://agw.example",
                "http://dwh.example.b",
                "",
            ],
            false,
        );
    }

    #[test]
    fn an_address_is_shown_without_its_secrets() {
        let url = "https://ann:pw@dwh.example/a@b?key=1".into();
        assert_eq!(address(&Destination::Webhook { url }), "https://dwh.example/a@b");
    }
}
