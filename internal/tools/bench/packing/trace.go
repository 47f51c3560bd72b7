package packing

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

const (
	wholeGPU  = 1000 // thousandths of a GPU
	maxGPUs   = 64   // A machine can have at most 64 GPUs because placements store them in a bitmask.
	maxModels = 64   // A trace can have at most 64 GPU models because tasks store their allowed models in a bitmask.
	anyModel  = ^uint64(0)
)

// Machine is a row in the node list.
type Machine struct {
	Name   string
	CPU    int64 // thousandths of a core
	Memory int64 // MiB
	GPUs   int
	Model  string // GPU model; may be empty

	model uint64 // Model as a bitmask; see Trace.models
}

// Task is a row in the pod list and represents a single instance.
type Task struct {
	Name             string
	CPU, Memory      int64
	GPUs             int
	Share            int      // requested share of each GPU, in thousandths
	Models           []string // allowed GPU models; empty for any
	Created, Deleted float64  // The creation and deletion times are in seconds. The deletion time is +Inf if unknown.

	models uint64 // Models as a bitmask
	kind   int    // tasks with the same requirements have the same kind
}

// gpu returns the task's total GPU request in thousandths of a GPU.
func (t *Task) gpu() int64 { return int64(t.GPUs) * int64(t.Share) }

// Trace holds a cluster's machines and tasks. Tasks are sorted by creation time.
type Trace struct {
	Machines []Machine
	Tasks    []Task
	// models lists the GPU model names. Entry i corresponds to bit i in Machine.model and Task.models.
	models []string
	kinds  int // number of distinct Task.kind values
}

// ReadTrace reads the node list and pod list from dir. Both are CSV files with a header row, identified by "node_list"
// and "pod_list" in the file name. If several files match, the nodes and tasks arguments select which to read. Columns
// are looked up by name, and optional columns may be omitted. Errors include the file name and line number.
func ReadTrace(dir, nodes, tasks string) (*Trace, error) {
	t := &Trace{}
	for _, part := range []struct {
		name, pattern string
		read          func(row) error
	}{
		{nodes, "*node_list*.csv", t.readMachine},
		{tasks, "*pod_list*.csv", t.readTask},
	} {
		files := []string{filepath.Join(dir, part.name)}
		if part.name == "" {
			var err error
			files, err = filepath.Glob(filepath.Join(dir, part.pattern))
			if err != nil {
				return nil, fmt.Errorf("failed to find %s in %s: %w", part.pattern, dir, err)
			}
		}
		if len(files) != 1 {
			return nil, fmt.Errorf("%s has %d files matching %s: choose one with -nodes or -tasks", dir,
				len(files), part.pattern)
		}
		if err := readTable(files[0], part.read); err != nil {
			return nil, err
		}
	}
	if len(t.Machines) == 0 || len(t.Tasks) == 0 {
		return nil, fmt.Errorf("the trace in %s has %d nodes and %d tasks", dir,
			len(t.Machines), len(t.Tasks))
	}
	return t, t.finish()
}

// finish sorts the tasks and assigns a bit to each GPU model.
func (t *Trace) finish() error {
	slices.SortStableFunc(t.Tasks, func(a, b Task) int { return cmp.Compare(a.Created, b.Created) })
	t.models = nil
	for i := range t.Machines {
		m := &t.Machines[i]
		if m.GPUs > 0 {
			m.model = t.modelBit(m.Model)
		}
	}
	kinds := map[[5]uint64]int{}
	for i := range t.Tasks {
		k := &t.Tasks[i]
		k.models = 0
		for _, name := range k.Models {
			k.models |= t.modelBit(name)
		}
		if len(k.Models) == 0 {
			k.models = anyModel
		}
		request := [5]uint64{uint64(k.CPU), uint64(k.Memory), uint64(k.GPUs), uint64(k.Share), k.models}
		if _, ok := kinds[request]; !ok {
			kinds[request] = len(kinds)
		}
		k.kind = kinds[request]
	}
	t.kinds = len(kinds)
	if len(t.models) > maxModels {
		return fmt.Errorf("the trace has %d GPU models; the limit is %d", len(t.models), maxModels)
	}
	return nil
}

