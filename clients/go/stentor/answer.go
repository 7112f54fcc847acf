package stentor

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"sync"
	"time"
	"unicode/utf8"

	"stentor.invalid/stentor.git/clients/go/stentorv1"
)

const (
	maxPartBytes = 16_000
	// No gateway can be configured for a larger message.
	maxAnswerBytes = 2 << 20
	partInterval   = 100 * time.Millisecond
	// Short, since the message waits for the part in flight.
	partTimeout = 5 * time.Second
)

// AnswerWriter streams a bot's answer by Bots/AppendText, and ends it with a message. It is an [io.Writer] of UTF-8.
type AnswerWriter struct {
	// OnError hears of each part that has failed. The message has the whole text anyway. Set it before the first Write.
	OnError func(*Error)
	ctx     context.Context
	client  *Client
	message *stentorv1.Send
	stream  string
	ended   context.Context
	end     context.CancelFunc
	sender  sync.WaitGroup

	mutex                sync.Mutex
	text                 []byte
	sent                 int // the bytes that the conversation's leader holds
	isSending, isRefused bool
	// The text's length at the last part, and at the last one that a word filter withheld until more text follows.
	askedAt, withheldAt int
}

// StreamAnswer begins an answer that readers see while it grows. The message that ends it has the fields of message.
// Cancel ctx to abandon the answer.
func (c *Client) StreamAnswer(ctx context.Context, message *stentorv1.Send) *AnswerWriter {
	w := &AnswerWriter{ctx: ctx, client: c, message: copyOf(message), text: []byte(message.GetText())}
	w.ended, w.end = context.WithCancel(context.Background())
	if w.message.Fields == nil {
		w.message.Fields = map[string]string{}
	}
	if w.message.ClientId == "" {
		w.message.ClientId = rand.Text() // so that End can be repeated
	}
	// A restarted answer must be the same request. Its first part, at offset 0, replaces the earlier text.
	digest := sha256.Sum256([]byte(w.message.ClientId))
	w.stream = hex.EncodeToString(digest[:16])
	w.message.Fields["stentor.stream"] = w.stream
	return w
}

// Write adds text, and returns at once. A character can be split between two writes.
func (w *AnswerWriter) Write(text []byte) (int, error) {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	if w.ended.Err() != nil {
		return 0, &Error{Reason: "CLOSED", Message: "the answer has ended"}
	}
	if len(w.text)+len(text) > maxAnswerBytes {
		return 0, &Error{Reason: "BODY_TOO_LARGE", Message: "the answer is larger than any message"}
	}
	w.text = append(w.text, text...)
	if !w.isSending && !w.isRefused {
		w.isSending = true
		w.sender.Go(w.sendParts)
	}
	return len(text), nil
}

// End sends the whole text as the message that replaces the stream.
func (w *AnswerWriter) End() (*stentorv1.Sent, error) {
	w.mutex.Lock()
	w.end()
	message := copyOf(w.message)
	message.Text = strings.ToValidUTF8(string(w.text), "\uFFFD")
	w.mutex.Unlock()
	// A part that arrived after the message would show the stream again.
	w.sender.Wait()
	return w.client.Messages.Send(w.ctx, message)
}

func (w *AnswerWriter) sendParts() {
	for part := w.nextPart(); part != nil; part = w.nextPart() {
		ctx, cancel := context.WithTimeout(w.ctx, partTimeout)
		response, err := w.client.Bots.AppendText(ctx, part)
		cancel()
		var failure Error
		w.mutex.Lock()
		if err == nil {
			if response.Length == part.Offset {
				w.withheldAt = w.askedAt
			}
			w.sent = min(int(response.Length), len(w.text))
		} else {
			failure = *errorOf(err, false)
			w.isRefused = !failure.Retryable
		}
		w.mutex.Unlock()
		if err != nil && w.OnError != nil && w.ctx.Err() == nil {
			w.OnError(&failure)
		}
		sleep(w.ended, partInterval+failure.RetryAfter)
	}
}

// nextPart returns nil if the sender is to stop. The next Write then starts another.
func (w *AnswerWriter) nextPart() *stentorv1.AppendTextRequest {
	w.mutex.Lock()
	defer w.mutex.Unlock()
	text := w.text[w.sent:min(w.sent+maxPartBytes, len(w.text))]
	for start := max(len(text)-utf8.UTFMax+1, 0); start < len(text); start++ {
		if !utf8.FullRune(text[start:]) {
			text = text[:start]
		}
	}
	w.askedAt = len(w.text)
	if len(text) == 0 || w.askedAt == w.withheldAt || w.isRefused || w.ended.Err() != nil || w.ctx.Err() != nil {
		w.isSending = false
		return nil
	}
	return &stentorv1.AppendTextRequest{Conversation: w.message.Conversation, Stream: w.stream, Offset: uint32(w.sent), Text: string(text)}
}
