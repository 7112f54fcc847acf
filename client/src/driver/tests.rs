//! The size of the client's task.

use stentor_transport::{Host, pki::Pki, tls::ClientTls};

use super::*;
use crate::MemoryCursors;

#[test]
fn an_idle_client_costs_little_beside_its_connection() {
    let dir = tempfile::tempdir().unwrap();
    let pki = Pki::create(dir.path()).unwrap();
    let dialer = Dialer::new(vec!["localhost:1".into()], ClientTls::public(pki.ca_path()).unwrap(), Host::real());
    let (config, store) = (Config::default(), Arc::new(MemoryCursors::new()));
    let shared = Arc::new(Shared::new(config.credit_bytes, Host::real(), None));
    let ((_commands, receiver), (first, _welcomed)) = (mpsc::channel(1), oneshot::channel());
    let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
    let _inside = runtime.enter();
    let driver = Driver::new(config, dialer, TokenSource::Fixed("token".into()), store, shared, receiver, Some(first));
    let (task, command) = (size_of_val(&driver.run()), size_of::<Command>());
    // 29 kB are the connection's own.
    assert!(task <= 6 * 1024, "the task holds {task} bytes");
    assert!(command <= 64, "a channel holds 32 of {command} bytes");
}
