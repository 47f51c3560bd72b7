// Package qemu runs virtual machines. It builds QEMU's command line for package sandbox.
package qemu

import (
	"context"
	_ "embed" // for launchScript
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/sandbox"
)

//go:embed launch.sh
var launchScript string

// guestNetwork is reserved for documentation. QEMU's default would hide 10.0.2.0/24, which many real networks use.
const guestNetwork = "192.0.2.0/24"

// Program implements sandbox.Guest.
type Program struct{}

var _ sandbox.Guest = Program{}

// Name implements sandbox.Program.
func (Program) Name() string { return api.DriverQEMU }

// Command implements sandbox.Program.
func (Program) Command(_ context.Context, c *driver.Config, _ string) (*sandbox.Command, error) {
	options := api.QEMUOptionsOf(c.Options)
	disk, err := findDisk(c.Volumes, options)
	if err != nil {
		return nil, err
	}
	command := &sandbox.Command{Env: map[string]string{
		"IMAGE": disk.image, "FORMAT": disk.format, "DISK": disk.path, "VOLUME": disk.volume,
		"NETWORK": userNetwork(c.Member(c.Key).Ports), "USER_DATA": options.UserData, "META_DATA": metaData(c),
	}}
	accelerator := "tcg,tb-size=32" // the cache of translated code would otherwise grow to 1 GiB
	if !options.Emulate {
		accelerator = "kvm"
		command.Devices = []string{kvmDevice}
	}
	wholeCores := (c.Resources.CPU + 999) / 1000 // rounded up
	cores := min(max(1, wholeCores), int64(runtime.NumCPU()))
	command.Args = []string{"/bin/sh", "-c", launchScript, "launch", emulator,
		"-nodefaults", "-no-user-config", "-machine", "q35", "-accel", accelerator, "-cpu", "max",
		"-smp", fmt.Sprint(cores), "-m", fmt.Sprint(api.GuestMemory(c.Resources)),
		"-sandbox", "on,obsolete=deny,elevateprivileges=deny,spawn=deny",
		"-display", "none", "-device", "VGA", // some boot loaders need a screen
		"-serial", "stdio", "-qmp", "unix:" + sandbox.HomeDir + "/" + monitorSocket + ",server=on,wait=off",
		"-blockdev", disk.blockdev(), "-device", "virtio-blk-pci,drive=disk,bootindex=0,werror=report",
		"-blockdev", "driver=vvfat,node-name=seed,dir=/run/seed,label=CIDATA,read-only=on",
		"-device", "virtio-blk-pci,drive=seed",
		"-device", "virtio-net-pci,netdev=net,romfile=", "-device", "virtio-rng-pci",
	}
	return command, nil
}

// userNetwork returns the value of -netdev, which passes the sandbox's ports on to the guest.
func userNetwork(ports []driver.HostPort) string {
	options := []string{"user,id=net,ipv4=on,ipv6=off,net=" + guestNetwork}
	for _, p := range ports {
		protocol := "tcp"
		if p.UDP {
			protocol = "udp"
		}
		if forward := fmt.Sprintf("hostfwd=%s::%d-:%[2]d", protocol, p.To); !slices.Contains(options, forward) {
			options = append(options, forward)
		}
	}
	return strings.Join(options, ",")
}

// metaData returns cloud-init's meta-data file, which is YAML. The launch script adds the instance ID.
func metaData(c *driver.Config) string {
	var text strings.Builder
	fmt.Fprintf(&text, "local-hostname: %q\nenv:\n", fmt.Sprintf("%s-%d", c.Task, c.Slot))
	for _, name := range slices.Sorted(maps.Keys(c.Env)) {
		fmt.Fprintf(&text, "  %+q: %+q\n", name, c.Env[name]) // YAML has all of Go's escapes
	}
	return text.String()
}
