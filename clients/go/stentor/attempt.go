package stentor

import (
	"context"
	"net/http"
	"net/http/httptrace"
	"regexp"
	"strings"
	"sync/atomic"
)

// Attempt is one HTTP request of a call, a stream or a file transfer, as [Config.OnAttempt] gets it.
type Attempt struct {
	// Method is for example stentor.v1.Messages/Send, or PATCH /files.
	Method string
	// Gateway is the gateway's URL.
	Gateway string
	// Header takes further headers. Those of the SDK cannot be replaced.
	Header http.Header

	isConnected atomic.Bool
}

var headerName = regexp.MustCompile(`^[\w.-]+$`)

// attempt runs the application's hook around send.
func (b *Backend) attempt(ctx context.Context, method string, gateway int32, token string, send func(context.Context, *Attempt) *Error) (failure *Error) {
	attempt := &Attempt{Method: strings.TrimPrefix(method, "/"), Gateway: b.config.Gateways[gateway], Header: http.Header{}}
	if b.config.OnAttempt != nil {
		shown := &Attempt{Method: attempt.Method, Gateway: attempt.Gateway, Header: attempt.Header}
		if onEnd := b.config.OnAttempt(ctx, shown); onEnd != nil {
			defer func() { onEnd(failure) }()
		}
	}
	for name, values := range attempt.Header {
		if !headerName.MatchString(name) || strings.ContainsFunc(strings.Join(values, ""), isUnprintable) {
			return malformed("the header " + name + " must have a name and a value in printable ASCII")
		}
	}
	attempt.Header.Set("Authorization", "Bearer "+token)
	// An application's own transport need not report its connections.
	attempt.isConnected.Store(b.config.Transport != nil)
	trace := &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { attempt.isConnected.Store(true) }}
	return send(httptrace.WithClientTrace(ctx, trace), attempt)
}

func isUnprintable(r rune) bool { return r < ' ' || r > '~' }
