package install

import (
	"bufio"
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"strings"
	"time"

	"cube/api/brief"
)

//go:embed remote.sh
var remoteScript string

const (
	// bootstrap becomes root, and reads the script from standard input. It is one line in single quotes, because the
	// user's login shell may be any shell. sudo's prompt ends with a newline, so that it can be read as a line.
	bootstrap               = `sh -c 'run="echo cube: ready; read -r size; eval \"\$(head -c \$size)\""; [ "$(id -u)" = 0 ] || set -- sudo -S -p "$(printf "cube: password\n ")"; exec "$@" sh -c "$run" 2>&1'`
	readyLine, passwordLine = "cube: ready", "cube: password"

	// requestTimeout allows for a slow upload, and for the ten minutes that the package waits for the restart lock.
	requestTimeout = 30 * time.Minute
	maxOutput      = 4 << 20 // bytes
	exitLocked     = 75      // see unless_locked in the script
)

// errLocked means that another program on the machine is installing packages.
var errLocked = errors.New("another program holds the lock on the packages")

// session is the script, running as root on a machine. It is not safe for concurrent use.
type session struct {
	ssh *exec.Cmd
	in  io.WriteCloser
	out *bufio.Reader

	host string // the name that ssh uses for the destination, which may be an alias; "" if ssh can't say
}

// PasswordFunc returns the password for sudo. It is called again after a wrong one.
type PasswordFunc func(destination string) (string, error)

// openSession connects. ssh asks its own questions on the terminal, and writes its errors to stderr.
func openSession(ctx context.Context, destination string, stderr io.Writer,
	password PasswordFunc) (_ *session, err error) {
	config := readSSHConfig(ctx, destination)
	s := &session{ssh: exec.Command("ssh", append(config.options(), "--", destination, bootstrap)...),
		host: config["hostname"]}
	s.ssh.Stderr = stderr
	s.ssh.WaitDelay = time.Second // A proxy command may outlive ssh, and keep its output open.
	s.in, err = s.ssh.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := s.ssh.StdoutPipe()
	if err != nil {
		return nil, err
	}
	s.out = bufio.NewReader(out)
	if err := s.ssh.Start(); err != nil {
		return nil, fmt.Errorf("%w. Install OpenSSH's client", err)
	}
	if err := s.becomeRoot(destination, password); err != nil {
		s.close()
		return nil, err
	}
	fmt.Fprintf(s.in, "%d\n%s", len(remoteScript), remoteScript) // The first request reports a failure.
	return s, nil
}

// becomeRoot answers sudo. It skips what the user's profile prints.
func (s *session) becomeRoot(destination string, password PasswordFunc) error {
	said := ""
	for {
		raw, err := s.out.ReadSlice('\n')
		line := strings.TrimSpace(string(raw))
		switch {
		case err != nil && said == "":
			return fmt.Errorf("ssh has failed. Check that 'ssh %s' works", destination)
		case err != nil:
			return fmt.Errorf("cannot become root: %s. Connect as root, or as a user who may use sudo", brief.Text(said, 200))
		case strings.HasSuffix(line, readyLine):
			return nil
		case strings.HasSuffix(line, passwordLine):
			answer, err := password(destination)
			if err != nil {
				return err
			}
			fmt.Fprintln(s.in, answer) // The next read reports a failure.
		default:
			said = cmp.Or(line, said)
		}
	}
}

// call runs a command of the script, and returns its output. If ctx ends first, so does the session.
func (s *session) call(ctx context.Context, command string, input []byte) (string, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, requestTimeout,
		fmt.Errorf("the machine has not answered for %s", brief.Duration(requestTimeout)))
	defer cancel()
	defer context.AfterFunc(ctx, func() { _ = s.ssh.Process.Kill() })() // It may have exited.
	code, stdout, stderr, err := s.exchange(command, input)
	switch {
	case err != nil:
		return "", cmp.Or(context.Cause(ctx), errors.New("the SSH connection was lost"))
	case code == exitLocked:
		return "", errLocked
	case code != 0:
		return "", errors.New(cmp.Or(lastLines(stderr), fmt.Sprint("exit code ", code)))
	}
	return strings.TrimSpace(stdout), nil
}

func (s *session) exchange(command string, input []byte) (code int, stdout, stderr string, _ error) {
	if _, err := fmt.Fprintf(s.in, "%d %s\n%s", len(input), command, input); err != nil {
		return 0, "", "", err
	}
	for {
		line, err := s.out.ReadSlice('\n')
		if err != nil {
			return 0, "", "", err
		}
		var outSize, errSize uint32
		_, header, _ := strings.Cut(string(line), "cube: done ")
		if _, err := fmt.Sscan(header, &code, &outSize, &errSize); err != nil {
			continue // It is a warning of the shell or of sudo.
		}
		if max(outSize, errSize) > maxOutput {
			return 0, "", "", errors.New("too much output")
		}
		output := make([]byte, outSize+errSize)
		_, err = io.ReadFull(s.out, output)
		return code, string(output[:outSize]), string(output[outSize:]), err
	}
}

// lastLines returns the end of a program's errors as one line.
func lastLines(text string) string {
	lines := strings.Split(strings.TrimSpace(text), "\n")
	return brief.Text(strings.Join(lines[max(0, len(lines)-3):], " "), 600)
}

// close lets the script clean up, and waits for that for a moment.
func (s *session) close() {
	s.in.Close()
	defer time.AfterFunc(10*time.Second, func() { _ = s.ssh.Process.Kill() }).Stop()
	_ = s.ssh.Wait() // The requests have reported any failure.
}

// sshConfig has the settings that ssh would use for a destination. Their names are in lower case.
type sshConfig map[string]string

// readSSHConfig returns no settings if ssh fails. The connection then shows why.
func readSSHConfig(ctx context.Context, destination string) sshConfig {
	out, _ := exec.CommandContext(ctx, "ssh", "-G", "--", destination).Output()
	config := sshConfig{}
	for line := range strings.Lines(string(out)) {
		name, value, _ := strings.Cut(strings.TrimSpace(line), " ")
		config[name] = value
	}
	return config
}

// options returns the arguments that make ssh run a command, whatever the user has set up for logins and tunnels.
func (c sshConfig) options() []string {
	args := []string{"-T", "-o", "ConnectTimeout=30", "-o", "ServerAliveInterval=15"}
	for _, option := range []string{
		"RemoteCommand=none", "SessionType=default", "StdinNull=no", "ForkAfterAuthentication=no",
		"PermitLocalCommand=no",
		"ExitOnForwardFailure=no", // Another connection may have the port. The forwardings stay, as apt may need one.
	} {
		// An older ssh refuses an option that it doesn't list. IgnoreUnknown would replace the user's own.
		name, _, _ := strings.Cut(option, "=")
		if c[strings.ToLower(name)] != "" {
			args = append(args, "-o", option)
		}
	}
	return args
}
