//! `stentor bench worker`: generates load for one coordinator at a time. It serves only holders of the cluster's keys.

use serde_json::json;
use stentor_bench::{
    BenchError, Target,
    workers::{self, Keys, Service},
};
use stentor_cli_core::{failure::Failure, output::Output, shutdown::stop_signal};
use stentor_transport::bind;
use tokio::sync::oneshot;

use super::{failure, remote::Operator, work};
use crate::bench::args::{KeyArgs, WorkerBenchArgs};

const NAME: &str = "bench-worker";

/// Serves until it is stopped, or for one run.
pub(super) async fn run(args: &WorkerBenchArgs, output: Output) -> Result<(), Failure> {
    let (keys, service) = service(args, output)?;
    let tls = keys.server().map_err(failure)?;
    let listener = args.listen.bind(bind::tcp).await.map_err(Failure::failed)?;
    let address = listener.local_addr().map_err(Failure::failed)?;
    let stop = stop_signal()?;
    output.result(&json!({ "listening": address }), &format!("waiting for a coordinator on {address}"))?;
    output.flush()?;
    let (watched, once_within, (gave_up, mut waited)) = (service.clone(), args.once_within, oneshot::channel());
    let once = async move {
        let Some(wait) = once_within else { return std::future::pending().await };
        if !watched.first_run(wait).await {
            let _ = gave_up.send(wait);
        }
    };
    let shutdown = async move {
        tokio::select! {
            () = stop => {}
            () = once => {}
        }
    };
    workers::serve(listener, &tls, service, shutdown).await.map_err(failure)?;
    waited.try_recv().map_or(Ok(()), |wait| Err(Failure::failed(format_args!("no coordinator came within {wait:?}"))))
}

fn service(args: &WorkerBenchArgs, output: Output) -> Result<(Keys, Service), Failure> {
    let news = move |news: &str| output.news(news);
    if let (Some(dir), None) = (&args.dir, &args.remote.server) {
        let target = Target::read(dir).map_err(|error| Failure::misuse(error.to_string()))?;
        return Ok((keys(&target, &args.keys, NAME)?, Service::new(dir.clone(), work::bodies, news)));
    }
    let operator = Operator::new(&args.remote, args.dir.as_deref(), output)?;
    let keys = operator.worker_keys(NAME)?;
    // For each run, since gateways may have been replaced.
    let service = Service::locating(
        move |app| {
            let operator = operator.clone();
            Box::pin(async move {
                let target = async { operator.target(operator.describe(&[]).await?.0, &app) };
                target.await.map_err(|failure| BenchError::Cluster(failure.message()))
            })
        },
        work::bodies,
        news,
    );
    Ok((keys, service))
}

/// Those that were named, or new ones.
pub(super) fn keys(target: &Target, args: &KeyArgs, name: &str) -> Result<Keys, Failure> {
    match (&args.cert, &args.key) {
        (Some(cert), Some(key)) => Ok(Keys::given(target, cert.clone(), key.clone())),
        _ => Keys::issued(target, name).map_err(failure),
    }
}
