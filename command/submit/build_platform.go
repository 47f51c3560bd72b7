package submit

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"

	"cube/api"
	"cube/command/cli"
)

// defaultPlatform returns the platform for build blocks that set none, or "" if Docker's own choice serves.
func defaultPlatform(ctx context.Context, s *cli.Session, cluster api.Nodes) string {
	var local string
	var asking sync.WaitGroup
	asking.Go(func() { local = dockerArchitecture(ctx, s) })
	// After an error, Docker chooses. The servers still refuse an image that no node can run.
	nodes, _, _ := cluster.ListNodes(ctx, api.Query{})
	asking.Wait()
	wanted := chooseArchitecture(local, nodes)
	if wanted == local {
		return ""
	}
	s.LogStep(false, "building for linux/%s, because no ready node can run this computer's %s", wanted, local)
	return "linux/" + wanted
}

// dockerArchitecture returns the architecture that Docker builds for unless it is given a platform.
func dockerArchitecture(ctx context.Context, s *cli.Session) string {
	if platform := s.Getenv("DOCKER_DEFAULT_PLATFORM"); platform != "" {
		return architectureOf(platform)
	}
	ctx, cancel := context.WithTimeout(ctx, quickDockerTimeout)
	defer cancel()
	out, _ := runDocker(ctx, s, "version", "--format={{.Server.Arch}}") // The build reports a broken engine.
	return cmp.Or(architectureOf(strings.TrimSpace(string(out))), runtime.GOARCH)
}

// chooseArchitecture returns local if a ready node has it, or else the most common one among the ready nodes. While no
// node is ready, all of them count.
func chooseArchitecture(local string, nodes []*api.NodeView) string {
	ready, all := map[string]int{}, map[string]int{}
	for _, n := range nodes {
		architecture := n.Attributes["cpu.arch"]
		if architecture == "" {
			continue
		}
		all[architecture]++
		if n.Ready() {
			ready[architecture]++
		}
	}
	counts := ready
	if len(ready) == 0 {
		counts = all
	}
	if counts[local] > 0 {
		return local
	}
	best := local
	for _, architecture := range cli.SortedKeys(counts) {
		if counts[architecture] > counts[best] {
			best = architecture
		}
	}
	return best
}

// architectureOf returns the architecture of a platform such as "linux/arm64/v8", as nodes and images name it.
func architectureOf(platform string) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(platform, "linux/"), "/")
	aliases := map[string]string{"x86_64": "amd64", "aarch64": "arm64", "armhf": "arm", "armel": "arm", "i386": "386"}
	return cmp.Or(aliases[name], name)
}

// emulationAdvice returns a sentence to append to the error of a failed build, or "" if the build has no platform. Cube
// doesn't read Docker's output, because Docker only shows its progress display on a terminal.
func emulationAdvice(platform string) string {
	if platform == "" {
		return ""
	}
	return fmt.Sprintf(`. If it says "exec format error", Docker can't emulate %[1]s: run 'docker run --privileged --rm tonistiigi/binfmt --install %[1]s', or build on an %[1]s computer`, architectureOf(platform))
}
