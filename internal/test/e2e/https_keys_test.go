//go:build integration

package e2e

import (
	"crypto/ecdsa"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"cube/agent/server/core/keyring"
	"cube/agent/server/network/certificates"
	"cube/api"
	"cube/api/rest"
	"cube/fsm"
	"cube/internal/protocol/identity"
	"cube/internal/protocol/rpc"
	"cube/internal/protocol/seal"
	"cube/internal/test/waittest"
)

// saveSnapshot returns the path of a new snapshot. Nothing else, such as its key, may be stored beside it.
func (f *fleet) saveSnapshot() string {
	f.t.Helper()
	dir := f.t.TempDir()
	f.does("operator", "backup", "save", filepath.Join(dir, "cube.snap"))
	if files, err := os.ReadDir(dir); err != nil || len(files) != 1 {
		f.t.Errorf("want only the snapshot, got %v, %v", files, err)
	}
	return filepath.Join(dir, "cube.snap")
}

// savedState returns the state in a snapshot, and the key that decrypts its secrets.
func (f *fleet) savedState(snapshot string) (*fsm.Snapshot, *seal.Key) {
	f.t.Helper()
	file, err := os.Open(snapshot)
	if err != nil {
		f.t.Fatal(err)
	}
	defer file.Close()
	state := fsm.New()
	key, err := seal.ParseRecoveryKey(f.does("operator", "recovery-key"))
	if err := errors.Join(err, state.Restore(file)); err != nil {
		f.t.Fatal(err)
	}
	return state.Snapshot(), key
}

// soughtKey is a key, or a part of one.
type soughtKey struct {
	name, value string
	home        string // the key must appear in places with this name suffix, and nowhere else
}

// edgeTable is the name suffix for edge tables that the test itself has decrypted.
const edgeTable = "table, decrypted"

// keysStaySecret searches for the cluster's own keys in everything that the old and new servers and the edges have
// written or sent.
func (f *httpsFleet) keysStaySecret() {
	snapshot := f.saveSnapshot()
	state, clusterKey := f.savedState(snapshot)
	served := new(certificates.EdgeSets).Get(state, &certificates.Authority{}, clusterKey, true).Certificates
	if len(served) != 8 {
		f.t.Fatalf("the snapshot has %d certificates, want 8", len(served))
	}
	places := map[string]string{}
	for _, node := range f.clients {
		places[node.name+"'s "+edgeTable] = f.savedTable(node, served)
	}
	f.collect(places)
	readTree(places, filepath.Dir(snapshot))

	// These controls confirm that each place was read and has the expected content.
	controls := map[string]string{snapshot: "web.test", "command output": "web.test", "audit log": "recovery",
		"requests to the authority": "web.test", "process arguments": httpsEdge2, "traffic": identity.ProtocolServer}
	// A Raft log only has the hosts for which those servers have ordered a certificate.
	for host, servers := range map[string][]*process{"web.test": f.retired, "resumed.test": f.servers} {
		for _, p := range servers {
			controls[filepath.Join(p.dir, "server", "raft.db")] = host
			controls["log of "+p.name] = "DEBUG"
		}
	}
	for _, p := range slices.Concat(f.servers, f.clients) {
		controls[p.name+"/v1/metrics"] = "cube_build_info"
		controls[p.name+"/debug/pprof/goroutine?debug=2"] = "cube/agent"
	}
	for _, p := range f.clients {
		controls["log of "+p.name] = "DEBUG"
		if places[edgeFile(p, "table")] == "" {
			f.t.Errorf("the table of %s was not read", p.name)
		}
	}
	for place, control := range controls {
		if !reveals(places[place], control) {
			f.t.Errorf("the search did not find the control value %q in %s", control, place)
		}
	}
	for _, key := range slices.Concat(f.clusterKeys(state, clusterKey), f.certificateKeys(served)) {
		f.search(places, key)
	}
}

func (f *httpsFleet) search(places map[string]string, key soughtKey) {
	atHome := false
	for place, data := range places {
		if !reveals(data, key.value) {
			continue
		}
		if key.home != "" && strings.HasSuffix(place, key.home) {
			atHome = true
		} else {
			f.t.Errorf("found %s in %s", key.name, place)
		}
	}
	if key.home != "" && !atHome {
		f.t.Errorf("the search did not find %s in %s, where it belongs", key.name, key.home)
	}
}

