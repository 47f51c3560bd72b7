//go:build integration

package logship

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"cube/internal/test/waittest"
)

// rsyslogConfig writes each message's parsed fields to a file.
const rsyslogConfig = `
global(workDirectory="%[1]s" defaultNetstreamDriverCAFile="%[2]s" defaultNetstreamDriverCertFile="%[2]s"
  defaultNetstreamDriverKeyFile="%[2]s" parser.escapeControlCharactersOnReceive="off")
module(load="imtcp" %[3]s)
input(type="imtcp" address="127.0.0.1" port="%[4]s")
template(name="fields" type="string" string="%%pri-text%%|%%timereported:::date-rfc3339%%|%%hostname%%|%[5]s\n")
if $inputname == "imtcp" then action(type="omfile" file="%[1]s/messages" template="fields")
`

// rsyslog is a real syslog server.
type rsyslog struct {
	t            *testing.T
	dir, address string
	cmd          *exec.Cmd
}

func newRsyslog(t *testing.T, certificateFile, options string) *rsyslog {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	s := &rsyslog{t: t, dir: t.TempDir(), address: l.Addr().String()}
	_, port, _ := net.SplitHostPort(s.address)
	config := fmt.Sprintf(rsyslogConfig, s.dir, certificateFile, options, port,
		"%app-name%|%msgid%|%structured-data%|%msg%")
	if err := os.WriteFile(filepath.Join(s.dir, "config"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	s.start()
	t.Cleanup(s.stop)
	return s
}

func (s *rsyslog) start() {
	s.cmd = exec.Command("/usr/sbin/rsyslogd", "-n", "-iNONE", "-f", filepath.Join(s.dir, "config"))
	unpacked, _ := filepath.Abs("../../../../bin/rsyslog")
	if modules, _ := filepath.Glob(unpacked + "/usr/lib/*/rsyslog"); len(modules) > 0 {
		s.cmd = exec.Command(unpacked+"/usr/sbin/rsyslogd", append(s.cmd.Args[1:], "-M", modules[0]+"/")...)
	}
	s.cmd.Stderr = s.t.Output()
	if err := s.cmd.Start(); err != nil {
		s.t.Fatalf("%v: run .ci/install", err)
	}
	waittest.Eventually(s.t, "the receiver is ready", time.Minute, func() error {
		conn, err := net.Dial("tcp", s.address)
		if err == nil {
			conn.Close()
		}
		return err
	})
}

func (s *rsyslog) stop() {
	s.cmd.Process.Kill()
	s.cmd.Wait()
}

func (s *rsyslog) want(want string) {
	s.t.Helper()
	waittest.Eventually(s.t, "the lines arrive", time.Minute, func() error {
		if got, _ := os.ReadFile(filepath.Join(s.dir, "messages")); string(got) != want {
			return fmt.Errorf("rsyslog wrote %d bytes, want %d:\n%.900s\nwant:\n%.900s", len(got), len(want), got, want)
		}
		return nil
	})
}

const (
	sampleFields = `[cube@32473 namespace="shop" job="web" task="app" slot="2" instance="d2e7b4b9"`
	sampleStdout = `user.info|2023-11-14T22:13:20.123456Z|n1|web|stdout|` + sampleFields + `]|`
	sampleSyslog = sampleStdout + `say "hi"` + "\n" +
		`user.err|2023-11-14T22:13:21.123456Z|n1|web|stderr|` + sampleFields + ` container="proxy"]|café` + "\n"
)

func TestSyslogOverTCP(t *testing.T) {
	certificate, _ := selfSigned(t)
	server := newRsyslog(t, certificate, "")
	r := connect(t, "syslog+tcp://"+server.address, "", nil)
	long, empty := sampleLines()[0], sampleLines()[0]
	long.text = strings.Repeat("x", 9000)
	empty.text = ""
	if err := r.send(t.Context(), append(sampleLines(), long, empty)); err != nil {
		t.Fatal(err)
	}
	const fits = 7870
	want := sampleSyslog + sampleStdout + long.text[:fits] + "\n" + sampleStdout + long.text[fits:] + "\n" +
		sampleStdout + "\n"
	server.want(want)

	server.stop()
	<-r.(*syslogReceiver).closed
	if err := r.send(t.Context(), sampleLines()); err == nil {
		t.Error("sending succeeded while the server was down")
	}
	server.start()
	if err := r.send(t.Context(), sampleLines()); err != nil {
		t.Fatal(err)
	}
	server.want(want + sampleSyslog)
}

func TestSyslogOverTLS(t *testing.T) {
	certificate, roots := selfSigned(t)
	server := newRsyslog(t, certificate,
		`streamDriver.name="ossl" streamDriver.mode="1" streamDriver.authMode="x509/certvalid"`)
	to := "syslog+tls://" + server.address
	if err := connect(t, to, certificate, nil).send(t.Context(), sampleLines()); err == nil {
		t.Error("sent logs to a server with an unknown certificate")
	}
	// On a busy machine, the server can take longer than syslogRefusalWait to reject a client.
	stranger, _ := selfSigned(t)
	waittest.Eventually(t, "a stranger is refused", time.Minute, func() error {
		if connect(t, to, stranger, roots).send(t.Context(), sampleLines()) == nil {
			return fmt.Errorf("sending succeeded with a client certificate that %s rejects", to)
		}
		return nil
	})
	if err := connect(t, to, certificate, roots).send(t.Context(), sampleLines()); err != nil {
		t.Fatal(err)
	}
	server.want(sampleSyslog)
}
