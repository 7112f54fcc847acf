//! `stentor dev`: runs brokers and a gateway in this process, on loopback sockets, with keys and users prepared. For
//! development only: its signing key is stored in its folder and signs for any user.

mod cluster;
mod home;
pub(crate) mod urls;

use std::path::PathBuf;

use clap::Args;
use stentor_cli_core::{failure::Failure, output::Output, shutdown::stop_signal};
use stentor_demo as demo;

pub(crate) use cluster::{DevCluster, Features};
pub(crate) use home::{Home, refuse_if_in_use};

/// Options of `dev`.
#[derive(Debug, Args)]
pub(crate) struct DevArgs {
    /// Where data, keys and cluster.json live; without it a temporary folder, removed at the end
    #[arg(long, env = "STENTOR_DIR")]
    pub(crate) dir: Option<PathBuf>,
    /// Replay real conversations (a file, or a folder with one conversation a file; default: the bundled sample) and
    /// prove that every device got everything
    #[arg(long, value_name = "PATH", num_args = 0..=1)]
    pub(crate) demo: Option<Option<PathBuf>>,
    /// End after the demo instead of staying
    #[arg(long)]
    pub(crate) exit: bool,
    /// Print results as JSON
    #[arg(long)]
    pub(crate) json: bool,
    /// Brokers of a new cluster [default: 3]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=7))]
    pub(crate) brokers: Option<u32>,
    /// How many data shards a new cluster gets [default: 6]
    #[arg(long, value_parser = clap::value_parser!(u32).range(1..=4096))]
    pub(crate) shards: Option<u32>,
    /// The file store of a new cluster: a folder, or s3://, gs:// or az:// [default: files in the cluster's folder]
    #[arg(long, value_name = "URL")]
    pub(crate) file_store: Option<String>,
    /// Found a new cluster with all safeguards, and with the operator's key in keys/operator.key
    #[arg(long)]
    pub(crate) safeguards: bool,
    /// Start without message search, and remove its index
    #[arg(long)]
    pub(crate) no_search: bool,
    /// Serve XMPP clients for the domain localhost; the folder keeps this
    #[arg(long)]
    pub(crate) xmpp: bool,
}

/// Runs until Ctrl-C, or with `--exit` until the demo is done.
pub(crate) async fn run(args: DevArgs, output: Output) -> Result<(), Failure> {
    // Before anything is started: a path that has no conversations is found out at once.
    let plan = args.demo.as_ref().map(|path| demo::load(path.as_deref(), output)).transpose()?;
    let home = Home::open(args.dir.as_deref())?;
    if args.safeguards {
        crate::layout::safeguards::turn_on(home.dir(), output)?;
    }
    output.news(&format!("starting a cluster in {}", home.dir().display()));
    let bar = output.progress(0, "starting");
    bar.enable_steady_tick(std::time::Duration::from_millis(200));
    let features = Features { search: !args.no_search, consumers: true, xmpp: args.xmpp };
    let started = DevCluster::start(&home, args.brokers, args.shards, args.file_store.clone(), features).await;
    bar.finish_and_clear();
    let cluster = started?;
    let ended = serve(&args, plan, &cluster, output).await;
    output.news("stopping");
    let stopped = cluster.stop().await;
    ended.and(stopped)
}

async fn serve(args: &DevArgs, plan: Option<demo::Plan>, cluster: &DevCluster, output: Output) -> Result<(), Failure> {
    if !args.json || plan.is_none() {
        introduce(cluster, args.dir.is_some(), output)?;
    }
    let stop = stop_signal()?;
    tokio::pin!(stop);
    let (mut outcome, mut open) = (Ok(()), None);
    if let Some(plan) = plan {
        tokio::select! {
            played = demo::run(cluster.file(), plan, output) => {
                let (report, last) = played?;
                (outcome, open) = (report.print(output)?, last);
            }
            () = &mut stop => return Err(Failure::failed("stopped before the demo was done")),
            failed = cluster.failed() => return Err(failed),
        }
        output.flush()?;
        if args.exit {
            return outcome;
        }
    } else if args.exit {
        return Ok(());
    }
    output.news("running; Ctrl-C stops it");
    // Not before the demo is done: its proof would not know what a person writes.
    urls::print(cluster.file(), cluster.file().gateways().first().copied(), open.as_ref(), output).await?;
    tokio::select! {
        () = stop => outcome,
        failed = cluster.failed() => Err(failed),
    }
}

/// Tells where everything is, before anything else is printed.
fn introduce(cluster: &DevCluster, keeps_folder: bool, output: Output) -> Result<(), Failure> {
    let file = cluster.file();
    if output.json() {
        return output.value(file).and_then(|()| output.flush());
    }
    let address = |address: Option<std::net::SocketAddr>| address.map_or("-".to_owned(), |a| a.to_string());
    let rows = file.nodes.iter().map(|n| vec![n.name.clone(), address(n.api), address(n.quic), address(n.http)]);
    output.table(&["node", "api", "quic", "http"], rows)?;
    output.text("")?;
    for gateway in file.gateways() {
        output.text(&format!("HTTP, gRPC   https://{gateway}/stentor.v1.… (docs/sdks/api.md)"))?;
    }
    for xmpp in file.nodes.iter().filter_map(|node| node.xmpp.as_ref()) {
        output
            .text(&format!("XMPP         STARTTLS {}, direct TLS {}, {}", xmpp.starttls, xmpp.tls, xmpp.websocket))?;
        output.text(&format!(
            "             sign in as USER@{} with the user's token (docs/features/xmpp.md)",
            xmpp.domain
        ))?;
    }
    output.text(&format!("CA           {}", file.ca.display()))?;
    output.text(&format!("admin token  {}", file.admin_token))?;
    for user in &file.users {
        output.text(&format!("{:<12} {}", user.user, user.token))?;
    }
    output.text("development keys: tokens are signed with a key that lies in the folder")?;
    if keeps_folder {
        output
            .text(&format!("try: stentor conversation create --participant bob --dir {}", cluster.dir().display()))?;
    }
    output.flush()
}
