//! The `rapport` binary. Its code is a library, because Cargo starts to compile a binary only when all other crates have ended.

use std::thread;
use std::time::Duration;

/// With the system allocator, a large playbook fragments the heap: a node uses three times the memory, and decisions are slower.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

const RETURN_MEMORY_EVERY: Duration = Duration::from_secs(10);
/// By default only whole huge pages are returned, and few of them become entirely free.
const RETURNED_KIB_MIN: std::ffi::c_long = 64;

fn main() -> std::process::ExitCode {
    mimalloc::option_set(mimalloc::sys::mi_option_arena_purge_min_size, RETURNED_KIB_MIN);
    thread::spawn(return_freed_memory);
    ops::run()
}

/// The allocator does that only while it allocates, so a quiet node would keep the peak of its last compilation or training.
fn return_freed_memory() {
    loop {
        thread::sleep(RETURN_MEMORY_EVERY);
        mimalloc::collect(true);
    }
}
