//! The search index of a development cluster: the folder `search` in the cluster's, held by its first gateway. The
//! configuration files do not name it, so released versions can still start with them.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use stentor_cli_core::{
    cluster_file::{ClusterFile, Role},
    failure::Failure,
};
use stentor_gateway::config::SearchConfig;

use super::config_path;

const FOLDER: &str = "search";
/// This file notes `--no-search` for later starts of single nodes.
const OFF: &str = "no-search";
/// Any free port: other nodes learn it by gossip.
const LISTEN: &str = "127.0.0.1:0";

/// Notes whether the cluster has search. Without it the index is removed, since deleted words would stay there. No node may
/// run.
pub(crate) fn choose(dir: &Path, is_on: bool) -> Result<(), Failure> {
    let chosen = match is_on && cfg!(feature = "extensions") {
        true => fs::remove_file(dir.join(OFF)),
        false => fs::write(dir.join(OFF), "").and_then(|()| fs::remove_dir_all(dir.join(FOLDER))),
    };
    match chosen {
        Err(error) if error.kind() != io::ErrorKind::NotFound => {
            Err(Failure::failed(format_args!("cannot set up search in {}: {error}", dir.display())))
        }
        _ => Ok(()),
    }
}

/// The folder of the index, if this node holds it.
fn folder_of(dir: &Path, file: &ClusterFile, node: &str) -> Option<PathBuf> {
    let first = file.nodes.iter().find(|node| node.role == Role::Gateway)?;
    (first.name == node && !dir.join(OFF).exists()).then(|| dir.join(FOLDER))
}

/// The section `[search]` of a gateway of `dev`.
pub(crate) fn config_of(dir: &Path, file: &ClusterFile, gateway: &str) -> SearchConfig {
    let folder = folder_of(dir, file, gateway);
    SearchConfig { listen: folder.as_ref().and_then(|_| LISTEN.parse().ok()), folder, ..SearchConfig::default() }
}

/// The same as variables for a process. There are none if the user has placed the index in some node's configuration.
pub(crate) fn variables(dir: &Path, file: &ClusterFile, node: &str) -> Vec<(&'static str, String)> {
    let section = |name: &str| {
        let mut config: toml::Table = fs::read_to_string(config_path(dir, name)).ok()?.parse().ok()?;
        config.remove("search")
    };
    let has = |name: &str, key: &str| section(name).is_some_and(|section| section.get(key).is_some());
    let is_placed = || file.nodes.iter().any(|node| has(&node.name, "folder") || has(&node.name, "opensearch"));
    if folder_of(dir, file, node).is_none() || is_placed() {
        return Vec::new();
    }
    let listen = (!has(node, "listen")).then(|| ("STENTOR__SEARCH__LISTEN", LISTEN.to_owned()));
    [("STENTOR__SEARCH__FOLDER", format!("../{FOLDER}"))].into_iter().chain(listen).collect()
}
