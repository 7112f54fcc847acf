//! Stentor's decision logic as pure state machines: what a command does to a conversation or user, what a session sends
//! next, who can see what. There is no I/O here; time and random seeds are arguments.

#![forbid(unsafe_code)]
#![allow(refining_impl_trait_internal, reason = "each `Operation` chooses its result types")]

pub mod entities;
pub mod fields;
pub mod folding;
// Outside `cfg_if!`, because its exported macro is used by path.
#[cfg(feature = "server")]
pub mod kinds;
pub mod limits;
pub mod picture;
pub mod rate;
pub mod session;

cfg_if::cfg_if! {
    if #[cfg(feature = "server")] {
        pub mod access;
        pub mod apply;
        pub mod auto_split;
        pub mod avatar;
        pub mod batch;
        pub mod bot;
        pub mod cluster_time;
        pub mod command;
        pub mod consumer_groups;
        pub mod conversation;
        pub mod dedup;
        pub mod defer;
        pub mod delivery;
        pub mod effect;
        pub mod fair;
        pub mod feed;
        pub mod gossip;
        pub mod health;
        pub mod join;
        pub mod key;
        pub mod ledger;
        pub mod live;
        pub mod membership;
        pub mod meta;
        mod operation;
        pub mod overload;
        pub mod parking;
        pub mod placement;
        pub mod planner;
        #[cfg(feature = "planted")]
        pub mod planted;
        pub mod push;
        pub mod receipts;
        pub mod related;
        pub mod regions;
        pub mod rescue;
        pub mod rights;
        pub mod route;
        pub mod rows;
        pub mod rules;
        #[cfg(test)]
        mod samples;
        pub mod scrub;
        pub mod seq_floor;
        pub mod slots;
        pub mod space;
        pub mod split;
        pub mod stamp;
        mod state;
        pub mod task;
        pub mod text;
        pub mod upgrade;
        pub mod usage;
        pub mod user;
        pub mod webhook;
        mod within_rules;
        pub mod workers;
    }
}
