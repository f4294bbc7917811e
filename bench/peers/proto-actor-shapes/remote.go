// The shapes between two processes. The grains are those of Proto.Actor's cluster, with its partition
// lookup. Calls go straight to their PIDs, which saves the retries and contexts of Cluster.Request().
package main

import (
	"bufio"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"strings"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/cluster"
	"github.com/asynkron/protoactor-go/cluster/identitylookup/disthash"
	"github.com/asynkron/protoactor-go/remote"

	"quern/bench/harness"
)

const kind, keyPrefix = "user", "user-"

func keyOf(receiver int64) string     { return keyPrefix + strconv.FormatInt(receiver, 10) }
func clerkName(receiver int64) string { return "clerk-" + strconv.FormatInt(receiver%askers, 10) }

// oneMember is a cluster provider with a fixed list. Those of the library need a server, or listen
// on all interfaces.
type oneMember struct{ id, address string }

func (m oneMember) StartMember(c *cluster.Cluster) error {
	return oneMember{c.ActorSystem.ID, c.ActorSystem.Address()}.StartClient(c)
}

func (m oneMember) StartClient(c *cluster.Cluster) error {
	at := netip.MustParseAddrPort(m.address)
	c.MemberList.UpdateClusterTopology(cluster.Members{{Id: m.id, Host: at.Addr().String(), Port: int32(at.Port()), Kinds: []string{kind}}})
	return nil
}

func (oneMember) Shutdown(bool) error { return nil }

func newCluster(provider oneMember, options ...cluster.ConfigOption) *cluster.Cluster {
	return cluster.New(start(), cluster.Configure("bench", provider, disthash.New(), remote.Configure("127.0.0.1", 0), options...))
}

// clerks are in the other process. They are set before the first Inquiry.
var clerks [askers]*actor.PID

// user is a grain or an actor.
type user struct{ tally }

func (u *user) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *Item:
		u.add(m.Value+int64(len(m.Text)), m.Total)
	case *Question:
		u.add(m.Value+int64(len(m.Text)), m.Total)
		ctx.Respond(&Answer{Value: m.Value + u.receiver})
	case *Inquiry:
		value := must(ctx.RequestFuture(clerks[u.receiver%askers], m.Question, patience).Result()).(*Answer).Value
		u.add(value+int64(len(m.Question.Text)), m.Question.Total)
		ctx.Respond(&Answer{Value: value + u.receiver})
	case *cluster.ClusterInit:
		u.receiver = must(strconv.ParseInt(m.Identity.Identity[len(keyPrefix):], 10, 64))
	}
}

// serve runs the process of the receivers. It answers each line of its input with a number.
func serve() {
	users := cluster.NewKind(kind, actor.PropsFromProducer(func() actor.Actor { return &user{} }))
	c := newCluster(oneMember{}, cluster.WithKinds(users))
	c.StartMember()
	fmt.Println(c.ActorSystem.ID, c.ActorSystem.Address())
	watch := harness.Start()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		command, argument, _ := strings.Cut(lines.Text(), " ")
		number, _ := strconv.ParseInt(argument, 10, 64)
		switch command {
		case "await":
			number = awaitReports(number)
		case "cpu":
			number = int64(watch.Stop().CPUSeconds * 1e9)
		case "sessions":
			for i := range number {
				must(c.ActorSystem.Root.SpawnNamed(actor.PropsFromProducer(func() actor.Actor { return &user{tally{receiver: i}} }), keyOf(i)))
			}
		case "clerks":
			for i := range clerks {
				clerks[i] = actor.NewPID(argument, clerkName(int64(i)))
			}
		}
		fmt.Println(number)
	}
}

// twoProcesses is a client of the cluster in the other process.
type twoProcesses struct {
	stage
	setup   harness.Setup
	text    string
	far     oneMember
	cluster *cluster.Cluster
	root    *actor.RootContext
	command func(words ...any) int64
}

