package stentor

import (
	"context"
	"iter"
	"time"

	"google.golang.org/protobuf/proto"

	"stentor.invalid/stentor.git/clients/go/stentorv1"
)

// The gateway sends a keep-alive after 20 s.
const maxSilence = 45 * time.Second

// stream is a server stream that reconnects after a lost gateway or an expired token.
type stream[Res proto.Message] struct {
	client  *Client
	path    string
	onError func(*Error)
	// request returns that of the next connection.
	request func() proto.Message
	// advance returns whether the caller gets this response. It resets the failures once the stream works.
	advance func(Res, *failures) (bool, *Error)
}

func (s stream[Res]) run(ctx context.Context, yield func(Res, error) bool) {
	failures := failures{client: s.client}
	for ctx.Err() == nil {
		gateway := s.client.backend.current.Load()
		token, failure := failures.token(ctx, maxSilence)
		if failure == nil {
			failure = s.client.backend.attempt(ctx, s.path, gateway, token, func(ctx context.Context, attempt *Attempt) *Error {
				return s.follow(ctx, attempt, &failures, yield)
			})
		}
		if failure == nil || ctx.Err() != nil {
			return
		}
		failure.OutcomeUnknown = false
		// A stream that waits for its only shard sends nothing, not even keep-alives.
		if failure.Reason == "UNAVAILABLE" {
			failures.hasRenewed = false
		}
		pause, again := failures.add(failure, gateway)
		if !again {
			var none Res
			yield(none, failure)
			return
		}
		if s.onError != nil {
			s.onError(failure)
		}
		sleep(ctx, pause)
	}
}

// follow reads one connection. It returns nil if the caller has left the loop.
func (s stream[Res]) follow(ctx context.Context, attempt *Attempt, f *failures, yield func(Res, error) bool) *Error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	silence := time.AfterFunc(maxSilence, cancel)
	defer silence.Stop()
	request, failure := encode(attempt, s.request())
	if failure != nil {
		return failure
	}
	stream, err := s.client.connectTo(attempt.Gateway+s.path).CallServerStream(ctx, request)
	if err != nil {
		return errorOf(err, false)
	}
	// Without the cancellation, Close could wait for the rest of an endless stream.
	defer func() { cancel(); _ = stream.Close() }()
	for ; stream.Receive(); silence.Reset(maxSilence) {
		silence.Stop() // a slow reader is not a silent gateway
		f.hasRenewed = false
		var response Res
		response = response.ProtoReflect().New().Interface().(Res)
		if failure := decode(stream.Msg(), response); failure != nil {
			return failure
		}
		if isShown, failure := s.advance(response, f); failure != nil || (isShown && !yield(response, nil)) {
			return failure
		}
	}
	if err := stream.Err(); err != nil {
		return errorOf(err, false)
	}
	return &Error{Reason: "UNAVAILABLE", Message: "the gateway has ended the stream", Retryable: true}
}

// PresenceWatch is a stream of presence that reconnects as a [Subscription] does.
type PresenceWatch struct {
	// OnError hears of each error from which the watch recovers. Set it before calling All.
	OnError func(*Error)
	client  *Client
	request *stentorv1.GetPresenceRequest
}

// WatchPresence prepares a watch. [PresenceWatch.All] connects.
func (c *Client) WatchPresence(request *stentorv1.GetPresenceRequest) *PresenceWatch {
	watch := &PresenceWatch{client: c, request: copyOf(request)}
	watch.request.KeepAlive = true
	return watch
}

// All yields the presence of all selected users, and then each change. After a reconnect, all of them come again.
// It ends with a final refusal, or without an error when ctx ends.
func (w *PresenceWatch) All(ctx context.Context) iter.Seq2[*stentorv1.GetPresenceResponse, error] {
	return func(yield func(*stentorv1.GetPresenceResponse, error) bool) {
		var isFirst bool
		stream[*stentorv1.GetPresenceResponse]{
			client: w.client, path: "/stentor.v1.Presence/Watch", onError: w.OnError,
			request: func() proto.Message {
				isFirst = true
				return w.request
			},
			advance: func(response *stentorv1.GetPresenceResponse, f *failures) (bool, *Error) {
				f.reset()
				isShown := isFirst || len(response.Users) > 0 // later empty responses are keep-alives
				isFirst = false
				return isShown, nil
			},
		}.run(ctx, yield)
	}
}
