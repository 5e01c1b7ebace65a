//! Voucher pools: stock levels, and adding codes.

use crate::limits;
use crate::limits::FieldError;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

/// Maximum codes per request.
pub const CODES_MAX: usize = 50_000;
/// The maximum length of a code.
const CODE_BYTES_MAX: usize = 64;

/// Codes for a pool.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct VoucherCodes {
    /// The codes, each of which is issued to one customer. Codes already in the pool are skipped.
    #[schemars(length(min = 1, max = 50_000))]
    pub codes: Vec<String>,
}

impl VoucherCodes {
    /// Trims and validates the codes.
    ///
    /// # Errors
    /// `bad_request` if there are no codes or too many; `bad_text`, `text_too_long`.
    pub fn into_codes(self) -> Result<Vec<String>, FieldError> {
        if !(1..=CODES_MAX).contains(&self.codes.len()) {
            let detail = format!("codes must have 1 to {CODES_MAX} entries, got {}", self.codes.len());
            return Err(FieldError::new("bad_request", detail));
        }
        let validate = |(index, code): (usize, String)| {
            let code = code.trim().to_owned();
            limits::check_optional_name(&format!("codes[{index}]"), Some(&code), CODE_BYTES_MAX)?;
            Ok(code)
        };
        self.codes.into_iter().enumerate().map(validate).collect()
    }
}

/// The result of adding codes.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct AddedCodesAnswer {
    /// The number of new codes.
    pub added: u64,
    /// The number of codes that were already in the pool, or repeated in the request.
    pub known: u64,
    /// The pool afterwards.
    pub pool: VoucherPoolAnswer,
}

/// All pools of the active playbook.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct VoucherPoolsAnswer {
    /// The pools, ordered by id.
    pub pools: Vec<VoucherPoolAnswer>,
}

/// The stock of a voucher pool.
#[derive(Clone, Debug, Serialize, Deserialize, JsonSchema)]
pub struct VoucherPoolAnswer {
    /// Its id in the playbook.
    pub id: String,
    /// The total number of codes ever added.
    pub codes: u64,
    /// The number of codes issued to customers.
    pub given: u64,
    /// The number of codes still available.
    pub left: u64,
    /// The threshold for a low-stock warning.
    pub warn_below: u64,
    /// Whether `left` is below `warn_below`.
    pub low: bool,
}
