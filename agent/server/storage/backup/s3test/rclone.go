// Package s3test runs an S3 server for tests. It uses rclone, which checks the signature of every request.
package s3test

import (
	"bufio"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"cube/agent/server/network/certificates/certtest"
)

// The keys that the server accepts.
const (
	KeyID  = "backup-test"
	Secret = "a/secret+with/special+characters"
)

// Server is a running S3 server with one bucket.
type Server struct {
	Address string // s3://localhost:PORT/BUCKET
	Dir     string // contains the bucket's files
	CAFile  string
}

// Start starts a server on the loopback interface and stops it when the test ends.
func Start(t *testing.T) *Server {
	t.Helper()
	dir := t.TempDir()
	root, key := filepath.Join(dir, "root"), filepath.Join(dir, "key.pem")
	s := &Server{Dir: filepath.Join(root, "bucket"), CAFile: filepath.Join(dir, "ca.pem")}
	certificate := certtest.SelfSigned(t, 24*time.Hour, "localhost")
	err := errors.Join(
		os.MkdirAll(s.Dir, 0o700),
		os.WriteFile(s.CAFile, []byte(certificate.Chain), 0o600),
		os.WriteFile(key, []byte(certificate.Key), 0o600),
	)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(rclone(), "serve", "s3", root, "--addr", "127.0.0.1:0", "--auth-key", KeyID+","+Secret,
		"--cert", s.CAFile, "--key", key, "--config", os.DevNull, "--cache-dir", dir,
		// This lets tests change the files in Dir. With zero, rclone spins on a timer for each folder and stalls.
		"--dir-cache-time", "5ms")
	s.Address = "s3://localhost:" + startAndReadPort(t, cmd) + "/bucket"
	return s
}

// Block returns a backup block for a settings file.
func (s *Server) Block(to, secret string, more ...string) string {
	return fmt.Sprintf("backup {\nto = %q\naccess_key_id = %q\nsecret_access_key = %q\nca = file(%q)\n%s\n}\n", to, KeyID,
		secret, s.CAFile, strings.Join(more, "\n"))
}

func startAndReadPort(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	output, err := cmd.StderrPipe()
	err = errors.Join(err, cmd.Start())
	if err != nil {
		t.Fatalf("start rclone (to install it, run .ci/install): %v", err)
	}
	port, ended := make(chan string, 1), make(chan struct{})
	var log strings.Builder // only read after ended is closed
	go func() {
		defer close(ended)
		listening := regexp.MustCompile(`Starting s3 server on .*127\.0\.0\.1:(\d+)`)
		lines := bufio.NewScanner(output)
		for lines.Scan() {
			log.WriteString(lines.Text() + "\n")
			if m := listening.FindStringSubmatch(lines.Text()); m != nil {
				port <- m[1]
			}
		}
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill() // The process may have already exited.
		<-ended
		_ = cmd.Wait()
		if t.Failed() {
			t.Logf("log of rclone:\n%s", log.String())
		}
	})
	select {
	case p := <-port:
		return p
	case <-ended:
	case <-time.After(2 * time.Minute):
	}
	t.Fatal("rclone did not start (to install version 1.65 or later, run .ci/install)")
	return ""
}

// rclone returns the path of the binary installed by .ci/install, falling back to PATH.
func rclone() string {
	for dir, _ := os.Getwd(); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err != nil {
			continue
		}
		if path, err := exec.LookPath(filepath.Join(dir, "bin", "rclone", "bin", "rclone")); err == nil {
			return path
		}
	}
	return "rclone"
}
