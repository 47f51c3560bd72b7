package supervised

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/atomicfile"
)

// Files in a run's directory. The supervisor replaces them atomically.
const (
	stateFile = "state.json" // written after the program has started
	exitFile  = "exit.json"  // written after the program has exited
	errorFile = "supervisor.log"
)

// labels identify the instance that a run belongs to. A run is only adopted if they all match.
type labels struct {
	Owner   driver.Owner
	Key     driver.Key
	Job     string
	Task    string
	Version uint64
}

func labelsOf(c *driver.Config) labels {
	return labels{Owner: c.Owner, Key: c.Key, Job: c.Job, Task: c.Task, Version: c.Version}
}

// Spec tells a supervisor what to run. It is sent through standard input, because the environment can contain secrets
// that must not be written to disk.
type Spec struct {
	Labels    labels
	Name      string // Name is used as the cgroup name and is unique on the host.
	Command   string
	Args      []string
	Env       map[string]string
	User      string
	Groups    []uint32 // in addition to the user's own
	WorkDir   string
	Resources api.Resources   // limits for the cgroup
	LogSize   int             // maximum size of each output file in bytes
	Logs      int             // maximum number of output files
	Sandbox   json.RawMessage `json:",omitempty"` // for the Launcher; it is saved in Run.Sandbox
}

// Run is the record that the supervisor writes to disk once the program has started.
type Run struct {
	Labels     labels
	Boot       string
	Supervisor identity
	Program    identity
	Cgroups    []string
	User       string
	Groups     []uint32
	WorkDir    string
	StartedAt  time.Time
	Dir        string          `json:"-"` // the run's directory
	Sandbox    json.RawMessage `json:",omitempty"`
	// EnvFD is the supervisor's file with a sandbox's environment. Programs such as nginx overwrite their own copy.
	EnvFD int `json:",omitempty"`
}

// data returns the driver-specific part of a handle, which is enough to identify the run's processes without reading
// any files.
func (s *Run) data() string {
	return fmt.Sprintf("%s/%d/%d/%d/%d", s.Boot, s.Supervisor.PID, s.Supervisor.Start, s.Program.PID, s.Program.Start)
}

// parseData decodes the handle data produced by Run.data.
func parseData(data string) (s Run, err error) {
	parts := strings.Split(data, "/")
	if len(parts) != 5 {
		return Run{}, fmt.Errorf("invalid handle: %q", data)
	}
	s.Boot = parts[0]
	var numbers [4]uint64
	for i := range numbers {
		numbers[i], err = strconv.ParseUint(parts[i+1], 10, 64)
		if err != nil {
			return Run{}, fmt.Errorf("invalid handle %q: %w", data, err)
		}
	}
	s.Supervisor = identity{int(numbers[0]), numbers[1]}
	s.Program = identity{int(numbers[2]), numbers[3]}
	return s, nil
}

// startReport is the message that the supervisor sends after trying to start the program.
type startReport struct {
	Error     string
	Permanent bool
	State     Run
}

const runPrefix = "run-"

func runDir(allocationDir string, restarts uint32) string {
	return filepath.Join(allocationDir, runPrefix+strconv.FormatUint(uint64(restarts), 10))
}

// readState returns nil if the run has not started or has been removed.
func readState(dir string) (*Run, error) {
	s := Run{Dir: dir}
	ok, err := readJSON(filepath.Join(dir, stateFile), &s)
	if !ok {
		return nil, err
	}
	return &s, nil
}

// readExit reads a run's exit status. It returns nil if none has been recorded yet.
func readExit(dir string) (*driver.Exit, error) {
	var x driver.Exit
	ok, err := readJSON(filepath.Join(dir, exitFile), &x)
	if !ok {
		return nil, err
	}
	return &x, nil
}

func readJSON(path string, v any) (ok bool, err error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("failed to read supervisor state: %w", err)
	}
	if err := json.Unmarshal(text, v); err != nil {
		return false, fmt.Errorf("failed to parse %s: %w", path, err)
	}
	return true, nil
}

// writeJSON replaces a file atomically and syncs it to disk.
func writeJSON(dir *os.Root, name string, v any) error {
	text, err := json.Marshal(v)
	if err != nil {
		return fmt.Errorf("failed to write %s: %w", name, err)
	}
	return atomicfile.WriteIn(dir, name, text)
}
