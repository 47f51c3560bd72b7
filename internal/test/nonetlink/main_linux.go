// Command nonetlink runs the program in the variable PROGRAM with the given arguments, but without netlink sockets.
//
// The browser tests start Chromium with it. Chromium aborts requests with ERR_NETWORK_CHANGED whenever an interface
// comes or goes, even those to loopback, and every container of another test has an interface. No flag turns that off.
package main

import (
	"log"
	"os"
	"runtime"
	"unsafe"

	"golang.org/x/sys/unix"
)

func main() {
	const load, jumpIfEqual = unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, unix.BPF_JMP | unix.BPF_JEQ
	const call, firstArgument = 0, 16 // offsets in seccomp_data
	filter := []unix.SockFilter{
		{Code: load, K: call},
		{Code: jumpIfEqual, K: unix.SYS_SOCKET, Jf: 3},
		{Code: load, K: firstArgument},
		{Code: jumpIfEqual, K: unix.AF_NETLINK, Jf: 1},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ERRNO | uint32(unix.EAFNOSUPPORT)},
		{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW},
	}
	runtime.LockOSThread() // The filter belongs to a thread.
	if err := unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0); err != nil {
		log.Fatal(err)
	}
	_, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, 0,
		uintptr(unsafe.Pointer(&unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]})))
	if errno != 0 {
		log.Fatal(errno)
	}
	os.Args[0] = os.Getenv("PROGRAM")
	log.Fatal(unix.Exec(os.Args[0], os.Args, os.Environ()))
}
