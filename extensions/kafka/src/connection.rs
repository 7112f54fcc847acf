//! One connection to a Kafka broker, with one request at a time. After an error or a cancelled request it must be dropped.

use std::{fmt::Display, sync::OnceLock, time::Duration};

use bytes::Bytes;
use futures_util::FutureExt;
use kafka_protocol::{
    ResponseError,
    messages::{
        ApiKey, ApiVersionsRequest, ApiVersionsResponse, MetadataRequest, MetadataResponse, ProduceRequest,
        ProduceResponse, RequestHeader, ResponseHeader, SaslAuthenticateRequest, SaslAuthenticateResponse,
        SaslHandshakeRequest, SaslHandshakeResponse, TopicName,
        metadata_request::MetadataRequestTopic,
        produce_request::{PartitionProduceData, TopicProduceData},
    },
    protocol::{Decodable, Encodable, HeaderVersion, StrBytes},
};
use rsasl::prelude::{Mechname, SASLClient, SASLConfig};
use stentor_proto::v1::{KafkaSink, SaslMechanism};
use stentor_transport::{
    outbound::Outbound,
    tcp::{ClientIdentity, Connector, Stream},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    time::{Instant, timeout},
};

use crate::layout::{self, Field};

/// For connecting, and for each request.
const TIMEOUT: Duration = Duration::from_secs(15);
/// How long a leader waits for its replicas. It is below [`TIMEOUT`], so that a stuck partition does not look like a dead broker.
const REPLICATION_TIMEOUT_MS: i32 = 10_000;
/// Below the usual idle timeouts of load balancers and lifetimes of SASL sessions.
const MAX_AGE: Duration = Duration::from_secs(180);
const MAX_RESPONSE_BYTES: u32 = 4 << 20;

pub(super) fn text(error: impl Display) -> String {
    error.to_string()
}

async fn with_timeout<T>(work: impl Future<Output = Result<T, String>>) -> Result<T, String> {
    timeout(TIMEOUT, work).await.unwrap_or_else(|_| Err(format!("no response within {} s", TIMEOUT.as_secs())))
}

/// Opens authenticated connections for one sink.
pub(super) struct Dialer {
    pub(super) sink: KafkaSink,
    outbound: Outbound,
    connector: OnceLock<Connector>,
}

impl Dialer {
    pub(super) fn new(sink: KafkaSink, outbound: Outbound) -> Self {
        Self { sink, outbound, connector: OnceLock::new() }
    }

    fn connector(&self) -> Result<&Connector, String> {
        let KafkaSink { tls, client_certificate, client_key, .. } = &self.sink;
        if !*tls || self.connector.get().is_some() {
            return Ok(self.connector.get_or_init(Connector::default));
        }
        let identity = (!client_key.is_empty()).then(|| ClientIdentity::from_pem(client_certificate, client_key));
        let connector = Connector::with_tls(&self.outbound, identity.transpose()?)?;
        Ok(self.connector.get_or_init(|| connector))
    }

    pub(super) async fn connect(&self, address: &str) -> Result<Connection, String> {
        let connector = self.connector()?;
        let stream = with_timeout(Box::pin(async { connector.connect(address).await.map_err(text) })).await?;
        let topic = TopicName(StrBytes::from_string(self.sink.topic.clone()));
        let versions = ApiVersionsResponse::default();
        let mut connection = Connection { stream, topic, versions, correlation_id: 0, opened: Instant::now() };
        connection.versions =
            connection.call(ApiKey::ApiVersions, 0, ApiVersionsRequest::default(), layout::API_VERSIONS).await?;
        connection.authenticate(&self.sink).await.map_err(|error| format!("SASL: {error}"))?;
        Ok(connection)
    }
}

pub(super) struct Connection {
    stream: Box<dyn Stream>,
    topic: TopicName,
    versions: ApiVersionsResponse,
    correlation_id: i32,
    opened: Instant,
}

impl Connection {
    /// An idle connection has something to read only if the peer has closed it.
    pub(super) fn is_reusable(&mut self) -> bool {
        self.opened.elapsed() < MAX_AGE && self.stream.read_u8().now_or_never().is_none()
    }

    pub(super) async fn metadata(&mut self) -> Result<MetadataResponse, String> {
        let topic = MetadataRequestTopic::default().with_name(Some(self.topic.clone()));
        let request = MetadataRequest::default().with_topics(Some(vec![topic])).with_allow_auto_topic_creation(false);
        let version = self.version(ApiKey::Metadata, 4, 4)?;
        self.call(ApiKey::Metadata, version, request, layout::METADATA).await
    }

