//! Reports queue sizes and their limits at scrape time. It must not wait for I/O.

use std::{fmt, sync::Arc};

use stentor_flow::limits;
use stentor_telemetry::Figures;
use stentor_transport::quic;

use crate::core::Core;

/// Lets the gateway's metrics have it, for as long as the gateway is there.
pub(crate) fn begin(core: &Arc<Core>) {
    let asked = Arc::downgrade(core);
    core.metrics.ask(move |out| match asked.upgrade() {
        Some(core) => figures(&core, out),
        None => Ok(()),
    });
}

fn figures(core: &Core, out: &mut Figures<'_>) -> fmt::Result {
    core.files.iter().try_for_each(|files| files.figures(out))?;
    core.services.memory.figures("gateway", out)?;
    let help = "The most connections that devices may have here.";
    out.gauge("stentor_gateway_connections_limit", help, core.config.limits.max_connections() as u64)?;
    let help = "New QUIC connections that were dropped because they had waited too long for their handshake.";
    out.counter("stentor_gateway_expired_handshakes", help, quic::expired_callers())?;
    let queues = [
        ("proposals", core.waiting_bytes(), limits::PIPE_BYTES),
        ("brokers", core.links.queue_bytes(), limits::LINK_QUEUE_BYTES),
    ];
    let help =
        "What waits in a queue: proposals without an answer in the fullest shard, frames for the slowest broker.";
    out.gauges(("stentor_gateway_queue_bytes", "queue"), help, queues.map(|(queue, now, _)| (queue, now as u64)))?;
    let help = "The most that may wait in a queue.";
    out.gauges(
        ("stentor_gateway_queue_limit_bytes", "queue"),
        help,
        queues.map(|(queue, _, most)| (queue, most as u64)),
    )
}
