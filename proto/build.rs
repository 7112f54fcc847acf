//! Compiles `proto/` with protox, so that no machine needs protoc. Writes the descriptor set of the public files, for
//! reflection and for JSON.

use std::{env, error::Error, fs, path::PathBuf};

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=proto");
    let public = ["stentor/v1/event.proto", "stentor/v1/client.proto", "stentor/v1/api.proto"];
    let internal = [
        "stentor/internal/v1/command.proto",
        "stentor/internal/v1/row.proto",
        "stentor/internal/v1/peer.proto",
        "stentor/internal/v1/gateway.proto",
        "stentor/internal/v1/gossip.proto",
        "stentor/internal/v1/bench.proto",
    ];
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("no OUT_DIR")?);
    let described = protox::compile(public, ["proto"])?;
    fs::write(out.join("descriptors.bin"), protox::prost::Message::encode_to_vec(&described))?;
    let descriptors = protox::compile(public.into_iter().chain(internal), ["proto"])?;
    tonic_prost_build::configure()
        .bytes(".")
        // What stands in a log and in rows must be the same on every replica.
        .btree_map(".")
        // Few users have one.
        .boxed(".stentor.internal.v1.UserRow.status")
        .boxed(".stentor.internal.v1.SessionOpened.status")
        .boxed(".stentor.internal.v1.StatusSet.status")
        // And few conversations and events.
        .boxed(".stentor.v1.Conversation.permissions")
        .boxed(".stentor.v1.Event.access")
        .boxed(".stentor.v1.Event.details")
        .boxed(".stentor.v1.Conversation.details")
        .boxed(".stentor.internal.v1.LookupDone.result.traces")
        // The transport crate owns sockets; generated clients take any tower service.
        .build_transport(false)
        .compile_fds(descriptors)?;
    Ok(())
}
