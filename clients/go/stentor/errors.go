package stentor

import (
	"crypto/tls"
	"errors"
	"strconv"
	"time"

	"connectrpc.com/connect"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
)

// Error is the type of all errors of this package.
type Error struct {
	// Reason is stable: a refusal reason of the API, or one of the SDK such as CANCELLED.
	Reason string
	// Message is for people and may change.
	Message string
	// Retryable says that the same call may succeed later.
	Retryable bool
	// OutcomeUnknown says that the call may have taken effect. Repeat it only with ClientID and FirstTryMs.
	OutcomeUnknown bool
	// RetryAfter is how long the server asks the caller to wait, or 0.
	RetryAfter time.Duration
	// ClientID and FirstTryMs are those of the request, if it has such fields.
	ClientID   string
	FirstTryMs uint64
	cause      error
}

func (e *Error) Error() string {
	if e.OutcomeUnknown {
		return e.Reason + ": " + e.Message + " (the call may have taken effect)"
	}
	return e.Reason + ": " + e.Message
}

// Unwrap returns the error of the connection or the context, if there is one.
func (e *Error) Unwrap() error { return e.cause }

// Reason returns the reason of an [Error] in err's chain, or "".
func Reason(err error) string {
	if found, ok := errors.AsType[*Error](err); ok {
		return found.Reason
	}
	return ""
}

func malformed(message string) *Error { return &Error{Reason: "MALFORMED", Message: message} }

func damaged(message string) *Error {
	return &Error{Reason: "DAMAGED", Message: message, OutcomeUnknown: true}
}

func isInDoubt(reason string) bool {
	return reason == "OUTCOME_UNKNOWN" || reason == "INTERNAL" || reason == "DEDUP_WINDOW_PASSED"
}

// errorOf converts the error of one attempt.
func errorOf(err error, wasConnected bool) *Error {
	if own, ok := err.(*Error); ok {
		return own
	}
	failure := &Error{Reason: "UNAVAILABLE", Message: err.Error(), Retryable: true, OutcomeUnknown: wasConnected, cause: err}
	if _, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		failure.Reason = "BAD_CERTIFICATE"
	}
	status, ok := errors.AsType[*connect.Error](err)
	if !ok {
		return failure
	}
	var untilMs int64
	if info := errorInfo(status); info != nil {
		failure.Reason, failure.Message = info.Reason, status.Message()
		failure.Retryable = info.Metadata["retryable"] == "true"
		failure.OutcomeUnknown = isInDoubt(info.Reason)
		untilMs, _ = strconv.ParseInt(info.Metadata["untilMs"], 10, 64)
	} else if reason, ok := reasonsOfProxies[status.Code()]; ok {
		failure.Reason, failure.Retryable, failure.OutcomeUnknown = reason, false, false
	}
	if untilMs > 0 {
		failure.RetryAfter = max(time.Until(time.UnixMilli(untilMs)), 0)
	}
	// untilMs is exact but depends on this machine's clock. Retry-After is rounded up to seconds.
	if seconds, _ := strconv.ParseInt(status.Meta().Get("Retry-After"), 10, 32); seconds > 0 {
		asked := time.Duration(seconds) * time.Second
		failure.RetryAfter = min(max(failure.RetryAfter, asked-time.Second), asked)
	}
	return failure
}

var reasonsOfProxies = map[connect.Code]string{
	connect.CodeUnauthenticated:  "UNAUTHENTICATED",
	connect.CodePermissionDenied: "PERMISSION_DENIED",
	connect.CodeUnimplemented:    "MALFORMED",
}

func errorInfo(status *connect.Error) *errdetails.ErrorInfo {
	for _, detail := range status.Details() {
		value, _ := detail.Value()
		if info, ok := value.(*errdetails.ErrorInfo); ok && info.Domain == "stentor" {
			return info
		}
	}
	return nil
}
