//! The signing key of a development cluster, created at its first start. It signs tokens for any user, so it is marked
//! as a development key, which production nodes refuse.

use std::{
    fs,
    path::{Path, PathBuf},
};

use stentor_transport::{for_app::OPERATOR_APP, token};

use crate::{
    cluster_file::{self, SigningKey},
    failure::Failure,
};

/// The key that signs tokens, and its public half (PEM).
pub fn signing_key(dir: &Path) -> Result<(SigningKey, String), Failure> {
    key_pair(dir, "dev")
}

/// Creates the operator's key, unless the folder has it.
pub fn create_operator_key(dir: &Path) -> Result<(), Failure> {
    key_pair(dir, OPERATOR_APP).map(drop)
}

/// The operator's public key file, which only a cluster with `--safeguards` has.
pub fn operator_public_key(dir: &Path) -> Option<PathBuf> {
    Some(dir.join("keys").join(format!("{OPERATOR_APP}.pub"))).filter(|file| file.exists())
}

/// The operator's key, if there is one beside the development key.
pub(crate) fn operator_key(development: &SigningKey) -> Option<SigningKey> {
    let private_key = development.private_key.with_file_name(format!("{OPERATOR_APP}.key"));
    private_key.exists().then(|| SigningKey { kid: OPERATOR_APP.into(), private_key })
}

fn key_pair(dir: &Path, kid: &str) -> Result<(SigningKey, String), Failure> {
    let folder = dir.join("keys");
    let (private_key, public_key) = (folder.join(format!("{kid}.key")), folder.join(format!("{kid}.pub")));
    let failed = |error: std::io::Error| Failure::failed(format_args!("cannot use {}: {error}", folder.display()));
    if !public_key.exists() {
        let (private, public) = token::generate_key().map_err(Failure::failed)?;
        fs::create_dir_all(&folder).map_err(failed)?;
        // The public half last: where it lies, the other lies too.
        cluster_file::replace(&private_key, private.as_bytes()).map_err(failed)?;
        cluster_file::replace(&public_key, public.as_bytes()).map_err(failed)?;
    }
    let public = fs::read_to_string(&public_key).map_err(failed)?;
    Ok((SigningKey { kid: kid.into(), private_key }, public))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_folder_keeps_its_key() {
        let dir = tempfile::tempdir().unwrap();
        let (_, first) = signing_key(dir.path()).unwrap();
        assert_eq!(signing_key(dir.path()).unwrap().1, first);
    }
}
