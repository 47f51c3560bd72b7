package docker

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"
	"golang.org/x/sys/unix"

	"cube/api"
	"cube/client/driver"
	"cube/internal/lib/filecopy"
)

// Copy implements driver.Copier. It works through the container's root in /proc, so it sees the same mounts as the
// program. The engine's own copy is not safe for an instance; see readAccounts.
func (d *Driver) Copy(ctx context.Context, h driver.Handle, r api.CopyRequest, in io.Reader, out io.Writer) error {
	root, full, err := d.openProc(ctx, h, "root")
	if err != nil {
		return err
	}
	defer root.Close()
	files := containerFiles{root: root, mounts: full.Mounts}
	if err := files.checkConfined(); err != nil {
		return err
	}
	if !path.IsAbs(r.Path) {
		r.Path = strings.TrimSuffix(full.Config.WorkingDir, "/") + "/" + r.Path
	}
	if !r.In {
		return files.write(out, r.Path)
	}
	engineInit := full.HostConfig.Init != nil && *full.HostConfig.Init
	hasInit := engineInit || isInit(full.Path)
	files.uid, files.gid, err = programUser(path.Dir(root.Name()), hasInit)
	if err != nil {
		return fmt.Errorf("failed to find the container's user: %w", err)
	}
	to := filecopy.Destination{Path: r.Path, OpenDir: files.openDir, Created: files.adopt, CheckName: refuseMountPoint}
	return to.Extract(in)
}

// programUser returns the user that a container's program runs as now, given the directory of its first process. Many
// programs start as root and then become another user, while the init that started them stays root.
func programUser(proc string, hasInit bool) (uid, gid int, _ error) {
	status, err := os.ReadFile(proc + "/status")
	children, _ := os.ReadFile(proc + "/task/" + path.Base(proc) + "/children") // Some kernels lack this file.
	if ids := strings.Fields(string(children)); len(ids) > 0 && hasInit {
		status, err = os.ReadFile(path.Dir(proc) + "/" + ids[0] + "/status")
	}
	if err != nil {
		return 0, 0, err
	}
	_, uids, _ := strings.Cut(string(status), "\nUid:")
	_, gids, _ := strings.Cut(string(status), "\nGid:")
	if _, err := fmt.Sscan(uids, &uid); err != nil {
		return 0, 0, err
	}
	_, err = fmt.Sscan(gids, &gid)
	return uid, gid, err
}

// openProc opens a file in /proc of a container's first process. It returns CodeNotSupported if the agent can't.
func (d *Driver) openProc(ctx context.Context, h driver.Handle, name string) (f *os.File,
	full container.InspectResponse, err error) {
	if os.Geteuid() != 0 {
		return nil, full, api.Errorf(api.CodeNotSupported, "the node's agent is not running as root")
	}
	proc, err := d.procDir(ctx, h)
	if proc == "" {
		return nil, full, cmp.Or(err, d.notRunning(h))
	}
	f, err = os.Open(proc + "/" + name)
	if err != nil {
		return nil, full, api.Errorf(api.CodeNotSupported, "the agent has no access to the container: %w", err)
	}
	// Another process may have got the ID in the meantime.
	groups, _ := os.ReadFile(proc + "/cgroup")
	full, err = d.inspect(ctx, h.Data)
	if err != nil || !strings.Contains(string(groups), full.ID) {
		f.Close()
		return nil, full, cmp.Or(err, d.notRunning(h))
	}
	return f, full, nil
}

// containerFiles gives the agent access to the files of a container, which can change them at any moment.
type containerFiles struct {
	root     *os.File
	mounts   []container.MountPoint
	uid, gid int
}

// checkConfined returns CodeNotSupported unless resolve keeps paths away from the machine's files. If the engine runs
// containers in virtual machines, the process that it reports is the hypervisor, whose root is the machine's.
func (c containerFiles) checkConfined() error {
	root, err := c.root.Stat()
	if err != nil {
		return err
	}
	for _, name := range []string{"/", "/proc/1/root"} {
		if machine, _ := os.Stat(name); os.SameFile(root, machine) {
			return api.Errorf(api.CodeNotSupported, "the container's runtime hides its files from the agent")
		}
	}
	probe, err := c.resolve("/", 0)
	if err != nil {
		return api.Errorf(api.CodeNotSupported, "the node's kernel is older than 5.6")
	}
	return probe.Close()
}

// resolve follows links as the container would, and returns an O_PATH descriptor.
func (c containerFiles) resolve(name string, flags uint64) (*os.File, error) {
	how := &unix.OpenHow{Flags: unix.O_PATH | unix.O_CLOEXEC | flags,
		Resolve: unix.RESOLVE_IN_ROOT | unix.RESOLVE_NO_MAGICLINKS}
	fd, err := unix.Openat2(int(c.root.Fd()), name, how)
	// If the path has "..", a concurrent rename anywhere on the machine causes EAGAIN.
	for try := 0; err == unix.EAGAIN && try < 100; try++ {
		fd, err = unix.Openat2(int(c.root.Fd()), name, how)
	}
	if err != nil {
		return nil, api.Errorf(api.CodeNotFound, "%s: %w", name, err)
	}
	return os.NewFile(uintptr(fd), name), nil
}

