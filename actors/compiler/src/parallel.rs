//! Long lists worked on by two threads: a node has other things to do with the rest.

/// Shorter lists are worked on as a whole: starting a thread costs more than it saves.
const HALVED_MIN: usize = 2_000;

/// What `work` makes of the list, or of each half of a long one, in their order.
pub fn in_halves<T: Sync, R: Send>(items: &[T], work: impl Fn(&[T]) -> R + Sync) -> Vec<R> {
    let cut = if items.len() < HALVED_MIN { items.len() } else { items.len() / 2 };
    cut_at(cut, items, work)
}

/// The same of the items before the cut and of those after it; all of them as a whole when none are after it.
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
