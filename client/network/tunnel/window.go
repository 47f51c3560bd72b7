package tunnel

import (
	"errors"
	"sync/atomic"
	"syscall"
	"time"

	"golang.zx2c4.com/wireguard/conn"
	"golang.zx2c4.com/wireguard/tun"
)

const (
	// windowSize is the number of packets in each direction that wireguard-go may work on. It takes 64 KiB for each,
	// and its own queues would hold gigabytes. Further packets wait in the kernel.
	windowSize = 512
	// windowTimeout is when packets that haven't come out count as dropped.
	windowTimeout = 10 * time.Millisecond
)

// window counts the packets between two ends of wireguard-go. It is safe for concurrent use.
type window struct {
	packets  atomic.Int64
	progress chan struct{}
}

func newWindow() *window { return &window{progress: make(chan struct{}, 1)} }

// wait blocks if the window is full, until it is half empty.
func (w *window) wait() {
	for limit := int64(windowSize); w.packets.Load() >= limit; limit = windowSize / 2 {
		select {
		case <-w.progress:
		case <-time.After(windowTimeout):
			w.packets.Store(0)
		}
	}
}

func (w *window) enter(packets int) { w.packets.Add(int64(packets)) }

func (w *window) leave(packets int) {
	if w.packets.Add(-int64(packets)) < 0 { // Handshakes and keepalives leave without having entered.
		w.packets.Store(0)
	}
	select {
	case w.progress <- struct{}{}:
	default:
	}
}

// windowedTUN is the end of wireguard-go that faces the machine.
type windowedTUN struct {
	tun.Device
	inbound, outbound *window
}

func (t windowedTUN) Read(packets [][]byte, sizes []int, offset int) (int, error) {
	t.outbound.wait()
	n, err := t.Device.Read(packets, sizes, offset)
	t.outbound.enter(n)
	return n, err
}

func (t windowedTUN) Write(packets [][]byte, offset int) (int, error) {
	defer t.inbound.leave(len(packets))
	return t.Device.Write(packets, offset)
}

// windowedBind is the end of wireguard-go that faces the network.
type windowedBind struct {
	conn.Bind
	inbound, outbound *window
}

func (b windowedBind) Open(port uint16) ([]conn.ReceiveFunc, uint16, error) {
	receivers, port, err := b.Bind.Open(port)
	for i, receive := range receivers {
		receivers[i] = func(packets [][]byte, sizes []int, from []conn.Endpoint) (int, error) {
			b.inbound.wait()
			n, err := receive(packets, sizes, from)
			b.inbound.enter(n)
			return n, err
		}
	}
	return receivers, port, err
}

// Send treats a packet that can't be sent as lost on the way. It then counts as sent, so the agent also notices when
// this machine's own firewall blocks the tunnel.
func (b windowedBind) Send(packets [][]byte, to conn.Endpoint) error {
	// The kernel refuses a batch whose packets exceed the path's MTU, but it fragments single ones.
	if err := b.Bind.Send(packets, to); errors.Is(err, syscall.EMSGSIZE) || errors.Is(err, syscall.EINVAL) {
		for i := range packets {
			_ = b.Bind.Send(packets[i:i+1], to)
		}
	}
	b.outbound.leave(len(packets))
	return nil
}
