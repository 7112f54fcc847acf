package stentor

import (
	"context"
	"sync"
	"time"
)

const (
	defaultMaxCalls = 100
	maxTransfers    = 8
	// A gateway calls the hook for so many senders at once, so a burst that it admits cannot block the hook's own sends here.
	maxOwnSlots = 512
)

// semaphore has an element for each attempt in flight.
type semaphore chan struct{}

func (s semaphore) tryAcquire() bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		return false
	}
}

// slots has shared slots, and one more for each of up to maxOwn senders. An attempt takes whichever is free first.
type slots struct {
	shared semaphore
	maxOwn int
	mutex  sync.Mutex
	own    map[string]*ownSlot
}

type ownSlot struct {
	semaphore
	attempts int // those that hold it or wait for it
}

// pools are separate because a send can wait for the application's hook, whose own calls must not queue behind it.
// Transfers are slow, and must not delay calls.
type pools struct{ calls, userSends, tokenSends, transfers *slots }

func newPools(maxCalls, maxOwn int) pools {
	pool := func(size, maxOwn int) *slots {
		return &slots{shared: make(semaphore, size), maxOwn: maxOwn, own: map[string]*ownSlot{}}
	}
	return pools{
		calls: pool(maxCalls, 0), userSends: pool(maxCalls, maxOwn), tokenSends: pool(maxCalls, maxOwn),
		transfers: pool(min(maxCalls, maxTransfers), 0),
	}
}

func (c *Client) slotsOf(path string) *slots {
	switch path {
	// These can wait for the hook before a send, unless an admin calls them.
	case "/stentor.v1.Messages/Send", "/stentor.v1.Messages/Edit", "/stentor.v1.Messages/Schedule":
		return c.sendSlots
	}
	return c.backend.pools.calls
}

// acquire waits for a slot. It returns the function that releases it, or nil if the context or the deadline ends first.
func (s *slots) acquire(ctx context.Context, sender string, deadline time.Time) func() {
	own, leave := s.ownSlotOf(sender)
	releaseOwn, releaseShared := func() { <-own; leave() }, func() { <-s.shared }
	if own.tryAcquire() {
		return releaseOwn
	}
	if s.shared.tryAcquire() {
		leave()
		return releaseShared
	}
	var release func()
	select {
	case own <- struct{}{}:
		release = releaseOwn
	case s.shared <- struct{}{}:
		leave()
		release = releaseShared
	case <-ctx.Done():
		leave()
	case <-time.After(time.Until(deadline)):
		leave()
	}
	// An attempt without time would only blame the gateway.
	if release != nil && !time.Now().Before(deadline) {
		release()
		return nil
	}
	return release
}

// ownSlotOf returns nil, which is never free, if too many senders have one. The caller must call leave.
func (s *slots) ownSlotOf(sender string) (own semaphore, leave func()) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	slot := s.own[sender]
	if slot == nil {
		if len(s.own) >= s.maxOwn {
			return nil, func() {}
		}
		slot = &ownSlot{semaphore: make(semaphore, 1)}
		s.own[sender] = slot
	}
	slot.attempts++
	return slot.semaphore, func() {
		s.mutex.Lock()
		defer s.mutex.Unlock()
		if slot.attempts--; slot.attempts == 0 {
			delete(s.own, sender)
		}
	}
}
