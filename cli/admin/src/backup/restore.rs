//! `stentor admin restore`. It reads the cluster first: one that has gone on since the backup gets nothing back without
//! `--merge`, because what it lacks may have been removed on purpose.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};
use stentor_backup::{
    Additions, App, BackupError, Differences, FilesCopied, Inventory, Lineage, Manifest, Part, Place, Restored,
    Strictness, Target, Wanted,
};
use stentor_cli_core::{context, failure::Failure, output::Output};
use stentor_engine::key::Kind;
use stentor_files::Store;

use super::{
    apps,
    args::RestoreArgs,
    choose,
    cluster::Cluster,
    failed, files, open, sentence,
    state::{State, has_settings},
};
use crate::ask;

/// The flags of a restore.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Mode {
    merge: bool,
    dry_run: bool,
    /// False for a drill's temporary cluster.
    needs_safeguards: bool,
    /// Files are restored, or their absence is reported.
    wants_files: bool,
}

/// Brings a backup back.
pub(crate) async fn restore(args: RestoreArgs, for_app: Option<&str>, output: Output) -> Result<(), Failure> {
    // STENTOR_FOR_APP may be set for other commands, so only the flag is refused.
    let has_flag = std::env::args_os().any(|word| word.as_encoded_bytes().starts_with(b"--for-app"));
    if has_flag && for_app.is_some() && args.conversation.is_none() {
        return Err(Failure::misuse(
            "--for-app needs --conversation: a full restore brings back all apps of the backup",
        ));
    }
    let place = open(&args.url, &args.key)?;
    let (store, wants_files) = (args.store.open(&args.context)?, !args.store.without_files);
    let (Some(conversation), Some(copy)) = (&args.conversation, &args.copy_to) else {
        let manifest = choose(&place, args.backup.as_deref(), output).await?;
        if args.backup.is_none() {
            check_choice(&place, &manifest, output).await?;
        }
        if args.files_only {
            return Box::pin(only_files(&place, &manifest, store.as_ref(), output)).await;
        }
        let cluster = Cluster::connect(&context::admin(&args.context)?).await?;
        let mode = Mode { merge: args.merge, dry_run: args.dry_run, needs_safeguards: true, wants_files };
        return Box::pin(all(&place, &manifest, &cluster, mode, store.as_ref(), output)).await;
    };
    let manifest = place.manifest(args.backup.as_deref()).await.map_err(failed)?;
    let cluster = Cluster::connect(&context::admin(&args.context)?).await?;
    let app = args.conversation_app.clone().or(for_app.map(str::to_owned));
    let app = app.map_or_else(|| context::app(&args.context), Ok)?;
    output.news(&format!("app: {app}"));
    let wanted = Wanted { app, conversation: conversation.clone(), copy: copy.clone(), upto_seq: args.upto_seq };
    let restored_files = match wants_files && !args.dry_run {
        true => files::restore((&place, &manifest), store.as_ref(), Some(&wanted), output).await?,
        false => None,
    };
    let target = Filtered { cluster: &cluster, skips: |_: &Part| args.dry_run };
    let copied = Box::pin(stentor_backup::copy(&place, &manifest, &wanted, &target)).await.map_err(failed)?;
    let (events, participants, id) = (copied.events, copied.participants, &manifest.id);
    output.news(&format!("the copy is as of backup {id}: it includes messages and users that were removed since"));
    let mut value = json!({
        "conversation": copy, "events": events, "participants": participants, "app": wanted.app, "dry_run": args.dry_run,
    });
    files::add_to(&mut value, restored_files.as_ref());
    let verb = if args.dry_run { "would create " } else { "" };
    output.result(&value, &format!("{verb}{copy}: {events} events, {participants} participants"))?;
    files::check(&manifest, restored_files.as_ref())
}

/// Fills a file store, which needs no cluster.
async fn only_files(place: &Place, manifest: &Manifest, store: Option<&Store>, output: Output) -> Result<(), Failure> {
    let store = store.ok_or_else(|| Failure::misuse("--files-only needs the file store: --files URL, or --dir D"))?;
    let copied = files::restore((place, manifest), Some(store), None, output).await?;
    let mut value = json!({ "backup": manifest.id });
    files::add_to(&mut value, copied.as_ref());
    output.result(&value, &format!("{}: {} files", manifest.id, copied.as_ref().map_or(0, |copied| copied.files)))?;
    files::check(manifest, copied.as_ref())
}

