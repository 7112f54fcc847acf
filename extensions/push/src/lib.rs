//! The push providers: Web Push, APNs and FCM. [`Providers::send`] sends one notification to one token and classifies
//! the result. It knows nothing about the cluster.

#![forbid(unsafe_code)]

mod apns;
mod cache;
pub mod credentials;
mod fcm;
mod notification;
mod outcome;
mod providers;
mod quiet;
mod sender;
mod target;
mod web_push;

pub use self::{
    credentials::{generate_vapid_key, vapid_public_key},
    notification::{Notification, Purpose},
    outcome::Outcome,
    providers::Providers,
    quiet::{check_time_zone, is_quiet},
    sender::{Sender, is_configured, target_of},
    target::Target,
};
