package web

import (
	"io"
	"net/http"
	"strings"

	"cube/api"
)

// isGRPC reports whether the request is a gRPC call. Such calls carry their own deadlines, and may be idle for hours.
func (x *exchange) isGRPC() bool {
	return x.route.Protocol == api.RouteH2C && strings.HasPrefix(x.in.Header.Get("Content-Type"), "application/grpc")
}

// grpcBody terminates an interrupted response with status UNAVAILABLE, which makes clients reconnect. Otherwise,
// clients would report a reset stream as INTERNAL and give up.
type grpcBody struct {
	io.ReadCloser
	response *http.Response
}

func (b grpcBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == nil || err == io.EOF {
		return n, err
	}
	b.response.Trailer = http.Header{"Grpc-Status": {"14"}, "Grpc-Message": {"upstream connection lost"}}
	return n, io.EOF
}
