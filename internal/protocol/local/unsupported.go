//go:build !linux

package local

import (
	"context"
	"errors"
	"net"
)

// Dir always fails, because agents only run on Linux.
func Dir() (string, error) { return "", errors.ErrUnsupported }

// Listen always fails, because agents only run on Linux.
func Listen(string) (net.Listener, error) { return nil, errors.ErrUnsupported }

// Dial always returns ErrNoSocket, because agents only run on Linux.
func Dial(context.Context, string) (net.Conn, error) { return nil, ErrNoSocket }

// DialAnyUser always returns ErrNoSocket, because agents only run on Linux.
func DialAnyUser(context.Context, string) (net.Conn, error) { return nil, ErrNoSocket }

// IsLocal always returns false, because agents only run on Linux.
func IsLocal(context.Context, string) bool { return false }

func socketPeer(*net.UnixConn) (uid int, ok bool) { return 0, false }
