//! `stentor admin backup` and `restore`: runs `stentor-backup` against a cluster and prints the results.

pub(crate) mod args;
pub(super) mod cluster;

use serde_json::json;
use stentor_backup::{BackupError, Differences, Manifest, Place, Restored, Subject, Wanted};
use stentor_cli_core::{
    VerbFuture, args::ContextArgs, cluster_file::ClusterFile, context, failure::Failure, output::Output, unix_time,
};
use stentor_transport::tls;

use crate::backup::args::{BackupVerb, PlaceArgs, RestoreArgs};
use cluster::Cluster;

/// Calls the verb.
pub(super) async fn run(verb: BackupVerb, drill: RunDrill, output: Output) -> Result<(), Failure> {
    match verb {
        BackupVerb::Create { context, url, keep } => create(&context, &url, keep, output).await,
        BackupVerb::List(place) => list(&place, output).await,
        BackupVerb::Verify { place, backup } => verify(&place, backup.as_deref(), output).await,
        BackupVerb::Drill { place, backup } => {
            let place = open(&place.url)?;
            let manifest = place.manifest(backup.as_deref()).await.map_err(failed)?;
            drill(Drill { place, manifest }, output).await
        }
        BackupVerb::Erase { place, app, conversation, user } => {
            let is_user = user.is_some();
            let id = conversation.or(user).unwrap_or_default();
            erase(&place, &Subject { app, id, is_user }, output).await
        }
    }
}

fn open(url: &str) -> Result<Place, Failure> {
    tls::install_provider();
    Place::open(url).map_err(failed)
}

fn failed(error: BackupError) -> Failure {
    match error {
        BackupError::Place(_) => Failure::misuse(error),
        _ => Failure::failed(error),
    }
}

async fn create(args: &ContextArgs, url: &str, keep: Option<u32>, output: Output) -> Result<(), Failure> {
    let place = open(url)?;
    let cluster = Cluster::connect(&context::admin(args)?).await?;
    let now_ms = unix_time().as_millis() as u64;
    let line = output.spinner();
    line.set_message("reading all conversations and users");
    let created = stentor_backup::create(&place, &cluster, cluster.about().await?, now_ms).await;
    line.finish_and_clear();
    let created = created.map_err(failed)?;
    cluster.note(created.manifest.begun_ms).await?;
    if let Some(keep) = keep {
        let (backups, _) = stentor_backup::prune(&place, keep as usize).await.map_err(failed)?;
        output.news(&format!("removed {backups} older backups"));
    }
    let (told, stored) = (&created.manifest, created.stored_bytes);
    let mut value = about(told);
    value["stored_bytes"] = stored.into();
    output.result(&value, &format!("{}; {} were stored for it", sentence(told), size(stored)))
}

fn about(manifest: &Manifest) -> serde_json::Value {
    let totals = &manifest.totals;
    json!({
        "backup": manifest.id, "cluster_id": manifest.cluster_id, "begun_ms": manifest.begun_ms,
        "done_ms": manifest.done_ms, "conversations": totals.conversations, "users": totals.users,
        "events": totals.events, "bytes": totals.bytes,
    })
}

fn sentence(manifest: &Manifest) -> String {
    let totals = &manifest.totals;
    let counts = format!("{} conversations, {} events, {} users", totals.conversations, totals.events, totals.users);
    format!("{}: {counts}, {}", manifest.id, size(totals.bytes))
}

/// Bytes for people.
fn size(bytes: u64) -> String {
    let units = ["bytes", "kB", "MB", "GB"];
    let (mut amount, mut unit) = (bytes as f64, 0);
    while amount >= 1_000.0 && unit + 1 < units.len() {
        (amount, unit) = (amount / 1_000.0, unit + 1);
    }
    if unit == 0 { format!("{bytes} bytes") } else { format!("{amount:.1} {}", units[unit]) }
}

async fn list(args: &PlaceArgs, output: Output) -> Result<(), Failure> {
    let mut bad = Ok(());
    for backup in open(&args.url)?.all().await.map_err(failed)? {
        match backup {
            Ok(manifest) => output.result(&about(&manifest), &sentence(&manifest))?,
            Err(error) => {
                output.notice(&error.to_string());
                bad = Err(failed(error));
            }
        }
    }
    bad
}

