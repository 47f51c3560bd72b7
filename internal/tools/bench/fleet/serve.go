package fleet

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"runtime/pprof"
	"strings"
	"syscall"

	"cube/api"
	"cube/internal/protocol/identity"
)

// Config configures a fleet process.
type Config struct {
	// Servers lists the servers' RPC addresses. Each node picks one the same way a real client does.
	Servers    []string
	Invitation identity.Invitation // must have enough uses left for all nodes
	Nodes      int                 // number of nodes
	// First is the index of the first node. Fleets that share a cluster use different index ranges.
	First      int
	Datacenter string        // defaults to api.DefaultDatacenter
	Classes    int           // number of distinct meta.class values
	Node       api.Resources // resources per node
	Following  *Following    // nil if the nodes follow no names
}

// Stats describes the state of a fleet.
type Stats struct {
	Nodes      int   // running nodes
	Goroutines int   // goroutines in the fleet process
	Bytes      int64 // heap and stack in use after a garbage collection
	Instances  int   // total instances across all nodes
	Running    int   // running instances
}

// Commands accepted by a fleet process, one per line. Each gets a single line of JSON in response.
const (
	cmdStats        = "stats"    // returns Stats
	cmdFollow       = "follow"   // see Fleet.StartFollowing
	cmdArrivals     = "arrivals" // see Fleet.TakeArrivals
	cmdEndpoints    = "names"    // see Fleet.EndpointCounts
	cmdLiveHeap     = "live"     // cmdLiveHeap returns the live heap size in bytes.
	cmdPeers        = "peers"    // see Fleet.PeerVersions
	cmdStartProfile = "profile " // cmdStartProfile takes a path. It starts a CPU profile and returns {}.
	// cmdStopProfile takes a path. It stops the CPU profile, writes a heap profile and returns {}.
	cmdStopProfile = "profiled "
	reservedFiles  = 256 // file descriptors set aside for the runtime, logs and pipes
)

// Serve is the main function of a fleet process. It reads a Config from the first line of input, starts the nodes, and
// handles commands until EOF or until ctx is done. The nodes then stop without notifying the servers.
func Serve(ctx context.Context, in io.Reader, out io.Writer) error {
	lines := bufio.NewScanner(in)
	lines.Buffer(nil, 1<<20)
	if !lines.Scan() {
		return fmt.Errorf("failed to read the fleet configuration: %w", errors.Join(lines.Err(),
			io.ErrUnexpectedEOF))
	}
	if os.Getenv("GOGC") == "" {
		// Collect garbage less often. Each cycle stalls thousands of nodes at once, which never happens in a real
		// cluster.
		defer debug.SetGCPercent(debug.SetGCPercent(400))
	}
	n := &nodes{}
	if err := json.Unmarshal(lines.Bytes(), &n.cfg); err != nil {
		return fmt.Errorf("failed to read the fleet configuration: %w", err)
	}
	if err := raiseFileLimit(n.cfg.Nodes+reservedFiles, syscall.Getrlimit, syscall.Setrlimit); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := n.start(ctx); err != nil {
		cancel()
		return errors.Join(err, n.wait())
	}
	requests := make(chan string)
	go func() { // This goroutine exits on EOF or when ctx is done.
		defer close(requests)
		for lines.Scan() {
			select {
			case requests <- lines.Text():
			case <-ctx.Done():
				return
			}
		}
	}()
	err := n.handleRequests(ctx, requests, json.NewEncoder(out))
	cancel()
	return errors.Join(err, n.wait())
}

// handleRequests handles requests until the channel is closed or ctx is done.
func (n *nodes) handleRequests(ctx context.Context, requests <-chan string, out *json.Encoder) error {
	var p profile
	defer p.stop()
	for {
		var text string
		select {
		case <-ctx.Done():
			return nil
		case t, ok := <-requests:
			if !ok {
				return nil
			}
			text = t
		}
		var reply any = struct{}{}
		var err error
		if path, ok := strings.CutPrefix(text, cmdStartProfile); ok {
			err = p.start(path)
		} else if path, ok := strings.CutPrefix(text, cmdStopProfile); ok {
			err = errors.Join(p.stop(), heapProfile(path))
		} else if text == cmdStats {
			reply = n.stats()
		} else if text == cmdLiveHeap {
			reply = liveHeap()
		} else if text == cmdPeers {
			reply = n.peerVersions()
		} else if text == cmdFollow {
			n.followers.start()
		} else if text == cmdArrivals {
			reply = n.followers.takeArrivals()
		} else if text == cmdEndpoints {
			reply = n.followers.endpointCounts()
		} else {
			err = fmt.Errorf("unknown request %.80q", text)
		}
		if err != nil {
			return err
		}
		if err := out.Encode(reply); err != nil {
			return fmt.Errorf("failed to send the response: %w", err)
		}
	}
}

func (n *nodes) stats() Stats {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	s := Stats{Nodes: n.cfg.Nodes - int(n.left.Load()), Goroutines: runtime.NumGoroutine(),
		Bytes: int64(m.HeapAlloc + m.StackInuse)}
	s.Instances, s.Running = n.count()
	return s
}

// liveHeap returns the live heap size in bytes as of the last garbage collection.
func liveHeap() uint64 {
	s := []metrics.Sample{{Name: "/gc/heap/live:bytes"}}
	metrics.Read(s)
	return s[0].Value.Uint64()
}

// raiseFileLimit makes sure that the process can open the given number of files.
func raiseFileLimit(need int, get func(int, *syscall.Rlimit) error, set func(int, *syscall.Rlimit) error) error {
	var limit syscall.Rlimit
	if err := get(syscall.RLIMIT_NOFILE, &limit); err != nil {
		return fmt.Errorf("failed to read the open file limit: %w", err)
	}
	if limit.Cur >= uint64(need) {
		return nil
	}
	raised := syscall.Rlimit{Cur: uint64(need), Max: max(limit.Max, uint64(need))}
	if err := set(syscall.RLIMIT_NOFILE, &raised); err != nil {
		return fmt.Errorf("the nodes need %d open files, but the limit is %d. Raise it (ulimit -n %d) or use fewer -nodes: %w", need, limit.Max, need, err)
	}
	return nil
}

// profile is the CPU profile in progress, if any.
type profile struct{ file *os.File }

func (p *profile) start(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("failed to create the profile: %w", err)
	}
	if err := pprof.StartCPUProfile(f); err != nil {
		return errors.Join(fmt.Errorf("failed to start the profile: %w", err), f.Close())
	}
	p.file = f
	return nil
}

func (p *profile) stop() error {
	if p.file == nil {
		return nil
	}
	pprof.StopCPUProfile()
	err := p.file.Close()
	p.file = nil
	return err
}

func heapProfile(path string) error {
	f, err := os.Create(path)
	if err != nil {
		return fmt.Errorf("failed to create the profile: %w", err)
	}
	return errors.Join(pprof.Lookup("heap").WriteTo(f, 0), f.Close())
}
