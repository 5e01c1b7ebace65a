//! Restricts the paths that a node writes and the hosts that it calls: the options `allowed_paths` and `allowed_hosts`, and the node's own
//! files.
//!
//! Hosts are compared as written and never resolved; the HTTP client follows no redirects. The exceptions that playbooks inherit from the
//! active one are handled in `node_playbooks`.

use crate::connection::Endpoint;
use playbook::Destination;
use std::fmt;
use std::path::{Component, Path, PathBuf};

/// Replaces a host that staging must not reach. The clients refuse it, and it can never resolve (RFC 6761).
pub const NO_HOST: &str = "no-endpoint.invalid";
/// Replaces a path that staging must not write. Nothing can be opened or created below a device.
pub const NO_PATH: &str = "/dev/null/no-endpoint";
/// Entries of the data directory that belong to the store or the cluster.
const RESERVED_NAMES: [&str; 5] = ["cluster", "erased", "holder", "lock", "restored"];
/// Prefixes of reserved files that have companions, such as `store.db-wal`.
const RESERVED_PREFIXES: [&str; 2] = ["store.db", "ownership.msgpack"];
/// Symbolic links followed in one path, as on Linux.
const LINKS_MAX: usize = 40;

/// The paths and hosts that a node may send to.
#[derive(Clone, Debug)]
pub struct Allowlist {
    data_dir: PathBuf,
    paths: Vec<PathBuf>,
    /// In lower case, each with its port if it names one. Empty: any host.
    hosts: Vec<(String, Option<u16>)>,
    protected: Vec<PathBuf>,
}

/// A file or host that data is sent to.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum OutboundTarget {
    /// An absolute path without links.
    File(PathBuf),
    /// A host in lower case, and a port.
    Host(String, u16),
}

/// The reason that a target is not allowed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AllowlistError {
    /// One of the node's own files, which no option allows.
    ReservedFile,
    /// Outside the data directory and `allowed_paths`.
    PathNotAllowed,
    /// Not in `allowed_hosts`.
    HostNotAllowed,
    /// [`NO_HOST`] or [`NO_PATH`].
    NoEndpoint,
}

impl Allowlist {
    /// `paths` and `hosts` are the comma-separated values of the options.
    pub fn new(data_dir: &Path, paths: &str, hosts: &str) -> Allowlist {
        Allowlist {
            data_dir: data_dir.to_owned(),
            paths: entries(paths).map(PathBuf::from).collect(),
            hosts: entries(hosts).map(host_and_port).collect(),
            protected: Vec::new(),
        }
    }

    /// Also reserves these files and directories, so that no playbook can write to them.
    #[must_use]
    pub fn with_protected_paths<'a>(self, paths: impl Iterator<Item = &'a Path>) -> Allowlist {
        Allowlist { protected: paths.map(Path::to_owned).collect(), ..self }
    }

    /// Whether `allowed_hosts` is set.
    pub fn restricts_hosts(&self) -> bool {
        !self.hosts.is_empty()
    }

    /// The files and hosts that a destination sends to. Reads the file system.
    pub fn targets(&self, destination: &Destination) -> Vec<OutboundTarget> {
        match destination {
            Destination::File { path } => vec![self.file(path)],
            Destination::Webhook { url } => vec![OutboundTarget::from_url(url)],
            Destination::Smpp(smpp) => smpp
                .account
                .servers()
                .map(|(host, port)| OutboundTarget::Host(host.to_owned(), port))
                .collect(),
            Destination::Smtp(smtp) => vec![OutboundTarget::Host(smtp.host.to_string(), smtp.port)],
            Destination::Http(http) => {
                // The host has no placeholder, and what follows it may not be a URL yet.
                let to_target = |url: &playbook::Name| {
                    let literal = url.split_once("{{").map_or(&**url, |(before, _)| before);
                    let is_template = *url == http.address && http.placeholders().next().is_some();
                    OutboundTarget::from_url(if is_template { literal } else { url })
                };
                http.addresses().map(to_target).collect()
            }
            Destination::Kafka { brokers, .. } => {
                let token_host =
                    brokers.oauth_client().map(|client| OutboundTarget::from_url(&client.token_url));
                let hosts = entries(&brokers.addresses).map(host_and_port);
                let hosts = hosts.map(|(host, port)| OutboundTarget::Host(host, port.unwrap_or_default()));
                token_host.into_iter().chain(hosts).collect()
            }
        }
    }

    /// Checks that a target is allowed. For a file, reads the file system.
    pub fn check(&self, target: &OutboundTarget) -> Result<(), AllowlistError> {
        let (is_allowed, error) = match target {
            OutboundTarget::Host(host, _) if host == NO_HOST => (false, AllowlistError::NoEndpoint),
            // A parallel feed adds an extension.
            OutboundTarget::File(path) if path.to_string_lossy().starts_with(NO_PATH) => {
                (false, AllowlistError::NoEndpoint)
            }
            OutboundTarget::File(path) if self.is_reserved(path) => (false, AllowlistError::ReservedFile),
            OutboundTarget::File(path) => {
                let mut roots = self.paths.iter().chain([&self.data_dir]);
                (roots.any(|root| path.starts_with(resolve(root))), AllowlistError::PathNotAllowed)
            }
            OutboundTarget::Host(host, port) => {
                let matches = |(allowed, allowed_port): &(String, Option<u16>)| {
                    let is_subdomain = allowed.strip_prefix('*').is_some_and(|domain| host.ends_with(domain));
                    (allowed == host || is_subdomain)
                        && allowed_port.is_none_or(|allowed_port| allowed_port == *port)
                };
                (self.hosts.is_empty() || self.hosts.iter().any(matches), AllowlistError::HostNotAllowed)
            }
        };
        if is_allowed { Ok(()) } else { Err(error) }
    }

    /// Resolves a path of the active playbook against the data directory. Fails only for paths that no playbook may use. Reads the file
    /// system.
    pub fn usable_path(&self, path: &str) -> Result<PathBuf, String> {
        match self.check(&self.file(path)) {
            Ok(()) | Err(AllowlistError::PathNotAllowed) => Ok(self.data_dir.join(path)),
            Err(error) => Err(format!("{path} {error}")),
        }
    }

    fn file(&self, path: &str) -> OutboundTarget {
        OutboundTarget::File(resolve(&self.data_dir.join(path)))
    }

    fn is_reserved(&self, path: &Path) -> bool {
        let inside = path.strip_prefix(resolve(&self.data_dir)).ok();
        let is_store_file = inside.and_then(|inside| inside.iter().next()).is_some_and(|name| {
            // Some file systems ignore case.
            let name = name.to_string_lossy().to_lowercase();
            RESERVED_NAMES.contains(&&*name)
                || RESERVED_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        });
        is_store_file || self.protected.iter().any(|protected| path.starts_with(resolve(protected)))
    }
}

