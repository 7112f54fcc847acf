//! Tests which rows the journal names, and when it refuses to answer.

use stentor_engine::{
    key::{Class, Entity, Kind, RowKey},
    rows::Row,
};
use stentor_proto::internal::{CursorRow, FileCursor, ParticipantRow};

use super::{read::entries_since, *};
use crate::db::Rocks;

const SHARD: ShardId = ShardId(1);

fn open(dir: &tempfile::TempDir) -> Db {
    Db::Rocks(Rocks::new(rocksdb::DB::open_default(dir.path()).unwrap()))
}

fn at(term: u64, index: u64) -> AppliedRow {
    AppliedRow { term, index, last_stamp_ms: index, applied_any: true, ..AppliedRow::default() }
}

/// Writes a checkpoint; without `journaled`, as 0.2.0 does.
fn checkpoint(db: &Db, applied: &AppliedRow, rows: &[(RowKey, Option<Row>)], journaled: bool) {
    let (mut layer, mut batch) = (Layer::default(), db.batch());
    for (key, row) in rows {
        layer.rows.insert(key.clone(), row.clone());
        match row {
            Some(row) => batch.put(key.as_bytes(), row.encode(key)),
            None => batch.delete(key.as_bytes()),
        }
    }
    if journaled {
        record(db, (SHARD, &(0..16_384)), applied, &layer, &mut batch).unwrap();
    }
    let key = RowKey::applied(SHARD);
    batch.put(key.as_bytes(), Row::from(applied.clone()).encode(&key));
    db.write(batch).unwrap();
}

/// Which of these keys count as changed; `None` if everything must be read.
fn changed<const N: usize>(db: &Db, class: Class, since: &AppliedRow, keys: [&RowKey; N]) -> Option<[bool; N]> {
    let snapshot = db.snapshot();
    let (_, entries) = entries_since(&snapshot, SHARD, class, Position::of(since)).unwrap()?;
    let ranges = entries.resolve(&snapshot).unwrap();
    Some(keys.map(|key| ranges.iter().any(|(from, end)| (&from[..]..&end[..]).contains(&key.as_bytes()))))
}

#[test]
fn changed_rows_are_found_without_their_names() {
    let dir = tempfile::tempdir().unwrap();
    let (db, tea) = (open(&dir), Entity::conversation("app", "tea"));
    let [ann, annabel, bob] = ["ann", "annabel", "bob"].map(|user| tea.participant(user));
    let user = Entity::user("app", "annabel");
    let (read, delivered) = (user.key(Kind::Read, &[b"tea"]), user.delivered("phone", "tea"));
    let member = |key: &RowKey| (key.clone(), Some(ParticipantRow::default().into()));
    let cursor = |key: &RowKey| (key.clone(), Some(CursorRow::default().into()));
    checkpoint(
        &db,
        &at(1, 10),
        &[member(&ann), member(&annabel), member(&bob), cursor(&read), cursor(&delivered)],
        true,
    );
    checkpoint(&db, &at(1, 20), &[member(&annabel), cursor(&read)], true);
    assert_eq!(changed(&db, Class::Conversation, &at(1, 10), [&ann, &annabel, &read]), Some([false, true, false]));
    assert_eq!(changed(&db, Class::User, &at(1, 10), [&read, &delivered, &annabel]), Some([true, false, false]));
    assert_eq!(changed(&db, Class::Conversation, &at(1, 20), [&annabel]), Some([false]));

    checkpoint(&db, &at(1, 30), &[(annabel.clone(), None), (read.clone(), None), (delivered.clone(), None)], true);
    assert_eq!(changed(&db, Class::Conversation, &at(1, 20), [&annabel]), Some([true]));
    assert_eq!(changed(&db, Class::User, &at(1, 20), [&read, &delivered]), Some([true, true]));
    for index in [10, 20, 30] {
        let record = db.get(record_key(SHARD, index)).unwrap().unwrap().escape_ascii().to_string();
        assert!(!record.contains("ann") && !record.contains("phone"), "{record}");
    }
}

#[test]
fn a_position_that_the_journal_does_not_reach_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let db = open(&dir);
    let is_usable = |since: AppliedRow| changed(&db, Class::Conversation, &since, []).is_some();
    checkpoint(&db, &at(1, 10), &[], true);
    checkpoint(&db, &AppliedRow { membership_index: 18, ..at(2, 20) }, &[], true);
    assert!(is_usable(at(1, 10)) && is_usable(at(1, 5)) && is_usable(at(2, 17)), "checkpoints of other replicas");
    assert!(!is_usable(at(1, 15)), "the entry may have been lost with the old members");
    assert!(!is_usable(at(2, 25)) && !is_usable(at(3, 17)) && !is_usable(AppliedRow { chain_hash: 1, ..at(1, 10) }));

    checkpoint(&db, &at(2, 30), &[], false);
    assert!(!is_usable(at(1, 10)));
    checkpoint(&db, &at(2, 40), &[], true);
    assert!(!is_usable(at(1, 10)) && !is_usable(at(2, 25)) && is_usable(at(2, 30)));

    checkpoint(&db, &AppliedRow { last_stamp_ms: MAX_AGE_MS + 50, ..at(2, 50) }, &[], true);
    assert!(!is_usable(at(2, 30)) && is_usable(at(2, 40)), "old records are removed");
    assert!(db.get(record_key(SHARD, 10)).unwrap().is_none());
}

#[test]
fn changed_files_come_in_pages_and_a_gap_is_reported() {
    let dir = tempfile::tempdir().unwrap();
    let (db, tea) = (open(&dir), Entity::conversation("app", "tea"));
    let page = |cursor: Option<FileCursor>| files::page(&db.snapshot(), SHARD, 25, cursor.unwrap_or_default()).unwrap();
    let start = page(None);
    assert!(start.has_gap);
    let ids: Vec<String> = (0..files::PAGE_FILES + 3).map(|n| format!("{n:032x}")).collect();
    let mut rows: Vec<(RowKey, Option<Row>)> = ids.iter().map(|id| (tea.file(id), None)).collect();
    rows.push((tea.head(), None));
    checkpoint(&db, &at(1, 10), &rows[..1], true);
    checkpoint(&db, &at(1, 20), &rows[1..], true);
    let first = page(start.next);
    let second = page(first.next.clone());
    assert!(first.has_more && !second.has_more && !second.has_gap);
    assert!(first.files.iter().chain(&second.files).map(|file| &file.id).eq(&ids));
    assert_eq!((first.files[0].app.as_str(), first.files[0].conversation.as_str()), ("app", "tea"));
    let other_replica = page(first.next.map(|cursor| FileCursor { record: vec![10, 19], ..cursor }));
    assert_eq!(other_replica.files[0].id, ids[1]);

    let cursor = |index| Some(FileCursor { position: Position::of(&at(1, index)).encode(), ..FileCursor::default() });
    for unchanged in [second.next.clone(), cursor(25)] {
        let found = page(unchanged.clone());
        assert_eq!((found.files.len(), found.has_gap, found.next), (0, false, unchanged));
    }
    assert!(page(cursor(26)).has_gap, "the shard has lost entries");
    checkpoint(&db, &at(1, 22), &rows[..1], false);
    assert!(page(second.next.clone()).has_gap);
    checkpoint(&db, &at(1, 24), &[], true);
    assert!(page(second.next).has_gap);
}
