//! `stentor_mls::Device` as a WebAssembly module for the TypeScript SDK. One instance is one device. The host starts
//! operations and replies to the device's requests; after each such input, all operations run until they wait.

mod abi;
mod host;

use std::{cell::RefCell, collections::BTreeMap, fmt::Display, rc::Rc, sync::Arc};

use futures_executor::LocalPool;
use futures_util::{
    future::{AbortHandle, abortable},
    task::LocalSpawnExt,
};
use prost::Message;
use stentor_mls::{Device, Error, Result};
use stentor_proto::v1::{Events, Request, Response};

use crate::abi::{Out, Parts, emit};

// The kinds of messages from the host. Each of the first five is an operation, which ends with `Out::Done`.
const OPEN: u32 = 0;
const CALL: u32 = 1;
const SEND: u32 = 2;
const RECEIVE: u32 = 3;
const VIEW: u32 = 4;
/// Drops an operation.
const CANCEL: u32 = 5;
const REPLY: u32 = 6;

// The first part of a result or a reply.
const OK: u8 = 0;
const REFUSED: u8 = 1;
const LOST: u8 = 2;
const STORAGE: u8 = 3;

thread_local! {
    static POOL: RefCell<LocalPool> = RefCell::new(LocalPool::new());
    static RUNNING: RefCell<BTreeMap<u32, AbortHandle>> = const { RefCell::new(BTreeMap::new()) };
    static DEVICE: RefCell<Option<Rc<Device>>> = const { RefCell::new(None) };
}

fn handle(kind: u32, id: u32, parts: Parts) {
    match kind {
        REPLY => host::reply(id, parts),
        CANCEL => RUNNING.with_borrow_mut(|running| running.remove(&id)).iter().for_each(AbortHandle::abort),
        _ => start(kind, id, parts),
    }
    POOL.with_borrow_mut(LocalPool::run_until_stalled);
}

fn start(kind: u32, id: u32, parts: Parts) {
    let (operation, handle) = abortable(run(kind, parts));
    RUNNING.with_borrow_mut(|running| running.insert(id, handle));
    let task = async move {
        let Ok(result) = operation.await else { return };
        RUNNING.with_borrow_mut(|running| running.remove(&id));
        let (status, body) = match result {
            Ok(body) => (OK, body),
            Err(Error::Refused(refusal)) => (REFUSED, refusal.encode_to_vec()),
            Err(Error::Lost(why)) => (LOST, why.into()),
            Err(Error::Storage(why)) => (STORAGE, why.into()),
        };
        emit(Out::Done, id, [Some([status].as_slice()), Some(body.as_slice())]);
    };
    // It fails only after the pool is dropped.
    let _ = POOL.with_borrow(|pool| pool.spawner().spawn_local(task));
}

async fn run(kind: u32, mut parts: Parts) -> Result<Vec<u8>> {
    if kind == OPEN {
        return open(parts).await.map(|()| Vec::new());
    }
    let device = DEVICE.with_borrow(Clone::clone).ok_or_else(|| malformed("the device is not open"))?;
    Ok(match kind {
        CALL => {
            let call = decode::<Request>(&mut parts)?.call.ok_or_else(|| malformed("a request has no call"))?;
            Response { result: Some(device.call(call).await?), ..Response::default() }.encode_to_vec()
        }
        SEND => device.send(decode(&mut parts)?).await?.encode_to_vec(),
        RECEIVE => {
            let Events { conversation, items } = decode(&mut parts)?;
            Events { items: device.receive(&conversation, items).await?, conversation }.encode_to_vec()
        }
        VIEW => device.view(decode(&mut parts)?).await?.encode_to_vec(),
        _ => return Err(malformed(format_args!("there is no operation {kind}"))),
    })
}

async fn open(mut parts: Parts) -> Result<()> {
    std::panic::set_hook(Box::new(|panic| emit(Out::Panic, 0, [Some(panic.to_string().as_bytes())])));
    let [app, user, device] = std::array::from_fn(|_| parts.text().unwrap_or_default());
    DEVICE.set(Some(Rc::new(Device::open(Arc::new(host::JavaScript), &app, &user, &device).await?)));
    Ok(())
}

fn decode<M: Message + Default>(parts: &mut Parts) -> Result<M> {
    M::decode(parts.bytes().unwrap_or_default()).map_err(malformed)
}

fn malformed(why: impl Display) -> Error {
    Error::refused("MALFORMED", why)
}
