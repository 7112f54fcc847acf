package main

import (
	"fmt"
	"io"
	"log"
	"net/http"
	"os"

	"stentor.invalid/stentor.git/clients/go/stentor"
)

func main() {
	verifier, err := stentor.NewWebhookVerifier(os.Getenv("SECRET"))
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("POST /", func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(io.LimitReader(r.Body, 1<<20)) // a cut body has no valid signature
		events, err := verifier.VerifyAll(body, r.Header)
		if err != nil {
			http.Error(w, stentor.Reason(err), http.StatusUnauthorized)
		}
		for _, event := range events {
			if event.Type == "message.created" {
				fmt.Println(event.Entry.Conversation, event.Entry.Event.GetText())
			}
		}
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+os.Getenv("PORT"), nil))
}
