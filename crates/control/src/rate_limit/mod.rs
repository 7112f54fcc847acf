//! A node's rate limits: what a request costs, and which token buckets pay for it.

mod limiter;
mod terms;

pub use self::{
    limiter::{Class, Connection, Layer, Limited, Limiter, Payer},
    terms::{Cost, Rates, Terms},
};
