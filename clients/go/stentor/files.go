package stentor

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"stentor.invalid/stentor.git/clients/go/stentorv1"
)

const (
	// The size of the pieces in the file store.
	pieceBytes = 4 << 20
	// Of requests in a row that store nothing.
	maxStalls = 10
)

var fileID = regexp.MustCompile(`^\w+$`)

// UploadOptions describes a file. All fields are optional.
type UploadOptions struct {
	Name        string
	ContentType string
	// Kind is file, picture, video, audio, voice or sticker. Without it, the gateway decides by the content.
	Kind string
}

// Upload sends content from its current position by tus 1.0, and returns the file's id for the Files of a message.
// Each request moves one piece, and has the retries of a call.
func (c *Client) Upload(ctx context.Context, conversation string, content io.ReadSeeker, options UploadOptions) (string, error) {
	start, err := content.Seek(0, io.SeekCurrent)
	end, errOfEnd := content.Seek(0, io.SeekEnd)
	if err := cmp.Or(err, errOfEnd); err != nil {
		return "", unreadable(err)
	}
	var metadata []string
	for key, value := range map[string]string{
		"conversation": conversation, "client_id": rand.Text(),
		"filename": options.Name, "filetype": options.ContentType, "kind": options.Kind,
	} {
		if value != "" {
			metadata = append(metadata, key+" "+base64.StdEncoding.EncodeToString([]byte(value)))
		}
	}
	size := max(end-start, 0)
	header := map[string]string{"Upload-Length": fmt.Sprint(size), "Upload-Metadata": strings.Join(metadata, ",")}
	created, failure := c.transfer(ctx, http.MethodPost, "/files", header, nil)
	if failure != nil {
		return "", failure
	}
	location := created.header.Get("Location")
	id := location[strings.LastIndex(location, ".")+1:]
	if !fileID.MatchString(id) {
		return "", damaged("the response has no Location of an upload")
	}
	if failure := c.sendPieces(ctx, filePath(conversation, id), content, start, size); failure != nil {
		return "", failure
	}
	return id, nil
}

func (c *Client) sendPieces(ctx context.Context, path string, content io.ReadSeeker, start, size int64) *Error {
	if size == 0 { // HEAD completes an empty file
		_, failure := c.transfer(ctx, http.MethodHead, path, nil, nil)
		return failure
	}
	for offset, stalls := int64(0), 0; offset < size; {
		// Not reused: the transport can still read the body of a failed attempt.
		piece := make([]byte, min(pieceBytes, size-offset))
		if _, err := content.Seek(start+offset, io.SeekStart); err != nil {
			return unreadable(err)
		}
		if _, err := io.ReadFull(content, piece); err != nil {
			return unreadable(err)
		}
		header := map[string]string{"Upload-Offset": fmt.Sprint(offset), "Content-Type": "application/offset+octet-stream"}
		response, broken := c.transfer(ctx, http.MethodPatch, path, header, piece)
		failure := broken
		// A broken request may have stored some of the piece.
		if broken != nil && broken.Retryable && (broken.OutcomeUnknown || broken.Reason == "WRONG_OFFSET") {
			response, failure = c.transfer(ctx, http.MethodHead, path, nil, nil)
		}
		if failure != nil {
			return failure
		}
		stored, err := strconv.ParseInt(response.header.Get("Upload-Offset"), 10, 64)
		if stalls++; stored > offset {
			stalls = 0
		}
		if err != nil || stored < offset || stored > size || stalls > maxStalls {
			return cmp.Or(broken, damaged("the upload does not advance"))
		}
		offset = stored
	}
	return nil
}

