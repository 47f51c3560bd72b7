package config

import (
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"cube/api"
	"cube/client/core/device"
	"cube/internal/test/docstest"
	"cube/internal/test/released"
)

// card is a fake network with a single address.
type card struct {
	Network
	own    string
	public string
}

func (c card) DefaultAddress() (string, string) { return c.own, c.public }

func TestAddresses(t *testing.T) {
	private, public := card{own: "10.0.0.5"}, card{own: "10.0.0.5", public: "8.8.4.4"}
	onlyPublic := card{own: "8.8.4.4", public: "8.8.4.4"}
	cases := []struct {
		name                  string
		cfg                   Config
		bind, advertise, http string
		refused               string
	}{
		{name: "nothing said", cfg: Config{Network: private}, bind: "0.0.0.0", advertise: "10.0.0.5",
			http: "127.0.0.1:5555"},
		{name: "loopback", cfg: Config{Network: private, Bind: "127.0.0.4"}, bind: "127.0.0.4", advertise: "127.0.0.4",
			http: "127.0.0.4:5555"},
		{name: "private", cfg: Config{Network: private, Bind: "10.0.0.5"}, bind: "10.0.0.5", advertise: "10.0.0.5",
			http: "127.0.0.1:5555"},
		{name: "private and public addresses", cfg: Config{Network: public}, bind: "0.0.0.0", advertise: "10.0.0.5",
			http: "127.0.0.1:5555"},
		{name: "client with both", cfg: Config{Network: public, Client: Client{Enabled: true}}, bind: "10.0.0.5",
			advertise: "10.0.0.5", http: "127.0.0.1:5555"},
		{name: "private one advertised", cfg: Config{Network: public, Advertise: "10.0.0.5"}, bind: "10.0.0.5",
			advertise: "10.0.0.5", http: "127.0.0.1:5555"},
		{name: "public one advertised", cfg: Config{Network: public, Advertise: "8.8.4.4"}, bind: "0.0.0.0",
			advertise: "8.8.4.4",
			http:      "127.0.0.1:5555"},
		{name: "only a public address", cfg: Config{Network: onlyPublic}, bind: "0.0.0.0", advertise: "8.8.4.4",
			http: "127.0.0.1:5555"},
		{name: "public, all", cfg: Config{Network: public, Bind: "0.0.0.0"}, bind: "0.0.0.0",
			advertise: "10.0.0.5", http: "127.0.0.1:5555"},
		{name: "public, named", cfg: Config{Network: public, Bind: "8.8.4.4"}, bind: "8.8.4.4", advertise: "8.8.4.4",
			http: "127.0.0.1:5555"},
		{name: "all said", cfg: Config{Network: private, Bind: "0.0.0.0", Advertise: "10.9.9.9", HTTP: "10.0.0.5:80"},
			bind: "0.0.0.0", advertise: "10.9.9.9", http: "10.0.0.5:80"},
		{name: "no address", cfg: Config{Network: private, Bind: "eth0"}, refused: "must be an IP address"},
		{name: "no port", cfg: Config{Network: private, HTTP: "10.0.0.5"}, refused: "host:port"},
	}
	for _, c := range cases {
		t.Run(c.name, func(t *testing.T) {
			cfg := c.cfg
			cfg.Server.Enabled = !cfg.Client.Enabled
			err := cfg.Complete()
			if c.refused != "" {
				if err == nil || !strings.Contains(err.Error(), c.refused) {
					t.Errorf("got %v, want an error containing %q", err, c.refused)
				}
				return
			}
			if err != nil || cfg.Bind != c.bind || cfg.Advertise != c.advertise || cfg.HTTP != c.http {
				t.Errorf("bind %s, advertise %s, http %s, %v; want %s, %s, %s", cfg.Bind, cfg.Advertise, cfg.HTTP, err,
					c.bind, c.advertise, c.http)
			}
		})
	}
}

func TestPublicAddresses(t *testing.T) {
	for ip, want := range map[string]bool{
		"8.8.8.8": true, "2600::1": true, "10.1.2.3": false, "192.168.0.1": false, "172.16.0.1": false,
		"127.0.0.1":  false,
		"100.64.0.1": false, "192.0.2.2": false, "fd00::2": false, "fe80::1": false, "0.0.0.0": false,
	} {
		if isPublic(net.ParseIP(ip)) != want {
			t.Errorf("isPublic(%s) is not %v", ip, want)
		}
	}
}

