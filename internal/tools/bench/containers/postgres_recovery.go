package containers

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"cube/internal/tools/bench/result"
)

// recoveryScripts defines the shell functions of the scenario. They run on machine 1, which is the server. The database
// begins on machine 3, and is recovered to machine 2.
const recoveryScripts = `
	on() { n=$1; shift; docker -H "unix://$HOME/docker$n.sock" "$@"; }
	inside() { n=$1; shift; on $n exec -i $(on $n ps -q --filter ancestor=postgres:bench | head -1) "$@"; }
	answers() { until "$@" psql -h 127.0.0.1 -U postgres -c SELECT </dev/null >&2; do sleep 0.2; done; }
	protected() { until "$PROGRAM" volume status db | grep -q 'any moment since'; do sleep 1; done; }
	deploy() { echo 'task "db" {
		image = "postgres:bench"
		env   = { POSTGRES_PASSWORD = "bench", PGUSER = "postgres" }
		port "sql" { to = 5432 }
		resources { memory = 1024 }
		volume "db" {
			destination = "/var/lib/postgresql"
			'"$1"'
		}
	}' | "$PROGRAM" run - >&2; }
	join() {
		"$PROGRAM" node invite -t '{{.Invitation}}' >invitation$1
		ready() { "$PROGRAM" node status | grep -q "n$1 .* ready"; }; retry ready $1
	}
`

// placeOrders commits ten times a second. It prints the time of each order and, once that is committed, the wait.
const placeOrders = `printf '%s\n' '\timing on' \
	'INSERT INTO orders VALUES (extract(epoch FROM clock_timestamp())) RETURNING at \watch 0.1' |
	inside 3 psql -Atq >orders`

// recovery is a run of PostgresRecovery.
type recovery struct {
	trial
	gigabytes float64
	turns     int
}

// PostgresRecovery measures how long commits wait during a backup, what a power cut loses, and how long a restore
// takes. It compares that with pg_basebackup and with plain restic. It needs what Postgres needs, and disk space for
// four copies of the database.
func PostgresRecovery(ctx context.Context, cfg Config, image string, gigabytes float64,
	turns int) (*result.Result, error) {
	return withPrograms(ctx, cfg, func(ctx context.Context, cfg Config, program, hello string) (*result.Result, error) {
		r := &recovery{trial{system: system{name: "Cube", program: program}, cfg: cfg, result: result.New("recovery")},
			gigabytes, turns}
		r.result.Set("gigabytes", gigabytes)
		r.result.Set("turns", turns)
		r.result.Note("The server, the nodes and pgbench share this host's cores and its disk. The store is a directory")
		r.result.Note("pgbench runs 100 transactions a second. The waits are those of another client, which commits ten times a second")
		return r.result, r.run(ctx, hello, func(ctx context.Context) error { return r.prepare(ctx, image) },
			r.compareWaits, r.recoverNode, r.compareRestores)
	})
}

// timed runs a script on the server, and returns how many seconds it took.
func (r *recovery) timed(ctx context.Context, script string, values ...any) (float64, error) {
	began := time.Now()
	err := r.onServer(ctx, recoveryScripts+script, values...)
	return time.Since(began).Seconds(), err
}

func (r *recovery) do(ctx context.Context, script string, values ...any) error {
	_, err := r.timed(ctx, script, values...)
	return err
}

func (r *recovery) prepare(ctx context.Context, image string) error {
	if err := r.startServer(ctx, image); err != nil {
		return err
	}
	for _, m := range r.machines[1:] {
		if err := r.startNode(ctx, m, image); err != nil {
			return err
		}
	}
	const scalePerGigabyte = 64
	r.cfg.Progress("filling the database")
	err := r.do(ctx, fmt.Sprintf(`retry "$PROGRAM" settings apply cluster.hcl >&2
		join 3; deploy ""; answers inside 3
		inside 3 pgbench -iq -I dtGvp -s %.0f; inside 3 psql -qc 'CREATE TABLE orders (at float)' -c CHECKPOINT
		join 2`, max(1, r.gigabytes*scalePerGigabyte)))
	if err != nil {
		return err
	}
	if err := r.machines[2].Daemon("pgbench", recoveryScripts+"inside 3 pgbench -n -c 4 -R 100 -T 86400"); err != nil {
		return err
	}
	return r.machines[2].Daemon("orders", recoveryScripts+placeOrders)
}

// order is a commit that PostgreSQL has acknowledged.
type order struct {
	at   float64 // Unix seconds
	wait float64 // milliseconds
}

func (r *recovery) orders() (orders []order, _ error) {
	text, err := os.ReadFile(filepath.Join(r.dir, "orders"))
	var next order
	for line := range strings.Lines(string(text)) {
		if at, err := strconv.ParseFloat(strings.TrimSpace(line), 64); err == nil {
			next.at = at
		} else if _, err := fmt.Sscanf(line, "Time: %f ms", &next.wait); err == nil {
			orders = append(orders, next)
		}
	}
	if err == nil && len(orders) == 0 {
		err = fmt.Errorf("no order was placed: %.200q", text)
	}
	return orders, err
}

