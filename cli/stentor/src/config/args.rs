//! Options of `stentor config`.

use std::path::PathBuf;

use clap::Subcommand;
use stentor_cli_core::cluster_file::Role;

/// What to do with a node's configuration.
#[derive(Debug, Subcommand)]
pub(crate) enum ConfigVerb {
    /// Report all errors in a configuration and its certificates; exit code 2 if there are any
    Check {
        /// The file; without it, the environment alone
        #[arg(value_name = "FILE")]
        file: Option<PathBuf>,
        /// Whose it is; default: a gateway's if it has `quic_listen`, or else a worker's if it has `brokers`
        #[arg(long, value_enum)]
        role: Option<Role>,
        /// Print results as JSON
        #[arg(id = "json", long = "json")]
        _json: bool,
    },
    /// Print a configuration with every key and its default
    PrintDefault {
        /// Whose
        #[arg(value_enum)]
        role: Role,
    },
    /// Make or renew a node's certificate, and the authority that signs it unless there is one
    Certificates {
        /// The folder for ca.pem, ca.key, NAME.pem and NAME.key
        dir: PathBuf,
        /// The node's name
        #[arg(long, value_parser = name)]
        name: String,
        /// What it may do
        #[arg(long, value_enum)]
        role: Role,
        /// A name or an IP address by which clients reach it; may be repeated
        #[arg(long = "host", value_name = "HOST")]
        hosts: Vec<String>,
        /// Write the node's files and a copy of ca.pem into this folder instead, which never gets ca.key
        #[arg(long, value_name = "DIR")]
        out: Option<PathBuf>,
        /// Print results as JSON
        #[arg(id = "json", long = "json")]
        _json: bool,
    },
}

/// It becomes the name of a file and stands in a certificate.
fn name(text: &str) -> Result<String, String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
    let is_name = !text.is_empty() && !text.starts_with('.') && text.chars().all(is_plain) && text != "ca";
    if is_name { Ok(text.into()) } else { Err("it has letters, digits, `-`, `_` and `.` only, and is not `ca`".into()) }
}
