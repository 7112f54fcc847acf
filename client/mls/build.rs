//! Generates the messages of `stentor.device.v1` and those of the stored rows.

use std::error::Error;

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=proto");
    println!("cargo:rerun-if-changed=../../proto/proto/stentor/device");
    let files = ["stentor/device/v1/device.proto", "groups.proto", "identity.proto", "resend.proto", "vault.proto"];
    tonic_prost_build::configure()
        .bytes(".")
        .btree_map(".")
        .extern_path(".stentor.v1", "::stentor_proto::v1")
        .type_attribute(".stentor.device.v1", "#[non_exhaustive]")
        .build_client(false)
        .build_server(false)
        .compile_fds(protox::compile(files, ["proto", "../../proto/proto"])?)?;
    Ok(())
}
