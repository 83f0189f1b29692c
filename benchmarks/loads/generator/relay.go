package main

import (
	"bytes"
	"net"
	"time"
)

// relay passes the connections that arrive at one address on to another, as a long link would.
func relay(from, to string, delay time.Duration) {
	listener := must(net.Listen("tcp", from))
	for {
		near := must(listener.Accept())
		far, err := net.Dial("tcp", to)
		if err != nil {
			near.Close() // The member has not started yet, and its peer will try again.
			continue
		}
		go copyLate(near, far, delay)
		go copyLate(far, near, delay)
	}
}

func copyLate(from, to net.Conn, delay time.Duration) {
	type packet struct {
		due  time.Time
		data []byte
	}
	packets := make(chan packet, 1024)
	go func() {
		defer close(packets)
		buffer := make([]byte, 64<<10)
		for size, err := from.Read(buffer); err == nil; size, err = from.Read(buffer) {
			packets <- packet{time.Now().Add(delay), bytes.Clone(buffer[:size])}
		}
	}()
	defer to.Close()
	for p := range packets {
		time.Sleep(time.Until(p.due))
		if _, err := to.Write(p.data); err != nil {
			from.Close()
		}
	}
}
