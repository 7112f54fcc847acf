//! Test fixtures: a small cluster of scripted brokers over real TLS, and devices that speak raw frames over real QUIC.

#![allow(dead_code, clippy::unwrap_used, clippy::panic)]

mod broker;
mod device;
mod serving;

use std::{
    net::SocketAddr,
    sync::Arc,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

pub(crate) use broker::World;
pub(crate) use device::Device;
use device::hello;
pub(crate) use serving::Broker;
use stentor_flow::limits;
use stentor_gateway::{
    Gateway,
    config::{BrokerAddress, GatewayConfig, GatewayLimits},
};
use stentor_proto::{
    ids::{AppId, BrokerId, DeviceId, UserId},
    v1,
};
use stentor_transport::{
    Address,
    assets::File,
    pki::Pki,
    tls::ClientTls,
    token::{Claims, generate_key, mint},
};
use tempfile::TempDir;

/// Until a condition must hold.
pub(crate) const PATIENCE: Duration = Duration::from_secs(20);

pub(crate) struct Cluster {
    pub(crate) world: Arc<World>,
    pub(crate) brokers: Vec<Broker>,
    pub(crate) gateway: Gateway,
    pub(crate) quic: SocketAddr,
    pub(crate) tls: ClientTls,
    private_pem: String,
    _dir: TempDir,
}

impl Cluster {
    pub(crate) async fn start() -> Self {
        Self::with(2, |_| {}).await
    }

    /// One that has a conversation with so many events.
    pub(crate) async fn with_conversation(conversation: &str, participants: &[&str], events: usize) -> Self {
        let cluster = Self::start().await;
        cluster.world.create(conversation, participants, events);
        cluster
    }

    /// The same with ann as the only participant, and her phone, which was welcomed.
    pub(crate) async fn with_ann_in(conversation: &str, events: usize) -> (Self, Device) {
        let cluster = Self::with_conversation(conversation, &["ann"], events).await;
        let phone = cluster.device("ann", "phone").await;
        (cluster, phone)
    }

    pub(crate) async fn with(brokers: u32, change: impl FnOnce(&mut GatewayLimits)) -> Self {
        Self::build(brokers, |config| change(&mut config.limits)).await
    }

    pub(crate) async fn configured(change: impl FnOnce(&mut GatewayConfig)) -> Self {
        Self::build(2, change).await
    }

    async fn build(brokers: u32, change: impl FnOnce(&mut GatewayConfig)) -> Self {
        let dir = TempDir::new().unwrap();
        let pki = Pki::create(dir.path()).unwrap();
        let (private_pem, public_pem) = generate_key().unwrap();
        let world = World::new(brokers, &public_pem);
        let mut addresses = Vec::new();
        let mut running = Vec::new();
        for n in 1..=brokers {
            let files = pki.issue(&format!("broker-{n}"), dir.path()).unwrap();
            let broker = Broker::start(BrokerId(n), world.clone(), &files);
            addresses.push(BrokerAddress {
                broker: BrokerId(n),
                name: format!("broker-{n}"),
                peer_addr: broker.addr.into(),
            });
            running.push(broker);
        }
        let limits = GatewayLimits { drain_ms: 100, ..GatewayLimits::default() };
        let any: Address = "127.0.0.1:0".parse().unwrap();
        let tls = pki.issue("gateway-1", dir.path()).unwrap();
        let mut config = GatewayConfig {
            development: true,
            limits,
            ..GatewayConfig::new("gateway-1".into(), any.clone(), any, addresses, tls)
        };
        change(&mut config);
        let gateway = stentor_gateway::start(config, &assets(), &[]).await.unwrap();
        gateway.ready(PATIENCE).await.unwrap();
        let tls = ClientTls::public(pki.ca_path()).unwrap();
        let quic = gateway.addresses().quic;
        Self { world, brokers: running, gateway, quic, tls, private_pem, _dir: dir }
    }

    pub(crate) fn token(&self, user: &str, device: &str) -> String {
        self.token_of("app", user, Some(device), 3_600)
    }

    pub(crate) fn token_of(&self, app: &str, user: &str, device: Option<&str>, seconds: i64) -> String {
        token(&self.private_pem, app, user, device, seconds)
    }

    /// A device that was welcomed.
    pub(crate) async fn device(&self, user: &str, device: &str) -> Device {
        self.device_with(user, device, [device.len() as u8; 16]).await
    }

    pub(crate) async fn device_with(&self, user: &str, device: &str, nonce: [u8; 16]) -> Device {
        let mut connected = self.connect().await;
        connected.hello(self.token(user, device), nonce).await;
        connected.welcome().await;
        connected
    }

    /// A user's second device, which takes frames of any length.
    pub(crate) async fn device_of_long_frames(&self, user: &str) -> Device {
        let mut device = self.connect().await;
        device.reader.set_max_frame_bytes(limits::MAX_CLIENT_FRAME_BYTES);
        let max_frame_bytes = limits::MAX_CLIENT_FRAME_BYTES as u32;
        device.send(v1::Hello { max_frame_bytes, ..hello(self.token(user, "tablet"), [9; 16]) }).await;
        device.welcome().await;
        device
    }

    /// A device that said nothing yet.
    pub(crate) async fn connect(&self) -> Device {
        Device::connect(self.quic, &self.tls).await
    }

    /// A counter of the gateway, read as Prometheus would.
    pub(crate) async fn metric(&self, name: &str) -> f64 {
        let text = http_get(self.gateway.addresses().http, "/metrics").await;
        let line = text.lines().find(|line| line.split(' ').next() == Some(name));
        line.unwrap_or_else(|| panic!("no {name} in {text}")).rsplit(' ').next().unwrap().parse().unwrap()
    }

    pub(crate) async fn status(&self, path: &str) -> String {
        http_get(self.gateway.addresses().http, path).await.lines().next().unwrap().to_owned()
    }
}

pub(crate) fn token(private_pem: &str, app: &str, user: &str, device: Option<&str>, seconds: i64) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs() as i64;
    let claims = Claims {
        app: AppId::new(app).unwrap(),
        user: UserId::new(user).unwrap(),
        device: device.map(|device| DeviceId::new(device).unwrap()),
        admin: false,
        expires_s: (now + seconds) as u64,
    };
    mint(private_pem, "kid-1", &claims).unwrap()
}

