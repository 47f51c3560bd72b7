//go:build integration && long

package e2e

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"cube/api"
	"cube/internal/lib/signal"
	"cube/internal/test/waittest"
)

const examplesDir = "../../../website/examples/"

// example is a task file of website/examples, and the way to use its program.
type example struct {
	job, file string
	images    map[string]string // for each variable, the image without its tag
	// seamless is the variable whose image can be updated without a failed write, if there is one.
	seamless string
	prepare  func(*trio) // runs after the first deployment
	// write and read are shell scripts. The first stores the record $ID, and the second prints all records.
	write, read string
	inside      bool // whether the scripts run in a task, and not outside the cluster

	stored []string // the records whose writes succeeded
}

const (
	shopCurl = "curl -fsS -m 30 --connect-to ::10.77.0.1:80 http://shop.localhost"
	blogCurl = "curl -fsS -m 30 --connect-to ::10.77.0.2:80 -b /run/cookies -c /run/cookies"
	blogURL  = " http://blog.localhost"
	psql     = "PGPASSWORD=elephant PGCONNECT_TIMEOUT=10 psql -h patroni -U postgres -Atc "
	etcdctl  = "etcdctl --endpoints etcd:2379 "
)

func examples() []*example {
	return []*example{{
		job: "shop", file: "django/shop.hcl", seamless: "image",
		images: map[string]string{"image": "shop", "postgres_image": "postgres", "redis_image": "redis"},
		write:  shopCurl + "/orders -d name=$ID",
		read:   shopCurl + "/orders?shipped=1", // only the worker marks an order as shipped
	}, {
		job: "blog", file: "wordpress/compose.yaml",
		images: map[string]string{"WORDPRESS_IMAGE": "wordpress", "MARIADB_IMAGE": "mariadb"},
		prepare: func(c *trio) {
			c.router.sh(c.t, "%s", blogCurl+" -m 200"+blogURL+"/wp-admin/install.php?step=2 -d weblog_title=Blog "+
				"-d user_name=ann -d admin_password=pw -d admin_password2=pw -d admin_email=ann@example.com\n"+
				blogCurl+blogURL+"/wp-login.php -d log=ann -d pwd=pw\n"+
				blogCurl+blogURL+"/wp-admin/admin-ajax.php?action=rest-nonce >/run/nonce")
		},
		// An upload is a row in the database and a file in the other volume.
		write: blogCurl + blogURL + `/?rest_route=/wp/v2/media -H "X-WP-Nonce: $(cat /run/nonce)" -d $ID ` +
			`-H "Content-Type: text/plain" -H "Content-Disposition: attachment; filename=$ID.txt"`,
		read: blogCurl + blogURL + `'/?rest_route=/wp/v2/media&_fields=source_url&per_page=100&page=[1-5]' | ` +
			`grep -o 'http:[^"]*' | tr -d '\\' | xargs ` + blogCurl,
	}, {
		job: "etcd", file: "etcd/etcd.hcl", inside: true,
		images: map[string]string{"etcd_image": "etcd"},
		write:  etcdctl + "put records/$ID 1",
		read:   etcdctl + "get --prefix records/",
	}, {
		job: "patroni", file: "patroni/patroni.hcl", inside: true,
		images: map[string]string{"image": "patroni"},
		write:  psql + `"CREATE TABLE IF NOT EXISTS records (id text); INSERT INTO records VALUES ('$ID')"`,
		read:   psql + "'TABLE records'",
	}, {
		job: "redis", file: "redis/redis.hcl", inside: true,
		images: map[string]string{"redis_image": "redis"},
		prepare: func(c *trio) {
			c.does("task", "exec", "redis", "--", "bash", "-c",
				"timeout 100 redis-cli --cluster-yes --cluster create {0,1,2}.redis.cube.internal:6379")
		},
		write: "timeout 20 redis-cli -c -h redis set $ID 1 | grep -x OK",
		read:  "timeout 20 redis-cli --cluster call redis:6379 keys '*'",
	}}
}

