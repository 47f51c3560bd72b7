//go:build integration && long

package e2e

import (
	"context"
	"crypto/tls"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"cube/api"
	"cube/api/rest"
	"cube/internal/test/cost"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

var span = flag.Duration("span", time.Hour, "how long TestHour works; at least 30m")

const (
	hourEdge = "127.0.177.1"
	// hourRound paces the work, so that a fast machine doesn't reach the ceilings.
	hourRound = 20 * time.Second
)

// TestHour gives three servers an hour of deployments, visits, cron runs, previews, backups, renewals and reboots, and
// checks that all that they use levels off. Only n3 reboots, so the leader n1, its edge process and the follower s2
// keep all that they leak. What takes days to expire is left to TestYear in internal/test/cubetest.
func TestHour(t *testing.T) {
	if onOwnMachine(t, fmt.Sprint("-span=", *span), fmt.Sprint("-test.timeout=", *span+20*time.Minute)) {
		return
	}
	h := newHour(t)
	var series cost.Series
	for end, next := time.Now().Add(*span), time.Tick(hourRound); time.Now().Before(end); {
		h.work()
		<-next
		series = append(series, h.usage())
	}
	series.Check(t, "the hour", hourLevel())
	h.checkWork()
	h.checkEdgeGoroutines()
}

// hourLevel has a ceiling for all that Cube keeps for more than an hour.
func hourLevel() cost.Level {
	level := cost.Level{
		Slack: cost.Counts{"rows": 3, "files": 4, "bytes": 64 << 10, "Docker": 2, "goroutines": 2, "open files": 2,
			"resident": 4 << 20,
			"heap":     1 << 20, // for recent events, audit entries, requests and charts
		},
		Ceilings: cost.Counts{},
	}
	rounds := float64(*span/hourRound + 1)
	for _, name := range []string{"n1", "s2", "n3"} {
		for kind, most := range (cost.Counts{
			"bytes: %s/server/raft.db":       64 << 20,
			"bytes: %s/client/state.db":      1 << 20, // It doubles when its free pages are too scattered.
			"bytes: %s/server/audit":         rounds * (8 << 10),
			"files: %s/server/images":        10 + 2*rounds,
			"bytes: %s/server/images":        16<<20 + rounds*(8<<10),
			"files: %s/client/docker":        320, // Stale links are swept after 256 starts.
			"files: %s/client/logs":          20 + 8*rounds,
			"bytes: %s/client/logs":          rounds * (8 << 10),
			"bytes: %s/client/history.jsonl": rounds * (4 << 10),
		}) {
			level.Ceilings[fmt.Sprintf(kind, name)] = most
		}
	}
	return level
}

// hour is the cluster of TestHour.
type hour struct {
	*fleet
	apis           []*rest.Client // of n1 and s2; each new client would leave an idle connection
	visitor        *http.Client
	project, store string
	edgePID        int
	round          int
	certificates   map[string]bool // the serial numbers that visitors have seen
	cronRuns       map[string]bool // those that have completed
	clusterBackups map[string]bool
}

func newHour(t *testing.T) *hour {
	ca := newPebble(t, false)
	ca.inject(renewSoon)
	newPebbleZone(t).point("web.test", hourEdge)
	const node = "debug = true\nclient {\nimage_gc { interval = \"10s\" }\n}\n"
	edge := fmt.Sprintf("edge {\nhttp_port = %d\nhttps_port = %d\n}\n", pebbleHTTPPort, pebbleTLSPort)
	h := &hour{project: t.TempDir(), store: t.TempDir(),
		fleet:        newAlone(t, hourEdge, "-config", write(t, "n1.hcl", node+edge)),
		certificates: map[string]bool{}, cronRuns: map[string]bool{}, clusterBackups: map[string]bool{}}
	h.addServer("s2", "-config", write(t, "s2.hcl", "debug = true\n"))
	h.addServer("n3", "-client", "-config", write(t, "n3.hcl", node))
	waittest.Eventually(t, "all servers vote", generous, h.voters)
	h.apis = []*rest.Client{h.api(0), h.api(1)}
	h.applySettings(ca.settings + patientSettings +
		fmt.Sprintf("backup {\nto = %q\nevery = \"1m\"\nkeep = 2\n}\n", h.store))
	h.does("node", "edge", "-allow", "n1")
	h.does("namespace", "set", "review", "-previews", "2", "-preview-domain", "pr.localhost")
	h.visitor = &http.Client{Timeout: patience, Transport: &http.Transport{ForceAttemptHTTP2: true,
		TLSClientConfig: &tls.Config{RootCAs: ca.roots},
		DialContext: func(ctx context.Context, network, addr string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, hourEdge+addr[strings.Index(addr, ":"):])
		}}}

	copyHello(t, h.project)
	h.put("Dockerfile", "FROM scratch\nCOPY hello /hello\nCOPY round /round\nENTRYPOINT [\"/hello\"]\n")
	h.does("run", h.task("db", "n1", helloImage,
		"volume \"db\" {\ndestination = \"/data\"\nbackup {\nevery = \"2m\"\nkeep = 2\n}\n}"))
	h.does("run", h.task("worker", "n3", helloImage))
	h.does("run", h.task("report", "n1", helloImage, `type = "batch"`, `periodic { crons = ["* * * * *"] }`,
		`args = ["-listen", "none", "-lines", "10", "-exit-after", "0s"]`))
	h.edgePID = int(h.number(`(\d+)`, h.read(edgeFile(h.servers[0], "pid"))))
	return h
}