func (t *Trace) modelBit(name string) uint64 {
	i := slices.Index(t.models, name)
	if i < 0 {
		i = len(t.models)
		t.models = append(t.models, name)
	}
	return 1 << i
}

func (t *Trace) readMachine(r row) (err error) {
	m := Machine{Name: r.text("sn"), Model: r.text("model")}
	gpus := int64(0)
	if err := errors.Join(r.number("cpu_milli", &m.CPU), r.number("memory_mib", &m.Memory),
		r.number("gpu", &gpus)); err != nil {
		return err
	}
	if gpus > maxGPUs {
		return fmt.Errorf("gpu is %d; the limit is %d", gpus, maxGPUs)
	}
	m.GPUs = int(gpus)
	t.Machines = append(t.Machines, m)
	return nil
}

func (t *Trace) readTask(r row) error {
	k := Task{Name: r.text("name"), Deleted: math.Inf(1)}
	gpus, share := int64(0), int64(0)
	if err := errors.Join(r.number("cpu_milli", &k.CPU), r.number("memory_mib", &k.Memory), r.number("num_gpu", &gpus),
		r.number("gpu_milli", &share), r.seconds("creation_time", &k.Created),
		r.seconds("deletion_time", &k.Deleted)); err != nil {
		return err
	}
	if gpus > maxGPUs {
		return fmt.Errorf("num_gpu is %d; the limit is %d", gpus, maxGPUs)
	}
	if share > wholeGPU {
		return fmt.Errorf("gpu_milli is %d, which is more than one GPU", share)
	}
	if gpus > 0 {
		if share == 0 || gpus > 1 {
			share = wholeGPU // multi-GPU tasks always use whole GPUs
		}
		k.GPUs, k.Share = int(gpus), int(share)
		k.Models = strings.FieldsFunc(r.text("gpu_spec"), func(c rune) bool { return c == '|' || c == ' ' })
	}
	t.Tasks = append(t.Tasks, k)
	return nil
}

// row is a CSV record whose fields can be accessed by column name.
type row struct {
	columns map[string]int
	fields  []string
}

// text returns "" if the column is missing.
func (r row) text(column string) string {
	i, ok := r.columns[column]
	if !ok {
		return ""
	}
	return strings.TrimSpace(r.fields[i])
}

// number parses a non-negative integer. If the field is empty, the destination is left unchanged. Values such as "8.0"
// are accepted because some traces use them.
func (r row) number(column string, into *int64) error {
	text := r.text(column)
	if text == "" {
		return nil
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || f < 0 || f > 1<<50 || f != math.Trunc(f) {
		return fmt.Errorf("%s must be a non-negative integer, got %q", column, text)
	}
	*into = int64(f)
	return nil
}

func (r row) seconds(column string, into *float64) error {
	text := r.text(column)
	if text == "" {
		return nil
	}
	f, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(f) {
		return fmt.Errorf("%s must be a time in seconds, got %q", column, text)
	}
	*into = f
	return nil
}

// readTable invokes the callback for every row after the header. Errors from the callback are annotated with the file
// name and line number.
func readTable(path string, read func(row) error) error {
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("failed to read the trace: %w", err)
	}
	defer f.Close()
	in := csv.NewReader(f)
	header, err := in.Read()
	if err != nil {
		return fmt.Errorf("%s: failed to read the header: %w", path, err)
	}
	r := row{columns: map[string]int{}}
	for i, name := range header {
		r.columns[strings.TrimSpace(strings.TrimPrefix(name, "\ufeff"))] = i
	}
	for {
		r.fields, err = in.Read()
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return fmt.Errorf("%s: %w", path, err)
		}
		if err := read(r); err != nil {
			line, _ := in.FieldPos(0)
			return fmt.Errorf("%s:%d: %w", path, line, err)
		}
	}
}
