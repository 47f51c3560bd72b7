package raftnode

import (
	"reflect"
	"time"

	"github.com/hashicorp/raft"
)

// Apply is like Raft's, but Close ends the wait for the future, with raft.ErrRaftShutdown.
func (n *Node) Apply(command []byte, timeout time.Duration) raft.ApplyFuture {
	return endOn(n.closed, n.Raft.Apply(command, timeout))
}

// Barrier is like Raft's, but ends as Apply does.
func (n *Node) Barrier(timeout time.Duration) raft.Future {
	return endOn(n.closed, n.Raft.Barrier(timeout))
}

// VerifyLeader is like Raft's, but ends as Apply does.
func (n *Node) VerifyLeader() raft.Future { return endOn(n.closed, n.Raft.VerifyLeader()) }

// endOn makes a future fail once closed is closed. Raft never answers what is in its queues when it shuts down. Its
// futures have an exported field for this, but their types are private, so endOn sets the field by reflection. Waiting
// in another goroutine would only leak that goroutine.
func endOn[F raft.Future](closed chan struct{}, future F) F {
	if v := reflect.ValueOf(future); v.Kind() == reflect.Pointer { // Any other future has already failed.
		v.Elem().FieldByName("ShutdownCh").Set(reflect.ValueOf(closed))
	}
	return future
}
