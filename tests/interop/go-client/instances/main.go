// Runs instances of the benchmarks' process "three-tasks" to their end with Zeebe's Go client.
//
// Usage: instances HOST:PORT COUNT IN_FLIGHT. The first failed call ends it with exit code 1.
package main

import (
	"context"
	"log"
	"os"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/camunda/zeebe/clients/go/v8/pkg/entities"
	"github.com/camunda/zeebe/clients/go/v8/pkg/worker"
	"github.com/camunda/zeebe/clients/go/v8/pkg/zbc"
)

const timeout = 2 * time.Minute

var variables = `{"text":"` + strings.Repeat("x", 1000) + `"}`

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func complete(client worker.JobClient, job entities.Job) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	command := client.NewCompleteJobCommand().JobKey(job.Key)
	must(must(command.VariablesFromString(`{"done":true}`)).Send(ctx))
}

func runInstance(client zbc.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	command := client.NewCreateInstanceCommand().BPMNProcessId("three-tasks").LatestVersion()
	result := must(must(command.VariablesFromString(variables)).WithResult().Send(ctx))
	if !strings.Contains(result.Variables, `"done":true`) {
		log.Fatal("no job was completed: ", result.Variables)
	}
}

func main() {
	if len(os.Args) != 4 {
		log.Fatal("usage: instances HOST:PORT COUNT IN_FLIGHT")
	}
	count, inFlight := must(strconv.Atoi(os.Args[2])), must(strconv.Atoi(os.Args[3]))
	config := zbc.ClientConfig{GatewayAddress: os.Args[1], UsePlaintextConnection: true}
	client := must(zbc.NewClient(&config))
	client.NewJobWorker().JobType("step").Handler(complete).
		StreamEnabled(true).Concurrency(inFlight).MaxJobsActive(inFlight).Open()

	var started atomic.Int64
	var callers sync.WaitGroup
	for caller := 0; caller < inFlight; caller++ {
		callers.Add(1)
		go func() {
			defer callers.Done()
			for started.Add(1) <= int64(count) {
				runInstance(client)
			}
		}()
	}
	callers.Wait()
}
