//! Finds the file with a device's encryption keys and decrypted history. It needs no connection, so that a server cannot make
//! a command overlook the file.

use std::{env, path::PathBuf};

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use serde_json::Value;

use super::{DEVICE, Given, acting_user, cluster, credentials};
use crate::{args::ContextArgs, devices::folder_name};

/// The file of the acting device, which need not exist. `held` is the device that this process has picked. `None` if there is
/// no acting device or no home folder.
pub(crate) fn path(args: &ContextArgs, held: Option<&str>) -> Option<PathBuf> {
    if args.key_store.is_some() || args.as_user.is_some() {
        return args.key_store.clone();
    }
    let cluster = cluster(args).ok()?;
    let device = held.or(args.device.as_deref()).unwrap_or(DEVICE).to_owned();
    let (app, user, device) = match credentials(args, cluster.as_ref()).ok()? {
        Given::Key(key) => (key.app, acting_user(args, cluster.as_ref()).ok()?.to_string(), device),
        Given::Token(token) => {
            let payload = BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
            let claims: Value = serde_json::from_slice(&payload).ok()?;
            let claim = |name: &str| claims[name].as_str().map(str::to_owned);
            (claim("app").or_else(|| claim("iss"))?, claim("sub")?, claim("dev").unwrap_or(device))
        }
    };
    let root = match (&args.dir, &cluster) {
        (Some(dir), Some(_)) => dir.join("devices"),
        _ => data_home()?.join("stentor").join(name(args.server.as_ref()?.to_string().rsplit_once(':')?.0)),
    };
    Some(root.join(name(&user)).join(name(&device)).join(format!("{}.keys.db", name(&app))))
}

fn data_home() -> Option<PathBuf> {
    let absolute = |variable| env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute());
    absolute("XDG_DATA_HOME").or_else(|| Some(absolute("HOME")?.join(".local/share")))
}

/// The claims of a token are not checked yet, so they can be any text.
fn name(text: &str) -> String {
    if text.is_empty() { "%".into() } else { folder_name(text).replace('/', "%2F") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_claim_of_a_token_leaves_the_folder() {
        let claims = BASE64_URL_SAFE_NO_PAD.encode(r#"{"iss":"https://id.example/a","sub":"../..","dev":""}"#);
        let (token, server) = (Some(format!("x.{claims}.y")), Some("chat.example:443".parse().unwrap()));
        let found = path(&ContextArgs { token, server, ..ContextArgs::default() }, None).unwrap();
        assert!(found.ends_with("stentor/chat.example/%2E.%2F../%/https:%2F%2Fid.example%2Fa.keys.db"), "{found:?}");
    }
}
