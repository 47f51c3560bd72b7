// Package notify posts cluster events to webhooks.
//
// The state machine queues the events and stores a cursor for each receiver. The leader runs one goroutine per
// receiver, which sends the next message and then commits the cursor. Delivery is therefore at least once.
package notify

import (
	"sync"

	"cube/api"
	"cube/internal/lib/signal"
)

// Config holds a server's notify blocks. It must not be modified once it is in use.
type Config struct {
	Webhooks []Webhook // names must be unique
}

// Webhook is a notify block.
type Webhook struct {
	Name       string
	URLFile    string // read before each request, so the URL can be replaced at any time
	CAFile     string // optional; replaces the system's certificate authorities
	On         []api.NotifyEvent
	Namespaces []string // limits job events to these namespaces; empty means all
}

// Settings holds the current Config. The zero value has no receivers. It is safe for concurrent use.
type Settings struct {
	changed signal.Broadcast

	mu     sync.Mutex
	config Config // guarded by mu
}

// Set replaces the configuration. A running Notifier applies the change in the background.
func (s *Settings) Set(c Config) {
	s.mu.Lock()
	s.config = c
	s.mu.Unlock()
	s.changed.Notify()
}

// get returns the configuration and a channel that is closed when the configuration changes.
func (s *Settings) get() (Config, <-chan struct{}) {
	changed := s.changed.Wait()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.config, changed
}
