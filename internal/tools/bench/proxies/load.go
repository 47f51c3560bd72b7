package proxies

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// load makes a program perform n operations. It fails if any operation fails, because error responses are cheap and
// would skew the result.
type load func(ctx context.Context, p *program, n int) error

func h2load(scheme string, port int, args ...string) load {
	return func(ctx context.Context, p *program, n int) error {
		return runTool(ctx, fmt.Sprintf("status codes: %d 2xx", n), "h2load", append(args, "-n", strconv.Itoa(n),
			"--connect-to", p.address(port), scheme+"://"+host+"/small")...)
	}
}

func transfer(ctx context.Context, p *program, n int) error {
	return runTool(ctx, fmt.Sprintf("(%d) data", n<<20), "h2load", "--h1", "-c8", "-n", strconv.Itoa(n),
		"http://"+p.address(tcpPort)+"/large")
}

func (b *testbed) dnsperf(ctx context.Context, p *program, n int) error {
	return runTool(ctx, fmt.Sprintf("NOERROR %d ", n), "dnsperf", "-s", p.dns.Addr().String(),
		"-p", fmt.Sprint(p.dns.Port()), "-d", b.path("queries"), "-n", strconv.Itoa(n), "-q", "64")
}

func runTool(ctx context.Context, want, tool string, args ...string) error {
	out, err := exec.CommandContext(ctx, tool, args...).CombinedOutput()
	if err != nil {
		return fmt.Errorf("%s: %w\n%s", tool, err, out)
	}
	if !strings.Contains(string(out), want) {
		return fmt.Errorf("%s did not report %q:\n%s", tool, want, out)
	}
	return nil
}

func concurrently(operation func(*program) error) load {
	return func(ctx context.Context, p *program, n int) error {
		group, running := errgroup.WithContext(ctx)
		group.SetLimit(32)
		for i := 0; i < n && running.Err() == nil; i++ {
			group.Go(func() error { return operation(p) })
		}
		return cmp.Or(group.Wait(), ctx.Err())
	}
}

// handshake gives all programs the same work: a full TLS 1.3 handshake with X25519, and a session ticket to issue.
func handshake(p *program) error {
	conn, err := tls.Dial("tcp", p.address(httpsPort), &tls.Config{ServerName: host, InsecureSkipVerify: true,
		MinVersion: tls.VersionTLS13, CurvePreferences: []tls.CurveID{tls.X25519},
		ClientSessionCache: tls.NewLRUClientSessionCache(1)})
	if err != nil {
		return err
	}
	defer conn.Close()
	return request(conn)
}

func connect(p *program) error {
	conn, err := net.Dial("tcp", p.address(tcpPort))
	if err != nil {
		return err
	}
	defer conn.Close()
	return request(conn)
}

const halfHeader = "GET /small HTTP/1.1\r\nHost: " + host + "\r\n"

func request(conn net.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.WriteString(conn, halfHeader+"\r\n"); err != nil {
		return err
	}
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err
	}
	if res.StatusCode != http.StatusOK {
		return fmt.Errorf("unexpected status %s", res.Status)
	}
	_, err = io.Copy(io.Discard, res.Body)
	return err
}
