//! The `rapport` binary. Its code is a library, because Cargo starts to compile a binary only when all other crates have ended.

/// With the system allocator, a large playbook fragments the heap: a node uses three times the memory, and decisions are slower.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    ops::run()
}
