package main

import (
	"fmt"
	"net/netip"

	"github.com/asynkron/protoactor-go/actor"
	remoting "github.com/asynkron/protoactor-go/remote"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"quern/bench/harness/remote"
)

var peer = remote.Peer{Serve: serve, Connect: connect, Tells: 700_000, Asks: 4_000, Asks64: 50_000}

var load = wrapperspb.Bytes(make([]byte, 30)) // 32 bytes with its tag and length

func startRemote() system {
	s := start().(system)
	remoting.NewRemote(s.ActorSystem, remoting.Configure(remote.Host, 0)).Start()
	return s
}

type sink struct{ count remote.Counter }

func (s *sink) Receive(ctx actor.Context) {
	switch message := ctx.Message().(type) {
	case *wrapperspb.BytesValue:
		s.count++
	case *wrapperspb.Int64Value:
		ctx.Respond(wrapperspb.Int64(s.count.Answer(message.Value)))
	}
}

func serve(sinks int) int {
	s := startRemote()
	props := actor.PropsFromProducer(func() actor.Actor { return &sink{} })
	for i := 0; i < sinks; i++ {
		if _, err := s.Root.SpawnNamed(props, remote.SinkName(i)); err != nil {
			panic(err)
		}
	}
	return int(netip.MustParseAddrPort(s.Address()).Port())
}

type sender struct {
	from system
	to   *actor.PID
}

func (s sender) Tell() { s.from.Tell(s.to, load) }
func (s sender) Ask(question int64) int64 {
	return s.from.Ask(s.to, wrapperspb.Int64(question)).(*wrapperspb.Int64Value).Value
}

func connect(port int) remote.Client {
	s := startRemote()
	return func(sink string, work func(remote.Sink)) {
		go work(sender{s, actor.NewPID(fmt.Sprintf("%s:%d", remote.Host, port), sink)})
	}
}
