package main

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"
)

// Agents only run on Linux. The other platforms get the CLI.
const supportedPlatforms = "linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64"

// release describes what to build.
type release struct {
	version   string
	platforms []platform
	commit    string
	date      time.Time // commit date, used for all timestamps in the artifacts
	nfpm      string    // path to the nfpm binary, which builds the packages
}

type platform struct{ os, arch string }

func (p platform) String() string { return p.os + "/" + p.arch }

// program returns the file name of the binary.
func (p platform) program() string {
	if p.os == "windows" {
		return "cube.exe"
	}
	return "cube"
}

func newRelease(version, platforms string) (release, error) {
	r := release{version: version}
	// dpkg, rpm and apk all sort these forms in the same order: dev, then rc, then the release.
	if !regexp.MustCompile(`^(0|[1-9]\d*)(\.(0|[1-9]\d*)){2}(-dev|-rc[1-9]\d*)?$`).MatchString(version) {
		return r, fmt.Errorf("invalid version %q: use a number such as 1.2.0, 1.2.0-rc1 or 1.2.0-dev", version)
	}
	for name := range strings.FieldsSeq(platforms) {
		if !slices.Contains(strings.Fields(supportedPlatforms), name) {
			return r, fmt.Errorf("unsupported platform %q: choose from %s", name, supportedPlatforms)
		}
		os, arch, _ := strings.Cut(name, "/")
		r.platforms = append(r.platforms, platform{os, arch})
	}
	if len(r.platforms) == 0 {
		return r, fmt.Errorf("no platforms specified: choose from %s", supportedPlatforms)
	}
	return r, nil
}

// fileName returns a name such as cube_1.2.0_linux_amd64.deb.
func (r release) fileName(product string, p platform, extension string) string {
	return fmt.Sprintf("%s_%s_%s_%s.%s", product, r.version, p.os, p.arch, extension)
}
