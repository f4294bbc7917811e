// The shapes of bench/shapes for Proto.Actor. This file has those in one process.
package main

//go:generate go build -o protoc-gen-go google.golang.org/protobuf/cmd/protoc-gen-go
//go:generate protoc --plugin=./protoc-gen-go --go_out=. shapes.proto

import (
	"fmt"
	"log/slog"
	"os"
	"runtime/debug"
	"strings"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/scheduler"

	"quern/bench/harness"
)

const patience = time.Minute

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func start() *actor.ActorSystem {
	quiet := func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }
	return actor.NewActorSystem(actor.WithLoggerFactory(quiet))
}

func textOf(setup harness.Setup) string { return strings.Repeat("x", int(setup.Bytes)) }

func populate(system *actor.ActorSystem, setup harness.Setup, create func(tally) actor.Actor, options ...actor.PropsOption) []*actor.PID {
	pids := make([]*actor.PID, setup.Population)
	for i := range pids {
		pids[i] = system.Root.Spawn(actor.PropsFromProducer(func() actor.Actor { return create(tally{receiver: int64(i)}) }, options...))
	}
	return pids
}

func checkAnswer(found int64, o operation) {
	if wanted := int64(o.value + o.receiver); found != wanted {
		panic(fmt.Sprintf("an answer is %d, and should be %d", found, wanted))
	}
}

// Messages within a process need no protobuf.
type (
	item struct {
		value, total int64
		text         string
	}
	question item
	result   struct{ value, total int64 }
	crash    struct{ total int64 }
	order    struct {
		total    int64
		customer string
		tags     []string
		amounts  []int64
	}
)

type counter struct{ tally }

func newCounter(t tally) actor.Actor { return &counter{t} }

func (c *counter) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *item:
		c.add(m.value+int64(len(m.text)), m.total)
	case *question:
		c.add(m.value+int64(len(m.text)), m.total)
		ctx.Respond(m.value + c.receiver)
	case *order:
		sum := int64(len(m.customer))
		for _, amount := range m.amounts {
			sum += amount
		}
		for _, tag := range m.tags {
			sum += int64(len(tag))
		}
		c.add(sum, m.total)
	}
}

// fanOut serves for topics too: the event stream takes a shorter way than the cluster's PubSub.
func fanOut(setup harness.Setup) harness.Outcome {
	system, text := start(), textOf(setup)
	for _, pid := range populate(system, setup, newCounter) {
		system.EventStream.Subscribe(func(event any) { system.Root.Send(pid, event) })
	}
	return oneProcess.measure(setup, broadcast, 1, func(o operation) {
		system.EventStream.Publish(&item{int64(o.value), int64(o.total), text})
	})
}

func payloads(setup harness.Setup) harness.Outcome {
	system, text := start(), textOf(setup)
	ledgers := populate(system, setup, newCounter)
	planOf := func(sized harness.Setup) plan {
		return scatter(sized, func(value int64) int64 { return value + setup.Bytes + 108 })
	}
	return oneProcess.measure(setup, planOf, tellers, func(o operation) {
		system.Root.Send(ledgers[o.receiver], &order{int64(o.total), "customer-of-the-shop" + text,
			[]string{"delivery-before-noon", "wrapped-as-a-present", "paid-with-a-giftcard"},
			[]int64{int64(o.value), 1, 2, 3, 4, 5, 6, 7}})
	})
}

// crashes is what outlives the restarts of an actor.
type crashes struct {
	tally
	total int64
}

type fragile struct{ *crashes }

func (f *fragile) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		if total := f.total; total > 0 && f.add(1, total) {
			ctx.Send(ctx.Self(), &crash{total})
		}
	case *crash:
		f.total = m.total
		panic("a planned crash")
	}
}

func restarts(setup harness.Setup) harness.Outcome {
	system, all := start(), make([]crashes, setup.Population)
	for i := range all {
		all[i].receiver = int64(i)
	}
	pids := populate(system, setup, func(t tally) actor.Actor { return &fragile{&all[t.receiver]} },
		actor.WithGuardian(actor.NewRestartingStrategy()))
	planOf := func(sized harness.Setup) plan { return scatter(sized, func(int64) int64 { return 1 }) }
	return oneProcess.measure(setup, planOf, tellers, func(o operation) {
		if o.first {
			system.Root.Send(pids[o.receiver], &crash{int64(o.total)})
		}
	})
}

var job = actor.PropsFromFunc(func(ctx actor.Context) {
	if m, ok := ctx.Message().(*item); ok {
		ctx.Send(ctx.Parent(), &result{m.value + int64(len(m.text)), m.total})
		ctx.Stop(ctx.Self())
	}
})

type parent struct{ tally }

func (p *parent) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *item:
		ctx.Send(ctx.Spawn(job), m)
	case *result:
		p.add(m.value, m.total)
	}
}

type alarm struct {
	tally
	timers *scheduler.TimerScheduler
}

func (a *alarm) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		a.timers = scheduler.NewTimerScheduler(ctx.ActorSystem().Root)
	case *item:
		a.timers.SendOnce(time.Duration(1+m.value%10)*time.Millisecond, ctx.Self(), &result{m.value + int64(len(m.text)), m.total})
	case *result:
		a.add(m.value, m.total)
	}
}

func tellItems(create func(tally) actor.Actor) func(harness.Setup) harness.Outcome {
	return func(setup harness.Setup) harness.Outcome {
		system, text := start(), textOf(setup)
		pids := populate(system, setup, create)
		return oneProcess.measure(setup, scatteredItems, tellers, func(o operation) {
			system.Root.Send(pids[o.receiver], &item{int64(o.value), int64(o.total), text})
		})
	}
}

type front struct{ back *actor.PID }

func (f *front) Receive(ctx actor.Context) {
	if m, ok := ctx.Message().(*question); ok {
		ctx.Respond(must(ctx.RequestFuture(f.back, m, patience).Result()))
	}
}

func nestedAsks(setup harness.Setup) harness.Outcome {
	system, text := start(), textOf(setup)
	backs := populate(system, setup, newCounter)
	fronts := populate(system, setup, func(t tally) actor.Actor { return &front{backs[t.receiver]} })
	return oneProcess.measure(setup, scatteredItems, askers, func(o operation) {
		future := system.Root.RequestFuture(fronts[o.receiver], &question{int64(o.value), int64(o.total), text}, patience)
		checkAnswer(must(future.Result()).(int64), o)
	})
}

func main() {
	debug.SetGCPercent(400) // trades memory for speed
	if len(os.Args) == 2 && os.Args[1] == "--serve" {
		serve()
		return
	}
	var workloads []harness.Workload
	for name, run := range map[string]func(harness.Setup) harness.Outcome{
		"topic":              fanOut,
		"events":             fanOut,
		"payloads":           payloads,
		"restarts":           restarts,
		"children":           tellItems(func(t tally) actor.Actor { return &parent{t} }),
		"timers":             tellItems(func(t tally) actor.Actor { return &alarm{tally: t} }),
		"nested-asks":        nestedAsks,
		"remote-actor-tells": between(remoteActorTells),
		"remote-grain-tells": between(remoteGrainTells),
		"remote-key-tells":   between(remoteKeyTells),
		"remote-asks":        between(remoteAsks),
		"remote-first-asks":  between(remoteFirstAsks),
		"remote-nested-asks": between(remoteNestedAsks),
	} {
		workloads = append(workloads, harness.Workload{Name: name, Size: 100_000, Run: run, Cold: true})
	}
	harness.Main("proto-actor", workloads)
}
