// The driver runs the SDK for the tests in tests/backends, whose drivers.py describes its lines.
package main

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/signal"
	"reflect"
	"strings"
	"sync"
	"syscall"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"stentor.invalid/stentor.git/clients/go/stentor"
	"stentor.invalid/stentor.git/clients/go/stentorv1"
)

type object = map[string]any

type signerConfig struct{ App, Kid, Key, Issuer, Audience string }

type command struct {
	Op, Method, FailOn string
	Backend, Request   json.RawMessage
	Who                struct{ User, Device, Admin, Token string }
	Signer             signerConfig
	Claims             struct {
		stentor.Claims
		LifetimeMs, IssuedAtMs int64
	}
	Feed struct {
		stentor.FeedConfig
		AckEveryMs int64
	}
	Secrets                      []string
	Headers                      map[string]string
	Body                         []byte
	NowMs                        int64
	Conversation, ID, Path, Text string
	File                         stentor.UploadOptions
	Count                        int
	Background                   bool
}

var backends = map[string]*stentor.Backend{}

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	lines := json.NewDecoder(bufio.NewReader(os.Stdin))
	for lines.More() {
		var c command
		must(lines.Decode(&c))
		result, err := run(ctx, c)
		if e, ok := errors.AsType[*stentor.Error](err); ok {
			say(object{"error": object{
				"reason": e.Reason, "message": e.Message, "retryable": e.Retryable, "unknown": e.OutcomeUnknown,
				"clientId": e.ClientID, "firstTryMs": e.FirstTryMs, "retryAfterMs": e.RetryAfter.Milliseconds(),
			}})
		} else if err != nil {
			say(object{"error": object{"reason": err.Error()}})
		} else {
			say(object{"result": result})
		}
	}
}

func run(ctx context.Context, c command) (any, error) {
	switch c.Op {
	case "sign":
		return sign(c)
	case "verify", "verifyAll":
		return verify(c)
	}
	client, err := clientOf(c)
	if err != nil {
		return nil, err
	}
	if !c.Background {
		return runAs(ctx, client, c)
	}
	go func() {
		item, err := runAs(ctx, client, c)
		if err != nil {
			item = err.Error()
		}
		say(object{"item": item})
	}()
	return nil, nil
}

func runAs(ctx context.Context, client *stentor.Client, c command) (any, error) {
	switch c.Op {
	case "subscribe":
		return subscribe(ctx, client, c)
	case "feed":
		return nil, consume(ctx, client, c)
	case "presence":
		return nil, watch(ctx, client, c)
	case "upload":
		file, err := os.Open(c.Path)
		must(err)
		defer file.Close()
		return client.Upload(ctx, c.Conversation, file, c.File)
	case "download":
		var content bytes.Buffer
		err := client.Download(ctx, c.Conversation, c.ID, &content)
		must(os.WriteFile(c.Path, content.Bytes(), 0o600))
		return nil, err
	case "answer", "write", "end":
		return answer(ctx, client, c)
	case "burst":
		return burst(ctx, client, c), nil
	}
	method := reflect.ValueOf(client.History)
	if service, name, _ := strings.Cut(c.Method, "/"); c.Op != "history" {
		suffix := map[string]string{"all": "All", "pages": "Pages"}[c.Op]
		method = reflect.ValueOf(client.Services).FieldByName(service).MethodByName(name + suffix)
	}
	request := reflect.New(method.Type().In(1).Elem()).Interface().(proto.Message)
	must(protojson.Unmarshal(c.Request, request))
	before := proto.Clone(request)
	defer func() {
		if !proto.Equal(before, request) {
			panic("the SDK has changed the request")
		}
	}()
	results := method.Call([]reflect.Value{reflect.ValueOf(ctx), reflect.ValueOf(request)})
	if c.Op == "call" {
		err, _ := results[1].Interface().(error)
		return asJSON(results[0].Interface()), err
	}
	all := []any{}
	for item, failure := range results[0].Seq2() {
		if err, ok := failure.Interface().(error); ok {
			return nil, err
		}
		all = append(all, asJSON(item.Interface()))
	}
	return all, nil
}

func signerOf(c signerConfig) (*stentor.Signer, error) {
	return stentor.NewSigner(stentor.SignerConfig{App: c.App, KeyID: c.Kid, Key: []byte(c.Key), Issuer: c.Issuer, Audience: c.Audience})
}

func sign(c command) (any, error) {
	signer, err := signerOf(c.Signer)
	if err != nil {
		return nil, err
	}
	c.Claims.Lifetime = ms(c.Claims.LifetimeMs)
	if c.Claims.IssuedAtMs > 0 {
		c.Claims.IssuedAt = time.UnixMilli(c.Claims.IssuedAtMs)
	}
	return signer.Sign(c.Claims.Claims)
}

func verify(c command) (any, error) {
	verifier, err := stentor.NewWebhookVerifier(c.Secrets...)
	if err != nil {
		return nil, err
	}
	header := http.Header{}
	for name, value := range c.Headers {
		header.Add(name, value)
	}
	if c.Op == "verifyAll" {
		events, err := verifier.VerifyAllAt(c.Body, header, time.UnixMilli(c.NowMs))
		results := []object{}
		for _, event := range events {
			results = append(results, eventJSON(event))
		}
		return results, err
	}
	event, err := verifier.VerifyAt(c.Body, header, time.UnixMilli(c.NowMs))
	if err != nil {
		return nil, err
	}
	return eventJSON(event), nil
}

