package api

import "strings"

// ExecRequest is a request to run a command in an instance.
type ExecRequest struct {
	Command []string          // program and arguments; not interpreted by a shell
	Env     map[string]string `json:",omitempty"` // extra variables to add to the instance's environment
	WorkDir string            `json:",omitempty"` // default: the instance's working directory
	Stdin   bool              `json:",omitempty"` // connect stdin
	TTY     bool              `json:",omitempty"` // allocate a terminal, which merges stdout and stderr
	Size    WindowSize        // initial size of the terminal
	Part    string            `json:",omitempty"` // name of a running sidecar or hook; defaults to the main container
	// Fresh runs the command as the main program of an allocation from OpenConsole, which is waiting for it.
	Fresh bool `json:",omitempty"`
}

// WindowSize is the size of a terminal in characters. The zero value means unknown.
type WindowSize struct {
	Rows    uint16
	Columns uint16
}

// Check returns an error if the request is invalid.
func (r *ExecRequest) Check() error {
	if len(r.Command) == 0 || r.Command[0] == "" {
		return Errorf(CodeInvalid, "command is required: specify a program to run, such as sh")
	}
	if r.Fresh && r.Part != "" {
		return Errorf(CodeInvalid, "a fresh container has no sidecars or hooks")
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
