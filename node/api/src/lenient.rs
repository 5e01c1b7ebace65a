//! Deserializers for response fields, used by clients.

use serde::de::{DeserializeOwned, Error};
use serde::{Deserialize, Deserializer};
use serde_json::Value as Json;

/// A computed number. JSON has `null` for one that is not finite, which is read as NaN.
///
/// # Errors
/// The value is neither a number nor `null`.
pub fn number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<f64, D::Error> {
    Ok(Option::deserialize(deserializer)?.unwrap_or(f64::NAN))
}

/// A flattened field, read through JSON text. Plain `flatten` would generate the code of `T` and of every type in it a
/// second time, for serde's buffering deserializer.
pub fn flattened<'de, T: DeserializeOwned, D: Deserializer<'de>>(deserializer: D) -> Result<T, D::Error> {
    serde_json::from_slice(Json::deserialize(deserializer)?.to_string().as_bytes()).map_err(D::Error::custom)
}
