package submit

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"cube/api"
	"cube/command/cli"
	"cube/internal/lib/ociarchive"
)

const (
	// exportAddress is where the engine pushes to. Any port works, but Docker keeps a short list of the addresses that
	// it has pushed each layer to. New ports would crowd out the user's real registries.
	exportAddress = "127.0.0.1:5559"
	// quickDockerTimeout limits docker commands that don't transfer any layers.
	quickDockerTimeout = 10 * time.Second
)

// storedLayers returns the layers that the servers have for a namespace. Errors are ignored, because the list only
// saves time.
func storedLayers(ctx context.Context, cluster api.Cluster, namespace string) (layers []api.Blob) {
	images, _, _ := cluster.ListImages(ctx, api.Query{})
	for _, i := range images {
		if i.Namespace == namespace && !i.Incomplete {
			layers = append(layers, i.Layers...)
		}
	}
	return layers
}

// notAmong returns a function that reports whether a layer is missing from the list.
func notAmong(layers []api.Blob) func(digest string) bool {
	return func(digest string) bool {
		return !slices.ContainsFunc(layers, func(b api.Blob) bool { return b.Digest == digest })
	}
}

// exportImage gets an image's configuration and the needed layers from the local engine. The caller must close the
// result.
//
// 'docker save' always exports every layer, which takes 2 to 13 seconds for 200 MiB on a small machine. 'docker push'
// skips layers, but only works if the engine can connect to this process.
func exportImage(ctx context.Context, s *cli.Session, name string,
	needed func(string) bool) (*ociarchive.Archive, error) {
	image, err := inspectImage(ctx, s, name)
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(image.RepoTags,
		func(tag string) bool { return api.CanonicalImage(tag) == api.CanonicalImage(name) })
	if i >= 0 {
		name = image.RepoTags[i] // Without a tag, 'docker save' would export the whole repository.
	}
	why := ""
	// Pushing takes a temporary tag. If that were the image's only tag, removing it would delete the image.
	if i >= 0 && engineIsLocal(ctx, s) {
		archive, err := receiveImage(ctx, s, image, needed)
		if err == nil {
			archive.Tags = []string{name}
		}
		if err == nil || errors.Is(err, context.Canceled) {
			return archive, err
		}
		why = ": " + err.Error()
	}
	s.LogRoutine("exporting the whole image%s", why)
	return saveImage(ctx, s, name)
}

// engineIsLocal reports whether the engine may share this process's loopback interface. On macOS and Windows, it runs
// in a virtual machine. Podman has no Docker contexts, and refuses to push without TLS anyway.
func engineIsLocal(ctx context.Context, s *cli.Session) bool {
	if runtime.GOOS != "linux" {
		return false
	}
	host, err := runDocker(ctx, s, "context", "inspect", "--format={{.Endpoints.docker.Host}}")
	return err == nil && bytes.HasPrefix(host, []byte("unix://"))
}

// receiveImage makes the engine push an image to a temporary registry in this process.
func receiveImage(ctx context.Context, s *cli.Session, image localImage,
	needed func(string) bool) (archive *ociarchive.Archive, err error) {
	ctx, stop := s.Interrupt(ctx) // The temporary tag must also be removed after Ctrl-C.
	defer stop()
	defer func() {
		if ctx.Err() != nil {
			if archive != nil {
				archive.Close()
			}
			archive, err = nil, ctx.Err()
		}
	}()
	receiver, err := ociarchive.NewReceiver(image.ID, image.RootFS.Layers, needed)
	if err != nil {
		return nil, err
	}
	defer receiver.Close()
	serving, stopServing := context.WithCancel(ctx)
	defer stopServing()
	target, err := serveToEngine(serving, s, receiver)
	if err != nil {
		return nil, err
	}
	defer func() { // If the process is killed first, the next export to the same port removes the tag.
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), quickDockerTimeout)
		defer cancel()
		_, _ = runDocker(ctx, s, "rmi", "--no-prune", target)
	}()
	if _, err := runDocker(ctx, s, "tag", image.ID, target); err != nil {
		return nil, err
	}
	layers := image.RootFS.Layers
	if skipped := slices.DeleteFunc(slices.Clone(layers), needed); len(skipped) < len(layers) {
		s.LogRoutine("exporting %d of %s", len(layers)-len(skipped), cli.CountOf(len(layers), "layer"))
	}
	return receiver.Receive(func() error {
		_, err := runDocker(ctx, s, "push", target)
		return err
	})
}

// serveToEngine serves a registry on the loopback interface until ctx is done, and returns an image name in it. It
// fails if the engine's requests don't arrive here. If the engine is in another network namespace, the same address may
// belong to someone else, who must not get the image.
func serveToEngine(ctx context.Context, s *cli.Session, registry http.Handler) (target string, err error) {
	listener, err := net.Listen("tcp", exportAddress)
	if err != nil {
		listener, err = net.Listen("tcp", "127.0.0.1:0")
	}
	if err != nil {
		return "", err
	}
	// Nobody has an image with this digest, so a pull only shows where the engine's requests go.
	var random [32]byte
	rand.Read(random[:])
	address, probe := listener.Addr().String(), fmt.Sprintf("sha256:%x", random)
	var reached atomic.Bool
	server := &http.Server{ErrorLog: log.New(io.Discard, "", 0),
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if r.Host != address { // a web page that has pointed its own name at this address
				http.NotFound(w, r)
				return
			}
			if strings.HasSuffix(r.URL.Path, probe) {
				reached.Store(true)
			}
			registry.ServeHTTP(w, r)
		})}
	context.AfterFunc(ctx, func() { server.Close() })
	go server.Serve(listener)

	pull, cancel := context.WithTimeout(ctx, quickDockerTimeout)
	defer cancel()
	_, _ = runDocker(pull, s, "pull", address+"/cube-export@"+probe)
	if !reached.Load() {
		return "", errors.New("the engine cannot reach this command on " + address)
	}
	return address + "/cube-export:latest", nil
}

// localImage holds the fields of 'docker image inspect' that Cube uses.
type localImage struct {
	ID       string
	RepoTags []string
	RootFS   struct{ Layers []string }
}

func inspectImage(ctx context.Context, s *cli.Session, name string) (image localImage, err error) {
	out, err := runDocker(ctx, s, "image", "inspect", "--format={{json .}}", "--", name)
	if err == nil {
		err = json.Unmarshal(out, &image)
		return image, err
	}
	// The exit code is the same for all errors. The second message is Podman's.
	text := strings.ToLower(err.Error())
	if strings.Contains(text, "no such image") || strings.Contains(text, "image not known") {
		err = errors.New("the local Docker engine has no such image: build or pull it first, or check 'docker images'")
	}
	return image, err
}
