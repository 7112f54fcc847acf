//! Copies the signing keys and token rules of `[[apps]]` into the meta shard. If a source fails, the old keys stay.
//! Every broker also reads the operator's source for itself, since the meta shard can hold keys that a call has added.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};

use futures_util::future::join_all;
use stentor_engine::{apply::LEVEL, command, effect::Outcome, rules::Rules};
use stentor_proto::{
    ids::{AppId, META_SHARD},
    internal::{FetchKeysRequest, SigningKey, broker_client::BrokerClient},
    v1::{AppConfig, TokenRules},
};
use stentor_transport::{
    Address,
    for_app::OPERATOR_APP,
    jwks::{self, Discovered},
    outbound::{Outbound, OutboundConfig, OutboundError, Url},
};
use thiserror::Error;
use tokio::time::{Instant, timeout};

use crate::{
    base::config::{AppKeys, KeySource},
    node::{Node, router},
};

/// The shortest time between two reads of a source. Files and sources that failed are read this often.
const MIN_INTERVAL: Duration = Duration::from_secs(5);
/// How often a URL is read if no token has an unknown `kid`.
const URL_INTERVAL: Duration = Duration::from_secs(60);
/// The timeout of a request that is passed on to the meta shard's leader, and the time until the next one.
const FORWARD_INTERVAL: Duration = Duration::from_secs(1);
/// The longest file or document.
const MAX_BYTES: usize = 256 * 1024;
/// Files of a folder that are looked at.
const MAX_FILES: usize = 256;

