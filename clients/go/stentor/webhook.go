package stentor

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protojson"

	"stentor.invalid/stentor.git/clients/go/stentorv1"
)

// No secret of the server is shorter. Words such as "null" are valid base64.
const minKeyBytes = 24

// WebhookEvent is a verified request.
type WebhookEvent struct {
	// ID is equal in every attempt: drop repeats by it.
	ID string
	// Type is such as "message.created".
	Type string
	// Payload is the whole body.
	Payload json.RawMessage
	// Entry is the payload's `data`, if that is an entry of the feed.
	Entry *stentorv1.FeedEntry
}

// WebhookVerifier verifies requests that are signed by the Standard Webhooks specification.
type WebhookVerifier struct {
	// Tolerance limits a request's age. The default is 5 minutes.
	Tolerance time.Duration
	keys      [][]byte
}

// NewWebhookVerifier takes a webhook's secret, or during a rotation the old and the new one.
func NewWebhookVerifier(secrets ...string) (*WebhookVerifier, error) {
	if len(secrets) == 0 {
		return nil, malformed("a verifier needs a secret")
	}
	verifier := &WebhookVerifier{Tolerance: 5 * time.Minute}
	for _, secret := range secrets {
		key, err := base64.StdEncoding.DecodeString(strings.TrimPrefix(secret, "whsec_"))
		if err != nil || len(key) < minKeyBytes {
			return nil, malformed("a secret is `whsec_` and at least 24 bytes in base64")
		}
		verifier.keys = append(verifier.keys, key)
	}
	return verifier, nil
}

// Verify needs the body exactly as it has arrived. It fails with BAD_SIGNATURE, BAD_TIMESTAMP or MALFORMED.
func (v *WebhookVerifier) Verify(body []byte, header http.Header) (*WebhookEvent, error) {
	return v.VerifyAt(body, header, time.Now())
}

// VerifyAt is Verify for a request that has arrived at another time.
func (v *WebhookVerifier) VerifyAt(body []byte, header http.Header, now time.Time) (*WebhookEvent, error) {
	id, timestamp := header.Get("Webhook-Id"), header.Get("Webhook-Timestamp")
	given := strings.Split(strings.Join(header.Values("Webhook-Signature"), " "), " ")
	isValid := slices.ContainsFunc(v.keys, func(key []byte) bool {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(id + "." + timestamp + "."))
		mac.Write(body)
		expected := []byte("v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil)))
		return slices.ContainsFunc(given, func(signature string) bool { return hmac.Equal([]byte(signature), expected) })
	})
	if id == "" || !isValid {
		return nil, &Error{Reason: "BAD_SIGNATURE", Message: "the request has no valid signature"}
	}
	seconds, err := strconv.ParseUint(timestamp, 10, 40)
	if err != nil || now.Sub(time.Unix(int64(seconds), 0)).Abs() > v.Tolerance {
		return nil, &Error{Reason: "BAD_TIMESTAMP", Message: "the request's timestamp is too far from this machine's clock"}
	}
	return eventOf(id, body)
}

// VerifyAll is Verify for a webhook that may send batches. It returns a batch's events in order, or the one event of another request.
func (v *WebhookVerifier) VerifyAll(body []byte, header http.Header) ([]*WebhookEvent, error) {
	return v.VerifyAllAt(body, header, time.Now())
}

// VerifyAllAt is VerifyAll for a request that has arrived at another time.
func (v *WebhookVerifier) VerifyAllAt(body []byte, header http.Header, now time.Time) ([]*WebhookEvent, error) {
	request, err := v.VerifyAt(body, header, now)
	if err != nil {
		return nil, err
	}
	if request.Type != "webhook.batch" {
		return []*WebhookEvent{request}, nil
	}
	var batch struct {
		Data struct{ Events []json.RawMessage }
	}
	if json.Unmarshal(body, &batch) != nil || batch.Data.Events == nil {
		return nil, malformed("the batch has no list of events")
	}
	events := make([]*WebhookEvent, len(batch.Data.Events))
	for at, payload := range batch.Data.Events {
		var item struct{ Data struct{ ID string } }
		if json.Unmarshal(payload, &item) != nil || item.Data.ID == "" {
			return nil, malformed("an event of the batch has no id")
		}
		if events[at], err = eventOf(item.Data.ID, payload); err != nil {
			return nil, err
		}
	}
	return events, nil
}

func eventOf(id string, body []byte) (*WebhookEvent, error) {
	var payload map[string]json.RawMessage
	if err := json.Unmarshal(body, &payload); err != nil || payload == nil {
		return nil, malformed("the body is not a JSON object")
	}
	event := &WebhookEvent{ID: id, Payload: body}
	var data struct{ Kind string }
	// Other signed requests, such as those to bots, have neither field.
	_ = json.Unmarshal(payload["type"], &event.Type)
	_ = json.Unmarshal(payload["data"], &data)
	if strings.HasPrefix(data.Kind, "FEED_ENTRY_KIND_") {
		event.Entry = &stentorv1.FeedEntry{}
		if err := (protojson.UnmarshalOptions{DiscardUnknown: true}).Unmarshal(payload["data"], event.Entry); err != nil {
			return nil, malformed("the body is not a webhook's JSON: " + err.Error())
		}
	}
	return event, nil
}
