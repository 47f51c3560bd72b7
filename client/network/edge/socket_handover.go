package edge

import (
	"bytes"
	"errors"
	"io"
	"maps"
	"net"
	"os"
	"sync"
	"syscall"

	"golang.org/x/sys/unix"
)

// socketKey identifies a listening socket. A new process that requests the same key shares the socket with its
// predecessor, so the kernel never refuses a connection or drops a datagram during the handover.
func socketKey(name, network, address string) string { return name + " " + network + " " + address }

// socketFiles holds listening sockets by key. The files must come from os.NewFile. Files from package net switch to
// blocking mode when they are passed to a child, which would affect every process that shares the socket.
type socketFiles map[string]*os.File

func (s socketFiles) close() {
	for _, f := range s {
		f.Close()
	}
	clear(s)
}

// duplicate returns a second descriptor for a socket. It fails if the socket has been closed.
func duplicate(socket syscall.Conn) (*os.File, error) {
	raw, err := socket.SyscallConn()
	if err != nil {
		return nil, err
	}
	var copied int
	controlErr := raw.Control(func(fd uintptr) { copied, err = unix.FcntlInt(fd, unix.F_DUPFD_CLOEXEC, 0) })
	if controlErr != nil {
		return nil, net.ErrClosed
	}
	if err != nil {
		return nil, err
	}
	return os.NewFile(uintptr(copied), "socket"), nil
}

// sockets implements stream.Sockets for the edge process.
type sockets struct {
	mu        sync.Mutex  // guards the fields below
	inherited socketFiles // sockets from the previous process that haven't been claimed yet
	used      map[string]syscall.Conn
}

func inheritSockets(keys []string) *sockets {
	s := &sockets{inherited: socketFiles{}, used: map[string]syscall.Conn{}}
	for i, key := range keys {
		s.inherited[key] = os.NewFile(uintptr(firstSocketFD+i), key)
	}
	return s
}

func (s *sockets) Listen(name, network, address string) (net.Listener, error) {
	return takeSocket(s, socketKey(name, network, address), net.FileListener,
		func() (net.Listener, error) { return net.Listen(network, address) })
}

func (s *sockets) ListenPacket(name, network, address string) (net.PacketConn, error) {
	return takeSocket(s, socketKey(name, network, address), net.FilePacketConn,
		func() (net.PacketConn, error) { return net.ListenPacket(network, address) })
}

func takeSocket[T any](s *sockets, key string, inherit func(*os.File) (T, error), bind func() (T, error)) (T, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if f := s.inherited[key]; f != nil {
		delete(s.inherited, key)
		defer f.Close()
		bind = func() (T, error) { return inherit(f) }
	}
	socket, err := bind()
	if err == nil {
		s.used[key] = any(socket).(syscall.Conn)
	}
	return socket, err
}

// closeUnused closes the inherited sockets that were never claimed.
func (s *sockets) closeUnused() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.inherited.close()
}

// open returns the sockets that were handed out. Their owners may close them at any time.
func (s *sockets) open() map[string]syscall.Conn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.used)
}

// keySize is the size of a record in the response to methodSockets.
const keySize = 256

// sendSockets writes one record per open socket. Each record contains the zero-padded key and carries the file
// descriptor as ancillary data.
func sendSockets(conn *net.UnixConn, all map[string]syscall.Conn) error {
	for key, socket := range all {
		f, err := duplicate(socket)
		if errors.Is(err, net.ErrClosed) {
			continue
		}
		if err != nil {
			return err
		}
		var record [keySize]byte
		copy(record[:], key)
		_, _, err = conn.WriteMsgUnix(record[:], unix.UnixRights(int(f.Fd())), nil)
		err = errors.Join(err, f.Close())
		if err != nil {
			return err
		}
	}
	return nil
}

// fetchSockets adds the listening sockets of the current process to files.
func fetchSockets(dir string, files socketFiles) error {
	conn, err := dialControl(dir)
	if err != nil {
		return err
	}
	defer conn.Close()
	if err := send(conn, request{Method: methodSockets}); err != nil {
		return err
	}
	record, attached := make([]byte, keySize), make([]byte, unix.CmsgSpace(4))
	for {
		n, attachedSize, _, _, err := conn.ReadMsgUnix(record, attached)
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		var fds []int
		if messages, _ := unix.ParseSocketControlMessage(attached[:attachedSize]); len(messages) == 1 {
			fds, _ = unix.ParseUnixRights(&messages[0])
		}
		if n != keySize || len(fds) != 1 {
			return errors.New("the edge process sent an invalid socket")
		}
		key := string(bytes.TrimRight(record, "\x00"))
		files[key] = os.NewFile(uintptr(fds[0]), key)
	}
}
