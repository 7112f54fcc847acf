//! The cluster's certificate authority, stored in a Secret. A successor is published first, and signs only once every
//! node trusts it.

use std::time::Duration;

use stentor_cli_core::failure::Failure;
use stentor_transport::{
    examine::Certificates,
    pki::{Authority, NODE_LIFETIME},
    role::Role,
};

use super::secret::{Change, Secret};

/// The type of Secrets whose authority we have made. Another one is its owner's, who cares for its end himself.
pub(super) const OURS: &str = "stentor/authority";

/// The authorities that are trusted, the one that signs first.
const TRUSTED: &str = "ca.crt";
const KEY: &str = "ca.key";
/// The successor, which is trusted already and signs nothing yet.
const NEXT: &str = "next.crt";
const NEXT_KEY: &str = "next.key";

const NAME: &str = "stentor CA";
const LIFETIME: Duration = Duration::from_secs(10 * 365 * 24 * 3600);
/// Nodes read a changed Secret within minutes; those that are off for a while do so when they start.
const HEARD_AFTER_S: u64 = 24 * 3600;

/// When something is looked at, and how long before its end it is renewed; in seconds.
#[derive(Debug, Clone, Copy)]
pub(super) struct Clock {
    pub(super) now_s: u64,
    pub(super) before_s: u64,
}

/// Makes the authority of an empty Secret, announces its successor when it will not outlive another certificate of a node,
/// and lets that one take over.
pub(super) fn keep(secret: &mut Secret, clock: Clock) -> Result<Change, Failure> {
    if secret.is_empty() {
        let made = Authority::new(NAME, LIFETIME).map_err(Failure::failed)?;
        secret.set(TRUSTED, made.certificate());
        secret.set(KEY, &made.key());
        return Ok(Change::Created);
    }
    let trusted = text(secret, TRUSTED)?;
    let ends_s = certificates(secret, TRUSTED)?.ends_s().unwrap_or_default();
    match secret.get(NEXT).zip(secret.get(NEXT_KEY)) {
        Some((next, key)) => {
            let made_s = certificates(secret, NEXT)?.ends_s().unwrap_or_default().saturating_sub(LIFETIME.as_secs());
            if clock.now_s < made_s + HEARD_AFTER_S {
                return Ok(Change::Kept);
            }
            secret.set(TRUSTED, &format!("{next}{}", trusted.replace(&next, "")));
            secret.set(KEY, &key);
            secret.remove(NEXT);
            secret.remove(NEXT_KEY);
        }
        None if secret.kind() == OURS && ends_s < clock.now_s + NODE_LIFETIME.as_secs() + clock.before_s => {
            let next = Authority::new(NAME, LIFETIME).map_err(Failure::failed)?;
            secret.set(TRUSTED, &format!("{}\n{}", trusted.trim_end(), next.certificate()));
            secret.set(NEXT, next.certificate());
            secret.set(NEXT_KEY, &next.key());
        }
        None => return Ok(Change::Kept),
    }
    Ok(Change::Renewed)
}

/// Gives a Secret the certificate of a node that is reached at `hosts`, unless it has one that does for longer.
pub(super) fn keep_node(
    secret: &mut Secret,
    authority: &Secret,
    (role, hosts): (Role, &[String]),
    clock: Clock,
) -> Result<Change, Failure> {
    let trusted = text(authority, TRUSTED)?;
    let signs = certificates(authority, TRUSTED)?.first();
    let left_s = signs.ends_s().unwrap_or_default().saturating_sub(clock.now_s);
    if left_s == 0 {
        return Err(Failure::failed(format_args!("the authority of the Secret {} has expired", authority.name())));
    }
    let lifetime = NODE_LIFETIME.min(Duration::from_secs(left_s));
    let does = |own: &Certificates| {
        // At the end of an authority that is not ours, nothing better can be had.
        let is_long = own.ends_s().unwrap_or_default() > clock.now_s + clock.before_s.min(lifetime.as_secs() / 2);
        let names_all = hosts.iter().all(|host| own.names(&host.replacen('*', "any", 1)));
        is_long && names_all && own.names(role.name()) && own.is_signed_by(&signs, clock.now_s)
    };
    let (is_new, knows_all) = (secret.is_empty(), secret.get("ca.crt").as_ref() == Some(&trusted));
    let own = secret.get("tls.key").and(secret.get("tls.crt")).and_then(|own| Certificates::of_pem(&own));
    if !own.is_some_and(|own| does(&own)) {
        let made = Authority::from_pem(&trusted, &text(authority, KEY)?)
            .and_then(|authority| authority.node(secret.name(), role, hosts, lifetime));
        let (certificate, key) = made.map_err(Failure::failed)?;
        let signed = Certificates::of_pem(&certificate);
        let names = |host: &&String| signed.as_ref().is_some_and(|own| own.names(&host.replacen('*', "any", 1)));
        if let Some(host) = hosts.iter().find(|host| !names(host)) {
            return Err(Failure::misuse(format_args!("`{host}` is no host name")));
        }
        if !signed.is_some_and(|own| own.is_signed_by(&signs, clock.now_s)) {
            let name = authority.name();
            return Err(Failure::failed(format_args!(
                "what the Secret {name} signs is not good: {KEY} belongs to the first certificate of {TRUSTED}, which is valid"
            )));
        }
        secret.set("tls.crt", &certificate);
        secret.set("tls.key", &key);
    } else if knows_all {
        return Ok(Change::Kept);
    }
    secret.set("ca.crt", &trusted);
    Ok(if is_new { Change::Created } else { Change::Renewed })
}

