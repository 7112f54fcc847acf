//! `stentor dev`: a whole cluster in this process, its brokers and a gateway over real sockets on loopback, with keys and
//! users ready. For development only: its keys are made here, lie in its folder, and sign for anybody.

mod cluster;
mod home;
pub(crate) mod pages;

use crate::{args::DevArgs, demo, failure::Failure, node, output::Output};

pub(crate) use cluster::DevCluster;
pub(crate) use home::{Home, refuse_if_in_use};

/// Runs until Ctrl-C, or with `--exit` until the demo is done.
pub(crate) async fn run(args: DevArgs, output: Output) -> Result<(), Failure> {
    // Before anything is started: a path that has no conversations is found out at once.
    let plan = args.demo.as_ref().map(|path| demo::load(path.as_deref(), output)).transpose()?;
    let home = Home::open(args.dir.as_deref())?;
    output.news(&format!("starting a cluster in {}", home.dir().display()));
    let bar = output.progress(0, "starting");
    bar.enable_steady_tick(std::time::Duration::from_millis(200));
    let started = DevCluster::start(&home, args.brokers, args.shards).await;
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
            played = Box::pin(demo::run(cluster.file(), plan, output)) => {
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
    pages::print(cluster.file(), cluster.file().gateways().first().copied(), open.as_ref(), output)?;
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
    let mut rows = vec![["node", "api", "quic", "http"].map(str::to_owned).to_vec()];
    rows.extend(file.nodes.iter().map(|n| vec![n.name.clone(), address(n.api), address(n.quic), address(n.http)]));
    output.table(&rows)?;
    output.text("")?;
    for gateway in file.gateways() {
        output.text(&format!("HTTP, gRPC   https://{gateway}/stentor.v1.… (docs/api.md)"))?;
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

/// Ctrl-C, SIGTERM, or a terminal that was closed.
pub(crate) fn stop_signal() -> Result<impl Future<Output = ()>, Failure> {
    use tokio::signal::unix::{SignalKind, signal};
    let terminated = node::terminated()?;
    let mut hangup = match ignores_hangup() {
        true => None,
        false => Some(signal(SignalKind::hangup()).map_err(Failure::failed)?),
    };
    Ok(async move {
        let closed = async {
            match &mut hangup {
                Some(hangup) => hangup.recv().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            () = terminated => {}
            _ = closed => {}
        }
    })
}

/// Whoever was started by `nohup` goes on without a terminal: a handler would take that from him.
fn ignores_hangup() -> bool {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let ignored = status.lines().find_map(|line| u64::from_str_radix(line.strip_prefix("SigIgn:")?.trim(), 16).ok());
    // Bit 0 is signal 1.
    ignored.is_some_and(|signals| signals & 1 == 1)
}
