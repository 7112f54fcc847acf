//! `stentor kubernetes bootstrap`: lets a broker create a cluster only on the first volume that it ever had. A ConfigMap
//! records that volume before the broker starts, so no cluster can exist whose loss would go unnoticed.

use std::path::Path;

use serde_json::{Value, json};
use stentor_cli_core::{cluster_file, failure::Failure, output::Output, unix_time};

use super::{api::Api, args::BootstrapArgs};

/// The file in the data directory that identifies the volume.
const VOLUME_ID: &str = "volume-id";

/// Writes the broker's configuration, with `[bootstrap]` if this is its first volume.
pub(super) async fn run(args: &BootstrapArgs, output: Output) -> Result<(), Failure> {
    let config = cluster_file::read_text(&args.config)?;
    let mut config = config.ok_or_else(|| Failure::misuse(format_args!("{} is missing", args.config.display())))?;
    let name = &args.name;
    let (may_found, text) = match cluster_file::read_text(&args.section)? {
        None => (false, format!("the cluster exists, and {name} will not create another")),
        Some(section) if is_first_volume(args, output).await? => {
            config = format!("{config}\n{section}");
            (true, format!("{name} has its first volume, and may create the cluster"))
        }
        Some(_) => (
            false,
            format!(
                "{name} had another volume before: it can join the cluster, but will not create an empty one. If all \
                 volumes are lost, restore a backup"
            ),
        ),
    };
    write(&args.to, &config)?;
    output.result(&json!({ "broker": name, "bootstrap": may_found }), &text)
}

/// Records this volume unless the broker has had one, and compares it with the record.
async fn is_first_volume(args: &BootstrapArgs, output: Output) -> Result<bool, Failure> {
    let api = Api::of_pod(&args.pod.service_account, output)?;
    let id = json!(volume_id(&args.data_dir)?);
    let record = api
        .update("configmaps", &args.record, |record: &mut Value| {
            if record["data"].get(&args.name).is_none() {
                record["data"][&args.name] = id.clone();
            }
        })
        .await?;
    let record = record.ok_or_else(|| Failure::failed(format_args!("the ConfigMap {} is missing", args.record)))?;
    Ok(record["data"][&args.name] == id)
}

/// The time at which the volume was first used, in nanoseconds.
fn volume_id(data_dir: &Path) -> Result<String, Failure> {
    let path = data_dir.join(VOLUME_ID);
    if let Some(id) = cluster_file::read_text(&path)? {
        return Ok(id);
    }
    let id = unix_time().as_nanos().to_string();
    write(&path, &id)?;
    Ok(id)
}

pub(super) fn write(path: &Path, text: &str) -> Result<(), Failure> {
    cluster_file::replace(path, text.as_bytes())
        .map_err(|error| Failure::failed(format_args!("cannot write {}: {error}", path.display())))
}
