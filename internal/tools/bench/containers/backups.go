package containers

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/internal/tools/bench/result"
)

// volumeLoad is a program that writes to a volume without a backup block. Its script creates the file ready once it
// has its initial data.
type volumeLoad struct{ name, script string }

func volumeLoads() []volumeLoad {
	uploads := func(count int) string {
		return fmt.Sprintf(`python3 -c "
import os, time
for i in range(256): os.makedirs(str(i), exist_ok=True)
for i in range(%d): open(f'{i %% 256}/{i}', 'wb').write(os.urandom(1000))
open('ready', 'w')
while True: open(f'0/{time.time()}', 'wb').write(os.urandom(50000)); time.sleep(1)"`, count)
	}
	return []volumeLoad{
		{"an idle volume", "echo data >ready; sleep infinity"},
		{"a SQLite file", `python3 -c "
import os, sqlite3, time
db = sqlite3.connect('app.db', isolation_level=None)
db.executescript('PRAGMA journal_mode=WAL; CREATE TABLE t AS SELECT randomblob(1000) AS b;'
	+ 'INSERT INTO t SELECT randomblob(1000) FROM t;' * 16)
open('ready', 'w')
while True: db.execute('INSERT INTO t VALUES (randomblob(1000))'); time.sleep(0.05)"`},
		{"a busy MariaDB", `MARIADB_DATABASE=shop MARIADB_USER=shop MARIADB_PASSWORD=bench entrypoint mariadbd &
			until mariadb shop -e 'CREATE TABLE t (id serial, b blob) SELECT random_bytes(1000) b FROM seq_1_to_100000'
			do sleep 1; done; touch ready
			while echo 'INSERT t (b) VALUES (random_bytes(1000));'; do sleep 0.01; done | mariadb shop`},
		{"200,000 uploads", uploads(200_000)},
		{fewUploads, uploads(2000)}, // This one stays for measureHistory.
	}
}

const (
	storeAddress = "10.77.0.254:9000"
	fewUploads   = "2,000 uploads"
	// keptAfterAMonth is the most that thinning leaves of a volume that changes all the time.
	keptAfterAMonth = 73
)

// backupTrial is a cluster of one machine, whose store counts its requests.
type backupTrial struct {
	trial
	store    http.Server
	requests atomic.Int64
	volume   string // of the current load
}

// BackupOptions describes a run of Backups.
type BackupOptions struct {
	Image  string        // in the host's Docker, with MariaDB and Python
	Rclone string        // an absolute path
	Window time.Duration // how long to watch each volume
	Only   string        // a part of the names of the volumes to watch
}

// Backups measures what the default backups lose and cost. It needs root and restic.
func Backups(ctx context.Context, cfg Config, o BackupOptions) (*result.Result, error) {
	return withPrograms(ctx, cfg, func(ctx context.Context, cfg Config, program, hello string) (*result.Result, error) {
		var t backupTrial
		t.trial = trial{system: system{name: "Cube", program: program}, cfg: cfg, result: result.New("backups")}
		defer t.store.Close()
		t.result.Note("One agent is server and client. Its CPU time includes restic, and all that an idle agent does")
		steps := []step{func(ctx context.Context) error { return t.startWithBucket(ctx, o.Image, o.Rclone) }}
		loads := slices.DeleteFunc(volumeLoads(), func(l volumeLoad) bool { return !strings.Contains(l.name, o.Only) })
		if len(loads) == 0 {
			return nil, fmt.Errorf("no volume's name contains %q", o.Only)
		}
		for i, load := range loads {
			steps = append(steps, func(ctx context.Context) error { return t.startLoad(ctx, i, load) },
				func(ctx context.Context) error { return t.watchBackups(ctx, load.name, o.Window) })
		}
		if loads[len(loads)-1].name == fewUploads {
			steps = append(steps, func(ctx context.Context) error { return t.measureHistory(ctx, o.Window) })
		}
		return t.result, t.run(ctx, hello, steps...)
	})
}

func (t *backupTrial) startWithBucket(ctx context.Context, image, rclone string) error {
	var listener net.Listener
	err := inNetworkOf(t.router, func() (err error) {
		listener, err = net.Listen("tcp", storeAddress)
		return err
	})
	if err != nil {
		return err
	}
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: "127.0.0.1:9001"})
	proxy.Transport = &http.Transport{DisableCompression: true, MaxIdleConnsPerHost: 16,
		DialContext: func(_ context.Context, _, to string) (net.Conn, error) { return dialFrom(t.router, to) }}
	proxy.ErrorLog = log.New(io.Discard, "", 0) // Cube cancels requests that it no longer needs.
	t.store.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.requests.Add(1)
		proxy.ServeHTTP(w, r)
	})
	go t.store.Serve(listener) // Backups closes it.
	serve := fmt.Sprintf(`mkdir -p s3/bucket
		exec %q serve s3 s3 --addr 127.0.0.1:9001 --dir-cache-time 5ms --auth-key bench,bench-secret`, rclone)
	err = errors.Join(t.router.Daemon("rclone", serve), t.saveImage(ctx, image),
		t.machines[0].Daemon("agent", soloScript))
	if err != nil {
		return err
	}
	return t.onServer(ctx, soloPrelude+`docker load -i image >&2; docker tag `+image+` load:bench
		ready() { "$PROGRAM" node status | grep -q ' ready'; }; retry ready
		printf '%s\n' 'backup {' 'to = "http://`+storeAddress+`/bucket"' 'access_key_id = "bench"' \
			'secret_access_key = "bench-secret"' '}' >bucket.hcl
		"$PROGRAM" settings apply bucket.hcl >&2`)
}

