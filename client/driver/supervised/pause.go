package supervised

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/signal"
)

var _ driver.Pauser = (*Driver)(nil)

// Pause implements driver.Pauser. It uses SIGSTOP, because an instance may have no cgroup. Parents stop before their
// children and continue after them, so that none of them sees a stopped child.
func (d *Driver) Pause(ctx context.Context, h driver.Handle) error {
	for again := true; again; { // A process may fork before it stops.
		all, err := d.processes(h)
		if err != nil {
			return err
		}
		again = false
		for _, p := range all {
			for !p.stopped() {
				again = true
				if err := p.signal(syscall.SIGSTOP); err != nil {
					return err
				}
				if !signal.Pause(ctx, time.Millisecond) {
					return ctx.Err()
				}
			}
		}
	}
	return nil
}

// Resume implements driver.Pauser.
func (d *Driver) Resume(_ context.Context, h driver.Handle) error {
	all, err := d.processes(h)
	for _, p := range slices.Backward(all) {
		// Ignore EPERM. If the agent may not signal a process, Pause hasn't stopped it.
		if failed := p.signal(syscall.SIGCONT); !errors.Is(failed, syscall.EPERM) {
			err = cmp.Or(err, failed)
		}
	}
	return err
}

// processes returns the processes of an instance, parents first.
func (d *Driver) processes(h driver.Handle) (all []identity, err error) {
	run, program, err := d.running(h)
	if api.CodeOf(err) == api.CodeConflict {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	program.close()
	seen := map[int]bool{run.Supervisor.PID: true, os.Getpid(): true}
	var add func(pids []int)
	add = func(pids []int) {
		for _, pid := range pids {
			if p, _, ok := readStat(pid); ok && !seen[pid] {
				seen[pid] = true
				all = append(all, p)
				add(Children(pid))
			}
		}
	}
	add([]int{run.Program.PID})
	for _, pid := range Children(run.Supervisor.PID) {
		if d.isolation == nil {
			add([]int{pid})
			continue
		}
		seen[pid] = true // The init process must keep running to notice if the program is killed.
		add(Children(pid))
	}
	for _, dir := range run.Cgroups { // commands that Exec has started
		add(ReadPIDs(filepath.Join(dir, "cgroup.procs")))
	}
	return all, nil
}

// stopped reports whether all threads of the process have stopped or exited.
func (i identity) stopped() bool {
	if now, _, _ := readStat(i.PID); now != i {
		return true
	}
	const stoppedOrExited = "TtZX" // the states in proc_pid_stat(5)
	for _, file := range threadFiles(i.PID, "stat") {
		stat, _ := os.ReadFile(file) // the thread may have exited
		fields := bytes.Fields(stat[bytes.LastIndexByte(stat, ')')+1:])
		if len(fields) > 0 && !bytes.ContainsAny(fields[0], stoppedOrExited) {
			return false
		}
	}
	return true
}

func (i identity) signal(s syscall.Signal) error {
	p, err := i.open()
	if p == nil {
		return err
	}
	defer p.close()
	return p.signal(s)
}

func threadFiles(pid int, name string) []string {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/%s", pid, name)) // the pattern is valid
	return files
}

func Children(pid int) (all []int) {
	for _, file := range threadFiles(pid, "children") {
		all = append(all, ReadPIDs(file)...)
	}
	return all
}

// ReadPIDs returns the numbers in a file, or nothing if it is missing.
func ReadPIDs(file string) (all []int) {
	text, _ := os.ReadFile(file) // the thread or cgroup may be gone
	for field := range strings.FieldsSeq(string(text)) {
		if pid, err := strconv.Atoi(field); err == nil {
			all = append(all, pid)
		}
	}
	return all
}
