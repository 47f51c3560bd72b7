package cli

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"time"
)

// HasDisplay reports whether a browser opened on this machine would be visible to the user.
func (m *Meta) HasDisplay() bool {
	if m.Getenv("SSH_CONNECTION") != "" {
		return false
	}
	if runtime.GOOS == "darwin" || runtime.GOOS == "windows" {
		return true
	}
	return m.Getenv("DISPLAY") != "" || m.Getenv("WAYLAND_DISPLAY") != ""
}

// RemoteBrowserHint says how to open the web UI from a machine that has no browser.
func RemoteBrowserHint(address, uiURL string) string {
	if uiURL != "" {
		return "No browser available. Open " + uiURL +
			" on your computer and enter the code that follows '#code=' in the link"
	}
	forward := strings.TrimPrefix(address, "127.0.0.1:") + ":" + address
	return "No browser available. On your computer, run 'ssh -N -L " + forward + " THIS-MACHINE' and open the link. If the link has expired, get a new code with 'cube ui -code'"
}

// OpenBrowser opens a link that contains a secret. On Linux and macOS, any user can read a process's arguments, so the
// link must not be passed on the command line.
func OpenBrowser(ctx context.Context, link string) error {
	switch runtime.GOOS {
	case "windows":
		return exec.CommandContext(ctx, "rundll32", "url.dll,FileProtocolHandler", link).Run()
	case "darwin":
		script := exec.CommandContext(ctx, "osascript", "-")
		script.Stdin = strings.NewReader("open location " + strconv.Quote(link))
		return script.Run()
	}
	return openThroughRedirect(ctx, link)
}

// openThroughRedirect opens a temporary URL that redirects to link. The URL only accepts requests from the current
// user's processes. The function returns once the browser has visited the URL. A private HTML file would be simpler,
// but browsers installed with Snap can't read it.
func openThroughRedirect(ctx context.Context, link string) error {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	path := "/" + rand.Text() // Requests from web pages also come from this user, so use an unguessable path.
	fromThisUser := func(r *http.Request) bool {
		return ConnectionOwner(r.RemoteAddr, l.Addr().String()) == strconv.Itoa(os.Geteuid())
	}
	done := make(chan struct{}, 1)
	server := &http.Server{ReadHeaderTimeout: 5 * time.Second}
	server.SetKeepAlivesEnabled(false)
	server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != path || !fromThisUser(r) {
			http.Error(w, "To sign in, open the link printed by 'cube ui'.", http.StatusForbidden)
			return
		}
		w.Header().Set("Location", link)
		w.Header().Set("Cache-Control", "no-store")
		w.Header().Set("Content-Length", "0")
		w.WriteHeader(http.StatusSeeOther)
		_ = http.NewResponseController(w).Flush() // If this fails, the user still has the printed link.
		select {
		case done <- struct{}{}:
		default:
		}
	})
	go server.Serve(l)
	defer server.Close()

	// xdg-open may not exit before the browser does, so the browser must not depend on this process or its terminal.
	opener := exec.Command("xdg-open", "http://"+l.Addr().String()+path)
	detach(opener)
	if err := opener.Start(); err != nil {
		return err
	}
	failed := make(chan error, 1)
	go func() {
		if err := opener.Wait(); err != nil {
			failed <- fmt.Errorf("xdg-open: %w", err)
		}
	}()
	select {
	case <-done:
		return nil
	case err := <-failed:
		return err
	case <-ctx.Done():
		return errors.New("timed out waiting for the browser to load the page")
	}
}

// ConnectionOwner returns the user ID of the client side of a local IPv4 connection, or "" if it is unknown.
func ConnectionOwner(client, server string) string {
	const established = "01"                 // Linux reports root as the owner of connections that have been closed.
	table, _ := os.ReadFile("/proc/net/tcp") // If the connection table can't be read, no connection is trusted.
	for line := range strings.Lines(string(table)) {
		f := strings.Fields(line)
		if len(f) < 8 {
			continue
		}
		local, remote, state, uid := f[1], f[2], f[3], f[7]
		sameConnection := local == procAddress(client) && remote == procAddress(server)
		if sameConnection && state == established {
			return uid
		}
	}
	return ""
}

// procAddress formats an address the way it appears in /proc/net/tcp.
func procAddress(address string) string {
	a, err := netip.ParseAddrPort(address)
	if err != nil || !a.Addr().Is4() {
		return ""
	}
	return fmt.Sprintf("%08X:%04X", binary.NativeEndian.Uint32(a.Addr().AsSlice()), a.Port())
}
