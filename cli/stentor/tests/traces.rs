//! Follows one message through real processes with an OpenTelemetry receiver: every node exports its spans, and they
//! form one trace.

mod calls;

use std::{
    collections::BTreeMap,
    fs::OpenOptions,
    io::{BufRead, BufReader, Read, Write},
    net::{SocketAddr, TcpListener, TcpStream},
    sync::mpsc::{Receiver, Sender, channel},
};

use opentelemetry_proto::tonic::{
    collector::trace::v1::ExportTraceServiceRequest, common::v1::any_value::Value, trace::v1::Span,
};
use stentor_client::{Create, From, Incoming, Message};
use stentor_proto::Message as _;

use crate::support::{DEADLINE, processes::Processes};

/// A span, and the node that told it.
type Told = (String, Span);

/// Takes spans by HTTP, on threads that end with the test.
fn receiver() -> (SocketAddr, Receiver<Told>) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let addr = listener.local_addr().unwrap();
    let (sender, receiver) = channel();
    std::thread::spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let sender = sender.clone();
            std::thread::spawn(move || while take(&stream, &sender).is_some() {});
        }
    });
    (addr, receiver)
}

/// One request; `None` at the end of the connection.
fn take(mut stream: &TcpStream, sender: &Sender<Told>) -> Option<()> {
    let (mut reader, mut length) = (BufReader::new(stream), 0);
    let mut first = String::new();
    reader.read_line(&mut first).ok().filter(|&bytes| bytes > 0)?;
    assert!(first.starts_with("POST /v1/traces "), "{first}");
    loop {
        let mut line = String::new();
        reader.read_line(&mut line).ok()?;
        match line.trim().to_ascii_lowercase().split_once(": ") {
            Some(("content-length", bytes)) => length = bytes.parse().unwrap(),
            Some(_) => {}
            None => break,
        }
    }
    let mut body = vec![0; length];
    reader.read_exact(&mut body).ok()?;
    for of_node in ExportTraceServiceRequest::decode(&body[..]).unwrap().resource_spans {
        let about = of_node.resource.unwrap().attributes.into_iter();
        let name =
            about.filter(|about| about.key == "service.instance.id").find_map(|about| match about.value?.value? {
                Value::StringValue(name) => Some(name),
                _ => None,
            });
        let name = name.unwrap();
        let spans = of_node.scope_spans.into_iter().flat_map(|scope| scope.spans);
        spans.for_each(|span| drop(sender.send((name.clone(), span))));
    }
    stream.write_all(b"HTTP/1.1 200 OK\r\ncontent-type: application/x-protobuf\r\ncontent-length: 0\r\n\r\n").ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_node_tells_its_part_of_a_message_and_of_a_call() {
    let (addr, told) = receiver();
    let cluster = Processes::up(2, 2);
    let nodes = ["broker-1", "broker-2", "broker-3", "gateway-1", "gateway-2"];
    cluster.run(&["cluster", "down"], b"").well();
    for node in nodes {
        let mut config = OpenOptions::new().append(true).open(cluster.config(node)).unwrap();
        write!(config, "\n[traces]\nendpoint = \"http://{addr}\"\none_in = 1\n").unwrap();
    }
    cluster.run(&["cluster", "up"], b"").well();

    let writer = cluster.client("ann", "phone").connect().await.unwrap();
    let elsewhere = cluster.client("ann", "laptop").gateway(cluster.quic("gateway-2"));
    let reader = elsewhere.connect().await.unwrap();
    let tea = writer.create_conversation(Create::group([])).await.unwrap().conversation;
    reader.subscribe(&tea, From::Head).await.unwrap();
    while !matches!(reader.next().await.unwrap(), Incoming::State { .. }) {}
    let sent = writer.send(&tea, Message::text("hello")).await.unwrap();

    let mut spans = BTreeMap::new();
    while spans.len() < 6 {
        let (node, span) = told.recv_timeout(DEADLINE).unwrap_or_else(|_| panic!("only {spans:#?}"));
        let seq = span.attributes.iter().find(|about| about.key == "stentor.seq").unwrap();
        if seq.value.as_ref().unwrap().value == Some(Value::IntValue(sent.seq.0 as i64)) {
            spans.insert(span.name.clone(), (node, span));
        }
    }
    let [send, bundle, commit, apply, fan_out, deliver] =
        ["send", "bundle", "commit", "apply", "fan out", "deliver"].map(|name| &spans[name]);
    assert_eq!(send.0, "gateway-1");
    assert!(fan_out.0.starts_with("broker-") && [bundle, commit, apply].iter().all(|(node, _)| *node == fan_out.0));
    assert!(deliver.0.starts_with("gateway-"), "{}", deliver.0);
    assert!(spans.values().all(|(_, span)| span.trace_id == send.1.trace_id), "{spans:#?}");
    assert!(send.1.parent_span_id.is_empty());
    assert!([bundle, commit, apply, fan_out].iter().all(|(_, span)| span.parent_span_id == send.1.span_id));
    assert_eq!(deliver.1.parent_span_id, fan_out.1.span_id);
    // All on one machine's clock; what is taken back from it may differ by what that took.
    let in_order = [bundle, commit, apply].map(|(_, span)| span.end_time_unix_nano);
    assert!(in_order.is_sorted() && spans.values().all(|(_, s)| s.start_time_unix_nano <= s.end_time_unix_nano));
    writer.close().await;
    reader.close().await;
    Box::pin(calls::a_callers_trace_continues(&cluster, &told, tea.as_str())).await;
}