/// The newest backup is no safe default where an empty cluster has replaced a lost one and was backed up too.
async fn check_choice(place: &Place, chosen: &Manifest, output: Output) -> Result<(), Failure> {
    let all: Vec<Manifest> = place.all().await.map_err(failed)?.into_iter().flatten().collect();
    let is_rival = |other: &&Manifest| other.series() != chosen.series() && other.totals.conversations > 0;
    let rivals: BTreeMap<u64, String> =
        all.iter().filter(is_rival).map(|other| (other.series(), sentence(other))).collect();
    if !rivals.is_empty() {
        let newest = rivals.into_values().chain([sentence(chosen)]).collect::<Vec<_>>().join("; ");
        return Err(Failure::misuse(format_args!(
            "there are backups of several clusters: choose one by --backup ID. The newest of each: {newest}"
        )));
    }
    if let Some(newer) = all.last().filter(|newer| newer.id > chosen.id) {
        output
            .notice(&format!("restoring the newest complete backup, though there is a newer one: {}", sentence(newer)));
    }
    Ok(())
}

/// A cluster that does not get some parts. Those count as taken.
struct Filtered<'a, F> {
    cluster: &'a Cluster,
    skips: F,
}

impl<F: Fn(&Part) -> bool + Sync> Target for Filtered<'_, F> {
    async fn put(&self, mut parts: Vec<Part>) -> Result<Vec<bool>, BackupError> {
        let skipped: Vec<bool> = parts.iter().map(&self.skips).collect();
        parts.retain(|part| !(self.skips)(part));
        let mut taken = if parts.is_empty() { Vec::new() } else { self.cluster.put(parts).await? }.into_iter();
        Ok(skipped.into_iter().map(|is_skipped| is_skipped || taken.next() == Some(true)).collect())
    }
}

/// What a restore finds in the cluster, and what it would add.
struct Plan {
    state: State,
    shards: Vec<stentor_backup::Shard>,
    before: Inventory,
    additions: Additions,
    settings: Vec<App>,
    /// An earlier restore of this backup is unfinished.
    resumes: bool,
    /// The cluster shares its history with the backup, or was used during the unfinished restore.
    has_gone_on: bool,
}

impl Plan {
    async fn new(place: &Place, manifest: &Manifest, cluster: &Cluster) -> Result<Self, Failure> {
        let (state, shards) = (cluster.state(&ask(cluster.api()).await?).await?, cluster.shards().await?);
        let before = Inventory::of_cluster(cluster, &shards, true).await.map_err(failed)?;
        let resumes = state.restoring == manifest.source();
        if state.restoring != 0 && !resumes && before.has_conversations() {
            return Err(another_is_unfinished(place, state.restoring).await);
        }
        let is_erased = |app: &str, user: &str| state.has_erased_since(manifest, app, user);
        let additions = before.additions(place, manifest, is_erased).await.map_err(failed)?;
        let is_own = state.lineage.is_some_and(|lineage| lineage.series == manifest.series());
        let has_gone_on = if resumes {
            let backup = Inventory::of_backup(place, manifest).await.map_err(failed)?;
            !additions.rows.is_empty() || before.is_used_since(&backup)
        } else {
            additions.existing > 0 || is_own
        };
        let mut settings = state.lacks(manifest);
        if has_gone_on {
            // An existing app keeps its keys: the others were removed, or the brokers' configuration leaves them out.
            settings.iter_mut().filter(|app| state.has_keys(&app.app)).for_each(|app| app.keys.clear());
            settings.retain(has_settings);
        }
        Ok(Self { settings, state, shards, before, additions, resumes, has_gone_on })
    }

