// A Go program without MPI: goroutines, a loopback server, and a child process that lives as long.
package main

import (
	"bufio"
	"fmt"
	"net"
	"os/exec"
)

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func residues(factor int) int {
	parts := make(chan int)
	for part := 0; part < 8; part++ {
		go func(first int) {
			sum := 0
			for i := first; i < 8000000; i += 8 {
				sum += i * factor % 7
			}
			parts <- sum
		}(part)
	}
	sum := 0
	for part := 0; part < 8; part++ {
		sum += <-parts
	}
	return sum
}

func serve(listener net.Listener) {
	client, err := listener.Accept()
	check(err)
	for factor := 0; ; {
		if _, err := fmt.Fscanln(client, &factor); err != nil {
			return
		}
		fmt.Fprintln(client, factor, residues(factor))
	}
}

func main() {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	check(err)
	go serve(listener)
	server, err := net.Dial("tcp", listener.Addr().String())
	check(err)
	child := exec.Command("cat")
	input, err := child.StdinPipe()
	check(err)
	output, err := child.StdoutPipe()
	check(err)
	check(child.Start())
	replies, echoes := bufio.NewScanner(server), bufio.NewScanner(output)
	for step := 0; step < 100; step++ {
		fmt.Fprintln(server, step)
		replies.Scan()
		fmt.Fprintln(input, replies.Text())
		echoes.Scan()
		fmt.Println(echoes.Text())
	}
	check(input.Close())
	check(child.Wait())
}
