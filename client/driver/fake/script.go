package fake

import (
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"cube/api"
	"cube/client/driver/transcript"
)

// script is a task's parsed config block. Instances with identical scripts share one.
type script struct {
	runFor       time.Duration // how long the instance runs; negative if it runs until it is stopped
	exitCode     int           // exit code if the instance ends by itself or is stopped
	startError   string        // if set, every start fails with this error
	startDelay   time.Duration // how long a start takes
	ignoreSignal bool          // only SIGKILL stops it
	oom          bool          // after runFor, the instance ends as if it had run out of memory
	lines        int           // number of lines printed to both stdout and stderr at the start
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
		s.runFor, _ = time.ParseDuration(v)
	}
	if v, ok := options["start_delay"].(string); ok {
		s.startDelay, _ = time.ParseDuration(v)
	}
	return s, nil
}

// instanceOutput is the output of one instance. Each instance prints all of its output when it starts.
type instanceOutput struct {
	lines int // number of lines in each stream
	at    time.Time
	run   uint64
}

// output returns the part of the instances' output that a request selects.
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