// Download writes a file's bytes, and continues after a lost gateway. An error of the writer is returned as it is.
func (c *Client) Download(ctx context.Context, conversation, id string, to io.Writer) error {
	if !fileID.MatchString(id) {
		return &Error{Reason: "BAD_ID", Message: "a file's id has only letters and digits"}
	}
	for offset := int64(0); ; {
		header := map[string]string{"Range": fmt.Sprintf("bytes=%d-%d", offset, offset+pieceBytes-1)}
		response, failure := c.transfer(ctx, http.MethodGet, filePath(conversation, id), header, nil)
		if failure != nil {
			return failure
		}
		if offset == 0 && response.status == http.StatusRequestedRangeNotSatisfiable {
			return nil // an empty file has no ranges
		}
		from, last, size := int64(0), int64(0), int64(len(response.body))
		if response.status != http.StatusOK {
			if _, err := fmt.Sscanf(response.header.Get("Content-Range"), "bytes %d-%d/%d", &from, &last, &size); err != nil || len(response.body) == 0 {
				from = -1
			}
		}
		if from != offset {
			return damaged("the response has another range")
		}
		if _, err := to.Write(response.body); err != nil {
			return err
		}
		if offset += int64(len(response.body)); offset >= size {
			return nil
		}
	}
}

func filePath(conversation, id string) string {
	return "/files/" + base64.RawURLEncoding.EncodeToString([]byte(conversation)) + "." + id
}

func unreadable(err error) *Error {
	return &Error{Reason: "UNREADABLE", Message: "the content cannot be read: " + err.Error(), cause: err}
}

type fileResponse struct {
	status int
	header http.Header
	body   []byte
}

func (c *Client) transfer(ctx context.Context, verb, path string, header map[string]string, body []byte) (fileResponse, *Error) {
	var response fileResponse
	policy := policy{method: verb + " /files", class: stentorv1.Retry_RETRY_IDEMPOTENT, slots: c.backend.pools.transfers}
	switch verb {
	case http.MethodGet:
		policy.class = stentorv1.Retry_RETRY_READ
	case http.MethodPatch: // a piece is not sent again before the offset is known
		policy.class = stentorv1.Retry_RETRY_UNSPECIFIED
	}
	failure := c.retry(ctx, policy, func(ctx context.Context, attempt *Attempt) *Error {
		request, err := http.NewRequestWithContext(ctx, verb, attempt.Gateway+path, bytes.NewReader(body))
		if err != nil {
			return malformed(err.Error())
		}
		request.Header = attempt.Header
		request.Header.Set("Tus-Resumable", "1.0.0")
		for name, value := range header {
			request.Header.Set(name, value)
		}
		answer, err := c.backend.http.Do(request)
		if err != nil {
			return errorOf(err, attempt.isConnected.Load())
		}
		defer answer.Body.Close()
		response = fileResponse{status: answer.StatusCode, header: answer.Header}
		response.body, err = io.ReadAll(http.MaxBytesReader(nil, answer.Body, maxResponseBytes))
		// The start of a range counts, so that a slow link makes progress.
		if err != nil && (response.status != http.StatusPartialContent || len(response.body) == 0) {
			return errorOf(err, true)
		}
		return response.refusal()
	})
	return response, failure
}

// refusal returns nil after a success. A refusal without a reason comes from a proxy.
func (r fileResponse) refusal() *Error {
	if r.status < 300 || r.status == http.StatusRequestedRangeNotSatisfiable {
		return nil
	}
	failure := &Error{Reason: r.header.Get("Stentor-Reason"), Message: fmt.Sprint("HTTP status ", r.status)}
	// A response to HEAD has no body.
	_ = json.Unmarshal(r.body, &struct{ Message *string }{&failure.Message})
	switch {
	case failure.Reason != "":
		failure.Retryable = r.status == http.StatusLocked || r.status == http.StatusServiceUnavailable || failure.Reason == "WRONG_OFFSET"
		failure.OutcomeUnknown = isInDoubt(failure.Reason)
	case r.status >= 500 || r.status == http.StatusRequestTimeout || r.status == http.StatusTooManyRequests:
		failure.Reason, failure.Retryable, failure.OutcomeUnknown = "UNAVAILABLE", true, true
	default:
		failure.Reason = cmp.Or(map[int]string{401: "UNAUTHENTICATED", 403: "PERMISSION_DENIED"}[r.status], "MALFORMED")
	}
	seconds, _ := strconv.ParseInt(r.header.Get("Retry-After"), 10, 32)
	failure.RetryAfter = time.Duration(max(seconds, 0)) * time.Second
	return failure
}
