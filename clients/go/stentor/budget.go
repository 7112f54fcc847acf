package stentor

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// Credit grows with the time, so that a client without new calls still probes the server.
	retryCost          = time.Second
	firstAttemptCredit = retryCost / 10
	maxCredit          = 10 * retryCost
	// Any other result ends the overload, if it comes this long after the last sign of it.
	recovery = time.Second
	// An attempt that fails after this long counts as a timeout. An election is shorter.
	slowAttempt = 5 * time.Second
)

// retryBudget is a token bucket that limits the retries at an overloaded gateway (docs/sdks/api.md, "Retry budget").
type retryBudget struct {
	mutex      sync.Mutex
	spent      time.Duration // the credit that is missing from a full bucket
	refilled   time.Time
	overloaded time.Time // the last sign of an overload that has not ended
}

func (b *retryBudget) firstAttempt() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.spent = max(b.spent-firstAttemptCredit, 0)
}

// record takes the result of an attempt; failure is nil after a success.
func (b *retryBudget) record(failure *Error, elapsed time.Duration) {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if failure != nil && (failure.Reason == "OVERLOADED" || (failure.Retryable && elapsed >= slowAttempt)) {
		b.overloaded = time.Now()
	} else if time.Since(b.overloaded) >= recovery {
		b.overloaded = time.Time{}
	}
}

// delay admits a retry that is due and returns 0, or returns the delay before it may ask again.
func (b *retryBudget) delay() time.Duration {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.overloaded.IsZero() {
		return 0
	}
	b.spent, b.refilled = max(b.spent-time.Since(b.refilled), 0), time.Now()
	if b.spent+retryCost > maxCredit {
		return 250*time.Millisecond + rand.N(500*time.Millisecond)
	}
	b.spent += retryCost
	return 0
}

// waitForRetry waits for pause, and then until the budget admits a retry. It is false if that would pass the deadline.
func (b *Backend) waitForRetry(ctx context.Context, pause time.Duration, deadline time.Time) bool {
	for pause < time.Until(deadline) {
		sleep(ctx, pause)
		if ctx.Err() != nil {
			return true // the next attempt reports it
		}
		if pause = b.budgets[b.current.Load()].delay(); pause == 0 {
			return true
		}
	}
	return false
}
