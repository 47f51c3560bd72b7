package api

import "context"

// MaxSearchResults is the maximum number of search results of each kind.
const MaxSearchResults = 10

// MaxSearchText is the maximum length of a search string in bytes.
const MaxSearchText = 256

// Searcher is the API for finding objects by name.
type Searcher interface {
	// Search finds jobs, nodes and routes whose name contains the text, ignoring case. If the text includes "[", it
	// also matches instances by name prefix. Nodes and instances can be found by an ID prefix of at least four digits.
	// Results are grouped by kind, best match first. Search ignores all query options except Stale.
	Search(ctx context.Context, text string, q Query) ([]SearchResult, ReadMeta, error)
}

// SearchResult is an object that matches a search.
type SearchResult struct {
	Kind   string // "job", "node", "instance" or "route"
	Name   string
	ID     string `json:",omitempty"` // for nodes and instances
	Job    string `json:",omitempty"` // for instances and routes
	Status string `json:",omitempty"` // the status of a job or node, or the phase of an instance
}
