//! The steps of a split, at which the simulation crashes brokers. The store reports its own to the [`ApplyHook`](crate::ApplyHook).

/// A step of a split on one broker.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SplitStep {
    /// Its placement has the intention.
    Recorded,
    /// As the leader, it is about to propose the entry.
    Proposed,
    /// Its log has the entry on disk.
    Appended,
    /// It has applied the entry.
    Applied,
    /// It has created the child's log.
    ChildCreated,
    /// The checkpoint that divides the state is written.
    Checkpointed,
    /// It is the child's first leader.
    Elected,
    /// Its placement lists the child.
    Finished,
    /// It has rebuilt the indexes of the parent or the child, or the next split has cancelled that.
    Indexed,
}

impl SplitStep {
    /// All steps.
    pub const ALL: [Self; 9] = [
        Self::Recorded,
        Self::Proposed,
        Self::Appended,
        Self::Applied,
        Self::ChildCreated,
        Self::Checkpointed,
        Self::Elected,
        Self::Finished,
        Self::Indexed,
    ];
}
