//! The memory that a node's open requests share (docs/limits.md, "Memory of requests").

use std::fmt;

use stentor_telemetry::Figures;
use stentor_transport::{
    admission::subscriber,
    connect::late_calls,
    memory::{MemoryBudget, Reservation, WindowBudgets},
    token::Claims,
};
use tonic::{Extensions, transport::server::TcpConnectInfo};

/// A smaller node gets the budgets of this one, in which one user's share holds the largest request.
const MIN_NODE_BYTES: u64 = 1 << 30;

/// One budget for callers with a token, and a smaller one for all others.
pub struct RequestMemory {
    callers: MemoryBudget,
    anonymous: MemoryBudget,
    /// The growth of flow-control windows, for callers with a token.
    windows: WindowBudgets,
}

impl RequestMemory {
    pub(crate) fn for_node(memory_bytes: u64) -> Self {
        let bytes = memory_bytes.max(MIN_NODE_BYTES) as usize;
        let windows = WindowBudgets::new(bytes / 16);
        let callers = MemoryBudget::new(bytes / 8).with_windows(windows.clone());
        Self { callers, anonymous: MemoryBudget::new(bytes / 32), windows }
    }

    /// An empty reservation of a user.
    pub fn of_user(&self, claims: &Claims) -> Reservation {
        self.of_member(claims.app.as_str(), claims.user.as_str())
    }

    pub(crate) fn of_member(&self, app: &str, name: &str) -> Reservation {
        self.callers.account(app, name)
    }

    /// Calls of `Admin` count as an app of their own, so that an app's traffic cannot lock its admin out.
    pub(crate) fn of_admin(&self, claims: &Claims) -> Reservation {
        self.callers.account((claims.app.as_str(), "Admin"), claims.user.as_str())
    }

    /// An empty reservation of the connection of a request without a token.
    pub fn of_anonymous(&self, request: &Extensions) -> Reservation {
        let from = request.get::<TcpConnectInfo>().and_then(TcpConnectInfo::remote_addr);
        self.anonymous.account(from.map(|it| subscriber(it.ip())), from)
    }

    /// Writes the metrics of a `broker` or a `gateway`.
    pub fn figures(&self, role: &str, out: &mut Figures<'_>) -> fmt::Result {
        let budgets = [
            ("token", self.callers.usage()),
            ("anonymous", self.anonymous.usage()),
            ("transfer_windows", self.windows.transfers.usage()),
            ("connection_windows", self.windows.connections.usage()),
        ];
        let name = |end| format!("stentor_{role}_request_memory_{end}");
        let used = budgets.map(|(budget, usage)| (budget, usage.used as u64));
        out.gauges((&name("bytes"), "budget"), "The estimated memory of open requests.", used)?;
        let limits = budgets.map(|(budget, usage)| (budget, usage.limit as u64));
        out.gauges((&name("limit_bytes"), "budget"), "The memory that open requests share.", limits)?;
        let help = "Calls that were refused because they had waited too long in their connection.";
        out.counter(&format!("stentor_{role}_late_calls"), help, late_calls())?;
        let refusals = self.callers.usage().refusals + self.anonymous.usage().refusals;
        out.counter(&name("refusals"), "Times that a caller has reached its share of that memory.", refusals)
    }
}
