// Package probe runs a single HTTP, TCP, gRPC or exec check against an instance. Package health decides when to run
// checks and how to react to the results.
package probe

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"syscall"
	"unicode"

	"cube/api"
)

// Target is the instance that a check probes.
type Target struct {
	Address string // host:port to probe; "" if the instance has no such port
	Exec    Exec   // nil if the instance cannot run commands
	// Dial, if set, takes the place of a connection to Address.
	Dial func(context.Context) (net.Conn, error)
	// Redact, if set, filters messages that may contain the instance's output. It is called before the messages are
	// reformatted and shortened.
	Redact func(string) string
}

func (t Target) dial(ctx context.Context) (net.Conn, error) {
	if t.Dial != nil {
		return t.Dial(ctx)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", t.Address)
}

// Exec runs a command in the instance, copies its output to the given writer and returns its exit code. The command is
// terminated when ctx is done. Exec returns an error if the command did not run to completion.
type Exec func(ctx context.Context, command []string, out io.Writer) (code int, err error)

// maxResultSize is the maximum length of a probe's result in bytes.
const maxResultSize = 160

// Prober runs probes. Each probe opens a fresh connection, just as a new client would.
type Prober struct {
	grpc *http.Transport
}

// New returns a Prober. It is safe for concurrent use and needs no cleanup.
func New() *Prober {
	cleartext := new(http.Protocols)
	cleartext.SetUnencryptedHTTP2(true)
	return &Prober{
		grpc: &http.Transport{DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: maxHeader,
			Protocols: cleartext},
	}
}

// Probe runs the check once. It returns "" on success or a one-line message on failure.
//
// The same failure always produces the same message, because any change in the message triggers a status update.
// Messages therefore omit details such as local ports and times. Probe returns promptly once ctx is done.
func (p *Prober) Probe(ctx context.Context, c *api.Check, t Target) string {
	var err error
	switch {
	case c.Type == api.CheckExec:
		err = probeExec(ctx, c, t.Exec)
	case t.Address == "":
		err = fmt.Errorf("the instance has no port %q", c.Port)
	case c.Type == api.CheckHTTP, c.Type == api.CheckHTTPS:
		err = probeHTTP(ctx, c, t)
	case c.Type == api.CheckTCP:
		err = probeTCP(ctx, t)
	case c.Type == api.CheckGRPC:
		err = p.probeGRPC(ctx, t)
	default:
		err = fmt.Errorf("this version of Cube does not support %q checks", c.Type)
	}
	if err == nil {
		return ""
	}
	return oneLine(reason(ctx, err, c, t.Redact))
}

// reason returns the part of an error that is useful to users.
func reason(ctx context.Context, err error, c *api.Check, redact func(string) string) string {
	var errno syscall.Errno
	var dns *net.DNSError
	switch {
	case ctx.Err() != nil && c.Type == api.CheckExec:
		return fmt.Sprintf("the command did not finish within %s", c.Timeout)
	case ctx.Err() != nil || errors.Is(err, os.ErrDeadlineExceeded):
		return fmt.Sprintf("no response within %s", c.Timeout)
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, syscall.ECONNRESET),
		errors.Is(err, syscall.EPIPE): // a closed connection can cause any of these errors, depending on timing
		return "the connection was closed without a response"
	case errors.As(err, &errno):
		return errno.Error()
	case errors.As(err, &dns):
		return dns.Err
	}
	for errors.Unwrap(err) != nil { // Find the innermost error.
		err = errors.Unwrap(err)
	}
	if redact != nil {
		return redact(err.Error())
	}
	return err.Error()
}

// oneLine turns text into a single printable line of at most maxResultSize bytes.
func oneLine(s string) string {
	s = strings.Join(strings.FieldsFunc(s, func(r rune) bool { return unicode.IsSpace(r) || !unicode.IsPrint(r) }), " ")
	if len(s) <= maxResultSize {
		return s
	}
	const dots = "..."
	cut := 0
	for i := range s {
		if i > maxResultSize-len(dots) {
			break
		}
		cut = i
	}
	return s[:cut] + dots
}