// startLoad replaces the previous load. The interval follows from the last two backups, so it makes those.
func (t *backupTrial) startLoad(ctx context.Context, number int, load volumeLoad) error {
	script, _ := json.Marshal("cd /var/lib/mysql; " + load.script) // A string can't fail.
	job := fmt.Sprint("load", number)
	t.volume = "data_" + job
	return t.onServer(ctx, soloPrelude+fmt.Sprintf(`[ %[1]d = 0 ] || "$PROGRAM" stop load$((%[1]d - 1)) >&2
		"$PROGRAM" run - >&2 <<'END'
		task %[2]q {
			image = "load:bench"
			args  = ["bash", "-c", %[3]s]
			resources { memory = 1024 }
			volume "data" { destination = "/var/lib/mysql" }
		}
END
		until docker exec $(docker ps -q -f name=%[2]s) test -e /var/lib/mysql/ready; do sleep 1; done
		for _ in 1 2; do retry "$PROGRAM" volume backup now %[4]s >&2; done`, number, job, script, t.volume))
}

// readJSON decodes what a command of Cube's prints.
func (t *backupTrial) readJSON(ctx context.Context, command string, into any) error {
	out, _, err := t.machines[0].Sh(ctx, "./cli "+command+" -json "+t.volume)
	if err != nil {
		return err
	}
	return json.Unmarshal([]byte(out), into)
}

func (t *backupTrial) watchBackups(ctx context.Context, name string, window time.Duration) error {
	cube := func() float64 {
		all := processes(t.machines[0])
		return cpuSeconds(append(all["cube"], all["restic"]...))
	}
	began, cpu, requests := time.Now(), cube(), t.requests.Load()
	var age, forecast time.Duration
	for time.Since(began) < window {
		var status []struct{ Backups []api.VolumeBackupStatus }
		if err := errors.Join(sleep(ctx, 2*time.Second), t.readJSON(ctx, "volume status", &status)); err != nil {
			return err
		}
		if len(status) != 1 || len(status[0].Backups) != 1 {
			return fmt.Errorf("%s has no backups", name)
		}
		store := status[0].Backups[0]
		age = max(age, time.Since(api.Latest(store.LastGood, store.Unchanged)))
		forecast = max(forecast, store.Lag)
	}
	took := time.Since(began)
	t.add(name+": most that a dead disk would lose", age.Seconds(), "s")
	t.add(name+": the forecast of that", forecast.Seconds(), "s")
	t.add(name+": CPU time", 100*(cube()-cpu)/took.Seconds(), "% of a core")
	t.add(name+": requests", float64(t.requests.Load()-requests)/took.Minutes(), "/min")

	var list api.VolumeBackupList
	err := t.readJSON(ctx, "volume backup list", &list)
	var longest time.Duration
	for _, b := range list.Backups {
		if b.Time.After(began) {
			longest = max(longest, b.Paused)
		}
	}
	t.add(name+": longest pause", float64(longest.Milliseconds()), "ms")
	return err
}

// measureHistory compares a volume that has its first backups with one that has as many as it will ever keep. A
// rehearsal stands for a restore, which would begin a new history.
func (t *backupTrial) measureHistory(ctx context.Context, window time.Duration) error {
	backUp := `"$PROGRAM" volume backup now ` + t.volume + " >&2"
	restore := `"$PROGRAM" volume backup rehearse ` + t.volume + " -- true >&2"
	prune := fmt.Sprintf(`oldest=$("$PROGRAM" volume backup list %[1]s -t '{{range .Backups}} {{.ID}}{{end}}')
		"$PROGRAM" volume backup expire %[1]s ${oldest##* } >&2`, t.volume) // as happens every hour
	var took [2][2]time.Duration
	for turn := range took {
		history := fmt.Sprintf("for _ in $(seq %d); do %s; done; %s", turn*keptAfterAMonth, backUp, prune)
		if err := t.onServer(ctx, soloPrelude+history); err != nil {
			return err
		}
		for i, script := range []string{backUp, restore} {
			began := time.Now()
			if err := t.onServer(ctx, soloPrelude+"for _ in 1 2 3; do "+script+"; done"); err != nil {
				return err
			}
			took[turn][i] = time.Since(began) / 3
		}
	}
	for i, name := range []string{"a backup with a full check", "a restore"} {
		t.add(name+" without a history", took[0][i].Seconds(), "s")
		t.add(name+" with a month's history", took[1][i].Seconds(), "s")
	}
	return t.watchBackups(ctx, fewUploads+" with a month's history", window)
}
