//! Insertion sort for the values of a quorum.

/// Sorts a few values in ascending order. The standard library's sorts are made for many, and compile to a thousand lines for
/// each type.
pub fn sort_few<T: Ord>(values: &mut [T]) {
    for end in 1..values.len() {
        let mut at = end;
        while at > 0 && values[at - 1] > values[at] {
            values.swap(at - 1, at);
            at -= 1;
        }
    }
}
