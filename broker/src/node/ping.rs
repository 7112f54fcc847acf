//! Responds to the pings of other nodes.

use stentor_proto::internal::{Ping, Pong};

use super::Node;

/// Keeps a ping's report, and returns the response.
pub(crate) fn receive(node: &Node, ping: Ping) -> Pong {
    let report = ping.report.as_ref().filter(|sender| sender.unreachable).map(|_| node.uplinks.report());
    node.reports.keep(ping.report);
    let time = node.time();
    Pong { sent_ms: ping.sent_ms, agreed_time_ms: if time.is_agreed { time.now_ms } else { 0 }, report }
}
