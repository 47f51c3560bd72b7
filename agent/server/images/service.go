package images

import (
	"context"

	"github.com/hashicorp/go-hclog"
	"golang.org/x/sync/semaphore"

	"cube/agent/server/core/dispatcher"
	"cube/agent/server/core/members"
	"cube/agent/server/core/peers"
	"cube/agent/server/core/replica"
	"cube/agent/server/images/imagestore"
	"cube/api"
	"cube/internal/lib/share"
	"cube/internal/lib/signal"
)

// Service implements api.Images, rpc.ImageSource and rpc.ImagePeer. It is safe for concurrent use.
type Service struct {
	replica    *replica.Replica
	peers      *peers.Service
	dispatcher *dispatcher.Service
	roster     *members.Roster
	blobs      *imagestore.Store
	logger     hclog.Logger

	transfers imagestore.Transfers // transfers to and from nodes and users
	copiers   *semaphore.Weighted  // the number of copies
	copies    share.Pool           // the blobs that are being copied from other servers
	lookups   share.ByRoot         // the tags that nodes are being asked about, by namespace
	copied    signal.Broadcast
	index     *imageIndex
	fallback  LayerSource
	denials   replica.LeaderLocal[*denials]
	mixed     replica.LeaderLocal[*mixedImages]
}

// New returns the service. The caller must call FallBackTo and run Maintain.
func New(r *replica.Replica, peers *peers.Service, dispatcher *dispatcher.Service, roster *members.Roster,
	blobs *imagestore.Store, logger hclog.Logger) *Service {
	return &Service{replica: r, peers: peers, dispatcher: dispatcher, roster: roster, blobs: blobs, logger: logger,
		index: newImageIndex(), copiers: semaphore.NewWeighted(maxBlobCopies)}
}

// StoreSize returns the used and the maximum size of this server's image store in bytes.
func (s *Service) StoreSize() (used, limit int64) { return s.blobs.Size() }

// Lead compares the nodes' copies of images that have no digest, and finds the nodes that are denied an image.
func (s *Service) Lead(l *replica.Leadership) {
	s.leadMixedImages(l)
	s.leadDenials(l)
}

// AddProblems implements status.Reporter.
func (s *Service) AddProblems(ctx context.Context, list []api.Problem) []api.Problem {
	return s.addDenials(ctx, s.addMixedImages(ctx, list))
}
