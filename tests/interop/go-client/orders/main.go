// A client for test_orders.py, which describes the protocol.
package main

import (
	"bufio"
	"context"
	"fmt"
	"log"
	"os"

	"github.com/camunda/zeebe/clients/go/v8/pkg/zbc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

func send(client zbc.Client, action string) {
	order := "go-" + action
	ctx := context.Background()
	var err error
	switch action {
	case "await":
		_, err = client.NewCreateInstanceCommand().BPMNProcessId(order).LatestVersion().WithResult().Send(ctx)
	case "doubt":
		keyed := metadata.AppendToOutgoingContext(ctx, "x-idempotency-key", order)
		_, err = client.NewCreateInstanceCommand().BPMNProcessId(order).LatestVersion().Send(keyed)
	default:
		_, err = client.NewPublishMessageCommand().MessageName(order).CorrelationKey("").Send(ctx)
	}
	fmt.Println(order, uint32(status.Code(err)))
}

func main() {
	config := zbc.ClientConfig{GatewayAddress: os.Getenv("TEST_TOUR_GRPC"), UsePlaintextConnection: true}
	client, err := zbc.NewClient(&config)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := client.NewTopologyCommand().Send(context.Background()); err != nil {
		log.Fatal(err)
	}
	fmt.Println("ready")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		go send(client, lines.Text())
	}
}
