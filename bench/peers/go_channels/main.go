// The workloads of bench/channels_local with Go's own channels.
package main

import (
	"fmt"
	"runtime"
	"sync"
	"time"
)

const messages = 300_000

func produce(channel chan int64, count int64) func() {
	return func() {
		for i := int64(0); i < count; i++ {
			channel <- i
		}
	}
}

func consume(channel chan int64, count int64) func() {
	return func() {
		for i := int64(0); i < count; i++ {
			<-channel
		}
	}
}

func stream(buffer int, pairs int64) func(int64) []func() {
	return func(count int64) (tasks []func()) {
		channel := make(chan int64, buffer)
		for i := int64(0); i < pairs; i++ {
			tasks = append(tasks, produce(channel, count/pairs), consume(channel, count/pairs))
		}
		return tasks
	}
}

func selectOfTwo(count int64) []func() {
	first, second := make(chan int64, 128), make(chan int64, 128)
	choose := func() {
		for i := int64(0); i < count; i++ {
			select {
			case <-first:
			case <-second:
			}
		}
	}
	return []func(){produce(first, count/2), choose, produce(second, count/2)}
}

// Returns the nanoseconds until all tasks have ended. With `apart`, each has a thread of its own.
func run(tasks []func(), apart bool) float64 {
	var group sync.WaitGroup
	began := time.Now()
	for _, task := range tasks {
		group.Add(1)
		go func() {
			defer group.Done()
			if apart {
				runtime.LockOSThread()
			}
			task()
		}()
	}
	group.Wait()
	return float64(time.Since(began).Nanoseconds())
}

func main() {
	workloads := []struct {
		name    string
		make    func(int64) []func()
		divisor int64
	}{
		{"buffer 128", stream(128, 1), 1},
		{"buffer 1024", stream(1024, 1), 1},
		{"4 to 4, buffer 128", stream(128, 4), 1},
		{"select of 2", selectOfTwo, 2},
		{"rendezvous", stream(0, 1), 10},
	}
	placements := []struct {
		name    string
		workers int
		apart   bool
	}{{"one worker", 1, false}, {"two workers", 2, false}, {"locked threads", 2, true}}
	for _, placement := range placements {
		runtime.GOMAXPROCS(placement.workers)
		for _, workload := range workloads {
			count := messages / workload.divisor
			for i := 0; i < 5; i++ {
				nanos := run(workload.make(count), placement.apart) / float64(count)
				fmt.Printf("{\"name\":%q,\"ns\":%g}\n", placement.name+", "+workload.name, nanos)
			}
		}
	}
}
