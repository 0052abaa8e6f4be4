// franz ADDRESS LAST START...: see CompactedClientsDeep in ../key_compaction_peers_test.py.
package main

import (
	"context"
	"fmt"
	"os"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

func main() {
	last, _ := strconv.ParseInt(os.Args[2], 10, 64)
	for _, word := range os.Args[3:] {
		start, _ := strconv.ParseInt(word, 10, 64)
		partitions := map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(start)}}
		client, err := kgo.NewClient(kgo.SeedBrokers(os.Args[1]), kgo.FetchMaxPartitionBytes(1), kgo.ConsumePartitions(partitions))
		if err != nil {
			panic(err)
		}
		for at := int64(-1); at < last; {
			fetches := client.PollFetches(context.Background())
			if err := fetches.Err(); err != nil {
				panic(err)
			}
			for _, record := range fetches.Records() {
				fmt.Println(record.Offset, string(record.Key))
				at = record.Offset
			}
		}
		client.Close()
	}
}
