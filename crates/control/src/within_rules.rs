//! Asserts at compile time that what nodes propose is within the rules of every apply level.

use stentor_engine::rules::FIRST;
use stentor_flow::limits;

use crate::planner::META_REPLICAS;

const _: () = {
    assert!(limits::RUN_SENDS <= FIRST.run_sends);
    assert!(limits::TASK_WINDOW <= FIRST.outbox_done_items);
    assert!(limits::CURSOR_MOVES_PER_COMMAND <= FIRST.cursor_moves);
    assert!(limits::SESSION_NONCE_BYTES == FIRST.nonce_bytes);
    assert!(limits::MAX_OPEN_SENDS <= FIRST.open_sends);
    assert!(META_REPLICAS <= FIRST.replicas);
    assert!(limits::MAX_BODY_BYTES <= FIRST.body_bytes);
};
