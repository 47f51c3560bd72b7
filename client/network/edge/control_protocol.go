package edge

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"time"

	"cube/client/network/edge/shortage"
	"cube/internal/lib/hang"
	"cube/internal/protocol/rpc"
)

// Each connection to the control socket carries one request and its response, in JSON. After an upgrade, the agent
// talks to a process of the previous release, so changes to this protocol must be backward compatible.
const (
	methodWatch   = "watch"   // streams status updates and heartbeats (null) until the process exits
	methodApply   = "apply"   // returns a status
	methodTable   = "table"   // returns a savedTable
	methodSockets = "sockets" // see sendSockets
	methodCheck   = "check"   // tells the process that socketFile has changed; returns a status

	methodAccessLog = "access-log" // returns an rpc.AccessLog
	methodPaths     = "paths"      // returns an rpc.Paths

	methodRefusals = "refusals" // blocks until it can return a refusalList
	methodChanges  = "changes"  // called by a replaced process; returns an rpc.RoutingUpdate
	methodRequests = "requests" // returns a requestTotals
	methodTraffic  = "traffic"  // returns a list of rpc.Series
	methodFailing  = "failing"  // returns outcomes
	methodSamples  = "samples"  // returns outcomes
	methodNetwork  = "network"  // returns an error message, or ""
)

// callTimeout is generous because heartbeats already detect a hung process.
const callTimeout = 30 * time.Second

// File descriptors inherited by a new process. The process reads a startup message from standard input, writes
// readyMessage or an error to standard output, and logs to standard error.
const (
	dirFD = 3 + iota
	controlFD
	firstSocketFD
)

const readyMessage = "ready"

type startup struct {
	Settings Settings
	Build    string       // see buildID
	Block    netip.Prefix // see vip.Block; invalid if no block was claimed
	Sockets  []string     // keys of the inherited sockets, starting at firstSocketFD
	Table    savedTable
	// RequireNames makes startup fail if service names can't be set up. It is set if the previous process is already
	// serving service names.
	RequireNames bool
}

type request struct {
	Method string
	Update *rpc.RoutingUpdate `json:",omitempty"`

	Services []string `json:",omitempty"` // for methodRequests
	Service  string   `json:",omitempty"` // for methodSamples
	Wait     bool     `json:",omitempty"` // for methodFailing
	Job      string   `json:",omitempty"` // for methodPaths

	AccessLog *rpc.AccessLogQuery `json:",omitempty"` // for methodAccessLog

	Network *networkState `json:",omitempty"` // for methodNetwork

	Followed []rpc.FollowedName `json:",omitempty"` // for methodChanges

}

// requestTotals wraps the map in a struct. A process that doesn't support the method responds with its status, which
// then decodes as an empty result.
type requestTotals struct {
	ByService map[string]rpc.RequestTotal
}

// status is the state of an edge process. It is never modified after it has been sent.
type status struct {
	Sequence     uint64 // used to order statuses that arrive on different connections
	Settings     Settings
	Build        string
	Stopping     bool `json:",omitempty"` // the process asks to be replaced
	Subscription rpc.Subscription
	DNS          netip.Addr        // invalid if service names are not available
	NamesError   string            `json:",omitempty"` // see reason.Of
	PortErrors   map[string]string `json:",omitempty"` // see stream.Proxy.PortErrors
	Shortages    []shortage.Kind   `json:",omitempty"`
}

// withShortPath calls f with a path to dir/name that fits in a Unix socket address, which is limited to 107 bytes.
func withShortPath(dir, name string, f func(path string) error) error {
	d, err := os.Open(dir)
	if err != nil {
		return err
	}
	defer d.Close()
	return f(fmt.Sprintf("/proc/self/fd/%d/%s", d.Fd(), name))
}

// dialControl connects to the current process. The connection has a deadline of callTimeout.
func dialControl(dir string) (conn *net.UnixConn, err error) {
	err = withShortPath(dir, socketFile, func(path string) error {
		conn, err = net.DialUnix("unix", nil, &net.UnixAddr{Name: path})
		return err
	})
	if err == nil {
		_ = conn.SetDeadline(time.Now().Add(callTimeout)) // only fails on a closed connection
	}
	return conn, err
}

// call sends a request to the current process and decodes its response into out.
func call(ctx context.Context, dir string, r request, out any) error {
	conn, err := dialControl(dir)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	peer := hang.Peer(conn, callTimeout)
	if err := send(peer, r); err != nil {
		return err
	}
	return json.NewDecoder(peer).Decode(out)
}

// send writes a request without a trailing newline. A newline could still be unread when the process closes the
// connection, which would cause a connection reset.
func send(conn io.Writer, r request) error {
	encoded, err := json.Marshal(r)
	if err == nil {
		_, err = conn.Write(encoded)
	}
	return err
}

// changeSocketFile calls change, and then notifies the process that was previously listening on socketFile.
func changeSocketFile(dir string, change func() error) error {
	if conn, err := dialControl(dir); err == nil {
		defer conn.Close()
		defer send(conn, request{Method: methodCheck}) // if this fails, the process notices at its next check
	}
	return change()
}
