package sandbox

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"

	"cube/client/driver"
)

// initPath is where a sandbox has Cube's executable.
const initPath = "/.cube/init"

// mergedDirs are links into /usr on most machines, and directories on the others.
var mergedDirs = [...]string{"/bin", "/sbin", "/lib", "/lib32", "/lib64"}

// systemPaths is what sandboxes see of the node. File systems mounted below these are left out, because older kernels
// can't make them read-only.
var systemPaths = [...]string{
	"/usr", "/usr/local", "/etc/alternatives", "/etc/ld.so.cache", "/etc/localtime", "/etc/os-release",
	"/etc/protocols", "/etc/services", "/etc/mime.types", "/etc/fonts",
	"/etc/ssl/certs", "/etc/ssl/cert.pem", "/etc/ssl/openssl.cnf", "/etc/ca-certificates/extracted",
	"/etc/pki/ca-trust", "/etc/pki/tls/certs", "/etc/pki/tls/cert.pem", "/etc/crypto-policies",
}

// writeRoot creates a sandbox's root directory. runc adds the mount points.
func writeRoot(root string, user sandboxUser, c *driver.Config) error {
	etc := filepath.Join(root, "etc")
	if err := os.MkdirAll(etc, 0o755); err != nil {
		return err
	}
	if err := os.Chmod(root, 0o755); err != nil {
		return err
	}
	if err := os.Chmod(etc, 0o755); err != nil {
		return err
	}
	for _, dir := range mergedDirs {
		if target, err := os.Readlink(dir); err == nil {
			if err := os.Symlink(target, root+dir); err != nil {
				return err
			}
		}
	}
	host, _ := os.Hostname() // programs only need it to look up their own address
	files := map[string]string{
		"passwd": fmt.Sprintf("root:x:0:0::/:/bin/false\nnobody:x:65534:65534::/:/bin/false\n%s:x:%d:%d::%s:/bin/sh\n",
			userName, user.uid, user.gid, HomeDir),
		"group":         fmt.Sprintf("root:x:0:\nnogroup:x:65534:\n%s:x:%d:\n", userName, user.gid),
		"hosts":         fmt.Sprintf("127.0.0.1 localhost %s\n::1 localhost\n", host),
		"nsswitch.conf": "passwd: files\ngroup: files\nhosts: files dns\n",
		"resolv.conf":   driver.ResolvConf(c.Attachment.Gateway.String(), c.Attachment.Search, c.Attachment.Options),
	}
	for name, text := range files {
		file := filepath.Join(etc, name)
		if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
			return err
		}
		if err := os.Chmod(file, 0o644); err != nil {
			return err
		}
	}
	return nil
}

func bind(source, destination string, options ...string) specs.Mount {
	return specs.Mount{Type: "bind", Source: source, Destination: filepath.Join("/", destination),
		Options: append(options, "nosuid", "nodev")}
}

// kernelMounts returns the file systems that have no directory on the node. Files in a tmpfs count as memory, so each
// scratch directory is limited to half of the memory limit.
func kernelMounts(memoryMiB int64) []specs.Mount {
	mount := func(kind, destination, options string) specs.Mount {
		return specs.Mount{Type: kind, Source: kind, Destination: destination, Options: strings.Split(options, ",")}
	}
	scratch := fmt.Sprintf("nosuid,nodev,mode=1777,size=%dm", max(1, memoryMiB/2))
	return []specs.Mount{
		mount("proc", "/proc", "nosuid,nodev,noexec"),
		mount("sysfs", "/sys", "nosuid,nodev,noexec,ro"),
		mount("cgroup", "/sys/fs/cgroup", "nosuid,nodev,noexec,ro"), // language runtimes read their limits here
		mount("tmpfs", "/dev", "nosuid,mode=755,size=64k"),
		mount("devpts", "/dev/pts", "nosuid,noexec,newinstance,ptmxmode=0666,mode=0620,max=64"),
		mount("tmpfs", "/dev/shm", scratch),
		mount("tmpfs", "/tmp", scratch),
		mount("tmpfs", "/run", scratch),
	}
}