    /// Writes a record batch with `acks=all`.
    pub(super) async fn produce(&mut self, partition: u32, batch: Bytes) -> Result<ProduceResponse, String> {
        let data = PartitionProduceData::default().with_index(partition as i32).with_records(Some(batch));
        let topic = TopicProduceData::default().with_name(self.topic.clone()).with_partition_data(vec![data]);
        let request = ProduceRequest::default().with_acks(-1).with_timeout_ms(REPLICATION_TIMEOUT_MS);
        let version = self.version(ApiKey::Produce, 3, 7)?;
        self.call(ApiKey::Produce, version, request.with_topic_data(vec![topic]), layout::produce(version)).await
    }

    /// The highest version that both sides support.
    fn version(&self, key: ApiKey, min: i16, max: i16) -> Result<i16, String> {
        let offered = self.versions.api_keys.iter().find(|it| it.api_key == key as i16);
        let shared = offered.filter(|it| it.min_version <= max && it.max_version >= min);
        shared.map(|it| it.max_version.min(max)).ok_or_else(|| format!("{key:?} v{min} to v{max} is not supported"))
    }

    async fn authenticate(&mut self, sink: &KafkaSink) -> Result<(), String> {
        let name = match sink.sasl() {
            SaslMechanism::Unspecified => return Ok(()),
            SaslMechanism::Plain => "PLAIN",
            SaslMechanism::ScramSha256 => "SCRAM-SHA-256",
            SaslMechanism::ScramSha512 => "SCRAM-SHA-512",
        };
        let check = |code: i16| ResponseError::try_from_code(code).map_or(Ok(()), |error| Err(text(error)));
        let request = SaslHandshakeRequest::default().with_mechanism(StrBytes::from_static_str(name));
        let response: SaslHandshakeResponse =
            self.call(ApiKey::SaslHandshake, 1, request, layout::SASL_HANDSHAKE).await?;
        check(response.error_code)?;
        let config = SASLConfig::with_credentials(None, sink.username.clone(), sink.password.clone()).map_err(text)?;
        let mechanism = Mechname::parse(name.as_bytes()).map_err(text)?;
        let mut session = SASLClient::new(config).start_suggested(&[mechanism]).map_err(text)?;
        let (version, mut challenge) = (self.version(ApiKey::SaslAuthenticate, 0, 1)?, None::<Bytes>);
        loop {
            let mut message = Vec::new();
            let state = session.step(challenge.as_deref(), &mut message).map_err(text)?;
            if state.has_sent_message() {
                let request = SaslAuthenticateRequest::default().with_auth_bytes(message.into());
                let response: SaslAuthenticateResponse =
                    self.call(ApiKey::SaslAuthenticate, version, request, &[]).await?;
                check(response.error_code)?;
                challenge = Some(response.auth_bytes);
            }
            if state.is_finished() {
                return Ok(());
            }
        }
    }

    async fn call<Q, R>(
        &mut self,
        key: ApiKey,
        version: i16,
        request: Q,
        response_layout: &[Field],
    ) -> Result<R, String>
    where
        Q: Encodable + HeaderVersion,
        R: Decodable + HeaderVersion,
    {
        self.correlation_id = self.correlation_id.wrapping_add(1);
        let header = RequestHeader::default()
            .with_request_api_key(key as i16)
            .with_request_api_version(version)
            .with_correlation_id(self.correlation_id)
            .with_client_id(Some(StrBytes::from_static_str("stentor")));
        let mut frame = vec![0_u8; 4];
        header.encode(&mut frame, Q::header_version(version)).map_err(text)?;
        request.encode(&mut frame, version).map_err(text)?;
        let length = frame.len() as u32 - 4;
        frame[..4].copy_from_slice(&length.to_be_bytes());
        let mut response = with_timeout(self.exchange(&frame)).await?;
        let header = ResponseHeader::decode(&mut response, R::header_version(version)).map_err(text)?;
        if header.correlation_id != self.correlation_id {
            return Err("the response belongs to another request".to_owned());
        }
        layout::skip(response_layout, &response).ok_or("the response is damaged")?;
        R::decode(&mut response, version).map_err(text)
    }

    async fn exchange(&mut self, frame: &[u8]) -> Result<Bytes, String> {
        let closed = |error: std::io::Error| format!("the connection was closed: {error}");
        self.stream.write_all(frame).await.map_err(closed)?;
        self.stream.flush().await.map_err(closed)?;
        let length = self.stream.read_u32().await.map_err(closed)?;
        if length > MAX_RESPONSE_BYTES {
            return Err("the response is not in Kafka's protocol; the listener may need TLS".to_owned());
        }
        let mut response = vec![0; length as usize];
        self.stream.read_exact(&mut response).await.map_err(closed)?;
        Ok(response.into())
    }
}
