package containers

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"time"

	"cube/internal/tools/bench/machine"
	"cube/internal/tools/bench/result"
)

// databaseScripts defines the shell functions of the scenario. Machine 1 is the server, and machine 2 the node.
const databaseScripts = `
	deploy() { # COUNT CONTINUOUS
		for i in $(seq $1); do echo 'task "db'$i'" {
			image = "postgres:bench"
			args  = ["-c", "shared_buffers=32MB"]
			env   = { POSTGRES_PASSWORD = "bench", PGUSER = "postgres" }
			port "sql" { to = 5432 }
			update { min_healthy_time = "0s" }
			resources {
				cpu    = 0.01
				memory = 256
			}
			volume "data" {
				destination = "/var/lib/postgresql"
				backup { continuous = "'$2'" }
			}
		}' | "$PROGRAM" run -accept-loss data_db$i - >&2; done
		shown=${2:+continuous}
		until [ $("$PROGRAM" volume list | grep -c "${shown:-ago}") = $1 ]; do sleep 1; done
	}
	everywhere() { docker -H "unix://$HOME/docker2.sock" ps -q | xargs -P0 -I{} docker -H "unix://$HOME/docker2.sock" exec {} "$@"; }
	usage() { p=/proc/$(cat server.pid); awk '{ print $14 + $15 }' $p/stat; awk '/RssAnon/ { print $2 }' $p/status; }
`

// Postgres measures what continuous backups cost one busy database, and what cfg.Instances databases cost the leader.
// It needs root, restic, and an image of PostgreSQL in the host's Docker.
func Postgres(ctx context.Context, cfg Config, image string) (*result.Result, error) {
	return withPrograms(ctx, cfg, func(ctx context.Context, cfg Config, program, hello string) (*result.Result, error) {
		t := trial{system: system{name: "Cube", program: program}, cfg: cfg, result: result.New("postgres")}
		t.result.Set("databases", cfg.Instances)
		t.result.Note("The server, the node and pgbench share this host's cores. The store is a directory")
		return t.result, t.run(ctx, hello, func(ctx context.Context) error { return t.prepareDatabases(ctx, image) },
			t.compareThroughput, t.measureLeader)
	})
}

// saveImage writes an image of the host's engine to the file "image", from which the machines can load it.
func (t *trial) saveImage(ctx context.Context, image string) error {
	save := exec.CommandContext(ctx, "docker", "save", "-o", t.dir+"/image", image)
	if out, err := save.CombinedOutput(); err != nil {
		return fmt.Errorf("%w: %s. To build the image, run: make tools", err, out)
	}
	return nil
}

// startServer starts a server on machine 1, and writes the settings for its store to cluster.hcl.
func (t *trial) startServer(ctx context.Context, image string) error {
	if err := t.saveImage(ctx, image); err != nil {
		return err
	}
	return t.machines[0].Daemon("agent", `mkdir store; echo $$ >server.pid
		printf 'backup { to = "%s/store" }' "$PWD" >cluster.hcl
		exec "$PROGRAM" agent -server -bind 10.77.0.1 -data-dir n1`)
}

// startNode gives a machine the image as postgres:bench, and an agent that waits for its invitation.
func (t *trial) startNode(ctx context.Context, m *machine.Machine, image string) error {
	if _, _, err := m.Sh(ctx, fmt.Sprintf("docker load -i image; docker tag %q postgres:bench", image)); err != nil {
		return err
	}
	return m.Daemon("agent", "until [ -s invitation$me ]; do sleep 0.5; done\n"+cube(t.program).agent)
}

func (t *trial) prepareDatabases(ctx context.Context, image string) error {
	if err := t.startServer(ctx, image); err != nil {
		return err
	}
	if err := t.startNode(ctx, t.machines[1], image); err != nil {
		return err
	}
	return t.onServer(ctx, `retry "$PROGRAM" node invite -t '{{.Invitation}}' >invitation2
		"$PROGRAM" settings apply cluster.hcl >&2
		ready() { "$PROGRAM" node status | grep -q ' ready'; }; retry ready
		deploy 1 ""; everywhere pgbench -iq -s 5`)
}

// onServer runs a script, and scans its output.
func (t *trial) onServer(ctx context.Context, script string, values ...any) error {
	out, _, err := t.machines[0].Sh(ctx, "exec 2>errors; trap '[ $? = 0 ] || tail errors' EXIT"+databaseScripts+script)
	if err == nil {
		_, err = fmt.Sscan(out, values...)
	}
	return err
}

func (t *trial) compareThroughput(ctx context.Context) error {
	const turns = 5
	rates := map[string][]float64{}
	for turn := range 2 * turns {
		mode, rate := []string{"", "postgres"}[turn%2], 0.0
		err := t.onServer(ctx, fmt.Sprintf(`deploy 1 %q; everywhere psql -qc CHECKPOINT; sync
			everywhere pgbench -c 4 -T 15 | awk '/^tps/ { print $3 }'`, mode), &rate)
		if err != nil {
			return err
		}
		t.cfg.Progress("continuous = %q: %.0f transactions a second", mode, rate)
		rates[mode] = append(rates[mode], rate)
		slices.Sort(rates[mode])
	}
	t.result.Add("pgbench without continuous backups", rates[""][turns/2], "/s")
	t.result.Add("pgbench with continuous backups", rates["postgres"][turns/2], "/s")
	t.result.Add("throughput that remains", 100*rates["postgres"][turns/2]/rates[""][turns/2], "%")
	t.result.Note("Each rate is the median of five turns of 15 s, with four clients")
	return nil
}

func (t *trial) measureLeader(ctx context.Context) error {
	for _, mode := range []struct{ setting, name string }{{"", "without"}, {"postgres", "with"}} {
		if err := t.onServer(ctx, fmt.Sprintf("deploy $COUNT %q; everywhere pgbench -iq", mode.setting)); err != nil {
			return err
		}
		if err := sleep(ctx, 2*settleTime); err != nil {
			return err
		}
		var before, after, kib float64 // CPU time is in hundredths of a second
		began := time.Now()
		err := t.onServer(ctx, "usage; everywhere pgbench -n -R 20 -T 60 >&2; usage", &before, &kib, &after, &kib)
		if err != nil {
			return err
		}
		t.result.Add("leader's CPU time "+mode.name+" continuous backups", (after-before)/time.Since(began).Seconds(),
			"% of a core")
		t.result.Add("leader's private memory "+mode.name+" continuous backups", kib/1024, "MiB")
	}
	t.result.Note("For the leader's figures, each database commits 20 transactions a second for a minute")
	return nil
}
