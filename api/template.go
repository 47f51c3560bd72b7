package api

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
)

// SecretsDirectory is where secret files are mounted in a container. Programs that run on the host read the path from
// the environment variable named by SecretsVariable.
const (
	SecretsDirectory = "/secrets"
	SecretsVariable  = "CUBE_SECRETS_DIR"
)

// Possible values for Template.ChangeMode.
const (
	ChangeRestart = "restart" // replace the instances with a rolling update
	ChangeSignal  = "signal"  // rewrite the file and signal the running instances
	ChangeNoop    = "noop"    // only rewrite the file
)

const (
	maxTemplates   = 64
	maxDestination = 255
)

// Template is a read-only file that the node renders and keeps in memory. A secret block in a task file is shorthand
// for a template that contains only the secret.
type Template struct {
	Destination string // required; absolute path in the container
	Data        string // may contain runtime variables and references to secrets
	Mode        string `json:",omitempty"` // permissions in octal, such as "0400"; see FileMode
	// Owner is "user" or "user:group", as numbers or as names from the image. If only Mode is set, the file belongs to
	// the container's user. If neither is set, it belongs to the agent's user.
	Owner        string `json:",omitempty"`
	ChangeMode   string
	ChangeSignal string         `json:",omitempty"`
	Sensitive    bool           `json:",omitempty"` // Data contains a sensitive variable
	Secrets      SecretVersions `json:",omitempty"` // the secrets that Data refers to
}

// InSecretsDirectory reports whether the file is under SecretsDirectory.
func (t Template) InSecretsDirectory() bool {
	return strings.HasPrefix(t.Destination, SecretsDirectory+"/")
}

// FileMode returns the file's permissions. Without an owner, everybody in the container can read the file by default,
// because many images start as root and then switch to a user that Cube can't know.
func (t Template) FileMode() uint32 {
	if mode, ok := parseFileMode(t.Mode); ok {
		return mode
	}
	if t.Owner != "" {
		return 0o400
	}
	return 0o444
}

func parseFileMode(text string) (mode uint32, ok bool) {
	n, err := strconv.ParseUint(text, 8, 32)
	return uint32(n), err == nil && len(text) >= 3 && n <= 0o777
}

func canonicalizeTemplates(list []Template) {
	slices.SortStableFunc(list, func(a, b Template) int { return cmp.Compare(a.Destination, b.Destination) })
	for i := range list {
		t := &list[i]
		if mode, ok := parseFileMode(t.Mode); ok {
			t.Mode = fmt.Sprintf("%04o", mode)
		}
		t.ChangeMode = cmp.Or(t.ChangeMode, ChangeRestart)
		t.ChangeSignal = canonicalSignal(t.ChangeSignal)
		if t.ChangeMode == ChangeSignal {
			t.ChangeSignal = cmp.Or(t.ChangeSignal, "SIGHUP")
		}
		t.Secrets = unpinnedSecrets(t.Data)
	}
}

// withoutLiveContent returns a copy of the templates, clearing any settings that can change while an instance is
// running.
func withoutLiveContent(list []Template) []Template {
	list = slices.Clone(list)
	for i := range list {
		if list[i].ChangeMode != ChangeRestart {
			list[i] = Template{Destination: list[i].Destination, Mode: list[i].Mode, Owner: list[i].Owner}
		}
	}
	return list
}

func (t *Task) validateTemplates() error {
	if len(t.Templates) > maxTemplates {
		return tooMany("", "secret and template blocks", maxTemplates, len(t.Templates))
	}
	for i, f := range t.Templates {
		if err := t.CheckTemplate(f, t.Templates[:i]); err != nil {
			return inBlock(fmt.Sprintf("template %.80q", f.Destination), err)
		}
	}
	return t.validateSecretReferences()
}

// CheckTemplate validates a template against the task's driver and mounts, and the container's other templates. The
// error is a *FieldError.
func (t *Task) CheckTemplate(f Template, others []Template) error {
	if err := t.checkDestination(f, others); err != nil {
		return errorAt("destination", "invalid path %.80q: %w", f.Destination, err)
	}
	if err := t.checkPermissions(f); err != nil {
		return err
	}
	modes := []string{ChangeRestart, ChangeSignal, ChangeNoop}
	signal := canonicalSignal(f.ChangeSignal)
	switch {
	case len(f.Data) > maxValue:
		return errorAt("data", "data must be at most %d bytes", maxValue)
	case f.ChangeMode != "" && !slices.Contains(modes, f.ChangeMode):
		return notOneOf("change_mode", f.ChangeMode, modes...)
	case signal != "" && f.ChangeMode != ChangeSignal:
		return errorAt("change_signal", `change_signal requires change_mode = "signal"`)
	case signal != "" && !slices.Contains(KillSignals(), signal):
		return notOneOf("change_signal", f.ChangeSignal, KillSignals()...)
	}
	return nil
}

