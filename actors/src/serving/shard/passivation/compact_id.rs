//! A customer id with small-string optimisation. Most ids are smaller than the cost of an allocation.

use playbook::base::customer_id::CustomerId;

/// The longest inline id, in bytes. Fits phone numbers, account numbers and short e-mail addresses.
const INLINE_BYTES_MAX: usize = 22;
/// Allocator header and padding for an id on the heap.
const ALLOCATION_BYTES: usize = 16;

pub(super) struct CompactId(Repr);

enum Repr {
    Inline { length: u8, bytes: [u8; INLINE_BYTES_MAX] },
    Heap(Box<str>),
}

impl CompactId {
    pub fn new(customer: &CustomerId) -> Self {
        let id = customer.as_str();
        let mut bytes = [0; INLINE_BYTES_MAX];
        match bytes.get_mut(..id.len()) {
            Some(prefix) => {
                prefix.copy_from_slice(id.as_bytes());
                CompactId(Repr::Inline { length: id.len() as u8, bytes })
            }
            None => CompactId(Repr::Heap(id.into())),
        }
    }

    pub fn as_str(&self) -> &str {
        match &self.0 {
            Repr::Inline { length, bytes } => {
                std::str::from_utf8(&bytes[..usize::from(*length)]).expect("the bytes were copied from a str")
            }
            Repr::Heap(id) => id,
        }
    }

    /// Equal to [`CustomerId::hash64`] of the same id.
    pub fn hash64(&self) -> u64 {
        CustomerId::hash_of(self.as_str())
    }

    pub fn heap_bytes(&self) -> usize {
        match &self.0 {
            Repr::Inline { .. } => 0,
            Repr::Heap(id) => id.len() + ALLOCATION_BYTES,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_of_any_length_round_trip() {
        for id in
            ["1", "+491701234567", "1234567890123456789012", "12345678901234567890123", "müller@example.com"]
        {
            let customer = CustomerId::new(id).expect("an id");
            let compact = CompactId::new(&customer);
            assert_eq!((compact.as_str(), compact.hash64()), (id, customer.hash64()));
            assert_eq!(compact.heap_bytes() > 0, id.len() > INLINE_BYTES_MAX);
        }
        assert_eq!(size_of::<CompactId>(), 24);
    }
}
