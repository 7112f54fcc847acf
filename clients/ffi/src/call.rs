//! Calls any unary method with the API's JSON, so that a new method needs no change of the bindings.

use std::{collections::HashMap, marker::PhantomData, sync::LazyLock, time::Duration};

use futures_util::{FutureExt, future::BoxFuture};
use prost_reflect::{DescriptorPool, DynamicMessage, MessageDescriptor, MethodDescriptor};
use stentor_client::{self as sdk, Client, ClientId, DeviceId, Epoch, Seq, SignalOptions, Version, rpc};
use stentor_proto::{
    Message,
    method::{self, Method, Retry, messages},
    reason::Reason,
    v1::{self, request::Call, response},
};

use crate::{
    client::{NativeClient, conversation_id},
    error::{NativeError, Result},
    messages::Outgoing,
    people::user_id,
};

/// Makes a call with encoded messages.
type Caller = fn(Client, Vec<u8>) -> BoxFuture<'static, Result<Vec<u8>>>;

struct Entry {
    descriptor: MethodDescriptor,
    caller: Caller,
    retry: Retry,
}

/// By `Service/Method`.
static METHODS: LazyLock<HashMap<&'static str, Entry>> = LazyLock::new(|| {
    struct Table(DescriptorPool, HashMap<&'static str, Entry>);
    impl method::Visitor for Table {
        fn visit<M: Method>(&mut self) {
            let Some((service, name)) = M::PATH.trim_start_matches('/').split_once('/') else { return };
            let found = self.0.get_service_by_name(service).and_then(|it| it.methods().find(|it| it.name() == name));
            let entry = found.map(|descriptor| Entry { descriptor, caller: call::<M>, retry: M::RETRY });
            self.1.extend(entry.map(|entry| (M::PATH.trim_start_matches("/stentor.v1."), entry)));
        }
    }
    let mut table = Table(DescriptorPool::decode(stentor_proto::DESCRIPTORS).unwrap_or_default(), HashMap::new());
    method::visit_all(&mut table);
    table.1
});

/// `M` as a method of the SDK. Its calls pass through the store and the encryption like any other.
struct Live<M>(PhantomData<fn() -> M>);

impl<M: Method> Method for Live<M> {
    type Request = M::Request;
    type Response = M::Response;
    const PATH: &'static str = M::PATH;
    const RETRY: Retry = M::RETRY;

    fn key(request: &mut M::Request) -> Option<method::Key<'_>> {
        M::key(request)
    }

    fn conversation(request: &M::Request) -> Option<&str> {
        M::conversation(request)
    }

    fn into_call(request: M::Request) -> Call {
        M::into_call(request)
    }

    fn from_result(result: response::Result) -> Option<M::Response> {
        M::from_result(result)
    }
}

impl<M: Method> rpc::Method for Live<M> {
    type Input = M::Request;
    type Output = M::Response;
}

fn call<M: Method>(client: Client, request: Vec<u8>) -> BoxFuture<'static, Result<Vec<u8>>> {
    async move { Ok(client.call::<Live<M>>(decode(&request)?).await?.encode_to_vec()) }.boxed()
}

fn malformed(message: impl ToString) -> NativeError {
    Reason::Malformed.with(format!("{:.300}", message.to_string())).into()
}

fn decode<T: Message + Default>(bytes: &[u8]) -> Result<T> {
    T::decode(bytes).map_err(malformed)
}

fn from_json(of: MessageDescriptor, json: &str) -> Result<Vec<u8>> {
    let mut reader = serde_json::Deserializer::from_str(json);
    let message = DynamicMessage::deserialize(of, &mut reader).map_err(malformed)?;
    reader.end().map_err(malformed)?;
    Ok(message.encode_to_vec())
}

fn to_json(of: MessageDescriptor, bytes: &[u8]) -> Result<String> {
    serde_json::to_string(&DynamicMessage::decode(of, bytes).map_err(malformed)?).map_err(malformed)
}

