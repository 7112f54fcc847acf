package stentor

import (
	"context"
	"time"
)

const maxTransfers = 8

// slots is a semaphore with an element for each attempt in flight.
type slots chan struct{}

// pools are separate because a send can wait for the application's hook, whose own calls must not queue behind it.
// Transfers are slow, and must not delay calls.
type pools struct{ calls, userSends, tokenSends, transfers slots }

func newPools(maxCalls int) pools {
	return pools{
		calls: make(slots, maxCalls), userSends: make(slots, maxCalls), tokenSends: make(slots, maxCalls),
		transfers: make(slots, min(maxCalls, maxTransfers)),
	}
}

func (c *Client) slotsOf(path string) slots {
	switch path {
	// These can wait for the hook before a send, unless an admin calls them.
	case "/stentor.v1.Messages/Send", "/stentor.v1.Messages/Edit", "/stentor.v1.Messages/Schedule":
		return c.sendSlots
	}
	return c.backend.pools.calls
}

// acquire waits for a slot. After true, the caller must call release.
func (s slots) acquire(ctx context.Context, deadline time.Time) bool {
	select {
	case s <- struct{}{}:
		return true
	default:
	}
	select {
	case s <- struct{}{}:
		// An attempt without time would only blame the gateway.
		if time.Now().Before(deadline) {
			return true
		}
		s.release()
	case <-ctx.Done():
	case <-time.After(time.Until(deadline)):
	}
	return false
}

func (s slots) release() { <-s }