func TestConfigFiles(t *testing.T) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write("10-base.hcl", `
name = "n1"
join = ["10.0.0.1"]
server {
  bootstrap_expect = 3
}`)
	write("20-more.hcl", `
datacenter = "fra"
join       = ["10.0.0.2"]
client {
  meta     = { rack = "r1" }
  raw_exec = true
  reserved {
    cpu    = 0.5
    memory = 256
  }
  device "gpu" {
    model      = "A100"
    ids        = ["GPU-2", "GPU-1"]
    attributes = { vendor = "nvidia", memory_gib = 40 }
  }
}`)
	write("30-kvm.hcl", `
server {
  raft_multiplier = 2
}
client {
  device "kvm" {
    count      = 4
    attributes = { path = "/dev/kvm" }
  }
}`)
	var cfg Config
	if err := cfg.LoadConfig(dir); err != nil {
		t.Fatal(err)
	}
	if cfg.Server.RaftMultiplier != 2 {
		t.Errorf("raft_multiplier is %d", cfg.Server.RaftMultiplier)
	}
	if cfg.Name != "n1" || cfg.Datacenter != "fra" || strings.Join(cfg.Join, " ") != "10.0.0.1 10.0.0.2" ||
		!cfg.Server.Enabled || cfg.Server.BootstrapExpect != 3 ||
		!cfg.Client.Enabled || cfg.Client.Meta["rack"] != "r1" || !cfg.Client.RawExec ||
		cfg.Client.Reserved != (api.Resources{CPU: 500, Memory: 256}) {
		t.Errorf("%+v", cfg)
	}
	if want := []device.Block{
		{Type: "gpu", Model: "A100", IDs: []string{"GPU-2", "GPU-1"},
			Attributes: map[string]string{"vendor": "nvidia", "memory_gib": "40"}},
		{Type: "kvm", Count: 4, Attributes: map[string]string{"path": "/dev/kvm"}},
	}; !reflect.DeepEqual(cfg.Client.Devices, want) {
		t.Errorf("devices %+v", cfg.Client.Devices)
	}
	for _, test := range []struct{ text, says string }{
		{"nmae = \"x\"", "bad.hcl:1:1"},
		{"name = ", "bad.hcl:1:"},
		{"server {\n  rebalance {}\n}", "run 'cube rebalance'"},
		{"server {\n  quiet_hours = \"08:00-20:00\"\n}", "run 'cube rebalance'"},
		{"server {\n  node_grace = \"7s\"\n}", "bad.hcl:2: node_grace is a setting of the cluster"},
		{"server {\n  backup {}\n}", "run 'cube settings apply FILE'"},
		{"notify \"ops\" {}", "bad.hcl:1: notify is a setting of the cluster"},
		{"invite = \"typo\"", "bad.hcl:1: invite: "},
		{"client {\n  reserved {\n    cpu = -1\n  }\n}", "must not be negative"},
		{"client {\n  device {\n  }\n}", "bad.hcl:2:10: Missing type for device"},
		{"client {\n  device \"gpu\" {\n    modle = \"x\"\n  }\n}", "bad.hcl:3:5"},
		{"client {\n  device \"gpu\" {\n    count = 1.5\n  }\n}", "bad.hcl:3:13"},
		{"client {\n  device \"gpu\" {\n  }\n}", "client: device \"gpu\": must specify either ids"},
		{"client {\n  device \"gpu\" {\n    count = 1\n    ids = [\"a\"]\n  }\n}", "ids and count cannot"},
		{"client {\n  device \"GPU\" {\n    count = 1\n  }\n}", "must contain only lowercase letters"},
		{"client {\n  device \"gpu\" {\n    ids = [\"a\"]\n  }\n  device \"nic\" {\n    ids = [\"a\"]\n  }\n}",
			"is already used by device \"gpu\""},
		{"client {\n  device \"kvm\" {\n    count = 2\n    attributes = { path = \"dev/kvm\" }\n  }\n}",
			"path must be an absolute path"},
		{strings.Repeat("(", 5000), "bad.hcl:1:17: brackets"},
		{strings.Repeat("a {\n", 5000), "bad.hcl:17:3: brackets"},
		{strings.Repeat("}", 5000) + "((", "bad.hcl:1:1"},
		{"name = \"x${1e10000000}\"", "bad.hcl:1:10: expressions with ${"},
		{"server {\n  raft_multiplier = 1e10000000\n}", "bad.hcl:2:21: numbers"},
		{strings.Repeat("# x\n", 20_000), "bytes"},
	} {
		err := new(Config).LoadConfig(write("bad.hcl", test.text))
		if err == nil || !strings.Contains(err.Error(), test.says) || strings.Contains(err.Error(), "\n") {
			t.Errorf("%.30q gives %v, want one line containing %q", test.text, err, test.says)
		}
	}
	if err := new(Config).LoadConfig(filepath.Join(dir, "none.hcl")); err == nil {
		t.Error("expected an error for a missing file")
	}
	if err := new(Config).LoadConfig("/dev/zero"); err == nil || !strings.Contains(err.Error(), "bytes") {
		t.Errorf("infinite file: %v", err)
	}
}

