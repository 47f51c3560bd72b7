package cubetest

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"cube/api"
	"cube/internal/test/memnet"
	"cube/internal/test/tier"
)

// administrator types commands for the settings of a cluster with a chat server.
type administrator struct {
	*operator
	chat *chatServer
}

func withAdministrator(t *testing.T, servers int, test func(administrator)) {
	memnet.Bubble(t, func(t *testing.T) {
		c, chat := newNotifyCluster(t, servers, func(*Agent) {})
		a := administrator{&operator{Cluster: c, dir: t.TempDir()}, chat}
		c.Servers[0].check(os.Mkdir(a.store(), 0o700))
		test(a)
	})
}

func (a administrator) save(name, text string) string {
	path := filepath.Join(a.dir, name)
	a.Servers[0].check(os.WriteFile(path, []byte(text), 0o600))
	return path
}

// types returns the output of a command, which must have the texts and must not have the webhook's secret.
func (a administrator) types(code int, line string, want ...string) string {
	a.t.Helper()
	s := a.cube(line)
	text := s.out + s.err
	lacks := slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(text, w) })
	if s.code != code || lacks || strings.Contains(text, webhookSecret) {
		a.t.Fatalf("cube %s: exit code %d, want %d and %q:\n%s", line, s.code, code, want, text)
	}
	return s.out
}

func (a administrator) applies(code int, text string, want ...string) {
	a.t.Helper()
	a.types(code, "settings apply "+a.save("cluster.hcl", text), want...)
}

func (a administrator) backupBlock() string { return fmt.Sprintf("backup { to = %q }\n", a.store()) }

func notifyBlock(name, url string) string {
	return fmt.Sprintf("notify %q {\n url = %q\n on = [\"deployment-started\"]\n}\n", name, url)
}

// storedFiles describes everything in the store.
func (a administrator) storedFiles() string {
	entries, err := os.ReadDir(a.store())
	a.Servers[0].check(err)
	return fmt.Sprint(entries)
}

func TestSettingsChangeAsAWhole(t *testing.T) {
	withAdministrator(t, 3, func(a administrator) {
		good := a.backupBlock() + notifyBlock("ops", webhookURL("ops"))
		a.chat.setFault("ops", respondWith(http.StatusNotFound))
		a.applies(1, good, `notify "ops": a test message failed: HTTP 404`, "Nothing was changed")
		if shown := a.types(0, "settings show"); strings.Contains(shown, "backup") {
			t.Errorf("a refused file has changed the settings:\n%s", shown)
		}
		a.chat.setFault("ops", nil)
		a.applies(1, good+`backup { to = "/no/such/disk" }`, "the directory does not exist")
		a.types(0, "settings apply -plan "+a.save("cluster.hcl", good), `+ notify "ops"`, `url: "<sensitive>"`)
		a.applies(0, good, "+ backup", "Applied")
		a.types(0, "operator backup now", "Verified")

		a.applies(0, a.types(0, "settings show", `url = "<sensitive>"`), "No changes")
		kept := a.backupBlock() + `notify "ops" { on = ["all"] }`
		a.applies(0, kept, `on: ["deployment-started"] => ["all"]`)
		a.applies(1, strings.Replace(kept, "ops", "other", 1), `notify "other": set url`)
		a.applies(0, good)

		old := a.Leader()
		old.Crash()
		a.Submit(fakeTask("web", "count = 0"))
		a.chat.accepts("ops", time.Minute, "This is a test", "Job web:")
		a.types(0, "operator backup now", "Verified")
		if strings.Contains(string(saveSnapshot(a.t, a.Cluster).content), webhookSecret) {
			a.t.Error("the state has the URL in plain text")
		}

		without := a.save("cluster.hcl", notifyBlock("ops", webhookURL("ops")))
		a.types(1, "settings apply "+without, "- backup", "-accept-loss "+a.store())
		a.types(0, "settings apply -json -accept-loss "+a.store()+" "+without, `"Kind": "removed"`)
		a.types(1, "operator backup now", "no store")
		a.types(0, "audit -json -action settings.apply", "removed backup", "accept-loss", "added notify ops")
	})
}

