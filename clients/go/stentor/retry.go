package stentor

import (
	"cmp"
	"context"
	"crypto/rand"
	"maps"
	mathrand "math/rand/v2"
	"strings"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/emptypb"

	"stentor.invalid/stentor.git/clients/go/stentorv1"
)

const (
	minAttempt       = 10 * time.Second
	firstBackoff     = 50 * time.Millisecond
	maxBackoff       = 2 * time.Second
	maxResponseBytes = 64 << 20
)

// failures are those in a row of one call or stream.
type failures struct {
	client                 *Client
	count, badCertificates int
	hasRenewed, mustRenew  bool
}

func (f *failures) reset() { *f = failures{client: f.client} }

// token returns that of the next attempt.
func (f *failures) token(ctx context.Context, limit time.Duration) (string, *Error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	token, err := f.client.token(ctx, f.mustRenew)
	if err != nil {
		return "", errorOf(err, false)
	}
	f.mustRenew = false
	token = strings.TrimSpace(token)
	if strings.ContainsFunc(token, isUnprintable) || strings.Contains(token, " ") {
		return "", &Error{Reason: "UNAUTHENTICATED", Message: "the token has characters that no token has"}
	}
	return token, nil
}

// add returns the wait before the next attempt, or false if the error is final.
func (f *failures) add(failure *Error, gateway int32) (time.Duration, bool) {
	backend := f.client.backend
	gateways := len(backend.config.Gateways)
	switch failure.Reason {
	case "TOKEN_EXPIRED", "TOKEN_REVOKED":
		f.mustRenew, f.hasRenewed = !f.hasRenewed, true
		return 0, f.mustRenew
	case "OUT_OF_ORDER", "SEND_NO_TAKEN", "TOO_MANY_OPEN_SENDS", "WRONG_OFFSET": // retryable only with another send number or offset
		return 0, false
	case "BAD_CERTIFICATE":
		f.badCertificates++
	}
	if !failure.Retryable || f.badCertificates >= gateways {
		return 0, false
	}
	if failure.Reason != "RATE_LIMITED" {
		// Concurrent calls that fail at one gateway move on by one, not by one each.
		backend.current.CompareAndSwap(gateway, (gateway+1)%int32(gateways))
	}
	return failure.RetryAfter + f.backoff(), true
}

func (f *failures) backoff() time.Duration {
	ceiling := min(firstBackoff<<min(f.count, 10), maxBackoff)
	f.count++
	return ceiling/2 + mathrand.N(ceiling/2)
}

func sleep(ctx context.Context, pause time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(pause):
	}
}

// call is the only generic step: an instance of Connect's client for each method is slow to compile.
func call[Res proto.Message](ctx context.Context, c *Client, path string, class stentorv1.Retry, request proto.Message, response Res) (Res, error) {
	if failure := c.call(ctx, path, class, copyOf(request), response); failure != nil {
		var none Res
		return none, failure
	}
	return response, nil
}

// call makes a unary call with retries. Every attempt has the same client id.
func (c *Client) call(ctx context.Context, path string, class stentorv1.Retry, request, response proto.Message) *Error {
	message := request.ProtoReflect()
	if class == stentorv1.Retry_RETRY_KEYED && !has(message, "client_id") && !has(message, "send_no") {
		set(message, "client_id", rand.Text())
		if !has(message, "first_try_ms") {
			set(message, "first_try_ms", uint64(time.Now().UnixMilli()))
		}
	}
	policy := policy{
		method: path, class: class, slots: c.slotsOf(path), wait: time.Duration(get[uint32](message, "wait_ms")) * time.Millisecond,
		refusedItem: func() *Error { return retryableItem(response) },
		onDoubt:     func() { set(message, "allow_missing", true) },
	}
	failure := c.retry(ctx, policy, func(ctx context.Context, attempt *Attempt) *Error {
		encoded, failure := encode(attempt, request)
		if failure != nil {
			return failure
		}
		answer, err := c.connectTo(attempt.Gateway+path).CallUnary(ctx, encoded)
		if err != nil {
			return errorOf(err, attempt.isConnected.Load())
		}
		return decode(answer.Msg, response)
	})
	if failure != nil {
		failure.ClientID, failure.FirstTryMs = get[string](message, "client_id"), get[uint64](message, "first_try_ms")
	}
	return failure
}

// policy says how a request is repeated. Its functions are optional.
type policy struct {
	method      string
	class       stentorv1.Retry
	slots       *slots
	wait        time.Duration // how long the request asks the server to wait
	refusedItem func() *Error // the retryable refusal within a response
	onDoubt     func()        // runs before a retry if an attempt may have taken effect
}

