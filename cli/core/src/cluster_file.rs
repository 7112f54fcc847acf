//! `cluster.json` of a development cluster: nodes, addresses, certificate authority and tokens. It is replaced
//! atomically, so readers never see a partial file.

use std::{
    fs, io,
    io::Write,
    net::SocketAddr,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use clap::ValueEnum;
use serde::{Deserialize, Serialize};

use crate::failure::Failure;

const NAME: &str = "cluster.json";

/// The whole file. An address that a node lacks is null.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct ClusterFile {
    /// The number that every data directory of the cluster carries.
    pub cluster_id: String,
    /// All nodes.
    pub nodes: Vec<Node>,
    /// How many data shards it was made with; the first release did not note that.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub shards: Option<u32>,
    /// What `--file-store` has named; without it, files are in the cluster's folder `files`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub file_store: Option<String>,
    /// The certificate authority's certificate.
    pub ca: PathBuf,
    /// The app of the users below.
    pub app: String,
    /// May call Admin.
    pub admin_token: String,
    /// Where a browser is in the console, with that token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub console: Option<String>,
    /// Ready to be used; the first one acts where nobody else is named.
    pub users: Vec<User>,
    /// What signs tokens for any user: a development key, refused by production.
    pub signing_key: SigningKey,
}

/// A process, or a part of one.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Node {
    /// `broker-1`, `gateway-1`…
    pub name: String,
    /// What it does.
    pub role: Role,
    /// Null while it is stopped.
    pub pid: Option<u32>,
    /// The public gRPC API.
    pub api: Option<SocketAddr>,
    /// Where other nodes connect.
    pub peer: Option<SocketAddr>,
    /// Where devices connect.
    pub quic: Option<SocketAddr>,
    /// Probes and metrics.
    pub http: Option<SocketAddr>,
    /// A broker's data.
    pub data_dir: Option<PathBuf>,
    /// What fails together has one name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zone: Option<String>,
    /// Its region.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub region: Option<String>,
    /// Where a gateway takes XMPP clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub xmpp: Option<XmppAddresses>,
}

/// Where XMPP clients connect.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct XmppAddresses {
    /// The domain of the users' addresses.
    pub domain: String,
    /// The port for STARTTLS.
    pub starttls: SocketAddr,
    /// The port for direct TLS.
    pub tls: SocketAddr,
    /// The URL for WebSocket.
    pub websocket: String,
}

/// What a node does.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum Role {
    /// Hosts replicas
    Broker,
    /// Ends client connections
    Gateway,
    /// Runs the built-in consumers of the feed
    Worker,
}

impl Role {
    /// As in node names and on the command line.
    pub fn name(self) -> &'static str {
        match self {
            Self::Broker => "broker",
            Self::Gateway => "gateway",
            Self::Worker => "worker",
        }
    }
}

/// A user who may be used at once.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct User {
    /// His id.
    pub user: String,
    /// The device that the token is for.
    pub device: String,
    /// The token.
    pub token: String,
    /// Where a browser is in the chat as this user, on a device of its own.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub chat: Option<String>,
}

/// A development key.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct SigningKey {
    /// Its name in tokens.
    pub kid: String,
    /// The file that has the private key.
    pub private_key: PathBuf,
}

impl ClusterFile {
    /// The cluster of a folder, wherever that lay when the file was written; `None` if the folder has none. A copy says
    /// where the original's nodes are, until it has had nodes of its own: it is refused.
    pub fn read(dir: &Path) -> Result<Option<Self>, Failure> {
        let Some(file) = Self::written(dir)? else { return Ok(None) };
        match file.original(dir) {
            Some(original) => Err(Failure::misuse(format_args!(
                "{} is a copy of {}: `cluster up` or `dev` gives it nodes of its own",
                dir.display(),
                original.display()
            ))),
            None if has_files(dir) => Ok(Some(file.in_folder(dir))),
            None => Ok(Some(file)),
        }
    }

    /// The folder that this one is a copy of, if that is still there and this one has had no nodes of its own yet.
    pub fn original(&self, dir: &Path) -> Option<&Path> {
        self.folder().filter(|was| has_files(dir) && was.join(NAME).exists() && !is_same(was, dir))
    }

    /// The same as it was written.
    pub fn written(dir: &Path) -> Result<Option<Self>, Failure> {
        let path = dir.join(NAME);
        let Some(text) = read_text(&path)? else { return Ok(None) };
        serde_json::from_str(&text)
            .map(Some)
            .map_err(|error| Failure::failed(format_args!("{} is damaged: {error}", path.display())))
    }

    /// Where the folder lay when the file was written.
    pub fn folder(&self) -> Option<&Path> {
        self.ca.ancestors().nth(2).filter(|_| self.ca.ends_with("pki/ca.pem"))
    }

    /// The same with its paths into a folder that lies here now.
    pub fn in_folder(mut self, dir: &Path) -> Self {
        let Some(was) = self.folder().map(Path::to_owned) else { return self };
        let data = self.nodes.iter_mut().filter_map(|node| node.data_dir.as_mut());
        for path in data.chain([&mut self.ca, &mut self.signing_key.private_key]) {
            let here = path.strip_prefix(&was).ok().map(|inside| dir.join(inside));
            if let Some(here) = here {
                *path = here;
            }
        }
        self
    }

