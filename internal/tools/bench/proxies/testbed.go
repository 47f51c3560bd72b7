package proxies

import (
	"cmp"
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"

	"cube/api"
	"cube/client/network/edge"
	"cube/internal/lib/signal"
	"cube/internal/model"
	"cube/internal/protocol/rpc"
	"cube/internal/tools/bench/process"
)

const (
	backendIP = "127.0.173.10"
	cubeIP    = "127.0.173.11"
	nginxIP   = "127.0.173.12"
	caddyIP   = "127.0.173.13"
	traefikIP = "127.0.173.14"

	// The ports also appear in peer_configs.go.
	httpPort  = 18080
	httpsPort = 18443

	host    = "bench.test"
	service = "web.bench"
)

// program is a running proxy or server.
type program struct {
	name, ip string
	pid      int
}

func (p *program) address(port int) string { return p.ip + ":" + strconv.Itoa(port) }

// testbed runs the programs. All proxies forward to the same backend, which is a second nginx.
type testbed struct {
	cfg      Config
	dir      string
	cube     *program
	proxies  []*program                  // all that are compared
	peers    map[string]*process.Process // by name
	edgeLog  string
	cleanups []func()
}

func (b *testbed) path(name string) string { return filepath.Join(b.dir, name) }

func (b *testbed) close() {
	for _, cleanup := range slices.Backward(b.cleanups) {
		cleanup()
	}
}

// explain adds the processes that are gone to the error of a workload. Without its backend, a proxy looks broken.
func (b *testbed) explain(err error) error {
	for name, p := range b.peers {
		if died := p.Died(); died != nil {
			err = fmt.Errorf("%w\n%s is gone: %w", err, name, died)
		}
	}
	if _, gone := b.cube.cpuTime(); gone != nil {
		err = fmt.Errorf("%w\nThe edge process is gone", err)
	}
	return fmt.Errorf("%w\nLast lines of the edge's log:\n%s", err, process.Tail(b.edgeLog))
}

func (b *testbed) start(ctx context.Context) (err error) {
	b.dir, err = os.MkdirTemp("", "cube-bench-")
	if err != nil {
		return err
	}
	b.cleanups = append(b.cleanups, func() { _ = os.RemoveAll(b.dir) })
	// Go raises its own limit on open files, but child processes only inherit a limit that is set explicitly.
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit) == nil {
		_ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit)
	}
	keyPair, err := newKeyPair()
	if err != nil {
		return err
	}
	for name, content := range map[string]string{
		"backend.conf": backendConfig, "nginx.conf": nginxConfig, "Caddyfile": caddyConfig,
		"traefik.yaml": traefikConfig, "routes.yaml": traefikRoutes,
		"tls.pem": string(keyPair), "small": strings.Repeat("x", 1<<10),
	} {
		if err := os.WriteFile(b.path(name), []byte(content), 0o600); err != nil {
			return err
		}
	}
	if err := b.startPeer(ctx, &program{name: "backend", ip: backendIP},
		"nginx", "-p", b.dir, "-c", "backend.conf"); err != nil {
		return err
	}
	if err := b.startEdge(ctx, keyPair); err != nil {
		return err
	}
	traefik, caddy := &program{name: "Traefik", ip: traefikIP}, &program{name: "Caddy", ip: caddyIP}
	nginx := &program{name: "nginx", ip: nginxIP}
	b.proxies = []*program{b.cube, traefik, caddy, nginx}
	return errors.Join(
		b.startPeer(ctx, traefik, "traefik", "--configfile", "traefik.yaml"),
		b.startPeer(ctx, caddy, "caddy", "run"),
		b.startPeer(ctx, nginx, "nginx", "-p", b.dir, "-c", "nginx.conf"))
}

// find returns the absolute path of a program.
func (b *testbed) find(binary string) (string, error) {
	for _, dir := range []string{"", "/usr/sbin", b.cfg.Tools} {
		if path, err := exec.LookPath(filepath.Join(dir, binary)); err == nil {
			return filepath.Abs(path)
		}
	}
	return "", fmt.Errorf("%s is missing. Run .ci/bench-tools to install it", binary)
}

