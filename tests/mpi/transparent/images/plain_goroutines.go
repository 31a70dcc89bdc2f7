// Goroutines on small stacks, with all that makes Go's runtime use signals: preemption, the garbage
// collector, a nil pointer, a signal of its own, setuid in all threads, and threads that end.
package main

// #include <unistd.h>
import "C"
import (
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
)

var nowhere *uint64

func task(seed uint64, results chan uint64) {
	state := make([]uint64, 64)
	var onStack [64]uint64

	defer func() {
		recover()
		results <- state[0] + onStack[1]
	}()
	if seed%100 == 0 {
		runtime.LockOSThread()
	}
	for i := uint64(0); i < 100000; i++ {
		state[i%64] = onStack[(i+1)%64]*6364136223846793005 + seed
		onStack[i%64] = state[(i+7)%64] + 1
	}
	state[0] = *nowhere
}

func main() {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGHUP)
	for round := uint64(0); round < 20; round++ {
		results, sum := make(chan uint64), uint64(0)
		for i := uint64(0); i < 300; i++ {
			go task(round*300+i, results)
		}
		runtime.GC()
		if syscall.Setuid(syscall.Getuid()) != nil || C.alarm(0) != 0 {
			os.Exit(1)
		}
		syscall.Kill(syscall.Getpid(), syscall.SIGHUP)
		<-signals
		for i := 0; i < 300; i++ {
			sum += <-results
		}
		fmt.Println(round, sum)
	}
}
