//! What does an offer take in memory?
//!
//! Size: 40,000 offers (`compile/files.rs`), beside half as many over the same tags: the difference is what offers take. Counted is what was
//! asked for, without what an allocator adds. Baseline: their bytes in canonical form. Budget: 1 KB an offer.

#[path = "compile/files.rs"]
mod files;

use compiler::compile::{CompiledPlaybook, compile, from_canonical};
use peak_alloc::PeakAlloc;
use playbook::Dictionary;

#[global_allocator]
static HELD: PeakAlloc = PeakAlloc;

/// Bytes that a copy of the playbook holds, and those of its index.
fn held(compiled: &CompiledPlaybook) -> (usize, usize) {
    let before = HELD.current_usage();
    let copy = from_canonical(&compiled.canonical, &compiled.playbook.dictionary).expect("sound");
    (HELD.current_usage() - before, copy.index.bytes())
}

fn main() {
    let offers = if std::env::args().any(|arg| arg == "--test") { 2_000 } else { 40_000 };
    let [whole, half] = [offers, offers / 2].map(|offers| {
        let compiled = compile(&files::files(offers), &Dictionary::default()).expect("a sound playbook");
        let (all, index) = held(&compiled);
        [compiled.canonical.len(), all, index]
    });
    let [canonical, all, index] = [0, 1, 2].map(|ix| (whole[ix] - half[ix]) / (offers - offers / 2));
    println!(
        "{offers} offers: {all} bytes each, {index} of these for the index; {canonical} in canonical form"
    );
}
