//! Whether a node requires authentication. That depends on its option `access`, and on whether its port is loopback-only.

use node_runtime::options::AccessMode;

playbook::string_enum! {
    /// Which requests need a token.
    #[derive(Clone, Copy, Debug, PartialEq, Eq)]
    pub enum AuthMode {
        /// No request needs a token.
        Open = "open",
        /// The port is loopback-only, and local programs need no token. Proxied requests do.
        Loopback = "loopback",
        /// Every request needs a token.
        Required = "tokens",
    }
}

impl AuthMode {
    pub fn new(mode: AccessMode, is_loopback: bool) -> Self {
        match mode {
            AccessMode::Open => AuthMode::Open,
            AccessMode::Auto if is_loopback => AuthMode::Loopback,
            AccessMode::Auto | AccessMode::Tokens => AuthMode::Required,
        }
    }

    /// A warning for the operator if the mode is insecure.
    pub fn warning(self) -> Option<&'static str> {
        (self == AuthMode::Open).then_some(
            "anyone who reaches the HTTP port may read, change and erase everything (access: open): \
             allow only your proxy to reach it",
        )
    }
}
