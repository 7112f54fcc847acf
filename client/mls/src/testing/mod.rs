//! An in-memory server and host for the unit tests of this crate. The server follows api.proto as far as devices depend on
//! it; tests on real processes check the rest. Tests can change its state, and can make requests and writes fail.

mod conversations;
mod keys;
mod resend;

use std::{
    collections::BTreeMap,
    pin::pin,
    sync::Arc,
    task::{self, Poll, Waker},
};

use bytes::Bytes;
pub(crate) use conversations::Conversation;
use futures_util::{FutureExt, future::BoxFuture};
pub(crate) use keys::User;
use parking_lot::{Mutex, MutexGuard};
use prost::Message;
pub(crate) use resend::Served;
use stentor_proto::{
    method::{self, Method, conversations as conversation_methods, encryption, messages},
    reason::Reason,
    v1::{self, request::Call, response},
};

use crate::{Change, Device, Error, Host, Result, Scan, context::Context, pb};

pub(crate) const APP: &str = "app";

/// Runs a future of this crate. Those wait only for each other.
pub(crate) fn block_on<T>(future: impl Future<Output = T>) -> T {
    let mut future = pin!(future);
    for _ in 0..10_000_000 {
        if let Poll::Ready(value) = future.as_mut().poll(&mut task::Context::from_waker(Waker::noop())) {
            return value;
        }
    }
    panic!("the future waits for a lock that is never released");
}

/// Lets a test's scheduler run another future, or drop this one.
async fn pause() {
    let mut paused = false;
    let poll =
        |_: &mut task::Context<'_>| if std::mem::replace(&mut paused, true) { Poll::Ready(()) } else { Poll::Pending };
    std::future::poll_fn(poll).await;
}

/// SplitMix64.
#[derive(Default)]
pub(crate) struct Random(pub(crate) u64);

impl Random {
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        ((mixed ^ (mixed >> 31)) % bound as u64) as usize
    }
}

/// What happens to a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Fault {
    LoseRequest,
    LoseResponse,
    /// The caller times out, and the request arrives with [`Server::deliver_delayed`].
    Delay,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Caller {
    pub(crate) user: String,
    pub(crate) device: String,
}

#[derive(Default)]
pub(crate) struct State {
    pub(crate) now_ms: u64,
    pub(crate) users: BTreeMap<String, User>,
    pub(crate) conversations: BTreeMap<String, Conversation>,
    /// Every request that has arrived, with the path of its method.
    pub(crate) requests: Vec<(&'static str, Call)>,
    /// Each entry hits the next request whose path ends so.
    pub(crate) faults: Vec<(&'static str, Fault)>,
    /// The share of all requests that have a random fault.
    pub(crate) fault_percent: usize,
    pub(crate) random: Random,
    /// The ids of the deleted conversations.
    pub(crate) deleted: Vec<String>,
    /// The server passes on all requests and copies, whoever may read the events.
    pub(crate) is_dishonest: bool,
    /// Every copy that a device has sent.
    pub(crate) served: Vec<Served>,
    /// The notices of all users, with their conversations. A seq is an index plus 1.
    notices: Vec<(String, String)>,
    delayed: Vec<(Caller, Call)>,
}

type Outcome<T> = Result<T, v1::Refusal>;

#[derive(Clone, Default)]
pub(crate) struct Server(Arc<Mutex<State>>);

impl Server {
    pub(crate) fn new() -> Self {
        Self(Arc::new(Mutex::new(State { now_ms: 1_800_000_000_000, ..State::default() })))
    }

    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }

    /// A host with an empty store.
    pub(crate) fn host(&self, user: &str, device: &str) -> Arc<TestHost> {
        let caller = Caller { user: user.into(), device: device.into() };
        let (rows, notices, failing_writes) = Default::default();
        Arc::new(TestHost { server: self.clone(), caller, rows, notices, failing_writes })
    }

    /// How many requests have arrived whose path ends so.
    pub(crate) fn count(&self, method: &str) -> usize {
        self.state().requests.iter().filter(|(path, _)| path.ends_with(method)).count()
    }

    pub(crate) fn deliver_delayed(&self) {
        let mut state = self.state();
        for (caller, call) in std::mem::take(&mut state.delayed) {
            let _ = state.serve(&caller, call);
        }
    }
}

impl State {
    fn fault(&mut self, call: &Call) -> Option<Fault> {
        let path = method::path_of(call).unwrap_or_default();
        if let Some(at) = self.faults.iter().position(|(end, _)| path.ends_with(end)) {
            return Some(self.faults.remove(at).1);
        }
        let hit = self.random.below(100) < self.fault_percent;
        hit.then(|| [Fault::LoseRequest, Fault::LoseResponse, Fault::Delay][self.random.below(3)])
    }

