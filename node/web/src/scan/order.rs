//! The order in which a part reads its tokens: from its starting point to the end of its range, and then from the range's beginning.

use storage::TokenRange;

/// The tokens of a part that follow `last_read`, in the order of reading. It starts at `rotation` / 2³² of its range.
pub(super) fn remaining(range: &TokenRange, rotation: u32, last_read: Option<i64>) -> Vec<TokenRange> {
    let first = i128::from(*range.start());
    let last = i128::from(*range.end());
    let start = first + (((last - first) * i128::from(rotation)) >> 32);

    let spans = match last_read.map(i128::from) {
        Some(token) if token >= start => vec![(token + 1, last), (first, start - 1)],
        Some(token) if token >= first => vec![(token + 1, start - 1)],
        _ => vec![(start, last), (first, start - 1)],
    };
    spans.into_iter().filter(|(from, to)| from <= to).map(|(from, to)| from as i64..=to as i64).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_rotation_reads_each_token_once() {
        for range in [i64::MIN..=i64::MIN + 9, -5..=4, i64::MAX - 9..=i64::MAX] {
            for (rotation, offset) in [(0, 0), (1 << 31, 4), (u32::MAX, 8)] {
                let next =
                    |last_read| remaining(&range, rotation, last_read).first().map(|span| *span.start());
                let read = std::iter::successors(next(None), |token| next(Some(*token))).take(20);

                let mut expected = Vec::from_iter(range.clone());
                expected.rotate_left(offset);
                assert_eq!(Vec::from_iter(read), expected);
            }
        }
    }
}
