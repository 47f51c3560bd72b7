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
		out, err := exec.CommandContext(ctx, "h2load", append(args, "-n", strconv.Itoa(n),
			"--connect-to", p.address(port), scheme+"://"+host+"/small")...).CombinedOutput()
		if err != nil {
			return fmt.Errorf("h2load: %w\n%s", err, out)
		}
		if !strings.Contains(string(out), fmt.Sprintf("status codes: %d 2xx", n)) {
			return fmt.Errorf("some requests have failed:\n%s", out)
		}
		return nil
	}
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

func request(conn net.Conn) error {
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	if _, err := io.WriteString(conn, "GET /small HTTP/1.1\r\nHost: "+host+"\r\n\r\n"); err != nil {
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