    fn serve(&mut self, caller: &Caller, call: Call) -> Outcome<response::Result> {
        let path = method::path_of(&call).unwrap_or_default();
        macro_rules! methods {
            ($($method:ty => $handler:ident,)*) => {$(
                if path == <$method>::PATH {
                    self.requests.push((<$method>::PATH, call.clone()));
                    return self.$handler(caller, request::<$method>(call)).map(<$method>::into_result);
                }
            )*};
        }
        methods! {
            conversation_methods::Create => create_conversation,
            conversation_methods::Show => show,
            conversation_methods::List => list,
            conversation_methods::ListParticipants => list_participants,
            messages::Send => send,
            messages::Edit => edit,
            messages::Delete => delete,
            messages::History => history,
            encryption::Enable => enable,
            encryption::Commit => commit,
            encryption::Annotate => annotate,
            encryption::GetGroup => get_group,
            encryption::GetWelcome => get_welcome,
            encryption::ConfirmWelcome => confirm_welcome,
            encryption::ListGroupKeys => list_group_keys,
            encryption::ClaimKeyPackages => claim_key_packages,
            encryption::GetKeys => get_keys,
            encryption::PublishKeys => publish_keys,
            encryption::ShareSecrets => share_secrets,
            encryption::PutArchivePart => put_archive_part,
            encryption::ListArchiveParts => list_archive_parts,
            encryption::GetArchivePart => get_archive_part,
            encryption::ListExpiredCommits => list_expired_commits,
            encryption::GetDeletion => get_deletion,
            encryption::ReportMissing => report_missing,
            encryption::AskResend => ask_resend,
            encryption::ListResendNotices => list_resend_notices,
            encryption::ListResendRequests => list_resend_requests,
            encryption::PutCopies => put_copies,
            encryption::GetCopies => get_copies,
        }
        let refusal = Reason::NotBuilt.with(format!("the test server lacks {path}"));
        self.requests.push(("", call));
        Err(refusal)
    }
}

fn request<M: Method>(call: Call) -> M::Request {
    match call {
        Call::Rpc(rpc) => M::Request::decode(rpc.request).unwrap(),
        call => M::from_call(call).unwrap(),
    }
}

pub(crate) struct TestHost {
    server: Server,
    pub(crate) caller: Caller,
    pub(crate) rows: Mutex<BTreeMap<String, Bytes>>,
    pub(crate) notices: Mutex<Vec<pb::notice::Notice>>,
    /// This many of the next writes fail.
    pub(crate) failing_writes: Mutex<usize>,
}

impl TestHost {
    pub(crate) fn context(self: &Arc<Self>) -> Context {
        let Caller { user, device } = self.caller.clone();
        Context { app: APP.into(), user, device, host: self.clone(), crypto: Default::default() }
    }

    /// Starts a device on this store, as after a restart.
    pub(crate) fn open(self: &Arc<Self>) -> Device {
        block_on(Device::open(self.clone(), APP, &self.caller.user, &self.caller.device)).unwrap()
    }

    /// Whether any row has these bytes.
    pub(crate) fn holds(&self, text: &str) -> bool {
        self.rows.lock().values().any(|value| value.windows(text.len()).any(|part| part == text.as_bytes()))
    }

    fn exchange(&self, call: Call) -> Result<response::Result> {
        let mut state = self.server.state();
        match state.fault(&call) {
            None => return Ok(state.serve(&self.caller, call)?),
            Some(Fault::LoseRequest) => {}
            Some(Fault::LoseResponse) => drop(state.serve(&self.caller, call)),
            Some(Fault::Delay) => state.delayed.push((self.caller.clone(), call)),
        }
        Err(Error::Lost("a fault of the test".into()))
    }

    fn store(&self, changes: Vec<Change>) -> Result<()> {
        let mut failing = self.failing_writes.lock();
        if *failing > 0 {
            *failing -= 1;
            return Err(Error::Storage("a fault of the test".into()));
        }
        let mut rows = self.rows.lock();
        for (key, value) in changes {
            match value {
                Some(value) => rows.insert(key, value),
                None => rows.remove(&key),
            };
        }
        Ok(())
    }
}

impl Host for TestHost {
    fn call(&self, call: Call) -> BoxFuture<'_, Result<response::Result>> {
        Box::pin(async move {
            pause().await;
            let result = self.exchange(call);
            pause().await;
            result
        })
    }

    fn get(&self, key: String) -> BoxFuture<'_, Result<Option<Bytes>>> {
        std::future::ready(Ok(self.rows.lock().get(&key).cloned())).boxed()
    }

    fn scan(&self, Scan { from, to, limit, reverse }: Scan) -> BoxFuture<'_, Result<Vec<(String, Bytes)>>> {
        let rows = self.rows.lock();
        let range = rows.range(from.clone()..to.max(from)).map(|(key, value)| (key.clone(), value.clone()));
        let found: Vec<_> = if reverse { range.rev().take(limit).collect() } else { range.take(limit).collect() };
        std::future::ready(Ok(found)).boxed()
    }

    fn write(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<()>> {
        Box::pin(async move {
            pause().await;
            let result = self.store(changes);
            pause().await;
            result
        })
    }

    fn now_ms(&self) -> u64 {
        self.server.state().now_ms
    }

    fn notify(&self, notice: pb::notice::Notice) {
        self.notices.lock().push(notice);
    }
}
