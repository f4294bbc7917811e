// Package harness is shared by the Go peers. It has the same options and output as Quern's own
// programs (bench/harness), a stopwatch, latencies and a countdown.
package harness

import (
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"runtime"
	"sort"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"
)

type Setup struct {
	Workers int
	Size    int64
	// Only the workloads of bench/shapes read the others.
	Population, Seed, Skew, Bytes, Wave int64
}

// Tenth returns the setup of a warm-up.
func (s Setup) Tenth() Setup {
	s.Size = max(1, s.Size/10)
	return s
}

type Outcome struct {
	Messages int64
	Took     Took
	Wrong    string
	Figures  map[string]float64
}

// Check compares a result with its expected value. Only the first difference is kept.
func (o *Outcome) Check(what string, found, wanted int64) {
	if found != wanted && o.Wrong == "" {
		o.Wrong = fmt.Sprintf("%s: %d, should be %d", what, found, wanted)
	}
}

type Workload struct {
	Name string
	Size int64
	Run  func(Setup) Outcome
	Cold bool // no warm-up, because the workload needs a fresh heap
}

type Took struct{ Seconds, CPUSeconds float64 }

type Stopwatch struct {
	wall time.Time
	cpu  time.Duration
}

func usage() (cpu time.Duration, rssMax int64) {
	var u syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &u)
	return time.Duration(u.Utime.Nano() + u.Stime.Nano()), u.Maxrss * 1024
}

func Start() Stopwatch {
	cpu, _ := usage()
	return Stopwatch{time.Now(), cpu}
}

func (w Stopwatch) Stop() Took {
	wall := time.Since(w.wall)
	cpu, _ := usage()
	return Took{wall.Seconds(), (cpu - w.cpu).Seconds()}
}

// ResidentBytes returns the resident memory of the process after a garbage collection.
func ResidentBytes() int64 {
	runtime.GC()
	text, _ := os.ReadFile("/proc/self/statm")
	pages, _ := strconv.ParseInt(strings.Fields(string(text))[1], 10, 64)
	return pages * int64(os.Getpagesize())
}

// Countdown wakes one waiter when it reaches zero.
type Countdown struct {
	left atomic.Int64
	done chan struct{}
}

func NewCountdown(count int64) *Countdown {
	c := &Countdown{done: make(chan struct{})}
	c.left.Store(count)
	return c
}

func (c *Countdown) One() {
	if c.left.Add(-1) == 0 {
		close(c.done)
	}
}

func (c *Countdown) Wait() { <-c.done }

// Latencies stores every latency of a run.
type Latencies []int64

func NewLatencies(expected int64) *Latencies {
	l := make(Latencies, expected)
	for i := range l {
		l[i] = 1 // touches the pages
	}
	l = l[:0]
	return &l
}

func (l *Latencies) Add(since time.Time) { *l = append(*l, time.Since(since).Nanoseconds()) }

func (l *Latencies) Figures() map[string]float64 {
	sort.Slice(*l, func(i, j int) bool { return (*l)[i] < (*l)[j] })
	at := func(share float64) float64 {
		if len(*l) == 0 {
			return 0
		}
		return float64((*l)[int(share*float64(len(*l)-1))])
	}
	return map[string]float64{"p50_ns": at(0.5), "p99_ns": at(0.99), "p999_ns": at(0.999)}
}

// Leaves rounds a size down to a power of ten, for skynet.
func Leaves(size int64) int64 {
	leaves := int64(10)
	for leaves*10 <= size {
		leaves *= 10
	}
	return leaves
}

// Random is the xorshift64* generator.
type Random uint64

func (r *Random) Below(bound uint64) uint64 {
	*r ^= *r >> 12
	*r ^= *r << 25
	*r ^= *r >> 27
	return (uint64(*r) * 0x2545F4914F6CDD1D >> 11) % bound
}

func NewRandom(seed uint64) Random { return Random(seed*0x9E3779B97F4A7C15 + 0x2545F4914F6CDD1D) }

// Main runs the workload that the arguments select, and exits.
func Main(system string, workloads []Workload) {
	if len(os.Args) > 1 && os.Args[1] == "--list" {
		for _, w := range workloads {
			fmt.Println(w.Name, w.Size)
		}
		os.Exit(0)
	}
	if len(os.Args) < 2 {
		fmt.Fprintln(os.Stderr, "which workload? --list names them")
		os.Exit(2)
	}
	options := flag.NewFlagSet(system, flag.ExitOnError)
	var setup Setup
	options.Int64Var(&setup.Size, "size", 0, "")
	options.IntVar(&setup.Workers, "workers", 2, "")
	options.Int64Var(&setup.Population, "population", 1000, "")
	options.Int64Var(&setup.Seed, "seed", 1, "")
	options.Int64Var(&setup.Skew, "skew", 0, "")
	options.Int64Var(&setup.Bytes, "bytes", 12, "")
	options.Int64Var(&setup.Wave, "wave", 0, "")
	warmUps := options.Int("warm-up", 1, "")
	runs := options.Int("runs", 1, "")
	_ = options.Parse(os.Args[2:])
	runtime.GOMAXPROCS(setup.Workers)
	for _, w := range workloads {
		if w.Name == os.Args[1] {
			os.Exit(run(system, w, setup, *warmUps, *runs))
		}
	}
	fmt.Fprintf(os.Stderr, "no workload %q: --list names them\n", os.Args[1])
	os.Exit(2)
}

func run(system string, w Workload, setup Setup, warmUps, runs int) int {
	if setup.Size == 0 {
		setup.Size = w.Size
	}
	if !w.Cold {
		for i := 0; i < warmUps; i++ {
			w.Run(setup.Tenth())
		}
	}
	code := 0
	for i := 0; i < runs; i++ {
		outcome := w.Run(setup)
		if outcome.Wrong != "" {
			code = 1
		}
		print(system, w.Name, setup, outcome)
	}
	return code
}

func print(system, name string, setup Setup, outcome Outcome) {
	_, rss := usage()
	line := map[string]any{
		"system": system, "workload": name, "workers": setup.Workers, "size": setup.Size,
		"messages": outcome.Messages, "seconds": outcome.Took.Seconds,
		"cpu_seconds": outcome.Took.CPUSeconds, "rss_bytes": rss, "ok": outcome.Wrong == "",
	}
	if outcome.Wrong != "" {
		line["wrong"] = outcome.Wrong
	}
	for key, value := range outcome.Figures {
		line[key] = value
	}
	text, _ := json.Marshal(line)
	fmt.Println(string(text))
}
