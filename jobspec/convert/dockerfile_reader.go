package convert

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"cube/api/textfile"
	"cube/jobspec/shell"
)

// Image is what an image's configuration says about running it.
type Image struct {
	Ports   []string // as in EXPOSE, such as 80 or 53/udp
	Env     []string // NAME=value
	Volumes []string
}

// stage is a stage of a Dockerfile, including what it inherits from earlier stages.
type stage struct {
	base                string // the image that the first of these stages starts from
	args, env           map[string]string
	ports, volumes      []string
	entrypoint, command string
	healthcheck         []string
}

// argument is what the ARG instructions say about a name.
type argument struct {
	inStage    bool // No RUN sees a name that is only declared before the first FROM.
	hasDefault bool
}

// dockerfile reads the few instructions that matter for a task file, and leaves all errors to the build. It doesn't use
// BuildKit's parser, which would tie our versions of gRPC and the Docker client to those of its very large module.
type dockerfile struct {
	buildArgs map[string]string
	global    stage // the arguments before the first FROM
	named     map[string]*stage
	last      *stage
	images    []string // those that the stages start from, copy from or mount
	arguments map[string]argument
	copied    []string // the paths in the context that instructions name; they may be patterns
	secrets   []string
	ssh       bool
}

// readDockerfile reads the stages up to the target, or all if that is "".
func readDockerfile(text, target string, buildArgs map[string]string) *dockerfile {
	d := &dockerfile{buildArgs: buildArgs, named: map[string]*stage{}, arguments: map[string]argument{},
		global: stage{args: map[string]string{}, env: map[string]string{}}}
	d.last = &d.global
	for _, line := range instructions(text) {
		keyword := strings.Fields(line)[0]
		if strings.EqualFold(keyword, "FROM") && d.named[strings.ToLower(target)] != nil {
			break
		}
		d.apply(strings.ToUpper(keyword), strings.TrimSpace(line[len(keyword):]))
	}
	return d
}

