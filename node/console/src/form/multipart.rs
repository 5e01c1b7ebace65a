//! `multipart/form-data` (RFC 7578) as browsers write it.

use super::Form;
use bytes::Bytes;
use memchr::memmem;

/// The same limit as for URL-encoded forms.
const FIELDS_MAX: usize = 10_000;

/// Parses the body, skipping a part without a closing boundary.
pub(super) fn read(boundary: &str, body: &Bytes) -> Form {
    let mut form = Form::default();
    let mut start = 0;
    for end in memmem::find_iter(body, &format!("\r\n--{boundary}")).take(FIELDS_MAX) {
        let part = body.slice(start..end);
        start = end;
        let Some(head_bytes) = memmem::find(&part, b"\r\n\r\n") else { continue };
        let head = String::from_utf8_lossy(&part[..head_bytes]);
        let contents = part.slice(head_bytes + 4..);
        let parameter = |key: &str| head.split_once(key)?.1.split('"').next();
        match (parameter("; name=\""), parameter("; filename=\"")) {
            (None, _) | (_, Some("")) => {}
            (Some(name), None) => form.add(name, String::from_utf8_lossy(&contents)),
            (Some(name), Some(file_name)) => {
                form.add(name, file_name);
                form.files.push((name.to_owned(), contents));
            }
        }
    }
    form
}
