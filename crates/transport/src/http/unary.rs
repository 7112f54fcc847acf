//! Unary gRPC calls whose messages stay encoded. Tonic's client and server are thus compiled once, and not for each method.

use bytes::{Buf, BufMut, Bytes};
use futures_util::future::BoxFuture;
use stentor_proto::{Message, method::Method};
use tonic::{
    Request, Response, Status,
    body::Body,
    codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder},
    metadata::MetadataMap,
    transport::Channel,
};

/// The response of `GetBackupState` has the revocations of all apps.
const MAX_RESPONSE_BYTES: usize = 256 * 1024 * 1024;
/// The first size of a call's buffers. tonic's 8 KiB miss the allocator's fast path, and most messages are far shorter.
const BUFFER_BYTES: usize = 512;
/// As tonic's default.
const YIELD_BYTES: usize = 32 * 1024;

/// An encoded response.
pub type Reply<'a> = BoxFuture<'a, Result<Bytes, Status>>;

/// Serves one request.
pub fn serve(
    request: http::Request<Body>,
    mut handle: Box<dyn FnMut(Request<Bytes>) -> Reply<'static> + Send>,
) -> BoxFuture<'static, http::Response<Body>> {
    let service = tower::service_fn(move |request| futures_util::TryFutureExt::map_ok(handle(request), Response::new));
    Box::pin(async move { tonic::server::Grpc::new(Raw).unary(service, request).await })
}

/// Calls the method at `path` once.
pub fn call_encoded(channel: Channel, path: &'static str, metadata: MetadataMap, request: Bytes) -> Reply<'static> {
    Box::pin(async move {
        let mut grpc = tonic::client::Grpc::new(channel).max_decoding_message_size(MAX_RESPONSE_BYTES);
        grpc.ready().await.map_err(|error| Status::unknown(format!("Service was not ready: {error}")))?;
        let request = Request::from_parts(metadata, Default::default(), request);
        grpc.unary(request, http::uri::PathAndQuery::from_static(path), Raw).await.map(Response::into_inner)
    })
}

/// Calls a method once.
pub async fn call<M: Method>(
    channel: Channel,
    metadata: MetadataMap,
    request: &M::Request,
) -> Result<M::Response, Status> {
    let response = call_encoded(channel, M::PATH, metadata, request.encode_to_vec().into()).await?;
    M::Response::decode(response).map_err(|error| Status::internal(error.to_string()))
}

/// The codec that leaves messages encoded.
pub struct Raw;

impl Codec for Raw {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, buffer: &mut EncodeBuf<'_>) -> Result<(), Status> {
        buffer.put_slice(&message);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(BUFFER_BYTES, YIELD_BYTES)
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, buffer: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        // This splits the receive buffer and copies nothing.
        Ok(Some(buffer.copy_to_bytes(buffer.remaining())))
    }

    fn buffer_settings(&self) -> BufferSettings {
        BufferSettings::new(BUFFER_BYTES, YIELD_BYTES)
    }
}
