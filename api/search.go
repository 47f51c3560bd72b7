package api

// MaxSearchResults is the maximum number of search results of each kind.
const MaxSearchResults = 10

// MaxSearchText is the maximum length of a search string in bytes.
const MaxSearchText = 256

// Values of SearchResult.Kind.
const (
	SearchJob      = "job"
	SearchNode     = "node"
	SearchInstance = "instance"
	SearchRoute    = "route"
	SearchTask     = "task"
	SearchSecret   = "secret"
)

// SearchResult is an object that matches a search.
type SearchResult struct {
	Kind   string
	Name   string
	ID     string `json:",omitempty"` // for nodes and instances
	Job    string `json:",omitempty"` // for tasks, instances and routes
	Status string `json:",omitempty"` // the status of a job or node, or the phase of an instance
}