// longestWait runs a script, and returns the longest wait of a commit meanwhile, in milliseconds.
func (r *recovery) longestWait(ctx context.Context, name, script string) (longest float64, _ error) {
	began := float64(time.Now().UnixMilli()) / 1000
	took, err := r.timed(ctx, script)
	if err != nil {
		return 0, err
	}
	// A commit that still waits hasn't been printed yet.
	if err := r.do(ctx, `n=$(wc -l <orders); while [ $(wc -l <orders) -lt $((n + 4)) ]; do sleep 0.1; done`); err != nil {
		return 0, err
	}
	orders, err := r.orders()
	for _, o := range orders {
		if o.at >= began {
			longest = max(longest, o.wait)
		}
	}
	r.cfg.Progress("%s: %.0f s, and a commit waited %.0f ms", name, took, longest)
	return longest, err
}

func (r *recovery) compareWaits(ctx context.Context) error {
	first, err := r.longestWait(ctx, "the first backup", `deploy 'backup { continuous = "postgres" }'; protected`)
	if err != nil {
		return err
	}
	r.result.Add("longest wait during the first backup", first, "ms")
	kinds := []struct{ name, script string }{
		{"pg_basebackup", "inside 3 sh -c 'pg_basebackup -c fast -D /tmp/base; rm -r /tmp/base'"},
		{"a later backup", `"$PROGRAM" volume backup now db >&2`},
		{"30 s without a backup", "sleep 30"}, // It is last, so that the restores have a log to replay.
	}
	longest := make([]float64, len(kinds))
	for range r.turns {
		for i, k := range kinds {
			wait, err := r.longestWait(ctx, k.name, k.script)
			if err != nil {
				return err
			}
			longest[i] = max(longest[i], wait)
		}
	}
	r.result.Add("longest wait during "+kinds[0].name, longest[0], "ms")
	r.result.Add("longest wait during "+kinds[1].name, longest[1], "ms")
	r.result.Add("longest wait during "+kinds[2].name, longest[2], "ms")
	return nil
}

// checkCopy fails unless the database on machine 2 is intact.
const checkCopy = "inside 2 pg_amcheck --install-missing --heapallindexed postgres >&2"

func (r *recovery) recoverNode(ctx context.Context) error {
	if err := r.cutPower(ctx); err != nil {
		return err
	}
	orders, err := r.orders()
	if err != nil {
		return err
	}
	// The later restores use the same backup and the same log.
	err = r.do(ctx, `rm -r n3; down() { "$PROGRAM" node status | grep -q 'n3 .* down'; }; retry down
		"$PROGRAM" volume backup list -t '{{with index .Backups 0}}{{.ID}} {{.LogUntil.Format "2006-01-02T15:04:05.999Z07:00"}}{{end}}' db >base
		"$PROGRAM" volume backup password db >password
		mkdir log; "$PROGRAM" volume backup get db latest | tar -xC log --wildcards '*/pg_wal' '*/backup_label'; sync`)
	if err != nil {
		return err
	}
	took, err := r.timed(ctx, `"$PROGRAM" node recover -machine-is-off n3 -accept-loss db_db n3 >recover.log
		answers inside 2`)
	if err != nil {
		return err
	}
	r.add("'node recover' until the database answers", took, "s")
	var last float64
	if err := r.do(ctx, "inside 2 psql -Atc 'SELECT max(at) FROM orders'; protected; "+checkCopy, &last); err != nil {
		return err
	}
	r.result.Add("writes lost", max(0, orders[len(orders)-1].at-last), "s")
	r.result.Note("The recovered database has passed pg_amcheck")
	return nil
}

func (r *recovery) compareRestores(ctx context.Context) error {
	kinds := []struct{ name, script, cleanUp string }{
		{"plain restic with the replay", `read id at <base || :; . ./password
			restic restore --no-lock --no-cache --target plain $id >&2; cp -a log/. plain
			chown -R --reference "$(find plain -name pg_control)" plain
			on 2 run -d --name plain -m 1g --network none -v "$HOME/plain:/var/lib/postgresql" postgres:bench >&2
			answers on 2 exec plain`, "on 2 rm -f plain >&2; rm -r plain; sync"},
		{"'volume restore'", `read id at <base || :
			"$PROGRAM" volume restore -no-undo -accept-loss db_db -at $at db $id >restore.log; answers inside 2`,
			"protected; sync"},
	}
	took := make([][]float64, len(kinds))
	for range r.turns {
		for i, k := range kinds {
			seconds, err := r.timed(ctx, k.script)
			if err == nil {
				err = r.do(ctx, k.cleanUp)
			}
			if err != nil {
				return err
			}
			r.cfg.Progress("%s: %.1f s", k.name, seconds)
			took[i] = append(took[i], seconds)
		}
	}
	var medians []float64
	for i, k := range kinds {
		slices.Sort(took[i])
		medians = append(medians, (took[i][(r.turns-1)/2]+took[i][r.turns/2])/2)
		r.result.Add(k.name+", until the database answers", medians[i], "s")
	}
	r.result.Add("Cube / plain restic", medians[1]/medians[0], "")
	r.result.Note("Plain restic reads the store directly, and its log is already on the disk. Cube's time includes stopping the old database")
	return nil
}
