//! Progress towards the coverage goals of a mode.

/// Steps reached of each goal. A goal is a list of kinds of events that have to occur in this order.
#[derive(Clone, Default)]
pub(crate) struct GoalProgress(Vec<usize>);

impl GoalProgress {
    /// Counts an event of a process.
    #[inline]
    pub(crate) fn add(&mut self, name: &str, goals: &[(&str, &[&str])]) {
        self.0.resize(goals.len(), 0);
        for (reached, (_, steps)) in self.0.iter_mut().zip(goals) {
            if steps.get(*reached) == Some(&name) {
                *reached += 1;
            }
        }
    }

    /// Steps reached of each of so many goals, also in a run without events.
    pub(crate) fn finish(mut self, goals: usize) -> Vec<usize> {
        self.0.resize(goals, 0);
        self.0
    }
}