func (c *Client) retry(ctx context.Context, p policy, send func(context.Context, *Attempt) *Error) *Error {
	b := c.backend
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		deadline = time.Now().Add(b.config.Timeout + p.wait)
	}
	timeout, failures, isUnknown := time.Until(deadline)-p.wait, failures{client: c}, false
	limit := func() time.Duration { return min(max(timeout/3, minAttempt)+p.wait, time.Until(deadline)) }
	b.budgets[b.current.Load()].firstAttempt()
	for {
		gateway, began := b.current.Load(), time.Now()
		// The token comes first, since its function may itself make a call.
		token, failure := failures.token(ctx, limit())
		if failure == nil {
			// Long polls would keep the slots from other calls.
			release := func() {}
			if p.wait == 0 {
				release = p.slots.acquire(ctx, cmp.Or(c.user, token), deadline)
			}
			if release == nil {
				failure = orCancelled(ctx, &Error{Reason: "UNAVAILABLE", Message: "the call has waited for earlier ones until its timeout", Retryable: true, cause: context.DeadlineExceeded})
				failure.OutcomeUnknown = isUnknown
				return failure
			}
			gateway, began = b.current.Load(), time.Now()
			failure = func() *Error {
				defer release()
				ctx, cancel := context.WithTimeout(ctx, limit())
				defer cancel()
				return b.attempt(ctx, p.method, gateway, token, send)
			}()
		}
		if failure == nil {
			var refused *Error
			if p.refusedItem != nil {
				refused = p.refusedItem()
			}
			b.budgets[gateway].record(refused, time.Since(began)-p.wait)
			if refused == nil || !b.waitForRetry(ctx, failures.backoff(), deadline.Add(-timeout/2)) {
				return nil
			}
			isUnknown = true
			continue
		}
		isUnknown = isUnknown || (failure.OutcomeUnknown && p.class != stentorv1.Retry_RETRY_READ)
		failure = orCancelled(ctx, failure)
		b.budgets[gateway].record(failure, time.Since(began)-p.wait)
		pause, again := failures.add(failure, gateway)
		if !again || (isUnknown && p.class == stentorv1.Retry_RETRY_UNSPECIFIED) || !b.waitForRetry(ctx, pause, deadline) {
			failure.OutcomeUnknown = isUnknown
			return failure
		}
		if isUnknown && p.onDoubt != nil {
			p.onDoubt()
		}
	}
}

func orCancelled(ctx context.Context, failure *Error) *Error {
	if ctx.Err() == context.Canceled {
		return &Error{Reason: "CANCELLED", Message: "the call was cancelled", cause: ctx.Err()}
	}
	return failure
}

// encoded carries any message through Connect, as the unknown fields of an empty one.
type encoded = emptypb.Empty

func (c *Client) connectTo(url string) *connect.Client[encoded, encoded] {
	return connect.NewClient[encoded, encoded](c.backend.http, url, connect.WithReadMaxBytes(maxResponseBytes))
}

func encode(attempt *Attempt, message proto.Message) (*connect.Request[encoded], *Error) {
	bytes, err := proto.Marshal(message)
	if err != nil {
		return nil, malformed(err.Error())
	}
	request := connect.NewRequest(&encoded{})
	request.Msg.ProtoReflect().SetUnknown(bytes)
	maps.Copy(request.Header(), attempt.Header)
	return request, nil
}

func decode(from *encoded, into proto.Message) *Error {
	if err := proto.Unmarshal(from.ProtoReflect().GetUnknown(), into); err != nil {
		return damaged(err.Error())
	}
	return nil
}

// retryableItem returns the first retryable refusal in a batch, or nil.
func retryableItem(response any) *Error {
	batch, _ := response.(*stentorv1.BatchResponse)
	for _, item := range batch.GetResults() {
		if refusal := item.GetRefusal(); refusal.GetRetryable() {
			return &Error{Reason: refusal.Reason, Retryable: true}
		}
	}
	return nil
}

// copyOf keeps the caller's request unchanged: with a client id in it, its next use would count as a repeat.
func copyOf[Req proto.Message](request Req) Req {
	copied := request.ProtoReflect().New().Interface()
	proto.Merge(copied, request)
	return copied.(Req)
}

func has(message protoreflect.Message, name protoreflect.Name) bool {
	field := message.Descriptor().Fields().ByName(name)
	return field != nil && message.Has(field)
}

func get[T any](message protoreflect.Message, name protoreflect.Name) (value T) {
	if field := message.Descriptor().Fields().ByName(name); field != nil {
		value, _ = message.Get(field).Interface().(T)
	}
	return value
}

func set(message protoreflect.Message, name protoreflect.Name, value any) {
	if field := message.Descriptor().Fields().ByName(name); field != nil {
		message.Set(field, protoreflect.ValueOf(value))
	}
}
