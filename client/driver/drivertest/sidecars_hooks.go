package drivertest

import (
	"errors"
	"strings"

	"cube/api"
	"cube/client/driver"
	"cube/internal/model"
)

// part returns a sidecar config for the run described by c. The sidecar joins the network of the running instance
// identified by the given handle.
func (b *bench) part(c *driver.Config, name string, beside driver.Handle, p Program) *driver.Config {
	b.Helper()
	n := b.next(c, p)
	n.Key = driver.Key{Allocation: c.Key.Allocation, Of: c.Key.Restarts, Part: name}
	n.Ports, n.NetworkOf = nil, beside.Data
	return n
}

// sidecarsAreInstances checks that a sidecar or hook has its own key, exit status and output, and that it does not
// affect the main instance.
func sidecarsAreInstances(b *bench) {
	d, c := b.driver(), b.config(Program{Lines: 1})
	ends := b.watch(d)
	main, _ := b.start(d, c)
	sidecar := b.part(c, "proxy", main, Program{Lines: 2})
	h, at := b.start(d, sidecar)
	if h.Key != sidecar.Key || h.Data == main.Data {
		b.Errorf("sidecar handle = %+v, main handle = %+v; want key %+v and different data", h, main, sidecar.Key)
	}
	if again, atAgain := b.start(d, sidecar); again != h || !atAgain.Equal(at) {
		b.Errorf("second Start = %+v, %v, want %+v, %v", again, atAgain, h, at)
	}
	found := map[driver.Key]driver.Instance{}
	for _, i := range b.list(d) {
		found[i.Handle.Key] = i
	}
	i, j := found[c.Key], found[sidecar.Key]
	bothListed := len(found) == 2 && i.Handle == main && j.Handle == h
	if !bothListed || !j.Running || !hasLabelsOf(j, c) {
		b.Errorf("unexpected instances: %+v", found)
	}
	b.awaitPart(d, h, "out 2\n")
	if out := b.output(d, c.Key.Allocation, api.LogRequest{Stream: "stdout", Tail: -1}); out != lines("out", 1, 1) {
		b.Errorf("unexpected output from the main instance: %q", out)
	}
	b.stop(d, h, "SIGTERM", testTimeout)
	if x := ends.awaitExit(h); x.FinishedAt.IsZero() {
		b.Errorf("unexpected sidecar exit: %+v", x)
	}
	b.remove(d, h)
	if i := b.onlyInstance(d); i.Handle != main || !i.Running {
		b.Errorf("List after the sidecar exited = %+v, want %+v running", i, main)
	}
	out := b.output(d, c.Key.Allocation, api.LogRequest{Stream: "stdout", Tail: -1, Part: "proxy"})
	if !strings.HasPrefix(out, lines("out", 1, 2)) {
		b.Errorf("unexpected saved sidecar output: %q", out)
	}
}

// awaitPart waits for text to appear on a sidecar's or hook's stdout.
func (b *bench) awaitPart(d driver.Driver, h driver.Handle, text string) {
	b.Helper()
	l, err := d.Logs(b.ctx, h.Key.Allocation, api.LogRequest{Stream: "stdout", Tail: -1, Follow: true,
		Part: h.Key.Part})
	if err != nil {
		b.Fatalf("follow the logs of %s: %v", h.Key.Part, err)
	}
	defer l.Close()
	b.await(l, text)
}

// sidecarNeedsRunningMain checks that a sidecar cannot start after the main instance has exited.
func sidecarNeedsRunningMain(b *bench) {
	d, c := b.driver(), b.config(Program{})
	main, _ := b.start(d, c)
	b.stop(d, main, "SIGKILL", 0)
	_, _, err := d.Start(b.ctx, b.part(c, "proxy", main, Program{}), func(string) {})
	var failed *driver.StartError
	if !errors.As(err, &failed) || failed.Failure != model.FailureStart || failed.Permanent {
		b.Errorf("starting a sidecar of a stopped instance returned %v, want a temporary StartError", err)
	}
	b.Logf("got error: %v", err)
	if i := b.onlyInstance(d); i.Handle != main {
		b.Errorf("unexpected instances: %+v", i)
	}
	hook := b.part(c, "migrate", driver.Handle{}, Program{}) // A hook that has its own network can still start.
	b.start(d, hook)
}

func sidecarSharesNetwork(b *bench) {
	d, c := b.driver(), b.config(Program{Serve: true})
	main, _ := b.start(d, c)
	h, _ := b.start(d, b.part(c, "proxy", main, Program{Get: "http://127.0.0.1:8080/healthz", Lines: 1}))
	b.awaitPart(d, h, "ok\n")
	out := b.output(d, c.Key.Allocation, api.LogRequest{Part: "proxy", Tail: -1})
	if !strings.Contains(out, "ok\n") {
		b.Errorf("unexpected sidecar output: %q", out)
	}
}
