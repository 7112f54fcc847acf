/** Runs `work` once at a time. All calls that come meanwhile cause one more run. */
export function coalesce(work: () => Promise<void>, failed: (error: unknown) => void): () => Promise<void> {
  let running = Promise.resolve();
  let next: Promise<void> | undefined;
  return () => {
    next ??= running.then(() => {
      next = undefined;
      running = work().catch(failed);
      return running;
    });
    return next;
  };
}
