//! Checks that a gateway's file store takes uploads, by writing and removing one small object.

use serde::Deserialize;
use stentor_gateway::config::FilesConfig;

use super::finding::{Finding, State};
use crate::node::Source;

#[derive(Deserialize)]
struct Section {
    files: FilesConfig,
}

/// `None` for a node without a store.
pub(super) async fn look(source: &Source) -> Option<Finding> {
    let config = source.written.part::<Section>()?.files.in_folder(&source.folder);
    let checked = match config.open_store().transpose()? {
        Ok(store) => store.check().await,
        Err(error) => Err(error),
    };
    let state = State::of(checked.is_err(), false);
    let figure = checked.map_or_else(|error| error.to_string(), |()| format!("{} takes uploads", config.store));
    Some(Finding::new("file_store", state, figure).explained(
        "Uploads and downloads fail; messages are not affected.",
        "create the folder or bucket of `files.store`, and check its credentials and its support for conditional writes",
    ))
}