// systemMounts returns read-only mounts for systemPaths and for the paths in more. masked lists the paths in the
// sandbox at which these mounts would expose a hidden directory.
func systemMounts(more, hidden []string) (mounts []specs.Mount, masked []string) {
	paths := slices.Concat(systemPaths[:], more)
	for _, dir := range mergedDirs {
		if !isLink(dir) {
			paths = append(paths, dir)
		}
	}
	for _, path := range paths {
		if source, err := filepath.EvalSymlinks(path); err == nil {
			mounts = append(mounts, bind(source, path, "bind", "ro"))
		}
	}
	// Like /etc, /usr/local/etc may hold the operator's secrets.
	for _, dir := range append([]string{"/usr/local/etc"}, hidden...) {
		dir, _ = filepath.Abs(dir)
		dir, _ = filepath.EvalSymlinks(dir) // what doesn't exist needn't be hidden
		for _, m := range mounts {
			if rest, ok := below(dir, m.Source); ok {
				masked = append(masked, m.Destination+rest)
			}
		}
	}
	return mounts, masked
}

// below reports whether path is dir or inside it, and returns the rest of the path.
func below(path, dir string) (rest string, ok bool) {
	rest, ok = strings.CutPrefix(path, strings.TrimSuffix(dir, "/"))
	return rest, ok && (rest == "" || rest[0] == '/')
}

func isLink(path string) bool {
	_, err := os.Readlink(path)
	return err == nil
}

// withVolumes adds the volumes to a sandbox's own mounts, and sorts the result so that outer mounts come first.
func withVolumes(root string, mounts []specs.Mount, volumes []driver.Volume) ([]specs.Mount, error) {
	own := len(mounts)
	for _, v := range volumes {
		source, err := filepath.Abs(v.Path)
		if err != nil {
			return nil, err
		}
		options := []string{"rbind"}
		if v.ReadOnly {
			options = []string{"bind", "ro"} // see systemPaths
		} else if v.NonRecursive {
			options = []string{"bind"}
		}
		mounts = append(mounts, bind(source, v.Destination, options...))
	}
	for _, m := range mounts[own:] {
		if err := checkDestination(m.Destination, mounts[:own], append(mounts, bind(root, "/"))); err != nil {
			return nil, fmt.Errorf("cannot mount at %q, because %w: choose another destination", m.Destination, err)
		}
	}
	slices.SortStableFunc(mounts, func(a, b specs.Mount) int { return cmp.Compare(a.Destination, b.Destination) })
	return mounts, nil
}

// checkDestination keeps a task's mount away from the places that runc uses as root (CVE-2025-31133), even by way of
// links.
func checkDestination(destination string, own, all []specs.Mount) error {
	for _, dir := range []string{"/proc", "/sys", "/dev", initPath} {
		if _, ok := below(destination, dir); ok {
			return fmt.Errorf("the sandbox needs %s", dir)
		}
	}
	for _, m := range own {
		if rest, ok := below(m.Destination, destination); ok && rest != "" {
			return fmt.Errorf("the sandbox needs %s", m.Destination)
		}
		if rest, ok := below(destination, m.Destination); ok && slices.Contains(m.Options, "ro") {
			if _, err := os.Lstat(m.Source + rest); err != nil {
				return fmt.Errorf("%s is the node's, and read-only", m.Destination)
			}
		}
	}
	for _, outer := range all {
		rest, ok := below(destination, outer.Destination)
		if !ok || outer.Type != "bind" {
			continue
		}
		for ; len(rest) > 1; rest = filepath.Dir(rest) {
			if isLink(outer.Source + rest) {
				return fmt.Errorf("%q is a link", filepath.Join(outer.Destination, rest))
			}
		}
	}
	return nil
}