    /// Takes out the configuration and the suspensions of the caller's own app. They are restored last, since they may
    /// refuse the caller's token.
    fn take_own_rules(&mut self, cluster: &Cluster) -> Option<App> {
        let own = cluster.own_app.as_ref()?;
        let app = self.settings.iter_mut().find(|app| app.app == own.as_str())?;
        let (config, suspensions) = (std::mem::take(&mut app.config), std::mem::take(&mut app.suspensions));
        let rules = App { app: app.app.clone(), config, suspensions, ..App::default() };
        self.settings.retain(has_settings);
        Some(rules)
    }

    /// What would be added, in words; empty if nothing.
    fn words(&self) -> String {
        let Additions { conversations, users, rows, .. } = &self.additions;
        let counts = [(*conversations, "conversations"), (*users, "users")];
        let counts = counts.into_iter().chain(rows.iter().map(|(kind, count)| (*count, row_words(*kind))));
        let mut words: Vec<_> =
            counts.filter(|(count, _)| *count > 0).map(|(count, what)| format!("{count} {what}")).collect();
        words.extend(self.settings.iter().map(settings_words));
        words.join(", ")
    }

    fn print(&self, manifest: &Manifest, mode: Mode, output: Output) -> Result<(), Failure> {
        let (Additions { conversations, existing, users, rows, erased }, words) = (&self.additions, self.words());
        let needs_merge = self.has_gone_on && !words.is_empty();
        let rows: BTreeMap<_, _> = rows.iter().map(|(kind, count)| (format!("{kind:?}"), count)).collect();
        let value = json!({
            "dry_run": true, "backup": manifest.id, "apps": apps(manifest), "conversations": conversations,
            "existing": existing, "users": users, "user_rows": rows, "erased_users": erased, "needs_merge": needs_merge,
            "settings": self.settings.iter().map(settings_words).collect::<Vec<_>>(),
        });
        let added = if words.is_empty() { "nothing" } else { &words };
        let mut text =
            format!("{}: would add {added}; {existing} existing conversations keep their content", manifest.id);
        if self.before.has_conversations() && (mode.merge || needs_merge || !self.has_gone_on) {
            text += "; the seqs of all conversations would jump to a new floor";
        }
        if needs_merge && !mode.merge {
            text += "; the cluster has gone on since, so this needs --merge";
        }
        output.result(&value, &text)
    }
}

/// The refusal to mix a backup into the half-restored conversations of another one.
async fn another_is_unfinished(place: &Place, source: u64) -> Failure {
    let mut all = place.all().await.into_iter().flatten().flatten();
    let flag = all.find(|it| it.source() == source).map(|it| format!(" with --backup {}", it.id)).unwrap_or_default();
    Failure::failed(format_args!(
        "nothing was restored: the restore of another backup is unfinished. Run it again{flag}, or restore into a new cluster"
    ))
}

fn row_words(kind: Kind) -> &'static str {
    match kind {
        Kind::Device => "devices of existing users",
        Kind::UserConversation => "entries in the lists of existing users",
        Kind::Delivered => "delivery cursors of existing users",
        Kind::Read => "read cursors of existing users",
        Kind::Profile => "profiles of existing users",
        Kind::Draft => "drafts of existing users",
        Kind::Blocked => "blocks by existing users",
        Kind::Social | Kind::Contact | Kind::Invitations => "contacts and invitations of existing users",
        Kind::UserKeys | Kind::ArchiveEntry | Kind::ArchiveData => "encryption keys and archives of existing users",
        _ => "other rows of existing users",
    }
}

fn settings_words(app: &App) -> String {
    let keys = (!app.keys.is_empty()).then(|| format!("{} signing keys", app.keys.len()));
    let revocations = (!app.revocations.is_empty()).then(|| format!("{} revocations", app.revocations.len()));
    let retention = (app.retention_ms > 0).then(|| format!("a retention of {} seconds", app.retention_ms / 1_000));
    let config = (!app.config.0.is_empty()).then(|| "the configuration".to_owned());
    let integrations = (!app.integrations.0.is_empty()).then(|| "webhooks and other integrations".to_owned());
    let suspensions = (!app.suspensions.is_empty()).then(|| format!("{} suspensions", app.suspensions.len()));
    format!(
        "{} of the app `{}`",
        [keys, revocations, retention, config, suspensions, integrations]
            .into_iter()
            .flatten()
            .collect::<Vec<_>>()
            .join(" and "),
        app.app
    )
}

