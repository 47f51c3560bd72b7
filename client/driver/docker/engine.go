package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/url"
	"strings"
	"syscall"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/image"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/registry"
	"github.com/docker/docker/api/types/system"
	"github.com/docker/docker/api/types/volume"
	"github.com/docker/docker/client"
	ocispec "github.com/opencontainers/image-spec/specs-go/v1"
)

// engine is the subset of the Docker SDK that the driver uses. Tests replace it to inject faults.
type engine interface {
	Ping(ctx context.Context) (types.Ping, error)
	Info(ctx context.Context) (system.Info, error)
	ServerVersion(ctx context.Context) (types.Version, error)
	DiskUsage(ctx context.Context, options types.DiskUsageOptions) (types.DiskUsage, error)
	NegotiateAPIVersionPing(types.Ping)
	ClientVersion() string
	DaemonHost() string
	ContainerCreate(ctx context.Context, config *container.Config, host *container.HostConfig,
		network *network.NetworkingConfig, platform *ocispec.Platform, name string) (container.CreateResponse, error)
	ContainerStart(ctx context.Context, id string, options container.StartOptions) error
	ContainerInspect(ctx context.Context, id string) (container.InspectResponse, error)
	ContainerAttach(ctx context.Context, id string, options container.AttachOptions) (types.HijackedResponse, error)
	ContainerResize(ctx context.Context, id string, options container.ResizeOptions) error
	ContainerRename(ctx context.Context, id, name string) error
	ContainerPause(ctx context.Context, id string) error
	ContainerUnpause(ctx context.Context, id string) error
	ContainerKill(ctx context.Context, id, signal string) error
	ContainerWait(ctx context.Context, id string,
		condition container.WaitCondition) (<-chan container.WaitResponse, <-chan error)
	ContainerRemove(ctx context.Context, id string, options container.RemoveOptions) error
	ContainerList(ctx context.Context, options container.ListOptions) ([]container.Summary, error)
	ContainerLogs(ctx context.Context, id string, options container.LogsOptions) (io.ReadCloser, error)
	ContainerStatPath(ctx context.Context, id, path string) (container.PathStat, error)
	CopyFromContainer(ctx context.Context, id, path string) (io.ReadCloser, container.PathStat, error)
	CopyToContainer(ctx context.Context, id, path string, tar io.Reader, o container.CopyToContainerOptions) error
	VolumeList(ctx context.Context, options volume.ListOptions) (volume.ListResponse, error)
	VolumeRemove(ctx context.Context, name string, force bool) error
	ContainerStatsOneShot(ctx context.Context, id string) (container.StatsResponseReader, error)
	ContainerExecCreate(ctx context.Context, id string,
		options container.ExecOptions) (container.ExecCreateResponse, error)
	ContainerExecInspect(ctx context.Context, execID string) (container.ExecInspect, error)
	ContainerExecResize(ctx context.Context, execID string, options container.ResizeOptions) error
	Dialer() func(context.Context) (net.Conn, error)
	ImageInspect(ctx context.Context, image string,
		options ...client.ImageInspectOption) (image.InspectResponse, error)
	ImagePull(ctx context.Context, reference string, options image.PullOptions) (io.ReadCloser, error)
	ImageLoad(ctx context.Context, archive io.Reader, options ...client.ImageLoadOption) (image.LoadResponse, error)
	DistributionInspect(ctx context.Context, image, auth string) (registry.DistributionInspect, error)
	ImageTag(ctx context.Context, image, tag string) error
	ImageList(ctx context.Context, options image.ListOptions) ([]image.Summary, error)
	ImageRemove(ctx context.Context, image string, options image.RemoveOptions) ([]image.DeleteResponse, error)
	NetworkInspect(ctx context.Context, name string, options network.InspectOptions) (network.Inspect, error)
	NetworkCreate(ctx context.Context, name string, options network.CreateOptions) (network.CreateResponse, error)
	NetworkList(ctx context.Context, options network.ListOptions) ([]network.Summary, error)
	NetworkRemove(ctx context.Context, name string) error
	NetworkConnect(ctx context.Context, name, container string, settings *network.EndpointSettings) error
	NetworkDisconnect(ctx context.Context, name, container string, force bool) error
	Events(ctx context.Context, options events.ListOptions) (<-chan events.Message, <-chan error)
	Close() error
}

var _ engine = (*client.Client)(nil)

// dial creates a client for the engine at DOCKER_HOST without connecting to it.
func dial() (engine, error) {
	e, err := client.NewClientWithOpts(client.FromEnv, client.WithAPIVersionNegotiation())
	if err != nil {
		return nil, fmt.Errorf("invalid Docker settings in the environment (DOCKER_HOST, DOCKER_CERT_PATH, DOCKER_TLS_VERIFY): %w", err)
	}
	return e, nil
}

// unreachable turns a connection error into a message that tells the user how to fix it.
func unreachable(host string, err error) string {
	where := strings.TrimPrefix(host, "unix://")
	switch {
	case errors.Is(err, fs.ErrPermission):
		return fmt.Sprintf(
			"cannot connect to Docker at %s: permission denied. Add the user to the docker group or run as root", where)
	case errors.Is(err, fs.ErrNotExist):
		return fmt.Sprintf("Docker is not running at %s. Install and start it, or set DOCKER_HOST", where)
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Sprintf(
			"cannot connect to Docker at %s: connection refused. Start the engine (systemctl start docker)", where)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Sprintf("Docker at %s did not respond in time. Check the engine's log (journalctl -u docker)", where)
	case hasText(err, "permission denied"):
		// Match on the message because the SDK does not always wrap the underlying error.
		return unreachable(host, fs.ErrPermission)
	case hasText(err, "no such file or directory"), hasText(err, "Is the docker daemon running"):
		return unreachable(host, fs.ErrNotExist)
	}
	return fmt.Sprintf("cannot connect to Docker at %s: %s", where, errorText(err))
}

func hasText(err error, words string) bool { return strings.Contains(err.Error(), words) }

// errorText returns a one-line description of a failed Docker API call.
func (d *Driver) errorText(err error) string {
	if client.IsErrConnectionFailed(err) {
		return unreachable(d.engine().DaemonHost(), err)
	}
	return errorText(err)
}

// errorText returns Docker's error message as a single line, with the wrapping prefixes removed.
func errorText(err error) string {
	var request *url.Error
	if errors.As(err, &request) {
		err = request.Err // the API URL is of no use to users
	}
	text := strings.ReplaceAll(strings.TrimSpace(err.Error()), "\n", " ")
	text = strings.TrimPrefix(text, "Error response from daemon: ")
	if hasText(err, "OCI runtime create failed") || hasText(err, execErrorPrefix) ||
		hasText(err, "failed to create shim") {
		// containerd, the shim and runc each add a prefix. Only the innermost message is useful.
		if i := strings.LastIndex(text, "caused: "); i >= 0 {
			text = text[i+len("caused: "):]
		}
		if i := strings.Index(text, "exec: "); i >= 0 {
			text = text[i+len("exec: "):]
		}
		text = strings.TrimSuffix(text, ": unknown")
	}
	return text
}

func isNotFound(err error) bool { return errdefs.IsNotFound(err) }