// renewSoon makes the CA suggest a renewal in about a minute.
func renewSoon(w http.ResponseWriter, r *http.Request) bool {
	if !strings.Contains(r.URL.Path, "/renewalInfo/") {
		return false
	}
	suggestRenewal(w, time.Now().Add(30*time.Second))
	return true
}

func (h *hour) addServer(name string, flags ...string) {
	p := &process{name: name, bind: fmt.Sprint("127.0.177.", len(h.servers)+1), dir: h.t.TempDir(),
		log: &lockedBuffer{}, args: append(flags, "-server", "-join", hourEdge)}
	h.servers = append(h.servers, p)
	p.start(h.t)
}

const helloImage = `image = "` + helloimage.Tag + `"`

// task writes a task file, and returns its path.
func (h *hour) task(name, node string, lines ...string) string {
	return h.put(name+".hcl", fmt.Sprintf("task %q {\nconstraint {\nattribute = \"node.name\"\nvalue = %q\n}\n%s\n}\n",
		name, node, strings.Join(lines, "\n")))
}

func (h *hour) put(name, text string) string {
	path := filepath.Join(h.project, name)
	h.check(os.WriteFile(path, []byte(text), 0o644))
	return path
}

func (h *hour) read(path string) string {
	h.t.Helper()
	text, err := os.ReadFile(path)
	h.check(err)
	return string(text)
}

func (h *hour) check(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatalf("round %d: %v", h.round, err)
	}
}

// number returns the first group of a pattern.
func (h *hour) number(pattern, text string) float64 {
	h.t.Helper()
	match := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if match == nil {
		h.t.Fatalf("found no %s in %.1000s", pattern, text)
	}
	n, err := strconv.ParseFloat(match[1], 64)
	h.check(err)
	return n
}

func (h *hour) work() {
	h.round++
	round := fmt.Sprint("r", h.round)
	const site = "port \"http\" { to = 8080 }\nroute \"web.test\" {}\nupdate { min_healthy_time = \"0s\" }"
	h.put("round", round)
	h.does("run", h.task("web", "n1", "build {}", site))
	h.comesToSay(generous, round, "exec", "web", "--", "/hello", "-listen=none", "-exit-after=0s", "-print=/round")
	h.visit(fmt.Sprint("https://web.test:", pebbleTLSPort))
	h.does("logs", "web")

	h.does("run", "-namespace", "review", "-preview", round,
		h.task("web", "n1", helloImage, site, `volume "uploads" { destination = "/data" }`))
	h.visit(fmt.Sprintf("http://%s-web.pr.localhost:%d", round, pebbleHTTPPort))
	h.does("namespace", "delete", "review--"+round)

	h.comesToSay(generous, "", "task", "dispatch", "report") // It is refused during the run of a full minute.
	switch h.round % 3 {
	case 1:
		h.check(os.WriteFile(filepath.Join(h.servers[0].dir, "client/volumes/db_db/round"), []byte(round), 0o644))
		h.does("volume", "backup", "now", "db_db")
		h.says(0, round, "volume", "backup", "get", "db_db", "latest", "round")
	case 2:
		h.reboot()
	}
	h.observe()
}

// visit makes twenty connections.
func (h *hour) visit(url string) {
	for range 20 {
		waittest.Eventually(h.t, url+" is served", generous, func() error {
			defer h.visitor.CloseIdleConnections()
			response, err := h.visitor.Get(url)
			if err != nil {
				return err
			}
			defer response.Body.Close()
			if body, err := io.ReadAll(response.Body); err != nil || response.StatusCode != http.StatusOK {
				return fmt.Errorf("got %s, %.200q, %v", response.Status, body, err)
			}
			if response.TLS != nil {
				h.certificates[response.TLS.PeerCertificates[0].SerialNumber.String()] = true
			}
			return nil
		})
	}
}

