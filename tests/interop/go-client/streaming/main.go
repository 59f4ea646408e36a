// A worker for test_job_streams.py, which describes the arguments.
package main

import (
	"context"
	"io"
	"log"
	"net/http"
	"os"

	"github.com/camunda/zeebe/clients/go/v8/pkg/entities"
	"github.com/camunda/zeebe/clients/go/v8/pkg/worker"
	"github.com/camunda/zeebe/clients/go/v8/pkg/zbc"
)

type tokens struct{ url string }

func (t tokens) ApplyCredentials(_ context.Context, headers map[string]string) error {
	response, err := http.Get(t.url)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	token, err := io.ReadAll(response.Body)
	headers["Authorization"] = string(token)
	return err
}

func (tokens) ShouldRetryRequest(context.Context, error) bool { return false }

func complete(client worker.JobClient, job entities.Job) {
	if _, err := client.NewCompleteJobCommand().JobKey(job.Key).Send(context.Background()); err != nil {
		log.Fatal(err)
	}
}

func main() {
	client, err := zbc.NewClient(&zbc.ClientConfig{
		GatewayAddress:         os.Args[1],
		UsePlaintextConnection: true,
		CredentialsProvider:    tokens{os.Args[2]},
	})
	if err != nil {
		log.Fatal(err)
	}
	client.NewJobWorker().JobType("go").Handler(complete).StreamEnabled(true).Open().AwaitClose()
}
