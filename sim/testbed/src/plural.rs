//! Plurals in texts for users.

/// Number with its noun: `1 fault`, `2 faults`.
pub fn counted(number: u64, noun: &str) -> String {
    let ending = if number == 1 { "" } else { "s" };
    format!("{number} {noun}{ending}")
}
