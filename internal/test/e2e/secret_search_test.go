//go:build integration

package e2e

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"cube/api/rest"
	"cube/internal/test/waittest"
)

// reveals reports whether data contains the value or its unsalted hash, in plaintext, hex or base64.
func reveals(data, value string) bool {
	hash := sha256.Sum256([]byte(value))
	var forms []string
	for _, b := range [][]byte{[]byte(value), hash[:]} {
		forms = append(forms, string(b), hex.EncodeToString(b), strings.ToUpper(hex.EncodeToString(b)))
		for shift := range 3 { // the value can start anywhere in a group of three bytes
			groups := b[shift:][:(len(b)-shift)/3*3]
			forms = append(forms, base64.StdEncoding.EncodeToString(groups), base64.URLEncoding.EncodeToString(groups))
		}
	}
	return slices.ContainsFunc(forms, func(form string) bool { return strings.Contains(data, form) })
}

func TestSecretSearchFindsEncodedValues(t *testing.T) {
	const value = "correct horse battery staple"
	for _, prefix := range []string{"", "a", "ab"} {
		text := []byte(prefix + value + "end")
		for _, data := range []string{string(text), hex.EncodeToString(text), base64.StdEncoding.EncodeToString(text)} {
			if !reveals(data, value) || reveals(data, "something else entirely") {
				t.Errorf("wrong result for %s", data)
			}
		}
	}
}

// readTree adds the content of every file below dir to places. Files that disappear in the meantime are skipped.
func readTree(places map[string]string, dir string) {
	filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err == nil && e.Type().IsRegular() {
			content, _ := os.ReadFile(path)
			places[path] += string(content)
		}
		return nil
	})
}

// diagnostics returns the paths of an agent's metrics and profiles.
func diagnostics() []string {
	return []string{"/v1/metrics", "/debug/pprof/heap?debug=1", "/debug/pprof/goroutine?debug=2",
		"/debug/pprof/trace?seconds=0.1"}
}

func download(t *testing.T, from *rest.Client, path string) string {
	t.Helper()
	body, err := from.Download(t.Context(), path)
	if err != nil {
		t.Fatalf("download %s: %v", path, err)
	}
	defer body.Close()
	content, err := io.ReadAll(body)
	if err != nil || len(content) == 0 {
		t.Fatalf("read %d bytes from %s: %v", len(content), path, err)
	}
	return string(content)
}

// processArguments returns the command lines of all processes on this machine.
func processArguments() (all string) {
	files, _ := filepath.Glob("/proc/[0-9]*/cmdline")
	for _, file := range files {
		content, _ := os.ReadFile(file) // the process may have exited
		all += string(content)
	}
	return all
}

// capture records the loopback packets to and from the /24 network of the given address until the test ends.
func capture(t *testing.T, address string) *lockedBuffer {
	t.Helper()
	const ipv4 = unix.ETH_P_IP >> 8 // in network byte order
	fd, err := unix.Socket(unix.AF_PACKET, unix.SOCK_DGRAM|unix.SOCK_NONBLOCK|unix.SOCK_CLOEXEC, 0)
	if err == nil {
		err = unix.Bind(fd, &unix.SockaddrLinklayer{Protocol: ipv4, Ifindex: 1})
	}
	if err == nil {
		err = unix.SetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_RCVBUFFORCE, 64<<20)
	}
	if err != nil {
		t.Fatalf("capture packets (this test must run as root): %v", err)
	}
	socket, packets, done := os.NewFile(uintptr(fd), "capture"), &lockedBuffer{}, make(chan struct{})
	t.Cleanup(func() { socket.Close(); <-done })
	network := net.ParseIP(address).To4()[:3]
	go func() {
		defer close(done)
		for b := make([]byte, 1<<17); ; {
			n, err := socket.Read(b)
			if err != nil {
				return
			}
			if source, destination := b[12:], b[16:]; bytes.HasPrefix(source, network) ||
				bytes.HasPrefix(destination, network) {
				packets.Write(b[:n])
			}
		}
	}()
	return packets
}

// captured returns all packets captured so far. It sends a final plaintext packet to an address in the network and
// waits for it to appear.
func (f *fleet) captured(packets *lockedBuffer, address string) (all string) {
	f.t.Helper()
	last := rand.Text()
	waittest.Eventually(f.t, "a packet in clear is captured", generous, func() error {
		if conn, err := net.Dial("udp", address+":9"); err == nil {
			conn.Write([]byte(last))
			conn.Close()
		}
		all = packets.String()
		if !reveals(all, last) {
			return errors.New("not yet")
		}
		return nil
	})
	return all
}
