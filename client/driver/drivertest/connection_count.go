package drivertest

import (
	"fmt"
	"io"
	"net"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
)

func connectionsAreCounted(b *bench) {
	d := b.driver()
	c := b.config(Program{})
	port := FreePort(b)
	c.Ports = []api.PortBinding{{Label: "http", Host: port, To: 8080}}
	b.h.Configure(c, Program{Serve: true})
	h, _ := b.start(d, c)
	b.awaitOutput(d, h.Key.Allocation, "listening")
	await := func(ports []api.PortBinding, want int) {
		for {
			got, err := d.Connections(b.ctx, h, ports)
			if err == nil && got == want {
				return
			}
			if err != nil || !signal.Pause(b.ctx, 20*time.Millisecond) {
				b.Fatalf("got %d connections, %v; want %d", got, err, want)
			}
		}
	}
	await(c.Ports, 0)
	conn, err := net.Dial("tcp", fmt.Sprint("127.0.0.1:", port))
	if err != nil {
		b.Fatal(err)
	}
	defer conn.Close()
	if _, err := io.WriteString(conn, "GET / HTTP/1.1\r\nHost: test\r\n\r\n"); err != nil {
		b.Fatal(err)
	}
	await(c.Ports, 1)
	await([]api.PortBinding{{Host: 1, To: 1}}, 0)
	conn.Close()
	await(c.Ports, 0)
}
