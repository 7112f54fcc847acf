//! SASL PLAIN (RFC 4616), with limits on failed attempts.

use std::{collections::HashMap, net::IpAddr};

use base64::{Engine, engine::general_purpose::STANDARD};
use ring::digest::{SHA256, digest};
use stentor_proto::{
    ids::{AppId, DeviceId, UserId},
    reason::Reason,
    v1::Refusal,
};

use super::{
    Stream,
    error::{End, StreamCondition},
    server::{Count, Credential, Login, Server},
};
use crate::{
    jid::{self, Domain},
    xml::Element,
};

pub(super) const SASL: &str = "urn:ietf:params:xml:ns:xmpp-sasl";
const ATTEMPTS_PER_CONNECTION: usize = 3;
const COUNTED_ADDRESSES: usize = 65_536;

/// The failed logins of this minute, by client address.
#[derive(Default)]
pub(super) struct FailedLogins {
    minute: u64,
    counts: HashMap<IpAddr, u32>,
}

impl FailedLogins {
    /// Adds to the count of an address, and returns it.
    fn add(&mut self, now_ms: u64, client: IpAddr, failures: u32) -> u32 {
        if self.minute != now_ms / 60_000 {
            *self = Self { minute: now_ms / 60_000, counts: HashMap::new() };
        }
        if failures > 0 && self.counts.len() < COUNTED_ADDRESSES {
            self.counts.entry(client).or_default();
        }
        self.counts.get_mut(&client).map_or(0, |count| {
            *count = count.saturating_add(failures);
            *count
        })
    }
}

/// The condition and the text of a `<failure/>`.
struct Failure(&'static str, String);

const TEMPORARY: &str = "temporary-auth-failure";

impl From<Refusal> for Failure {
    fn from(refusal: Refusal) -> Self {
        let condition = match Reason::from_code(&refusal.reason) {
            Some(Reason::TokenExpired) => "credentials-expired",
            Some(Reason::UserSuspended) => "account-disabled",
            _ if refusal.retryable => TEMPORARY,
            _ => "not-authorized",
        };
        Self(condition, refusal.message)
    }
}

impl Login {
    pub(super) fn credential(&self) -> Credential {
        let text = [self.app.as_str(), self.user.as_str(), &self.password].join("\0");
        digest(&SHA256, text.as_bytes()).as_ref().try_into().unwrap_or_default()
    }
}

pub(super) fn mechanisms() -> Element {
    Element::new("mechanisms", SASL).with_child(Element::new("mechanism", SASL).with_text("PLAIN"))
}

/// Runs SASL exchanges until one succeeds.
pub(super) async fn authenticate(
    server: &Server,
    stream: &mut Stream,
    (domain, app): (&Domain, &AppId),
) -> Result<(Login, DeviceId), End> {
    let client = stream.socket.client();
    let failures = |added| client.map(|it| server.failed_logins.lock().add(server.environment.now_ms(), it, added));
    for _ in 0..ATTEMPTS_PER_CONNECTION {
        let checked = match exchange(stream).await?.and_then(|message| parse(&message, domain, app)) {
            Ok(_) if failures(0).is_some_and(|count| count >= server.settings.failed_logins_per_minute) => {
                Err(Failure(TEMPORARY, "this address has too many failed logins; retry in a minute".into()))
            }
            Ok(login) => server.gateway.authenticate(&login).await.map(|device| (login, device)).map_err(Failure::from),
            Err(failure) => Err(failure),
        };
        match checked {
            Ok(login) => {
                stream.send(&Element::new("success", SASL));
                return Ok(login);
            }
            Err(Failure(condition, text)) => {
                server.gateway.count(Count::FailedLogin);
                failures(u32::from(condition != TEMPORARY));
                stream.send(&failure(condition, text));
            }
        }
    }
    Err(StreamCondition::PolicyViolation.with("too many failed logins").into())
}

pub(super) fn failure(condition: &'static str, text: impl Into<String>) -> Element {
    let text = Element::new("text", SASL).with("xml:lang", "en").with_text(text);
    Element::new("failure", SASL).with_child(Element::new(condition, SASL)).with_child(text)
}

/// Reads the client's message, in base64.
async fn exchange(stream: &mut Stream) -> Result<Result<String, Failure>, End> {
    let mut element = stream.next_element().await?;
    let mut expected = "auth";
    if element.is("auth", SASL) && element.attribute("mechanism") != Some("PLAIN") {
        return Ok(Err(Failure("invalid-mechanism", "the only mechanism is PLAIN".into())));
    }
    if element.is("auth", SASL) && element.nodes.is_empty() {
        stream.send(&Element::new("challenge", SASL));
        (element, expected) = (stream.next_element().await?, "response");
    }
    match &*element.name {
        _ if element.ns != SASL => Err(StreamCondition::NotAuthorized.with("sign in first").into()),
        name if name == expected => Ok(Ok(element.text())),
        "abort" => Ok(Err(Failure("aborted", "the client has aborted the login".into()))),
        _ => Ok(Err(Failure("malformed-request", format!("expected <{expected}/>")))),
    }
}

fn parse(message: &str, domain: &Domain, app: &AppId) -> Result<Login, Failure> {
    let message = if message.trim() == "=" { "" } else { message.trim() };
    let bytes = STANDARD.decode(message).map_err(|_| Failure("incorrect-encoding", "expected base64".into()))?;
    let fields: Vec<&str> = str::from_utf8(&bytes).unwrap_or_default().splitn(4, '\0').collect();
    let [authzid, authcid, password] = fields[..] else {
        return Err(Failure("malformed-request", "expected authzid, user and password, separated by NUL".into()));
    };
    let local = match authcid.split_once('@') {
        Some((local, host)) if host.eq_ignore_ascii_case(&domain.name) => local,
        _ => authcid,
    };
    let Some(user) = jid::decode(local).and_then(|user| UserId::new(user).ok()) else {
        return Err(Failure("not-authorized", "the user name must be percent-encoded outside of a-z0-9._-".into()));
    };
    if !authzid.is_empty() && !authzid.eq_ignore_ascii_case(&domain.user_jid(user.as_str())) {
        return Err(Failure("invalid-authzid", "a client can act only as its own user".into()));
    }
    Ok(Login { app: app.clone(), user, password: password.trim().to_owned() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_count_per_address_and_minute() {
        let (mut failed, first, second) = (FailedLogins::default(), [192, 0, 2, 1].into(), [192, 0, 2, 2].into());
        assert_eq!([1, 1, 0].map(|added| failed.add(1_000, first, added)), [1, 2, 2]);
        assert_eq!((failed.add(59_999, second, 0), failed.counts.len()), (0, 1));
        assert_eq!(failed.add(60_000, first, 0), 0);
    }
}
