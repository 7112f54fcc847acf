//! Prints what a command is waiting for when it takes long.

use std::{
    pin::pin,
    time::{Duration, Instant},
};

use crate::output::Output;

/// Nobody should look at a silent command for longer.
pub(crate) const NOTICE_DELAY: Duration = Duration::from_millis(2_500);

/// Of one command.
#[derive(Debug)]
pub struct WaitNotice {
    output: Output,
    began: Instant,
    has_said: bool,
    has_learned: bool,
}

impl WaitNotice {
    /// The wait begins now.
    pub fn new(output: Output) -> Self {
        Self { output, began: Instant::now(), has_said: false, has_learned: false }
    }

    /// Whether it has lasted long enough to say something.
    pub(crate) fn is_due(&self) -> bool {
        self.began.elapsed() >= NOTICE_DELAY
    }

    /// Somebody who is there has said why. That is told once more if others were blamed before.
    pub(crate) fn learned(&mut self, why: impl FnOnce() -> String) {
        if !std::mem::replace(&mut self.has_learned, true) && self.has_said {
            self.output.news(&format!("still waiting: {}", why()));
        }
    }

    /// Waits for something; says once, when it takes long, what `why` finds.
    pub async fn over<T>(&mut self, what: impl Future<Output = T>, why: impl FnOnce() -> String) -> T {
        let mut what = pin!(what);
        if !self.has_said {
            let left = NOTICE_DELAY.saturating_sub(self.began.elapsed());
            if let Ok(done) = tokio::time::timeout(left, &mut what).await {
                return done;
            }
            self.has_said = true;
            self.output.news(&format!("still waiting: {}", why()));
        }
        what.await
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;

    #[tokio::test]
    async fn only_what_takes_long_is_explained_and_only_once() {
        let (mut notice, asked) = (WaitNotice::new(Output::new(true)), Cell::new(0));
        let why = || {
            asked.set(asked.get() + 1);
            String::new()
        };
        assert_eq!(notice.over(async { 1 }, why).await, 1);
        assert!(asked.get() == 0 && !notice.is_due());
        let Some(began) = notice.began.checked_sub(NOTICE_DELAY) else { return };
        notice.began = began;
        for _ in 0..2 {
            // Not before somebody has asked why.
            let later = async {
                while asked.get() == 0 {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
                2
            };
            assert_eq!(notice.over(later, why).await, 2);
        }
        assert!(asked.get() == 1 && notice.is_due());
        (0..2).for_each(|_| notice.learned(why));
        assert_eq!(asked.get(), 2);
    }
}
