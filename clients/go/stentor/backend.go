// Package stentor is the SDK for an application's backend. It signs tokens, calls the API with safe retries, follows
// conversations, presence and the change feed, transfers files, streams answers, and verifies webhooks. The manual is
// docs/sdks/backends.md in Stentor's repository.
package stentor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// Config describes how to reach a cluster. Only Gateways is required.
type Config struct {
	// Gateways are URLs such as https://chat.example. A failed attempt goes to the next one.
	Gateways []string
	// CA is the cluster's certificate authority as PEM. Without it, the system's are trusted.
	CA []byte
	// Signer is needed for AsUser, AsDevice and AsAdmin.
	Signer *Signer
	// Timeout limits a call with all its retries if its context has no deadline. The default is 30 s.
	Timeout time.Duration
	// TokenLifetime is that of the tokens that clients sign for themselves. The default is 5 minutes.
	TokenLifetime time.Duration
	// Transport replaces the SDK's own, for example to add tracing. CA must then be empty.
	Transport http.RoundTripper
	// MaxConcurrentCalls makes further calls wait for their turn, within their timeout. The default is 100. Sends as
	// users, sends with other tokens and file transfers each count apart. Streams and long polls do not count.
	// With the default, neither does one send of each of up to 512 senders.
	MaxConcurrentCalls int
	// OnAttempt runs before each attempt, with the context of its call, and can add headers. It may return a function
	// that runs after the attempt, with its error or nil.
	OnAttempt func(context.Context, *Attempt) func(*Error)
}

// Backend keeps the connections. Make one for each process; clients are cheap. Both are safe for concurrent use.
type Backend struct {
	config  Config
	http    *http.Client
	pools   pools
	current atomic.Int32  // the gateway that gets the next attempt
	budgets []retryBudget // by gateway, so that a silent one does not delay the retries at another
}

// New checks the configuration. It does not connect.
func New(config Config) (*Backend, error) {
	if len(config.Gateways) == 0 {
		return nil, malformed("a backend needs a gateway")
	}
	gateways := make([]string, len(config.Gateways))
	for i, gateway := range config.Gateways {
		parsed, err := url.Parse(gateway)
		if err != nil || parsed.Host == "" || (parsed.Scheme != "https" && parsed.Scheme != "http") {
			return nil, malformed("a gateway's URL is https://HOST:PORT")
		}
		gateways[i] = strings.TrimRight(gateway, "/")
	}
	config.Gateways = gateways
	if config.Timeout <= 0 {
		config.Timeout = 30 * time.Second
	}
	if config.TokenLifetime <= 0 {
		config.TokenLifetime = 5 * time.Minute
	}
	maxOwn := 0
	if config.MaxConcurrentCalls <= 0 {
		config.MaxConcurrentCalls, maxOwn = defaultMaxCalls, maxOwnSlots
	}
	transport, err := transportOf(config)
	if err != nil {
		return nil, err
	}
	noRedirects := func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	client := &http.Client{Transport: transport, CheckRedirect: noRedirects}
	return &Backend{config: config, http: client, pools: newPools(config.MaxConcurrentCalls, maxOwn), budgets: make([]retryBudget, len(gateways))}, nil
}

func transportOf(config Config) (http.RoundTripper, error) {
	if config.Transport != nil {
		if len(config.CA) > 0 {
			return nil, malformed("CA cannot be combined with Transport")
		}
		return config.Transport, nil
	}
	var roots *x509.CertPool
	if len(config.CA) > 0 {
		if roots = x509.NewCertPool(); !roots.AppendCertsFromPEM(config.CA) {
			return nil, malformed("CA has no certificate as PEM")
		}
	}
	return &http.Transport{
		Proxy:               http.ProxyFromEnvironment,
		TLSClientConfig:     &tls.Config{RootCAs: roots},
		TLSHandshakeTimeout: minAttempt,
		ForceAttemptHTTP2:   true,
		HTTP2:               &http.HTTP2Config{SendPingTimeout: 20 * time.Second, PingTimeout: 10 * time.Second},
		MaxIdleConnsPerHost: config.MaxConcurrentCalls,
		IdleConnTimeout:     50 * time.Second,
	}, nil
}

// Close closes the idle connections. Calls in progress end with their contexts.
func (b *Backend) Close() { b.http.CloseIdleConnections() }

// Client calls the API with one identity. Each service is a field, as in client.Messages.Send.
type Client struct {
	Services
	backend   *Backend
	sendSlots *slots // those of this identity's sends and edits
	user      string // empty for a token from elsewhere
	// renew is true after the server has refused the last token as expired or revoked.
	token func(ctx context.Context, renew bool) (string, error)
}

// AsUser returns a client with the rights and rates of this user.
func (b *Backend) AsUser(user string) *Client { return b.signing(Claims{User: user}) }

// AsDevice is AsUser with a device, which only send numbers and a device's settings need.
func (b *Backend) AsDevice(user, device string) *Client {
	return b.signing(Claims{User: user, Device: device})
}

// AsAdmin returns a client with an admin token. The user is its name in events and in the audit log.
func (b *Backend) AsAdmin(user string) *Client { return b.signing(Claims{User: user, Admin: true}) }

// WithToken returns a client with a token from elsewhere, such as a bot's or a feed group's.
func (b *Backend) WithToken(token string) *Client {
	return b.client(b.pools.tokenSends, func(context.Context, bool) (string, error) { return token, nil })
}

// WithTokenFunc returns a client that calls token for each attempt.
func (b *Backend) WithTokenFunc(token func(context.Context) (string, error)) *Client {
	return b.client(b.pools.tokenSends, func(ctx context.Context, _ bool) (string, error) {
		value, err := token(ctx)
		if err != nil {
			return "", &Error{Reason: "TOKEN_UNAVAILABLE", Message: err.Error(), Retryable: true, cause: err}
		}
		return value, nil
	})
}

func (b *Backend) signing(claims Claims) *Client {
	var (
		mutex   sync.Mutex
		kept    string
		renewAt time.Time
	)
	claims.Lifetime = b.config.TokenLifetime
	sendSlots := b.pools.userSends
	if claims.Admin {
		sendSlots = b.pools.calls
	}
	client := b.client(sendSlots, func(_ context.Context, renew bool) (string, error) {
		if b.config.Signer == nil {
			return "", malformed("acting as a user or an admin needs a Signer")
		}
		mutex.Lock()
		defer mutex.Unlock()
		if renew || !time.Now().Before(renewAt) {
			token, err := b.config.Signer.Sign(claims)
			if err != nil {
				return "", err
			}
			kept, renewAt = token, time.Now().Round(0).Add(claims.Lifetime/2)
		}
		return kept, nil
	})
	client.user = claims.User
	return client
}

func (b *Backend) client(sendSlots *slots, token func(context.Context, bool) (string, error)) *Client {
	client := &Client{backend: b, sendSlots: sendSlots, token: token}
	client.Services = servicesOf(client)
	return client
}
