//! Reads the CPU time and memory of nodes on other machines from their `/metrics`.

use std::{net::SocketAddr, time::Duration};

use futures_util::future::{join_all, try_join_all};
use stentor_transport::{Address, probe};

use crate::{BenchError, Usage, target::Node};

const SCRAPE_TIMEOUT: Duration = Duration::from_secs(5);

/// The metrics of one node at one moment.
#[derive(Debug)]
pub(crate) struct Scrape(String);

impl Scrape {
    pub(crate) async fn of(http: SocketAddr) -> std::io::Result<Self> {
        probe::get(http, "/metrics", SCRAPE_TIMEOUT).await.map(Self)
    }

    /// The value of a metric without labels.
    pub(crate) fn value(&self, name: &str) -> Option<f64> {
        self.0.lines().find_map(|line| line.strip_prefix(name)?.strip_prefix(' ')?.trim().parse().ok())
    }

    fn build_label(&self, label: &str) -> Option<String> {
        let labels = self.0.lines().find_map(|line| line.strip_prefix("stentor_build_info{"))?;
        let value = labels.split(',').find_map(|pair| pair.strip_prefix(label)?.strip_prefix("=\""))?;
        value.split('"').next().map(str::to_owned)
    }

    fn usage(&self) -> Option<Usage> {
        Some(Usage {
            cpu_us: (self.value("process_cpu_seconds_total")? * 1e6) as u64,
            rss_kib: self.value("process_resident_memory_bytes")? as u64 / 1_024,
            scraped_start_us: Some((self.value("process_start_time_seconds")? * 1e6) as u64),
            ..Usage::default()
        })
    }
}

/// The nodes at these addresses, each once. A name stands for all its hosts, as that of a headless Service does.
/// The `known` nodes are not asked again.
pub async fn discover(addresses: &[Address], known: &[Node]) -> Result<Vec<Node>, BenchError> {
    let hosts = try_join_all(addresses.iter().map(Address::hosts)).await;
    let hosts = hosts.map_err(BenchError::io("resolve the addresses of --metrics"))?;
    let mut nodes = try_join_all(hosts.into_iter().flatten().map(|http| node_at(http, known))).await?;
    nodes.sort_by(|a, b| a.name.cmp(&b.name));
    nodes.dedup_by(|a, b| a.name == b.name);
    Ok(nodes)
}

async fn node_at(http: SocketAddr, known: &[Node]) -> Result<Node, BenchError> {
    if let Some(node) = known.iter().find(|node| node.http == Some(http)) {
        return Ok(node.clone());
    }
    let scrape = Scrape::of(http).await.map_err(BenchError::io(format!("read http://{http}/metrics")))?;
    let (Some(name), Some(role), Some(_)) = (scrape.build_label("name"), scrape.build_label("role"), scrape.usage())
    else {
        return Err(BenchError::Settings(format!("http://{http}/metrics is not that of a broker or gateway")));
    };
    Ok(Node { name, role, pid: None, api: None, quic: None, http: Some(http), xmpp: None })
}

/// The processes of these nodes, named by their nodes; `None` if one does not respond.
pub(crate) async fn processes(nodes: &[&Node]) -> Option<Vec<(String, Usage)>> {
    let scrapes = join_all(nodes.iter().map(|node| async { Scrape::of(node.http?).await.ok() })).await;
    let found = by_process(nodes.iter().copied().zip(scrapes.iter().map(Option::as_ref)))?;
    Some(found.into_iter().map(|(names, usage, _)| (names, usage)).collect())
}

/// As [`processes`], from metrics that were read already.
pub(crate) fn by_process<'a>(
    scrapes: impl Iterator<Item = (&'a Node, Option<&'a Scrape>)>,
) -> Option<Vec<(String, Usage, &'a Scrape)>> {
    let mut found: Vec<(String, Usage, &Scrape)> = Vec::new();
    for (node, scrape) in scrapes {
        let usage = scrape?.usage()?;
        // `stentor dev` runs all nodes in one process.
        match found.iter_mut().find(|(_, known, _)| known.scraped_start_us == usage.scraped_start_us) {
            Some((names, ..)) => *names = format!("{names}+{}", node.name),
            None => found.push((node.name.clone(), usage, scrape?)),
        }
    }
    Some(found)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_page_yields_the_node_and_its_usage() {
        let page = "# HELP process_cpu_seconds CPU.\nprocess_cpu_seconds_total 1.5\nprocess_start_time_seconds 7.25\n\
            process_resident_memory_bytes 2048\nstentor_build_info{name=\"b-0\",role=\"broker\",version=\"1\"} 1\n";
        let scrape = Scrape(page.into());
        assert_eq!(
            (scrape.build_label("name"), scrape.build_label("role")),
            (Some("b-0".into()), Some("broker".into()))
        );
        let usage = scrape.usage().unwrap();
        assert_eq!((usage.cpu_us, usage.rss_kib, usage.scraped_start_us), (1_500_000, 2, Some(7_250_000)));
        assert_eq!(Scrape("process_cpu_seconds_total 1\n".into()).usage(), None);
    }
}
