package web

import (
	"context"
	"fmt"
	"io"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"cube/api"
)

// textCodec avoids the need for generated code.
type textCodec struct{}

func (textCodec) Name() string                  { return "text" }
func (textCodec) Marshal(v any) ([]byte, error) { return []byte(v.(string)), nil }
func (textCodec) Unmarshal(data []byte, v any) error {
	*v.(*string) = string(data)
	return nil
}

// serveGRPC makes an echo server the only instance. It fails the call when it receives "fail".
func (e *edge) serveGRPC(name string) *grpc.Server {
	server := grpc.NewServer(grpc.ForceServerCodec(textCodec{}),
		grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
			_, ok := stream.Context().Deadline()
			equal(e.t, "the instance knows the deadline", ok, true)
			stream.SetTrailer(metadata.Pairs("instance", name))
			for message := ""; stream.RecvMsg(&message) == nil; {
				if message == "fail" {
					return status.Error(codes.NotFound, "failed")
				}
				stream.SendMsg(name + message)
			}
			return stream.Context().Err()
		}))
	l := listen(e.t)
	go server.Serve(l)
	e.t.Cleanup(server.Stop)
	e.setService("web", endpointAt(l))
	return server
}

func TestGRPC(t *testing.T) {
	e := newEdge(t)
	e.setRoutes(to("web", api.Route{Host: "web.test", Protocol: api.RouteH2C}))
	testGRPC(t, e, e.plain.Addr().String(), insecure.NewCredentials())
	e.setCertificates("web.test")
	testGRPC(t, e, e.secure.Addr().String(), credentials.NewClientTLSFromCert(e.transport.TLSClientConfig.RootCAs, ""))
}

func testGRPC(t *testing.T, e *edge, addr string, security credentials.TransportCredentials) {
	conn, err := grpc.NewClient("passthrough:///"+addr, grpc.WithTransportCredentials(security), grpc.WithNoProxy(),
		grpc.WithAuthority("web.test"), grpc.WithDefaultCallOptions(grpc.ForceCodec(textCodec{})))
	check(t, err)
	defer conn.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	open := func() grpc.ClientStream {
		stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true, ServerStreams: true}, "/test/Echo")
		check(t, err)
		return stream
	}
	ask := func(stream grpc.ClientStream, message string) (answer string) {
		stream.SendMsg(message)
		if err := stream.RecvMsg(&answer); err != nil {
			return status.Code(err).String()
		}
		return answer
	}

	old := e.serveGRPC("old")
	for range 50 {
		equal(t, "trailers only", status.Code(conn.Invoke(ctx, "/test/Echo", "fail", new(string))), codes.NotFound)
		equal(t, "trailers only on an open stream", ask(open(), "fail"), "NotFound")
		stream := open()
		equal(t, "answer", ask(stream, "!"), "old!")
		equal(t, "the instance ends an open stream", ask(stream, "fail"), "NotFound")
	}

	long := open()
	equal(t, "before the drain", ask(long, "!"), "old!")
	successor := e.serveGRPC("new")
	go old.GracefulStop()
	next := open()
	for range 100 {
		equal(t, "old stream", ask(long, "!"), "old!")
		equal(t, "new stream", ask(next, "!"), "new!")
	}
	long.CloseSend()
	equal(t, "end", long.RecvMsg(new(string)), io.EOF)
	equal(t, "trailer", fmt.Sprint(long.Trailer().Get("instance")), "[old]")

	successor.Stop()
	equal(t, "the instance dies", status.Code(next.RecvMsg(new(string))), codes.Unavailable)
}
