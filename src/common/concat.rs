//! Concatenation of lists at compile time, for a mode that extends the names of another one.

/// Concatenates two lists. `N` is the sum of their lengths, and the second one is not empty.
pub const fn concat<T: Copy, const N: usize>(first: &[T], second: &[T]) -> [T; N] {
    let mut all = [second[0]; N];
    let (front, back) = all.split_at_mut(first.len());
    front.copy_from_slice(first);
    back.copy_from_slice(second);
    all
}
