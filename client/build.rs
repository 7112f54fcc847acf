//! Generates the SDK's public protobuf types, `src/rpc.rs`. They are a non-exhaustive copy of those of `stentor-proto`, so
//! that a new field breaks no program.

use std::{collections::BTreeSet, env, error::Error, fs, path::PathBuf};

use protox::prost_reflect::{DescriptorPool, Kind, MessageDescriptor};
use tonic_prost_build::Config;

/// The types that the crate's root exports too. Each message that one of them contains must be listed.
const AT_ROOT: &str = "AccessChange Applicant Ban Conversation ConversationKind ConversationView CreateLinkResponse Details \
    EntityKind EventKind ExplainResponse Explanation HiddenReason JoinLink JoinResponse ListApplicantsResponse \
    ListBansResponse ListBlockedResponse ListParticipantsResponse ListResponse Participant Permission Permissions \
    PollResult PresenceState Profile Reaction ReceiptCount ReceivedPosition Refusal Restriction Role ScheduledMessage \
    SeqRange TextEntity UserPresence UserProfile";

fn main() -> Result<(), Box<dyn Error>> {
    println!("cargo:rerun-if-changed=../proto/proto/stentor/v1");
    let out = PathBuf::from(env::var_os("OUT_DIR").ok_or("no OUT_DIR")?);
    let mut config = Config::new();
    config.bytes(["."]).btree_map(["."]).type_attribute(".stentor.v1", "#[non_exhaustive]");
    let files = protox::compile(["stentor/v1/api.proto"], ["../proto/proto"])?;
    let pool = DescriptorPool::from_file_descriptor_set(files.clone())?;

    let (mut conversions, mut methods, mut used) = (String::new(), String::new(), BTreeSet::new());
    for name in AT_ROOT.split_whitespace() {
        let message = pool.get_message_by_name(&format!("stentor.v1.{name}"));
        message.iter().for_each(|message| collect(message, &mut used));
        conversions += &message.map_or_else(|| format!("convert!(enum {name});\n"), |message| conversion(&message));
    }
    fs::write(out.join("conversions.rs"), conversions)?;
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

/// The `convert!` call of `src/convert.rs` for a message.
fn conversion(message: &MessageDescriptor) -> String {
    let fields = message.fields().map(|field| match field.kind() {
        Kind::Message(_) if field.is_list() => format!("{}: list,", field.name()),
        Kind::Message(_) if !field.is_map() => format!("{}: optional,", field.name()),
        _ => format!("{}: identity,", field.name()),
    });
    format!("convert!(struct {} {{ {} }});\n", message.name(), fields.collect::<String>())
}
