package main

import (
	"context"
	"crypto/tls"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/oxia-db/oxia/common/proto"
	"github.com/oxia-db/oxia/oxia"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
)

// waitForLeaders returns when each of these servers reports a leader for every shard.
// $OXIA_CA_FILE and $OXIA_TOKEN select TLS and a bearer token.
func waitForLeaders(addresses string) {
	transport := insecure.NewCredentials()
	if ca := os.Getenv("OXIA_CA_FILE"); ca != "" {
		// The test's one self-signed certificate is also the authority and the client certificate.
		server := serverTLS(ca, os.Getenv("OXIA_KEY_FILE"), ca)
		transport = credentials.NewTLS(&tls.Config{RootCAs: server.ClientCAs, Certificates: server.Certificates})
	}
	for _, address := range strings.Split(addresses, ",") {
		for !reportsLeaders(address, transport) {
			time.Sleep(50 * time.Millisecond)
		}
	}
}

func reportsLeaders(address string, transport credentials.TransportCredentials) bool {
	connection, err := grpc.NewClient(address, grpc.WithTransportCredentials(transport), grpc.WithNoProxy())
	check(err)
	defer connection.Close()
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	ctx = metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+os.Getenv("OXIA_TOKEN"))
	stream, err := proto.NewOxiaClientClient(connection).GetShardAssignments(ctx, &proto.ShardAssignmentsRequest{Namespace: "default"})
	if err != nil {
		return false
	}
	response, err := stream.Recv()
	shards := response.GetNamespaces()["default"].GetAssignments()
	leaderless := func(shard *proto.ShardAssignment) bool { return shard.Leader == "" }
	return err == nil && len(shards) > 0 && !slices.ContainsFunc(shards, leaderless)
}

// bench runs closed-loop sequenced puts of 100 bytes through Oxia's own client, and prints one line of JSON.
func bench(address string, writers int, duration, linger time.Duration) {
	client, err := oxia.NewAsyncClient(address, oxia.WithBatchLinger(linger))
	check(err)
	value := make([]byte, 100)
	latencies := make([][]time.Duration, writers)
	run := func(duration time.Duration) time.Duration {
		var group sync.WaitGroup
		start := time.Now()
		for writer := range writers {
			group.Go(func() {
				log := 1000000 + writer
				prefix, partition := fmt.Sprintf("%020d", log), oxia.PartitionKey(strconv.Itoa(log))
				latencies[writer] = nil
				for sent := time.Now(); sent.Sub(start) < duration; sent = time.Now() {
					check((<-client.Put(prefix, value, partition, oxia.SequenceKeysDeltas(1, 100))).Err)
					latencies[writer] = append(latencies[writer], time.Since(sent))
				}
			})
		}
		group.Wait()
		return time.Since(start)
	}
	run(duration / 5)
	elapsed := run(duration)
	all := slices.Concat(latencies...)
	slices.Sort(all)
	fmt.Printf("{\"puts_per_second\": %.0f, \"p50_us\": %d}\n", float64(len(all))/elapsed.Seconds(), all[len(all)/2].Microseconds())
}
