//! The metrics that every node exports about itself.

use std::sync::LazyLock;

use prometheus_client::registry::Registry;
use stentor_transport::credentials::Credentials;

use crate::{AtScrape, Figures, process};

/// Registers who this node is, what its process uses, and when its certificates end.
pub fn describe(registry: &mut Registry, role: &'static str, name: &str, keys: Option<Credentials>) {
    LazyLock::force(&process::STARTED_S);
    let labels = [("name", name.to_owned()), ("role", role.into()), ("version", env!("CARGO_PKG_VERSION").into())];
    registry.register_collector(Box::new(AtScrape(move |out: &mut Figures<'_>| {
        out.info("stentor_build", "The node and its version.", &labels)?;
        let name = ("stentor_certificate_expiry_timestamp_seconds", "certificate");
        let ends = keys.iter().flat_map(Credentials::ends_s);
        out.gauges(name, "When a certificate ends, in seconds since the Unix epoch.", ends)?;
        process::write(out)
    })));
}

#[cfg(test)]
mod tests {
    use prometheus_client::encoding::text::encode;
    use stentor_transport::pki::Pki;

    use super::*;

    #[test]
    fn a_node_says_who_it_is_and_when_its_certificates_end() {
        let dir = tempfile::tempdir().unwrap();
        let files = Pki::create(dir.path()).unwrap().issue("a", dir.path()).unwrap();
        let mut registry = Registry::default();
        describe(&mut registry, "broker", "broker-1", Some(Credentials::load(&files).unwrap()));
        let mut text = String::new();
        encode(&mut text, &registry).unwrap();
        let version = env!("CARGO_PKG_VERSION");
        let known = format!("stentor_build_info{{name=\"broker-1\",role=\"broker\",version=\"{version}\"}} 1");
        assert!(text.contains(&known), "{text}");
        for name in ["process_cpu_seconds_total", "process_start_time_seconds", "process_max_fds"] {
            assert!(text.lines().any(|line| line.starts_with(&format!("{name} "))), "{name} in {text}");
        }
        let end_of = |certificate: &str| {
            let start = format!("stentor_certificate_expiry_timestamp_seconds{{certificate=\"{certificate}\"}} ");
            text.lines().find_map(|line| line.strip_prefix(&start)?.parse::<u64>().ok())
        };
        assert!(end_of("node").is_some() && end_of("node") < end_of("authority"), "{text}");
        assert_eq!(end_of("public"), None);
    }
}
