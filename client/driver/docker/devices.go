package docker

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/docker/docker/api/types/container"

	"cube/api"
	"cube/client/driver"
)

// vendorNvidia is the vendor whose devices are requested by ID. NVIDIA's toolkit then adds them to the container.
const vendorNvidia = "nvidia"

// visibleNvidia is the environment variable that tells NVIDIA's runtime which devices are visible to the container.
const visibleNvidia = "NVIDIA_VISIBLE_DEVICES"

// fileAccess allows a container to read and write a device file but not to create device nodes. Dropping the MKNOD
// capability serves the same purpose.
const fileAccess = "rw"

func deviceRequests(c *driver.Config) []container.DeviceRequest {
	ids := nvidiaIDs(c)
	if len(ids) == 0 {
		return nil
	}
	return []container.DeviceRequest{{Driver: vendorNvidia, DeviceIDs: ids, Capabilities: [][]string{{"gpu"}}}}
}

func nvidiaIDs(c *driver.Config) []string {
	var ids []string
	for _, d := range c.Devices {
		if d.Vendor == vendorNvidia {
			ids = append(ids, d.ID)
		}
	}
	return ids
}

// environment returns the container's environment variables. Images often set NVIDIA_VISIBLE_DEVICES themselves, so it
// is overridden with the devices assigned to the instance. If NVIDIA's runtime is Docker's default, the variable alone
// gives access to GPUs. An instance with no assigned GPUs may therefore set the variable only if its job is in the
// default namespace.
func environment(c *driver.Config) map[string]string {
	ids := nvidiaIDs(c)
	if len(ids) == 0 && api.NamespaceOf(c.Job) == api.DefaultNamespace {
		return c.Env
	}
	env := map[string]string{}
	maps.Copy(env, c.Env)
	env[visibleNvidia] = cmp.Or(strings.Join(ids, ","), "void")
	return env
}

// deviceFiles maps device files into the container at their host paths. Each file is mapped only once, even if the
// instance holds several shares of the device.
func deviceFiles(c *driver.Config) []container.DeviceMapping {
	var files []container.DeviceMapping
	for _, d := range c.Devices {
		if d.Vendor == vendorNvidia || d.Path == "" {
			continue
		}
		m := container.DeviceMapping{PathOnHost: d.Path, PathInContainer: d.Path, CgroupPermissions: fileAccess}
		if !slices.Contains(files, m) {
			files = append(files, m)
		}
	}
	return files
}

// deviceError turns a device-related Docker error into an actionable message. It returns "" for unrelated errors.
func deviceError(c *driver.Config, text string) string {
	ids := nvidiaIDs(c)
	// Skip the wrapping prefixes. The useful part of the error starts at nvidia-container-cli or
	// nvidia-container-runtime.
	toolkit := strings.Index(text, "nvidia-container-")
	switch {
	case len(ids) > 0 && strings.Contains(text, "could not select device driver"):
		return fmt.Sprintf("Docker cannot use %s: the nvidia runtime is missing. Install the NVIDIA Container Toolkit (nvidia-ctk runtime configure --runtime=docker) and restart Docker", strings.Join(ids, ", "))
	case len(ids) > 0 && toolkit >= 0:
		return fmt.Sprintf("the NVIDIA Container Toolkit cannot add %s to the container: %s", strings.Join(ids, ", "),
			text[toolkit:])
	case strings.Contains(text, "error gathering device information"):
		for _, f := range deviceFiles(c) {
			if strings.Contains(text, fmt.Sprintf("%q", f.PathOnHost)) {
				return fmt.Sprintf("Docker cannot add device %s to the container: %s", f.PathOnHost, text)
			}
		}
	}
	return ""
}
