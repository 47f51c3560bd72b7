package tunnel

import (
	"bufio"
	"cmp"
	"encoding/hex"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"

	"cube/internal/lib/hang"
)

const (
	socketFile   = "control.sock"
	readyMessage = "ready"
	// readTimeout is when an idle process counts as hung. A needless restart loses a few packets, but no connection.
	readTimeout = 4 * time.Second
	// writeTimeout also covers starting the process.
	writeTimeout = 20 * time.Second
	maxLogSize   = 1 << 20
)

// process is the agent's side of the process that runs wireguard-go. They speak WireGuard's own protocol
// (wireguard.com/xplatform), so their versions may differ. wgctrl speaks it too, but has no timeouts, and only finds
// sockets in a directory that all network namespaces share.
type process struct{ dir string }

func (p process) logPath() string { return filepath.Join(p.dir, "tunnel.log") }

// start returns when the process listens on its port and its socket.
func (p process) start(executable string, s slot) error {
	log, err := os.OpenFile(p.logPath(), os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return err
	}
	defer log.Close()
	if info, err := log.Stat(); err == nil && info.Size() > maxLogSize {
		_ = log.Truncate(0) // The process only writes when it crashes.
	}
	cmd := exec.Cmd{Path: executable, Args: []string{os.Args[0], "edge", "tunnel", p.dir, strconv.Itoa(int(s))},
		Env: []string{}, Stderr: log, SysProcAttr: &syscall.SysProcAttr{Setsid: true}}
	output, err := cmd.StdoutPipe()
	if err == nil {
		err = cmd.Start()
	}
	if err != nil {
		return fmt.Errorf("failed to start the tunnel process: %w", err)
	}
	watched := hang.Conn{Stream: output.(*os.File), PID: cmd.Process.Pid, Limit: writeTimeout}
	answer, _ := io.ReadAll(io.LimitReader(watched, 1024))
	go func() { _ = cmd.Wait() }() // This goroutine runs until the process exits, so it may outlive the Tunnel.
	if string(answer) != readyMessage {
		_ = cmd.Process.Kill() // It has usually exited already.
		return fmt.Errorf("failed to start the tunnel process: %s", cmp.Or(string(answer), "see "+p.logPath()))
	}
	return nil
}

func (p process) dial() (*net.UnixConn, error) {
	dir, err := os.Open(p.dir)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	// The full path may be too long for a socket address.
	path := fmt.Sprintf("/proc/self/fd/%d/%s", dir.Fd(), socketFile)
	return net.DialUnix("unix", nil, &net.UnixAddr{Name: path})
}

// kill ends the process, if there is one, and waits until it has exited.
func (p process) kill() {
	defer os.Remove(filepath.Join(p.dir, socketFile))
	conn, err := p.dial()
	if err != nil {
		return
	}
	defer conn.Close()
	// A process in another PID namespace has no PID here. It exits when its socket is gone.
	if pid := hang.Peer(conn, readTimeout).PID; pid > 0 {
		killAndWait(pid)
	}
}

func killAndWait(pid int) {
	exited, err := unix.PidfdOpen(pid, 0)
	_ = unix.Kill(pid, unix.SIGKILL)
	if err != nil {
		return // Before Linux 5.3, the next process may find the port in use, and is started again.
	}
	defer unix.Close(exited)
	for {
		_, err = unix.Poll([]unix.PollFd{{Fd: int32(exited), Events: unix.POLLIN}}, int(readTimeout.Milliseconds()))
		if err != unix.EINTR {
			return
		}
	}
}

// call sends a request, and passes each line of the response to field.
func (p process) call(request string, timeout time.Duration, field func(name, value string)) error {
	conn, err := p.dial()
	if err != nil {
		return err
	}
	defer conn.Close()
	watched := hang.Peer(conn, timeout)
	if _, err := io.WriteString(watched, request+"\n"); err != nil {
		return err
	}
	lines := bufio.NewScanner(io.LimitReader(watched, 64<<20))
	for lines.Scan() {
		name, value, _ := strings.Cut(lines.Text(), "=")
		switch {
		case name != "errno":
			field(name, value)
		case value == "0":
			return nil
		default:
			return fmt.Errorf("the tunnel process returned error %.10s", value)
		}
	}
	return cmp.Or(lines.Err(), io.ErrUnexpectedEOF)
}

func (p process) read() (deviceState, error) {
	state := deviceState{peers: peerSet{}}
	var current wgtypes.Key
	err := p.call("get=1\n", readTimeout, func(name, value string) {
		switch name {
		case "listen_port", "fwmark", "preshared_key", "protocol_version":
		case "private_key":
			state.configured, state.key = true, parseKey(value)
		case "public_key":
			current = parseKey(value)
		default:
			state.peers[current] = state.peers[current].withField(name, value)
		}
	})
	return state, err
}

func parseKey(text string) (key wgtypes.Key) {
	raw, _ := hex.DecodeString(text)
	copy(key[:], raw)
	return key
}

// withField returns the peer with one field of the protocol set.
func (p peer) withField(name, value string) peer {
	number, _ := strconv.ParseInt(value, 10, 64)
	switch name {
	case "allowed_ip":
		p.address, _ = netip.ParseAddr(strings.TrimSuffix(value, "/32"))
	case "endpoint":
		p.endpoint, _ = netip.ParseAddrPort(value)
	case "persistent_keepalive_interval":
		p.keepalive = time.Duration(number) * time.Second
	case "tx_bytes":
		p.sent = number
	case "rx_bytes":
		p.received = number
	case "last_handshake_time_sec":
		p.handshake = time.Unix(number, 0)
	}
	return p
}

func (p process) write(key wgtypes.Key, changes peerSet) error {
	request := fmt.Appendf(nil, "set=1\nprivate_key=%x\n", key[:])
	for key, change := range changes {
		request = fmt.Appendf(request, "public_key=%x\n", key[:])
		if !change.address.IsValid() {
			request = append(request, "remove=true\n"...)
			continue
		}
		if change.endpoint.IsValid() {
			request = fmt.Appendf(request, "endpoint=%s\n", change.endpoint)
		}
		request = fmt.Appendf(request, "replace_allowed_ips=true\nallowed_ip=%s/32\npersistent_keepalive_interval=%d\n",
			change.address, change.keepalive/time.Second)
	}
	return p.call(string(request), writeTimeout, func(string, string) {})
}
