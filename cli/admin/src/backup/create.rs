//! `stentor admin backup create`.

use serde_json::json;
use stentor_backup::{About, Options, Place, Pruned};
use stentor_cli_core::{context, failure::Failure, output::Output, unix_time};

use super::{
    about, announce, app_list, args::CreateArgs, clock, cluster::Cluster, failed, files, open, partial, sentence, size,
};

pub(super) async fn run(args: &CreateArgs, only: Option<&str>, output: Output) -> Result<(), Failure> {
    let place = open(&args.url, &args.key)?.dry_run(args.dry_run);
    let cluster = Cluster::connect(&context::admin(&args.context)?).await?.only(only);
    stentor_backup::check_scope(&place, only).await.map_err(failed)?;
    let status = crate::ask(cluster.api()).await?;
    // Before the settings are read: a backup has everything that was acknowledged by this time.
    let clock::Time { now_ms, is_confirmed } = clock::check(unix_time().as_millis() as u64, &status);
    let mut keep = args.keep.filter(|_| is_confirmed);
    if keep != args.keep {
        output.notice("this machine's clock is more than 5 minutes from the brokers': pruning waits until they agree");
    }
    let known = About { file_store: args.store.open(&args.context)?, ..Box::pin(cluster.about()).await? };
    // An older backup may be the only one that has the whole app.
    if let Some(app) = known.unfinished_apps.first()
        && keep.take().is_some()
    {
        output.notice(&format!("pruning waits until the restore of the app `{app}` has ended"));
    }
    if args.dry_run {
        return preview(&place, &known, (args.partial, keep), output).await;
    }
    let has_lineage = known.lineage.is_some();
    let line = output.spinner("reading conversations, users and files");
    let options = Options { full: args.full, partial: args.partial };
    let created = Box::pin(stentor_backup::create(&place, &cluster, known, (options, now_ms))).await;
    line.finish_and_clear();
    let created = created.map_err(failed)?;
    let manifest = &created.manifest;
    announce(manifest, output);
    if !manifest.is_partial() {
        cluster.note(manifest).await?;
    }
    files::report_backup(&created, args.store.without_files, output)?;
    let mut pruned = Pruned::default();
    if let (Some(keep), Some(lineage)) = (keep, manifest.lineage) {
        let current = cluster.lineage().await?;
        if has_lineage && current != Some(lineage) {
            return Err(Failure::failed(
                "the cluster was rescued during the backup, so nothing was pruned: make another one",
            ));
        }
        let newest = (manifest.id.as_str(), &manifest.missing[..]);
        pruned = stentor_backup::prune(&place, lineage, newest, keep as usize).await.map_err(failed)?;
        output.news(&format!("removed {} older backups", pruned.removed.len()));
        warn(&pruned, output);
    }
    output.news(&format!("read {} from the brokers", size(created.read_bytes)));
    let mut value = about(manifest);
    value["stored_bytes"] = created.stored_bytes.into();
    value["file_bytes"] = created.files.iter().flatten().map(|copied| copied.bytes).sum::<u64>().into();
    value["read_bytes"] = created.read_bytes.into();
    value["pruning_waits"] = (keep != args.keep).into();
    value["removed"] = pruned.removed.into();
    output.result(&value, &format!("{}; {} were stored for it", sentence(manifest), size(created.stored_bytes)))
}

async fn preview(
    place: &Place,
    known: &About,
    (is_partial, keep): (bool, Option<u32>),
    output: Output,
) -> Result<(), Failure> {
    let apps: Vec<_> = known.apps.iter().map(|app| app.app.as_str()).collect();
    output.news(&app_list(&apps));
    let missing = if is_partial { &known.leaderless[..] } else { &[] };
    let mut pruned = Pruned::default();
    if let Some(keep) = keep {
        let lineage = stentor_backup::lineage(place, known).await.map_err(failed)?;
        pruned = stentor_backup::prune(place, lineage, ("", missing), keep as usize).await.map_err(failed)?;
        warn(&pruned, output);
    }
    let value = json!({
        "dry_run": true, "apps": apps, "partial": !missing.is_empty(), "missing_shards": missing, "removed": pruned.removed,
    });
    let kind = if missing.is_empty() { "complete".into() } else { partial(missing) };
    let removed = if pruned.removed.is_empty() { "none".into() } else { pruned.removed.join(", ") };
    output.result(&value, &format!("would make a backup ({kind}), and remove these older ones: {removed}"))
}

fn warn(pruned: &Pruned, output: Output) {
    let remedy = "`stentor admin backup remove URL --backup ID` removes one";
    if let Some(newest) = pruned.foreign.first() {
        let count = pruned.foreign.len();
        output.notice(&format!("kept {count} backups of another cluster, the newest is {newest}; {remedy}"));
    }
    if !pruned.damaged.is_empty() {
        let damaged = pruned.damaged.join(", ");
        output.notice(&format!("no space is freed while these backups have a damaged manifest: {damaged}; {remedy}"));
    }
}
