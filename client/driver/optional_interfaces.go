package driver

import (
	"context"
	"errors"
	"io"
	"net/netip"
	"time"

	"cube/api"
	"cube/internal/model"
)

// ImageUse is an image that a task refers to.
type ImageUse struct {
	Name    string
	Written string // the name in the task file, which may contain runtime variables
	Part    string // label for error messages, such as "sidecar proxy"; "" for the instance itself
}

// Image is an image that a driver has pulled.
type Image struct {
	ID    string
	Names []string // all names that jobs can use for the image, normalized by api.CanonicalImage; or its local pin
}

// ImageStore is implemented by drivers that pull images.
type ImageStore interface {
	// UnusedImages returns the images pulled or kept by the driver that are no longer in use on the host.
	UnusedImages(ctx context.Context) ([]Image, error)
	// RemoveImage removes an image if it is still unused.
	RemoveImage(ctx context.Context, id string) error
	// ImageDiskUsage returns the used fraction, from 0 to 1, of the file system that holds the images. It returns an
	// error if that file system can't be measured from this machine.
	ImageDiskUsage(ctx context.Context) (float64, error)
}

// TagResolver is implemented by drivers whose images come from registries.
type TagResolver interface {
	// ResolveTag returns model.TagAnswer.Digest. It only uses the node's login if logIn is set.
	ResolveTag(ctx context.Context, q model.TagQuery, logIn bool) (digest string, err error)
	// ImageCopies returns what the tag stands for on this node, without asking a registry.
	ImageCopies(ctx context.Context, use model.JobImage) ([]model.ImageCopy, error)
}

// ImageReader is implemented by a TagResolver whose images can have VOLUMEs. It starts no instance with one that
// api.UndeclaredVolumes returns.
type ImageReader interface {
	// ReadImage returns the api.FactsOfImage of c.Image. Only Job, Image, Access and NoHost are set in c.
	ReadImage(ctx context.Context, c *Config, from model.ImageOrigin) (*api.ImageFacts, error)
}

// LocalImageKeeper is implemented by a TagResolver that can run images with a local pin. See api.LocalPinPrefix.
type LocalImageKeeper interface {
	// PinLocalImage returns model.TagAnswer.Pin for c.Image. Only Job, Image, Access and NoHost are set in c.
	PinLocalImage(ctx context.Context, c *Config, q model.LocalImageQuery) (string, error)
}

// ErrPulling means that a pull goes on in the background.
var ErrPulling = errors.New("the image is still being pulled")

// ConflictFinder is implemented by drivers that can tell beforehand what on the machine is in a job's way.
type ConflictFinder interface {
	// FindConflicts returns at most one conflict for each entry of the query. It changes nothing.
	FindConflicts(ctx context.Context, q model.ConflictQuery) ([]model.Conflict, error)
}

// ImageChecker is implemented by drivers whose images can have a health check.
type ImageChecker interface {
	// ImageCheck returns the command and the timing that the instance's image sets, or nil if it has no check. It fails
	// if the instance is not running.
	ImageCheck(ctx context.Context, h Handle) (*api.Check, error)
}

// DiskUser is implemented by drivers whose instances write files outside the client's data directory.
type DiskUser interface {
	// DataDirs returns the directories on this machine that the engine writes to. The first one holds those files.
	DataDirs(ctx context.Context) ([]string, error)
	// DiskUse measures the containers, which can take long.
	DiskUse(ctx context.Context) ([]DiskUse, error)
	// BuildCacheSize returns how many bytes in the first directory are left from builds, and can be pruned.
	BuildCacheSize(ctx context.Context) (int64, error)
}

// DiskUse describes what a container keeps in a driver's data directories.
type DiskUse struct {
	Allocation api.ID
	Layer      int64  // bytes in its writable layer
	Dir        string // the directory with its log, and with files such as /etc/hosts
}

// Orphan is a container that this agent started under another node ID or in another cluster, usually before it lost its
// data directory.
type Orphan struct {
	Name   string
	NodeID string
	Job    string
}

// OrphanLister is implemented by drivers that can find their instances without the data directory.
type OrphanLister interface {
	// Orphans returns the orphans, including stopped ones, sorted by name.
	Orphans(ctx context.Context) ([]Orphan, error)
}

// Engine is implemented by drivers that depend on a daemon, which can die or hang while its instances keep running.
type Engine interface {
	// Ping returns an error for users if the daemon doesn't respond before ctx is done. It must be cheap.
	Ping(ctx context.Context) error
	// Alive reports whether the driver can see one of the instance's processes without asking the daemon.
	Alive(h Handle) bool
}

// EngineInspector is implemented by drivers that use a container engine.
type EngineInspector interface {
	// EngineFacts returns information about the engine and checks whether the given images can still be pulled, using
	// only the permitted registry logins. No layers are downloaded. On error, the result is nil.
	EngineFacts(ctx context.Context, access api.NodeAccess, images []model.JobImage) (*model.EngineFacts, error)
}

// SocketLister is implemented by drivers whose instances have real sockets. Only those get default checks.
type SocketLister interface {
	// Listening returns the TCP addresses on which a running instance listens, as the instance sees them. If it shares
	// the node's network, the result is limited to the given ports.
	Listening(ctx context.Context, h Handle, ports []api.PortBinding) (Sockets, error)
}

// Sockets lists the addresses on which an instance listens.
type Sockets struct {
	Addresses []netip.AddrPort
	OnHost    bool // the instance listens on the host ports themselves
}

// HostUsers is implemented by drivers that run programs under host user accounts.
type HostUsers interface {
	// UserID returns the UID that an instance runs as, given its Config.User.
	UserID(user string) (int, error)
}

// OOMWatcher is implemented by drivers that enforce memory limits.
type OOMWatcher interface {
	// WatchOOM invokes the callback when the kernel has killed one of an instance's processes for lack of memory and
	// the instance keeps running. Kills in quick succession may be reported as one. The callback must not block.
	// WatchOOM runs until ctx is done or the driver fails.
	WatchOOM(ctx context.Context, survived func(h Handle, nodeRanOut bool)) error
}

// Pauser is implemented by drivers that can suspend an instance. Both methods return nil if there is nothing to do, for
// example because the instance has exited.
type Pauser interface {
	// Pause returns once none of the instance's processes runs. Even if it fails, the caller must call Resume.
	Pause(ctx context.Context, h Handle) error
	// Resume undoes Pause, even that of an earlier agent.
	Resume(ctx context.Context, h Handle) error
}

// Copier is implemented by drivers that can reach an instance's files without running a program in it.
type Copier interface {
	// Copy reads the archive from in or writes it to out. If it returns CodeNotSupported, it has used neither.
	Copy(ctx context.Context, h Handle, r api.CopyRequest, in io.Reader, out io.Writer) error
}

// SilentRotator is a driver whose engine deletes the start of a long log without marking the gap.
type SilentRotator interface {
	// DetectRotation takes a container's config block, and does no I/O. Call the returned function with each record of
	// the log. It reports whether the log is long enough for its start to be missing.
	DetectRotation(options map[string]any) func(record []byte) bool
}

// LogWatcher is a driver that deletes the start of a running instance's log to make room.
type LogWatcher interface {
	// WatchLog does no I/O.
	WatchLog(h Handle) LogWatch
}

// LogWatch returns the time up to which an instance's output should be copied now, before rotation deletes it. That is
// zero while the log is short, and then changes about once for each log file. A LogWatch is cheap enough to be called
// every few seconds, by one goroutine at a time.
type LogWatch func(context.Context) (time.Time, error)
