//! The folded names of one shard's users, for directory searches. The first search of an app loads them from the rows, and
//! each later one reads again the users who have changed. Nothing is stored, so there is no index to migrate or to erase.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use stentor_api::search::fold;
use stentor_engine::{key::Entity, rows::Row, user};
use stentor_proto::ids::{Slot, UserId};
use stentor_raft_store::{ReadError, ShardReader};
use tokio::time::Instant;

/// Users of one app in one shard. Further ones are found only by their exact ids.
const MAX_USERS: usize = 250_000;
/// Users per read.
const BATCH: usize = 500;
/// Reads of one search. A larger shard loads over several searches.
const BATCHES: usize = 40;
/// How long an app's names stay in memory without a search.
const KEPT: Duration = Duration::from_secs(600);

/// A user in the directory.
pub(crate) struct Folded {
    /// Empty without a name.
    pub(crate) name: Box<str>,
    pub(crate) id: Box<str>,
}

/// The users of one app.
pub(crate) struct Table {
    pub(crate) users: BTreeMap<Box<str>, Folded>,
    /// Some users had no room.
    pub(crate) is_full: bool,
    /// Users to read. They stay here until that is done, so a cancelled search loses none.
    stale: BTreeSet<String>,
    /// The last user that the first pass has listed.
    listed_to: Option<UserId>,
    is_listed: bool,
    /// The end of the shard's slots at the last search.
    end_slot: u16,
    searched: Instant,
}

/// The tables by app.
#[derive(Default)]
pub(crate) struct Names(BTreeMap<String, Table>);

impl Names {
    /// An app's table as of all applied entries; `None` while it is still loading.
    pub(crate) async fn current(&mut self, reader: &ShardReader, app: &str) -> Result<Option<&Table>, ReadError> {
        let (end_slot, changed) = (reader.slots().end, reader.take_changed_users());
        if changed.is_none() {
            self.0.clear();
        }
        for (of, user) in changed.unwrap_or_default() {
            if let Some(table) = self.0.get_mut(&of) {
                table.stale.insert(user);
            }
        }
        self.0.iter_mut().for_each(|(app, table)| table.keep_below(app, end_slot));
        let table = self.0.entry(app.to_owned()).or_insert_with(Table::new);
        table.searched = Instant::now();
        for _ in 0..BATCHES {
            if table.is_current() {
                break;
            }
            table.load(reader, app).await?;
        }
        Ok(Some(&*table).filter(|table| table.is_current()))
    }

    /// Drops the tables that nobody has searched for a while.
    pub(crate) fn expire(&mut self) {
        self.0.retain(|_, table| table.searched.elapsed() < KEPT);
    }
}

impl Table {
    fn new() -> Self {
        let (users, stale) = (BTreeMap::new(), BTreeSet::new());
        Self { users, stale, is_full: false, listed_to: None, is_listed: false, end_slot: 0, searched: Instant::now() }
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
            self.is_listed = self.listed_to.is_none() || self.is_full;
            self.stale.extend(ids);
        }
        let ids: Vec<String> = self.stale.iter().take(BATCH).cloned().collect();
        let names = read(reader, app, &ids).await?;
        for (id, name) in ids.into_iter().zip(names) {
            self.stale.remove(&id);
            self.users.remove(id.as_str());
            let Some(name) = name else { continue };
            if self.users.len() < MAX_USERS {
                self.users.insert(id.as_str().into(), Folded { name: fold(&name).into(), id: fold(&id).into() });
            } else {
                self.is_full = true;
            }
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