/// A gateway sends events to a device as records; JSON has them by field.
async fn history(client: Client, request: Vec<u8>) -> Result<Vec<u8>> {
    let request: v1::HistoryRequest = decode(&request)?;
    let conversation = request.conversation.clone();
    let page = client.call::<Live<messages::History>>(request).await?;
    let events =
        stentor_proto::event::of_page(client.identity().map_or("", |me| me.app.as_str()), &conversation, &page)?;
    Ok(v1::HistoryResponse { events, items: Vec::new(), related: Vec::new(), ..page }.encode_to_vec())
}

/// Only the SDK's own method encrypts a signal. It reports no refusal, so other signals are plain calls.
async fn signal(client: Client, request: Vec<u8>) -> Result<Vec<u8>> {
    let signal: v1::Signal = decode(&request)?;
    let conversation = conversation_id(&signal.conversation)?;
    if !client.keys().is_encrypted(&conversation).await? {
        return call::<messages::Signal>(client, request).await;
    }
    let mut options = SignalOptions::default();
    options.to_user = (!signal.to_user.is_empty()).then(|| user_id(&signal.to_user)).transpose()?;
    options.to_device =
        (!signal.to_device.is_empty()).then(|| DeviceId::from_field("to_device", &signal.to_device)).transpose()?;
    client.signal_with(&conversation, signal.content_type, signal.body, options).await?;
    Ok(Vec::new())
}

fn outgoing(send: v1::Send) -> Result<Outgoing> {
    if send.send_no > 0 || send.done_no > 0 {
        return Err(malformed("the client numbers its sends itself: leave out `sendNo` and `doneNo`"));
    } else if !send.text.is_empty() && !send.body.is_empty() {
        return Err(malformed("a message has either `text` or `body`"));
    }
    let message = sdk::Message {
        kind: sdk::EventKind::try_from(send.kind).map_err(|_| Reason::BadKind.refusal())?,
        content_type: send.content_type,
        body: if send.text.is_empty() { send.body } else { send.text.into() },
        client_id: (!send.client_id.is_empty())
            .then(|| ClientId::from_field("client_id", send.client_id))
            .transpose()?,
        first_try_ms: send.first_try_ms,
        sent_at_ms: send.sent_at_ms,
        expect_version: send.expect_version.map(Version),
        expect_epoch: send.expect_epoch.map(Epoch),
    };
    let options = sdk::SendOptions {
        reply_to: (send.reply_to > 0).then_some(Seq(send.reply_to)),
        entities: send.entities.into_iter().map(Into::into).collect(),
        vanish_after: (send.vanish_after_ms > 0).then(|| Duration::from_millis(send.vanish_after_ms)),
        vanish_from_read: send.vanish_from_read,
    };
    let mut extras = sdk::Extras::default();
    (extras.fields, extras.files, extras.silent, extras.system) = (send.fields, send.files, send.silent, send.system);
    Ok(Outgoing(message, options, extras))
}

impl NativeClient {
    /// A send goes through the outbox.
    async fn send_encoded(&self, request: &[u8]) -> Result<Vec<u8>> {
        let send: v1::Send = decode(request)?;
        let conversation = send.conversation.clone();
        let (sent, _) = self.core().send(conversation_id(&conversation)?, outgoing(send)?).await?;
        let (seq, send_no, stamp_ms) = (sent.seq.0, sent.send_no.0, sent.stamp_ms.0);
        Ok(v1::Sent { conversation, seq, send_no, stamp_ms, repeat: sent.repeat, more: 0 }.encode_to_vec())
    }
}

#[uniffi::export]
impl NativeClient {
    pub async fn call(&self, method: String, json: String) -> Result<String> {
        let unknown = || malformed(format!("`{method:.100}` is not a unary method such as `Conversations/Show`"));
        let Entry { descriptor, caller, retry } = METHODS.get(method.as_str()).ok_or_else(unknown)?;
        let request = from_json(descriptor.input(), &json)?;
        let response = match method.as_str() {
            "Messages/Send" => self.send_encoded(&request).await?,
            "Messages/History" => self.run(|client| history(client, request)).await?,
            "Messages/Signal" => self.run(|client| signal(client, request)).await?,
            _ if *retry == Retry::Read => self.run(|client| caller(client, request)).await?,
            _ => self.change(|client| caller(client, request)).await?,
        };
        to_json(descriptor.output(), &response)
    }
}