async fn verify(args: &PlaceArgs, backup: Option<&str>, output: Output) -> Result<(), Failure> {
    let place = open(&args.url)?;
    let manifest = place.manifest(backup).await.map_err(failed)?;
    let verified = stentor_backup::verify(&place, &manifest).await.map_err(failed)?;
    let (ok, findings) = (verified.findings.is_empty(), &verified.findings);
    if output.json() {
        let problem = |f: &stentor_backup::Finding| json!({ "object": f.object, "what": f.what });
        let problems: Vec<_> = findings.iter().map(problem).collect();
        let (chunks, bytes) = (verified.chunks, verified.bytes);
        let told = json!({ "ok": ok, "backup": manifest.id, "chunks": chunks, "bytes": bytes, "problems": problems });
        output.value(&told)?;
    } else {
        findings.iter().try_for_each(|finding| output.text(&format!("{}: {}", finding.object, finding.what)))?;
        output.verdict(ok, &format!("{}: {} chunks, {}", manifest.id, verified.chunks, size(verified.bytes)))?;
    }
    if ok { Ok(()) } else { Err(Failure::failed(format_args!("{} objects are damaged", findings.len()))) }
}

/// Brings a backup back.
pub(super) async fn restore(args: RestoreArgs, output: Output) -> Result<(), Failure> {
    let place = open(&args.url)?;
    let manifest = place.manifest(args.backup.as_deref()).await.map_err(failed)?;
    let cluster = Cluster::connect(&context::admin(&args.context)?).await?;
    let (Some(conversation), Some(copy)) = (&args.conversation, &args.copy_to) else {
        return restore_all(&place, &manifest, &cluster, output).await;
    };
    let app = args.conversation_app.clone().map_or_else(|| context::app(&args.context), Ok)?;
    let wanted = Wanted { app, conversation: conversation.clone(), copy: copy.clone(), upto_seq: args.upto_seq };
    let copied = stentor_backup::copy(&place, &manifest, &wanted, &cluster).await.map_err(failed)?;
    let (events, participants) = (copied.events, copied.participants);
    let value = json!({ "conversation": copy, "events": events, "participants": participants });
    output.result(&value, &format!("{copy}: {events} events, {participants} participants"))
}

async fn restore_all(place: &Place, manifest: &Manifest, cluster: &Cluster, output: Output) -> Result<(), Failure> {
    let line = output.spinner();
    line.set_message(format!("restoring {}", sentence(manifest)));
    let done = async {
        cluster.put_apps(&manifest.apps).await?;
        let restored = stentor_backup::restore(place, manifest, cluster).await.map_err(failed)?;
        line.set_message("comparing the cluster with the backup");
        let compared = stentor_backup::compare(place, manifest, (cluster, &cluster.shards().await?)).await;
        Ok::<_, Failure>((restored, compared.map_err(failed)?))
    };
    let done = done.await;
    line.finish_and_clear();
    let (restored, compared) = done?;
    tell(manifest, &restored, &compared, output)
}

fn tell(manifest: &Manifest, restored: &Restored, compared: &Differences, output: Output) -> Result<(), Failure> {
    let (kept, different) = (&restored.kept, &compared.different);
    if output.json() {
        output.value(&json!({
            "ok": different.is_empty(), "backup": manifest.id, "conversations": restored.conversations,
            "users": restored.users, "events": restored.events, "kept": kept, "different": different,
        }))?;
    } else {
        let Restored { conversations, users, events, .. } = restored;
        output.text(&format!("{}: {conversations} conversations, {events} events, {users} users", manifest.id))?;
        if !kept.is_empty() {
            output.text(&format!("{} conversations were there already and have stayed as they were", kept.len()))?;
        }
        different.iter().try_for_each(|conversation| output.text(&format!("differs: {conversation}")))?;
        output.verdict(different.is_empty(), &format!("{} conversations compared", compared.conversations))?;
    }
    match different.len() {
        0 => Ok(()),
        count => Err(Failure::failed(format_args!("{count} conversations are not as in the backup"))),
    }
}

/// The backup that `admin backup drill` restores into a temporary cluster.
pub struct Drill {
    place: Place,
    manifest: Manifest,
}

/// Runs a drill. The binary provides it, since only the binary can start brokers.
pub type RunDrill = fn(Drill, Output) -> VerbFuture<'static>;

impl Drill {
    /// Restores the backup into this cluster and compares the two.
    pub fn restore<'a>(&'a self, file: &'a ClusterFile, output: Output) -> VerbFuture<'a> {
        Box::pin(async move {
            let cluster = Cluster::connect(&context::admin_of(file, output)?).await?;
            restore_all(&self.place, &self.manifest, &cluster, output).await
        })
    }
}

async fn erase(args: &PlaceArgs, subject: &Subject, output: Output) -> Result<(), Failure> {
    let erased = stentor_backup::erase(&open(&args.url)?, subject).await.map_err(failed)?;
    let value = json!({ "backups": erased.backups, "rows": erased.rows });
    output.result(&value, &format!("{} rows were taken out of {} backups", erased.rows, erased.backups))
}
