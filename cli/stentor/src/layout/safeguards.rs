//! `--safeguards` of `dev` and `cluster up`. The operator's key in the folder records the choice for later starts.

use std::path::Path;

use stentor_broker::{AppKeys, KeySource};
use stentor_cli_core::{cluster_file::ClusterFile, failure::Failure, keys, output::Output};
use stentor_transport::for_app::OPERATOR_APP;

/// Gives a new cluster an operator, and says how to act as that.
pub(crate) fn turn_on(dir: &Path, output: Output) -> Result<(), Failure> {
    if !are_on(dir) && ClusterFile::written(dir)?.is_some() {
        return Err(Failure::misuse(format_args!(
            "the cluster in {} was made without --safeguards: `admin safeguards` changes them",
            dir.display()
        )));
    }
    keys::create_operator_key(dir)?;
    let key = dir.join("keys").join(format!("{OPERATOR_APP}.key"));
    output.news(&format!("commands for the whole cluster need: --app {OPERATOR_APP} --signing-key {}", key.display()));
    Ok(())
}

/// Whether the folder's cluster is founded with all safeguards.
pub(super) fn are_on(dir: &Path) -> bool {
    keys::operator_public_key(dir).is_some()
}

/// The operator's section of `[[apps]]`.
pub(super) fn operator(dir: &Path) -> Option<AppKeys> {
    Some(AppKeys {
        app: OPERATOR_APP.into(),
        keys: KeySource::Path(keys::operator_public_key(dir)?),
        ..AppKeys::default()
    })
}
