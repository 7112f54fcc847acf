package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"stentor.invalid/stentor.git/clients/go/stentor"
	v1 "stentor.invalid/stentor.git/clients/go/stentorv1"
)

func main() {
	ctx := context.Background()
	signer := must(stentor.NewSigner(stentor.SignerConfig{App: "demo", KeyID: "dev", Key: must(os.ReadFile(os.Getenv("KEY")))}))
	fmt.Println("token:", must(signer.Sign(stentor.Claims{User: "bob", Device: "phone"})))

	backend := must(stentor.New(stentor.Config{
		Gateways: []string{"https://" + os.Getenv("GATEWAY")}, CA: must(os.ReadFile(os.Getenv("CA"))), Signer: signer,
	}))
	defer backend.Close()
	conversation := must(backend.AsAdmin("shop").Conversations.Create(ctx, &v1.CreateRequest{
		Kind: v1.ConversationKind_CONVERSATION_KIND_GROUP, Participants: []string{"ann", "bob"},
		Roles: map[string]v1.Role{"ann": v1.Role_ROLE_OWNER}, WithoutCaller: true,
	})).Conversation

	ann := backend.AsUser("ann")
	must(ann.Messages.Send(ctx, &v1.Send{Conversation: conversation, Text: "your order has shipped"}))
	for participant, err := range ann.Conversations.ListParticipantsAll(ctx, &v1.ListParticipantsRequest{Conversation: conversation}) {
		fmt.Println("participant:", must(participant, err).User)
	}

	for response, err := range backend.AsUser("bob").Subscribe(&v1.SubscribeRequest{Conversation: conversation}).All(ctx) {
		for _, event := range must(response, err).Events {
			if event.GetText() != "" {
				fmt.Printf("%s: %s\n", event.Sender, event.GetText())
			}
		}
		if response.UpToDate {
			break
		}
	}

	_, err := backend.AsUser("eve").Messages.Send(ctx, &v1.Send{Conversation: conversation, Text: "hello"})
	fmt.Println("refused:", stentor.Reason(err))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}