// TestExamples runs website/examples with the real programs. No record that a program has accepted may be lost in an
// update, a crash or a power cut. The examples share one cluster, which needs the whole machine, so this test is not
// parallel.
func TestExamples(t *testing.T) {
	c := newTrio(t)
	for name, value := range map[string]string{"shop-db-password": "pony", "shop-secret-key": "key",
		"blog-password": "poetry", "patroni-password": "elephant"} {
		c.setSecret(0, name, value)
	}
	c.does("task", "run", write(t, "client.hcl", `task "client" {
  image = "cube/etcd:1"
  args  = ["sleep", "infinity"]
}`))
	all := examples()
	stage := func(name string, step func(*trio, *example)) {
		var running sync.WaitGroup
		for _, e := range all {
			running.Go(func() {
				t.Run(e.job+"/"+name, func(t *testing.T) {
					own := c.in(t)
					defer own.explainFailure(e)
					step(own, e)
					own.verify(e)
				})
			})
		}
		running.Wait()
		if t.Failed() {
			t.FailNow()
		}
	}
	stage("deploy", func(c *trio, e *example) {
		c.deploy(e, func(string) bool { return false })
		if e.prepare != nil {
			e.prepare(c)
		}
	})
	stage("update", (*trio).update)
	stage("crash", (*trio).crash)
	c.cutPower()
	stage("power cut", func(*trio, *example) {})
	t.Run("shop/release, console and dump", func(t *testing.T) { c.in(t).checkShop(all[0]) })
	t.Run("etcd/drain", func(t *testing.T) { c.in(t).drain(all[2]) })
	t.Run("redis/move", func(t *testing.T) { c.in(t).move(all[4]) })
}

// drain stops a member of etcd, because it has a volume on the node. The other two must go on.
func (c *trio) drain(etcd *example) {
	defer c.explainFailure(etcd)
	for _, job := range []string{"shop", "blog", "patroni"} {
		c.cube("task", "stop", "-detach", job) // It is missing if only this example runs.
	}
	c.cube("node", "drain", "-force", "n1")
	waittest.Eventually(c.t, "etcd has two members left", generous, func() error {
		if now := c.of(etcd.job); len(now) != 2 {
			return errors.New(names(now))
		}
		return nil
	})
	c.verify(etcd)
	c.does("node", "eligibility", "-enable", "n1")
}

// move takes a member of the Redis Cluster to a fourth machine. The others must find it at its old address.
func (c *trio) move(redis *example) {
	defer c.explainFailure(redis)
	c.verify(redis)
	invitation := strings.TrimSpace(c.does("node", "invite", "-t", "{{.Invitation}}"))
	n4 := &process{name: "n4", dir: filepath.Join(c.t.TempDir(), "n4"), log: &lockedBuffer{},
		args: []string{"-client", "-join", "10.77.0.1", "-invite", invitation}}
	c.bootOne(n4, 4)
	c.loadImages([]*process{n4}, "redis")
	waittest.Eventually(c.t, "n4 is ready", generous, func() error { return c.nodesReady(4) })

	failures := c.whileWriting(redis, func() {
		c.does("volume", "move", "-to", "n4", "data_redis.1")
		waittest.Eventually(c.t, "the member has moved", generous, func() error {
			if now := c.of(redis.job); len(now) != 3 || len(placedOn(now, "n4")) != 1 {
				return errors.New(names(now))
			}
			return nil
		})
	})
	c.t.Log("writes that failed during the move:", failures)
	c.verify(redis)
}

// deploy runs an example. The variables for which updated returns true name version 2 of their images.
func (c *trio) deploy(e *example, updated func(variable string) bool) {
	c.t.Helper()
	args := []string{"task", "run", "-timeout", "4m"}
	for variable, image := range e.images {
		tag := 1
		if updated(variable) {
			tag = 2
		}
		args = append(args, "-var", fmt.Sprintf("%s=cube/%s:%d", variable, image, tag))
	}
	c.t.Log(c.does(append(args, examplesDir+e.file)...))
}

