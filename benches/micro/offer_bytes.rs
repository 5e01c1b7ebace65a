//! The memory used per offer.
//!
//! Size: 40,000 offers (`compile/files.rs`), minus a playbook of half as many over the same tags. Counts requested bytes, without allocator
//! overhead. Baseline: the size of the canonical form. Budget: 1 KB per offer.

#[path = "compile/files.rs"]
mod files;

use compiler::compile::{CompiledPlaybook, compile, from_canonical};
use peak_alloc::PeakAlloc;
use playbook::Dictionary;
use playbook::index::OfferIndex;

#[global_allocator]
static ALLOCATOR: PeakAlloc = PeakAlloc;

/// Returns the heap bytes of a copy of the playbook, and those of its index.
fn heap_bytes(compiled: &CompiledPlaybook) -> (usize, usize) {
    let before = ALLOCATOR.current_usage();
    let mut copy =
        from_canonical(&compiled.canonical, &compiled.playbook.dictionary).expect("the playbook is valid");
    let with_index = ALLOCATOR.current_usage();

    copy.index = OfferIndex::default();
    (with_index - before, with_index - ALLOCATOR.current_usage())
}

fn main() {
    let offers = if std::env::args().any(|arg| arg == "--test") { 2_000 } else { 40_000 };
    let [whole, half] = [offers, offers / 2].map(|offers| {
        let compiled = compile(&files::files(offers), &Dictionary::default()).expect("the playbook is valid");
        let (total, index) = heap_bytes(&compiled);
        [compiled.canonical.len(), total, index]
    });
    let [canonical, total, index] = [0, 1, 2].map(|ix| (whole[ix] - half[ix]) / (offers - offers / 2));
    println!(
        "{offers} offers: {total} bytes each, {index} of these for the index; {canonical} in canonical form"
    );
}
