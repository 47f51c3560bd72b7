package probe

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"

	"cube/api"
)

// Limits on how much of a response a probe reads, in bytes.
const (
	maxHeader = 64 << 10
	maxBody   = 1 << 10
)

func probeHTTP(ctx context.Context, c *api.Check, t Target) error {
	request, err := http.NewRequestWithContext(ctx, c.Method, "http://"+t.Address+c.Path, strings.NewReader(c.Body))
	if err != nil {
		return err
	}
	request.Header.Set("User-Agent", "cube-check")
	for name, value := range c.Headers {
		if strings.EqualFold(name, "Host") {
			request.Host = value
			continue
		}
		request.Header.Set(name, value)
	}
	conn, err := t.dial(ctx)
	if err != nil {
		return err
	}
	defer func() { _ = conn.Close() }()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	stream := conn
	if c.Type == api.CheckHTTPS { // Instances sign their own certificates.
		name := (&url.URL{Host: request.Host}).Hostname()
		stream = tls.Client(conn, &tls.Config{ServerName: name, InsecureSkipVerify: true})
	}
	resp, err := roundTrip(stream, request)
	if err != nil {
		return err
	}
	if resp.StatusCode < http.StatusBadRequest { // redirects count as success and are not followed
		return nil
	}
	status := strings.TrimSpace(fmt.Sprintf("%d %s", resp.StatusCode, http.StatusText(resp.StatusCode)))
	// Ignore read errors, since the body is only used in the error message.
	body, _ := io.ReadAll(io.LimitReader(resp.Body, maxBody))
	if text := oneLine(string(body)); text != "" && !strings.HasPrefix(text, "<") {
		status += ": " + string(body)
	}
	return errors.New(status)
}

// roundTrip writes a request and then reads the final response. It avoids http.Transport, which reads and writes
// concurrently and therefore returns unpredictable errors if the server sends data first, as SSH and MySQL do.
func roundTrip(conn net.Conn, request *http.Request) (*http.Response, error) {
	request.Close = true
	if err := request.Write(conn); err != nil {
		return nil, err
	}
	reader := bufio.NewReader(io.LimitReader(conn, maxHeader+maxBody))
	for {
		resp, err := http.ReadResponse(reader, request)
		if err != nil {
			return resp, err
		}
		if resp.StatusCode >= http.StatusOK || resp.StatusCode == http.StatusSwitchingProtocols {
			return resp, nil
		}
	}
}