func (t *Task) checkPermissions(f Template) error {
	mode, valid := parseFileMode(f.Mode)
	onHost := TraitsOf(t.Driver).HostFiles
	switch {
	case f.Mode != "" && !valid:
		return errorAt("mode", `invalid mode %.40q: use octal permissions such as "0400"`, f.Mode)
	case f.Owner != "" && !isOwner(f.Owner):
		return errorAt("owner", `invalid owner %.80q: use a user such as "postgres", "999" or "999:999"`, f.Owner)
	case TraitsOf(t.Driver).Program && f.Owner != "":
		return errorAt("owner", "the %s driver does not support owner: files belong to the task's user", t.Driver)
	case onHost && mode&0o077 != 0:
		return errorAt("mode", `with the %s driver, mode %s would open the file to other users of the node: use "0400"`,
			t.Driver, f.Mode)
	}
	return nil
}

// isOwner reports whether s has the form user[:group].
func isOwner(s string) bool {
	user, group, hasGroup := strings.Cut(s, ":")
	if hasGroup && !isAccount(group) {
		return false
	}
	return isAccount(user)
}

// isAccount reports whether s has the form of a user's or group's name or ID.
func isAccount(s string) bool {
	const allowed = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
	return s != "" && len(s) <= 64 && s[0] != '-' && strings.Trim(s, allowed) == ""
}

func (t *Task) checkDestination(f Template, others []Template) error {
	file := f.Destination
	switch {
	case !printableUpTo(file, maxDestination) || strings.ContainsAny(file, ":$"):
		return fmt.Errorf("must be at most %d bytes and must not contain :, $ or control characters", maxDestination)
	case !path.IsAbs(file) || path.Clean(file) != file || file == "/" || file == SecretsDirectory:
		return fmt.Errorf(`must be the absolute path of a file, without "..", such as %s/app.conf`, SecretsDirectory)
	case TraitsOf(t.Driver).HostFiles && !f.InSecretsDirectory():
		return fmt.Errorf("the %s driver only supports files in %s, which is available to the program as ${%s}",
			t.Driver, SecretsDirectory, SecretsVariable)
	}
	reservedPaths := []string{
		"/proc", "/sys", "/dev", "/etc/passwd", "/etc/group", "/etc/shadow", "/etc/hosts", "/etc/hostname",
		"/etc/resolv.conf", PayloadDirectory,
	}
	for _, reserved := range reservedPaths {
		if pathsOverlap(file, reserved) {
			return fmt.Errorf("%s is reserved", reserved)
		}
	}
	for _, o := range others {
		if pathsOverlap(file, o.Destination) {
			return fmt.Errorf("conflicts with the file %s", o.Destination)
		}
	}
	return t.checkFileMount(f)
}

// checkFileMount checks that the file can be mounted along with the task's volumes. A file may lie inside a volume. If
// another task puts a symlink there, the container runtime resolves it within the container.
func (t *Task) checkFileMount(f Template) error {
	conflicts := func(dir string) bool {
		if f.InSecretsDirectory() { // the whole directory is mounted
			return pathsOverlap(SecretsDirectory, dir)
		}
		return strings.HasPrefix(dir+"/", f.Destination+"/")
	}
	for _, v := range t.Mounts() {
		switch {
		case conflicts(v.Destination):
			return fmt.Errorf("conflicts with volume %q, which is mounted at %s", v.Name, v.Destination)
		case v.Reads() && TraitsOf(t.Driver).Program && pathsOverlap(f.Destination, v.Destination):
			return fmt.Errorf("cannot be created inside volume %q, which is read-only", v.Name)
		}
	}
	for _, d := range t.EphemeralDisks {
		if conflicts(d.Destination) {
			return fmt.Errorf("conflicts with the ephemeral disk, which is mounted at %s", d.Destination)
		}
	}
	return nil
}

// pathsOverlap reports whether one path equals or contains the other. An empty path overlaps nothing.
func pathsOverlap(a, b string) bool {
	if a == "" || b == "" {
		return false
	}
	return strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b+"/", a+"/")
}

// Reloadable reports whether the task has files that can change while an instance is running.
func (t *Task) Reloadable() bool { return len(t.liveTemplates()) > 0 }

// NeedsReload reports whether an in-place update from task a to task b changes the files of a running instance. Such an
// update is called a reload. A reload can break the instance, so reloads are rolled out gradually.
func NeedsReload(a, b *Task) bool {
	return !slices.EqualFunc(a.liveTemplates(), b.liveTemplates(), func(x, y Template) bool {
		return x.Data == y.Data && maps.Equal(x.Secrets, y.Secrets)
	})
}

// liveTemplates returns the templates whose change mode is signal or noop, across all of the task's containers.
func (t *Task) liveTemplates() (live []Template) {
	add := func(list []Template) {
		for _, f := range list {
			if f.ChangeMode != ChangeRestart {
				live = append(live, f)
			}
		}
	}
	add(t.Templates)
	for i := range t.Parts {
		add(t.Parts[i].Templates)
	}
	return live
}
