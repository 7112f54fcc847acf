//! The fuzz target of word filters.

use stentor_proto::{
    Bytes,
    v1::{EntityKind, FilterAction, TextEntity, WordFilter},
};

use super::{check_filter, content::Content, words::WordFilters};

/// The first line has the words between commas: `!` marks one that blocks, `=` an exact one, and `/` starts an allowed one.
/// The rest is a body, read as text and as JSON.
pub fn word_filter(data: &[u8]) {
    let (list, body) = data.split_at(data.iter().position(|&byte| byte == b'\n').unwrap_or_default());
    let filter = |word: &str| {
        let (action, word) =
            word.strip_prefix('!').map_or((FilterAction::Mask, word), |word| (FilterAction::Block, word));
        let (exact, mut entries) = (word.starts_with('='), word.trim_start_matches('=').split('/').map(String::from));
        let words = entries.next().into_iter().collect();
        Some(WordFilter { name: "list".into(), action: action.into(), words, exact, allowed: entries.collect() })
            .filter(|it| check_filter(it).is_ok())
    };
    let filters = WordFilters::new(&String::from_utf8_lossy(list).split(',').filter_map(filter).collect::<Vec<_>>());
    let json =
        Content { content_type: "application/json".into(), body: Bytes::copy_from_slice(body), ..Content::default() };
    let _ = json.filtered(&filters, usize::MAX);

    let text = String::from_utf8_lossy(body).into_owned();
    let chars = text.chars().count();
    let bold = TextEntity { kind: EntityKind::Bold.into(), length: text.len() as u32, ..TextEntity::default() };
    match (Content { body: text.into(), entities: vec![bold; 100], ..Content::default() })
        .filtered(&filters, usize::MAX)
    {
        Ok(Some(masked)) => {
            assert_eq!(String::from_utf8_lossy(&masked.body).chars().count(), chars);
            assert!(masked.entities.iter().all(|entity| entity.length as usize == masked.body.len()));
        }
        Ok(None) => {}
        Err(refusal) => assert_eq!(refusal.reason, "WORD_BLOCKED"),
    }
}
