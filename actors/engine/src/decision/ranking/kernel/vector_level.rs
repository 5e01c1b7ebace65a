//! The choice of vector instructions, which is made at run time.

use fearless_simd::Level;

const CACHE_LINE_BYTES: usize = 64;

/// A set of vector instructions that this processor supports. The default is the best one.
#[derive(Clone, Copy, Debug)]
pub struct VectorLevel(pub(super) Level);

impl Default for VectorLevel {
    fn default() -> Self {
        VectorLevel(Level::new())
    }
}

impl VectorLevel {
    /// All levels that this processor supports, the best last.
    pub fn supported() -> Vec<VectorLevel> {
        let best = Level::new();
        #[cfg(target_arch = "x86_64")]
        let levels = [
            best.as_sse2().map(Level::Sse2),
            best.as_sse4_2().map(Level::Sse4_2),
            best.as_avx2().map(Level::Avx2),
            best.as_avx512().map(Level::Avx512),
        ];
        #[cfg(not(target_arch = "x86_64"))]
        let levels = [Some(best)];
        levels.into_iter().flatten().map(VectorLevel).collect()
    }

    /// Starts to load a value into the CPU cache. Without an instruction for that, an unused read does so.
    #[inline(always)]
    pub(super) fn prefetch<T: Copy>(self, value: &T) {
        #[cfg(target_arch = "x86_64")]
        if let Some(sse2) = self.0.as_sse2() {
            return prefetch_x86(sse2, std::ptr::from_ref(value).cast());
        }
        std::hint::black_box(*value);
    }

    /// Starts to load the first two cache lines of a slice. The hardware prefetcher loads the rest.
    #[inline(always)]
    pub(super) fn prefetch_start<T: Copy>(self, values: &[T]) {
        #[cfg(target_arch = "x86_64")]
        if let Some(sse2) = self.0.as_sse2() {
            prefetch_x86(sse2, values.as_ptr().cast());
            return prefetch_x86(sse2, values.as_ptr().cast::<i8>().wrapping_add(CACHE_LINE_BYTES));
        }
        std::hint::black_box([
            values.first().copied(),
            values.get(CACHE_LINE_BYTES / size_of::<T>()).copied(),
        ]);
    }
}

#[cfg(target_arch = "x86_64")]
fearless_simd::kernel!(
    #[inline(always)]
    fn prefetch_x86(sse2: Sse2, address: *const i8) {
        use std::arch::x86_64::{_MM_HINT_T0, _mm_prefetch};

        _mm_prefetch::<_MM_HINT_T0>(address);
    }
);
