//! Rolling upgrade from 0.2.0, whose nodes have a field of `Lookup` for each read instead of `Lookup.query`.
//!
//! Below apply level 5 a broker of 0.2.0 may lead a shard, so requests use those fields. Gateways of 0.2.0 use them at
//! any level and need the response in the matching field. Delete this file and the fields once 0.2.0 is unsupported.

use crate::{
    Bytes,
    ids::ApplyLevel,
    internal::{ReleasedAccess, lookup::What, lookup_done::Result as Done, released_access::Method as Access},
    method::{Method, conversations, messages, users},
    v1::Rpc,
};

/// From this level on, every broker knows `Lookup.query`.
pub const QUERY_SINCE: ApplyLevel = ApplyLevel(5);
/// From this level on, every broker knows `Lookup.access`.
const ACCESS_SINCE: ApplyLevel = ApplyLevel(4);

/// A method's path, its encoded request, and the constructor of the field in which the sender expects the response.
pub type Query<'a> = (&'a str, &'a Bytes, fn(Bytes) -> Done);

macro_rules! fields {
    ($($method:ty => $field:ident,)* ; $($access_method:ty => $access:ident,)*) => {
        /// A query in the form that all brokers of a cluster at this level understand; `None` if there is none.
        pub fn request(query: Rpc, level: ApplyLevel) -> Option<What> {
            match query.method.as_str() {
                _ if level >= QUERY_SINCE => Some(What::Query(query)),
                $(<$method>::PATH => Some(What::$field(query.request)),)*
                $(<$access_method>::PATH if level >= ACCESS_SINCE => {
                    Some(What::Access(ReleasedAccess { method: Some(Access::$access(query.request)) }))
                })*
                _ => None,
            }
        }

        /// The query in a lookup of either form.
        pub fn query(what: &What) -> Option<Query<'_>> {
            match what {
                What::Query(query) => Some((&query.method, &query.request, Done::Query)),
                $(What::$field(request) => Some((<$method>::PATH, request, Done::$field)),)*
                $(What::Access(ReleasedAccess { method: Some(Access::$access(request)) }) => {
                    let done = |response| Done::Access(ReleasedAccess { method: Some(Access::$access(response)) });
                    Some((<$access_method>::PATH, request, done))
                })*
                _ => None,
            }
        }

        /// The encoded response in a result of either form.
        pub fn response(done: Done) -> Option<Bytes> {
            match done {
                Done::Query(response) $(| Done::$field(response))* => Some(response),
                $(Done::Access(ReleasedAccess { method: Some(Access::$access(response)) }) => Some(response),)*
                _ => None,
            }
        }
    };
}

fields! {
    conversations::ListParticipants => Participants,
    messages::ListScheduled => Scheduled,
    messages::CountReceipts => Receipts,
    users::ListDevices => Devices,
    users::GetProfiles => Profiles,
    users::ListBlocked => Blocked,
    ;
    conversations::ListBans => Bans,
    conversations::ListLinks => Links,
    conversations::ListApplicants => Applicants,
    conversations::Explain => Explain,
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Message,
        internal::{Lookup, LookupDone},
    };

    /// Each method with the field numbers that lead to its request and to its response in 0.2.0.
    const RELEASED: [(&str, &[u32], &[u32]); 10] = [
        ("Conversations/ListParticipants", &[9], &[6]),
        ("Users/ListDevices", &[10], &[7]),
        ("Messages/ListScheduled", &[20], &[20]),
        ("Users/GetProfiles", &[30], &[30]),
        ("Users/ListBlocked", &[31], &[31]),
        ("Conversations/ListBans", &[40, 1], &[40, 1]),
        ("Conversations/ListLinks", &[40, 2], &[40, 2]),
        ("Conversations/ListApplicants", &[40, 3], &[40, 3]),
        ("Conversations/Explain", &[40, 4], &[40, 4]),
        ("Messages/CountReceipts", &[41], &[41]),
    ];

    fn nested(numbers: &[u32], message: &[u8]) -> Vec<u8> {
        numbers.iter().rev().fold(message.to_vec(), |inner, &number| {
            let mut outer = Vec::new();
            prost::encoding::bytes::encode(number, &inner, &mut outer);
            outer
        })
    }

    fn rpc(method: &str, request: &'static [u8]) -> Rpc {
        Rpc { method: format!("/stentor.v1.{method}"), request: Bytes::from_static(request) }
    }

    #[test]
    fn at_level_4_requests_and_responses_have_the_released_bytes() {
        for (method, request_at, response_at) in RELEASED {
            for message in [&b""[..], b"\x0a\x01x"] {
                let what = request(rpc(method, message), ApplyLevel(4)).unwrap();
                let sent = Lookup { what: Some(what.clone()), ..Lookup::default() };
                assert_eq!(sent.encode_to_vec(), nested(request_at, message), "{method}");
                let (path, received, done) = query(&what).unwrap();
                assert_eq!((path, &received[..]), (rpc(method, b"").method.as_str(), message));
                let answered = LookupDone { id: 0, result: Some(done(Bytes::from_static(message))) };
                assert_eq!(answered.encode_to_vec(), nested(response_at, message), "{method}");
                assert_eq!(response(answered.result.unwrap()).unwrap(), message);
            }
        }
    }

    #[test]
    fn a_new_method_needs_level_5() {
        assert_eq!(request(rpc("Messages/New", b""), ApplyLevel(4)), None);
        assert_eq!(request(rpc("Conversations/Explain", b""), ApplyLevel(3)), None);
        for method in ["Messages/New", "Users/ListDevices"] {
            assert_eq!(request(rpc(method, b"x"), ApplyLevel(5)), Some(What::Query(rpc(method, b"x"))));
        }
    }
}