impl OutboundTarget {
    /// The host that the HTTP client would call. It is empty for a URL that the client can't call.
    pub fn from_url(url: &str) -> OutboundTarget {
        let endpoint = url.parse().ok().and_then(|url| Endpoint::from_url(&url));
        endpoint.map_or(OutboundTarget::Host(String::new(), 0), |endpoint| {
            OutboundTarget::Host(endpoint.host, endpoint.port)
        })
    }
}

impl fmt::Display for OutboundTarget {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            OutboundTarget::File(path) => path.display().fmt(f),
            OutboundTarget::Host(host, port) if host.contains(':') => write!(f, "[{host}]:{port}"),
            OutboundTarget::Host(host, port) => write!(f, "{host}:{port}"),
        }
    }
}

impl AllowlistError {
    /// A description of the problem, and its fix.
    pub fn explain(self) -> (&'static str, &'static str) {
        match self {
            AllowlistError::ReservedFile => ("is one of the node's own files", "choose another path"),
            AllowlistError::PathNotAllowed => (
                "is outside the data directory",
                "choose a path inside it, or add the directory to the node option allowed_paths",
            ),
            AllowlistError::HostNotAllowed => {
                ("is not an allowed host", "add it to the node option allowed_hosts")
            }
            AllowlistError::NoEndpoint => {
                ("is disconnected in staging", "give it an address in the node option endpoints")
            }
        }
    }
}

impl fmt::Display for AllowlistError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (problem, fix) = self.explain();
        write!(f, "{problem}; {fix}")
    }
}

/// Refuses [`NO_HOST`], with the fix, before a resolver or a proxy sees it.
pub(crate) fn require_endpoint(host: &str) -> std::io::Result<()> {
    if host == NO_HOST {
        Err(std::io::Error::other(format!("it {}", AllowlistError::NoEndpoint)))
    } else {
        Ok(())
    }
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
    let mut resolved = std::env::current_dir().unwrap_or_default();
    let mut links_left = LINKS_MAX;
    follow(&mut resolved, path, &mut links_left);
    resolved
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::symlink;

    #[test]
    fn a_path_is_checked_after_resolving_it() {
        let dir = tempfile::tempdir().unwrap();
        let data = dir.path().join("data");
        let lake = dir.path().join("lake");
        std::fs::create_dir(&data).unwrap();
        for (target, name) in [("..", "up"), ("store.db", "link"), ("loop", "loop")] {
            symlink(target, data.join(name)).unwrap();
        }
        let token = data.join("admin-token");
        let allowlist =
            Allowlist::new(&data, lake.to_str().unwrap(), "").with_protected_paths([&*token].into_iter());
        let check = |paths: &[&str], expected| {
            paths
                .iter()
                .for_each(|path| assert_eq!(allowlist.check(&allowlist.file(path)), expected, "{path}"));
        };
        check(&["facts.ndjson", "a/../b", "../lake/x", "up/data/x", "a/store.db", "locks", "loop"], Ok(()));
        check(
            &["../x", "up/x", "../lake2/x", "../data2/x", "a/../../x"],
            Err(AllowlistError::PathNotAllowed),
        );
        let reserved = ["store.db", "./STORE.db-wal", "../data/lock", "link", "cluster/log", "admin-token"];
        check(&reserved, Err(AllowlistError::ReservedFile));
    }

    #[test]
    fn a_host_is_allowed_by_name_port_or_domain() {
        let allowlist =
            Allowlist::new(Path::new("data"), "", "DWH.example, crm.example:8443, *.gw.example, [::1]:9");
        let check = |urls: &[&str], expected: bool| {
            urls.iter().for_each(|url| {
                assert_eq!(allowlist.check(&OutboundTarget::from_url(url)).is_ok(), expected, "{url}");
            });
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
