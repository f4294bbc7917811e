package main

import (
	"crypto/rand"
	"encoding/hex"
	"fmt"
	"net/netip"
	"os"

	"ergo.services/ergo"
	"ergo.services/ergo/act"
	"ergo.services/ergo/gen"

	"quern/bench/harness/remote"
)

const farNode = "far@" + remote.Host

var peer = remote.Peer{Serve: serve, Connect: connect, Tells: 700_000, Asks: 4_000, Asks64: 50_000}

// noRegistrar replaces Ergo's registrar, which listens on all interfaces. The route is static.
type noRegistrar struct{ gen.Registrar }

func (noRegistrar) Register(gen.NodeRegistrar, gen.RegisterRoutes) (gen.StaticRoutes, error) {
	return gen.StaticRoutes{}, nil
}
func (noRegistrar) RegisterApplicationRoute(gen.ApplicationRoute) error { return nil }

func (noRegistrar) Info() gen.RegistrarInfo { return gen.RegistrarInfo{} }
func (noRegistrar) Version() gen.Version    { return gen.Version{} }
func (noRegistrar) Terminate()              {}

// cookie is a random secret, which the other process inherits.
var cookie = func() string {
	const variable = "QUERN_BENCH_COOKIE"
	if os.Getenv(variable) == "" {
		secret := make([]byte, 16)
		must(rand.Read(secret))
		check(os.Setenv(variable, hex.EncodeToString(secret)))
	}
	return os.Getenv(variable)
}()

func startNode(name gen.Atom, mode gen.NetworkMode) gen.Node {
	var options gen.NodeOptions
	options.Network = gen.NetworkOptions{Mode: mode, Cookie: cookie, Registrar: noRegistrar{}}
	options.Log.Level = gen.LogLevelError
	options.Env = noTelemetry
	options.Log.DefaultLogger.Output = os.Stderr
	return must(ergo.StartNode(name, options))
}

type sink struct {
	act.Actor
	count remote.Counter
}

func (s *sink) HandleMessage(gen.PID, any) error {
	s.count++
	return nil
}

// HandleCall answers anything but a number with the PID, which is cheaper to address than a name.
func (s *sink) HandleCall(_ gen.PID, _ gen.Ref, request any) (any, error) {
	if question, ok := request.(int64); ok {
		return s.count.Answer(question), nil
	}
	return s.PID(), nil
}

func serve(sinks int) int {
	node := startNode(farNode, gen.NetworkModeEnabled)
	factory := func() gen.ProcessBehavior { return &sink{} }
	for i := 0; i < sinks; i++ {
		must(node.SpawnRegister(gen.Atom(remote.SinkName(i)), factory, gen.ProcessOptions{}))
	}
	return int(netip.MustParseAddrPort(must(node.Network().Acceptors())[0].Info().Interface).Port())
}

var load any = make([]byte, 32)

type sender struct {
	act.Actor
	work func(remote.Sink)
	to   gen.PID
}

func (s *sender) HandleMessage(_ gen.PID, sinkName any) error {
	s.to = must(s.Call(sinkName, "pid")).(gen.PID)
	s.work(s)
	return gen.TerminateReasonNormal
}

func (s *sender) Tell() { check(s.SendPID(s.to, load)) }
func (s *sender) Ask(question int64) int64 {
	return must(s.CallPID(s.to, question, patienceSeconds)).(int64)
}

func connect(port int) remote.Client {
	starts++
	node := startNode(gen.Atom(fmt.Sprintf("near%d@%s", starts, remote.Host)), gen.NetworkModeHidden)
	must(node.Network().GetNodeWithRoute(farNode, gen.NetworkRoute{Route: gen.Route{Port: uint16(port)}}))
	return func(sink string, work func(remote.Sink)) {
		pid := must(node.Spawn(func() gen.ProcessBehavior { return &sender{work: work} }, gen.ProcessOptions{}))
		check(node.Send(pid, gen.ProcessID{Name: gen.Atom(sink), Node: farNode}))
	}
}
