package tunnel

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
	"golang.zx2c4.com/wireguard/conn"
	wireguard "golang.zx2c4.com/wireguard/device"
	"golang.zx2c4.com/wireguard/tun"
)

// unprivilegedID is the UID and GID of the process. Distributions don't assign this ID. The edge process uses a
// different one.
const unprivilegedID = 65530

// Serve runs wireguard-go until its socket or its interface is deleted, and returns the exit code. The agent passes the
// arguments, and reads the outcome of the start from standard output.
func Serve(args []string) int {
	if err := serve(args); err != nil {
		fmt.Print(err)
		return 1
	}
	return 0
}

func serve(args []string) error {
	if len(args) != 2 {
		return errors.New("only the agent runs this command")
	}
	number, err := strconv.ParseUint(args[1], 10, 8)
	if err != nil {
		return err
	}
	if err := os.Chdir(args[0]); err != nil {
		return err
	}
	fd, err := openTUN(slot(number), 0)
	if err != nil {
		return err
	}
	d, err := startDevice(fd, slot(number).port())
	if err != nil {
		return err
	}
	unix.Umask(0o077)
	listener, err := net.Listen("unix", socketFile)
	if err != nil {
		return err
	}
	socket, err := os.Stat(socketFile)
	if err != nil {
		return err
	}
	if err := os.Chmod(".", 0o711); err != nil { // lets the process see its socket without privileges
		return err
	}
	if err := dropPrivileges(); err != nil {
		fmt.Fprintln(os.Stderr, "Running as root:", err) // for example, in a user namespace that lacks the ID
	}
	go func() {
		defer d.Close()
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			go d.IpcHandle(c)
		}
	}()
	fmt.Print(readyMessage)
	os.Stdout.Close()
	tick := time.Tick(checkInterval / 2)
	for {
		select {
		case <-d.Wait():
			return nil
		case <-tick:
		}
		now, err := os.Stat(socketFile)
		replaced := err == nil && !os.SameFile(now, socket)
		if errors.Is(err, os.ErrNotExist) || replaced {
			return unix.IoctlSetInt(fd, unix.TUNSETPERSIST, 0) // The interface disappears with the process.
		}
	}
}

func startDevice(fd int, port uint16) (*wireguard.Device, error) {
	packets, _, err := tun.CreateUnmonitoredTUNFromFD(fd)
	if err != nil {
		return nil, err
	}
	in := newWindow()
	out := newWindow()
	tunDevice := windowedTUN{packets, in, out}
	bind := windowedBind{conn.NewDefaultBind(), in, out}
	logger := wireguard.NewLogger(wireguard.LogLevelSilent, "")
	d := wireguard.NewDevice(tunDevice, bind, logger)
	if err := d.IpcSet(fmt.Sprintf("listen_port=%d\n", port)); err != nil {
		return d, err
	}
	return d, d.Up()
}

// dropPrivileges gives up root and all capabilities. The open interface and sockets are all that the process needs.
func dropPrivileges() error {
	_, _, _ = syscall.AllThreadsSyscall(unix.SYS_PRCTL, unix.PR_SET_NO_NEW_PRIVS, 1, 0) // not supported with cgo
	// The process runs on after an error, so give up as much as possible.
	groupsErr := syscall.Setgroups(nil)
	gidErr := syscall.Setgid(unprivilegedID)
	uidErr := syscall.Setuid(unprivilegedID)
	return cmp.Or(groupsErr, gidErr, uidErr)
}