// reboot kills the agent and the container of n3, and waits until both are back.
func (h *hour) reboot() {
	worker := func() string { return strings.TrimSpace(docker(h.t, "ps", "-q", "--filter", "label=cube.job=worker")) }
	n3 := h.servers[2]
	n3.end(h.t, syscall.SIGKILL)
	docker(h.t, "kill", worker())
	n3.start(h.t)
	waittest.Eventually(h.t, "n3 is back", generous, func() error {
		if worker() == "" {
			return fmt.Errorf("the worker isn't running:\n%s", h.does("status", "worker"))
		}
		return nil
	})
	h.does("task", "restart", "worker") // Otherwise so many kills would count as a crash loop, with growing delays.
}

// observe notes the results of the work that runs on a schedule.
func (h *hour) observe() {
	runs, _, err := h.apis[0].ListJobs(h.t.Context(), api.Query{Prefix: "report"})
	h.check(err)
	for _, run := range runs {
		if run.Status == api.JobComplete {
			h.cronRuns[run.Name] = true
		}
	}
	backups, err := filepath.Glob(h.store + "/*.state")
	h.check(err)
	for _, name := range backups {
		h.clusterBackups[name] = true
	}
}

func (h *hour) usage() cost.Counts {
	used := cost.Counts{}
	for _, table := range []string{"jobs", "allocations", "evaluations", "deployments", "namespaces", "nodes",
		"volumes", "routes", "services"} {
		var rows []json.RawMessage
		h.check(json.Unmarshal([]byte(download(h.t, h.apis[0], "/v1/"+table)), &rows))
		used["rows: "+table] = float64(len(rows))
	}
	used.AddDisk(h.t, "store", h.store, 0)
	// restic spreads its packs over 256 directories, which come one by one and then stay.
	h.check(filepath.WalkDir(h.store, func(path string, _ fs.DirEntry, _ error) error {
		if filepath.Base(filepath.Dir(path)) == "data" && len(filepath.Base(path)) == 2 {
			used["files: store"]--
		}
		return nil
	}))
	for _, p := range h.servers {
		used.AddDisk(h.t, p.name, p.dir, 2)
	}
	for _, list := range []string{"container ls -a", "image ls", "volume ls", "network ls"} {
		used["Docker: "+list] = float64(len(strings.Fields(docker(h.t, strings.Fields(list+" -q")...))))
	}
	for i, p := range h.servers[:2] {
		heap := download(h.t, h.apis[i], "/debug/pprof/heap?debug=1&gc=1")
		metrics := download(h.t, h.apis[i], "/v1/metrics")
		used["heap: "+p.name] = h.number(`# HeapAlloc = (\d+)`, heap)
		used["goroutines: "+p.name] = h.number(`\ngo_goroutines (\d+)`, metrics)
		used["rows: metrics of "+p.name] = float64(strings.Count(metrics, "\n"))
		h.addProcess(used, p.name, p.cmd.Process.Pid)
	}
	h.addProcess(used, "edge", h.edgePID)
	return used
}

func (h *hour) addProcess(used cost.Counts, name string, pid int) {
	used.AddOpenFiles(h.t, name, pid)
	used["resident: "+name] = 1024 * h.number(`RssAnon:\s+(\d+)`, h.read(fmt.Sprintf("/proc/%d/status", pid)))
}

func (h *hour) checkWork() {
	for work, got := range map[string]int{
		"rounds":                 h.round,
		"scheduled runs":         len(h.cronRuns) - h.round,
		"backups of the cluster": len(h.clusterBackups),
		"certificates":           len(h.certificates),
	} {
		h.t.Logf("%5d %s", got, work)
		if want := int(span.Minutes() / 2); got < want {
			h.t.Errorf("%s should have at least %d %s", *span, want, work)
		}
	}
}

// checkEdgeGoroutines ends the edge process, which only shows its goroutines when it crashes.
func (h *hour) checkEdgeGoroutines() {
	h.servers[0].end(h.t, syscall.SIGKILL) // It would start another one.
	h.check(syscall.Kill(h.edgePID, syscall.SIGQUIT))
	waittest.Eventually(h.t, "the edge process has ended", generous, func() error {
		if open, _ := os.ReadDir(fmt.Sprintf("/proc/%d/fd", h.edgePID)); len(open) > 0 {
			return fmt.Errorf("it has %d open files", len(open))
		}
		return nil
	})
	stacks := h.read(edgeFile(h.servers[0], "edge.log"))
	n := strings.Count(stacks, "\ncreated by ") - strings.Count(stacks, "\ncreated by runtime.")
	h.t.Logf("the edge process has %d goroutines", n)
	if n == 0 || n > 60 {
		h.t.Errorf("want 1 to 60 goroutines, got:\n%s", stacks)
	}
}
