//! The servers of a broker: for gateways, other brokers, the public API and metrics.

pub(crate) mod api;
mod feed_lag;
pub(crate) mod gateway;
pub(crate) mod peer;
pub(crate) mod scrape;
mod views;
