// One member of a cluster of hashicorp/memberlist, for bench/gossip_hosts. It has the arguments and the
// output of quern_gossip_member: the default settings for a LAN, and AES-256-GCM.
package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"os"
	"time"

	"github.com/hashicorp/memberlist"
)

func say(what, name string) { fmt.Println(time.Now().UnixNano(), what, name) }

type events struct{}

func (events) NotifyJoin(node *memberlist.Node) { say("joined", node.Name) }

// The library calls this both for members that have failed and for those that have left.
func (events) NotifyLeave(node *memberlist.Node) { say("gone", node.Name) }
func (events) NotifyUpdate(*memberlist.Node)     {}

func main() {
	if len(os.Args) != 5 {
		log.Fatal("usage: member NAME IP SEED_IP KEY_FILE")
	}
	name, ip, seed := os.Args[1], os.Args[2], os.Args[3]
	text, err := os.ReadFile(os.Args[4])
	if err != nil {
		log.Fatal(err)
	}
	key := sha256.Sum256(text)
	config := memberlist.DefaultLANConfig()
	config.Name, config.BindAddr, config.SecretKey = name, ip, key[:]
	config.Events, config.LogOutput = events{}, io.Discard
	say("starting", name)
	list, err := memberlist.Create(config)
	if err != nil {
		log.Fatal(err)
	}
	// The library tries a seed once, so the program repeats it.
	go func() {
		for seed != ip {
			if _, err := list.Join([]string{seed}); err == nil {
				return
			}
			time.Sleep(100 * time.Millisecond)
		}
	}()
	io.Copy(io.Discard, os.Stdin)
	if err := list.Leave(5 * time.Second); err != nil {
		log.Fatal(err)
	}
	list.Shutdown()
}
