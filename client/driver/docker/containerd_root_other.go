//go:build !linux

package docker

import "context"

func containerdRoot(context.Context, string) string { return "" }
