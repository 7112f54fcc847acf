//! Reads users' keys, claimed key packages and archives, and the participants for whom a commit needs them.

use stentor_engine::{
    access,
    conversation::encryption::is_encrypted,
    key::{Entity, Kind},
    rows::Row,
    user::keys::{self, archive, packages},
};
use stentor_flow::limits;
use stentor_proto::{
    Message,
    ids::{ConversationId, UserId},
    internal::{EncryptedAmong, KeyHolders, KeyHoldersRequest, KeyRows, KeyRowsRequest, UserKeysRow},
    key_queries::IDS,
    reason::Reason,
    v1::{
        ArchivePart, DeviceKeyPackage, GetArchivePartRequest, GetArchivePartResponse, GetKeysRequest, GetKeysResponse,
        ListArchivePartsRequest, ListArchivePartsResponse,
    },
};

use crate::query::{
    Context, Query,
    access::{Admin, Caller, Member},
    paging::sub,
    reader::{NotRead, bad_id},
};

/// Rows of one scan, and parts on one page of an archive.
const SCAN_ROWS: usize = 1_000;

fn keys_of(row: Option<Row>) -> UserKeysRow {
    if let Some(Row::UserKeys(row)) = row { *row } else { UserKeysRow::default() }
}

async fn read_keys(cx: Context<'_>, user: &Entity) -> Result<UserKeysRow, NotRead> {
    Ok(keys_of(cx.hosted.reader.row(&keys::keys_key(user)).await?))
}

/// The API fills `user`, and sends the lookup to that user's shard.
impl Query for GetKeysRequest {
    type Response = GetKeysResponse;
    type Access = Caller;

    fn is_linearizable(&self) -> bool {
        true
    }

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<GetKeysResponse, NotRead> {
        UserId::check(self.user.as_bytes()).map_err(bad_id)?;
        let (user, is_own) = (Entity::user(&cx.lookup.app, &self.user), self.user == cx.lookup.user);
        let row = read_keys(cx, &user).await?;
        let keys = Some(keys::public(&self.user, &row, |device| is_own || keys::is_approved(device)));
        let mut response = GetKeysResponse { keys, ..GetKeysResponse::default() };
        if !is_own {
            return Ok(response);
        }
        if let Some(device) = row.devices.iter().find(|it| keys::name(it) == cx.lookup.device) {
            response.approval_secrets = device.approval_secrets.clone();
            let stored = cx.hosted.reader.row(&packages::packages_key(&user, &cx.lookup.device)).await?;
            if let Some(Row::KeyPackages(stored)) = stored {
                response.key_packages = stored.packages.len() as u32;
            }
        }
        Ok(GetKeysResponse { recovery_secrets: row.recovery_secrets, ..response })
    }
}

impl Query for KeyRowsRequest {
    type Response = KeyRows;
    type Access = Caller;

    fn is_linearizable(&self) -> bool {
        // A claim was just acknowledged by this shard.
        self.claim.is_empty()
    }

    async fn run(&self, cx: Context<'_>, _: Caller) -> Result<KeyRows, NotRead> {
        Reason::Malformed.at_most("users", self.users.len(), IDS, "entries")?;
        self.users.iter().try_for_each(|user| UserId::check(user.as_bytes()).map(drop)).map_err(bad_id)?;
        let rows = self.users.iter().map(|user| keys::keys_key(&Entity::user(&cx.lookup.app, user))).collect();
        let (mut page, mut bytes) = (KeyRows::default(), 0);
        for (user, row) in self.users.iter().zip(cx.hosted.reader.rows(rows).await?) {
            let row = keys_of(row);
            if self.claim.is_empty() {
                let found = keys::public(user, &row, |device| match &self.revoked {
                    Some(revocation) => keys::is_revoked(revocation, device),
                    None => keys::is_approved(device),
                });
                bytes += found.encoded_len();
                page.keys.push(found);
            } else {
                let found = claimed(cx, user, &row, &self.claim).await?;
                bytes += found.iter().map(Message::encoded_len).sum::<usize>();
                page.packages.extend(found);
            }
            page.handled += 1;
            if bytes >= limits::PAGE_BYTES {
                break;
            }
        }
        Ok(page)
    }
}

