package stentor

import (
	"context"
	"crypto/rand"
	mathrand "math/rand/v2"
	"net/http/httptrace"
	"strings"
	"sync/atomic"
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

// request prepares the next attempt.
func (f *failures) request(ctx context.Context, message proto.Message) (*connect.Request[encoded], *Error) {
	bytes, err := proto.Marshal(message)
	if err != nil {
		return nil, malformed(err.Error())
	}
	token, err := f.client.token(ctx, f.mustRenew)
	if err != nil {
		return nil, errorOf(err, false)
	}
	f.mustRenew = false
	token = strings.TrimSpace(token)
	if strings.ContainsFunc(token, func(r rune) bool { return r <= ' ' || r > '~' }) {
		return nil, &Error{Reason: "UNAUTHENTICATED", Message: "the token has characters that no token has"}
	}
	request := connect.NewRequest(&encoded{})
	request.Msg.ProtoReflect().SetUnknown(bytes)
	request.Header().Set("Authorization", "Bearer "+token)
	return request, nil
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
	wait := time.Duration(get[uint32](message, "wait_ms")) * time.Millisecond
	deadline, hasDeadline := ctx.Deadline()
	if !hasDeadline {
		deadline = time.Now().Add(c.backend.config.Timeout + wait)
	}
	timeout, failures, isUnknown := time.Until(deadline)-wait, failures{client: c}, false
	c.backend.budgets[c.backend.current.Load()].firstAttempt()
	for {
		gateway, began := c.backend.current.Load(), time.Now()
		limit := min(max(timeout/3, minAttempt)+wait, time.Until(deadline))
		failure := attempt(ctx, &failures, c.backend.config.Gateways[gateway]+path, limit, request, response)
		if failure == nil {
			refused := retryableItem(response)
			c.backend.budgets[gateway].record(refused, time.Since(began)-wait)
			if refused == nil || !c.backend.waitForRetry(ctx, failures.backoff(), deadline.Add(-timeout/2)) {
				return nil
			}
			isUnknown = true
			continue
		}
		isUnknown = isUnknown || (failure.OutcomeUnknown && class != stentorv1.Retry_RETRY_READ)
		if ctx.Err() == context.Canceled {
			failure = &Error{Reason: "CANCELLED", Message: "the call was cancelled", cause: ctx.Err()}
		}
		c.backend.budgets[gateway].record(failure, time.Since(began)-wait)
		pause, again := failures.add(failure, gateway)
		if !again || (isUnknown && class == stentorv1.Retry_RETRY_UNSPECIFIED) || !c.backend.waitForRetry(ctx, pause, deadline) {
			failure.OutcomeUnknown = isUnknown
			failure.ClientID, failure.FirstTryMs = get[string](message, "client_id"), get[uint64](message, "first_try_ms")
			return failure
		}
		if isUnknown {
			set(message, "allow_missing", true)
		}
	}
}

func attempt(ctx context.Context, f *failures, url string, limit time.Duration, request, response proto.Message) *Error {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	authorized, failure := f.request(ctx, request)
	if failure != nil {
		return failure
	}
	// An application's own transport need not report its connections.
	var isConnected atomic.Bool
	isConnected.Store(f.client.backend.config.Transport != nil)
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { isConnected.Store(true) }})
	answer, err := f.client.connectTo(url).CallUnary(ctx, authorized)
	if err != nil {
		return errorOf(err, isConnected.Load())
	}
	return decode(answer.Msg, response)
}

// encoded carries any message through Connect, as the unknown fields of an empty one.
type encoded = emptypb.Empty

func (c *Client) connectTo(url string) *connect.Client[encoded, encoded] {
	return connect.NewClient[encoded, encoded](c.backend.http, url, connect.WithReadMaxBytes(maxResponseBytes))
}

func decode(from *encoded, into proto.Message) *Error {
	if err := proto.Unmarshal(from.ProtoReflect().GetUnknown(), into); err != nil {
		return &Error{Reason: "DAMAGED", Message: err.Error(), OutcomeUnknown: true}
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
