//! Generates the SDK's public protobuf types: the frozen ones of `src/released.rs` and the non-exhaustive ones of
//! `src/rpc.rs`. The SDK never exports a type of `stentor-proto`, because a new field there would break programs.

use std::{collections::BTreeSet, env, error::Error, fs, path::PathBuf};

use protox::prost_reflect::{DescriptorPool, Kind, MessageDescriptor};
use tonic_prost_build::Config;

/// The fields of released types that are boxed, as they are in `stentor-proto`.
const BOXED: [&str; 2] = ["released.Conversation.details", "released.Conversation.permissions"];

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=released\ncargo:rerun-if-changed=../proto/proto/stentor/v1");
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("no OUT_DIR")?);
    let mut config = Config::new();
    config.bytes(["."]).btree_map(["."]).type_attribute(".stentor.v1", "#[non_exhaustive]");
    BOXED.iter().for_each(|field| _ = config.boxed(format!(".{field}")));
    let files =
        protox::compile(["types.proto", "reasons.proto", "stentor/v1/api.proto"], ["released", "../proto/proto"])?;
    let pool = DescriptorPool::from_file_descriptor_set(files.clone())?;
    fs::write(out.join("conversions.rs"), conversions(&pool))?;

    let (mut methods, mut used) = (String::new(), BTreeSet::new());
    for service in pool.services().filter(|service| service.name() != "Admin") {
        let module = service.name().to_lowercase();
        methods += &format!("pub use stentor_proto::method::{module};\n");
        for method in service.methods().filter(|it| !it.is_client_streaming() && !it.is_server_streaming()) {
            let (name, input, output) = (method.name(), method.input(), method.output());
            let types = format!("type Input = {}; type Output = {};", input.name(), output.name());
            methods += &format!("impl Method for {module}::{name} {{ {types} }}\n");
            [input, output].iter().for_each(|message| collect(message, &mut used));
        }
    }
    fs::write(out.join("methods.rs"), methods)?;
    // prost generates nothing for an extern path. This leaves out the frames and the admin messages.
    for message in pool.all_messages().filter(|it| it.package_name() == "stentor.v1" && !used.contains(it.full_name()))
    {
        config.extern_path(format!(".{}", message.full_name()), "unused");
    }
    Ok(config.compile_fds(files)?)
}

/// Adds the names of `message` and of all messages that it contains.
fn collect(message: &MessageDescriptor, used: &mut BTreeSet<String>) {
    if used.insert(message.full_name().to_owned()) {
        message.fields().for_each(|field| field.kind().as_message().into_iter().for_each(|it| collect(it, used)));
    }
}

/// A `convert!` call for each released type, and the list of released reasons.
fn conversions(pool: &DescriptorPool) -> String {
    let mut code = String::new();
    for message in pool.all_messages().filter(|it| it.package_name() == "released" && !it.is_map_entry()) {
        let fields = message.fields().map(|field| match field.kind() {
            Kind::Message(_) if field.is_list() => format!("{}: list,", field.name()),
            Kind::Message(_) if BOXED.contains(&field.full_name()) => format!("{}: boxed,", field.name()),
            Kind::Message(_) if !field.is_map() => format!("{}: optional,", field.name()),
            _ => format!("{}: identity,", field.name()),
        });
        code += &format!("convert!(struct {} {{ {} }});\n", message.name(), fields.collect::<String>());
    }
    for released in pool.all_enums().filter(|it| it.package_name() == "released") {
        let values = released.values().map(|value| format!("Reason::{},", upper_camel(value.name())));
        code += &match released.name() {
            "Reason" => format!("const REASONS: &[Reason] = &[{}];\n", values.collect::<String>()),
            name => format!("convert!(enum {name});\n"),
        };
    }
    code
}

fn upper_camel(name: &str) -> String {
    name.split('_').map(|word| word[..1].to_owned() + &word[1..].to_lowercase()).collect()
}
