// Load from a gRPC client with client-side load balancing. Dials TEST_TOUR_TARGET (xds:///...)
// with the bootstrap in GRPC_XDS_BOOTSTRAP_CONFIG and sends health checks until standard input
// closes. If TEST_TOUR_CA is set, it uses TLS and trusts the CA in that file.
//
// The channel uses gRPC's defaults: no retry policy, no wait for ready. The first failures are
// printed, and any failure results in exit code 1.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/health/grpc_health_v1"
	_ "google.golang.org/grpc/xds"
)

const (
	pause    = 5 * time.Millisecond
	patience = 20 * time.Second
)

func transport() (credentials.TransportCredentials, error) {
	authority := os.Getenv("TEST_TOUR_CA")
	if authority == "" {
		return insecure.NewCredentials(), nil
	}
	return credentials.NewClientTLSFromFile(authority, "")
}

func main() {
	trust, err := transport()
	if err != nil {
		fmt.Println("cannot trust:", err)
		os.Exit(1)
	}
	channel, err := grpc.NewClient(os.Getenv("TEST_TOUR_TARGET"), grpc.WithTransportCredentials(trust))
	if err != nil {
		fmt.Println("cannot dial:", err)
		os.Exit(1)
	}
	client := grpc_health_v1.NewHealthClient(channel)
	var over atomic.Bool
	go func() {
		io.Copy(io.Discard, os.Stdin)
		over.Store(true)
	}()
	calls, failed := 0, 0
	for !over.Load() {
		ctx, cancel := context.WithTimeout(context.Background(), patience)
		_, err := client.Check(ctx, &grpc_health_v1.HealthCheckRequest{})
		cancel()
		calls++
		if err != nil {
			failed++
			if failed <= 20 {
				fmt.Println("failed:", err)
			}
		}
		time.Sleep(pause)
	}
	fmt.Printf("xds client in Go: calls=%d failed=%d\n", calls, failed)
	if failed > 0 {
		os.Exit(1)
	}
}
