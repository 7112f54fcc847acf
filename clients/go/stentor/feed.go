package stentor

import (
	"context"
	"errors"
	"time"

	"stentor.invalid/stentor.git/clients/go/stentorv1"
)

const (
	pullWaitMs = 5000
	// Short, so that one unavailable shard does not stop the pulls from the others.
	ackTimeout     = 5 * time.Second
	lastAckTimeout = 15 * time.Second
	maxFeedPause   = 15 * time.Second
)

// FeedConfig describes a consumer of the change feed. Only Group is required.
type FeedConfig struct {
	Group string
	// Part is the part to read, from 0. Parts is how many consumers share the group.
	Part, Parts uint32
	// MaxEntries limits a batch: up to 1,000, by default 100.
	MaxEntries uint32
	// WithoutContent leaves out the text, body, entities and fields of events.
	WithoutContent bool
	// SkipExpired goes on at the oldest entry instead of failing with FEED_EXPIRED. OnError hears of it.
	SkipExpired bool
	// AckEvery is how often the position is acknowledged. The default is 5 s.
	AckEvery time.Duration
	// OnError hears of errors from which the consumer recovers.
	OnError func(*Error)
}

type consumer struct {
	FeedConfig
	client          *Client
	position, acked string // position is after the batches that are handled
	ackedAt         time.Time
	losses          int // of the part, since the last acknowledgement
}

// ConsumeFeed passes each batch to handle, and acknowledges it after that has succeeded. Entries come at least once,
// and in order within each conversation.
//
// It returns a final refusal or the error of handle. When ctx ends, it acknowledges the handled batches and returns nil.
func (c *Client) ConsumeFeed(ctx context.Context, config FeedConfig, handle func(context.Context, []*stentorv1.FeedEntry) error) error {
	if config.AckEvery <= 0 {
		config.AckEvery = 5 * time.Second
	}
	if config.OnError == nil {
		config.OnError = func(*Error) {}
	}
	consumer := consumer{FeedConfig: config, client: c, ackedAt: time.Now()}
	err := consumer.run(ctx, handle)
	// After FEED_TAKEN, the successor repeats those entries.
	if last := consumer.ack(context.WithoutCancel(ctx), lastAckTimeout); err == nil && Reason(last) != "FEED_TAKEN" {
		return last
	}
	return err
}

func (c *consumer) run(ctx context.Context, handle func(context.Context, []*stentorv1.FeedEntry) error) error {
	for ctx.Err() == nil {
		pulled, err := c.pull(ctx)
		if err != nil {
			if ctx.Err() == nil && !c.recover(ctx, errorOf(err, false)) {
				return err
			}
			continue
		}
		if pulled.Missed {
			c.OnError(&Error{Reason: "FEED_EXPIRED", Message: "entries were skipped"})
		}
		if len(pulled.Entries) > 0 {
			if err := handle(ctx, pulled.Entries); err != nil {
				if ctx.Err() != nil && errors.Is(err, ctx.Err()) {
					return nil
				}
				return err
			}
		}
		c.position = pulled.Position
	}
	return nil
}

func (c *consumer) pull(ctx context.Context) (*stentorv1.PullResponse, error) {
	if time.Since(c.ackedAt) >= c.AckEvery {
		if err := c.ack(ctx, ackTimeout); err != nil {
			return nil, err
		}
	}
	return c.client.Feed.Pull(ctx, &stentorv1.PullRequest{
		Group: c.Group, Position: c.position, Part: c.Part, Parts: c.Parts, MaxEntries: c.MaxEntries,
		WaitMs: pullWaitMs, WithoutContent: c.WithoutContent, SkipExpired: c.SkipExpired,
	})
}

func (c *consumer) ack(ctx context.Context, timeout time.Duration) error {
	if c.position == c.acked {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := c.client.Feed.Ack(ctx, &stentorv1.AckRequest{Group: c.Group, Position: c.position})
	if c.ackedAt = time.Now(); err == nil {
		c.acked, c.losses = c.position, 0
	}
	return err
}

// recover waits before the next pull, or returns false if the error is final.
func (c *consumer) recover(ctx context.Context, failure *Error) bool {
	if failure.Reason == "FEED_TAKEN" {
		c.position, c.acked, c.losses = "", "", c.losses+1
	} else if !failure.Retryable {
		return false
	}
	c.OnError(failure)
	sleep(ctx, max(failure.RetryAfter, min(100*time.Millisecond<<min(c.losses, 10), maxFeedPause)))
	return true
}
