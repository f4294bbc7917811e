// The plans, the tallies and the measurement of bench/shapes (plan.h, board.h and stage.h there).
package main

import (
	"math/bits"
	"sync"
	"sync/atomic"

	"quern/bench/harness"
)

const (
	modulus       = 999_983
	broadcastWave = 256
	tellers       = 4
	askers        = 64
)

func checksumOf(receiver, count, sum int64) int64 {
	return (receiver + 1) * ((sum*31 + count) % modulus) % modulus
}

type lehmer int64

func newLehmer(seed int64) lehmer { return lehmer(seed%2_147_483_646 + 1) }

func (r *lehmer) below(bound int64) int64 {
	*r = *r * 48_271 % 2_147_483_647
	return int64(*r) % bound
}

func (r *lehmer) value() int32 { return int32(1 + r.below(1000)) }

func (r *lehmer) receiver(setup harness.Setup) int32 {
	if setup.Skew == 0 {
		return int32(r.below(setup.Population))
	}
	for {
		low := int64(1) << r.below(int64(bits.Len64(uint64(setup.Population))))
		if rank := low + r.below(low); rank <= setup.Population {
			return int32(rank - 1)
		}
	}
}

type operation struct {
	receiver, value, total int32
	first                  bool
}

type wave struct {
	operations []operation
	receivers  int64
}

type plan struct {
	waves              []wave
	messages, checksum int64
}

// scatter draws receivers and values. weigh returns what a receiver adds to its sum for a value.
func scatter(setup harness.Setup, weigh func(int64) int64) plan {
	p, random := plan{messages: setup.Size}, newLehmer(setup.Seed)
	counts, sums := make([]int32, setup.Population), make([]int64, setup.Population)
	length := setup.Wave
	if length == 0 {
		length = setup.Size
	}
	for left := setup.Size; left > 0; left -= length {
		w := wave{operations: make([]operation, min(left, length))}
		for i := range w.operations {
			receiver := random.receiver(setup)
			value := random.value()
			w.operations[i] = operation{receiver: receiver, value: value, first: counts[receiver] == 0}
			counts[receiver]++
			sums[receiver] += weigh(int64(value))
		}
		for i, o := range w.operations {
			w.operations[i].total = counts[o.receiver]
		}
		for _, o := range w.operations {
			if o.first {
				w.receivers++
				p.checksum += checksumOf(int64(o.receiver), int64(o.total), sums[o.receiver])
				counts[o.receiver], sums[o.receiver] = 0, 0
			}
		}
		p.waves = append(p.waves, w)
	}
	return p
}

func scatteredItems(setup harness.Setup) plan {
	return scatter(setup, func(value int64) int64 { return value + setup.Bytes })
}

func eachOnce(setup harness.Setup, first int64) plan {
	p, w, random := plan{messages: setup.Size}, wave{receivers: setup.Size}, newLehmer(setup.Seed)
	for receiver := first; receiver < first+setup.Size; receiver++ {
		value := random.value()
		w.operations = append(w.operations, operation{int32(receiver), value, 1, true})
		p.checksum += checksumOf(receiver, 1, int64(value)+setup.Bytes)
	}
	p.waves = []wave{w}
	return p
}

func broadcast(setup harness.Setup) plan {
	publishes := max(1, setup.Size/setup.Population)
	p, random := plan{messages: publishes * setup.Population}, newLehmer(setup.Seed)
	for left := publishes; left > 0; left -= broadcastWave {
		total, w, sum := min(left, broadcastWave), wave{receivers: setup.Population}, int64(0)
		for range total {
			value := random.value()
			w.operations = append(w.operations, operation{value: value, total: int32(total)})
			sum += int64(value) + setup.Bytes
		}
		for receiver := range setup.Population {
			p.checksum += checksumOf(receiver, total, sum)
		}
		p.waves = append(p.waves, w)
	}
	return p
}

// The board of this process. missing is negative while reports are ahead of awaitReports.
var (
	reported, missing atomic.Int64
	complete          = make(chan struct{}, 1)
)

func awaitReports(reports int64) int64 {
	if missing.Add(reports) > 0 {
		<-complete
	}
	return reported.Swap(0)
}

type tally struct{ receiver, count, sum int64 }

// add counts one of total messages, and returns true if more are to come.
func (t *tally) add(value, total int64) bool {
	t.sum += value
	if t.count++; t.count < total {
		return true
	}
	reported.Add(checksumOf(t.receiver, t.count, t.sum))
	t.count, t.sum = 0, 0
	if missing.Add(-1) == 0 {
		complete <- struct{}{}
	}
	return false
}

// stage is the process of the receivers, as the senders see it.
type stage struct {
	await      func(reports int64) int64
	cpuSeconds func() float64 // of another process
}

var oneProcess = stage{awaitReports, func() float64 { return 0 }}

// run sends from goroutines, and returns the checksum that the receivers have reported.
func (s stage) run(p plan, senders int, send func(operation)) (checksum int64) {
	for _, w := range p.waves {
		var all sync.WaitGroup
		size := len(w.operations)
		for sender := range senders {
			all.Go(func() {
				for _, o := range w.operations[size*sender/senders : size*(sender+1)/senders] {
					send(o)
				}
			})
		}
		all.Wait()
		checksum += s.await(w.receivers)
	}
	return checksum % modulus
}

func (s stage) prepare(p plan, senders int, send func(operation)) {
	if s.run(p, senders, send) != p.checksum%modulus {
		panic("a checksum before the measurement is wrong")
	}
}

func (s stage) measure(setup harness.Setup, planOf func(harness.Setup) plan, senders int, send func(operation)) harness.Outcome {
	s.prepare(planOf(setup.Tenth()), senders, send)
	p := planOf(setup)
	before := s.cpuSeconds()
	watch := harness.Start()
	checksum := s.run(p, senders, send)
	outcome := harness.Outcome{Messages: p.messages, Took: watch.Stop(), Figures: map[string]float64{"checksum": float64(checksum)}}
	outcome.Took.CPUSeconds += s.cpuSeconds() - before
	outcome.Check("checksum", checksum, p.checksum%modulus)
	return outcome
}
