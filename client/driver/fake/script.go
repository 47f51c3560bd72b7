package fake

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/api/brief"
	"cube/client/driver/transcript"
)

// script is a task's parsed config block. Identical scripts are shared between instances.
type script struct {
	runFor       time.Duration // how long the instance runs; negative if it runs until it is stopped
	exitCode     int           // code returned when the instance exits on its own or is stopped
	startError   string        // if set, every start fails with this error
	startDelay   time.Duration // how long Start takes
	ignoreSignal bool          // ignore all signals except SIGKILL
	oom          bool          // simulate an OOM kill after runFor
	lines        int           // number of lines printed to both stdout and stderr at startup
	uses         api.Resources // constant CPU and memory usage
}

// scripts stores each distinct script only once, because many instances use the same few scripts.
type scripts struct {
	mu   sync.Mutex
	seen map[script]*script
}

func (s *scripts) share(v script) *script {
	s.mu.Lock()
	defer s.mu.Unlock()
	if p := s.seen[v]; p != nil {
		return p
	}
	if s.seen == nil {
		s.seen = map[script]*script{}
	}
	s.seen[v] = &v
	return &v
}

// parse reads a config block.
func parse(options map[string]any) (script, error) {
	if err := api.CheckOptions(Name, options); err != nil {
		return script{}, err
	}
	s := script{runFor: -1}
	s.startError, _ = options["start_error"].(string)
	s.ignoreSignal, _ = options["ignore_signal"].(bool)
	s.oom, _ = options["oom"].(bool)
	code, _ := api.OptionInt(options["exit_code"])
	lines, _ := api.OptionInt(options["lines"])
	s.exitCode, s.lines = int(code), int(lines)
	s.uses.CPU, _ = api.OptionInt(options["use_cpu"])
	s.uses.Memory, _ = api.OptionInt(options["use_memory"])
	if v, ok := options["run_for"].(string); ok {
		s.runFor, _ = brief.ParseDuration(v)
	}
	if v, ok := options["start_delay"].(string); ok {
		s.startDelay, _ = brief.ParseDuration(v)
	}
	return s, nil
}

// instanceOutput is the output of one instance. Each instance prints all of its output when it starts.
type instanceOutput struct {
	lines int // number of lines in each stream
	at    time.Time
	run   uint64
}

// output returns the instances' output, filtered according to r.
func output(all []instanceOutput, r api.LogRequest) (string, error) {
	var b strings.Builder
	resp := transcript.NewResponse(&b, r)
	for _, w := range all {
		if !r.Runs.Contains(w.run) {
			continue
		}
		for i := range w.lines {
			err := errors.Join(
				resp.Add(transcript.Record{Stream: transcript.Stdout, At: w.at,
					Text: fmt.Appendf(nil, "out %d\n", i+1)}),
				resp.Add(transcript.Record{Stream: transcript.Stderr, At: w.at,
					Text: fmt.Appendf(nil, "err %d\n", i+1)}),
			)
			if err != nil {
				return "", err
			}
		}
	}
	err := resp.EndHistory()
	return b.String(), err
}
