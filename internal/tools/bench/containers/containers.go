// Package containers runs real containers on three machines with plain Docker and with Cube, and compares them.
package containers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sync/errgroup"

	"cube/internal/test/hello/helloimage"
	"cube/internal/tools/bench/result"
)

// settleTime lets the engines and agents finish their work before a measurement.
const settleTime = 5 * time.Second

// startTime is the metric by which the systems are compared.
const startTime = "start all instances"

// Config describes a run.
type Config struct {
	Cube      string // path of the binary
	Instances int
	Timeout   time.Duration // for each system
	Progress  func(format string, args ...any)
}

// Run measures the systems in turn, each on new machines. It needs root, and must be called inside the module's tree.
func Run(ctx context.Context, cfg Config) (*result.Result, error) {
	return withPrograms(ctx, cfg, compare)
}

// withPrograms calls measure with the absolute paths of Cube and of the program that the containers run.
func withPrograms(ctx context.Context, cfg Config,
	measure func(ctx context.Context, cfg Config, program, hello string) (*result.Result, error),
) (*result.Result, error) {
	program, err := filepath.Abs(cfg.Cube)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "cube-bench-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	hello, err := helloimage.Binary(ctx, dir)
	if err != nil {
		return nil, err
	}
	return measure(ctx, cfg, program, hello)
}

func compare(ctx context.Context, cfg Config, program, hello string) (*result.Result, error) {
	r := result.New("containers")
	r.Set("instances", cfg.Instances)
	r.Note("Three machines share this host. All run instances, and the first is also the only server. The third loses power")
	r.Note("An instance counts when its process runs. Docker's times include one docker command for each")
	baseline, measured := isolatedDocker(), cube(program)
	for _, s := range []system{docker(), baseline, measured} {
		t := trial{system: s, cfg: cfg, result: r}
		if err := t.run(ctx, hello, t.steps()...); err != nil {
			return nil, fmt.Errorf("%s: %w", s.name, err)
		}
	}
	ours, _ := r.Metric(measured.name + ": " + startTime) // Each trial has added it.
	theirs, _ := r.Metric(baseline.name + ": " + startTime)
	r.Add(measured.name+" / "+baseline.name, ours.Value/theirs.Value, "")
	return r, nil
}

// trial is the measurement of one system.
type trial struct {
	system
	testbed
	cfg    Config
	result *result.Result
}

// step is a part of a trial.
type step func(context.Context) error

func settle(ctx context.Context) error { return sleep(ctx, settleTime) }

func (t *trial) steps() []step {
	if t.agent == "" {
		return []step{settle, t.measureStart}
	}
	return []step{t.startAgents, t.measureStart, settle, t.measureRecovery}
}

func (t *trial) run(ctx context.Context, hello string, steps ...step) (err error) {
	ctx, cancel := context.WithTimeout(ctx, t.cfg.Timeout)
	defer cancel()
	defer func() { err = errors.Join(err, t.stop()) }()
	t.cfg.Progress("%s: starting the machines", t.name)
	err = t.start(ctx, hello, "PROGRAM="+t.program, "IMAGE="+helloimage.Tag, fmt.Sprint("COUNT=", t.cfg.Instances))
	if err != nil {
		return err
	}
	for _, step := range steps {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

func (t *trial) add(name string, value float64, unit string) {
	t.cfg.Progress("%s: %s: %.4g %s", t.name, name, value, unit)
	t.result.Add(t.name+": "+name, value, unit)
}

func (t *trial) startAgents(ctx context.Context) error {
	for _, m := range t.machines {
		if err := m.Daemon("agent", t.agent); err != nil {
			return err
		}
	}
	if _, _, err := t.machines[0].Sh(ctx, t.ready); err != nil {
		return err
	}
	return settle(ctx)
}

func (t *trial) measureStart(ctx context.Context) error {
	took, err := t.timeStart(ctx, t.submit)
	if err == nil {
		t.add(startTime, took.Seconds(), "s")
	}
	return err
}

// timeStart runs a script on machine 1, and returns how long it took until all instances ran.
func (t *trial) timeStart(ctx context.Context, script string) (time.Duration, error) {
	began := time.Now()
	g, ctx := errgroup.WithContext(ctx)
	g.Go(func() error {
		_, _, err := t.machines[0].Sh(ctx, script)
		return err
	})
	err := awaitRunning(ctx, t.cfg.Instances, t.machines)
	took := time.Since(began)
	return took, errors.Join(g.Wait(), err)
}

func (t *trial) measureRecovery(ctx context.Context) error {
	lost := running(t.machines[2])
	if lost == 0 {
		return errors.New("machine 3 has no instances to lose: raise -instances")
	}
	t.add("instances lost in the power cut", float64(lost), "")
	began := time.Now()
	if err := t.cutPower(ctx); err != nil {
		return err
	}
	if err := awaitRunning(ctx, t.cfg.Instances, t.machines[:2]); err != nil {
		return err
	}
	t.add("power cut until all run again", time.Since(began).Seconds(), "s")
	return nil
}