/// Restores a whole backup and compares the cluster with it.
pub(super) async fn all(
    place: &Place,
    manifest: &Manifest,
    cluster: &Cluster,
    mode: Mode,
    store: Option<&Store>,
    output: Output,
) -> Result<(), Failure> {
    let mut plan = Box::pin(Plan::new(place, manifest, cluster)).await?;
    for name in
        manifest.safeguards.iter().filter(|name| mode.needs_safeguards && !plan.state.safeguards.contains(*name))
    {
        output.notice(&format!(
            "the backup's cluster had the safeguard {name}, and this one has not: see `admin safeguards`"
        ));
    }
    for app in plan.state.other_integrations(manifest) {
        output.notice(&format!(
            "the app `{app}` keeps its integrations (webhooks, consumer groups, push, filters); the backup's differ, and \
             are not restored"
        ));
    }
    for user in &plan.additions.erased {
        output.notice(&format!("{user} was erased and is left out, but added conversations keep their messages"));
    }
    if mode.dry_run {
        return plan.print(manifest, mode, output);
    }
    let words = plan.words();
    if plan.has_gone_on && !mode.merge && !words.is_empty() {
        return Err(Failure::failed(format_args!(
            "nothing was restored: this cluster has gone on since the backup, and what it lacks may have been removed on \
             purpose. --merge adds {words}"
        )));
    }
    if plan.has_gone_on && !words.is_empty() {
        output.notice(&format!("adding {words}"));
    }
    let copied = if mode.wants_files { files::restore((place, manifest), store, None, output).await? } else { None };
    let lacked_keys = plan.state.lacks(manifest).iter().any(|app| !app.keys.is_empty());
    let own_rules = plan.take_own_rules(cluster);
    let line = output.spinner(&format!("restoring {}", sentence(manifest)));
    let done = match plan.has_gone_on && !mode.merge && !plan.resumes {
        true => Box::pin(only_compare(place, manifest, &plan)).await,
        false => Box::pin(write(place, manifest, cluster, plan, output)).await,
    };
    line.finish_and_clear();
    let (restored, compared) = done?;
    if lacked_keys {
        Box::pin(report_keys(manifest, cluster, output)).await?;
    }
    if let Some(app) = own_rules
        && !cluster.put_rules(&app).await?
    {
        output.notice(&format!(
            "the cluster may lack {}: limits need the operator, and the caller is never suspended",
            settings_words(&app)
        ));
    }
    report(manifest, (&restored, copied.as_ref()), &compared, output)?;
    files::check(manifest, copied.as_ref())
}

/// Names the backup's signing keys that the cluster still lacks.
async fn report_keys(manifest: &Manifest, cluster: &Cluster, output: Output) -> Result<(), Failure> {
    let state = cluster.state(&ask(cluster.api()).await?).await?;
    for app in state.lacks(manifest) {
        for key in &app.keys {
            output.notice(&format!(
                "the signing key `{}` of the app `{}` was not taken, so its tokens are refused; add it to the app's keys \
                 if it is still needed",
                key.kid, app.app
            ));
        }
    }
    Ok(())
}

/// A repeated restore with nothing to add. It reports which conversations have gone on.
async fn only_compare(place: &Place, manifest: &Manifest, plan: &Plan) -> Result<(Restored, Differences), Failure> {
    let backup = Inventory::of_backup(place, manifest).await.map_err(failed)?;
    let compared = backup.compare(manifest, (&Inventory::default(), &plan.before), Strictness::Untouched);
    let kept: Vec<String> = compared.different.keys().filter_map(|name| Some(name.split_once('/')?.1.into())).collect();
    let (conversations, totals) = (compared.conversations - kept.len() as u64, manifest.totals);
    Ok((Restored { conversations, kept, users: totals.users, events: totals.events }, compared))
}

