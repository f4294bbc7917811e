// One member of a cluster of paularlott/gossip, for bench/gossip_hosts. It has the arguments and the
// output of quern_gossip_member: the default settings, and AES-256-GCM.
package main

import (
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"os"
	"strings"
	"time"

	"github.com/paularlott/gossip"
	"github.com/paularlott/gossip/encryption/aes"
)

const port = ":7946"

func say(what, name string) { fmt.Println(time.Now().UnixNano(), what, name) }

// Members of this library have no names, so the id carries the number of the name "m12".
func idOf(name string) string { return fmt.Sprintf("00000000-0000-4000-8000-%012s", name[1:]) }
func nameOf(node *gossip.Node) string {
	return "m" + strings.TrimLeft(node.ID.String()[24:], "0")
}

func report(node *gossip.Node, _ gossip.NodeState) {
	switch node.GetObservedState() {
	case gossip.NodeAlive:
		say("joined", nameOf(node))
	case gossip.NodeDead:
		say("failed", nameOf(node))
	case gossip.NodeLeaving:
		say("left", nameOf(node))
	}
}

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
	config := gossip.DefaultConfig()
	config.NodeID, config.BindAddr, config.AdvertiseAddr = idOf(name), ip+port, ip+port
	config.EncryptionKey, config.Cipher = key[:], aes.New()
	config.Transport = gossip.NewSocketTransport(config)
	say("starting", name)
	cluster, err := gossip.NewCluster(config)
	if err != nil {
		log.Fatal(err)
	}
	cluster.HandleNodeStateChangeFunc(report)
	cluster.Start()
	say("joined", name)
	// The library tries a seed again only after 30 s, so the program repeats it.
	go func() {
		for seed != ip && cluster.NumAliveNodes() < 2 {
			cluster.Join([]string{seed + port})
			time.Sleep(100 * time.Millisecond)
		}
	}()
	io.Copy(io.Discard, os.Stdin)
	cluster.Stop()
}
