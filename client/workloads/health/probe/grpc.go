package probe

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
)

// A gRPC health check sends an empty HealthCheckRequest over cleartext HTTP/2, which queries the server's overall
// health. The HealthCheckResponse contains a single number. The protocol is simple enough that we don't need a gRPC
// library. See https://github.com/grpc/grpc/blob/master/doc/PROTOCOL-HTTP2.md and doc/health-checking.md.
const (
	grpcMethod  = "/grpc.health.v1.Health/Check"
	grpcPrefix  = 5 // each message is prefixed with a compression flag and a length
	grpcServing = 1
)

// errNoGRPC replaces any error that occurs after connecting but before the response header arrives. If the server
// doesn't speak HTTP/2, the underlying error varies from probe to probe. Using a fixed message avoids triggering a
// status update each time.
var errNoGRPC = errors.New("connected, but received no gRPC response: the port must serve gRPC without TLS")

func servingNames() []string { return []string{"UNKNOWN", "SERVING", "NOT_SERVING", "SERVICE_UNKNOWN"} }

func (p *Prober) probeGRPC(ctx context.Context, t Target) error {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+t.Address+grpcMethod,
		bytes.NewReader(make([]byte, grpcPrefix)))
	if err != nil {
		return err
	}
	request.Header.Set("Content-Type", "application/grpc")
	request.Header.Set("Te", "trailers")
	request.Header.Set("User-Agent", "cube-check")
	transport := p.grpc
	if t.Dial != nil {
		transport = transport.Clone()
		transport.DialContext = func(ctx context.Context, _, _ string) (net.Conn, error) { return t.Dial(ctx) }
	}
	resp, err := transport.RoundTrip(request)
	if err != nil {
		if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "dial" {
			return err
		}
		return errNoGRPC
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("expected a gRPC response, got HTTP %d", resp.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxBody))
	if err != nil {
		return err
	}
	code := resp.Trailer.Get("Grpc-Status")
	message := resp.Trailer.Get("Grpc-Message")
	if code == "" { // a trailers-only response carries the status in its headers
		code, message = resp.Header.Get("Grpc-Status"), resp.Header.Get("Grpc-Message")
	}
	if code != "0" {
		if text, err := url.PathUnescape(message); err == nil {
			message = text
		}
		return fmt.Errorf("gRPC status %q %s", code, message)
	}
	serving, err := servingStatus(body)
	if err != nil {
		return err
	}
	if serving == grpcServing {
		return nil
	}
	if names := servingNames(); serving < uint64(len(names)) {
		return errors.New(names[serving])
	}
	return fmt.Errorf("serving status %d", serving)
}

var errNoHealth = errors.New("the response is not a HealthCheckResponse")

// servingStatus returns field 1 of the response, which is a varint. Protobuf omits the field if it is zero.
func servingStatus(body []byte) (uint64, error) {
	if len(body) < grpcPrefix {
		return 0, errNoHealth
	}
	compressed := body[0] != 0
	length := binary.BigEndian.Uint32(body[1:])
	message := body[grpcPrefix:]
	if compressed || uint64(length) != uint64(len(message)) {
		return 0, errNoHealth
	}
	if len(message) == 0 {
		return 0, nil
	}
	const field1 = 1 << 3 // field number 1 with wire type 0 (varint)
	value, n := binary.Uvarint(message[1:])
	endsAfterValue := n > 0 && 1+n == len(message)
	if message[0] != field1 || !endsAfterValue {
		return 0, errNoHealth
	}
	return value, nil
}