/// A send whose body is its number.
pub(crate) fn send(conversation: &str, send_no: u64) -> v1::Send {
    v1::Send { conversation: conversation.into(), send_no, body: send_no.to_string().into(), ..Default::default() }
}

pub(crate) fn moved(cursors: &[(&str, u64)]) -> v1::MoveCursors {
    let cursor = |&(conversation, seq): &(&str, u64)| v1::Cursor { conversation: conversation.into(), seq };
    v1::MoveCursors { delivered: cursors.iter().map(cursor).collect(), read: vec![] }
}

async fn http_get(addr: SocketAddr, path: &str) -> String {
    use tokio::io::{AsyncReadExt, AsyncWriteExt};
    let mut stream = tokio::net::TcpStream::connect(addr).await.unwrap();
    let request = format!("GET {path} HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
    stream.write_all(request.as_bytes()).await.unwrap();
    let mut answer = String::new();
    stream.read_to_string(&mut answer).await.unwrap();
    answer
}

/// Waits for a condition; a deadline, not a pause, ends a test that fails.
pub(crate) async fn until(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    let waited = tokio::time::timeout(PATIENCE, async {
        while !condition().await {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    });
    waited.await.unwrap_or_else(|_| panic!("{what} never came true"));
}

/// An empty asset for each file of `web/dist`.
pub(crate) fn assets() -> Vec<File> {
    let mut assets = Vec::new();
    for folder in ["/", "/chat/", "/console/"] {
        let built = std::fs::read_dir(format!("{}/../web/dist{folder}", env!("CARGO_MANIFEST_DIR"))).unwrap();
        for file in built.map(Result::unwrap).filter(|file| file.path().is_file()) {
            let path: &str = format!("{folder}{}", file.file_name().display()).leak();
            assets.push(File { path, bytes: b"", is_for_anybody: path.starts_with("/stentor") });
        }
    }
    assets
}
