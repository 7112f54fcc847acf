//! Empty responses on a quiet stream. HTTP/2 pings end at a proxy, which then cuts a stream without data.

use std::time::Duration;

use futures_util::{StreamExt, stream};
use tokio::time::timeout;

use super::Answers;

const INTERVAL: Duration = Duration::from_secs(20);

/// Adds them if the caller has asked for them.
pub(super) fn add<T: Default + Send + 'static>(responses: Answers<T>, is_wanted: bool) -> Answers<T> {
    if !is_wanted {
        return responses;
    }
    Box::pin(stream::unfold(responses, async |mut responses| {
        let next = timeout(INTERVAL, responses.next()).await.unwrap_or_else(|_| Some(Ok(T::default())));
        Some((next?, responses))
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn only_a_caller_that_asks_gets_empty_responses() {
        for (is_wanted, expected) in [(true, &[0, 0, 7][..]), (false, &[7])] {
            let late = stream::once(async {
                tokio::time::sleep(Duration::from_secs(50)).await;
                Ok(7u8)
            });
            let responses: Vec<u8> = add(Box::pin(late), is_wanted).map(Result::unwrap).collect().await;
            assert_eq!(responses, expected);
        }
    }
}
