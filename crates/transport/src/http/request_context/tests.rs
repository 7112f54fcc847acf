//! Tests the headers of a request's context, and what it reports to its span.

use super::*;

const PARENT: &str = "00-000000000000000a000000000000000b-000000000000000c-01";
const CONTEXT: TraceContext = TraceContext { trace_high: 10, trace_low: 11, span: 12 };

fn request(headers: &[(&str, &str)]) -> Arc<RequestContext> {
    let builder = Request::post("/stentor.v1.Messages/Send");
    let builder = headers.iter().fold(builder, |builder, (name, value)| builder.header(*name, value.as_bytes()));
    RequestContext::of(&builder.body(()).unwrap(), true).unwrap()
}

#[derive(Clone, Default)]
struct Failures(Arc<Mutex<Vec<String>>>);

impl OpenSpan for Failures {
    fn context(&self) -> TraceContext {
        CONTEXT
    }

    fn admit_child(&self) -> bool {
        true
    }

    fn fail(&self, reason: &str, _: bool) {
        self.0.lock().push(reason.to_owned());
    }
}

#[test]
fn an_invalid_id_is_replaced_and_a_node_gets_none() {
    for id in ["a", "Root=1-5f:x/y+z_.", "x".repeat(128).as_str()] {
        assert_eq!(request(&[(REQUEST_ID, id)]).id(), id);
    }
    for id in ["", "two words", "a\"b", "ä", "x".repeat(129).as_str()] {
        assert_eq!(request(&[(REQUEST_ID, id)]).id().len(), 16, "{id}");
    }
    assert_ne!(request(&[]).id(), request(&[]).id());
    assert!(RequestContext::of(&Request::new(()), false).is_none());
}

#[test]
fn only_one_valid_and_sampled_traceparent_is_continued() {
    let parent = |value: &str| request(&[("traceparent", value)]).sampled_parent();
    for valid in [PARENT.to_owned(), PARENT.replace("-01", "-03"), format!("01{}-more", &PARENT[2..])] {
        assert_eq!(parent(&valid), Some(CONTEXT), "{valid}");
    }
    let changes = [("-01", "-00"), ("-01", "-01-more"), ("-01", "-+1"), ("00-", "ff-"), ("c", "0"), ("a", "A")];
    for (from, to) in changes {
        assert_eq!(parent(&PARENT.replace(from, to)), None, "{to}");
    }
    assert_eq!(parent(&PARENT.replace(['a', 'b'], "0")), None);
    assert!((0..PARENT.len()).all(|length| parent(&PARENT[..length]).is_none()));
    assert_eq!(request(&[("traceparent", PARENT); 2]).sampled_parent(), None);
}

#[test]
fn a_traced_request_has_a_bounded_number_of_children() {
    let request = request(&[]);
    assert_eq!(request.enter(child_trace), None);
    request.set_span(Box::new(Failures::default()));
    assert_eq!((0..1_000).filter_map(|_| request.enter(child_trace)).count(), 256);
    let headers = request.enter(|| outgoing(())).into_parts().0.into_headers();
    assert_eq!(headers["traceparent"], PARENT);
    assert_eq!(headers[REQUEST_ID], request.id());
}

#[test]
fn refused_and_cancelled_requests_fail_once() {
    let failures = Failures::default();
    let [served, refused, cancelled] = [(); 3].map(|()| request(&[]));
    for request in [&served, &refused, &cancelled] {
        request.set_span(Box::new(failures.clone()));
    }
    served.respond(&mut Response::new(()));
    refused.fail(&crate::status::from_refusal(&stentor_proto::reason::Reason::Unavailable.refusal()));
    refused.respond(&mut Response::builder().status(503).body(()).unwrap());
    drop((served, refused, cancelled));
    assert_eq!(*failures.0.lock(), ["UNAVAILABLE", "CANCELLED"]);
}

#[test]
fn no_secret_of_a_path_is_logged() {
    assert_eq!(logged_method("/stentor.v1.Messages/Send"), Some("stentor.v1.Messages/Send"));
    assert_eq!(logged_method("/bot1:secret/getMe"), Some("/bot"));
    assert_eq!(logged_method("/stentor.example/bot1:secret/getMe"), None);
    assert_eq!(logged_method("/proxy/slack/secret"), None);
}
