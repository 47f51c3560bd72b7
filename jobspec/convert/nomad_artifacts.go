package convert

import (
	"cmp"
	"path"
	"regexp"
	"slices"
	"strings"

	"cube/api"
)

// movedPath is where Nomad puts an artifact, relative to the task's directory, and the artifact's name in Cube.
type movedPath struct{ from, name string }

// readArtifact converts an artifact block. If a node can't download and verify the source, it becomes a local file.
func (t *nomadTask) readArtifact(r *reader) {
	options := map[string]string{}
	source, query, _ := strings.Cut(r.expressionText("source"), "?")
	var kept []string
	for option := range strings.SplitSeq(query, "&") {
		if key, value, _ := strings.Cut(option, "="); key == "checksum" || key == "archive" {
			options[key] = value
		} else {
			kept = append(kept, option)
		}
	}
	for _, p := range r.pairs("options") {
		options[p.key] = strings.Trim(p.value, `"`)
	}
	r.skip("chown")
	file := path.Base(source)
	stem := regexp.MustCompile(`\.(zip|tar|tgz|tzst|tar\.gz|tar\.zst)$`).ReplaceAllString(file, "")
	mayExtract := options["archive"] != "false"
	isArchive := stem != file || options["archive"] != ""
	extract := mayExtract && isArchive
	packed := mayExtract && !isArchive && regexp.MustCompile(`\.t?(gz|bz2|xz|zst)$`).MatchString(file)
	repository := strings.HasPrefix(source, "git") || strings.HasPrefix(source, "hg::")
	from := strings.TrimPrefix(path.Clean(cmp.Or(r.expressionText("destination"), "local")), "/")
	if mode, _ := r.constant("mode"); mode == "file" {
		stem = path.Base(from)
	} else if !extract && !repository {
		from, stem = path.Join(from, file), file
	}
	out := t.out.block("artifact", t.artifactName(stem), r.line).named(r.path)
	t.moved = append(t.moved, movedPath{from, out.label})
	sum, verified := strings.CutPrefix(options["checksum"], "sha256:")
	out.attr("source", quote("./"+fileName(file)), r.line)
	overHTTP := strings.HasPrefix(source, "http://") || strings.HasPrefix(source, "https://")
	switch {
	case !overHTTP || len(r.pairs("headers")) > 0:
		t.annotate(out, r.line, r.path, "nodes only download from HTTP URLs that need no login",
			"put a copy next to the task file")
	case packed:
		t.annotate(out, r.line, r.path, "Cube only extracts zip, tar, tar.gz and tar.zst",
			"unpack the file next to the task file, and set its path here")
	case !verified:
		t.annotate(out, r.line, r.path, "a URL requires a SHA-256 checksum",
			"put a copy next to the task file, or use the URL with sha256")
	default:
		out.attr("source", `"`+strings.TrimSuffix(source+"?"+strings.Join(kept, "&"), "?")+`"`, r.line)
		out.attr("sha256", `"`+sum+`"`, r.line)
	}
	if extract {
		out.attr("extract", "true", r.line)
	}
}

// expressionText returns the content of a quoted string that has the attribute's value, or "".
func (r *reader) expressionText(key string) string {
	a := r.copyAs(key, &node{}, key)
	switch {
	case a == nil:
		return ""
	case len(a.value) > 1 && strings.HasPrefix(a.value, `"`) && strings.HasSuffix(a.value, `"`):
		return a.value[1 : len(a.value)-1]
	}
	return "${" + a.value + "}"
}

// fileName removes variables and unusual characters from a name.
func fileName(name string) string {
	name = regexp.MustCompile(`[-_]?\$\{[^}]*\}|[^a-zA-Z0-9._-]`).ReplaceAllString(name, "")
	const maxLength = 48
	name = name[max(0, len(name)-maxLength):] // Keep the end, which has the extension.
	return cmp.Or(strings.TrimLeft(name, ".-"), "file")
}

func (t *nomadTask) artifactName(name string) string {
	name = fileName(name)
	for slices.ContainsFunc(t.moved, func(m movedPath) bool { return m.name == name }) {
		name = "_" + name
	}
	return name
}

// moveArtifactPaths makes the task's program look for its artifacts where Cube puts them.
func (t *nomadTask) moveArtifactPaths() {
	if len(t.moved) == 0 {
		return
	}
	// A file's own path goes before the directory that an archive was unpacked into.
	slices.SortStableFunc(t.moved, func(a, b movedPath) int { return len(b.from) - len(a.from) })
	for i, m := range t.moved {
		sameAsPrevious := i > 0 && m.from == t.moved[i-1].from
		if m.from == "local" || sameAsPrevious { // Other files may have been there too.
			t.warn(t.line, t.path+".artifact", "each archive now has its own read-only directory",
				"check the paths that the task uses")
		}
	}
	// Nomad also looks for a bare command among the artifacts.
	command := t.out.text("command")
	bare := command != "" && !strings.Contains(command, "/")
	if slices.ContainsFunc(t.moved, func(m movedPath) bool { return m.from == "local/"+command || m.name == command }) {
		t.out.find("command").value = `"local/` + command + `"`
	} else if bare && t.driver != "docker" {
		t.warn(t.line, t.path+".config.command", "Cube looks for the command on the node, not in the artifacts",
			"if it is in an artifact, use its path in "+api.ArtifactsDirectory)
	}
	for _, key := range []string{"command", "args", "work_dir", "env", "config"} {
		if n := t.out.find(key); n != nil {
			t.movePathsIn(n)
		}
	}
}

func (t *nomadTask) movePathsIn(n *node) {
	for _, child := range n.children {
		t.movePathsIn(child)
	}
	dir := api.ArtifactsDirectory + "/"
	if t.driver == "raw_exec" {
		dir = "$${" + api.ArtifactsVariable + "}/" // ReplaceAllString turns $$ into $
	} else if n.key == "jar" || n.key == "disk" || n.key == "class_path" {
		dir = ""
	}
	for _, m := range t.moved {
		from := regexp.QuoteMeta(strings.ToValidUTF8(m.from, ""))
		pattern := `(["=: ])(?:\.?/)?` + from + `([/": ])`
		if !strings.Contains(from, "/") { // On its own, "local" is more often a word than a path.
			pattern = `(["=: ])(?:` + from + `(/)|\.?/` + from + `([/": ]))`
		}
		n.value = regexp.MustCompile(pattern).ReplaceAllString(n.value, "${1}"+dir+m.name+"${2}${3}")
	}
	if regexp.MustCompile(`["=: ](/local\b|(\./)?local/)`).MatchString(n.value) {
		t.annotate(n, n.origin, cmp.Or(n.what, t.path), "local/ doesn't exist in Cube",
			"use the path of an artifact, a template or a volume")
	}
}