async fn claimed(cx: Context<'_>, user: &str, row: &UserKeysRow, id: &[u8]) -> Result<Vec<DeviceKeyPackage>, NotRead> {
    let entity = Entity::user(&cx.lookup.app, user);
    let rows = row.devices.iter().map(|device| packages::packages_key(&entity, keys::name(device))).collect();
    let found = row.devices.iter().zip(cx.hosted.reader.rows(rows).await?).filter_map(|(device, stored)| {
        let Some(Row::KeyPackages(stored)) = stored else { return None };
        let key_package = packages::claimed(device, &stored, id)?;
        Some(DeviceKeyPackage { user: user.into(), device: keys::name(device).into(), key_package })
    });
    Ok(found.collect())
}

impl Query for KeyHoldersRequest {
    type Response = KeyHolders;
    type Access = Member;

    fn is_linearizable(&self) -> bool {
        true
    }

    async fn run(&self, cx: Context<'_>, Member { entity, view }: Member) -> Result<KeyHolders, NotRead> {
        let reader = &cx.hosted.reader;
        // The head was read first: a change during the scans then makes the commit fail.
        let head = view.row();
        if !is_encrypted(head) {
            return Err(Reason::NotEncrypted.into());
        }
        let mut holders = KeyHolders { changes: head.changes, head: head.next_seq - 1, ..KeyHolders::default() };
        // Former participants keep their rows.
        let (of, mut after) = (entity.key(Kind::Participant, &[]), None);
        loop {
            let mut rows = reader.scan(of.as_bytes(), after.as_ref(), SCAN_ROWS).await?;
            for (key, row) in &rows {
                if matches!(row, Row::Participant(row) if access::role(row).is_some()) {
                    holders.users.push(sub(key)?);
                }
            }
            if rows.len() < SCAN_ROWS {
                break;
            }
            after = rows.pop().map(|(key, _)| key);
        }
        let outbox = reader.scan(entity.key(Kind::Outbox, &[]).as_bytes(), None, SCAN_ROWS).await?;
        let unlisted = outbox.iter().find_map(|(_, row)| match row {
            Row::Outbox(item) if !item.removed && holders.users.iter().any(|user| item.user == user) => Some(item.seq),
            _ => None,
        });
        Ok(KeyHolders { unlisted_seq: unlisted.unwrap_or_default(), ..holders })
    }
}

impl Query for EncryptedAmong {
    type Response = Self;
    type Access = Admin;

    async fn run(&self, cx: Context<'_>, _: Admin) -> Result<Self, NotRead> {
        let ids = &self.conversations;
        Reason::Malformed.at_most("conversations", ids.len(), IDS, "entries")?;
        ids.iter().try_for_each(|id| ConversationId::check(id.as_bytes()).map(drop)).map_err(bad_id)?;
        let heads = ids.iter().map(|id| Entity::conversation(&cx.lookup.app, id).head()).collect();
        let heads = ids.iter().zip(cx.hosted.reader.rows(heads).await?);
        let encrypted = heads.filter(|(_, row)| matches!(row, Some(Row::Conversation(head)) if is_encrypted(head)));
        Ok(Self { conversations: encrypted.map(|(id, _)| id.clone()).collect() })
    }
}

impl Query for ListArchivePartsRequest {
    type Response = ListArchivePartsResponse;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, Caller(user): Caller) -> Result<Self::Response, NotRead> {
        if !self.after.is_empty() {
            archive::check_id("after", &self.after)?;
        }
        let generation = read_keys(cx, &user).await?.generation;
        let of = archive::entry_key(&user, generation, &[]);
        let after = (!self.after.is_empty()).then(|| archive::entry_key(&user, generation, &self.after));
        let mut page = ListArchivePartsResponse::default();
        for (key, row) in cx.hosted.reader.scan(of.as_bytes(), after.as_ref(), SCAN_ROWS).await? {
            let (Row::ArchiveEntry(row), Some(id)) = (row, key.as_bytes().strip_prefix(of.as_bytes())) else {
                return Err(Reason::Internal.into());
            };
            page.parts.push(ArchivePart { id: id.to_vec().into(), version: row.version });
        }
        page.next = page.parts.get(SCAN_ROWS - 1).map(|last| last.id.clone()).unwrap_or_default();
        Ok(page)
    }
}

impl Query for GetArchivePartRequest {
    type Response = GetArchivePartResponse;
    type Access = Caller;

    async fn run(&self, cx: Context<'_>, Caller(user): Caller) -> Result<Self::Response, NotRead> {
        archive::check_id("id", &self.id)?;
        let key = archive::data_key(&user, read_keys(cx, &user).await?.generation, &self.id);
        match cx.hosted.reader.row(&key).await? {
            Some(Row::ArchiveData(row)) => Ok(GetArchivePartResponse { data: row.data }),
            _ => Ok(GetArchivePartResponse::default()),
        }
    }
}