fn text(secret: &Secret, key: &str) -> Result<String, Failure> {
    secret.get(key).ok_or_else(|| Failure::failed(format_args!("the Secret {} has no {key}", secret.name())))
}

fn certificates(secret: &Secret, key: &str) -> Result<Certificates, Failure> {
    let no_pem = || Failure::failed(format_args!("{key} of the Secret {} is no certificate in PEM", secret.name()));
    Certificates::of_pem(&text(secret, key)?).ok_or_else(no_pem)
}

#[cfg(test)]
mod tests {
    use std::time::{SystemTime, UNIX_EPOCH};

    use super::*;

    const DAY: u64 = 24 * 3600;

    fn clock() -> Clock {
        let now_s = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
        Clock { now_s, before_s: 30 * DAY }
    }

    fn later(days: u64) -> Clock {
        Clock { now_s: clock().now_s + days * DAY, ..clock() }
    }

    fn own(secret: &Secret) -> Certificates {
        Certificates::of_pem(&secret.get("tls.crt").unwrap()).unwrap()
    }

    fn trusted(secret: &Secret) -> Certificates {
        Certificates::of_pem(&secret.get("ca.crt").unwrap()).unwrap()
    }

    #[test]
    fn a_node_keeps_its_certificate_until_it_does_no_more() {
        let (mut authority, mut broker) = (Secret::new("ca", OURS, &[]), Secret::new("b", "kubernetes.io/tls", &[]));
        assert_eq!(keep(&mut authority, clock()).unwrap(), Change::Created);
        assert_eq!(keep(&mut authority, clock()).unwrap(), Change::Kept);
        let mut hosts = vec!["*.brokers.chat.svc".to_owned()];
        let mut renew = |hosts: &[String], clock| {
            let change = keep_node(&mut broker, &authority, (Role::Broker, hosts), clock).unwrap();
            (change, broker.get("tls.crt").unwrap())
        };
        let (change, first) = renew(&hosts, clock());
        assert_eq!(change, Change::Created);
        assert_eq!(renew(&hosts, later(300)), (Change::Kept, first.clone()));
        let (change, second) = renew(&hosts, later(340));
        assert!(change == Change::Renewed && second != first);
        hosts.push("10.0.0.7".into());
        let (change, third) = renew(&hosts, clock());
        assert!(change == Change::Renewed && third != second);
        assert_eq!(renew(&hosts, clock()), (Change::Kept, third));
        assert!(own(&broker).names("broker-0.brokers.chat.svc") && own(&broker).names("10.0.0.7"));
        assert!(keep_node(&mut broker, &authority, (Role::Broker, &["no host".into()]), clock()).is_err());
    }

    #[test]
    fn a_successor_is_trusted_before_it_signs() {
        let mut authority = Secret::new("ca", OURS, &[]);
        keep(&mut authority, clock()).unwrap();
        let mut gateway = Secret::new("g", "kubernetes.io/tls", &[]);
        let mut renew = |authority: &Secret, clock| {
            keep_node(&mut gateway, authority, (Role::Gateway, &[]), clock).unwrap();
            gateway.clone()
        };
        let first = authority.clone();
        let before = renew(&authority, clock());
        // Its own clock is the system's: the authority is made old by looking at it later.
        let late = later(9 * 365 - 20);
        assert_eq!(keep(&mut authority, late).unwrap(), Change::Renewed);
        assert_eq!((trusted(&authority).count(), authority.get(KEY)), (2, first.get(KEY)));
        let announced = renew(&authority, clock());
        assert_eq!((trusted(&announced).count(), announced.get("tls.crt")), (2, before.get("tls.crt")));
        assert_eq!(keep(&mut authority, clock()).unwrap(), Change::Kept, "not every node may know it");

        assert_eq!(keep(&mut authority, later(2)).unwrap(), Change::Renewed);
        assert!(authority.get(KEY) != first.get(KEY) && authority.get(NEXT).is_none());
        let after = renew(&authority, clock());
        assert!(own(&after).is_signed_by(&trusted(&announced), clock().now_s), "who has heard of it takes the new one");
        assert!(!own(&after).is_signed_by(&trusted(&first), clock().now_s));
        assert!(own(&before).is_signed_by(&trusted(&after), clock().now_s), "and whoever is late is still taken");
        assert_eq!(keep(&mut authority, clock()).unwrap(), Change::Kept);
    }

    #[test]
    fn an_authority_of_somebody_else_signs_as_long_as_it_can() {
        let made = |days: u64| Authority::new("theirs", Duration::from_secs(days * DAY)).unwrap();
        let (short, other) = (made(60), made(60));
        let mut authority = Secret::new("ca", "Opaque", &[]);
        authority.set(TRUSTED, short.certificate());
        let mut broker = Secret::new("b", "kubernetes.io/tls", &[]);
        let mut renew = |authority: &Secret, clock| keep_node(&mut broker, authority, (Role::Broker, &[]), clock);
        assert!(renew(&authority, clock()).is_err(), "its key lies elsewhere");
        authority.set(KEY, &other.key());
        assert!(renew(&authority, clock()).is_err(), "the key of another one");
        authority.set(KEY, &short.key());
        assert_eq!(keep(&mut authority, clock()).unwrap(), Change::Kept);
        assert_eq!(renew(&authority, clock()).unwrap(), Change::Created);
        assert_eq!(renew(&authority, clock()).unwrap(), Change::Kept);
        assert!(renew(&authority, later(61)).is_err(), "nobody would take what it signs");
        assert!(own(&broker).ends_s().unwrap().abs_diff(clock().now_s + 60 * DAY) < DAY);
    }
}
