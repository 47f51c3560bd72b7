package logmerge

// Notice informs the reader about a change in the log streams, such as an instance exiting.
type Notice struct {
	Kind     NoticeKind
	ID, Name string // the affected instance, if any
	Message  string // may contain control characters from a node
	// Job and Task are those of the Request. They tell the notices of several readers apart.
	Job, Task string
	Silent    bool // the notice is NoticeFailed because the node did not answer in time
}

// NoticeKind identifies a notice. The values are part of the HTTP API.
type NoticeKind string

const (
	NoticeLatestRun   NoticeKind = "latest_run"   // the job is periodic or parameterized, so its latest run is shown
	NoticeNoInstances NoticeKind = "no_instances" // no instance has started yet
	NoticeLimit       NoticeKind = "limit"        // there are more than MaxInstances instances
	NoticeOutage      NoticeKind = "outage"       // the servers are unreachable, so new instances aren't picked up
	NoticeAttached    NoticeKind = "attached"     // the instance's logs are now being streamed
	NoticeInterrupted NoticeKind = "interrupted"  // the instance's stream was interrupted and is being retried
	NoticeResumed     NoticeKind = "resumed"      // an interrupted stream has reconnected
	NoticeGap         NoticeKind = "gap"          // lines were rotated out before they could be read
	NoticeArchived    NoticeKind = "archived"     // only a search can still find the instance's logs
	NoticeFailed      NoticeKind = "failed"       // the instance's logs cannot be read
	NoticeEnded       NoticeKind = "ended"        // the instance has ended
	NoticeLost        NoticeKind = "lost"         // the instance ended while its stream was interrupted
)