func TestPartialFileDropsNoCredentialUnasked(t *testing.T) {
	withAdministrator(t, 1, func(a administrator) {
		a.Leader().Configure(api.Settings{
			Webhooks: []api.Webhook{{Name: "ops", URL: "https://chat.test/a", On: []api.NotifyEvent{"all"}}},
			OIDC:     []api.OIDCProvider{{Name: "work", Issuer: "https://id.test", ClientID: "a", ClientSecret: "b"}},
			ACME: api.ACMESettings{Enabled: new(false), EABKeyID: "a", EABKey: "b2xk",
				DNS: []api.DNSProvider{{Domain: "shop.test", Provider: "cloudflare", Token: "a"}}}})
		edited := regexp.MustCompile(`eab_key += .*`).ReplaceAllString(a.types(0, "settings show"), `eab_key = "bmV3"`)
		a.applies(0, edited, "eab_key", "Applied")

		const flags = "-accept-loss notify/ops -accept-loss acme/eab_key -accept-loss dns/shop.test -accept-loss oidc/work"
		partial := a.save("cluster.hcl", a.backupBlock())
		a.types(0, "settings apply -plan "+partial, "Needs -accept-loss oidc/work")
		a.types(1, "settings apply "+partial, "The file replaces all settings", "'cube settings show'", flags)
		a.types(0, "settings apply "+flags+" "+partial, "Applied")
	})
}

func TestOnlyThePrintedPlanIsApplied(t *testing.T) {
	withAdministrator(t, 1, func(a administrator) {
		a.beforeRequest = func(r *http.Request) {
			if r.URL.Path == "/v1/operator/settings" {
				a.Leader().Configure(api.Settings{Scheduling: api.SchedulingSettings{NodeGrace: "9s"}})
			}
		}
		a.applies(1, a.backupBlock(), "changed in the meantime")
		a.beforeRequest = nil
		a.applies(0, a.backupBlock(), "node_grace", "Applied")
	})
}

func TestWebhookKeepsItsMessagesWhenItsURLChanges(t *testing.T) {
	withAdministrator(t, 1, func(a administrator) {
		a.applies(0, notifyBlock("ops", webhookURL("old")))
		a.chat.setFault("old", respondWith(http.StatusGone))
		a.Submit(fakeTask("web", "count = 0"))
		time.Sleep(time.Minute)
		a.applies(0, notifyBlock("ops", webhookURL("new")), `url: "<sensitive>" => "<sensitive>"`)
		a.chat.accepts("new", time.Minute, "This is a test", "Job web:")
	})
}

func TestRestoredClusterIsSilentDuringTheHold(t *testing.T) {
	tier.Slow(t)
	withAdministrator(t, 1, func(a administrator) {
		a.applies(0, a.backupBlock()+notifyBlock("ops", webhookURL("ops")))
		a.types(0, "operator backup now")
		key := a.save("key", a.types(0, "operator recovery-key"))
		lost := a.Servers[0]
		lost.Crash()
		lost.Wipe()
		clear(a.stateChecker.states)
		lost.Return()
		a.Leader()
		before, store := a.storedFiles(), a.save("store.hcl", a.backupBlock())

		a.types(1, "operator backup restore -yes latest", "use -settings")
		a.types(0, "operator backup list -settings "+store, "with another key")
		a.types(0, "operator backup list -recovery-key "+key+" -settings "+store, "other")
		a.types(1, "operator backup restore -yes -settings "+store+" latest", "use -recovery-key")
		a.types(0, "operator backup restore -hold -recovery-key "+key+" -settings "+store+" latest", "on hold")
		a.Submit(fakeTask("web", "count = 0"))
		a.types(1, "operator backup now", "on hold")
		a.types(1, "operator notify test", "on hold")
		a.applies(0, a.types(0, "settings show")+notifyBlock("new", webhookURL("new"))+
			`acme { directory = "https://127.0.0.1:1/dir" }`)
		time.Sleep(2 * time.Hour)
		if after := a.storedFiles(); after != before || len(a.chat.received("ops"))+len(a.chat.received("new")) != 1 {
			a.t.Fatalf("the store went from %s to %s, and the chat got %v", before, after, a.chat.requests)
		}

		a.types(0, "operator resume -yes", "successor")
		a.chat.accepts("ops", time.Minute, "This is a test", "Job web:")
		time.Sleep(time.Second)
		if a.storedFiles() == before {
			a.t.Error("the successor wrote no backup")
		}
	})
}
