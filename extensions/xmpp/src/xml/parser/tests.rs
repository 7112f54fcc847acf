//! The parser against good streams, bad streams and garbage, at any split of the bytes.

use proptest::{prelude::*, test_runner::RngSeed};

use super::*;

const HEADER: &str = "<?xml version='1.0'?><stream:stream xmlns='jabber:client' \
    xmlns:stream='http://etherx.jabber.org/streams' to='localhost' version='1.0'>";
const LIMITS: Limits = Limits { bytes: 20_000, depth: 8, nodes: 200 };

/// The events after the header, and the error that ended them. `sizes` cuts the input into reads.
fn parse(limits: Limits, body: &[u8], sizes: &[usize]) -> (Vec<Event>, Option<Condition>) {
    let (bytes, mut parser, mut events) = ([HEADER.as_bytes(), body].concat(), Parser::new(limits), Vec::new());
    let mut rest = &bytes[..];
    for &size in sizes.iter().cycle() {
        let mut read = rest.split_off(..size.min(rest.len())).unwrap();
        loop {
            match parser.next(&mut read) {
                Ok(Some(Event::Open(header))) => assert_eq!(header.attribute("to"), Some("localhost")),
                Ok(Some(Event::Close)) => return (events.into_iter().chain([Event::Close]).collect(), None),
                Ok(Some(event)) => events.push(event),
                Ok(None) => break,
                Err(error) => return (events, Some(error.condition)),
            }
        }
        if rest.is_empty() {
            break;
        }
    }
    (events, None)
}

#[test]
fn namespaces_and_references_are_resolved() {
    let text = "<message xml:lang='de' xmlns:a='urn:a' a:id='1' id='&quot;'><a:x><y xmlns=''/></a:x>\
        <body>&lt;&#x1F600;<![CDATA[&]]></body></message>";
    let expected = Element::client("message")
        .with("xml:lang", "de")
        .with("id", "\"")
        .with_child(Element::new("x", "urn:a").with_child(Element::new("y", "")))
        .with_child(Element::client("body").with_text("<😀&"));
    let (events, error) = parse(LIMITS, format!(" \n{text} </stream:stream>").as_bytes(), &[1]);
    assert_eq!((events, error), (vec![Event::Element(expected, text.len()), Event::Close], None));
}

#[test]
fn bad_xml_gets_its_stream_error() {
    let attributes: String = (0..65).map(|number| format!(" a{number}=''")).collect();
    let cases = [
        ("<!DOCTYPE x [<!ENTITY a 'b'>]>".to_owned(), Condition::RestrictedXml),
        ("<a>&entity;</a>".into(), Condition::RestrictedXml),
        ("<!-- comment -->".into(), Condition::RestrictedXml),
        ("<?target data?>".into(), Condition::RestrictedXml),
        ("<a></b>".into(), Condition::NotWellFormed),
        ("<a b='1' b='2'/>".into(), Condition::NotWellFormed),
        ("<a xmlns='urn:1' xmlns='urn:2'/>".into(), Condition::NotWellFormed),
        ("<a>&#0;</a>".into(), Condition::NotWellFormed),
        ("text".into(), Condition::NotWellFormed),
        ("<a xmlns:p='urn:p'/><p:a/>".into(), Condition::BadNamespacePrefix),
        ("<a p:b=''/>".into(), Condition::BadNamespacePrefix),
        ("<a>".repeat(9), Condition::PolicyViolation),
        (format!("<a>{}", "<b/>".repeat(200)), Condition::PolicyViolation),
        (format!("<a{attributes}/>"), Condition::PolicyViolation),
        (format!("<a>{}", "x".repeat(20_000)), Condition::PolicyViolation),
        (format!("<a{}", " ".repeat(20_000)), Condition::PolicyViolation),
        (format!("<a b='{}'/>", "x".repeat(9_000)), Condition::PolicyViolation),
        (format!("<a xmlns='{}'>{}</a>", "x".repeat(8_000), "<b/>".repeat(9)), Condition::PolicyViolation),
    ];
    for (text, condition) in cases {
        for size in [1, 7, usize::MAX] {
            assert_eq!(parse(LIMITS, text.as_bytes(), &[size]).1, Some(condition), "{text:.60} in reads of {size}");
        }
    }
    assert_eq!(parse(LIMITS, b"<a>\xff</a>", &[3]).1, Some(Condition::UnsupportedEncoding));
}

