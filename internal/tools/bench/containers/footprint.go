package containers

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"cube/internal/tools/bench/result"
)

// soloScript runs a cluster of one machine. Cube gives a server more garbage if its machine has more than 2 GiB, so
// GOGC is set as on a small one. The command line gets a name of its own, because it would run on another computer.
const soloScript = `mkdir store; cp "$PROGRAM" cli
	printf 'backup { to = "%s/store" }' "$PWD" >cluster.hcl
	GOGC=100 exec "$PROGRAM" agent -server -client -edge -bind 10.77.0.1 -data-dir n1`

// soloPrelude adds to databaseScripts for a cluster of one machine.
const soloPrelude = `PROGRAM=$HOME/cli; db() { docker exec $(docker ps -q -f name=db1) "$@" >&2; }
`

// notCube names the processes of the app and of the benchmark.
var notCube = []string{"gunicorn", "postgres", "pgbench", "bash", "sh", "sleep", "cli", "docker", "runc"}

// Footprint measures what Cube and Docker take from one machine with a Django app and PostgreSQL. It needs root,
// restic, and both images in the host's Docker.
func Footprint(ctx context.Context, cfg Config, app, database string) (*result.Result, error) {
	return withPrograms(ctx, cfg, func(ctx context.Context, cfg Config, program, hello string) (*result.Result, error) {
		t := trial{system: system{name: "Cube", program: program}, cfg: cfg, result: result.New("footprint")}
		t.result.Note("One agent is server, client and edge. The app has two instances, and the database 150 MB")
		t.result.Note("Memory is the peak. Cube's figures include restic, and the init process of each container")
		return t.result, t.run(ctx, hello,
			func(ctx context.Context) error { return t.startSolo(ctx, app, database) }, t.measureFootprints)
	})
}

func (t *trial) startSolo(ctx context.Context, app, database string) error {
	for image, name := range map[string]string{app: "base", database: "postgres:bench"} {
		if err := t.saveImage(ctx, image); err != nil {
			return err
		}
		if _, _, err := t.machines[0].Sh(ctx, "docker load -i image; docker tag "+image+" "+name); err != nil {
			return err
		}
	}
	if err := t.machines[0].Daemon("agent", soloScript); err != nil {
		return err
	}
	return t.onServer(ctx, soloPrelude+`ready() { "$PROGRAM" node status | grep -q ' ready'; }; retry ready
		"$PROGRAM" settings apply cluster.hcl >&2
		deploy 1 postgres; db pgbench -iq -s 10; VERSION=1; `+appScript+`
		"$PROGRAM" run >&2`)
}

func (t *trial) measureFootprints(ctx context.Context) error {
	v := newVisitor(t.router)
	busy := func() error {
		var visiting sync.WaitGroup
		defer visiting.Wait()
		visit, leave := context.WithCancel(ctx)
		defer leave()
		visiting.Go(func() { v.visit(visit, 1) })
		return t.onServer(ctx, soloPrelude+"db pgbench -n -R 20 -T 60")
	}
	for _, phase := range []struct {
		name string
		run  func() error
	}{
		{"idle", func() error { return sleep(ctx, time.Minute) }},
		{"20 requests and 20 commits a second", busy},
		{"a backup", func() error { return t.onServer(ctx, soloPrelude+`"$PROGRAM" volume backup now data >&2`) }},
	} {
		if err := sleep(ctx, 6*settleTime); err != nil {
			return err
		}
		if err := t.measureFootprint(ctx, phase.name, phase.run); err != nil {
			return fmt.Errorf("%s: %w", phase.name, err)
		}
	}
	return v.failure
}

func (t *trial) measureFootprint(ctx context.Context, phase string, run func() error) error {
	ours := func() []string { return processesExcept(notCube, t.machines[0]) }
	dockers := func() (dirs []string) {
		all := processes(t.machines[0])
		for _, name := range dockerPrograms {
			dirs = append(dirs, all[name]...)
		}
		return dirs
	}
	var private, mapped, dockerPrivate float64
	var sampling sync.WaitGroup
	sample, stop := context.WithCancel(ctx)
	sampling.Go(func() {
		for sleep(sample, 100*time.Millisecond) == nil {
			private, mapped = max(private, memory("Anonymous", ours())), max(mapped, memory("Pss", ours()))
			dockerPrivate = max(dockerPrivate, memory("Anonymous", dockers()))
		}
	})
	began, cpu, dockerCPU := time.Now(), cpuSeconds(ours()), cpuSeconds(dockers())
	err := run()
	stop()
	sampling.Wait()
	if err == nil && private == 0 {
		err = errors.New("it ended before the first sample")
	}
	percent := 100 / time.Since(began).Seconds()
	t.result.Add(phase+": Cube's private memory", private, "MiB")
	t.result.Add(phase+": Cube's memory with its program files", mapped, "MiB")
	t.result.Add(phase+": Docker's private memory", dockerPrivate, "MiB")
	t.result.Add(phase+": Cube's CPU time", percent*(cpuSeconds(ours())-cpu), "% of a core")
	t.result.Add(phase+": Docker's CPU time", percent*(cpuSeconds(dockers())-dockerCPU), "% of a core")
	return err
}

// cpuSeconds returns the CPU time of the processes with these /proc directories, and of their children that have ended.
func cpuSeconds(dirs []string) (seconds float64) {
	for _, dir := range dirs {
		stat, _ := os.ReadFile(dir + "/stat") // empty if the process has just exited
		_, rest, _ := strings.Cut(string(stat), ") ")
		if fields := strings.Fields(rest); len(fields) > 14 {
			for _, field := range fields[11:15] { // utime, stime, cutime and cstime
				var hundredths float64
				_, _ = fmt.Sscan(field, &hundredths) // They are always numbers.
				seconds += hundredths / 100
			}
		}
	}
	return seconds
}
