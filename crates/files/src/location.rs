//! Opens a folder or a bucket by its path or URL, for files and for backups.

use std::{
    path::{PathBuf, absolute},
    sync::Arc,
    time::Duration,
};

use object_store::{
    ClientOptions, ObjectStore, ObjectStoreScheme, RetryConfig, aws::AmazonS3Builder, azure::MicrosoftAzureBuilder,
    gcp::GoogleCloudStorageBuilder, local::LocalFileSystem, path::Path,
};
use url::Url;

use crate::{StoreError, credentials::Variables};

/// A balancer can drop connections silently, and each then costs one request its timeout. This bounds how long they are used.
const POOL_IDLE_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_IDLE_CONNECTIONS: usize = 64;

/// A folder, or a prefix in a bucket.
#[derive(Debug, Clone)]
pub struct Location {
    /// The client.
    pub objects: Arc<dyn ObjectStore>,
    /// What all keys begin with.
    pub prefix: Path,
    /// The absolute path, if this is a folder.
    pub folder: Option<PathBuf>,
}

impl Location {
    /// Opens a path or a URL: `file:///data`, `s3://bucket/prefix`, `gs://…`, `az://…`. Credentials and endpoints come from
    /// the variables that the stores' own tools use. Nothing is read or written yet. A write to a folder returns after an
    /// fsync of the file and of its directory.
    ///
    /// # Errors
    /// [`StoreError::Invalid`], whose text begins with `at`.
    pub fn open(
        at: &str,
        variables: impl Iterator<Item = (String, String)>,
        retry: RetryConfig,
    ) -> Result<Self, StoreError> {
        let bad = |why: &dyn std::fmt::Display| StoreError::Invalid(format!("{at}: {why}"));
        let url = match at.contains("://") {
            true => Url::parse(at).map_err(|error| bad(&error))?,
            false => {
                let path = absolute(at).map_err(|error| bad(&error))?;
                let url = Url::from_file_path(path).map_err(|()| bad(&"this is not a path"))?;
                // Parsing resolves `..`, which an object key must not contain.
                Url::parse(url.as_str()).map_err(|error| bad(&error))?
            }
        };
        let (scheme, prefix) = ObjectStoreScheme::parse(&url).map_err(|error| bad(&error))?;
        let mut variables = Variables::new(variables);
        let mut options = ClientOptions::new()
            .with_pool_idle_timeout(POOL_IDLE_TIMEOUT)
            .with_pool_max_idle_per_host(MAX_IDLE_CONNECTIONS);
        macro_rules! client {
            ($builder:ty) => {{
                let mut builder =
                    <$builder>::new().with_url(url.as_str()).with_retry(retry).with_client_options(options);
                variables.log_warnings();
                for (name, value) in variables.options() {
                    if let Ok(key) = name.to_ascii_lowercase().parse() {
                        builder = builder.with_config(key, value);
                    }
                }
                Arc::new(builder.build().map_err(|error| bad(&error))?)
            }};
        }
        let objects: Arc<dyn ObjectStore> = match scheme {
            ObjectStoreScheme::Local => Arc::new(LocalFileSystem::new().with_fsync(true)),
            ObjectStoreScheme::AmazonS3 => {
                variables.resolve_aws().map_err(|why| bad(&why))?;
                for authority in variables.aws_authorities() {
                    options = options.with_root_certificate(authority);
                }
                client!(AmazonS3Builder)
            }
            ObjectStoreScheme::GoogleCloudStorage => client!(GoogleCloudStorageBuilder),
            ObjectStoreScheme::MicrosoftAzure => {
                let account = url.host_str().and_then(|host| host.split_once('.')).map(|(account, _)| account);
                variables.resolve_azure(account).map_err(|why| bad(&why))?;
                client!(MicrosoftAzureBuilder)
            }
            _ => return Err(bad(&"expected a folder, or a URL with s3://, gs:// or az://")),
        };
        let folder = (url.scheme() == "file").then(|| url.to_file_path().ok()).flatten();
        Ok(Self { objects, prefix, folder })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_location_is_named() {
        for at in ["", "ftp://host/x", "s3://", "https://example.org/x", "memory:///x"] {
            let opened = Location::open(at, std::iter::empty(), RetryConfig::default());
            let Err(StoreError::Invalid(told)) = opened else { panic!("{at} is a location") };
            assert!(told.starts_with(at), "{told}");
        }
        let folder = Location::open("/a/b/../c d", std::iter::empty(), RetryConfig::default()).unwrap().folder;
        assert_eq!(folder, Some("/a/c d".into()));
    }
}
