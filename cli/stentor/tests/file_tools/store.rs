//! Tests the Rust SDK's transfers while gateways are killed, and the sweeper, on real processes.

use std::{fs, io::Cursor};

use serde_json::json;
use stentor_client::{
    ConversationId, Create, Message, UserId,
    files::{Progress, TransferError, Upload},
};

use super::{bytes, download, piece_of, text};
use crate::support::processes::Processes;

const GATEWAYS: [&str; 2] = ["gateway-1", "gateway-2"];
const SIZE: u64 = 24_000_000;

/// Kills the gateway at which a counter is above 0, and returns its name.
fn kill_busy(cluster: &Processes, counter: &str) -> &'static str {
    let is_busy = |gateway: &&str| cluster.metrics(gateway)[&format!("stentor_gateway_{counter}_total")] > 0.0;
    let busy = GATEWAYS.into_iter().find(is_busy).unwrap();
    cluster.run(&["cluster", "kill", busy], b"").well();
    busy
}

/// Restarts a gateway so that it removes deleted files after a second.
fn sweep_soon(cluster: &Processes, gateway: &str) {
    let config = fs::read_to_string(cluster.config(gateway)).unwrap();
    assert!(config.contains("keep_deleted = \"7d\""), "{config}");
    fs::write(cluster.config(gateway), config.replace("\"7d\"", "\"1s\"")).unwrap();
    cluster.run(&["cluster", "kill", gateway], b"");
    cluster.run(&["cluster", "start", gateway], b"").well();
}

#[tokio::test(flavor = "multi_thread")]
async fn transfers_outlive_gateways_and_deleted_bytes_leave_the_store() {
    let cluster = Processes::with(&["--brokers", "1", "--gateways", "2", "--shards", "2"]);
    let client = Box::pin(cluster.client("ann", "phone").gateway(cluster.quic("gateway-2")).connect()).await.unwrap();
    let tea = ConversationId::new("tea").unwrap();
    client.create_conversation(Create::group([UserId::new("bob").unwrap()]).id(tea.clone())).await.unwrap();
    let (content, transfers) = (bytes(SIZE as usize, 1), client.transfers());

    let (mut killed, mut lowest) = (None, SIZE);
    let progress = |at: Progress| match killed {
        None if at.done >= SIZE * 2 / 3 => killed = Some(kill_busy(&cluster, "uploaded_bytes")),
        None => {}
        Some(_) => lowest = lowest.min(at.done),
    };
    let id = transfers.upload(&tea, &Upload::new("large"), Cursor::new(&content), progress).await.unwrap();
    assert!((1..SIZE).contains(&lowest), "it resumed at {lowest}");
    cluster.run(&["cluster", "start", killed.take().unwrap()], b"").well();
    let seq = client.send_files(&tea, Message::text(""), vec![id.clone()]).await.unwrap().seq.to_string();

    let mut received = Vec::new();
    let progress = |_: Progress| {
        killed.get_or_insert_with(|| kill_busy(&cluster, "downloaded_bytes"));
    };
    assert_eq!(transfers.download(&tea, &id, .., &mut received, progress).await.unwrap(), SIZE);
    assert!(received == content);
    for (from, to) in [(0, 1), (4_194_300, 4_194_310), (SIZE - 3, SIZE + 100)] {
        received.clear();
        transfers.download(&tea, &id, from..to, &mut received, |_| ()).await.unwrap();
        assert_eq!(received, content[from as usize..to.min(SIZE) as usize]);
    }
    let changed = transfers.create_upload(&tea, &Upload::new("short"), 5).await.unwrap();
    let refused = transfers.resume_upload(&tea, &changed, Cursor::new(b"four"), |_| ()).await;
    assert!(matches!(refused, Err(TransferError::Config(_))), "{refused:?}");
    let kept = transfers.upload(&tea, &Upload::new("kept"), Cursor::new(b"kept"), |_| ()).await.unwrap();
    let kept_seq = client.send_files(&tea, Message::text(""), vec![kept]).await.unwrap().seq.to_string();

    let store = cluster.dir.join("files");
    GATEWAYS.into_iter().for_each(|gateway| sweep_soon(&cluster, gateway));
    cluster.until("gateway-1", "stentor_gateway_stored_files", |files| files == 3.0).await;
    let empty = Processes::with(&["--brokers", "1", "--shards", "1", "--file-store", text(&store)]);
    sweep_soon(&empty, "gateway-1");
    empty.until("gateway-1", "stentor_gateway_file_sweep_failing", |failing| failing == 1.0).await;
    assert!(fs::read_to_string(empty.dir.join("logs/gateway-1.log")).unwrap().contains("file_store_foreign"));

    cluster.run(&["message", "delete", "tea", &seq], b"").well();
    cluster.until("gateway-1", "stentor_gateway_removed_files_total", |files| files == 1.0).await;
    assert_eq!(piece_of(&store, &json!(id)), None);
    cluster.until("gateway-1", "stentor_gateway_stored_files", |files| files == 2.0).await;
    let log = fs::read_to_string(cluster.dir.join("logs/gateway-1.log")).unwrap();
    let swept = log.lines().rfind(|line| line.contains("files_swept")).unwrap();
    assert!(swept.contains("checked=1"), "only the deleted file is visited: {swept}");
    transfers.upload(&tea, &Upload::new("new"), Cursor::new(b"new"), |_| ()).await.unwrap();
    cluster.until("gateway-1", "stentor_gateway_stored_files", |files| files == 3.0).await;
    assert_eq!(download(&cluster.dir, "tea", &kept_seq), Ok(b"kept".to_vec()));
}