func (c *trio) update(e *example) {
	if e.seamless != "" {
		onlyApp := func(variable string) bool { return variable == e.seamless }
		if err := c.whileWriting(e, func() { c.deploy(e, onlyApp) }); err != nil {
			c.t.Errorf("writes failed during the update of the app:\n%v", err)
		}
	}
	before := c.of(e.job)
	if err := c.whileWriting(e, func() { c.deploy(e, func(string) bool { return true }) }); err != nil {
		c.t.Logf("%d writes failed while the databases restarted", strings.Count(err.Error(), "write of "))
	}
	if !slices.ContainsFunc(c.of(e.job), func(a *api.Allocation) bool { return !includes(before, a.ID) }) {
		c.t.Error("the update replaced no instance")
	}
}

// crash kills all of the example's containers at once.
func (c *trio) crash(e *example) {
	before := c.of(e.job)
	for _, a := range before {
		c.hostOf(a).sh(c.t, "docker kill $(docker ps -qf label=cube.alloc=%s)", a.ID)
	}
	waittest.Eventually(c.t, "all instances have restarted", generous, func() error {
		for _, a := range before {
			now, _, err := c.up().Allocation(c.t.Context(), a.ID, api.Query{})
			if err != nil || now.Restarts <= a.Restarts {
				return fmt.Errorf("%s has not restarted: %v", a.Name, err)
			}
		}
		return nil
	})
}

// verify waits until the example takes a write, returns all records and is reported as healthy.
func (c *trio) verify(e *example) {
	c.t.Helper()
	waittest.Eventually(c.t, "a write succeeds", generous, func() error { return c.store(e) })
	waittest.Eventually(c.t, fmt.Sprint("all ", len(e.stored), " records are there"), generous, func() error {
		out, err := c.script(e, e.read)
		return errors.Join(err, missingRecords(e, out))
	})
	waittest.Eventually(c.t, "all instances are healthy", generous, func() error {
		for _, a := range c.of(e.job) {
			if a.Health != api.HealthHealthy {
				return fmt.Errorf("%s is %s", a.Name, a.Health)
			}
		}
		return nil
	})
}

func missingRecords(e *example, text string) error {
	missing := slices.DeleteFunc(slices.Clone(e.stored), func(id string) bool { return strings.Contains(text, id) })
	if len(missing) > 0 {
		return fmt.Errorf("%d of %d records are missing, such as %s", len(missing), len(e.stored), missing[0])
	}
	return nil
}

// checkShop checks what only the Django example has.
func (c *trio) checkShop(e *example) {
	out := c.does("task", "exec", "-fresh", "shop/web", "--", "python", "manage.py", "shell", "-c",
		"from django.db.migrations.recorder import MigrationRecorder as r; "+
			"print('applied', r.Migration.objects.filter(app='shop').count(), 'time')")
	if !strings.Contains(out, "applied 1 time") {
		c.t.Errorf("the migration must be applied once: %s", out)
	}
	c.does("task", "run", "-var", "postgres_image=cube/postgres:1", examplesDir+"django/dump.hcl")
	c.does("task", "dispatch", "shop-dump")
	waittest.Eventually(c.t, "the dump has all orders", generous, func() error {
		var found string
		for _, p := range c.servers {
			dumps, _ := filepath.Glob(p.dir + "/client/volumes/*dumps*/*.dump") // the pattern is valid
			for _, dump := range dumps {
				found += p.host.sh(c.t, "docker run -i --rm --network none cube/postgres:1 pg_restore -f - <%s", dump)
			}
		}
		return missingRecords(e, found)
	})
}

// whileWriting stores one record after another during the action, and returns the errors.
func (c *trio) whileWriting(e *example, action func()) (failures error) {
	ctx, stop := context.WithCancel(c.t.Context())
	var writer sync.WaitGroup
	defer writer.Wait()
	defer stop()
	writer.Go(func() {
		for ctx.Err() == nil {
			failures = errors.Join(failures, c.store(e))
			signal.Pause(ctx, 500*time.Millisecond)
		}
	})
	action()
	return
}

func (c *trio) store(e *example) error {
	id := strings.ToLower(rand.Text())
	if out, err := c.script(e, "ID="+id+"; "+e.write); err != nil {
		return fmt.Errorf("write of %s at %s: %w %s", id, time.Now().Format(time.TimeOnly), err, out)
	}
	e.stored = append(e.stored, id)
	return nil
}

func (c *trio) script(e *example, script string) (string, error) {
	if e.inside {
		return c.said(0, "", "task", "exec", "client", "--", "sh", "-c", script)
	}
	return c.router.try("%s", script)
}

