//! The public API on real processes: each call by every way that leads to it, with the same answers; live events while
//! nodes are killed. Must never compare less than what callers see.

mod access;
mod apps;
mod cases;
mod event;
mod frames;
mod live;
mod presence;
mod retries;
pub(crate) mod ways;
