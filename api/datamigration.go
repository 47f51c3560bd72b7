package api

import (
	"context"
	"io"
)

// PreviousAllocation is an earlier allocation of the same slot.
type PreviousAllocation struct {
	Allocation ID
	Node       string // node ID
	NodeName   string
}

// FetchRequest asks for the sticky directory of an earlier allocation of the same slot.
type FetchRequest struct {
	Allocation ID   // the allocation that takes over the directory
	Previous   ID   // the allocation that owns the directory
	Copied     bool // the directory has been copied, so the old node can delete it; no data is sent
}

// DataMigrator moves sticky directories between nodes.
type DataMigrator interface {
	// Fetch streams a directory to the node of the new allocation, in the format of package client/migrate. The servers
	// forward the data. Only the node of the new allocation can request it. The caller must close the stream, which is
	// nil if r.Copied is set.
	//
	// Fetch returns CodeNotFound if the directory does not exist, CodeConflict if its node is down, and CodeBusy if the
	// directory is still in use or the node is already sending too many directories.
	Fetch(ctx context.Context, node string, r FetchRequest) (io.ReadCloser, error)
}
