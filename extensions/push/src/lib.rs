//! Push notifications. `consumer` follows the feed and decides whom to notify. [`Sender::send`] sends one notification by
//! Web Push, APNs or FCM, and classifies the result.

#![forbid(unsafe_code)]

mod apns;
mod cache;
mod consumer;
pub mod credentials;
pub mod decisions;
mod extension;
mod fcm;
mod notification;
mod outcome;
mod sender;
mod target;
mod web_push;

pub use self::{
    extension::{CHECKS, EXTENSION},
    notification::{Notification, Purpose},
    outcome::Outcome,
    sender::{Sender, target_of},
    target::Target,
};
