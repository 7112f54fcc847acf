//! Downloads files for `admin export` and `admin held`, by the signed addresses that the API returns. A gateway checks
//! access as for any reader, so these commands need no credentials of the file store.

use std::{
    collections::VecDeque,
    fs, io,
    os::unix::fs::DirBuilderExt,
    path::{Path, PathBuf},
};

use stentor_cli_core::{
    api::Api, args::ContextArgs, cluster_file::ClusterFile, context::ApiContext, failure::Failure, files::safe_name,
};
use stentor_client::{
    Client,
    files::{File, TransferError, Transfers},
};
use stentor_proto::{
    Message,
    method::{files, gateways},
    reason::Reason,
    v1::{GetFilesRequest, LocateRequest},
};
use tempfile::NamedTempFile;

/// Describes the files of one message, without those that are gone.
pub(crate) async fn describe(
    api: &Api,
    conversation: &str,
    ids: Vec<String>,
    held: bool,
) -> Result<Vec<File>, Failure> {
    if ids.is_empty() {
        return Ok(Vec::new());
    }
    let request = GetFilesRequest { conversation: conversation.to_owned(), ids, held };
    let found = Box::pin(api.call::<files::Get>(request)).await?.files;
    found.iter().map(|file| File::decode(&file.encode_to_vec()[..]).map_err(Failure::failed)).collect()
}

/// Where a file lies within a folder of downloads.
pub(crate) fn relative_path(file: &File) -> String {
    format!("{}/{}", safe_name(&file.id), safe_name(&file.name))
}

/// Where to download from.
enum Source {
    /// Gateways, or a `--server` that may be one.
    Named(Vec<String>),
    /// The gateways that the cluster names.
    Located,
}

/// The way to a cluster's gateways, which is found at the first download.
pub(crate) struct Downloads {
    context: ApiContext,
    sources: VecDeque<Source>,
    current: Option<Transfers>,
}

impl Downloads {
    pub(crate) fn new(args: &ContextArgs, context: &ApiContext) -> Self {
        let named = match (&args.server, args.dir.as_deref().and_then(|dir| ClusterFile::read(dir).ok()?)) {
            (Some(server), _) => vec![server.to_string()],
            (None, cluster) => cluster.iter().flat_map(ClusterFile::gateways).map(|at| at.to_string()).collect(),
        };
        Self { context: context.clone(), sources: [Source::Named(named), Source::Located].into(), current: None }
    }

    async fn transfers(&mut self) -> Result<Transfers, Failure> {
        if let Some(current) = &self.current {
            return Ok(current.clone());
        }
        while let Some(source) = self.sources.pop_front() {
            let addresses = match source {
                Source::Named(addresses) => addresses,
                Source::Located => {
                    let found = Api::new(&self.context)?.call::<gateways::Locate>(LocateRequest::default()).await?;
                    found.gateways.into_iter().map(|gateway| gateway.address).collect()
                }
            };
            if !addresses.is_empty() {
                let builder = addresses.iter().fold(Client::builder(), |builder, at| builder.gateway(at));
                let builder = self.context.ca.iter().fold(builder, |builder, ca| builder.ca_file(ca));
                return Ok(self.current.insert(builder.transfers().map_err(Failure::failed)?).clone());
            }
        }
        Err(Failure::failed("only gateways serve files, and none is known: name one by --server"))
    }

    /// Downloads an address to `path`, which exists only if it is complete. The inner error says why the cluster does
    /// not give this file; after the outer one, no other would come either.
    pub(crate) async fn save(
        &mut self,
        (url, size): (&str, Option<u64>),
        path: PathBuf,
    ) -> Result<Result<(), String>, Failure> {
        let unwritable = |error: io::Error| Failure::failed(format_args!("cannot write {}: {error}", path.display()));
        let folder = path.parent().unwrap_or(Path::new("."));
        fs::DirBuilder::new().recursive(true).mode(0o700).create(folder).map_err(unwritable)?;
        loop {
            let transfers = Box::pin(self.transfers()).await?;
            let (file, partial) = NamedTempFile::new_in(folder).map_err(unwritable)?.into_parts();
            let mut file = tokio::fs::File::from_std(file);
            match Box::pin(transfers.download_url(url, &mut file, |_| ())).await {
                Ok(bytes) if size.map_or(bytes > 0, |size| size == bytes) => {
                    file.sync_all().await.map_err(unwritable)?;
                    return partial.persist(&path).map(Ok).map_err(|failed| unwritable(failed.error));
                }
                Err(TransferError::Refused(refusal)) if refusal.reason != Reason::NotBuilt.code() => {
                    return Ok(Err(format!("{} ({})", refusal.message, refusal.reason)));
                }
                // A broker has responded.
                Ok(_) | Err(TransferError::Refused(_) | TransferError::Damaged(_)) => self.current = None,
                Err(TransferError::Io(error)) => return Err(unwritable(error)),
                Err(error) => return Err(Failure::failed(format_args!("cannot download files: {error}"))),
            }
        }
    }
}
