package console

import (
	"context"
	"io"
	"path"
	"sync"
	"time"

	"cube/api"
	"cube/client/core/runner"
	"cube/client/driver"
)

// dialPortTimeout only expires if the program has stopped accepting connections.
const dialPortTimeout = 30 * time.Second

// forwardPort connects a session to a port until the instance closes the connection or ctx is done.
func forwardPort(ctx context.Context, v runner.View, port uint16, session *driver.ExecRequest) error {
	dialer, ok := v.Driver.(driver.PortDialer)
	if !ok {
		return api.Errorf(api.CodeNotSupported, "the %s driver can't forward ports", v.Driver.Name())
	}
	dialing, cancel := context.WithTimeout(ctx, dialPortTimeout)
	defer cancel()
	conn, err := dialer.DialPort(dialing, v.Instance, port)
	if err != nil {
		return err
	}
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	var sending sync.WaitGroup
	sending.Go(func() { // The other direction reports errors.
		_, _ = io.Copy(conn, session.Stdin)
		_ = conn.(interface{ CloseWrite() error }).CloseWrite()
	})
	_, err = io.Copy(session.Stdout, conn)
	conn.Close()
	session.Stdin.Close()
	sending.Wait()
	return err
}

// These scripts implement api.CopyRequest with the instance's own programs. $1 is the path.
const (
	copyOutScript = `if [ -d "$1" ]; then exec tar -cf - -C "$1" .; fi
exec tar -chf - -C "${1%/*}/" "./${1##*/}"`
	copyInScript = `if [ -d "$1" ]; then exec tar -xof - -C "$1"; fi
t=$(mktemp -d "${1%/}.XXXXXX") || exit
trap 'rm -rf "$t"' EXIT
mkdir "$t/in" && tar -xvof - -C "$t/in" >"$t/list" && read -r top <"$t/list" || exit
case $top in . | ./) top= ;; esac
mv "$t/in/$top" "$1"`
)

// copyFiles carries out a copy. If the driver can't reach the instance's files, it runs tar in the instance.
func copyFiles(ctx context.Context, v runner.View, r api.CopyRequest, session *driver.ExecRequest) (int, error) {
	var why error
	if copier, ok := v.Driver.(driver.Copier); ok {
		why = copier.Copy(ctx, v.Instance, r, session.Stdin, session.Stdout)
		if why == nil || api.CodeOf(why) != api.CodeNotSupported {
			return 0, why
		}
	}
	script := copyOutScript
	if r.In {
		script = copyInScript
	}
	if !path.IsAbs(r.Path) {
		r.Path = "./" + r.Path
	}
	// The request's environment is left out, since it could run other programs than the audit log says.
	code, err := v.Driver.Exec(ctx, v.Instance, &driver.ExecRequest{Command: []string{"sh", "-c", script, "sh", r.Path},
		Stdin: session.Stdin, Stdout: session.Stdout, Stderr: session.Stderr})
	if code == driver.ExecNotFound && why != nil {
		err = api.Errorf(api.CodeNotSupported, "the image needs sh and tar, because %w", why)
	}
	return code, err
}
