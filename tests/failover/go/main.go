// The pump for franz-go and sarama; pumps.py describes the protocol. The first arguments name the program
// and the library.
package main

import (
	"bufio"
	"fmt"
	"log"
	"os"
	"strings"
)

type options struct {
	bootstrap       []string
	topic, clientID string
	pattern         bool
}

type client interface {
	consume()
	send(partition int32, tag string)
	groups() int
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func delivered(partition int32, tag string, err error) {
	if err != nil {
		fmt.Printf("failed %d %s %q\n", partition, tag, err)
	} else {
		fmt.Println("acked", partition, tag)
	}
}

func main() {
	if os.Args[1] == "apps" {
		runApps(os.Args[2], os.Args[3], os.Args[4:])
		return
	}
	given := options{strings.Split(os.Args[3], ","), os.Args[4], os.Args[5], os.Args[6] == "pattern"}
	pump := map[string]func(options) client{"franz": newFranz, "sarama": newSarama}[os.Args[2]](given)
	go pump.consume()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var tag string
		var partitions int32
		if lines.Text() == "groups" {
			fmt.Println("groups", pump.groups())
			continue
		}
		must(fmt.Sscan(lines.Text(), &tag, &partitions))
		for partition := range partitions {
			pump.send(partition, tag)
		}
	}
}