    /// Replaces the folder's file. It holds tokens, so only its owner may read it.
    pub fn write(&self, dir: &Path) -> Result<(), Failure> {
        let path = dir.join(NAME);
        let text = serde_json::to_vec_pretty(self).map_err(Failure::failed)?;
        replace(&path, &text).map_err(|error| Failure::failed(format_args!("cannot write {}: {error}", path.display())))
    }

    /// How many nodes of this kind there are.
    pub fn count(&self, role: Role) -> u32 {
        self.nodes.iter().filter(|node| node.role == role).count() as u32
    }

    /// Where devices connect.
    pub fn gateways(&self) -> Vec<SocketAddr> {
        self.nodes.iter().filter_map(|node| node.quic).collect()
    }

    /// Where the public gRPC API is.
    pub fn apis(&self) -> Vec<SocketAddr> {
        self.nodes.iter().filter_map(|node| node.api).collect()
    }
}

/// Whether a folder has what belongs to its `cluster.json`: somebody may have been given that file alone.
fn has_files(dir: &Path) -> bool {
    dir.join("pki").exists()
}

/// Whether two paths lead to one folder, through links and mounts as well.
fn is_same(one: &Path, other: &Path) -> bool {
    let place = |path: &Path| fs::metadata(path).map(|meta| (meta.dev(), meta.ino())).ok();
    place(one) == place(other)
}

/// The text of a file; `None` if there is no such file.
pub fn read_text(path: &Path) -> Result<Option<String>, Failure> {
    match fs::read_to_string(path) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(Failure::failed(format_args!("cannot read {}: {error}", path.display()))),
    }
}

/// Writes a file beside the old one, syncs it, and puts it into the old one's place.
pub fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    use std::os::unix::fs::OpenOptionsExt;
    let new = path.with_extension("new");
    let mut file = fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&new)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&new, path)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_gives_back_what_was_written_with_nulls_for_absent_addresses() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(ClusterFile::read(dir.path()).unwrap(), None);
        let node = Node {
            name: "gateway-1".into(),
            role: Role::Gateway,
            pid: Some(7),
            api: None,
            peer: None,
            quic: Some(([127, 0, 0, 1], 7443).into()),
            http: None,
            data_dir: None,
            zone: None,
            region: None,
            xmpp: None,
        };
        let file = ClusterFile {
            cluster_id: "c".into(),
            nodes: vec![node],
            shards: Some(4),
            file_store: None,
            ca: "/ca.pem".into(),
            app: "demo".into(),
            admin_token: "t".into(),
            console: None,
            users: vec![],
            signing_key: SigningKey { kid: "dev".into(), private_key: "/k.pem".into() },
        };
        file.write(dir.path()).unwrap();
        assert_eq!(ClusterFile::read(dir.path()).unwrap(), Some(file));
        let text = fs::read_to_string(dir.path().join(NAME)).unwrap();
        let json: serde_json::Value = serde_json::from_str(&text).unwrap();
        assert!(json["nodes"][0]["api"].is_null() && json["nodes"][0]["role"] == "gateway");
    }

    #[test]
    fn a_folder_that_was_moved_has_its_own_files() {
        let dir = tempfile::tempdir().unwrap();
        let text = r#"{ "cluster_id": "c", "nodes": [], "ca": "/was/here/pki/ca.pem", "app": "demo", "admin_token": "",
            "users": [], "signing_key": { "kid": "dev", "private_key": "/was/here/keys/dev.key" } }"#;
        fs::write(dir.path().join(NAME), text).unwrap();
        let alone = ClusterFile::read(dir.path()).unwrap().unwrap();
        assert_eq!(alone.ca, Path::new("/was/here/pki/ca.pem"));
        fs::create_dir(dir.path().join("pki")).unwrap();
        let file = ClusterFile::read(dir.path()).unwrap().unwrap();
        assert_eq!((file.ca, file.shards), (dir.path().join("pki/ca.pem"), None), "as the first release wrote it");
        assert_eq!(file.signing_key.private_key, dir.path().join("keys/dev.key"));
    }

    #[test]
    fn a_copy_does_not_speak_for_the_original() {
        let (original, copy) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let text = r#"{ "cluster_id": "c", "nodes": [], "ca": "WAS/pki/ca.pem", "app": "demo", "admin_token": "",
            "users": [], "signing_key": { "kid": "dev", "private_key": "" } }"#;
        let text = text.replace("WAS", original.path().to_str().unwrap());
        for dir in [&original, &copy] {
            fs::write(dir.path().join(NAME), &text).unwrap();
            fs::create_dir(dir.path().join("pki")).unwrap();
        }
        let link = copy.path().join("link");
        std::os::unix::fs::symlink(original.path(), &link).unwrap();
        assert!(ClusterFile::read(original.path()).unwrap().is_some() && ClusterFile::read(&link).unwrap().is_some());
        assert!(matches!(ClusterFile::read(copy.path()), Err(Failure::Misuse(why)) if why.contains("cluster up")));
        fs::remove_file(original.path().join(NAME)).unwrap();
        assert!(ClusterFile::read(copy.path()).unwrap().is_some(), "it was moved");
    }
}
