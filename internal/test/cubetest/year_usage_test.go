//go:build long

package cubetest

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"os"
	"runtime"
	"strings"
	"testing/synctest"

	"cube/internal/test/cost"
)

// yearLevel has a ceiling for all that Cube limits by a number which a small cluster doesn't reach in a year.
func yearLevel() cost.Level {
	return cost.Level{
		Slack: cost.Counts{"state": 256, "files": 2, "bytes": 8 << 10, "heap": 32 << 10},
		Ceilings: cost.Counts{
			"state: section 3":           1 << 20,  // the latest 65,536 requests
			"state: section 19":          3 << 20,  // fsm.AuditWindow
			"bytes: b1/server/snapshots": 10 << 20, // two copies of those
			"bytes: store":               15 << 20, // and three more
			"files: b1/server/snapshots": 7,
			"bytes: b1/server/audit":     4 << 20, // the latest million entries
			"bytes: b1/server/raft.db":   128 << 20,
			"bytes: b1/client/state.db":  1 << 20, // It doubles when its free pages are too scattered.
			"bytes: b2/client/state.db":  1 << 20,

			"heap: agent/server/workloads/events.(*journal).push": 8 << 20, // the latest 32,768 events
			"heap: api.AuditHead.Append":                          4 << 20, // fsm.AuditWindow
			"heap: fsm.(*state).appendAudit":                      1 << 20,
			"heap: fsm.(*state).keepRequest":                      1 << 20,

			// A day of charts. Their size has a cycle that one measurement a day would take for growth.
			"heap: internal/protocol/history.(*points).add": 2 << 20,
			"bytes: b1/client/history.jsonl":                1 << 20,
		},
	}
}

// usage measures the cluster while it does nothing.
func (y *year) usage() cost.Counts {
	synctest.Wait()
	used := cost.Counts{"goroutines": float64(runtime.NumGoroutine())}
	used.AddOpenFiles(y.t, "all agents", os.Getpid())
	used.AddDisk(y.t, "store", y.store, 0)
	used.AddDisk(y.t, "store/volumes", y.store+"/volumes", 0)
	for _, a := range y.Clients {
		used.AddDisk(y.t, a.Name, a.DataDir(), 2)
		containers, _ := a.Engine.Count()
		used["containers"] += float64(containers)
	}
	y.addState(used)
	return used
}

// addState counts the bytes of each section of a snapshot. The schema in fsm/tables.go says which table that is.
func (y *year) addState(used cost.Counts) {
	var file bytes.Buffer
	y.main.check(y.state().Persist(&file))
	file.Next(len("CUBESNAP") + 2)
	for tag := file.Next(1)[0]; tag != 0; tag = file.Next(1)[0] {
		for {
			size, err := binary.ReadUvarint(&file)
			y.main.check(err)
			if size == 0 {
				break
			}
			used[fmt.Sprint("state: section ", tag)] += float64(len(file.Next(int(size))))
		}
	}
}

// heapSampling is the number of allocated bytes for each sample in the heap profile.
const heapSampling = 4096

// addHeap estimates the live bytes that each function of Cube has allocated. In the total, the recent events and the
// test's own data would hide a slow leak.
func addHeap(used cost.Counts) {
	for range 3 { // Pools take two collections to empty, and the profile lags by one.
		runtime.GC()
	}
	var records []runtime.MemProfileRecord
	n, complete := runtime.MemProfile(nil, false)
	for !complete {
		records = make([]runtime.MemProfileRecord, n+100)
		n, complete = runtime.MemProfile(records, false)
	}
	for _, r := range records[:n] {
		owner := allocator(r.Stack())
		if r.InUseObjects() == 0 || strings.HasPrefix(owner, "internal/test/cubetest.") ||
			strings.HasPrefix(owner, "internal/test/cost.") {
			continue
		}
		size := float64(r.InUseBytes() / r.InUseObjects())
		chance := 1 - math.Exp(-size/heapSampling)
		used["heap: "+owner] += float64(r.InUseBytes()) / chance
	}
}

// allocator returns the innermost function of a stack that is in this module.
func allocator(stack []uintptr) string {
	frames := runtime.CallersFrames(stack)
	for {
		frame, more := frames.Next()
		if name, ours := strings.CutPrefix(frame.Function, "cube/"); ours {
			return name
		}
		if !more {
			return "libraries"
		}
	}
}
