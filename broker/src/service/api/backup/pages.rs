//! Reads what a backup has of the meta shard from this broker's copy, in pages.

use std::collections::BTreeMap;

use stentor_engine::meta::is_in_force;
use stentor_proto::{
    Bytes, Message,
    ids::AppId,
    internal::{Lineage, Revoke},
    reason::Reason,
    v1::{
        AppSettings, BackupLineage, BackupStatePart, GetBackupStateRequest, GetBackupStateResponse, Refusal,
        RestoringApp, Revocation,
    },
};

use crate::{
    base::text,
    node::{Node, meta_view::MetaView, user_access},
    service::api::apps,
};

/// A page ends with the app that takes it beyond this size.
const PAGE_BYTES: usize = 1 << 20;
/// The most for a caller that does not ask for pages.
const UNPAGED_BYTES: usize = 32 << 20;

/// Apps, and the `after` of the next page.
type Page = (Vec<AppSettings>, Bytes);

pub(crate) async fn get(node: &Node, request: GetBackupStateRequest) -> Result<GetBackupStateResponse, Refusal> {
    let view = node.meta.view().ok_or(Reason::Unavailable)?;
    let only = super::app_filter(&request.app)?;
    let only = only.as_ref().map(AppId::as_str);
    let (apps, next) = match BackupStatePart::try_from(request.part) {
        Ok(BackupStatePart::Unspecified) => (unpaged(node, &view, only).await?, Bytes::new()),
        Ok(BackupStatePart::Cluster) => Page::default(),
        Ok(BackupStatePart::Settings) => settings_page(&view, only, (&request.after, PAGE_BYTES), node.wall_ms()),
        Ok(BackupStatePart::Access) => access_page(node, only, &request.after).await?,
        Err(_) => return Err(Reason::Malformed.with(format!("`part` has the unknown value {}", request.part))),
    };
    let version = [view.instance, view.access_head()].map(u64::to_be_bytes);
    let restoring_apps = view.restoring_apps.iter().map(|(app, &source)| RestoringApp { app: app.clone(), source });
    Ok(GetBackupStateResponse {
        apps,
        lineage: view.lineage.map(|Lineage { id, series, inherited_ms }| BackupLineage { id, series, inherited_ms }),
        restoring: view.restoring,
        safeguards: Some(view.safeguards),
        next,
        access_version: version.concat().into(),
        restoring_apps: restoring_apps.collect(),
    })
}

/// Everything in one response, for a request without `part`.
async fn unpaged(node: &Node, view: &MetaView, only: Option<&str>) -> Result<Vec<AppSettings>, Refusal> {
    let (apps, _) = settings_page(view, only, (&[], UNPAGED_BYTES), node.wall_ms());
    let (mut bytes, mut after) = (apps.iter().map(Message::encoded_len).sum::<usize>(), Bytes::new());
    let mut apps: BTreeMap<String, AppSettings> = apps.into_iter().map(|app| (app.app.clone(), app)).collect();
    while bytes < UNPAGED_BYTES {
        let (entries, next) = access_page(node, only, &after).await?;
        for entry in entries {
            bytes += entry.encoded_len();
            let app = apps.entry(entry.app).or_insert_with_key(|name| named(name.clone()));
            app.revocations.extend(entry.revocations);
            app.suspensions.extend(entry.suspensions);
        }
        if next.is_empty() {
            return Ok(apps.into_values().collect());
        }
        after = next;
    }
    Err(Reason::UnsupportedVersion.with("the settings exceed 32 MiB, so `part` is required"))
}

fn settings_page(view: &MetaView, only: Option<&str>, (after, max_bytes): (&[u8], usize), now_ms: u64) -> Page {
    let (mut apps, mut bytes) = (Vec::new(), 0);
    for name in view.settings.names() {
        if name.as_bytes() <= after || only.is_some_and(|only| only != name) {
            continue;
        }
        let app = settings(view, name.to_owned(), now_ms);
        bytes += app.encoded_len();
        apps.push(app);
        if bytes >= max_bytes {
            return (apps, Bytes::copy_from_slice(name.as_bytes()));
        }
    }
    (apps, Bytes::new())
}

/// Each revocation and suspension is an app of its own.
async fn access_page(node: &Node, only: Option<&str>, after: &[u8]) -> Result<Page, Refusal> {
    let (page, now_ms) = (user_access::page(node, only, after).await?, node.wall_ms());
    let revoked = page.revoked.into_iter().filter(|revoke| revoke.until_ms > now_ms);
    let revoked =
        revoked.map(|it| AppSettings { app: text(&it.app), revocations: vec![revocation(it)], ..Default::default() });
    let suspended = page.suspensions.into_iter().filter(|(_, it)| is_in_force(it, now_ms));
    let suspended = suspended.map(|(app, it)| AppSettings { suspensions: vec![it], ..named(app) });
    Ok((revoked.chain(suspended).collect(), page.next))
}

fn named(app: String) -> AppSettings {
    AppSettings { app, ..AppSettings::default() }
}

fn revocation(Revoke { token, user, device, issued_ms, until_ms, .. }: Revoke) -> Revocation {
    Revocation { token, user: text(&user), device: text(&device), issued_ms, until_ms }
}

fn settings(view: &MetaView, app: String, now_ms: u64) -> AppSettings {
    let keys = apps::told(&view.settings, &app).unwrap_or_default().keys;
    let revocations = view.settings.revoked(&app).into_iter().filter(|revoke| revoke.until_ms > now_ms);
    let (revocations, retention_ms) = (revocations.map(revocation).collect(), view.retention_ms(app.as_bytes()));
    let suspensions = view.suspensions.get(app.as_str()).into_iter().flat_map(|all| all.iter());
    let suspensions = suspensions.filter(|it| is_in_force(it, now_ms)).cloned().collect();
    let config = view.settings.config(&app);
    let integrations = view.settings.integrations(&app).as_ref().map(Message::encode_to_vec).unwrap_or_default().into();
    AppSettings { app, keys, retention_ms, revocations, config, suspensions, integrations }
}
