//! The chat and console URLs of a development cluster. Tokens go only into the fragment, which browsers do not send.

use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};

use stentor_cli_core::{cluster_file::ClusterFile, context, failure::Failure, output::Output};
use stentor_proto::ids::{ConversationId, DeviceId, UserId};

/// Not that of a user's `token`: two sessions of one device would supersede each other.
const DEVICE: &str = "browser";

/// Notes the addresses at this gateway in `file`, with new tokens for the chat.
pub(crate) fn note(file: &mut ClusterFile, gateway: Option<SocketAddr>) -> Result<(), Failure> {
    let root = gateway.map(root);
    file.console = root.as_ref().map(|root| format!("{root}console/#token={}", file.admin_token));
    let names: Vec<String> = file.users.iter().map(|user| user.user.clone()).collect();
    for user in &mut file.users {
        let device = Some(DeviceId::new(DEVICE)?);
        let token = context::mint(&file.signing_key, &file.app, &UserId::new(&user.user)?, device, false)?;
        let with = field("with", names.iter().map(String::as_str).find(|name| *name != user.user));
        user.chat = root.as_ref().map(|root| format!("{root}chat/#token={token}{with}"));
    }
    Ok(())
}

/// Prints the addresses at this gateway for a person. The chat begins in `open`, or else with the other user.
pub(crate) fn print(
    file: &ClusterFile,
    gateway: Option<SocketAddr>,
    open: Option<&ConversationId>,
    output: Output,
) -> Result<(), Failure> {
    let Some(gateway) = gateway.filter(|_| !output.json()) else { return Ok(()) };
    let mut file = file.clone();
    let is_noted = file.console.as_ref().is_some_and(|console| console.starts_with(&root(gateway)));
    // Who cannot read the signing key may still ask how the nodes are.
    if !is_noted && note(&mut file, Some(gateway)).is_err() {
        return Ok(());
    }
    let open = field("open", open.map(ConversationId::as_str));
    let console = file.console.iter().map(|console| ("console".to_owned(), console.clone()));
    let chats = file.users.iter().filter_map(|it| Some((format!("chat as {}", it.user), it.chat.clone()? + &open)));
    for (name, address) in chats.chain(console) {
        // Each fills several lines of a terminal.
        output.text("")?;
        output.text(&format!("{name:<12} {address}"))?;
    }
    output.flush()
}

fn root(gateway: SocketAddr) -> String {
    match gateway.ip() {
        ip if ip.is_unspecified() => format!("http://127.0.0.1:{}/", gateway.port()),
        ip if ip == Ipv4Addr::LOCALHOST || ip == Ipv6Addr::LOCALHOST => format!("http://{gateway}/"),
        _ => format!("https://{gateway}/"),
    }
}

fn field(name: &str, value: Option<&str>) -> String {
    let encoded = value.map(|value| form_urlencoded::byte_serialize(value.as_bytes()).collect::<String>());
    encoded.map(|value| format!("&{name}={value}")).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_is_plain_where_the_gateway_serves_that() {
        let roots = ["0.0.0.0:1", "127.0.0.1:2", "[::1]:3", "192.0.2.1:4"].map(|at| root(at.parse().unwrap()));
        assert_eq!(roots, ["http://127.0.0.1:1/", "http://127.0.0.1:2/", "http://[::1]:3/", "https://192.0.2.1:4/"]);
    }

    #[test]
    fn an_id_cannot_end_its_field() {
        assert_eq!([field("open", Some("#a&b")), field("open", None)], ["&open=%23a%26b", ""]);
    }
}
