package api

import "strings"

// ExecRequest is a request to run a command in an instance. Instead of a Command, it can have a Port or a Copy, which
// the node carries out by itself, so the image needs no programs for them.
type ExecRequest struct {
	Command []string          // program and arguments; not interpreted by a shell
	Env     map[string]string `json:",omitempty"` // extra variables to add to the instance's environment
	WorkDir string            `json:",omitempty"` // default: the instance's working directory
	User    string            `json:",omitempty"` // USER or USER:GROUP in a container; default: the instance's user
	Stdin   bool              `json:",omitempty"` // connect stdin
	TTY     bool              `json:",omitempty"` // allocate a terminal, which merges stdout and stderr
	Size    WindowSize        // initial size of the terminal
	Part    string            `json:",omitempty"` // name of a running sidecar or hook; defaults to the main container
	// Fresh runs the command as the main program of an allocation from OpenConsole, which is waiting for it.
	Fresh bool `json:",omitempty"`
	// AsArgs, with Fresh, passes Command to the entrypoint. If Command is empty, the task's own command runs.
	AsArgs bool `json:",omitempty"`
	// Port connects stdin and stdout to this TCP port of the instance. It is the port that the program listens on.
	Port uint16       `json:",omitempty"`
	Copy *CopyRequest `json:",omitempty"`
}

// CopyRequest copies a file or directory as a tar archive. The archive's first entry is that file or directory, and all
// other entries are below it.
type CopyRequest struct {
	Path string // required; in the instance; a relative path starts at its working directory
	// In reads the archive from stdin. If Path is a directory, the copy goes into it. Otherwise, it gets that name.
	// Without In, Path is written to stdout.
	In bool `json:",omitempty"`
}

// maxCopyPath is Linux's PATH_MAX.
const maxCopyPath = 4096

func (r *ExecRequest) checkBuiltIn() error {
	runsCommand := len(r.Command) > 0 || r.Fresh || r.TTY
	portAndCopy := r.Port != 0 && r.Copy != nil
	switch {
	case runsCommand || portAndCopy:
		return Errorf(CodeInvalid, "Port and Copy cannot be combined with each other, or with Command, Fresh or TTY")
	case r.User != "":
		return Errorf(CodeInvalid, "User is only allowed with Command")
	case r.Copy == nil:
		return nil
	case r.Copy.Path == "" || !printableUpTo(r.Copy.Path, maxCopyPath):
		return Errorf(CodeInvalid, "invalid path %.80q: specify a file or directory, such as /data", r.Copy.Path)
	}
	return nil
}

// WindowSize is the size of a terminal in characters. The zero value means unknown.
type WindowSize struct {
	Rows    uint16
	Columns uint16
}

// Check returns an error if the request is invalid.
func (r *ExecRequest) Check() error {
	if r.Port != 0 || r.Copy != nil {
		return r.checkBuiltIn()
	}
	if r.AsArgs && !r.Fresh {
		return Errorf(CodeInvalid, "AsArgs is only allowed with Fresh")
	}
	hasProgram := len(r.Command) > 0 && r.Command[0] != ""
	if !r.AsArgs && !hasProgram {
		return Errorf(CodeInvalid, "command is required: specify a program to run, such as sh")
	}
	if r.Fresh && r.Part != "" {
		return Errorf(CodeInvalid, "a fresh container has no sidecars or hooks")
	}
	if len(r.User) > MaxNameLength || strings.Trim(r.User, alphanumerics+"-_.:") != "" {
		return Errorf(CodeInvalid, "invalid user %.40q: use a name or an ID, such as postgres or 1000:1000", r.User)
	}
	for _, s := range r.Command {
		if strings.ContainsRune(s, 0) {
			return Errorf(CodeInvalid, "command must not contain NUL characters")
		}
	}
	for k, v := range r.Env {
		if k == "" || strings.ContainsAny(k, "=\x00") || strings.ContainsRune(v, 0) {
			return Errorf(CodeInvalid, "invalid environment variable %.40q", k)
		}
	}
	return nil
}
