//! Processes long lists on two threads, leaving the other cores to the node.

/// Shorter lists are worked on as a whole: starting a thread costs more than it saves.
const HALVED_MIN: usize = 2_000;

/// Applies `work` to the list, or to both halves of a long one. Results are in list order.
pub fn in_halves<T: Sync, R: Send>(items: &[T], work: impl Fn(&[T]) -> R + Sync) -> Vec<R> {
    let cut = if items.len() < HALVED_MIN { items.len() } else { items.len() / 2 };
    cut_at(cut, items, work)
}

/// Applies `work` to the items before and after `cut`, or to the whole list if none follow it.
pub fn cut_at<T: Sync, R: Send>(cut: usize, items: &[T], work: impl Fn(&[T]) -> R + Sync) -> Vec<R> {
    let (first, second) = items.split_at(cut);
    if second.is_empty() {
        return vec![work(first)];
    }
    std::thread::scope(|scope| {
        let other = scope.spawn(|| work(second));
        let first = work(first);
        vec![first, other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))]
    })
}
