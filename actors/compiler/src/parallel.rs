//! Processes long lists on two threads, leaving the other cores to the node.

/// Shorter lists are processed on one thread: starting another costs more than it saves.
const PARALLEL_LEN_MIN: usize = 2_000;

/// Applies `work` to the list, or to both halves of a long one. Results are in list order.
pub fn map_halves<T: Sync, R: Send>(items: &[T], work: impl Fn(&[T]) -> R + Sync) -> Vec<R> {
    let mid = if items.len() < PARALLEL_LEN_MIN { items.len() } else { items.len() / 2 };
    map_split_at(mid, items, work)
}

/// Applies `work` to the items before and after `mid`, or to the whole list if none follow it.
pub fn map_split_at<T: Sync, R: Send>(mid: usize, items: &[T], work: impl Fn(&[T]) -> R + Sync) -> Vec<R> {
    let (first, second) = items.split_at(mid);
    if second.is_empty() {
        return vec![work(first)];
    }
    std::thread::scope(|scope| {
        let handle = scope.spawn(|| work(second));
        let first = work(first);
        vec![first, handle.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))]
    })
}
