package lease

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/prometheus/procfs"

	"cube/api"
)

// containers implements Writers with what the kernel knows: a writer is a container that has the volume mounted for
// writing. So none can be forgotten, whatever the agent and Docker have done or failed to do.
//
// It freezes with SIGSTOP. A backup pauses with the cgroup's freezer, so the end of a backup can't end a freeze.
type containers struct {
	root   string             // the directory of all volumes, without symlinks
	places map[string][]place // by volume: where it has been. A container keeps a disk that has been unmounted.
}

// place is a directory, as the tables of mounts name it.
type place struct{ device, path string }

var containerID = regexp.MustCompile(`[0-9a-f]{64}`)

// Exist implements Writers.
func (c *containers) Exist(volume string) bool {
	return len(c.find(volume, "rw"))+len(c.find(volume, "ro")) > 0
}

// Freeze implements Writers. Parents stop before their children, so that none of them sees a stopped child.
func (c *containers) Freeze(volume string) { send(c.find(volume, "rw"), syscall.SIGSTOP) }

// Thaw implements Writers.
func (c *containers) Thaw(volume string) {
	all := c.find(volume, "rw")
	slices.Reverse(all)
	send(all, syscall.SIGCONT)
}

// Kill implements Writers.
func (c *containers) Kill(volume string) { send(c.find(volume, "rw"), syscall.SIGKILL) }

// KillContainer implements Writers.
func (c *containers) KillContainer(id string) {
	for _, p := range containerProcesses()[id] {
		_ = syscall.Kill(p.PID, syscall.SIGKILL) // It may have exited.
	}
}

func send(to []procfs.ProcStat, s syscall.Signal) {
	for _, p := range to {
		_ = syscall.Kill(p.PID, s) // It may have exited.
	}
}

// find returns all processes of the containers that mount the volume with the given option, oldest first.
func (c *containers) find(volume, option string) (found []procfs.ProcStat) {
	if at, ok := placeOf(filepath.Join(c.root, volume)); ok && !slices.Contains(c.places[volume], at) {
		c.places[volume] = append(c.places[volume], at)
	}
	for _, members := range containerProcesses() {
		if !c.mounts(members, volume, option) {
			continue
		}
		for _, p := range members {
			if stat, err := p.Stat(); err == nil {
				found = append(found, stat)
			}
		}
	}
	slices.SortFunc(found, func(a, b procfs.ProcStat) int {
		return cmp.Or(cmp.Compare(a.Starttime, b.Starttime), cmp.Compare(a.PID, b.PID))
	})
	return found
}

func (c *containers) mounts(members []procfs.Proc, volume, option string) bool {
	for _, p := range members {
		mounts, err := p.MountInfo()
		if err != nil || len(mounts) == 0 { // It has just exited.
			continue
		}
		return slices.ContainsFunc(mounts, func(m *procfs.MountInfo) bool {
			_, hasOption := m.Options[option]
			// A volume with a disk of its own also shows in a container that watches the whole machine.
			inherited := strings.HasSuffix(unescape(m.MountPoint), filepath.Join(c.root, volume))
			return hasOption && !inherited && slices.ContainsFunc(c.places[volume], func(at place) bool {
				return m.MajorMinorVer == at.device && (at.path == "/" || api.PathWithin(unescape(m.Root), at.path))
			})
		})
	}
	return false
}

// containerProcesses groups the processes by the container that their cgroup is named after. It leaves out a container
// in which this process runs itself.
func containerProcesses() map[string][]procfs.Proc {
	own, _ := os.ReadFile("/proc/self/cgroup")
	all, _ := procfs.AllProcs() // Without /proc, no writer ever exists, and no lease is promised.
	byID := map[string][]procfs.Proc{}
	for _, p := range all {
		groups, _ := os.ReadFile("/proc/" + strconv.Itoa(p.PID) + "/cgroup") // It may have exited.
		for _, id := range containerID.FindAllString(string(groups), -1) {
			if !strings.Contains(string(own), id) {
				byID[id] = append(byID[id], p)
				break
			}
		}
	}
	return byID
}

// placeOf doesn't touch the directory, whose disk may hang.
func placeOf(dir string) (at place, ok bool) {
	mounts, _ := procfs.GetMounts()
	longest := ""
	for _, m := range mounts {
		point := unescape(m.MountPoint)
		if (point == "/" || api.PathWithin(dir, point)) && len(point) >= len(longest) {
			longest = point
			at = place{m.MajorMinorVer, filepath.Join(unescape(m.Root), strings.TrimPrefix(dir, point))}
		}
	}
	return at, longest != ""
}

// unescape undoes what the kernel does to a path in a table of mounts.
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`).Replace
