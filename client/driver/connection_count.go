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
func CountConnections(ctx context.Context, proc string, match func(local netip.AddrPort) bool) (int, error) {
	v4, err := countInTable(ctx, filepath.Join(proc, "net/tcp"), match)
	if err != nil {
		return 0, err
	}
	v6, err := countInTable(ctx, filepath.Join(proc, "net/tcp6"), match)
	if errors.Is(err, fs.ErrNotExist) { // IPv6 is disabled
		return v4, nil
	}
	return v4 + v6, err
}

func countInTable(ctx context.Context, path string, match func(netip.AddrPort) bool) (n int, err error) {
	const established = "01"
	f, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer f.Close()
	lines := bufio.NewScanner(f)
	for ctx.Err() == nil && lines.Scan() {
		// The columns are the line number, the local address, the remote address and the state.
		if c := strings.Fields(lines.Text()); len(c) > 3 && c[3] == established && match(parseTableAddress(c[1])) {
			n++
		}
	}
	return n, errors.Join(ctx.Err(), lines.Err())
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