/// Why a source has no keys. Those that the app has stay.
#[derive(Debug, Error)]
enum NoKeys {
    #[error("cannot read {}: {source}", path.display())]
    Read { path: PathBuf, source: io::Error },
    #[error("{} is no public key in PEM", .0.display())]
    NoKey(PathBuf),
    #[error(transparent)]
    Fetch(#[from] OutboundError),
    #[error("keys are fetched only from https URLs")]
    NotHttps,
    #[error("it is no JWKS")]
    NoSet,
    #[error("{0} is no OpenID configuration with `issuer` and `jwks_uri`")]
    NoDiscovery(String),
    #[error("the provider calls itself {0:?}; `issuer` must be exactly that")]
    OtherIssuer(String),
    #[error("it has no key that can verify tokens")]
    Empty,
    #[error("it has more than {0} keys")]
    TooMany(usize),
    #[error("the keys are refused: {0}")]
    Refused(String),
}

/// Runs until the broker stops. A slow source delays no other.
pub(crate) async fn run(node: Arc<Node>) {
    join_all(node.config.apps.iter().map(|of| follow(&node, of))).await;
}

async fn follow(node: &Node, of: &AppKeys) {
    // The end of the last read, and whether this broker led the meta shard then.
    let mut last: Option<(Instant, bool)> = None;
    let (mut complaint, mut is_requested) = (None::<String>, false);
    loop {
        let leads = node.replicas.get(META_SHARD).is_some_and(|meta| meta.ready()) && node.meta.view().is_some();
        if node.unknown_keys.take(&of.app) {
            is_requested = true;
            if !leads {
                let _ = timeout(FORWARD_INTERVAL, forward(node, &of.app)).await;
                tokio::time::sleep(FORWARD_INTERVAL).await;
            }
        }
        let interval =
            if of.is_fetched() && !is_requested && complaint.is_none() { URL_INTERVAL } else { MIN_INTERVAL };
        let is_due = last.is_none_or(|(at, led)| at.elapsed() >= interval || (leads && !led));
        if is_due && (leads || of.app == OPERATOR_APP) {
            let failure = bring(node, of, leads).await.err().map(|error| error.to_string());
            if let Some(error) = failure.as_ref().filter(|_| failure != complaint) {
                tracing::warn!(
                    event = "keys_unusable",
                    app = of.app,
                    keys = %of.keys,
                    error,
                    "the app keeps the keys that it has"
                );
            }
            (complaint, last, is_requested) = (failure, Some((Instant::now(), leads)), false);
        }
        node.heartbeats.notified().await;
    }
}

/// Passes a request to fetch an app's keys on to the meta shard's leader. Clients retry, so a lost one is repeated.
async fn forward(node: &Node, app: &str) -> Option<()> {
    let leader = node.replicas.get(META_SHARD)?.leadership().elsewhere()?;
    let address: Address =
        node.meta.view()?.brokers.iter().find(|known| known.broker == leader.0)?.peer.parse().ok()?;
    let mut client = BrokerClient::new(node.host.channel(address, &node.tls.peers).ok()?);
    client.fetch_keys(FetchKeysRequest { apps: vec![app.to_owned()] }).await.ok().map(drop)
}

/// Stores the section's token rules, or removes those that an earlier configuration has left.
async fn store_rules(node: &Node, of: &AppKeys, config: Option<AppConfig>) -> Result<(), NoKeys> {
    let stored = config.as_ref().and_then(|config| config.tokens.as_ref());
    let wanted = match of.rules() {
        Some(rules) => rules,
        None if stored.is_some_and(|stored| stored.configured) => TokenRules::default(),
        None => return Ok(()),
    };
    if stored == Some(&wanted) {
        return Ok(());
    }
    let app = AppId::new(&of.app).map_err(|bad| NoKeys::Refused(bad.to_string()))?;
    let put = command::put_app_config(&app, AppConfig { tokens: Some(wanted), ..AppConfig::default() });
    router::commit(node, META_SHARD, &put).await.map_err(|refusal| NoKeys::Refused(refusal.reason))
}

/// Reads a source, and as the leader of the meta shard stores its rules and keys if they have changed.
async fn bring(node: &Node, of: &AppKeys, leads: bool) -> Result<(), NoKeys> {
    let keys = read(of, &node.config.outbound).await;
    let view = node.meta.view();
    let known = view.as_ref().and_then(|view| view.settings.keys(&of.app));
    // The rules come first: without them, a provider's keys would admit all of its customers.
    if leads && (known.is_some() || keys.is_ok()) {
        store_rules(node, of, view.and_then(|view| view.settings.config(&of.app))).await?;
    }
    let keys = keys?;
    let most = Rules::at(LEVEL).signing_keys;
    match keys.len() {
        0 => return Err(NoKeys::Empty),
        count if count > most => return Err(NoKeys::TooMany(most)),
        _ => {}
    }
    if of.app == OPERATOR_APP {
        node.operator_keys.lock().clone_from(&keys);
    }
    if !leads || known.is_some_and(|known| known == keys) {
        return Ok(());
    }
    let app = AppId::new(&of.app).map_err(|bad| NoKeys::Refused(bad.to_string()))?;
    let kids = keys.iter().map(|key| String::from_utf8_lossy(&key.kid).into_owned()).collect::<Vec<_>>().join(", ");
    match router::propose(node, META_SHARD, command::encode(&command::put_app(&app, keys))).await {
        Ok(Outcome::Done) => tracing::info!(app = of.app, kids, "signing keys renewed"),
        Ok(other) => return Err(NoKeys::Refused(other.refusal().unwrap_or_default().reason)),
        Err(refusal) => return Err(NoKeys::Refused(refusal.reason)),
    }
    Ok(())
}

async fn read(of: &AppKeys, outbound: &OutboundConfig) -> Result<Vec<SigningKey>, NoKeys> {
    // A client for each read, so that a renewed `ca` applies.
    let client = Outbound::for_identity_provider(outbound, of.ca.clone());
    match &of.keys {
        KeySource::Url(url) => fetch_set(&client, url).await,
        KeySource::Discovery => {
            let url = Discovered::url(&of.issuer);
            let document = fetch(&client, &url).await?;
            let found = Discovered::parse(&document).ok_or(NoKeys::NoDiscovery(url))?;
            if found.issuer != of.issuer {
                return Err(NoKeys::OtherIssuer(found.issuer.chars().take(256).collect()));
            }
            fetch_set(&client, &found.jwks_uri).await
        }
        KeySource::Path(path) if path.is_dir() => of_folder(path),
        KeySource::Path(path) => {
            let text = text(path)?;
            match text.trim_start().starts_with('{') {
                true => jwks::of_set(text.as_bytes()).ok_or(NoKeys::NoSet),
                false => {
                    jwks::of_pem(&kid(path), &text).map(|key| vec![key]).ok_or_else(|| NoKeys::NoKey(path.clone()))
                }
            }
        }
    }
}

async fn fetch(client: &Outbound, url: &str) -> Result<Vec<u8>, NoKeys> {
    if !Url::parse(url).is_ok_and(|url| url.scheme() == "https") {
        return Err(NoKeys::NotHttps);
    }
    Ok(client.document(url, MAX_BYTES).await?)
}

async fn fetch_set(client: &Outbound, url: &str) -> Result<Vec<SigningKey>, NoKeys> {
    jwks::of_set(&fetch(client, url).await?).ok_or(NoKeys::NoSet)
}

/// A public key for each file. One that is none may be half written: then all stay as they are.
fn of_folder(folder: &Path) -> Result<Vec<SigningKey>, NoKeys> {
    let failed = |source| NoKeys::Read { path: folder.to_owned(), source };
    let mut keys = BTreeMap::new();
    for (count, entry) in fs::read_dir(folder).map_err(failed)?.enumerate() {
        if count == MAX_FILES {
            return Err(failed(io::Error::new(
                io::ErrorKind::FileTooLarge,
                format!("it has more than {MAX_FILES} files"),
            )));
        }
        let path = entry.map_err(failed)?.path();
        // Kubernetes keeps what it replaces in hidden folders.
        let is_hidden = path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(b"."));
        if is_hidden || path.is_dir() {
            continue;
        }
        let pem = text(&path)?;
        if !pem.contains("PRIVATE KEY") {
            let key = jwks::of_pem(&kid(&path), &pem).ok_or(NoKeys::NoKey(path))?;
            keys.insert(key.kid.clone(), key);
        }
    }
    Ok(keys.into_values().collect())
}

