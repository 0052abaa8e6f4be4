// Applications of franz-go and sarama; answers_test.py describes them.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

type app struct {
	options
	name string
}

func (a app) sent(number int, err error) {
	if err != nil {
		fmt.Printf("%s failed %d %q\n", a.name, number, err)
	} else {
		fmt.Println(a.name, "acked", number)
	}
}

func (a app) value(number int) []byte { return fmt.Appendf(nil, "%s:%d", a.name, number) }

func (a app) franz(role string) error {
	background, manual := context.Background(), kgo.RecordPartitioner(kgo.ManualPartitioner())
	switch role {
	case "produce":
		for producer, number := a.connect(manual), 0; ; number++ {
			a.sent(number, producer.ProduceSync(background, &kgo.Record{Topic: "out", Value: a.value(number)}).FirstErr())
			time.Sleep(time.Second)
		}
	case "transact":
		for producer, number := a.connect(manual, kgo.TransactionalID(a.name)), 0; ; number++ {
			// Unlike the others, this client leaves it to the application to ask for a producer ID again.
			for err := producer.BeginTransaction(); err != nil; err = producer.BeginTransaction() {
				if code := (*kerr.Error)(nil); errors.As(err, &code) && !code.Retriable {
					return err
				}
				time.Sleep(time.Second)
			}
			err := producer.ProduceSync(background, &kgo.Record{Topic: "out", Value: a.value(number)}).FirstErr()
			if err = errors.Join(err, producer.EndTransaction(background, err == nil)); err != nil {
				return err
			}
			a.sent(number, nil)
			time.Sleep(time.Second)
		}
	}
	for consumer := a.connect(kgo.ConsumerGroup(a.name), kgo.ConsumeTopics("in")); ; {
		consumer.PollFetches(background).EachRecord(func(record *kgo.Record) {
			fmt.Println(a.name, "read", record.Partition, record.Offset)
		})
	}
}

func (app) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (app) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (a app) ConsumeClaim(session sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for message := range claim.Messages() {
		fmt.Println(a.name, "read", message.Partition, message.Offset)
		session.MarkMessage(message, "")
	}
	return nil
}

// Sarama gives up after three attempts, so its applications start again after any error.
func (a app) sarama(role string) error {
	config := sarama.NewConfig()
	config.ClientID = a.name
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	shared, err := sarama.NewClient(a.bootstrap, config)
	for ; err != nil; shared, err = sarama.NewClient(a.bootstrap, config) {
		time.Sleep(time.Second)
	}
	if role == "produce" {
		for producer, number := must(sarama.NewSyncProducerFromClient(shared)), 0; ; number++ {
			_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: "out", Value: sarama.ByteEncoder(a.value(number))})
			a.sent(number, err)
			time.Sleep(time.Second)
		}
	}
	for group := must(sarama.NewConsumerGroupFromClient(a.name, shared)); ; time.Sleep(time.Second) {
		_ = group.Consume(context.Background(), []string{"in"}, a)
	}
}

func runApps(library, bootstrap string, names []string) {
	run := map[string]func(app, string) error{"franz": app.franz, "sarama": app.sarama}[library]
	for _, name := range names {
		go func() {
			err := run(app{options{bootstrap: []string{bootstrap}, clientID: name}, name}, strings.Split(name, "-")[0])
			fmt.Printf("%s fatal %q\n", name, err)
		}()
		time.Sleep(50 * time.Millisecond)
	}
	must(io.ReadAll(os.Stdin))
}
