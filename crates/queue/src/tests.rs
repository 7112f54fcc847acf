//! Cancellation, time slices and refusals, on real threads.

use super::*;

const LONG: Duration = Duration::from_secs(30);

fn setup() -> (WorkQueue, Owner, Owner) {
    let limits = QueueLimits { capacity: 1, per_app: 1, per_user: 1, waiting: 4, waiting_per_user: 1 };
    (WorkQueue::new("jobs", limits), Owner::new("app", "ann"), Owner::new("app", "bob"))
}

/// Polls a future that must not be ready.
async fn begin(future: impl Future) {
    assert!(timeout(Duration::ZERO, future).await.is_err());
}

#[tokio::test]
async fn endless_work_lets_others_run_and_stops_with_its_caller() {
    let ((queue, ann, bob), (stop, stopped)) = (setup(), oneshot::channel());
    let mut endless = Box::pin(queue.run(&ann, |job| {
        while job.checkpoint().is_ok() {}
        stop.send(())
    }));
    begin(&mut endless).await;
    assert_eq!(timeout(LONG, queue.run(&bob, |_| 7)).await, Ok(Ok(7)));
    drop(endless);
    assert_eq!(timeout(LONG, stopped).await, Ok(Ok(())));
}

#[tokio::test]
async fn waiting_work_is_bounded_and_never_runs_after_its_caller_has_gone() {
    let ((queue, ann, bob), (run, ran)) = (setup(), oneshot::channel());
    let held = queue.try_acquire(&bob, 1).unwrap();
    let mut waiting = Box::pin(queue.run(&ann, |_| run.send(())));
    begin(&mut waiting).await;
    assert_eq!(queue.acquire(&ann, 1).await.unwrap_err().reason, "OVERLOADED");
    assert!(queue.acquire_within(&bob, 1, Duration::ZERO).await.unwrap_err().retryable);
    drop((waiting, held));
    assert!(ran.await.is_err());
    assert_eq!((queue.held(), queue.waiting()), (0, 0));
}

#[tokio::test]
async fn neither_a_stalled_caller_nor_a_panic_keeps_a_permit() {
    let (queue, ann, bob) = setup();
    let held = queue.try_acquire(&bob, 1).unwrap();
    let mut stalled = Box::pin(queue.run::<()>(&ann, |_| panic!("on purpose")));
    begin(&mut stalled).await;
    drop(held);
    assert!(queue.acquire_within(&bob, 1, LONG).await.is_ok());
    assert_eq!(stalled.await.unwrap_err().reason, "INTERNAL");
}
