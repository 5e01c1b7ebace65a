//! How long does it take from files to a compiled playbook?
//!
//! Size: 40,000 offers (`compile/files.rs`) in files of 2,500. Baseline in the same run: the same playbook from its canonical form,
//! which reads no text. Budget: 40,000 offers in under two seconds.

#[path = "compile/files.rs"]
mod files;

use benches as _;
use compiler::compile::{CompiledPlaybook, compile, from_canonical};
use criterion::{Criterion, criterion_group, criterion_main};
use playbook::Dictionary;
use std::hint::black_box;

fn compile_files(files: &[(String, String)]) -> CompiledPlaybook {
    compile(files, &Dictionary::default()).expect("the playbook is valid")
}

fn compiling(criterion: &mut Criterion) {
    // `--test` runs everything once: a small catalogue is enough then.
    let offers = if std::env::args().any(|arg| arg == "--test") { 2_000 } else { 40_000 };
    let files = files::files(offers);
    let compiled = self::compile_files(&files);
    let mut group = criterion.benchmark_group("compile");
    group.sample_size(10);
    group.bench_function(format!("{offers} offers from files"), |bencher| {
        bencher.iter(|| {
            compile(black_box(&files), &Dictionary::default())
                .expect("the playbook is valid")
                .playbook
                .offers
                .len()
        });
    });
    group.bench_function(format!("{offers} offers from the canonical form"), |bencher| {
        bencher.iter(|| {
            from_canonical(black_box(&compiled.canonical), &Dictionary::default())
                .expect("the playbook is valid")
                .offers
                .len()
        });
    });
    group.finish();
}

criterion_group!(benches, compiling);
criterion_main!(benches);
