//! The option that names the gateways' file store, for the commands that read or write it directly.

use std::time::Duration;

use clap::Args;
use stentor_cli_core::{args::ContextArgs, cluster_file::ClusterFile, failure::Failure};
use stentor_files::Store;
use stentor_transport::tls;

/// For one request. The command may run far from the store.
const TIMEOUT: Duration = Duration::from_secs(120);

/// Where the cluster's files are.
#[derive(Debug, Default, Args)]
pub(crate) struct StoreArgs {
    /// The gateways' file store, a folder or a URL such as s3://BUCKET/PREFIX; default: that of --dir
    #[arg(long, value_name = "URL", env = "STENTOR_FILES")]
    pub(crate) files: Option<String>,
    /// Leave the bytes of files out
    #[arg(long)]
    pub(crate) without_files: bool,
}

impl StoreArgs {
    /// The store, if it is known and wanted.
    pub(crate) fn open(&self, context: &ContextArgs) -> Result<Option<Store>, Failure> {
        let of_folder = || {
            let dir = context.dir.as_ref().filter(|_| context.server.is_none())?;
            let named = ClusterFile::read(dir).ok()??.file_store;
            Some(named.unwrap_or_else(|| dir.join("files").to_string_lossy().into_owned()))
        };
        let Some(at) = self.files.clone().or_else(of_folder).filter(|_| !self.without_files) else { return Ok(None) };
        tls::install_provider();
        Ok(Some(
            Store::open_with(&at, variables(std::env::vars().collect()).into_iter())
                .map_err(Failure::misuse)?
                .with_timeout(TIMEOUT),
        ))
    }
}

/// The variables with the prefix `STENTOR_FILES_`, without it, or else all. A backup place can then have other credentials.
fn variables(all: Vec<(String, String)>) -> Vec<(String, String)> {
    let own =
        all.iter().filter_map(|(name, value)| Some((name.strip_prefix("STENTOR_FILES_")?.to_owned(), value.clone())));
    // Kubernetes gives a Service's address such names too.
    let own: Vec<_> =
        own.filter(|(name, _)| ["AWS_", "AZURE_", "GOOGLE_"].iter().any(|it| name.starts_with(it))).collect();
    // Profiles are in the home folder.
    if own.is_empty() { all } else { all.into_iter().filter(|(name, _)| name == "HOME").chain(own).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_stores_own_variables_replace_all_others() {
        let named = |names: &[&str]| names.iter().map(|&name| (name.to_owned(), String::new())).collect::<Vec<_>>();
        let both = named(&["HOME", "AWS_ENDPOINT_URL", "STENTOR_FILES_AWS_REGION"]);
        assert_eq!(variables(both), named(&["HOME", "AWS_REGION"]));
        let shared = named(&["AWS_REGION", "STENTOR_FILES_PORT"]);
        assert_eq!(variables(shared.clone()), shared);
    }
}
