package stentor

import (
	"context"
	"crypto/rand"
	mathrand "math/rand/v2"
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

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

func (f *failures) token(ctx context.Context) (string, error) {
	renew := f.mustRenew
	f.mustRenew = false
	return f.client.token(ctx, renew)
}

// add returns the wait before the next attempt, or false if the error is final.
func (f *failures) add(failure *Error, gateway int32) (time.Duration, bool) {
	backend := f.client.backend
	gateways := len(backend.config.Gateways)
	switch failure.Reason {
	case "TOKEN_EXPIRED", "TOKEN_REVOKED":
		f.mustRenew, f.hasRenewed = !f.hasRenewed, true
		return 0, f.mustRenew
	case "OUT_OF_ORDER", "SEND_NO_TAKEN", "TOO_MANY_OPEN_SENDS": // retryable only with another send number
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

// call makes a unary call with retries. Every attempt has the same client id.
func call[Req, Res any](ctx context.Context, c *Client, path string, class stentorv1.Retry, request *Req) (*Res, error) {
	request = copyOf(request)
	message := any(request).(proto.Message).ProtoReflect()
	if class == stentorv1.Retry_RETRY_KEYED && !has(message, "client_id") && !has(message, "send_no") {
		set(message, "client_id", rand.Text())
		if !has(message, "first_try_ms") {
			set(message, "first_try_ms", uint64(time.Now().UnixMilli()))
		}
	}
	wait := time.Duration(get[uint32](message, "wait_ms")) * time.Millisecond
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		deadline = time.Now().Add(c.backend.config.Timeout + wait)
	}
	timeout, failures, isUnknown := time.Until(deadline)-wait, failures{client: c}, false
	for {
		gateway := c.backend.current.Load()
		limit := min(max(timeout/3, minAttempt)+wait, time.Until(deadline))
		response, failure := attempt[Req, Res](ctx, &failures, c.backend.config.Gateways[gateway]+path, limit, request)
		if failure == nil {
			pause := failures.backoff()
			if !hasRetryableItem(response) || pause >= time.Until(deadline)-timeout/2 {
				return response, nil
			}
			isUnknown = true
			sleep(ctx, pause)
			continue
		}
		isUnknown = isUnknown || (failure.OutcomeUnknown && class != stentorv1.Retry_RETRY_READ)
		if ctx.Err() == context.Canceled {
			failure = &Error{Reason: "CANCELLED", Message: "the call was cancelled", cause: ctx.Err()}
		}
		pause, again := failures.add(failure, gateway)
		if !again || pause >= time.Until(deadline) || (isUnknown && class == stentorv1.Retry_RETRY_UNSPECIFIED) {
			failure.OutcomeUnknown = isUnknown
			failure.ClientID, failure.FirstTryMs = get[string](message, "client_id"), get[uint64](message, "first_try_ms")
			return nil, failure
		}
		if isUnknown {
			set(message, "allow_missing", true)
		}
		sleep(ctx, pause)
	}
}

func attempt[Req, Res any](ctx context.Context, f *failures, url string, limit time.Duration, request *Req) (*Res, *Error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	token, err := f.token(ctx)
	if err != nil {
		return nil, errorOf(err, false)
	}
	// An application's own transport need not report its connections.
	var isConnected atomic.Bool
	isConnected.Store(f.client.backend.config.Transport != nil)
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { isConnected.Store(true) }})
	response, err := connectTo[Req, Res](f.client, url).CallUnary(ctx, authorized(request, token))
	if err != nil {
		return nil, errorOf(err, isConnected.Load())
	}
	return response.Msg, nil
}

func connectTo[Req, Res any](c *Client, url string) *connect.Client[Req, Res] {
	return connect.NewClient[Req, Res](c.backend.http, url, connect.WithReadMaxBytes(maxResponseBytes))
}

func authorized[Req any](message *Req, token string) *connect.Request[Req] {
	request := connect.NewRequest(message)
	request.Header().Set("Authorization", "Bearer "+token)
	return request
}

func hasRetryableItem(response any) bool {
	batch, _ := response.(*stentorv1.BatchResponse)
	return slices.ContainsFunc(batch.GetResults(), func(item *stentorv1.BatchResult) bool { return item.GetRefusal().GetRetryable() })
}

// copyOf keeps the caller's request unchanged: with a client id in it, its next use would count as a repeat.
func copyOf[Req any](request *Req) *Req {
	copied := new(Req)
	if request != nil {
		proto.Merge(any(copied).(proto.Message), any(request).(proto.Message))
	}
	return copied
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
