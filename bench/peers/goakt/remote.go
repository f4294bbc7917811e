package main

import (
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/tochemey/goakt/v4/actor"
	remoting "github.com/tochemey/goakt/v4/remote"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"quern/bench/harness"
	"quern/bench/harness/remote"
)

var peer = remote.Peer{Serve: serve, Connect: connect, Tells: 250_000, Asks: 4_000, Asks64: 25_000}

var remoteLoad = wrapperspb.Bytes(make([]byte, 30)) // 32 bytes with its tag and length

// empties counts for all sinks of the process.
var empties atomic.Int64

// startRemote uses the defaults: tells are coalesced, and nothing is compressed.
func startRemote() (system, int) {
	free := must(net.Listen("tcp", remote.Host+":0"))
	port := free.Addr().(*net.TCPAddr).Port
	check(free.Close())
	return start(actor.WithRemote(remoting.NewConfig(remote.Host, port))), port
}

type remoteSink struct {
	base
	count remote.Counter
}

func (s *remoteSink) Receive(ctx *actor.ReceiveContext) {
	switch message := ctx.Message().(type) {
	case *wrapperspb.BytesValue:
		s.count++
	case *emptypb.Empty:
		empties.Add(1)
	case *wrapperspb.Int64Value:
		s.count += remote.Counter(empties.Swap(0))
		ctx.Response(wrapperspb.Int64(s.count.Answer(message.Value)))
	}
}

func serve(sinks int) int {
	s, port := startRemote()
	for i := range sinks {
		s.spawn(remote.SinkName(i), &remoteSink{})
	}
	return port
}

// remoteSender runs in a goroutine, because an actor that waits would hold one of two workers.
type remoteSender struct{ from, to *actor.PID }

func (s system) senderTo(port int, sink string) remoteSender {
	return remoteSender{s.NoSender(), must(s.NoSender().RemoteLookup(background, remote.Host, port, sink))}
}

func (s remoteSender) send(message any) { check(s.from.Tell(background, s.to, message)) }
func (s remoteSender) Tell()            { s.send(remoteLoad) }
func (s remoteSender) Ask(question int64) int64 {
	return must(s.from.Ask(background, s.to, wrapperspb.Int64(question), patience)).(*wrapperspb.Int64Value).Value
}

func connect(port int) remote.Client {
	s, _ := startRemote()
	return func(sink string, work func(remote.Sink)) { go work(s.senderTo(port, sink)) }
}

// remoteSystems has the shape of goakt's BenchmarkRemoteTellThroughput. Its size is milliseconds.
func remoteSystems(setup harness.Setup) harness.Outcome {
	const systems, senders, batch = 10, 20, 1000
	actors := int(min(2000, setup.Size))
	ports, stop := remote.StartOther(setup, systems, actors)
	defer stop()
	s, _ := startRemote()
	sinks := make([]remoteSender, systems*actors)
	for i := range sinks {
		sinks[i] = s.senderTo(ports[i/actors], remote.SinkName(i%actors))
	}

	var sent atomic.Int64
	var all sync.WaitGroup
	watch := harness.Start()
	end := time.Now().Add(time.Duration(setup.Size) * time.Millisecond)
	for seed := range uint64(senders) {
		all.Go(func() {
			random, empty := harness.NewRandom(seed), &emptypb.Empty{}
			for ; time.Now().Before(end); sent.Add(batch) {
				for range batch {
					sinks[random.Below(uint64(len(sinks)))].send(empty)
				}
			}
		})
	}
	all.Wait()
	remote.Confirm(sinks[0], sent.Load())
	return harness.Outcome{Messages: sent.Load(), Took: watch.Stop()}
}
