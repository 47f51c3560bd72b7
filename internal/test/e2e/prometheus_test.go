//go:build integration

package e2e

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/agent/server/network/certificates/certtest"
	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
	"cube/website"
)

const (
	monitoredServer = "127.0.193.1"
	monitoredClient = "127.0.193.2"
	prometheusAddr  = "127.0.193.3:9090"
)

const monitoredTask = `
task "web" {
  image = %q
  count = 2
  port "http" {}
  route "shop.test" { tls = "shop" }
  resources { memory = 32 }
}
`

// prometheusProgram returns the path of prometheus or promtool. It prefers the copy that .ci/install unpacks.
func prometheusProgram(t *testing.T, name string) string {
	t.Helper()
	unpacked, _ := filepath.Abs(filepath.Join("..", "..", "..", "bin", "prometheus", "usr", "bin", name))
	for _, candidate := range []string{unpacked, name} {
		if path, err := exec.LookPath(candidate); err == nil {
			return path
		}
	}
	t.Fatalf("%s is not installed: run .ci/install", name)
	return ""
}

func promtool(t *testing.T, stdin string, args ...string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), prometheusProgram(t, "promtool"), args...)
	cmd.Stdin = strings.NewReader(stdin)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", strings.Join(args, " "), err, out)
	}
}

func readRepositoryFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("..", "..", "..", path))
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func TestAlertRules(t *testing.T) {
	t.Parallel()
	const tests = "website/monitoring/alerts_test.yml"
	promtool(t, "", "test", "rules", filepath.Join("..", "..", "..", tests))
	for _, m := range regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(website.AlertRules(), -1) {
		if !strings.Contains(readRepositoryFile(t, tests), "alertname: "+m[1]+"\n") {
			t.Errorf("no test makes %s fire", m[1])
		}
		if !strings.Contains(readRepositoryFile(t, "website/docs/guides/monitor.md"), "| `"+m[1]+"` |") {
			t.Errorf("monitor.md doesn't list %s", m[1])
		}
	}
}

const monitoredVolume = `task "db" {
  image = %q
  volume "data" {
    destination = "/data"
    backup { pause = false }
  }
}`

// TestPrometheus follows monitor.md with a server, a separate client and a real Prometheus. The cluster has backups,
// a certificate and a problem, so that it exports every metric.
func TestPrometheus(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	server := &process{name: "s1", bind: monitoredServer, dir: filepath.Join(t.TempDir(), "data"), log: &lockedBuffer{},
		args: []string{"-server"}}
	f := &fleet{t: t, servers: []*process{server}}
	server.start(t)
	t.Cleanup(f.close)
	f.applySettings(directoryStore(t.TempDir()))
	f.comesToSay(generous, "last verified", "cluster", "status")
	f.join("n1", monitoredClient)
	f.learnID()
	if _, err := f.up().SetCertificate(t.Context(), "shop", certtest.SelfSigned(t, 90*24*time.Hour, "shop.test"),
		api.WriteMeta{}); err != nil {
		t.Fatal(err)
	}
	f.does("task", "run", "-detach", write(t, "web.hcl", fmt.Sprintf(monitoredTask, helloimage.Tag)))
	f.does("task", "run", "-detach", write(t, "db.hcl", fmt.Sprintf(monitoredVolume, helloimage.Tag)))
	f.does("task", "run", "-detach", write(t, "big.hcl", "task \"big\" {\nimage = \""+helloimage.Tag+
		"\"\nresources { cpu = 900 }\n}"))
	page := readRepositoryFile(t, "website/docs/guides/monitor.md")
	_, setup, _ := strings.Cut(page, "## Set up Prometheus")
	dir := f.startPrometheus(setup)

	for _, query := range []string{
		`count(up) == 2 and sum(up{instance="s1", cube_role="server"} or up{instance="n1", cube_role="client"}) == 2`,
		`cube_task_instances_healthy{instance="s1", job="cube", namespace="default", job_name="web", task="web"} == 2`,
		`count(0 < cube_instance_memory_bytes{instance="n1", job_name="web", slot=~"0|1"} < 32 * 2^20) == 2`,
		`cube_problems{kind="not-placed", name="big"} and on (name) ALERTS{alertname="CubeError"}`,
		`cube_instance_cpu_seconds_total{instance="n1", job_name="web", slot="1"} > 0`,
		`count(process_resident_memory_bytes > 0 and go_goroutines > 0 and cube_gossip_probe_seconds_count > 0) == 2`,
		`cube_raft_log_write_seconds_sum > 0 and cube_raft_commit_seconds_sum > 0 and cube_raft_apply_seconds_sum > 0`,
	} {
		f.prometheusFinds(query)
	}
	for _, query := range dashboardQueries(t, filepath.Join(dir, "cube-dashboard.json")) {
		f.prometheusFinds(query)
	}
	for _, name := range metricNames(website.AlertRules() + website.Dashboard()) {
		f.prometheusFinds(name)
	}
	waittest.Eventually(f.t, "all rules have been evaluated", 50*time.Second, func() error {
		var loaded struct {
			Groups []struct {
				Rules []struct{ Name, Health, LastError string }
			}
		}
		if err := askPrometheus("rules", &loaded); err != nil || len(loaded.Groups) != 1 {
			return fmt.Errorf("%+v, %v", loaded, err)
		}
		for _, rule := range loaded.Groups[0].Rules {
			if rule.Health != "ok" {
				return fmt.Errorf("%+v", rule)
			}
		}
		return nil
	})

	for _, target := range []string{"server=s1", "node=n1"} {
		text := download(t, f.up(), "/v1/metrics?"+target)
		promtool(t, text, "check", "metrics")
		for _, m := range regexp.MustCompile(`# TYPE (cube_\w+)`).FindAllStringSubmatch(text, -1) {
			if !strings.Contains(page, "`"+m[1]+"`") {
				t.Errorf("monitor.md doesn't list %s", m[1])
			}
		}
	}
}