func (c *trio) explainFailure(e *example) {
	if !c.t.Failed() {
		return
	}
	for _, command := range [][]string{{"task", "status"}, {"task", "timeline"}, {"task", "logs", "-tail", "30"}} {
		_, out := c.cube(append(command, e.job)...)
		c.t.Log(out)
	}
}

// trio is a cluster of three machines. Each is a server, a client and an edge, and has a disk.
type trio struct{ *site }

func newTrio(t *testing.T) *trio {
	t.Helper()
	c := newBareTrio(t)
	c.loadImages(c.servers, "shop", "postgres", "redis", "wordpress", "mariadb", "etcd", "patroni")
	return c
}

// newBareTrio is like newTrio, but its machines have no images.
func newBareTrio(t *testing.T) *trio {
	t.Helper()
	c := &trio{&site{fleet: &fleet{t: t}, router: newRouter(t)}}
	key := write(t, "bootstrap-key", rand.Text()+rand.Text())
	dir := t.TempDir()
	for i := 1; i <= 3; i++ {
		name := fmt.Sprint("n", i)
		c.servers = append(c.servers, &process{name: name, dir: filepath.Join(dir, name), log: &lockedBuffer{},
			args: []string{"-server", "-client", "-edge", "-bootstrap-expect", "3",
				"-bootstrap-key", key, "-join", "10.77.0.1", "-join", "10.77.0.2"}})
	}
	t.Cleanup(c.logFailure)
	c.boot()
	return c
}

// in returns the same cluster for a subtest.
func (c *trio) in(t *testing.T) *trio {
	return &trio{&site{fleet: &fleet{t: t, servers: c.servers}, router: c.router}}
}

func (c *trio) boot() {
	c.t.Helper()
	for i, p := range c.servers {
		c.bootOne(p, i+1)
	}
	waittest.Eventually(c.t, "all nodes are ready", generous, func() error { return c.nodesReady(3) })
}

func (c *trio) bootOne(p *process, number int) {
	c.t.Helper()
	p.host = c.router.attach(c.t, p.name, number)
	p.host.disk, p.bind = p.dir+"-docker", p.host.ip
	awaitText(c.t, "Docker's log", "API listen on", p.host.startDocker(c.t).String)
	p.start(c.t)
}

func (c *trio) cutPower() {
	c.t.Helper()
	for _, p := range c.servers {
		p.host.halt()
	}
	// The kernel removes a dead machine's cable a little later. The new machines get new MAC addresses.
	c.router.sh(c.t, "while ip link show type veth | grep -q .; do sleep 0.05; done; ip neighbor flush dev lan")
	c.boot()
}

// loadImages copies images of .ci/example-images to the machines, and adds a version 2 of each.
func (c *trio) loadImages(machines []*process, names ...string) {
	c.t.Helper()
	var images []string
	for _, name := range names {
		images = append(images, "cube/"+name+":1")
	}
	c.loadTagged(machines, images...)
}

// loadTagged is like loadImages for images with their tags.
func (c *trio) loadTagged(machines []*process, images ...string) {
	c.t.Helper()
	archive := filepath.Join(c.t.TempDir(), "images.tar")
	save := exec.Command("docker", "save", "-o", archive)
	save.Args = append(save.Args, images...)
	if out, err := save.CombinedOutput(); err != nil {
		c.t.Fatalf("%v: %s\nTo build the images, run: make tools", err, out)
	}
	var loading sync.WaitGroup
	errs := make([]error, len(machines))
	for i, p := range machines {
		loading.Go(func() {
			_, errs[i] = p.host.try(`docker load -i %s
				for image in %s; do printf 'FROM %%s\nENV VERSION=2' $image | docker build -qt ${image%%:*}:2 -; done`,
				archive, strings.Join(images, " "))
		})
	}
	loading.Wait()
	if err := errors.Join(errs...); err != nil {
		c.t.Fatal(err)
	}
}

func (c *trio) hostOf(a *api.Allocation) *machine {
	return c.servers[slices.IndexFunc(c.servers, func(p *process) bool { return p.name == a.NodeName })].host
}
