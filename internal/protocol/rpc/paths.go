package rpc

import (
	"context"

	"cube/internal/model"
)

const (
	// MaxPaths is the most entries in an edge's Paths.
	MaxPaths = 400

	pathPaths    = "/v1/worker/paths"
	maxPathBytes = 2 << 10 // of a PathTraffic in JSON
)

// PathKey names what a visitor has asked for; see api.PathTraffic.
type PathKey struct{ Method, Host, Path string }

// PathTraffic counts the responses for a path.
type PathTraffic struct {
	PathKey
	Traffic
}

// Paths is what an edge has counted for a job. A path may be listed more than once.
type Paths struct {
	Counted []PathTraffic
	Full    bool // some paths were dropped to make room
}

func (w worker) Paths(ctx context.Context, job string) (*Paths, error) {
	type bounded struct { // An array bounds the memory; see AccessLog.
		Counted [MaxPaths]*PathTraffic
		Full    bool
	}
	sent, err := askNode[bounded](ctx, w, pathPaths, &job, MaxPaths*maxPathBytes)
	if err != nil {
		return nil, err
	}
	paths := &Paths{Full: sent.Full}
	for _, p := range sent.Counted {
		if p != nil {
			model.Sanitize(&p.PathKey)
			paths.Counted = append(paths.Counted, *p)
		}
	}
	return paths, nil
}
