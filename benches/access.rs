//! What does it cost to check a token, with every request?
//!
//! Size: a store with 1,000 tokens, the most there can be. "Known" is all that a node does until it knows who calls and that the role
//! has the right; "unknown" is a guess. Baseline in the same run: SHA-256 of the token alone. Budget: at most 3 us of CPU.

use actors::serving::options::Clock;
use benches as _;
use criterion::{Criterion, criterion_group, criterion_main};
use node::AccessMode;
use node_api::access::TokenWish;
use node_web::access::caller::Caller;
use node_web::access::rights::Right;
use node_web::access::token::hash_of;
use node_web::access::token_registry::TokenRegistry;
use playbook::Timestamp;
use std::hint::black_box;
use std::sync::Arc;
use storage::Memory;

const TOKENS: usize = 1_000;

fn access(criterion: &mut Criterion) {
    let clock: Clock = Arc::new(|| Timestamp::from_ms(1));
    let book = TokenRegistry::new(Arc::new(Memory::new()), clock, AccessMode::Tokens, true);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().expect("a runtime");
    let secrets: Vec<String> = runtime.block_on(async {
        let mut secrets = Vec::new();
        for number in 0..TOKENS {
            let wish = TokenWish {
                events: None,
                name: format!("program {number}").into(),
                role: "ingest".to_owned(),
                channels: None,
                team: None,
                rate: Some(1_000_000),
                expires_at: None,
            };
            secrets.push(book.create(wish, "the bench").await.expect("made").secret);
        }
        secrets
    });
    let mut next = secrets.iter().cycle();
    criterion.bench_function("access/known", |bencher| {
        bencher.iter(|| {
            let secret = next.next().expect("a cycle has no end");
            let token = book.check(black_box(secret)).expect("known");
            Caller::Known(token).may(black_box(Right::Ingest))
        });
    });
    criterion.bench_function("access/unknown", |bencher| {
        bencher
            .iter(|| book.check(black_box("rapport_AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA")).is_err());
    });
    criterion.bench_function("access/hash alone", |bencher| {
        bencher.iter(|| hash_of(black_box(&secrets[0])));
    });
}

criterion_group!(all, access);
criterion_main!(all);
