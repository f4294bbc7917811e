// Package remote implements the workloads between two processes (bench/remote) for Go systems.
package remote

import (
	"bufio"
	"fmt"
	"io"
	"os"
	"os/exec"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"quern/bench/harness"
)

const (
	Host = "127.0.0.1"
	// Count asks a sink for the number of messages since it was last asked for it.
	Count = -1

	gcPercent = 400    // trades memory for speed
	window    = 20_000 // unconfirmed messages of all senders in a paced workload
)

// Counter is the state of a sink.
type Counter int64

// Answer returns the count for Count, and the next number for any other.
func (c *Counter) Answer(question int64) int64 {
	if question != Count {
		return question + 1
	}
	count := int64(*c)
	*c = 0
	return count
}

// Sink is an actor of the other process, as one sender sees it.
type Sink interface {
	Tell() // sends 32 bytes
	Ask(question int64) int64
}

// Client starts a sender that runs work with the named sink.
type Client func(sink string, work func(Sink))

type Peer struct {
	Serve   func(sinks int) (port int) // starts a system with actors that SinkName names
	Connect func(port int) Client
	Tells   int64 // the sizes that take about a second
	Asks    int64
	Asks64  int64
}

func SinkName(index int) string { return "sink-" + strconv.Itoa(index) }

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// ServeIfAsked does not return in a process that StartOther has started.
func (p Peer) ServeIfAsked() {
	if len(os.Args) != 4 || os.Args[1] != "--serve" {
		return
	}
	debug.SetGCPercent(gcPercent)
	for systems := must(strconv.Atoi(os.Args[2])); systems > 0; systems-- {
		fmt.Print(p.Serve(must(strconv.Atoi(os.Args[3]))), " ")
	}
	fmt.Println()
	must(io.Copy(io.Discard, os.Stdin))
	os.Exit(0)
}

// StartOther starts the other process, and returns the port of each of its systems.
func StartOther(setup harness.Setup, systems, sinks int) (ports []int, stop func()) {
	debug.SetGCPercent(gcPercent)
	other := exec.Command(must(os.Executable()), "--serve", strconv.Itoa(systems), strconv.Itoa(sinks))
	other.Env = append(os.Environ(), "GOMAXPROCS="+strconv.Itoa(setup.Workers))
	other.Stderr = os.Stderr
	input, output := must(other.StdinPipe()), must(other.StdoutPipe())
	must(other, other.Start())
	for _, port := range strings.Fields(must(bufio.NewReader(output).ReadString('\n'))) {
		ports = append(ports, must(strconv.Atoi(port)))
	}
	return ports, func() {
		input.Close()
		must(other, other.Wait())
	}
}

// Confirm waits until the sink has counted the messages. An ask may overtake them.
func Confirm(sink Sink, sent int64) {
	deadline := time.Now().Add(10 * time.Second)
	for handled := sink.Ask(Count); handled != sent; handled += sink.Ask(Count) {
		if time.Now().After(deadline) {
			panic(fmt.Sprintf("a sink has handled %d of %d messages", handled, sent))
		}
	}
}

// measure runs the senders with a tenth of the size, and then with all of it.
func (p Peer) measure(setup harness.Setup, senders, sinks int, work func(sender int, sink Sink, count int64)) harness.Outcome {
	ports, stop := StartOther(setup, 1, sinks)
	defer stop()
	client := p.Connect(ports[0])
	run := func(size int64) harness.Outcome {
		each := max(1, size/int64(senders))
		finished := harness.NewCountdown(int64(senders))
		watch := harness.Start()
		for i := 0; i < senders; i++ {
			sender := i
			client(SinkName(sender%sinks), func(sink Sink) {
				work(sender, sink, each)
				finished.One()
			})
		}
		finished.Wait()
		return harness.Outcome{Messages: each * int64(senders), Took: watch.Stop()}
	}
	run(setup.Size / 10)
	return run(setup.Size)
}

func (p Peer) tell(senders int, paced bool) func(harness.Setup) harness.Outcome {
	return func(setup harness.Setup) harness.Outcome {
		return p.measure(setup, senders, senders, func(_ int, sink Sink, left int64) {
			batch := left
			if paced {
				batch = int64(window / senders)
			}
			for ; left > 0; left -= batch {
				batch = min(batch, left)
				for i := batch; i > 0; i-- {
					sink.Tell()
				}
				Confirm(sink, batch)
			}
		})
	}
}

func (p Peer) ask(senders int) func(harness.Setup) harness.Outcome {
	return func(setup harness.Setup) harness.Outcome {
		var ofFirst *harness.Latencies
		outcome := p.measure(setup, senders, 1, func(sender int, sink Sink, count int64) {
			latencies := harness.NewLatencies(count)
			for i := int64(0); i < count; i++ {
				before := time.Now()
				if sink.Ask(i) != i+1 {
					panic("a sink has given a wrong answer")
				}
				latencies.Add(before)
			}
			if sender == 0 {
				ofFirst = latencies
			}
		})
		outcome.Figures = ofFirst.Figures()
		return outcome
	}
}

// Workloads returns workloads that warm up by themselves.
func (p Peer) Workloads() []harness.Workload {
	return []harness.Workload{
		{Name: "remote-tell", Size: p.Tells, Run: p.tell(1, false), Cold: true},
		{Name: "remote-tell/paced", Size: p.Tells, Run: p.tell(1, true), Cold: true},
		{Name: "remote-tell-20", Size: p.Tells, Run: p.tell(20, false), Cold: true},
		{Name: "remote-tell-20/paced", Size: p.Tells, Run: p.tell(20, true), Cold: true},
		{Name: "remote-ask", Size: p.Asks, Run: p.ask(1), Cold: true},
		{Name: "remote-ask-64", Size: p.Asks64, Run: p.ask(64), Cold: true},
	}
}
