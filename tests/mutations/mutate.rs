//! Makes of samples what nobody meant to send, the same for the same seed.

/// Numbers that look random and are the same in every run.
pub struct MutationRng(u64);

impl MutationRng {
    /// Begins at a seed.
    pub fn new(seed: u64) -> Self {
        MutationRng(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ 0x5851_f42d_4c95_7f2d)
    }

    fn next(&mut self) -> u64 {
        // Marsaglia's xorshift.
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        self.0
    }

    /// Below `bound`; 0 when that is 0.
    fn below(&mut self, bound: usize) -> usize {
        self.next().checked_rem(bound as u64).unwrap_or(0) as usize
    }
}

/// Bytes that are a border of something: lengths, marks of MessagePack, of UTF-8, of YAML and JSON.
const BORDERS: &[u8] = b"\x00\x01\x7f\x80\x90\xc0\xc1\xc6\xdb\xdd\xdf\xfe\xff\n -:[]{},\"'&*!|>#%@";
/// Pieces that readers of numbers and of nesting find hard.
const PIECES: &[&[u8]] = &[
    b"\xff\xff\xff\xff\x7f",
    b"\xff\xff\xff\xff\xff\xff\xff\xff\xff\x01",
    b"9223372036854775808",
    b"1e999",
    b"-0.0",
    b"((((((((((((((((((((((((((((((",
    b"[[[[[[[[[[[[[[[[[[[[[[[[[[[[[[",
    b"\n- &x [*x, *x]\n",
    "ß\u{202e}\u{0}".as_bytes(),
];
/// Changes of one input at most: few leave it nearly sound, which reaches furthest.
const CHANGES_MAX: usize = 6;

/// One of the samples, changed in some places.
pub fn mutated(samples: &[Vec<u8>], rng: &mut MutationRng) -> Vec<u8> {
    let mut input = samples[rng.below(samples.len())].clone();
    for _ in 0..=rng.below(CHANGES_MAX) {
        change(&mut input, samples, rng);
    }
    input
}

fn change(input: &mut Vec<u8>, samples: &[Vec<u8>], rng: &mut MutationRng) {
    let at = rng.below(input.len());
    let until = (at + 1 + rng.below(40)).min(input.len());
    let from = at.min(until);
    match rng.below(8) {
        0 if !input.is_empty() => input[at] ^= 1 << rng.below(8),
        1 if !input.is_empty() => input[at] = BORDERS[rng.below(BORDERS.len())],
        2 => input.insert(at, BORDERS[rng.below(BORDERS.len())]),
        3 => drop(input.drain(from..until)),
        4 => {
            let again = input[from..until].to_vec();
            input.splice(at..at, again);
        }
        5 => drop(input.splice(at..at, PIECES[rng.below(PIECES.len())].iter().copied())),
        6 => input.truncate(at),
        _ => {
            let other = &samples[rng.below(samples.len())];
            let there = rng.below(other.len());
            input.truncate(at);
            input.extend_from_slice(&other[there..]);
        }
    }
}
