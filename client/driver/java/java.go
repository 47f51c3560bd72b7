// Package java runs Java programs. It builds the JVM's command line for package sandbox.
package java

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"cube/api"
	"cube/client/driver"
	"cube/client/driver/sandbox"
)

// heapPercent is the heap's share of the memory limit. The JVM needs the rest for threads, classes and compiled code.
const heapPercent = 75

// Program implements sandbox.Program.
type Program struct{}

// Name implements sandbox.Program.
func (Program) Name() string { return api.DriverJava }

// Fingerprint implements sandbox.Program. It starts no JVM.
func (Program) Fingerprint(context.Context) api.DriverInfo {
	var versions []string
	for _, j := range findJDKs(jdkHomes()) {
		versions = append(versions, fmt.Sprint(j.version))
	}
	if len(versions) == 0 {
		return api.DriverInfo{Reason: "Java is not installed: install a package such as default-jre-headless"}
	}
	return api.DriverInfo{Detected: true, Healthy: true,
		Attributes: map[string]string{api.AttributeJavaVersions: strings.Join(versions, ",")}}
}

// Command implements sandbox.Program.
func (Program) Command(_ context.Context, c *driver.Config, _ string) (*sandbox.Command, error) {
	options := api.JavaOptionsOf(c.Options)
	jdks := findJDKs(jdkHomes())
	i := slices.IndexFunc(jdks, func(j jdk) bool { return options.Version == 0 || j.version == int(options.Version) })
	if i < 0 {
		return nil, errors.New("the task's version of Java is no longer installed on this node")
	}
	home := jdks[i].home
	main := []string{"-jar", inArtifacts(options.Jar)}
	if options.Class != "" {
		main = []string{"-cp", classPath(options), options.Class}
	}
	return &sandbox.Command{
		Args:   slices.Concat([]string{home + "/bin/java"}, heap(c, options), options.JVMOptions, main, c.Args),
		Env:    map[string]string{"JAVA_HOME": home, "PATH": home + "/bin:/usr/local/bin:/usr/bin:/bin"},
		Mounts: append(glob("/etc/java*", "/etc/pki/java"), home), // packaged JDKs link to their configuration
	}, nil
}

// heap returns the option that limits the heap, unless the task has its own. A percentage would rely on the JVM to find
// its cgroup, which old versions can't.
func heap(c *driver.Config, options api.JavaOptions) []string {
	own := fmt.Sprint(options.JVMOptions, c.Env["JAVA_TOOL_OPTIONS"], c.Env["JDK_JAVA_OPTIONS"])
	for _, option := range []string{"-Xmx", "-XX:MaxHeapSize", "-XX:MaxRAM"} {
		if strings.Contains(own, option) {
			return nil
		}
	}
	return []string{fmt.Sprintf("-Xmx%dm", c.Resources.MemoryLimit()*heapPercent/100)}
}

func classPath(options api.JavaOptions) string {
	var paths []string
	for _, name := range append([]string{options.Jar}, options.ClassPath...) {
		if name != "" {
			paths = append(paths, inArtifacts(name))
		}
	}
	return cmp.Or(strings.Join(paths, ":"), api.ArtifactsDirectory)
}

func inArtifacts(name string) string {
	if path.IsAbs(name) {
		return name
	}
	return path.Join(api.ArtifactsDirectory, name)
}