async fn write(
    place: &Place,
    manifest: &Manifest,
    cluster: &Cluster,
    plan: Plan,
    output: Output,
) -> Result<(Restored, Differences), Failure> {
    let Plan { state, shards, before, additions, settings, resumes, has_gone_on } = plan;
    let is_empty = resumes || !before.has_conversations();
    let is_current = cluster.begin_restore(if is_empty { manifest.source() } else { 0 }).await?;
    if !is_current {
        output.notice("below apply level 5, devices can miss messages in conversations that began after the backup");
    }
    for app in &settings {
        if !cluster.put_settings(app, &state).await? {
            let why = "the app is in use, needs its own admin or has old brokers";
            output.notice(&format!("{why}, so it may lack {}", settings_words(app)));
        }
    }
    for (app, kid) in state.extra_keys(manifest) {
        output.notice(&format!("the app `{app}` keeps the signing key `{kid}`, which the backup does not have"));
    }
    let erased: BTreeSet<_> = additions.erased.iter().filter_map(|name| name.split_once('/')).collect();
    let skips = |part: &Part| part.is_user && erased.contains(&(part.app.as_str(), part.id.as_str()));
    let mut restored = stentor_backup::restore(place, manifest, &Filtered { cluster, skips }).await.map_err(failed)?;
    let before = if resumes && !has_gone_on { Inventory::default() } else { before };
    if resumes && !has_gone_on {
        restored.conversations += std::mem::take(&mut restored.kept).len() as u64;
    }
    let is_paused = is_empty && is_current;
    let backup = Inventory::of_backup(place, manifest).await.map_err(failed)?;
    let found = Inventory::of_cluster(cluster, &shards, false).await.map_err(failed)?;
    let mut compared =
        backup.compare(manifest, (&before, &found), if is_paused { Strictness::Paused } else { Strictness::Running });
    compared.different_users.retain(|user, _| !additions.erased.contains(user));
    if is_paused {
        // A cluster that lacks shards or differs must not prune the backups that are right.
        let is_whole = !manifest.is_partial() && compared.different.is_empty() && compared.different_users.is_empty();
        let inherited = is_whole.then(|| Lineage::new(Some(manifest)));
        let lineage = inherited.transpose().map_err(failed)?;
        let id = |new: Lineage| state.lineage.map_or(new.id, |old| old.id);
        cluster.end_restore(lineage.map(|new| Lineage { id: id(new), ..new })).await?;
    }
    Ok((restored, compared))
}

fn report(
    manifest: &Manifest,
    (restored, copied): (&Restored, Option<&FilesCopied>),
    compared: &Differences,
    output: Output,
) -> Result<(), Failure> {
    let Restored { conversations, users, events, kept } = restored;
    let Differences { different, different_users, skipped, .. } = compared;
    let ok = different.is_empty() && different_users.is_empty();
    if output.json() {
        let names = |kinds: &Vec<Kind>| kinds.iter().map(|kind| format!("{kind:?}")).collect::<Value>();
        let kinds: BTreeMap<_, _> =
            different.iter().chain(different_users).map(|(name, kinds)| (name, names(kinds))).collect();
        let mut value = json!({
            "ok": ok, "backup": manifest.id, "conversations": conversations, "users": users, "events": events,
            "kept": kept, "different": different.keys().collect::<Vec<_>>(),
            "different_users": different_users.keys().collect::<Vec<_>>(), "different_kinds": kinds,
            "not_compared": skipped, "apps": apps(manifest), "partial": manifest.is_partial(),
        });
        files::add_to(&mut value, copied);
        output.value(&value)?;
    } else {
        output.text(&format!("{}: {conversations} conversations, {events} events, {users} users", manifest.id))?;
        if !kept.is_empty() {
            output.text(&format!("{} conversations were there already and have stayed as they were", kept.len()))?;
        }
        different.keys().try_for_each(|conversation| output.text(&format!("differs: {conversation}")))?;
        different_users.keys().try_for_each(|user| output.text(&format!("differs: the user {user}")))?;
        output.news(&format!(
            "{} users compared; {skipped} conversations and users are in use and were not",
            compared.users
        ));
        output.verdict(ok, &format!("{} conversations compared", compared.conversations))?;
    }
    let (conversations, users) = (different.len(), different_users.len());
    match ok {
        true => Ok(()),
        false => Err(Failure::failed(format_args!(
            "{conversations} conversations and {users} users are not as in the backup"
        ))),
    }
}
