//! Counts the list items of an encoded request without building them. An empty item takes 2 bytes on the wire, and
//! hundreds once it is decoded. Invalid input ends the count; the decoder reports it.

use std::sync::LazyLock;

use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use prost_reflect::{DescriptorPool, Kind, MessageDescriptor};
use stentor_proto::{Bytes, Message, reason::Reason, v1, v1::Refusal};

use crate::quic::{REQUEST_KIND, RESUME_KIND};

/// The longest list outside `Admin`. It is twice the longest valid one, so that a near miss gets its method's own refusal.
pub const MAX_LIST_ITEMS: usize = 20_000;
/// Items of all lists together. A full batch with all its entities and fields has about half as many.
pub const MAX_ITEMS: usize = 131_072;
/// The estimated memory of a decoded item.
pub const ITEM_BYTES: usize = 256;
/// The members of a JSON object that count as one item.
const MEMBERS_PER_ITEM: usize = 4;
/// Both decoders stop earlier.
const MAX_DEPTH: usize = 130;

fn too_many(what: &str, limit: usize) -> Refusal {
    Reason::Malformed.with(format!("{what} has more than {limit} items"))
}

/// The items in a protobuf message, if no list has more than `max_list`.
pub(crate) fn count_proto(of: &MessageDescriptor, message: &[u8], max_list: usize) -> Result<usize, Refusal> {
    let mut total = 0;
    walk(of, message, (max_list, MAX_DEPTH), &mut total).map(|()| total)
}

fn walk(
    of: &MessageDescriptor,
    mut rest: &[u8],
    (max_list, depth): (usize, usize),
    total: &mut usize,
) -> Result<(), Refusal> {
    let mut lengths = std::collections::BTreeMap::<u32, usize>::new();
    while let Some((number, value)) = next_field(&mut rest) {
        let Some(field) = of.get_field(number) else { continue };
        let kind = field.kind();
        if field.is_list() || field.is_map() {
            let items = match kind {
                Kind::Message(_) | Kind::String | Kind::Bytes => 1,
                // Packed varints.
                _ => value.iter().filter(|byte| **byte < 0x80).count().max(1),
            };
            let length = lengths.entry(number).or_default();
            (*length, *total) = (*length + items, *total + items);
            if *length > max_list {
                return Err(too_many(&format!("`{}`", field.json_name()), max_list));
            }
            if *total > MAX_ITEMS {
                return Err(too_many("the request", MAX_ITEMS));
            }
        }
        if let (Kind::Message(inner), 1..) = (kind, depth) {
            walk(&inner, value, (max_list, depth - 1), total)?;
        }
    }
    Ok(())
}

/// A field's number, and its bytes if it is length-delimited.
fn next_field<'a>(rest: &mut &'a [u8]) -> Option<(u32, &'a [u8])> {
    rest.first()?;
    let (number, wire_type) = decode_key(rest).ok()?;
    if wire_type != WireType::LengthDelimited {
        return skip_field(wire_type, number, rest, DecodeContext::default()).ok().map(|()| (number, &[][..]));
    }
    let length = usize::try_from(decode_varint(rest).ok()?).ok()?;
    Some((number, rest.split_off(..length)?))
}

/// The same for JSON.
pub(crate) fn count_json(json: &[u8], max_list: usize) -> Result<usize, Refusal> {
    // For each open array or object: the weight of an element, and the elements so far.
    let (mut open, mut members) = (Vec::<(usize, usize)>::new(), 0);
    let (mut bytes, mut is_text) = (json.iter(), false);
    while let Some(byte) = bytes.next().filter(|_| open.len() < MAX_DEPTH) {
        match (byte, is_text) {
            (b'"', _) => is_text = !is_text,
            (b'\\', true) => drop(bytes.next()),
            (b']' | b'}', false) => drop(open.pop()),
            (b'[' | b'{' | b',', false) => {
                open.extend((*byte != b',').then_some((if *byte == b'[' { MEMBERS_PER_ITEM } else { 1 }, 0)));
                let Some((weight, length)) = open.last_mut() else { break };
                (*length, members) = (*length + 1, members + *weight);
                if *length > max_list {
                    return Err(too_many("a list", max_list));
                }
                if members > MAX_ITEMS * MEMBERS_PER_ITEM {
                    return Err(too_many("the request", MAX_ITEMS));
                }
            }
            _ => {}
        }
    }
    Ok(members / MEMBERS_PER_ITEM)
}