func TestInvalidConfig(t *testing.T) {
	for says, cfg := range map[string]Config{
		"-server, -client or -dev": {},
		"not a URL: use -join b":   {Client: Client{Enabled: true}, Join: []string{"a:1", "https://b:5555/"}},
		"cannot be used with -dev": {Dev: true, Server: Server{Enabled: true}, Join: []string{"a"}},
		"-bootstrap-expect":        {Client: Client{Enabled: true}, Server: Server{BootstrapExpect: 3}},
		"bootstrap-expect":         {Server: Server{Enabled: true, BootstrapExpect: -1}},
		"raft_multiplier":          {Server: Server{Enabled: true, RaftMultiplier: 11}},
		"invalid name":             {Server: Server{Enabled: true}, Name: "a\x1b[2J"},
	} {
		cfg.Network = card{own: "10.0.0.5"}
		if err := cfg.Complete(); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%+v gives %v, want %q", cfg, err, says)
		}
	}
}

// TestDocumentedConfiguration loads every agent configuration in the documentation.
func TestDocumentedConfiguration(t *testing.T) {
	pages := docstest.Pages(t, "../..")
	var blocks []string
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		blocks = append(blocks, strings.Split(string(text), "```hcl agent\n")[1:]...)
	}
	if len(blocks) == 0 {
		t.Fatal("no configuration found in the docs")
	}
	for _, b := range blocks {
		src, _, _ := strings.Cut(b, "```")
		if err := loadExample(t, src); err != nil {
			t.Errorf("%v in\n%s", err, src)
		}
	}
}

func loadExample(t *testing.T, src string) error {
	path := filepath.Join(t.TempDir(), "agent.hcl")
	if err := os.WriteFile(path, []byte(src), 0o600); err != nil {
		t.Fatal(err)
	}
	cfg := Config{Network: card{own: "10.0.0.4"}}
	if err := cfg.LoadConfig(path); err != nil {
		return err
	}
	return cfg.Complete()
}

func TestReleasedConfiguration(t *testing.T) {
	released.CheckExamples(t, "agent_files.txtar", func(_, text string) error { return loadExample(t, text) })
	released.CheckNames(t, "agent_keys.txt", released.HCLKeys(reflect.TypeFor[configFile]()))
}

func TestReservedIsMergedByKey(t *testing.T) {
	var cfg Config
	path := filepath.Join(t.TempDir(), "agent.hcl")
	for _, setting := range []string{"cpu = 0.5", "memory = 256", "memory = 512"} {
		if err := os.WriteFile(path, []byte("client {\n  reserved { "+setting+" }\n}"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := cfg.LoadConfig(path); err != nil {
			t.Fatal(err)
		}
	}
	if want := (api.Resources{CPU: 500, Memory: 512}); cfg.Client.Reserved != want {
		t.Errorf("got %+v, want %+v", cfg.Client.Reserved, want)
	}
}
