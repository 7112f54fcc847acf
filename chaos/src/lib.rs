//! Fault testing: a workload through the public SDK, an oracle that records what clients were promised, and the
//! invariants that check it. This crate is not shipped.
//!
//! | module | what it is |
//! |---|---|
//! | `oracle` | operations with their intervals and outcomes (acknowledged, refused, unknown), and what readers saw |
//! | `invariants` | one file for each of I1 to I7, I9, I10, and one for L2 and T: an oracle's history in, violations out; no IO, no clock |
//! | `workload` | one file for each kind of operation: sample, execute through `stentor_client`, classify the answer |
//! | `monitor` | probes of every gateway, shard and broker while one fault lasts |
//! | `cluster` | real processes of the real binary, under kills and under the fault table |
//! | `sim` | a whole cluster in one seeded thread: the shipped code over a simulated network and disk |

#![forbid(unsafe_code)]

pub mod cluster;
pub mod invariants;
mod monitor;
pub mod oracle;
pub mod sim;
pub mod workload;