func descriptorPath(fd int) string { return fmt.Sprint("/proc/self/fd/", fd) }

func (c containerFiles) openDir(name string) (*os.Root, error) {
	dir, err := c.resolve(name, unix.O_DIRECTORY)
	if err != nil {
		return nil, err
	}
	defer dir.Close()
	return os.OpenRoot(descriptorPath(int(dir.Fd())))
}

// refuseMountPoint protects mounted files. From outside the container, Linux lets a rename replace one, even if it is
// read-only, and silently removes the mount.
func refuseMountPoint(dir *os.Root, name string) error {
	f, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer f.Close()
	how := &unix.OpenHow{Flags: unix.O_PATH | unix.O_NOFOLLOW | unix.O_CLOEXEC, Resolve: unix.RESOLVE_NO_XDEV}
	fd, err := unix.Openat2(int(f.Fd()), name, how)
	switch err {
	case nil:
		return unix.Close(fd)
	case unix.ENOENT:
		return nil
	case unix.EXDEV:
		return errors.New("it is mounted into the container. Change it at its source, or choose another name")
	default:
		return err
	}
}

// adopt gives a new entry to the owner of the file that it replaces, or else to the program's user. If that is root,
// which can read everything anyway, the directory's owner gets it. It refuses the container's tmpfs mounts, where the
// agent's writes wouldn't count toward the memory limit.
func (c containerFiles) adopt(dir *os.Root, temporary, name string) error {
	f, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer f.Close()
	var fs unix.Statfs_t
	var own, source unix.Stat_t
	if err := unix.Fstatfs(int(f.Fd()), &fs); err != nil {
		return err
	}
	if err := unix.Fstat(int(f.Fd()), &own); err != nil {
		return err
	}
	holds := func(m container.MountPoint) bool { return unix.Stat(m.Source, &source) == nil && source.Dev == own.Dev }
	if fs.Blocks == 0 || (fs.Type == unix.TMPFS_MAGIC && !slices.ContainsFunc(c.mounts, holds)) {
		return errors.New("the directory is in memory. Choose one on disk, or a volume")
	}
	uid, gid := c.uid, c.gid
	var old unix.Stat_t
	if unix.Fstatat(int(f.Fd()), name, &old, unix.AT_SYMLINK_NOFOLLOW) == nil {
		uid, gid = int(old.Uid), int(old.Gid)
	} else if uid == 0 {
		uid, gid = int(own.Uid), int(own.Gid)
	}
	_ = dir.Lchown(temporary, uid, gid) // Some network file systems refuse this.
	return nil
}

func (c containerFiles) write(out io.Writer, name string) error {
	found, err := c.resolve(name, 0)
	if err != nil {
		return err
	}
	defer found.Close()
	f, _, err := openOrdinary(int(found.Fd()))
	if f == nil {
		return cmp.Or[error](err, api.Errorf(api.CodeInvalid, "%s is a device or another special file", name))
	}
	defer f.Close()
	buffered := bufio.NewWriterSize(out, 32<<10)
	writeErr := filecopy.Write(buffered, f, filecopy.Name(name), openEntry)
	flushErr := buffered.Flush()
	return cmp.Or(writeErr, flushErr)
}

// openEntry is a filecopy.Opener.
func openEntry(dir *os.File, name string) (*os.File, string, error) {
	fd, err := unix.Openat(int(dir.Fd()), name, unix.O_PATH|unix.O_NOFOLLOW|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, "", err
	}
	defer unix.Close(fd)
	return openOrdinary(fd)
}

// openOrdinary looks at an O_PATH descriptor before it opens the file. An image can contain the host's devices, and the
// kernel's file systems show the agent more than they show the container.
func openOrdinary(fd int) (f *os.File, link string, err error) {
	var fs unix.Statfs_t
	var stat unix.Stat_t
	if err := unix.Fstatfs(fd, &fs); err != nil {
		return nil, "", err
	}
	if err := unix.Fstat(fd, &stat); err != nil {
		return nil, "", err
	}
	if fs.Type == unix.PROC_SUPER_MAGIC || fs.Type == unix.SYSFS_MAGIC {
		return nil, "", nil
	}
	switch stat.Mode & unix.S_IFMT {
	case unix.S_IFLNK:
		target := make([]byte, unix.PathMax)
		n, err := unix.Readlinkat(fd, "", target)
		return nil, string(target[:max(n, 0)]), err
	case unix.S_IFREG, unix.S_IFDIR:
		f, err = os.Open(descriptorPath(fd))
	}
	return f, "", err
}
