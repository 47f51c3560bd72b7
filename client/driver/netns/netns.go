// Package netns works with network namespaces. It connects one to the node's private network, which is what Docker does
// for a container, keeps its MTU and IPv6 like the machine's, and opens sockets inside it. It needs root.
package netns

import (
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// New returns an empty namespace. It lasts for as long as the file or one of its sockets is open.
func New() (namespace *os.File, err error) {
	onDisposableThread(func() {
		err = unix.Unshare(unix.CLONE_NEWNET)
		if err == nil {
			namespace, err = os.Open("/proc/thread-self/ns/net")
		}
	})
	if err != nil {
		return nil, fmt.Errorf("failed to create a network namespace: %w", err)
	}
	return namespace, nil
}

// Do calls f inside a namespace. Goroutines that f starts are outside of it, so f must not dial a host name.
func Do(namespace *os.File, f func() error) (err error) {
	raw, err := namespace.SyscallConn()
	if err != nil {
		return err
	}
	onDisposableThread(func() {
		controlErr := raw.Control(func(fd uintptr) { err = unix.Setns(int(fd), unix.CLONE_NEWNET) })
		if controlErr != nil {
			err = controlErr
		}
		if err == nil {
			err = f()
		}
	})
	return err
}

// onDisposableThread runs f on a thread that ends with it. That is never the main thread, which /proc/self describes.
func onDisposableThread(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread()
		if unix.Gettid() != os.Getpid() {
			f()
			return
		}
		// This is the main thread. Keep it locked, so that the next attempt gets another one.
		defer runtime.UnlockOSThread()
		onDisposableThread(f)
	}()
	<-done
}