/// Checks the lists of the two kinds of client frame that may exceed the frame limit.
///
/// # Errors
/// `MALFORMED`.
pub fn check_frame(kind: u8, message: &Bytes) -> Result<(), Refusal> {
    static POOL: LazyLock<DescriptorPool> =
        LazyLock::new(|| DescriptorPool::decode(stentor_proto::DESCRIPTORS).unwrap_or_default());
    let check = |of: Option<MessageDescriptor>, message: &[u8], max_list| {
        of.map_or(Ok(()), |of| count_proto(&of, message, max_list).map(drop))
    };
    match kind {
        _ if message.len() <= stentor_proto::frame::DEFAULT_MAX_BYTES => Ok(()),
        RESUME_KIND => check(POOL.get_message_by_name("stentor.v1.Resume"), message, MAX_ITEMS),
        REQUEST_KIND => {
            check(POOL.get_message_by_name("stentor.v1.Request"), message, MAX_LIST_ITEMS)?;
            let call = v1::Request::decode(message.clone()).ok().and_then(|request| request.call);
            let Some(v1::request::Call::Rpc(rpc)) = call else { return Ok(()) };
            let (service, name) = rpc.method.trim_start_matches('/').split_once('/').unwrap_or_default();
            let method = POOL.get_service_by_name(service).and_then(|it| it.methods().find(|it| it.name() == name));
            check(method.map(|method| method.input()), &rpc.request, MAX_LIST_ITEMS)
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use stentor_proto::method::{Method, encryption::ClaimKeyPackages};

    use super::*;

    static BATCH: LazyLock<MessageDescriptor> = LazyLock::new(|| {
        let pool = DescriptorPool::decode(stentor_proto::DESCRIPTORS).unwrap();
        pool.get_message_by_name("stentor.v1.SendBatchRequest").unwrap()
    });

    fn batch(sends: usize, entities: usize) -> Vec<u8> {
        let message = v1::Send { entities: vec![Default::default(); entities], ..Default::default() };
        let sends = vec![v1::BatchSend { message: Some(message), ..Default::default() }; sends];
        v1::SendBatchRequest { sends, ..Default::default() }.encode_to_vec()
    }

    #[test]
    fn nested_lists_count_singly_and_together() {
        assert_eq!(count_proto(&BATCH, &batch(500, 100), 500), Ok(50_500));
        assert_eq!(count_proto(&BATCH, &batch(1, 501), 500), Err(too_many("`entities`", 500)));
        assert_eq!(count_proto(&BATCH, &batch(500, 500), 500), Err(too_many("the request", MAX_ITEMS)));
        let behind_a_group = [b"\x7b\x7c", &batch(501, 0)[..]].concat();
        assert_eq!(count_proto(&BATCH, &behind_a_group, 500), Err(too_many("`sends`", 500)));
    }

    #[test]
    fn json_counts_items_and_map_entries_but_no_text() {
        assert_eq!(count_json(br#"{"a":["\",,,[","\\",3]}"#, 3), Ok(3));
        assert!(count_json(br#"{"a":["\\",2,3,4]}"#, 3).is_err() && count_json(br#"{"a":1,"b":2}"#, 1).is_err());
        let nested = serde_json::to_vec(&vec![vec![0; 500]; 500]).unwrap();
        assert_eq!(count_json(&nested, 500), Err(too_many("the request", MAX_ITEMS)));
    }

    #[test]
    fn long_frames_are_counted_down_to_their_encoded_request() {
        let resume = |items| check_frame(RESUME_KIND, &b"\x0a\0".repeat(items).into());
        assert!(resume(MAX_ITEMS).is_ok() && resume(MAX_ITEMS + 1).is_err());
        let claim = v1::ClaimKeyPackagesRequest { devices: vec![Default::default(); 40_000], ..Default::default() };
        let request = v1::Request { call: Some(ClaimKeyPackages::into_call(claim)), ..Default::default() };
        let checked = check_frame(REQUEST_KIND, &request.encode_to_vec().into());
        assert_eq!(checked, Err(too_many("`devices`", MAX_LIST_ITEMS)));
    }

    proptest! {
        #[test]
        fn the_decoder_builds_no_item_that_was_not_counted(changes in prop::collection::vec(any::<(usize, u8)>(), 0..4)) {
            let mut bytes = batch(4, 4);
            let length = bytes.len();
            changes.into_iter().for_each(|(at, byte)| bytes[at % length] = byte);
            let counted = count_proto(&BATCH, &bytes, MAX_ITEMS).unwrap();
            let sends = v1::SendBatchRequest::decode(&bytes[..]).unwrap_or_default().sends;
            let built: usize = sends.into_iter().map(|it| 1 + it.message.unwrap_or_default().entities.len()).sum();
            prop_assert!(built <= counted);
        }
    }
}
