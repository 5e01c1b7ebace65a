//! TLS to the servers, in builds with the feature `tls`.
//!
//! It uses OpenSSL, which builds with TLS to Kafka contain anyway. The driver's support for rustls would add a third cryptographic
//! library, because it enables rustls's default provider.

use crate::StoreError;
use crate::options::ScyllaTls;
use scylla::client::session::TlsContext;

/// Trusts the given authorities and no others. The driver checks that a certificate names the server's IP address.
#[cfg(feature = "tls")]
pub(super) fn context(files: &ScyllaTls) -> Result<TlsContext, StoreError> {
    use openssl::error::ErrorStack;
    use openssl::ssl::{SslConnector, SslFiletype, SslMethod, SslVersion};
    use openssl::x509::store::X509StoreBuilder;
    use scylla::client::session::OpenSsl010Config;
    use std::path::Path;

    let builder = || {
        let mut builder = SslConnector::builder(SslMethod::tls_client())?;
        builder.set_min_proto_version(Some(SslVersion::TLS1_2))?;
        builder.set_cert_store(X509StoreBuilder::new()?.build());
        Ok(builder)
    };
    let mut builder =
        builder().map_err(|error: ErrorStack| StoreError::Unavailable(format!("OpenSSL: {error}")))?;
    let check = |option: &str, file: &Path, loaded: Result<(), ErrorStack>| {
        loaded.map_err(|error| {
            let reason = error.errors().first().and_then(|first| first.reason()).unwrap_or("not readable");
            StoreError::Unavailable(format!(
                "{option} {} can't be used ({reason}): name a PEM file",
                file.display()
            ))
        })
    };
    check("scylla_tls_authority", &files.authority, builder.set_ca_file(&files.authority))?;
    if let Some((certificate, key)) = &files.identity {
        check("scylla_tls_certificate", certificate, builder.set_certificate_chain_file(certificate))?;
        check("scylla_tls_key", key, builder.set_private_key_file(key, SslFiletype::PEM))?;
    }
    Ok(OpenSsl010Config::new(builder).into())
}

/// Never falls back to plain text.
#[cfg(not(feature = "tls"))]
pub(super) fn context(_: &ScyllaTls) -> Result<TlsContext, StoreError> {
    Err(StoreError::Unavailable(
        "scylla_tls_authority is set, and this rapport was built without TLS to the store: build it with `--features scylla-tls`"
            .into(),
    ))
}