// instructions joins continued lines, and drops comments and the bodies of here-documents.
func instructions(text string) (out []string) {
	const limit = 1000 // far more than Docker allows layers; each stage copies its parent's variables
	heredoc := regexp.MustCompile(`(?:^|\s)<<-?["']?([A-Za-z_]\w*)`)
	var pending strings.Builder
	var until string
	for line := range strings.Lines(textfile.Decode(text)) {
		line = strings.TrimSpace(line)
		if line == until { // Outside of a here-document, this skips empty lines.
			until = ""
			continue
		}
		if until != "" || line[0] == '#' {
			continue
		}
		if len(out) == limit {
			break
		}
		if strings.HasSuffix(line, `\`) {
			pending.WriteString(line[:len(line)-1] + " ")
			continue
		}
		line = strings.TrimSpace(pending.String() + line)
		pending.Reset()
		out = append(out, line)
		if m := heredoc.FindStringSubmatch(line); m != nil {
			until = m[1]
		}
	}
	return out
}

func (d *dockerfile) apply(keyword, rest string) {
	s := d.last
	switch keyword {
	case "FROM":
		d.startStage(slices.DeleteFunc(d.global.words(rest), func(w string) bool { return strings.HasPrefix(w, "--") }))
	case "ARG":
		for _, word := range s.words(rest) {
			name, value, _ := strings.Cut(word, "=")
			s.args[name] = cmp.Or(d.buildArgs[name], value, d.global.args[name])
			hasDefault := value != "" || d.arguments[name].hasDefault
			d.arguments[name] = argument{inStage: s != &d.global, hasDefault: hasDefault}
		}
	case "ENV":
		words := s.words(rest)
		if len(words) > 1 && !strings.Contains(words[0], "=") {
			words = []string{words[0] + "=" + strings.Join(words[1:], " ")}
		}
		maps.Copy(s.env, environment(words))
	case "EXPOSE":
		s.ports = slices.Concat(s.words(rest), s.ports)
	case "VOLUME":
		s.volumes = slices.Concat(s.volumes, s.words(rest))
	case "ENTRYPOINT":
		s.entrypoint = rest
	case "CMD":
		s.command = rest
	case "HEALTHCHECK":
		s.healthcheck = nil
		_, command, ok := strings.Cut(rest, "CMD ")
		if !ok {
			return
		}
		if err := json.Unmarshal([]byte(command), &s.healthcheck); err != nil { // It is a shell command, not a list.
			s.healthcheck = []string{"/bin/sh", "-c", strings.TrimSpace(command)}
		}
	case "RUN":
		d.readMounts(rest)
	case "COPY", "ADD":
		d.readSources(s.words(rest))
	}
}

// readSources reads the arguments of COPY or ADD, the last of which is the destination.
func (d *dockerfile) readSources(words []string) {
	for i, word := range words {
		if image, ok := strings.CutPrefix(word, "--from="); ok {
			d.noteImage(image)
			return
		}
		if i < len(words)-1 && !strings.HasPrefix(word, "--") {
			d.copied = append(d.copied, word)
		}
	}
}

// CopiedPaths returns the paths in a build's context that a Dockerfile copies or mounts. They may be patterns.
func CopiedPaths(dockerfile string) (paths []string) {
	for _, source := range readDockerfile(dockerfile, "", nil).copied {
		paths = append(paths, path.Join(".", source))
	}
	return paths
}

// noteImage records the source of an instruction, unless that is an earlier stage.
func (d *dockerfile) noteImage(source string) {
	if source != "" && d.named[strings.ToLower(source)] == nil {
		d.images = append(d.images, source)
	}
}

func (d *dockerfile) startStage(words []string) {
	if len(words) == 0 {
		return
	}
	d.noteImage(words[0])
	d.last = &stage{base: words[0], args: map[string]string{}, env: map[string]string{}}
	if parent := d.named[strings.ToLower(words[0])]; parent != nil {
		*d.last = *parent
		d.last.args = maps.Clone(parent.args)
		d.last.env = maps.Clone(parent.env)
	}
	if len(words) == 3 { // IMAGE AS NAME
		d.named[strings.ToLower(words[2])] = d.last
	}
}

func (d *dockerfile) readMounts(run string) {
	for word := range strings.FieldsSeq(run) {
		if !strings.HasPrefix(word, "--") {
			return
		}
		mount := strings.TrimPrefix(strings.ReplaceAll(word, `"`, ""), "--mount=")
		o := environment(strings.Split(mount, ","))
		d.noteImage(o["from"])
		if source := cmp.Or(o["source"], o["src"]); source != "" && o["from"] == "" {
			d.copied = append(d.copied, source)
		}
		d.ssh = d.ssh || o["type"] == "ssh"
		id := cmp.Or(o["id"], path.Base(cmp.Or(o["target"], o["dst"], o["destination"])))
		if o["type"] == "secret" && !slices.Contains(d.secrets, id) {
			d.secrets = append(d.secrets, id)
		}
	}
}

// environment turns NAME=value entries into a map.
func environment(entries []string) map[string]string {
	env := map[string]string{}
	for _, entry := range entries {
		name, value, _ := strings.Cut(entry, "=")
		env[name] = value
	}
	return env
}

// words splits an instruction's arguments, which may be a JSON list, and replaces the variables in them.
func (s *stage) words(text string) (words []string) {
	if json.Unmarshal([]byte(text), &words) != nil {
		words, _, _ = shell.Split(text)
	}
	for i, word := range words {
		words[i], _ = shell.Substitute(word, func(name string) (string, bool) {
			return cmp.Or(s.env[name], s.args[name]), true
		})
	}
	return words
}

// port returns the TCP port that the program most likely serves HTTP on, or 0. It prefers the Dockerfile's own
// instructions, then the base image. .env comes last, because it may be meant for a laptop.
func (s *stage) port(base Image, dotEnv map[string]string) int {
	command := strings.Join(slices.Concat(s.words(s.entrypoint), s.words(s.command)), " ")
	named := 0
	// This matches a port in the command, as in "0.0.0.0:80", "--port=80", "-p 80" or "http.server 80".
	listens := regexp.MustCompile(`(?:(?:[ =]|0\.0\.0\.0| 0|\]):|(?:[-.]port| -p|http\.server)[ =])(\d{2,5})\b`)
	if m := listens.FindStringSubmatch(command); m != nil {
		named = tcpPort(m[1])
	}
	own := cmp.Or(named, tcpPort(s.env["PORT"]))
	return cmp.Or(bestPort(s.ports, own), own, bestPort(base.Ports, 0), tcpPort(environment(base.Env)["PORT"]),
		programPort(command), tcpPort(dotEnv["PORT"]))
}

// programPort returns the default port of a well-known server that doesn't read PORT, or 0.
func programPort(command string) int {
	for word := range strings.FieldsSeq(command) {
		switch path.Base(word) {
		case "uvicorn", "fastapi", "daphne", "http.server":
			return 8000
		case "flask":
			return 5000
		}
	}
	return 0
}

// bestPort chooses among exposed ports: the preferred one, or else a usual HTTP port, or else the first.
func bestPort(exposed []string, preferred int) (best int) {
	for _, text := range exposed {
		n := tcpPort(text)
		switch {
		case n != 0 && n == preferred:
			return n
		case best == 0, portLabel("", n) == "http" && portLabel("", best) != "http":
			best = n
		}
	}
	return best
}

// tcpPort returns the number in a text such as 80 or 80/tcp, or 0.
func tcpPort(text string) int {
	n, err := strconv.ParseUint(strings.TrimSuffix(strings.ToLower(text), "/tcp"), 10, 16)
	if err != nil {
		return 0
	}
	return int(n)
}
