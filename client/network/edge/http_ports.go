package edge

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"

	"cube/internal/lib/atomicfile"
)

// The names of the HTTP listeners; see socketKey.
const (
	schemeHTTP  = "http"
	schemeHTTPS = "https"
)

// listenHTTP opens the HTTP and HTTPS ports, or takes them over from the running process, and records them in the
// settings. The agent keeps these sockets open, so that connections are queued in the kernel while the process
// restarts.
func (s *Supervisor) listenHTTP() error {
	running := socketFiles{}
	defer running.close()
	if s.current != nil {
		if err := fetchSockets(s.cfg.Dir, running); err != nil {
			s.log.Warn("failed to get listening sockets from the running edge process", "error", err)
		}
	}
	return s.choosePorts(running)
}

func (s *Supervisor) choosePorts(running socketFiles) (err error) {
	in := &s.cfg.Ingress
	in.HTTPPort, err = s.choosePort(schemeHTTP, in.HTTPPort, 80, running)
	if err == nil {
		in.HTTPSPort, err = s.choosePort(schemeHTTPS, in.HTTPSPort, 443, running)
	}
	return err
}

// choosePort opens the configured port. If no port is configured, it tries the standard port and then the fallbacks.
func (s *Supervisor) choosePort(scheme string, configured, standard int, running socketFiles) (int, error) {
	if configured != 0 && !slices.Contains(s.yielded, configured) {
		if err := s.openPort(scheme, configured, running); err != nil {
			return 0, fmt.Errorf("edge.%s_port: port %d %s. Choose another port, or remove the setting to use a free one", scheme, configured, portProblem(err))
		}
		return configured, nil
	}
	err := s.openPort(scheme, standard, running)
	if err == nil {
		return standard, nil
	}
	saved := filepath.Join(s.cfg.Dir, scheme+"-port")
	for _, port := range fallbackPorts(standard, saved) {
		if s.openPort(scheme, port, running) != nil {
			continue
		}
		s.notes = append(s.notes, fmt.Sprintf("Port %d %s: serving %s routes on port %d instead", standard,
			portProblem(err), strings.ToUpper(scheme), port))
		if s.cfg.Dev {
			return port, nil
		}
		if err := errors.Join(s.makeDir(), atomicfile.Write(saved, []byte(strconv.Itoa(port)))); err != nil {
			s.log.Warn("failed to save the edge port; the port may change after a restart", "error", err)
		}
		return port, nil
	}
	return 0, fmt.Errorf("edge port %d %s. Check edge.bind", standard, portProblem(err))
}

// fallbackPorts returns the port saved in the file, followed by 5580, 5680, ... for port 80, or 5543, 5643, ... for
// port 443. These ports are predictable, lie below the dynamic range, and are less likely than 8080 to be needed by a
// task.
func fallbackPorts(standard int, file string) (ports []int) {
	text, _ := os.ReadFile(file) // the file usually doesn't exist
	if port, _ := strconv.Atoi(string(text)); port > 0 {
		ports = append(ports, port)
	}
	for port := 5500 + standard%100; port < 8000; port += 100 {
		ports = append(ports, port)
	}
	return ports
}

func portProblem(err error) string {
	switch {
	case errors.Is(err, syscall.EADDRINUSE):
		return "is in use"
	case errors.Is(err, os.ErrPermission):
		return "requires root or CAP_NET_BIND_SERVICE"
	}
	return fmt.Sprintf("is not available (%v)", err)
}

// openPort adds the sockets for a port to s.listeners. On failure, it adds none of them.
func (s *Supervisor) openPort(scheme string, port int, running socketFiles) error {
	if slices.Contains(s.yielded, port) {
		return syscall.EADDRINUSE
	}
	hosts := []string{s.cfg.Ingress.Bind}
	otherLoopback := strings.HasPrefix(hosts[0], "127.") && hosts[0] != "127.0.0.1"
	if s.cfg.Dev && otherLoopback {
		hosts = append(hosts, "127.0.0.1") // .localhost names always resolve to this address
	}
	if slices.Contains(hosts, "127.0.0.1") {
		hosts = append(hosts, "::1") // browsers try this address first for localhost
	}
	opened := socketFiles{}
	for i, host := range hosts {
		address := net.JoinHostPort(host, strconv.Itoa(port))
		key := socketKey(scheme, "tcp", address)
		f, err := running.shareOrListen(key, address, port)
		if err == nil {
			opened[key] = f
		} else if i == 0 || errors.Is(err, syscall.EADDRINUSE) { // other errors mean that the machine has no IPv6
			opened.close()
			return err
		}
	}
	maps.Copy(s.listeners, opened)
	return nil
}

// shareOrListen duplicates the socket with the given key, or opens a new socket if there is none.
func (s socketFiles) shareOrListen(key, address string, port int) (*os.File, error) {
	if f := s[key]; f != nil {
		return duplicate(f)
	}
	// If the bind address has changed, the old and new sockets may overlap. The kernel allows this if both sockets opt
	// in.
	var config net.ListenConfig
	for other, f := range s {
		if strings.HasSuffix(other, ":"+strconv.Itoa(port)) {
			setReusePort(f.Fd(), 1)
			defer setReusePort(f.Fd(), 0)
			config.Control = func(_, _ string, c syscall.RawConn) error {
				return c.Control(func(fd uintptr) { setReusePort(fd, 1) })
			}
		}
	}
	config.SetMultipathTCP(false)
	l, err := config.Listen(context.Background(), "tcp", address)
	if err != nil {
		return nil, err
	}
	defer l.Close()
	return duplicate(l.(*net.TCPListener))
}

func setReusePort(fd uintptr, value int) {
	_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, value) // any failure surfaces in bind
}
