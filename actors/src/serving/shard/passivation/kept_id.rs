//! A customer id with small-string optimisation. Most ids are smaller than the cost of an allocation.

use playbook::base::customer_id::CustomerId;

/// The longest inline id, in bytes. Fits phone numbers, account numbers and short e-mail addresses.
const SHORT_MAX: usize = 22;
/// Allocator header and padding for an id on the heap.
const ALLOCATION_BYTES: usize = 16;

pub(super) struct KeptId(Kept);

enum Kept {
    Short { length: u8, bytes: [u8; SHORT_MAX] },
    Long(Box<str>),
}

impl KeptId {
    pub fn new(customer: &CustomerId) -> Self {
        let id = customer.as_str();
        let mut bytes = [0; SHORT_MAX];
        match bytes.get_mut(..id.len()) {
            Some(place) => {
                place.copy_from_slice(id.as_bytes());
                KeptId(Kept::Short { length: id.len() as u8, bytes })
            }
            None => KeptId(Kept::Long(id.into())),
        }
    }

    pub fn as_str(&self) -> &str {
        match &self.0 {
            Kept::Short { length, bytes } => {
                std::str::from_utf8(&bytes[..usize::from(*length)]).expect("it was text")
            }
            Kept::Long(id) => id,
        }
    }

    /// As [`CustomerId::hash64`].
    pub fn hash64(&self) -> u64 {
        CustomerId::hash_of(self.as_str())
    }

    pub fn heap_bytes(&self) -> usize {
        match &self.0 {
            Kept::Short { .. } => 0,
            Kept::Long(id) => id.len() + ALLOCATION_BYTES,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_id_is_kept_as_it_is_whatever_its_length() {
        for id in
            ["1", "+491701234567", "1234567890123456789012", "12345678901234567890123", "müller@example.com"]
        {
            let customer = CustomerId::new(id).expect("an id");
            let kept = KeptId::new(&customer);
            assert_eq!((kept.as_str(), kept.hash64()), (id, customer.hash64()));
            assert_eq!(kept.heap_bytes() > 0, id.len() > SHORT_MAX);
        }
        assert_eq!(size_of::<KeptId>(), 24);
    }
}
