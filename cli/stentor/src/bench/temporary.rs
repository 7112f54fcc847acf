//! Runs a scenario in a temporary app of a remote cluster, and removes the app however the run ends.

use serde_json::json;
use stentor_bench::scenario::Work;
use stentor_cli_core::{failure::Failure, output::Output, shutdown::stop_signal};

use super::{
    COORDINATOR,
    args::{CleanArgs, RunArgs},
    load,
    progress::Progress,
    remote::{self, Operator},
};

/// Measures, prints the report, and cleans up.
pub(super) async fn run(run: &RunArgs, work: &Work, output: Output) -> Result<(), Failure> {
    let operator = Operator::new(&run.remote, run.dir.as_deref(), output)?;
    let (remote, cluster) = operator.describe(&run.metrics).await?;
    let app = remote::new_app();
    let target = operator.target(remote, &app)?;
    for other in operator.apps().await? {
        output.news(&format!("the app {other} of another run exists; if that was killed, run `stentor bench clean`"));
    }
    if run.metrics.is_empty() {
        output.news("the servers are not measured without --metrics");
    }
    output.news(&format!("running in the temporary app {app}"));
    let (stop, mut progress) = (stop_signal()?, Progress::default());
    let measure = async {
        // A signal does not cancel this: the app could otherwise appear after the cleanup.
        operator.create(&app, target.gateways()).await?;
        let keys = || operator.worker_keys(COORDINATOR);
        progress
            .run_until(stop, async |progress| {
                Box::pin(load(&target, cluster, (run, work), keys, progress, output)).await
            })
            .await
    };
    // The report comes first, so that a failed cleanup does not cost the run.
    let result = Box::pin(measure).await;
    let measured = progress.finish(result, (run, work), output);
    let abort = stop_signal()?;
    output.news(&format!("removing the app {app}"));
    let removed = tokio::select! {
        removed = Box::pin(operator.remove(&app)) => removed,
        () = abort => Err(Failure::failed("stopped")),
    };
    match removed {
        Ok(removed) => {
            let (conversations, users) = (removed.conversations, removed.users);
            output.news(&format!("removed the app {app} with {conversations} conversations and {users} users"));
            measured
        }
        Err(failure) => {
            measured.err().inspect(|first| output.failure(first));
            let why = failure.message();
            Err(Failure::failed(format_args!("the app {app} was not removed: {why}; run `stentor bench clean`")))
        }
    }
}

/// `stentor bench clean`.
pub(super) async fn clean(args: &CleanArgs, output: Output) -> Result<(), Failure> {
    let operator = Operator::new(&args.remote, args.dir.as_deref(), output)?;
    let apps = operator.apps().await?;
    if apps.is_empty() {
        output.news("no run with this signing key has left an app");
    }
    for app in apps {
        if args.dry_run {
            let text = format!("would remove the app {app} with its conversations and users");
            output.result(&json!({ "app": app, "removed": false }), &text)?;
            continue;
        }
        let removed = Box::pin(operator.remove(&app)).await?;
        let (conversations, users) = (removed.conversations, removed.users);
        output.result(
            &json!({ "app": app, "removed": true, "conversations": conversations, "users": users }),
            &format!("removed the app {app} with {conversations} conversations and {users} users"),
        )?;
    }
    Ok(())
}
