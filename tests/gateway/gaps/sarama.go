// sarama ADDRESS LAST START...: see CompactedClientsDeep in ../key_compaction_peers_test.py.
package main

import (
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/IBM/sarama"
)

func main() {
	config := sarama.NewConfig()
	config.Consumer.Fetch.Default = 1
	config.Consumer.MaxWaitTime = 10 * time.Millisecond
	consumer, err := sarama.NewConsumer(os.Args[1:2], config)
	if err != nil {
		panic(err)
	}
	last, _ := strconv.ParseInt(os.Args[2], 10, 64)
	for _, word := range os.Args[3:] {
		start, _ := strconv.ParseInt(word, 10, 64)
		partition, err := consumer.ConsumePartition("t", 0, start)
		if err != nil {
			panic(err)
		}
		for message := range partition.Messages() {
			fmt.Println(message.Offset, string(message.Key))
			if message.Offset == last {
				break
			}
		}
		partition.Close()
	}
}