func eventJSON(event *stentor.WebhookEvent) object {
	result := object{"id": event.ID, "type": event.Type, "payload": event.Payload, "entry": nil}
	if event.Entry != nil {
		result["entry"] = asJSON(event.Entry)
	}
	return result
}

func clientOf(c command) (*stentor.Client, error) {
	backend := backends[string(c.Backend)]
	if backend == nil {
		var config struct {
			URL                        []string
			CA                         string
			Signer                     signerConfig
			TimeoutMs, TokenLifetimeMs int64
			MaxConcurrentCalls         int
			Headers                    map[string]string
		}
		must(json.Unmarshal(c.Backend, &config))
		signer, err := signerOf(config.Signer)
		must(err)
		backend, err = stentor.New(stentor.Config{
			Gateways: config.URL, CA: []byte(config.CA), Signer: signer,
			Timeout: ms(config.TimeoutMs), TokenLifetime: ms(config.TokenLifetimeMs),
			MaxConcurrentCalls: config.MaxConcurrentCalls, OnAttempt: hookOf(config.Headers),
		})
		if err != nil {
			return nil, err
		}
		backends[string(c.Backend)] = backend
	}
	tokens := strings.Fields(c.Who.Token)
	switch {
	case len(tokens) > 1:
		return backend.WithTokenFunc(func(context.Context) (token string, err error) {
			if token, tokens = tokens[0], tokens[min(1, len(tokens)-1):]; token == "fail" {
				err = errors.New("no token")
			}
			return token, err
		}), nil
	case len(tokens) == 1:
		return backend.WithToken(tokens[0]), nil
	case c.Who.Admin != "":
		return backend.AsAdmin(c.Who.Admin), nil
	case c.Who.Device != "":
		return backend.AsDevice(c.Who.User, c.Who.Device), nil
	}
	return backend.AsUser(c.Who.User), nil
}

func subscribe(ctx context.Context, client *stentor.Client, c command) (any, error) {
	request := &stentorv1.SubscribeRequest{}
	must(protojson.Unmarshal(c.Request, request))
	subscription := client.Subscribe(request)
	subscription.OnError = recovered
	for response, err := range subscription.All(ctx) {
		if err != nil {
			return nil, err
		}
		say(object{"item": asJSON(response)})
	}
	cursors := []any{}
	for _, cursor := range subscription.Cursors() {
		cursors = append(cursors, asJSON(cursor))
	}
	return cursors, nil
}

func consume(ctx context.Context, client *stentor.Client, c command) error {
	c.Feed.AckEvery, c.Feed.OnError = ms(c.Feed.AckEveryMs), recovered
	return client.ConsumeFeed(ctx, c.Feed.FeedConfig, func(_ context.Context, entries []*stentorv1.FeedEntry) error {
		for _, entry := range entries {
			if c.FailOn != "" && entry.GetEvent().GetText() == c.FailOn {
				return errors.New("HANDLER")
			}
			say(object{"item": asJSON(entry)})
		}
		return nil
	})
}

func hookOf(headers map[string]string) func(context.Context, *stentor.Attempt) func(*stentor.Error) {
	if headers == nil {
		return nil
	}
	return func(_ context.Context, attempt *stentor.Attempt) func(*stentor.Error) {
		for name, value := range headers {
			attempt.Header.Set(name, value)
		}
		return func(failure *stentor.Error) {
			reason := ""
			if failure != nil {
				reason = failure.Reason
			}
			say(object{"attempt": []string{attempt.Method, attempt.Gateway, reason}})
		}
	}
}

func watch(ctx context.Context, client *stentor.Client, c command) error {
	request := &stentorv1.GetPresenceRequest{}
	must(protojson.Unmarshal(c.Request, request))
	watch := client.WatchPresence(request)
	watch.OnError = recovered
	for response, err := range watch.All(ctx) {
		if err != nil {
			return err
		}
		say(object{"item": asJSON(response)})
	}
	return nil
}

var writer *stentor.AnswerWriter

func answer(ctx context.Context, client *stentor.Client, c command) (any, error) {
	switch c.Op {
	case "answer":
		message := &stentorv1.Send{}
		must(protojson.Unmarshal(c.Request, message))
		writer = client.StreamAnswer(ctx, message)
		writer.OnError = recovered
	case "write":
		for _, unit := range []byte(c.Text) {
			if _, err := writer.Write([]byte{unit}); err != nil {
				return nil, err
			}
		}
	case "end":
		sent, err := writer.End()
		return asJSON(sent), err
	}
	return nil, nil
}

func burst(ctx context.Context, client *stentor.Client, c command) map[string]int {
	var (
		calls sync.WaitGroup
		mutex sync.Mutex
	)
	reasons := map[string]int{}
	for number := range c.Count {
		calls.Go(func() {
			_, err := client.Messages.Send(ctx, &stentorv1.Send{Conversation: c.Conversation, Text: fmt.Sprint(number)})
			mutex.Lock()
			defer mutex.Unlock()
			reasons[stentor.Reason(err)]++
		})
	}
	calls.Wait()
	return reasons
}

func recovered(err *stentor.Error) { say(object{"recovered": err.Reason}) }

func asJSON(value any) any {
	message, ok := value.(proto.Message)
	if !ok {
		return value
	}
	text, err := protojson.Marshal(message)
	must(err)
	return json.RawMessage(text)
}

func ms(count int64) time.Duration { return time.Duration(count) * time.Millisecond }

func say(line object) { must(json.NewEncoder(os.Stdout).Encode(line)) }

func must(err error) {
	if err != nil {
		panic(err)
	}
}
