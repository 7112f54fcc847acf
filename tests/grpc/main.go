// A service on plain grpc-go, with the settings of docs/sdks/grpc.md. restart.py describes its interface.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/credentials"
	_ "google.golang.org/grpc/health"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"
	"stentor.invalid/stentor.git/clients/go/stentorv1"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connect() *grpc.ClientConn {
	var nodes resolver.State
	for address := range strings.SplitSeq(os.Getenv("NODES"), ",") {
		nodes.Addresses = append(nodes.Addresses, resolver.Address{Addr: address})
	}
	static := manual.NewBuilderWithScheme("static")
	static.InitialState(nodes)
	trust, err := credentials.NewClientTLSFromFile(os.Getenv("CA"), "")
	check(err)
	delays := backoff.DefaultConfig
	delays.MaxDelay = 2 * time.Second
	connection, err := grpc.NewClient("static:///localhost",
		grpc.WithResolvers(static),
		grpc.WithTransportCredentials(trust),
		grpc.WithDefaultServiceConfig(os.Getenv("SERVICE_CONFIG")),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 20 * time.Second, Timeout: 10 * time.Second}),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: delays, MinConnectTimeout: 10 * time.Second}))
	check(err)
	return connection
}

func message(mode string, number uint64) *stentorv1.Send {
	send := &stentorv1.Send{Conversation: os.Getenv("CONVERSATION"), Text: strconv.FormatUint(number, 10)}
	switch mode {
	case "numbered":
		send.SendNo, send.DoneNo = number, number-min(number, 512)
	case "keyed", "unary":
		send.ClientId = send.Text
	}
	return send
}

func sendUnary(ctx context.Context, connection *grpc.ClientConn, count uint64) uint64 {
	var sent atomic.Uint64
	var mayEnd atomic.Bool
	var workers sync.WaitGroup
	for range 16 {
		workers.Go(func() {
			for !mayEnd.Load() || sent.Load() < count {
				call, cancel := context.WithTimeout(ctx, 30*time.Second)
				check(connection.Invoke(call, "/stentor.v1.Messages/Send", message("unary", sent.Add(1)), &stentorv1.Sent{}))
				cancel()
			}
		})
	}
	_, err := io.ReadAll(os.Stdin)
	check(err)
	mayEnd.Store(true)
	workers.Wait()
	return sent.Load()
}

func sendStream(ctx context.Context, connection *grpc.ClientConn, mode string, count uint64) {
	kind := &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}
	stream, err := connection.NewStream(ctx, kind, "/stentor.v1.Messages/SendStream")
	check(err)
	go func() {
		for index := range count {
			if stream.SendMsg(message(mode, index+1)) != nil {
				return // RecvMsg reports the error.
			}
		}
	}()
	for range count {
		var response stentorv1.SendAnswer
		check(stream.RecvMsg(&response))
		if response.GetSent() == nil {
			log.Fatal(response.GetRefused())
		}
	}
}

func main() {
	count, err := strconv.ParseUint(os.Args[2], 10, 64)
	check(err)
	ctx := metadata.AppendToOutgoingContext(context.Background(), "authorization", "Bearer "+os.Getenv("TOKEN"))
	connection, began := connect(), time.Now()
	if mode := os.Args[1]; mode == "unary" {
		count = sendUnary(ctx, connection, count)
	} else {
		sendStream(ctx, connection, mode, count)
	}
	fmt.Println(count, time.Since(began).Seconds())
}
