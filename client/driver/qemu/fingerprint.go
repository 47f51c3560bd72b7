package qemu

import (
	"bufio"
	"context"
	"io"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"

	"cube/api"
)

const (
	emulator  = "qemu-system-x86_64"
	kvmDevice = "/dev/kvm"
)

// Fingerprint implements sandbox.Program. It starts no process.
func (Program) Fingerprint(context.Context) api.DriverInfo {
	for _, name := range []string{emulator, "qemu-img"} {
		if !installed(name) {
			return api.DriverInfo{
				Reason: name + " is not installed: install the qemu-system-x86 and qemu-utils packages",
			}
		}
	}
	return api.DriverInfo{
		Detected:   true,
		Healthy:    true,
		Attributes: map[string]string{api.AttributeKVM: strconv.FormatBool(hasKVM())},
	}
}

// installed ignores the agent's PATH, because a sandbox only has the node's /usr.
func installed(name string) bool {
	return slices.ContainsFunc([]string{"/usr/local/bin/", "/usr/bin/"}, func(dir string) bool {
		_, err := exec.LookPath(dir + name)
		return err == nil
	})
}

// hasKVM reports whether KVM can run ordinary guests. /dev/kvm is not enough. PVM, a software hypervisor, also provides
// it, but only boots kernels that were built for PVM. Test firmware would boot there too, so hasKVM checks the CPU
// flags.
func hasKVM() bool {
	device, err := os.OpenFile(kvmDevice, os.O_RDWR, 0)
	if err != nil {
		return false
	}
	defer device.Close()
	cpuinfo, err := os.Open("/proc/cpuinfo")
	if err != nil {
		return false
	}
	defer cpuinfo.Close()
	return canVirtualize(cpuinfo)
}

// canVirtualize reports whether the first processor has Intel's VT-x or AMD-V.
func canVirtualize(cpuinfo io.Reader) bool {
	lines := bufio.NewScanner(cpuinfo)
	for lines.Scan() {
		if rest, ok := strings.CutPrefix(lines.Text(), "flags"); ok {
			flags := strings.Fields(rest)
			return slices.Contains(flags, "vmx") || slices.Contains(flags, "svm")
		}
	}
	return false
}
