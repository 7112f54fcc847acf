//! The device's host: each request and each access to the store is a message to JavaScript, which replies later.

use std::{
    cell::{Cell, RefCell},
    collections::BTreeMap,
};

use bytes::Bytes;
use futures_channel::oneshot;
use futures_util::future::BoxFuture;
use prost::Message;
use stentor_mls::{Change, Error, Host, Result, Scan, pb};
use stentor_proto::v1::{Request, Response, request::Call, response};

use crate::{
    LOST, OK, REFUSED,
    abi::{Out, Parts, emit},
    decode, malformed,
};

thread_local! {
    static LAST_ID: Cell<u32> = const { Cell::new(0) };
    static WAITING: RefCell<BTreeMap<u32, oneshot::Sender<Parts>>> = const { RefCell::new(BTreeMap::new()) };
}

pub(crate) fn reply(id: u32, parts: Parts) {
    if let Some(sender) = WAITING.with_borrow_mut(|waiting| waiting.remove(&id)) {
        let _ = sender.send(parts);
    }
}

/// Cancels a message if its future is dropped before the reply.
struct Pending(u32);

impl Drop for Pending {
    fn drop(&mut self) {
        if WAITING.with_borrow_mut(|waiting| waiting.remove(&self.0)).is_some() {
            emit(Out::Cancel, self.0, []);
        }
    }
}

/// Sends a message, and returns the parts that follow the status of its reply.
async fn ask(kind: Out, parts: Vec<Option<Bytes>>) -> Result<Parts> {
    let pending = Pending(LAST_ID.replace(LAST_ID.get().wrapping_add(1)));
    let (sender, receiver) = oneshot::channel();
    WAITING.with_borrow_mut(|waiting| waiting.insert(pending.0, sender));
    emit(kind, pending.0, parts.iter().map(Option::as_deref));
    let mut reply = receiver.await.map_err(malformed)?;
    match reply.bytes().as_deref() {
        Some([OK]) => Ok(reply),
        Some([REFUSED]) => Err(Error::Refused(decode(&mut reply)?)),
        Some([LOST]) => Err(Error::Lost(reply.text().unwrap_or_default())),
        _ => Err(Error::Storage(reply.text().unwrap_or_default())),
    }
}

pub(crate) struct JavaScript;

impl Host for JavaScript {
    fn call(&self, call: Call) -> BoxFuture<'_, Result<response::Result>> {
        Box::pin(async move {
            let request = Request { call: Some(call), ..Request::default() }.encode_to_vec();
            let response: Response = decode(&mut ask(Out::Call, vec![Some(request.into())]).await?)?;
            response.result.ok_or_else(|| malformed("a response has no result"))
        })
    }

    fn get(&self, key: String) -> BoxFuture<'_, Result<Option<Bytes>>> {
        Box::pin(async move { Ok(ask(Out::Get, vec![Some(key.into())]).await?.bytes()) })
    }

    fn scan(&self, scan: Scan) -> BoxFuture<'_, Result<Vec<(String, Bytes)>>> {
        Box::pin(async move {
            let texts = [scan.from, scan.to, scan.limit.to_string(), scan.reverse.to_string()];
            let mut rows = ask(Out::Scan, texts.map(|text| Some(text.into())).into()).await?;
            Ok(std::iter::from_fn(|| rows.text().zip(rows.bytes())).collect())
        })
    }

    fn write(&self, changes: Vec<Change>) -> BoxFuture<'_, Result<()>> {
        let parts = changes.into_iter().flat_map(|(key, value)| [Some(key.into()), value]).collect();
        Box::pin(async move { ask(Out::Write, parts).await.map(drop) })
    }

    fn now_ms(&self) -> u64 {
        web_time::now_ms() as u64
    }

    fn notify(&self, notice: pb::notice::Notice) {
        let mut message = pb::Notice::default();
        message.notice = Some(notice);
        emit(Out::Notice, 0, [Some(message.encode_to_vec().as_slice())]);
    }
}
