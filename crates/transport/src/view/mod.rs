//! The view of the meta shard that every node holds, and the stream that carries its changes from a broker to a gateway.

mod settings;
mod shared_map;
mod stream;
#[cfg(test)]
mod tests;

pub(crate) use self::settings::{Parts, decode};
pub use self::{
    settings::{AppInfo, Settings},
    shared_map::SharedMap,
    stream::{Decoder, Encoder, Snapshot},
};
