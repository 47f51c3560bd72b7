package api

import (
	"path"
	"slices"
	"strings"
)

// The drivers that run programs in a sandbox.
const (
	DriverExec = "exec"
	DriverJava = "java"
	DriverQEMU = "qemu"
)

// JavaOptions is the config block of a java task. Relative paths start in ArtifactsDirectory.
type JavaOptions struct {
	Jar, Class            string
	ClassPath, JVMOptions []string
	Version               int64 // the major version; 0 means the node's newest
}

// JavaOptionsOf reads a config block that has passed CheckOptions.
func JavaOptionsOf(config map[string]any) (o JavaOptions) {
	o.Jar, _ = config["jar"].(string)
	o.Class, _ = config["class"].(string)
	o.ClassPath, _ = OptionStrings(config["class_path"])
	o.JVMOptions, _ = OptionStrings(config["jvm_options"])
	o.Version, _ = OptionInt(config["version"])
	return o
}

// QEMUOptions is the config block of a qemu task.
type QEMUOptions struct {
	Disk     string // relative to ArtifactsDirectory
	Volume   string // the label of the volume that keeps the disk, or ""
	UserData string
	Emulate  bool
}

// QEMUOptionsOf reads a config block that has passed CheckOptions.
func QEMUOptionsOf(config map[string]any) (o QEMUOptions) {
	o.Disk, _ = config["disk"].(string)
	o.Volume, _ = config["volume"].(string)
	o.UserData, _ = config["user_data"].(string)
	o.Emulate, _ = config["emulate"].(bool)
	return o
}

// MinGuestMemory is the smallest reservation of a virtual machine, in MiB.
const MinGuestMemory = 256

// GuestMemory returns what QEMU and its page tables leave to the guest, in MiB. It starts from the reservation and not
// from the limit, because a guest fills all of its memory with its page cache.
func GuestMemory(r Resources) int64 {
	const qemuOverhead = 160 // MiB
	pageTables := r.Memory / 128
	return r.Memory - qemuOverhead - pageTables
}

func (t *Task) validateSandbox() error {
	switch {
	case !TraitsOf(t.Driver).Sandboxed:
		return nil
	case t.User != "":
		return errorAt("user", "the %s driver chooses an unprivileged user itself: remove user", t.Driver)
	case t.Command != "" && t.Driver != DriverExec:
		return errorAt("command", "the %s driver builds the command from the config block: remove command", t.Driver)
	}
	switch t.Driver {
	case DriverJava:
		return t.validateJava()
	case DriverQEMU:
		return t.validateGuest()
	}
	return nil
}

func (t *Task) validateJava() error {
	o := JavaOptionsOf(t.Config)
	switch {
	case o.Jar == "" && o.Class == "":
		return errorAt("config", `the java driver requires a jar or a class, as in config { jar = "app.jar" }`)
	case o.Version < 0 || o.Version == 1:
		return inBlock("config", errorAt("version", "version must be a major version such as 8 or 21, got %d", o.Version))
	case o.Class == "" && len(o.ClassPath) > 0:
		return inBlock("config", errorAt("class_path", "Java ignores class_path when it runs a jar: also set class"))
	case o.Jar != "" && !path.IsAbs(o.Jar):
		return t.checkInArtifact("jar", o.Jar)
	}
	return nil
}

func (t *Task) validateGuest() error {
	o := QEMUOptionsOf(t.Config)
	keepsDisk := func(v VolumeRequest) bool { return v.Name == o.Volume && !v.Reads() }
	switch {
	case o.Disk == "":
		return errorAt("config", `the qemu driver requires a disk, as in config { disk = "disk.qcow2" }`)
	case len(t.Args) > 0:
		return errorAt("args", "the qemu driver does not pass arguments to QEMU: remove args")
	case t.Release != nil:
		return errorAt("release", "a virtual machine cannot have a release step: use user_data")
	case t.Resources.Memory < MinGuestMemory:
		return errorAt("resources", `a virtual machine needs at least %d MiB, as in resources { memory = "1GiB" }`,
			MinGuestMemory)
	case o.Volume != "" && !slices.ContainsFunc(t.Mounts(), keepsDisk):
		return inBlock("config", errorAt("volume", "the task has no writable volume %.80q: add a volume block", o.Volume))
	}
	for _, v := range t.Mounts() {
		if !keepsDisk(v) {
			return errorAt(`volume "`+v.Name+`"`, "a guest can't see volumes, so nothing would be stored here. To keep its disk in one, set config { volume = %q }", v.Name)
		}
	}
	for _, c := range t.Checks {
		if len(c.Command) > 0 {
			return errorAt(`check "`+c.Name+`"`, "a check cannot run a command in a virtual machine: use an http check")
		}
	}
	return t.checkInArtifact("disk", o.Disk)
}

// checkInArtifact checks that an option names one of the task's artifacts, or a file in one.
func (t *Task) checkInArtifact(option, file string) error {
	if rest, ok := strings.CutPrefix(file, ArtifactsDirectory+"/"); ok {
		return inBlock("config", errorAt(option, "%s is relative to %s: write %.80q", option, ArtifactsDirectory, rest))
	}
	name, _, _ := strings.Cut(path.Clean(file), "/")
	if strings.Contains(name, "${") || t.Artifact(name) != nil {
		return nil
	}
	return inBlock("config", errorAt(option, "%s must name an artifact, got %.80q: add artifact %.80q { source = ... }",
		option, file, path.Base(file)))
}