fn text(path: &Path) -> Result<String, NoKeys> {
    let failed = |source| NoKeys::Read { path: path.to_owned(), source };
    if fs::metadata(path).map_err(failed)?.len() > MAX_BYTES as u64 {
        return Err(failed(io::Error::new(io::ErrorKind::FileTooLarge, "it is too long")));
    }
    fs::read_to_string(path).map_err(failed)
}

fn kid(path: &Path) -> String {
    path.file_stem().unwrap_or_default().to_string_lossy().into_owned()
}

#[cfg(test)]
mod tests {
    use stentor_transport::token;

    use super::*;

    async fn kids(path: &Path) -> Result<Vec<String>, String> {
        let keys = KeySource::Path(path.to_owned());
        let keys = read(&AppKeys { app: "a".into(), keys, ..AppKeys::default() }, &OutboundConfig::default())
            .await
            .map_err(|error| error.to_string())?;
        Ok(keys.iter().map(|key| String::from_utf8_lossy(&key.kid).into_owned()).collect())
    }

    #[tokio::test]
    async fn a_folder_has_a_key_for_each_file() {
        let dir = tempfile::tempdir().unwrap();
        let (private, public) = token::generate_key().unwrap();
        for (name, content) in [("2026-b.pem", &public), ("2026-a.pub", &public), ("2026-a.key", &private)] {
            fs::write(dir.path().join(name), content).unwrap();
        }
        fs::create_dir(dir.path().join("..data")).unwrap();
        assert_eq!(kids(dir.path()).await.unwrap(), ["2026-a", "2026-b"]);
        assert_eq!(kids(&dir.path().join("2026-b.pem")).await.unwrap(), ["2026-b"]);
        fs::write(dir.path().join("2026-c.pem"), &public[..40]).unwrap();
        let half = kids(dir.path()).await.unwrap_err();
        assert!(half.contains("2026-c.pem is no public key"), "{half}");
        fs::remove_file(dir.path().join("2026-c.pem")).unwrap();
        (0..MAX_FILES).for_each(|n| fs::write(dir.path().join(format!(".{n}")), "").unwrap());
        let many = kids(dir.path()).await.unwrap_err();
        assert!(many.contains("more than"), "{many}");
    }

    #[tokio::test]
    async fn what_is_no_source_of_keys_is_named() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("keys");
        assert!(kids(&file).await.unwrap_err().contains("cannot read"));
        let long = "x".repeat(MAX_BYTES + 1);
        for (content, why) in [("{}", "no JWKS"), ("", "no public key"), (&long[..], "too long")] {
            fs::write(&file, content).unwrap();
            let told = kids(&file).await.unwrap_err();
            assert!(told.contains(why), "{told}");
        }
    }
}
