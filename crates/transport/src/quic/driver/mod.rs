//! Drives quinn-proto's state machines with one task per socket and none per connection. The caller that changes a
//! connection also sends its packets. No lock is held across an await or while waking a task.
//!
//! Lock order: a connection's `state`, then either its endpoint's `routing` or its `work`, never both; `callers` comes last.
//! The locks of two connections, or of two endpoints, are never held together.
//! The locks of `detour` may be taken under any of these, because they only queue a
//! packet and wake its sender.

mod connection;
mod endpoint;
#[cfg(test)]
pub(super) mod faults;
mod group;
mod socket;
mod stream;
mod task;
#[cfg(test)]
mod tests;
mod timers;
mod waiting;
mod windows;

pub(super) use connection::Connection;
pub(super) use endpoint::{Endpoint, Incoming};
pub(super) use group::Drivers;
pub(super) use socket::Socket;
pub(super) use stream::{ReceiveHalf, SendHalf, Unreadable, Unwritable};
