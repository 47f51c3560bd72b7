package driver

import "context"

// Orphan is a container that this agent started under another node ID, usually before it lost its data directory.
type Orphan struct {
	Name   string
	NodeID string
	Job    string
}

// OrphanLister is implemented by drivers that can find their instances without the data directory.
type OrphanLister interface {
	// Orphans returns the orphans, including stopped ones, sorted by name.
	Orphans(ctx context.Context) ([]Orphan, error)
}
