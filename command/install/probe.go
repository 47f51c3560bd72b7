package install

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/internal/lib/signal"
)

// This file has what runs on the machines while their ports are tried.

const (
	dialTimeout = 5 * time.Second
	// A few datagrams make up for one that gets lost.
	datagrams, datagramInterval = 5, 100 * time.Millisecond
	// maxListening ends a listener whose installation has lost its connection.
	maxListening = 2 * time.Minute
	maxDials     = 256
)

// Probe is one attempt to reach a port.
type Probe struct {
	Address string
	Port    int
	// Marker is the content of the datagrams for a UDP port. It is empty for a TCP port.
	Marker string `json:",omitempty"`
}

// Try reports for each TCP port whether it accepts a connection. For UDP, it sends the marker, and reports false.
func Try(ctx context.Context, probes []Probe) []bool {
	open := make([]bool, len(probes))
	var all errgroup.Group
	all.SetLimit(maxDials)
	for i, p := range probes {
		all.Go(func() error {
			open[i] = p.try(ctx)
			return nil
		})
	}
	_ = all.Wait() // None fails.
	return open
}

func (p Probe) try(ctx context.Context) bool {
	network := "tcp"
	if p.Marker != "" {
		network = "udp"
	}
	dialer := net.Dialer{Timeout: dialTimeout}
	conn, err := dialer.DialContext(ctx, network, net.JoinHostPort(p.Address, strconv.Itoa(p.Port)))
	if err != nil {
		return false
	}
	defer conn.Close()
	for i := 0; i < datagrams && p.Marker != ""; i++ {
		fmt.Fprint(conn, p.Marker) // A port without a listener refuses it, although it has arrived.
		signal.Pause(ctx, datagramInterval)
	}
	return p.Marker == ""
}

// Listen opens those of the TCP ports that are free, and prints each marker with the prefix that arrives by UDP. It
// needs root, because it sees the datagrams through a raw socket: an agent may be using their port. The first line of
// its output says that it is ready. It creates a file, and returns when that is deleted.
func Listen(ctx context.Context, w io.Writer, file, prefix string, ports []int) error {
	var reading sync.WaitGroup
	defer reading.Wait()
	for _, port := range ports {
		// The kernel accepts the connections. A port that is taken has a listener already.
		if l, err := net.Listen("tcp", fmt.Sprint(":", port)); err == nil {
			defer l.Close()
		}
	}
	for _, network := range []string{"ip4:udp", "ip6:udp"} {
		conn, err := net.ListenPacket(network, "")
		if err != nil && network == "ip4:udp" { // A machine may have no IPv6.
			return err
		}
		if err == nil {
			defer conn.Close()
			reading.Go(func() { printMarkers(w, conn, prefix) })
		}
	}
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		return err
	}
	fmt.Fprintln(w, listeningLine)
	ctx, cancel := context.WithTimeout(ctx, maxListening)
	defer cancel()
	for signal.Pause(ctx, datagramInterval) {
		if _, err := os.Stat(file); err != nil {
			break
		}
	}
	return nil
}

const listeningLine = "listening"

func printMarkers(w io.Writer, conn net.PacketConn, prefix string) {
	const udpHeader, maxMarker = 8, 64
	packet, seen := make([]byte, 256), map[string]bool{}
	for {
		n, _, err := conn.ReadFrom(packet)
		if err != nil {
			return
		}
		payload := packet[min(udpHeader, n):n]
		if bytes.HasPrefix(payload, []byte(prefix)) && len(payload) <= maxMarker && !seen[string(payload)] {
			seen[string(payload)] = true
			fmt.Fprintln(w, strings.TrimSpace(string(payload)))
		}
	}
}
