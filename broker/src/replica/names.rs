//! The folded names of one shard's users, for directory searches. The first search of an app loads them from the rows, and
//! each later one reads again the users who have changed. Nothing is stored, so there is no index to migrate or to erase.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
    time::Duration,
};

use stentor_api::search::{PrefixFilter, fold};
use stentor_engine::{key::Entity, rows::Row, user};
use stentor_proto::ids::{Slot, UserId};
use stentor_raft_store::{ReadError, ShardReader};
use tokio::{
    sync::{Mutex, MutexGuard},
    time::Instant,
};

/// Users per read.
const BATCH: usize = 500;
/// Reads of one search. A larger shard continues to load in the background.
const BATCHES: usize = 40;
/// How long an app's names stay in memory without a search.
const KEPT: Duration = Duration::from_secs(600);

/// A user in the directory.
pub(crate) struct Folded {
    /// Empty without a name.
    pub(crate) name: Box<str>,
    pub(crate) id: Box<str>,
    pub(crate) prefixes: PrefixFilter,
}

/// The users of one app.
#[derive(Default)]
pub(crate) struct Table {
    pub(crate) users: BTreeMap<Box<str>, Folded>,
    /// Users to read. They stay here until that is done, so a cancelled search loses none.
    stale: BTreeSet<String>,
    /// The last user that the first pass has listed.
    listed_to: Option<UserId>,
    is_listed: bool,
    /// The end of the shard's slots at the last search.
    end_slot: u16,
    /// A background task is loading it.
    has_loader: bool,
}

/// An app's table behind its own lock, so that a large app does not delay the searches of others.
#[derive(Default)]
pub(crate) struct AppNames {
    table: Mutex<Table>,
    /// Users who have changed since the last search.
    changed: parking_lot::Mutex<BTreeSet<String>>,
}

/// The tables by app, each with the time of its last search.
#[derive(Default)]
pub(crate) struct Names(BTreeMap<String, (Arc<AppNames>, Instant)>);

impl Names {
    /// An app's names, for one search.
    pub(crate) fn open(&mut self, reader: &ShardReader, app: &str) -> Arc<AppNames> {
        self.collect_changes(reader);
        let (names, searched) = self.0.entry(app.to_owned()).or_insert_with(|| (Arc::default(), Instant::now()));
        *searched = Instant::now();
        names.clone()
    }

    /// Drops the tables that nobody has searched for a while, and keeps the store's list of changes from overflowing.
    pub(crate) fn maintain(&mut self, reader: &ShardReader) {
        self.0.retain(|_, (_, searched)| searched.elapsed() < KEPT);
        if !self.0.is_empty() {
            self.collect_changes(reader);
        }
    }

    fn collect_changes(&mut self, reader: &ShardReader) {
        let Some(changed) = reader.take_changed_users() else {
            self.0.clear();
            return;
        };
        for (app, user) in changed {
            if let Some((names, _)) = self.0.get(&app) {
                names.changed.lock().insert(user);
            }
        }
    }
}

impl AppNames {
    /// The table with all entries that were applied before [`Names::open`]; `None` while it is still loading.
    pub(crate) async fn current<'a>(
        self: &'a Arc<Self>,
        reader: &ShardReader,
        app: &str,
    ) -> Result<Option<MutexGuard<'a, Table>>, ReadError> {
        let mut table = self.table.lock().await;
        if table.has_loader {
            return Ok(None);
        }
        let changed = std::mem::take(&mut *self.changed.lock());
        let slots = reader.slots();
        table.stale.extend(changed.into_iter().filter(|user| slots.contains(&Slot::of(app, user).0)));
        if table.refresh(reader, app, BATCHES).await? {
            return Ok(Some(table));
        }
        table.has_loader = true;
        tokio::spawn(load_remaining(Arc::downgrade(self), reader.clone(), app.to_owned()));
        Ok(None)
    }
}

/// Loads a table until it is complete or dropped. After an error, the next search retries the read and reports it.
async fn load_remaining(weak: Weak<AppNames>, reader: ShardReader, app: String) {
    while let Some(names) = weak.upgrade() {
        let mut table = names.table.lock().await;
        if table.refresh(&reader, &app, 1).await.unwrap_or(true) {
            table.has_loader = false;
            return;
        }
    }
}

impl Table {
    /// Reads up to `batches` batches, and returns whether the table is current.
    async fn refresh(&mut self, reader: &ShardReader, app: &str, batches: usize) -> Result<bool, ReadError> {
        self.keep_below(app, reader.slots().end);
        for _ in 0..batches {
            if self.is_current() {
                break;
            }
            self.load(reader, app).await?;
        }
        Ok(self.is_current())
    }

    /// Forgets the users that a split has given to another shard.
    fn keep_below(&mut self, app: &str, end_slot: u16) {
        if std::mem::replace(&mut self.end_slot, end_slot) != end_slot {
            self.users.retain(|user, _| Slot::of(app, user).0 < end_slot);
            self.stale.retain(|user| Slot::of(app, user).0 < end_slot);
        }
    }

    fn is_current(&self) -> bool {
        self.is_listed && self.stale.is_empty()
    }

    /// Reads one batch of users.
    async fn load(&mut self, reader: &ShardReader, app: &str) -> Result<(), ReadError> {
        if self.stale.is_empty() {
            let ids = reader.users(app, self.listed_to.as_ref(), BATCH).await?;
            self.listed_to = ids.get(BATCH - 1).and_then(|id| UserId::new(id).ok());
            self.is_listed = self.listed_to.is_none();
            self.stale.extend(ids);
        }
        let ids: Vec<String> = self.stale.iter().take(BATCH).cloned().collect();
        let names = read(reader, app, &ids).await?;
        for (id, name) in ids.into_iter().zip(names) {
            self.stale.remove(&id);
            self.users.remove(id.as_str());
            let Some(name) = name else { continue };
            let (name, folded_id) = (fold(&name), fold(&id));
            let prefixes = PrefixFilter::new(&name, &folded_id);
            self.users.insert(id.into(), Folded { name: name.into(), id: folded_id.into(), prefixes });
        }
        Ok(())
    }
}

/// Each user's name, which may be empty. `None` for an id without a profile that has never signed in: a mistyped
/// participant has rows too.
pub(crate) async fn read(reader: &ShardReader, app: &str, ids: &[String]) -> Result<Vec<Option<String>>, ReadError> {
    let mut keys = Vec::with_capacity(2 * ids.len());
    for id in ids {
        let entity = Entity::user(app, id);
        keys.extend([user::user_key(&entity), user::profile_key(&entity)]);
    }
    let name = |rows: &[Option<Row>]| match rows {
        [_, Some(Row::Profile(row))] => Some(row.profile.as_ref().and_then(|it| it.name.clone()).unwrap_or_default()),
        [Some(Row::User(row)), _] if row.next_session_no > 0 => Some(String::new()),
        _ => None,
    };
    Ok(reader.rows(keys).await?.chunks(2).map(name).collect())
}
