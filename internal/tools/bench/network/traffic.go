package network

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"time"
)

// Command is the hidden scenario that runs Traffic inside a machine.
const Command = "network-traffic"

const (
	chunkSize     = 100_000
	downloadBytes = 5000 * chunkSize
	roundTrips    = 2000

	// A request is one of these bytes.
	echoRequest     = "e"
	downloadRequest = "d"
)

// Traffic runs one end of a call. The arguments are "serve", "ping" or "download", and an address. ping prints the
// median round trip in microseconds.
func Traffic(ctx context.Context, args []string) error {
	if len(args) != 2 {
		return errors.New("expected an action and an address")
	}
	if args[0] == "serve" {
		return serve(args[1])
	}
	// The first client on a machine has its DNS server at the start of the range.
	resolver := &net.Resolver{PreferGo: true, Dial: func(_ context.Context, network, _ string) (net.Conn, error) {
		return net.Dial(network, "10.82.0.1:53")
	}}
	conn, err := (&net.Dialer{Resolver: resolver, Timeout: 10 * time.Second}).DialContext(ctx, "tcp4", args[1])
	if err != nil {
		return err
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(5 * time.Minute))
	if args[0] == "download" {
		_, err = io.WriteString(conn, downloadRequest)
		chunk := make([]byte, chunkSize)
		for n := 0; n < downloadBytes && err == nil; n += chunkSize {
			_, err = io.ReadFull(conn, chunk)
		}
		return err
	}
	var samples []float64
	for range roundTrips {
		start := time.Now()
		if _, err := io.WriteString(conn, echoRequest); err != nil {
			return err
		}
		if _, err := conn.Read(make([]byte, 1)); err != nil {
			return err
		}
		samples = append(samples, time.Since(start).Seconds()*1e6)
	}
	fmt.Println(median(samples))
	return nil
}

func serve(address string) error {
	l, err := net.Listen("tcp", address)
	for err == nil {
		var conn net.Conn
		conn, err = l.Accept()
		if err == nil {
			go respond(conn)
		}
	}
	return err
}

// respond ignores write errors, because the next read fails too.
func respond(conn net.Conn) {
	defer conn.Close()
	request, chunk := make([]byte, 1), make([]byte, chunkSize)
	for _, err := conn.Read(request); err == nil; _, err = conn.Read(request) {
		if string(request) == echoRequest {
			_, _ = conn.Write(request)
			continue
		}
		for range downloadBytes / chunkSize {
			_, _ = conn.Write(chunk)
		}
	}
}
