// Package qemu runs virtual machines. It builds QEMU's command line for the sandbox of package rawexec.
package qemu

import (
	"cmp"
	"context"
	_ "embed" // for launchScript
	"fmt"
	"maps"
	"net/netip"
	"runtime"
	"slices"
	"strings"

	"cube/api"
	"cube/client/driver"
	rawexec "cube/client/driver/raw_exec"
)

//go:embed launch.sh
var launchScript string

// guestNetwork is reserved for documentation. QEMU's default would hide 10.0.2.0/24, which many real networks use.
const guestNetwork = "192.0.2.0/24"

// Program implements rawexec.Guest.
type Program struct{}

var _ rawexec.Guest = Program{}

// Name implements rawexec.Program.
func (Program) Name() string { return api.DriverQEMU }

// Command implements rawexec.Program.
func (Program) Command(_ context.Context, c *driver.Config, _ string) (*rawexec.Command, error) {
	options := api.QEMUOptionsOf(c.Options)
	disk, err := findDisk(c.Volumes, options)
	if err != nil {
		return nil, err
	}
	network, err := userNetwork(c.Member(c.Key), c.Ports)
	if err != nil {
		return nil, err
	}
	command := &rawexec.Command{Env: map[string]string{
		"IMAGE": disk.image, "FORMAT": disk.format, "DISK": disk.path, "VOLUME": disk.volume,
		"NETWORK": network, "USER_DATA": options.UserData, "META_DATA": metaData(c),
	}}
	accelerator := "tcg,tb-size=32" // the cache of translated code would otherwise grow to 1 GiB
	if !options.Emulate {
		accelerator = "kvm"
		command.Devices = []string{kvmDevice}
	}
	cores := min(max(1, (c.Resources.CPU+999)/1000), int64(runtime.NumCPU()))
	command.Args = []string{"/bin/sh", "-c", launchScript, "launch", emulator,
		"-nodefaults", "-no-user-config", "-machine", "q35", "-accel", accelerator, "-cpu", "max",
		"-smp", fmt.Sprint(cores), "-m", fmt.Sprint(api.GuestMemory(c.Resources)),
		"-sandbox", "on,obsolete=deny,elevateprivileges=deny,spawn=deny",
		"-display", "none", "-device", "VGA", // some boot loaders need a screen
		"-serial", "stdio", "-qmp", "unix:" + rawexec.HomeDir + "/" + monitorSocket + ",server=on,wait=off",
		"-blockdev", disk.blockdev(), "-device", "virtio-blk-pci,drive=disk,bootindex=0,werror=report",
		"-blockdev", "driver=vvfat,node-name=seed,dir=/run/seed,label=CIDATA,read-only=on",
		"-device", "virtio-blk-pci,drive=seed",
		"-device", "virtio-net-pci,netdev=net,romfile=", "-device", "virtio-rng-pci",
	}
	return command, nil
}

// userNetwork returns the value of -netdev. Only numbers and parsed addresses go into it.
func userNetwork(m driver.Member, ports []api.PortBinding) (string, error) {
	options := []string{"user,id=net,ipv4=on,ipv6=off,net=" + guestNetwork}
	for i, p := range m.Ports {
		protocol := "tcp"
		if p.UDP {
			protocol = "udp"
		}
		hosts := m.Hosts
		if p.Public {
			hosts = []netip.Addr{netip.IPv4Unspecified()}
		}
		for _, host := range hosts {
			if !host.Is4() {
				return "", fmt.Errorf("QEMU cannot forward ports on %s: use a node with an IPv4 address", host)
			}
			options = append(options,
				fmt.Sprintf("hostfwd=%s:%s:%d-:%d", protocol, host, p.Number, cmp.Or(ports[i].To, ports[i].Host)))
		}
	}
	return strings.Join(options, ","), nil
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
