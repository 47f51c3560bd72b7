package api

import "time"

// Query holds the options for a read request.
type Query struct {
	// Index turns the request into a blocking query. The query returns when the data changes after this index or when
	// the wait time expires. If Index is 0, the request returns immediately.
	Index uint64
	Wait  time.Duration // Wait is the maximum time to block. It defaults to DefaultWait and is capped at MaxWait.
	// Stale allows any server to answer, not just the leader. The data may then be out of date.
	Stale  bool
	Prefix string // Prefix limits a list to the items whose ID or name starts with this string.
	// Offset and Limit select a page of a list: how many items to skip, and how many to return, up to MaxPageSize. Not
	// all lists support paging.
	Offset, Limit int

	// Awake is for the servers' own use, and clients ignore it. It is called when the query stops blocking, just before
	// the data is read. Until then, identical requests can join the query and share its result.
	Awake func()
}

const (
	DefaultWait = 5 * time.Minute
	MaxWait     = 10 * time.Minute

	DefaultPageSize = 50
	MaxPageSize     = 10_000 // 10,000 allocations are about 6 MB of JSON
)

// ReadMeta is the metadata returned by read requests.
type ReadMeta struct {
	Index uint64 // Index can be passed as Query.Index to wait for the next change. It is never 0.
	Stale bool   // the server did not verify that its data was up to date
}
