package driver

import (
	"bufio"
	"context"
	"encoding/binary"
	"encoding/hex"
	"errors"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

// CountConnections counts the established TCP connections in a process's network namespace. A connection is only
// counted if match returns true for its local address. proc is the process's directory, such as /proc/self.
func CountConnections(ctx context.Context, proc string, match func(local netip.AddrPort) bool) (n int, err error) {
	err = scanSockets(ctx, proc, func(local netip.AddrPort, state string) bool {
		if state == stateEstablished && match(local) {
			n++
		}
		return true
	})
	return n, err
}

// ListeningAddresses returns the TCP addresses that are being listened on in a process's network namespace.
func ListeningAddresses(ctx context.Context, proc string) (found []netip.AddrPort, err error) {
	err = scanSockets(ctx, proc, func(local netip.AddrPort, state string) bool {
		if state == stateListen {
			found = append(found, local)
		}
		return state == stateListen // The kernel lists these first, and a busy server has many connections.
	})
	return found, err
}

// Socket states, as the kernel prints them.
const (
	stateEstablished = "01"
	stateListen      = "0A"
)

// scanSockets visits the IPv4 sockets and then the IPv6 sockets. If visit returns false, it skips the rest of a table.
func scanSockets(ctx context.Context, proc string, visit func(local netip.AddrPort, state string) bool) error {
	if err := scanTable(ctx, filepath.Join(proc, "net/tcp"), visit); err != nil {
		return err
	}
	err := scanTable(ctx, filepath.Join(proc, "net/tcp6"), visit)
	if errors.Is(err, fs.ErrNotExist) { // IPv6 is disabled
		return nil
	}
	return err
}

func scanTable(ctx context.Context, path string, visit func(local netip.AddrPort, state string) bool) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	lines.Scan() // the heading
	for ctx.Err() == nil && lines.Scan() {
		// The columns are the line number, the local address, the remote address and the state.
		if c := strings.Fields(lines.Text()); len(c) > 3 && !visit(parseTableAddress(c[1]), c[3]) {
			break
		}
	}
	return errors.Join(ctx.Err(), lines.Err())
}

// parseTableAddress parses an address such as 0100007F:1F90. The kernel prints it as 32-bit words in host byte order.
func parseTableAddress(text string) netip.AddrPort {
	host, portText, _ := strings.Cut(text, ":")
	b, _ := hex.DecodeString(host)
	for i := 0; i+4 <= len(b); i += 4 {
		binary.NativeEndian.PutUint32(b[i:], binary.BigEndian.Uint32(b[i:]))
	}
	address, _ := netip.AddrFromSlice(b)
	port, _ := strconv.ParseUint(portText, 16, 16)
	return netip.AddrPortFrom(address.Unmap(), uint16(port))
}