func (b *testbed) startPeer(ctx context.Context, p *program, binary string, args ...string) error {
	path, err := b.find(binary)
	if err != nil {
		return err
	}
	log := b.path(p.name + ".log")
	started, err := process.Start(path, args, log, func(cmd *exec.Cmd) { cmd.Dir = b.dir })
	if err != nil {
		return err
	}
	b.cleanups = append(b.cleanups, func() { _ = started.Kill() })
	p.pid = started.PID()
	b.peers[p.name] = started
	if err := p.awaitPort(ctx, httpPort, log); err != nil {
		return cmp.Or(started.Died(), err)
	}
	return nil
}

// startEdge starts the edge process the way an agent does. It supplies the routing table itself, because there are no
// servers.
func (b *testbed) startEdge(ctx context.Context, keyPair []byte) error {
	binary, err := filepath.Abs(b.cfg.Cube)
	if err != nil {
		return err
	}
	var supervisor edge.Supervisor
	err = supervisor.Open(edge.Config{Dir: b.path("edge"), Executable: binary,
		Logger: hclog.New(&hclog.LoggerOptions{Level: hclog.Warn}),
		Settings: edge.Settings{NodeID: "bench", Dev: true,
			Ingress: edge.IngressSettings{Enabled: true, Bind: cubeIP, HTTPPort: httpPort, HTTPSPort: httpsPort}}})
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	var running sync.WaitGroup
	running.Go(func() { supervisor.Run(ctx, func() bool { return false }) })
	b.cleanups = append(b.cleanups, supervisor.Close, running.Wait, stop)
	b.cube = &program{name: "Cube", ip: cubeIP}
	if _, err := supervisor.Bridge(ctx); err != nil { // waits for the process
		return err
	}
	if err := supervisor.Apply(ctx, routingTable(keyPair)); err != nil {
		return err
	}
	pid, err := os.ReadFile(b.path("edge/pid"))
	if err != nil {
		return err
	}
	b.cube.pid, err = strconv.Atoi(strings.TrimSpace(string(pid)))
	if err != nil {
		return err
	}
	b.edgeLog = supervisor.LogPath()
	return b.cube.awaitPort(ctx, httpPort, b.edgeLog)
}

func routingTable(keyPair []byte) *rpc.RoutingUpdate {
	return &rpc.RoutingUpdate{
		Services: []*model.Service{{Name: service, Version: 1, Job: "bench", Task: "web",
			Address:   api.AddressAt(api.Network{}.Services(), 2),
			Ports:     []api.ServicePort{{Label: "http", At: 80}},
			Endpoints: []model.Endpoint{{ID: 1, Address: netip.MustParseAddr(backendIP), Ports: []uint16{httpPort}}}}},
		Ingress: &model.Ingress{Version: 1,
			// With TLS off, plain requests are not redirected, so one route serves both ports.
			Routes: []model.IngressRoute{
				{Service: service, Route: api.Route{Host: host, Port: "http", TLS: api.RouteTLSOff}},
			}},
		Certificates: &rpc.CertificateSet{Version: 1,
			Certificates: []rpc.ServedCertificate{{Hosts: []string{host}, Chain: keyPair, Key: keyPair}}},
	}
}

func (p *program) awaitPort(ctx context.Context, port int, log string) error {
	for began := time.Now(); ; signal.Pause(ctx, 20*time.Millisecond) {
		conn, err := net.Dial("tcp", p.address(port))
		if err == nil {
			return conn.Close()
		}
		if ctx.Err() != nil || time.Since(began) > 20*time.Second {
			return fmt.Errorf("%s did not start: %w\n%s", p.name, err, process.Tail(log))
		}
	}
}

// newKeyPair returns a self-signed P-256 certificate followed by its key, in PEM.
func newKeyPair() ([]byte, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, err
	}
	template := &x509.Certificate{DNSNames: []string{host}, NotBefore: time.Now(), NotAfter: time.Now().Add(time.Hour)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return nil, err
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		return nil, err
	}
	return append(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate}),
		pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})...), nil
}
