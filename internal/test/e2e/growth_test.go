//go:build integration

package e2e

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/coreos/go-oidc/v3/oidc/oidctest"

	"cube/api"
	"cube/internal/test/hello/helloimage"
	"cube/internal/test/waittest"
)

// growingFleet is a cluster whose machines know nothing but their own ports, and whom to join.
type growingFleet struct {
	*fleet
	zone     *pebbleZone
	idToken  string
	messages lockedBuffer
	machines int // how many there have been
}

// TestSettingsOutliveEveryMachine applies the settings once to a single machine, grows to three, and replaces each.
func TestSettingsOutliveEveryMachine(t *testing.T) {
	if onOwnMachine(t) {
		return
	}
	f := &growingFleet{fleet: &fleet{t: t}, zone: newPebbleZone(t)}
	t.Cleanup(f.close)
	chat := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(&f.messages, r.Body)
	}))
	t.Cleanup(chat.Close)
	f.addMachine()
	f.learnID()
	f.applySettings(directoryStore(t.TempDir()) + newPebble(t, true).settings + f.startIssuer() +
		fmt.Sprintf("notify \"ops\" {\nurl = %q\non = [\"all\"]\n}\n", chat.URL))
	f.does("access", "grant", "ci:sub=shop", "viewer")
	f.everythingWorks("alone")

	f.addMachine()
	f.addMachine()
	for range 3 {
		old := f.servers[0]
		old.end(t, syscall.SIGKILL)
		f.servers = f.servers[1:]
		f.comesToSay(generous, "", "node", "remove", "-force", "-yes", old.name)
		f.addMachine()
		f.everythingWorks("after-" + old.name)
	}
}

func (f *growingFleet) addMachine() {
	f.machines++
	edge := write(f.t, "edge.hcl", fmt.Sprintf("edge {\nhttp_port = %d\nhttps_port = %d\n}\n", pebbleHTTPPort,
		pebbleTLSPort))
	p := &process{name: fmt.Sprint("m", f.machines), bind: fmt.Sprint("127.0.177.", f.machines), log: &lockedBuffer{},
		dir: filepath.Join(f.t.TempDir(), "data"), args: []string{"-server", "-client", "-config", edge}}
	if len(f.servers) > 0 {
		p.args = append(p.args, "-join", f.servers[0].bind)
	}
	f.servers = append(f.servers, p)
	p.start(f.t)
	waittest.Eventually(f.t, p.name+" is ready", generous, func() error { return f.nodesReady(len(f.servers)) })
	waittest.Eventually(f.t, p.name+" votes", generous, f.voters)
}

// startIssuer starts a provider for pipelines, and returns its block.
func (f *growingFleet) startIssuer() string {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		f.t.Fatal(err)
	}
	provider := &oidctest.Server{Algorithms: []string{oidc.ES256},
		PublicKeys: []oidctest.PublicKey{{PublicKey: key.Public(), KeyID: "k", Algorithm: oidc.ES256}}}
	server := httptest.NewServer(provider)
	f.t.Cleanup(server.Close)
	provider.SetIssuer(server.URL)
	f.idToken = oidctest.SignIDToken(key, "k", oidc.ES256, fmt.Sprintf(
		`{"iss": %q, "aud": "cube.test", "sub": "shop", "exp": %d}`, server.URL, time.Now().Add(time.Hour).Unix()))
	return fmt.Sprintf("oidc \"ci\" {\nissuer = %q\naudience = \"cube.test\"\n}\n", server.URL)
}

// everythingWorks expects a backup, a sign-in, and a certificate and a message for a new job.
func (f *growingFleet) everythingWorks(job string) {
	f.t.Helper()
	f.says(0, "Verified backup", "operator", "backup", "now")
	if _, err := f.up().ExchangeIDToken(f.t.Context(), api.IDTokenExchange{IDToken: f.idToken},
		api.WriteMeta{}); err != nil {
		f.t.Errorf("%s: %v", job, err)
	}
	host := job + ".test"
	f.zone.point(host, f.servers[len(f.servers)-1].bind)
	f.does("task", "run", "-detach", write(f.t, "site.hcl", fmt.Sprintf(
		"task %q {\ncount = 0\nimage = %q\nport \"http\" {}\nroute %q {}\n}\n", job, helloimage.Tag, host)))
	awaitText(f.t, "the webhook", "Job "+job+":", f.messages.String)
	waittest.Eventually(f.t, host+" has a certificate", generous, func() error {
		routes, _, err := f.up().ListRoutes(f.t.Context(), api.Query{})
		for _, r := range routes {
			if r.Job == job && !r.Certificate.NotAfter.IsZero() {
				return nil
			}
		}
		return errors.Join(err, errors.New(f.does("route", host)))
	})
}
