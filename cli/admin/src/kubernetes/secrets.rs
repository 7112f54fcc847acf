//! `stentor kubernetes secrets`: creates the authority, a certificate per node role, and the operator's key. Concurrent
//! runs are safe: later ones use what the first created.

use serde_json::json;
use stentor_cli_core::{event_line::moment, failure::Failure, output::Output, unix_time};
use stentor_transport::{examine::Certificates, role::Role, token};

use super::{
    api::Api,
    authority::{self, Clock},
    secret::{Change, Secret},
};
use crate::kubernetes::args::SecretsArgs;

/// Makes or renews what was named.
pub(super) async fn run(args: &SecretsArgs, output: Output) -> Result<(), Failure> {
    let api = Api::of_pod(&args.pod.service_account, output)?;
    let now_s = unix_time().as_secs();
    let clock = Clock { now_s, before_s: u64::from(args.renew_before) * 24 * 3600 };
    let new = |name: &str, kind: &str| Secret::new(name, kind, &args.labels);

    if let Some(name) = &args.authority {
        let own = new(name, authority::OURS);
        let (authority, change) = Secret::settle(&api, own, |secret| authority::keep(secret, clock)).await?;
        tell(&authority, change, output)?;
        for (name, role) in [(&args.broker, Role::Broker), (&args.gateway, Role::Gateway)] {
            let Some(name) = name else { continue };
            let keep = |secret: &mut Secret| authority::keep_node(secret, &authority, (role, &args.hosts), clock);
            let (secret, change) = Secret::settle(&api, new(name, "kubernetes.io/tls"), keep).await?;
            tell(&secret, change, output)?;
        }
    }
    if let Some(name) = &args.operator_key {
        let (secret, change) = Secret::settle(&api, new(name, "Opaque"), keep_key).await?;
        tell(&secret, change, output)?;
    }
    Ok(())
}

/// A pair that signs and verifies tokens.
fn keep_key(secret: &mut Secret) -> Result<Change, Failure> {
    if !secret.is_empty() {
        return Ok(Change::Kept);
    }
    let (private, public) = token::generate_key().map_err(Failure::failed)?;
    secret.set("operator.key", &private);
    secret.set("operator.pub", &public);
    Ok(Change::Created)
}

fn tell(secret: &Secret, change: Change, output: Output) -> Result<(), Failure> {
    let own = secret.get("tls.crt").or_else(|| secret.get("ca.crt"));
    let ends_ms = own.and_then(|own| Certificates::of_pem(&own)?.ends_s()).map(|ends_s| ends_s * 1_000);
    let change = match change {
        Change::Kept => "kept",
        Change::Created => "created",
        Change::Renewed => "renewed",
    };
    let value = json!({ "secret": secret.name(), "change": change, "expires_ms": ends_ms });
    let until = ends_ms.map_or(String::new(), |ends_ms| format!(", good until {}", moment(ends_ms)));
    output.result(&value, &format!("{} {change}{until}", secret.name()))
}