#[test]
fn a_stanza_may_have_exactly_the_limit_and_white_space_is_free() {
    let stanza = |bytes: usize| format!("{}<a>{}</a>", " ".repeat(30_000), "é".repeat((bytes - 7) / 2));
    let limits = Limits { bytes: 20_001, ..LIMITS };
    let (events, error) = parse(limits, stanza(20_001).repeat(2).as_bytes(), &[999]);
    assert_eq!((events.len(), error), (2, None));
    assert_eq!(parse(limits, stanza(20_003).as_bytes(), &[999]).1, Some(Condition::PolicyViolation));
}

#[test]
fn a_websocket_message_is_exactly_one_element() {
    let message = |text: &str| Parser::new(LIMITS).message(text.as_bytes()).map_err(|error| error.condition);
    assert_eq!(message("<iq/>\n"), Ok(Some(Event::Element(Element::client("iq"), 5))));
    assert_eq!(message(&format!("<close xmlns='{}'/>", ns::FRAMING)), Ok(Some(Event::Close)));
    assert_eq!(message(" "), Ok(None));
    for bad in ["<iq/><iq/>", "<iq>", "</iq>", "iq", "<?xml version='1.0'?>"] {
        assert_eq!(message(bad), Err(Condition::NotWellFormed), "{bad}");
    }
}

fn elements() -> impl Strategy<Value = Element> {
    let text = || "[a-z <>&'\"\r\n\t\\]é😀]{1,12}";
    let leaf = ("[a-z]{1,5}", "(jabber:client|urn:[ab])?", prop::option::of(text()))
        .prop_map(|(name, ns, id)| Element::new(name, ns).with_optional("id", id));
    leaf.clone().prop_recursive(4, 20, 4, move |inner| {
        (leaf.clone(), text(), prop::collection::vec(inner, 0..4))
            .prop_map(|(element, text, children)| element.with_text(text).with_children(children))
    })
}

proptest! {
    #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(44), ..ProptestConfig::default() })]

    #[test]
    fn what_is_written_is_parsed_at_any_split(
        elements in prop::collection::vec(elements(), 1..4),
        sizes in prop::collection::vec(1..40usize, 1..6),
    ) {
        let (mut text, mut expected) = (String::new(), Vec::new());
        for element in elements {
            let before = text.len();
            element.write(ns::CLIENT, &mut text);
            expected.push(Event::Element(element, text.len() - before));
        }
        prop_assert_eq!(parse(Limits::after_login(100_000), text.as_bytes(), &sizes), (expected, None));
    }

    #[test]
    fn damaged_input_has_the_same_outcome_at_any_split(
        element in elements(),
        damage in prop::collection::vec((any::<prop::sample::Index>(), any::<u8>()), 1..4),
        sizes in prop::collection::vec(1..40usize, 1..6),
    ) {
        let mut text = String::new();
        element.write(ns::CLIENT, &mut text);
        let mut bytes = text.repeat(2).into_bytes();
        damage.into_iter().for_each(|(index, byte)| *index.get_mut(&mut bytes) = byte);
        let (split, whole) = (parse(LIMITS, &bytes, &sizes), parse(LIMITS, &bytes, &[usize::MAX]));
        prop_assert_eq!((split.0, split.1.is_some()), (whole.0, whole.1.is_some()));
    }

    #[test]
    fn garbage_never_panics(text in "([<>/&;='\" !?:#x\\[\\]-]|a|xml|xmlns|CDATA|\\PC){0,40}", size in 1..9usize) {
        parse(LIMITS, text.as_bytes(), &[size]);
        let _ = Parser::new(LIMITS).message(text.as_bytes());
        let _ = Parser::new(LIMITS).next(&mut text.as_bytes());
    }
}
