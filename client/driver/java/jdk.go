package java

import (
	"cmp"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// jdk is an installation of Java, with or without the development tools.
type jdk struct {
	home    string
	version int // the major version, such as 8 or 21
}

// jdkHomes returns the directories that may hold a JDK, starting with the operator's choice.
func jdkHomes() []string {
	homes := []string{os.Getenv("JAVA_HOME")}
	if java, err := exec.LookPath("java"); err == nil {
		java, _ = filepath.EvalSymlinks(java) // findJDKs ignores a relative path
		homes = append(homes, filepath.Dir(filepath.Dir(java)))
	}
	return append(homes, glob("/usr/lib/jvm/*", "/usr/lib64/jvm/*", "/usr/java/*", "/opt/java/*")...)
}

// findJDKs returns the first JDK of each version, newest version first.
func findJDKs(homes []string) (found []jdk) {
	for _, home := range homes {
		home, err := filepath.EvalSymlinks(home)
		if err != nil || !filepath.IsAbs(home) {
			continue
		}
		release, _ := os.ReadFile(home + "/release") // without it, the version is 0
		version := majorVersion(string(release))
		if _, err := exec.LookPath(home + "/bin/java"); err == nil && version > 0 {
			found = append(found, jdk{home, version})
		}
	}
	slices.SortStableFunc(found, func(a, b jdk) int { return cmp.Compare(b.version, a.version) })
	return slices.CompactFunc(found, func(a, b jdk) bool { return a.version == b.version })
}

// majorVersion parses a JDK's release file. Java 8 calls itself 1.8.
func majorVersion(release string) int {
	_, text, _ := strings.Cut("\n"+release, "\nJAVA_VERSION=\"")
	text = strings.TrimPrefix(text, "1.")
	afterDigits := strings.TrimLeft(text, "0123456789")
	version, _ := strconv.Atoi(strings.TrimSuffix(text, afterDigits))
	return version
}

func glob(patterns ...string) (paths []string) {
	for _, pattern := range patterns {
		matches, _ := filepath.Glob(pattern) // the patterns are valid
		paths = append(paths, matches...)
	}
	return paths
}
