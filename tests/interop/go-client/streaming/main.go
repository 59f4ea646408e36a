// A worker for test_job_streams.py, which describes the arguments.
package main

import (
	"context"
	"log"
	"os"

	"github.com/camunda/zeebe/clients/go/v8/pkg/entities"
	"github.com/camunda/zeebe/clients/go/v8/pkg/worker"
	"github.com/camunda/zeebe/clients/go/v8/pkg/zbc"
)

func complete(client worker.JobClient, job entities.Job) {
	if _, err := client.NewCompleteJobCommand().JobKey(job.Key).Send(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func main() {
	cache, err := zbc.NewOAuthYamlCredentialsCache(os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
	tokens, err := zbc.NewOAuthCredentialsProvider(&zbc.OAuthProviderConfig{
		ClientID:               "worker",
		ClientSecret:           "only for this test",
		Audience:               "zeebe-api",
		AuthorizationServerURL: os.Args[2],
		Cache:                  cache,
	})
	if err != nil {
		log.Fatal(err)
	}
	client, err := zbc.NewClient(&zbc.ClientConfig{
		GatewayAddress:         os.Args[1],
		UsePlaintextConnection: true,
		CredentialsProvider:    tokens,
	})
	if err != nil {
		log.Fatal(err)
	}
	client.NewJobWorker().JobType("go").Handler(complete).StreamEnabled(true).Open().AwaitClose()
}
