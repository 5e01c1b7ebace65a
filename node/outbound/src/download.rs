//! Downloads a file with the proxies and certificate authorities that webhooks use.

use crate::authorities::CertificateAuthorities;
use crate::http_client::{HttpClient, Request, RequestLimits};
use crate::proxy::Proxies;
use std::io::ErrorKind;
use std::time::Duration;

/// How long the whole download may take.
const TIMEOUT: Duration = Duration::from_secs(120);

/// The file at a URL. Redirects are not followed.
///
/// # Errors
/// The download failed, or the file has more than `bytes_max`.
pub async fn download(
    url: &str,
    authorities: &CertificateAuthorities,
    bytes_max: usize,
) -> Result<Vec<u8>, String> {
    let client = HttpClient::new(authorities, Proxies::from_env());
    let limits = RequestLimits { timeout: TIMEOUT, body_bytes_max: bytes_max };
    let response = client.send(Request::get(url), &[], limits).await;
    let response = response.map_err(|error| format!("url can't be reached: {error}"))?;
    if response.status != 200 {
        return Err(format!("url returned {}; use the direct address of the file", response.status));
    }
    match response.body_error {
        None => Ok(response.body),
        Some(error) if error.kind() == ErrorKind::FileTooLarge => {
            Err(format!("the file has more than {bytes_max} bytes; split it"))
        }
        Some(error) => Err(format!("the download was interrupted: {error}")),
    }
}
