//! Opens a folder or a bucket by its path or URL, for files and for backups.

use std::{
    path::{PathBuf, absolute},
    sync::Arc,
};

use object_store::{
    ObjectStore, ObjectStoreScheme, RetryConfig, aws::AmazonS3Builder, azure::MicrosoftAzureBuilder,
    gcp::GoogleCloudStorageBuilder, local::LocalFileSystem, path::Path,
};
use url::Url;

use crate::StoreError;

/// The prefixes of the environment variables that configure object stores.
const VARIABLES: [&str; 3] = ["AWS_", "AZURE_", "GOOGLE_"];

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
        macro_rules! client {
            ($builder:ty) => {{
                let mut builder = <$builder>::new().with_url(url.as_str()).with_retry(retry);
                for (name, value) in options(variables) {
                    if let Ok(key) = name.to_ascii_lowercase().parse() {
                        builder = builder.with_config(key, value);
                    }
                }
                Arc::new(builder.build().map_err(|error| bad(&error))?)
            }};
        }
        let objects: Arc<dyn ObjectStore> = match scheme {
            ObjectStoreScheme::Local => Arc::new(LocalFileSystem::new().with_fsync(true)),
            ObjectStoreScheme::AmazonS3 => client!(AmazonS3Builder),
            ObjectStoreScheme::GoogleCloudStorage => client!(GoogleCloudStorageBuilder),
            ObjectStoreScheme::MicrosoftAzure => client!(MicrosoftAzureBuilder),
            _ => return Err(bad(&"expected a folder, or a URL with s3://, gs:// or az://")),
        };
        let folder = (url.scheme() == "file").then(|| url.to_file_path().ok()).flatten();
        Ok(Self { objects, prefix, folder })
    }
}

/// The variables of object stores. An `http://` endpoint is taken as the permission to use plain HTTP.
fn options(variables: impl Iterator<Item = (String, String)>) -> Vec<(String, String)> {
    let mut options: Vec<_> =
        variables.filter(|(name, _)| VARIABLES.iter().any(|start| name.starts_with(start))).collect();
    if options.iter().any(|(name, value)| name.starts_with("AWS_ENDPOINT_URL") && value.starts_with("http://")) {
        options.push(("AWS_ALLOW_HTTP".into(), "true".into()));
    }
    options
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

    #[test]
    fn only_variables_of_stores_are_read() {
        let of = |vars: &[(&str, &str)]| {
            let vars = vars.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned()));
            options(vars).into_iter().map(|(name, _)| name).collect::<Vec<_>>()
        };
        assert_eq!(of(&[("TOKEN", "x"), ("AWS_REGION", "y")]), ["AWS_REGION"]);
        assert_eq!(of(&[("AWS_ENDPOINT_URL", "http://a:1")]), ["AWS_ENDPOINT_URL", "AWS_ALLOW_HTTP"]);
        assert_eq!(of(&[("AWS_ENDPOINT_URL", "https://a:1")]), ["AWS_ENDPOINT_URL"]);
    }
}
