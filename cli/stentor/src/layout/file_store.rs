//! The file store of a development cluster: the folder `files` in the cluster's, unless `--file-store` has named another.

use std::{
    fs,
    path::{Path, absolute},
};

use stentor_cli_core::{cluster_file::ClusterFile, failure::Failure};
use stentor_gateway::config::FilesConfig;

use super::config_path;

const FOLDER: &str = "files";
const VARIABLE: &str = "STENTOR__FILES__STORE";

/// Checks `--file-store`, and returns what `cluster.json` notes. A cluster keeps its store, since its files are there.
pub(crate) fn choose(dir: &Path, asked: Option<&str>, before: Option<&ClusterFile>) -> Result<Option<String>, Failure> {
    let had = before.and_then(|file| file.file_store.clone());
    let Some(asked) = asked else { return Ok(had) };
    let misuse = |why: &dyn std::fmt::Display| Failure::misuse(format_args!("--file-store: {why}"));
    let config = FilesConfig { store: asked.to_owned(), ..FilesConfig::default() };
    config.open_store().map_err(|error| misuse(&error))?;
    let store = match config.folder() {
        Some(folder) => absolute(folder).map_err(|error| misuse(&error))?.to_string_lossy().into_owned(),
        None => asked.to_owned(),
    };
    if let Some(has) = before.map(|file| config_of(dir, file).store).filter(|has| *has != store) {
        return Err(misuse(&format_args!("the cluster in {} keeps its files in `{has}`", dir.display())));
    }
    Ok(Some(store).filter(|store| Path::new(store) != dir.join(FOLDER)))
}

/// The section `[files]` of the cluster's gateways.
pub(super) fn config_of(dir: &Path, file: &ClusterFile) -> FilesConfig {
    let store = file.file_store.clone().unwrap_or_else(|| dir.join(FOLDER).to_string_lossy().into_owned());
    FilesConfig { store, ..FilesConfig::default() }
}

/// The variable that gives the folder to a gateway whose configuration a released version has written. The file stays as it
/// is, so that this version can still start with it.
pub(crate) fn variable(dir: &Path, gateway: &str) -> Option<(&'static str, String)> {
    let config: toml::Table = fs::read_to_string(config_path(dir, gateway)).ok()?.parse().ok()?;
    let is_named = config.get("files").is_some_and(|files| files.get("store").is_some());
    (!is_named && std::env::var_os(VARIABLE).is_none()).then(|| (VARIABLE, format!("../{FOLDER}")))
}