func between(run func(*twoProcesses) harness.Outcome) func(harness.Setup) harness.Outcome {
	return func(setup harness.Setup) harness.Outcome {
		other := exec.Command(must(os.Executable()), "--serve")
		other.Env = append(os.Environ(), "GOMAXPROCS="+strconv.Itoa(setup.Workers))
		other.Stderr = os.Stderr
		input, output := must(other.StdinPipe()), bufio.NewReader(must(other.StdoutPipe()))
		must(other, other.Start())
		defer other.Wait()
		defer input.Close()

		both := &twoProcesses{setup: setup, text: textOf(setup)}
		must(fmt.Fscanln(output, &both.far.id, &both.far.address))
		both.command = func(words ...any) (answer int64) {
			must(fmt.Fprintln(input, words...))
			must(fmt.Fscanln(output, &answer))
			return answer
		}
		both.await = func(reports int64) int64 { return both.command("await", reports) }
		both.cpuSeconds = func() float64 { return float64(both.command("cpu")) * 1e-9 }
		both.cluster = newCluster(both.far)
		both.cluster.StartClient()
		both.root = both.cluster.ActorSystem.Root
		return run(both)
	}
}

// find returns a grain from the cluster's cache, or activates it.
func (t *twoProcesses) find(receiver int32) *actor.PID {
	key := keyOf(int64(receiver))
	pid, known := t.cluster.PidCache.Get(key, kind)
	if !known {
		pid = t.cluster.Get(key, kind)
		t.cluster.PidCache.Set(key, kind, pid)
	}
	return pid
}

func (t *twoProcesses) tell(pid *actor.PID, o operation) {
	t.root.Send(pid, &Item{Value: int64(o.value), Total: int64(o.total), Text: t.text})
}

func (t *twoProcesses) questionOf(o operation) *Question {
	return &Question{Value: int64(o.value), Total: int64(o.total), Text: t.text}
}

func (t *twoProcesses) ask(pid *actor.PID, message any, o operation) {
	checkAnswer(must(t.root.RequestFuture(pid, message, patience).Result()).(*Answer).Value, o)
}

// newUsers activates the whole population.
func (t *twoProcesses) newUsers() []*actor.PID {
	users, all := make([]*actor.PID, t.setup.Population), t.setup
	all.Size = all.Population
	t.prepare(eachOnce(all, 0), askers, func(o operation) {
		users[o.receiver] = t.find(o.receiver)
		t.ask(users[o.receiver], t.questionOf(o), o)
	})
	return users
}

func (t *twoProcesses) tellPids(pids []*actor.PID) harness.Outcome {
	return t.measure(t.setup, scatteredItems, tellers, func(o operation) { t.tell(pids[o.receiver], o) })
}

func remoteActorTells(t *twoProcesses) harness.Outcome {
	sessions := make([]*actor.PID, t.command("sessions", t.setup.Population))
	for i := range sessions {
		sessions[i] = actor.NewPID(t.far.address, keyOf(int64(i)))
	}
	return t.tellPids(sessions)
}

func remoteGrainTells(t *twoProcesses) harness.Outcome { return t.tellPids(t.newUsers()) }

func remoteKeyTells(t *twoProcesses) harness.Outcome {
	t.newUsers()
	return t.measure(t.setup, scatteredItems, tellers, func(o operation) { t.tell(t.find(o.receiver), o) })
}

func remoteAsks(t *twoProcesses) harness.Outcome {
	users := t.newUsers()
	return t.measure(t.setup, scatteredItems, askers, func(o operation) { t.ask(users[o.receiver], t.questionOf(o), o) })
}

func remoteFirstAsks(t *twoProcesses) harness.Outcome {
	first := t.setup.Size // the warm-up takes the keys behind those of the measurement
	planOf := func(sized harness.Setup) plan {
		p := eachOnce(sized, first)
		first = 0
		return p
	}
	return t.measure(t.setup, planOf, askers, func(o operation) { t.ask(t.find(o.receiver), t.questionOf(o), o) })
}

func remoteNestedAsks(t *twoProcesses) harness.Outcome {
	clerk := actor.PropsFromFunc(func(ctx actor.Context) {
		if m, ok := ctx.Message().(*Question); ok {
			ctx.Respond(&Answer{Value: m.Value})
		}
	})
	for i := range int64(askers) {
		must(t.root.SpawnNamed(clerk, clerkName(i)))
	}
	t.command("clerks", t.cluster.ActorSystem.Address())
	users := t.newUsers()
	return t.measure(t.setup, scatteredItems, askers, func(o operation) { t.ask(users[o.receiver], &Inquiry{Question: t.questionOf(o)}, o) })
}