// collect adds everything that the agents have written or sent so far.
func (f *httpsFleet) collect(places map[string]string) {
	for _, command := range []string{"route -json", "route web.test", "certificate list -json", "task timeline web",
		"node status -json", "operator trust status -json"} {
		places["command output"] += f.does(strings.Fields(command)...)
	}
	places["audit log"] = f.does("audit", "-json")
	for _, p := range slices.Concat(f.servers, f.clients) {
		socket := fmt.Sprintf("/proc/%d/root/run/cube/%s:5555.sock", p.cmd.Process.Pid, p.bind)
		agent, err := rest.NewClient("unix://" + socket)
		if err != nil {
			f.t.Fatal(err)
		}
		for _, path := range diagnostics() {
			places[p.name+path] = download(f.t, agent, path)
		}
	}
	for _, p := range slices.Concat(f.retired, f.servers, f.clients) {
		readTree(places, p.dir)
		places["log of "+p.name] = p.log.String()
	}
	places["process arguments"] = processArguments()
	places["requests to the authority"] = f.ca.received.String()
	places["traffic"] = f.captured(f.traffic, "127.0.176.99")
	f.t.Logf("searching %d places, with %d bytes of traffic", len(places), len(places["traffic"]))
}

// savedTable waits until an edge has saved all certificates, and returns the file's decrypted content.
func (f *httpsFleet) savedTable(node *process, want []rpc.ServedCertificate) (table string) {
	key, err := stealKey(f.t, node, api.RoleClient).DeriveKey("edge")
	if err != nil {
		f.t.Fatal(err)
	}
	waittest.Eventually(f.t, node.name+" has saved its table", 100*time.Second, func() error {
		sealed, readErr := os.ReadFile(edgeFile(node, "table"))
		plain, err := key.Open("edge routing table", sealed)
		table = string(plain)
		if slices.ContainsFunc(want, func(c rpc.ServedCertificate) bool { return !reveals(table, string(c.Key)) }) {
			return errors.Join(errors.New("a key is missing"), readErr, err)
		}
		return nil
	})
	return table
}

func (f *httpsFleet) clusterKeys(state *fsm.Snapshot, clusterKey *seal.Key) []soughtKey {
	rootDER, err1 := clusterKey.Open("root key", state.Trust().RootKey)
	root, err2 := x509.ParseECPrivateKey(rootDER)
	account, err3 := clusterKey.Open("acme account", state.ACMEAccount(f.ca.directory).SealedKey)
	gossip, err4 := keyring.OpenGossipKeys(state.Trust().Gossip, clusterKey)
	singleUse, err5 := identity.ParseInvitation(f.singleUse)
	reusable, err6 := identity.ParseInvitation(f.reusable)
	if err := errors.Join(err1, err2, err3, err4, err5, err6); err != nil {
		f.t.Fatal(err)
	}
	keys := append(f.pemKey("the ACME account key", account),
		soughtKey{name: "the recovery key", value: string(clusterKey.Bytes())},
		soughtKey{name: "the root key", value: f.scalar(root)},
		// Drop the first character. The servers store a hash of the whole secret, which would count as a leak.
		soughtKey{"the single-use invitation", singleUse.Secret[1:], "process arguments"},
		soughtKey{name: "the reusable invitation", value: reusable.Secret[1:]})
	for _, key := range gossip {
		keys = append(keys, soughtKey{"a gossip key", string(key), identity.FileName})
	}
	return keys
}

func (f *httpsFleet) certificateKeys(served []rpc.ServedCertificate) (keys []soughtKey) {
	for _, c := range served {
		forms := f.pemKey(fmt.Sprint("the private key for ", c.Hosts), c.Key)
		forms[0].home = edgeTable
		keys = append(keys, forms...)
	}
	// The test doesn't know the keys that were replaced by renewals, but all P-256 keys in PKCS #8 share a prefix.
	block, _ := pem.Decode(served[0].Key)
	return append(keys, soughtKey{name: "the start of a private key in DER", value: string(block.Bytes[:36])},
		soughtKey{"the start of a private key in PEM", strings.Split(string(served[0].Key), "\n")[1][:48], edgeTable})
}

// pemKey returns a line from the middle of a private key's text, and the key's secret number.
func (f *httpsFleet) pemKey(name string, text []byte) []soughtKey {
	block, _ := pem.Decode(text)
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		f.t.Fatal(err)
	}
	return []soughtKey{{name: name, value: strings.Split(string(text), "\n")[2]},
		{name: name, value: f.scalar(key.(*ecdsa.PrivateKey))}}
}

func (f *httpsFleet) scalar(key *ecdsa.PrivateKey) string {
	raw, err := key.Bytes()
	if err != nil {
		f.t.Fatal(err)
	}
	return string(raw)
}
