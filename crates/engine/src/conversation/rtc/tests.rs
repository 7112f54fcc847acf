//! Calls: their life, their races, and the operations that remove users from them.