// startPrometheus runs the page's commands in a new directory, which it returns, and starts Prometheus with the page's
// configuration. It only changes the server's address and adds shorter intervals.
func (f *fleet) startPrometheus(page string) (dir string) {
	t := f.t
	dir = t.TempDir()
	config := "global: {scrape_interval: 2s, evaluation_interval: 1s}\n"
	for _, b := range blocks(page) {
		if b.language == "yaml" {
			config += strings.ReplaceAll(b.text, "10.0.0.1", monitoredServer)
			continue
		}
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", b.text)
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "CUBE_ADDR="+f.up().Address(),
			"PATH="+filepath.Dir(binary)+":"+os.Getenv("PATH"))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", b.text, err, out)
		}
	}
	if err := os.WriteFile(filepath.Join(dir, "prometheus.yml"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	promtool(t, "", "check", "config", filepath.Join(dir, "prometheus.yml"))
	log := &lockedBuffer{}
	cmd := exec.CommandContext(t.Context(), prometheusProgram(t, "prometheus"), "--config.file", dir+"/prometheus.yml",
		"--storage.tsdb.path", dir+"/data", "--web.listen-address", prometheusAddr)
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		cmd.Wait() // The end of the test's context has killed the process.
		if t.Failed() {
			t.Logf("end of the log of Prometheus:\n%s", tail(log.String(), 20))
		}
	})
	return dir
}

func askPrometheus(path string, data any) error {
	resp, err := (&http.Client{Timeout: patience}).Get("http://" + prometheusAddr + "/api/v1/" + path)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer := struct {
		Error string
		Data  any
	}{Data: data}
	if err := json.NewDecoder(resp.Body).Decode(&answer); err != nil || answer.Error != "" {
		return fmt.Errorf("%s: %s (%v)", resp.Status, answer.Error, err)
	}
	return nil
}

// prometheusFinds waits until a query returns at least one series.
func (f *fleet) prometheusFinds(query string) {
	f.t.Helper()
	waittest.Eventually(f.t, "Prometheus finds "+query, 150*time.Second, func() error {
		var data struct{ Result []json.RawMessage }
		if err := askPrometheus("query?query="+url.QueryEscape(query), &data); err != nil || len(data.Result) == 0 {
			return fmt.Errorf("no result (%v)", err)
		}
		return nil
	})
}

// dashboardQueries returns the queries of all panels, with the variables filled in as Grafana would.
func dashboardQueries(t *testing.T, path string) (queries []string) {
	t.Helper()
	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &dashboard)
	}
	variables := strings.NewReplacer("$job", "cube", "$namespace", ".*", "$__rate_interval", "1m")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, variables.Replace(target.Expr))
		}
	}
	if len(queries) == 0 {
		t.Fatalf("the dashboard has no queries: %v", err)
	}
	return queries
}

// metricNames returns the names of all metrics that a text mentions.
func metricNames(text string) []string {
	names := regexp.MustCompile(`\b(cube|go|process)_\w+`).FindAllString(text, -1)
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == "cube_role" })
}
