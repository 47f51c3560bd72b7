package api

import (
	"context"
	"io"
)

// PreviousAllocation describes an earlier allocation in the same slot.
type PreviousAllocation struct {
	Allocation ID
	Node       string // node ID
	NodeName   string
}

// FetchRequest is used to fetch the sticky directory from an earlier allocation in the same slot.
type FetchRequest struct {
	Allocation ID // the allocation that takes over the directory
	Previous   ID // the allocation that owns the directory
	// Copied tells the old node that the directory has been copied and can be deleted. No data is sent in response.
	Copied bool
}

// DataMigrator moves sticky directories between nodes.
type DataMigrator interface {
	// Fetch streams a directory through the servers to the node running the new allocation, using the format defined by
	// package client/migrate. No other node may request the directory. The caller must close the stream, which is nil
	// if r.Copied is set.
	//
	// Fetch returns CodeNotFound if the directory does not exist, CodeConflict if its node is down, and CodeBusy if the
	// directory is still in use or the node is already sending too many directories.
	Fetch(ctx context.Context, node string, r FetchRequest) (io.ReadCloser, error)
}
