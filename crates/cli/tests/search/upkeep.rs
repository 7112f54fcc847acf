//! The index itself: the erasure deadline, an absent holder, damage, rebuilds and the app's switch.

use std::{
    fs, io,
    path::PathBuf,
    time::{Duration, Instant},
};

use serde_json::{Value, json};
use tantivy::{
    directory::{CompositeFile, FileSlice, footer::Footer},
    schema::Field,
    termdict::TermDictionary,
};

use super::{ERASE_WITHIN, Setup};
use crate::{api::ways::Answer, support::brokers::eventually};

fn dictionaries(setup: &Setup) -> Vec<PathBuf> {
    let files = fs::read_dir(setup.cluster.dir.join("search/tantivy")).into_iter().flatten().flatten();
    files.map(|file| file.path()).filter(|path| path.extension().is_some_and(|it| it == "term")).collect()
}

/// Whether any term dictionary in the folder has the word; a search of the bytes misses even a live one. A file that is
/// being written or removed counts as having it.
fn is_on_disk(setup: &Setup, word: &str) -> bool {
    let has_word = |file: &PathBuf| -> io::Result<bool> {
        let (_, body) = Footer::extract_footer(FileSlice::from(fs::read(file)?))?;
        let Some(text) = CompositeFile::open(&body)?.open_read(Field::from_field_id(0)) else { return Ok(false) };
        Ok(TermDictionary::open(text)?.get(word)?.is_some())
    };
    dictionaries(setup).iter().any(|file| has_word(file).unwrap_or(true))
}

fn status(setup: &Setup) -> Value {
    setup.run("admin search status --json").rows().remove(0)
}

/// However a word is removed, it leaves the index's files by the deadline.
pub(super) async fn erasure(setup: &Setup) {
    let words = ["xdeleted", "xedited", "xerased", "xcleared", "xdropped"];
    for id in ["kept", "cleared", "dropped"] {
        setup.group(id, &["ivy"]).await;
    }
    let seqs =
        setup.say_all("kept", ["word xdeleted", "word xedited", "word xkept"].map(str::to_owned).into_iter()).await;
    setup.say("ivy", "kept", "word xerased").await;
    setup.say("ann", "cleared", "word xcleared").await;
    setup.say("ann", "dropped", "word xdropped").await;
    setup.call("ann", "Messages/Send", "kept", json!({ "text": "word xvanishing", "vanishAfterMs": 3_600_000 })).await;
    setup.say("ann", "kept", "word xlast").await;
    setup.until_found("ann", "word", 7).await;
    assert!(words.iter().all(|word| is_on_disk(setup, word)));
    eventually("the vanishing message was never indexed", || (!is_on_disk(setup, "xvanishing")).then_some(()));
    setup.run("admin erase-user ivy").well();
    setup.call("ann", "Messages/Delete", "kept", json!({ "seq": seqs[0] })).await;
    setup.call("ann", "Messages/Edit", "kept", json!({ "seq": seqs[1], "text": "word xnew" })).await;
    setup.call("ann", "Conversations/Clear", "cleared", json!({ "forEverybody": true })).await;
    setup.call("ann", "Conversations/Delete", "dropped", json!({})).await;
    let removed = Instant::now();
    while let Some(word) = words.iter().find(|word| is_on_disk(setup, word)) {
        assert!(removed.elapsed() < ERASE_WITHIN, "`{word}` is still on disk");
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    assert_eq!(setup.found("ann", "word").await, ["word xkept", "word xlast", "word xnew"]);
    assert!(is_on_disk(setup, "xkept"));
}

/// Without the holder only search fails. It continues from its position, and builds a damaged index again.
pub(super) async fn absence_and_damage(setup: &Setup) {
    let is_away = |answer: &Answer| *answer == Err("SEARCH_UNAVAILABLE".to_owned());
    setup.run("cluster kill gateway-1").well();
    setup.until("ann", json!({ "query": "ancient" }), is_away).await.unwrap_err();
    let seq = setup.say("ann", "old", "absent for now").await;
    assert_eq!(status(setup)["state"], "unavailable");
    setup.run("cluster start gateway-1").well();
    setup.until_found("bob", "absent", 1).await;
    assert_eq!(setup.metric("rebuilds_total") as u64, 0);

    setup.run("cluster kill gateway-1").well();
    setup.call("ann", "Messages/Delete", "old", json!({ "seq": seq })).await;
    dictionaries(setup).iter().for_each(|file| fs::write(file, b"damaged").unwrap());
    setup.run("cluster start gateway-1").well();
    setup.until_found("bob", "ancient", 38).await;
    assert_eq!(setup.metric("rebuilds_total") as u64, 1);
    eventually("the deleted message stays away", || (!is_on_disk(setup, "absent")).then_some(()));
}

/// A rebuild has what the feed had brought, and switching search off empties the index.
pub(super) async fn switches(setup: &Setup) {
    setup.run("admin search rebuild --wait").well();
    assert_eq!(setup.metric("rebuilds_total") as u64, 2);
    for (query, count) in [("merger", 62), ("zebra", 4), ("granite", 6), ("word", 3), ("ancient", 38)] {
        assert_eq!(setup.found("admin", query).await.len(), count, "{query}");
    }
    let ready = status(setup);
    assert_eq!(
        (&ready["state"], &ready["engine"], &ready["nodes"]),
        (&json!("ready"), &json!("embedded"), &json!(["gateway-1"]))
    );
    setup.run("admin search off").well();
    setup
        .until("ann", json!({ "query": "ancient" }), |answer| *answer == Err("SEARCH_OFF".to_owned()))
        .await
        .unwrap_err();
    eventually("the index is empty", || (status(setup)["documents"] == 0).then_some(()));
    assert_eq!(setup.run("admin search rebuild --json").error()["reason"], "SEARCH_OFF");
    setup.run("admin search on").well();
    setup.until_found("bob", "ancient", 38).await;
}
