package convert

import (
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"
)

// probe is an HTTP request parsed from a curl or wget command line.
type probe struct {
	port    int
	path    string
	method  string
	headers []pair
}

// write adds the request's settings to the given check block.
func (p probe) write(check *node, line int) {
	if p.path != "/" && p.path != "" {
		check.attr("path", quote(p.path), line)
	}
	if p.method != "" && p.method != "GET" {
		check.attr("method", quote(p.method), line)
	}
	check.pairs("headers", p.headers, line)
}

// readProbe parses a command that sends an HTTP request to the container itself. It returns false if the command does
// anything else.
func readProbe(line []string) (probe, bool) {
	line = withoutShell(line)
	// An HTTP check would not expand a variable.
	if len(line) < 2 || strings.Contains(strings.Join(line, " "), "$") {
		return probe{}, false
	}
	var p probe
	var target string
	tool := path.Base(line[0])
	if tool != "wget" && (tool != "curl" || !slices.ContainsFunc(line, failsOnStatus)) {
		return p, false
	}
	for i := 1; i < len(line); i++ {
		word := line[i]
		switch takes, known := flagOf(tool, word); {
		case !strings.HasPrefix(word, "-") && target == "":
			target = word
		case !known:
			return p, false
		case takes:
			name, value, joined := strings.Cut(word, "=")
			if !joined {
				if i++; i == len(line) {
					return p, false
				}
				value = line[i]
			}
			switch name {
			case "-X", "--request":
				p.method = value
			case "-H", "--header":
				header, content, ok := strings.Cut(value, ":")
				if !ok {
					return p, false
				}
				p.headers = append(p.headers, pair{key: strings.TrimSpace(header),
					value: quote(strings.TrimSpace(content))})
			}
		case word == "-I" || word == "--head":
			p.method = "HEAD"
		}
	}
	ok := p.setURL(target)
	return p, ok
}

// failsOnStatus recognizes the flags without which curl accepts any response. An HTTP check never does that.
func failsOnStatus(word string) bool {
	combined := strings.HasPrefix(word, "-") && !strings.HasPrefix(word, "--")
	return strings.HasPrefix(word, "--fail") || combined && strings.Contains(word, "f")
}

// withoutShell strips shell constructs that do not affect the command's result, such as "|| exit 1" and "> /dev/null".
func withoutShell(line []string) []string {
	for {
		n := len(line)
		switch {
		case n >= 3 && line[n-3] == "||" && line[n-2] == "exit":
			line = line[:n-3]
		case n >= 2 && line[n-2] == "||" && line[n-1] == "false":
			line = line[:n-2]
		case n >= 2 && (line[n-2] == ">" || line[n-2] == "1>") && line[n-1] == "/dev/null":
			line = line[:n-2]
		case n >= 1 && (line[n-1] == "2>&1" || line[n-1] == ">/dev/null" || line[n-1] == "1>/dev/null" ||
			line[n-1] == "2>/dev/null"):
			line = line[:n-1]
		default:
			return line
		}
	}
}

// flagOf reports whether the given flag takes a value and whether it is recognized.
func flagOf(tool, word string) (takes, known bool) {
	name, _, _ := strings.Cut(word, "=")
	plain := map[string][]string{
		"curl": {"--fail", "--silent", "--show-error", "--location", "--head", "-I", "--no-progress-meter", "--ipv4",
			"-4", "--fail-with-body"},
		"wget": {"--spider", "--quiet", "--no-verbose", "-nv", "-O-", "-qO-", "-S", "--server-response", "-4", "-q"},
	}
	valued := map[string][]string{
		"curl": {"-o", "--output", "-X", "--request", "-H", "--header", "-m", "--max-time", "--connect-timeout",
			"--retry"},
		"wget": {"-O", "-qO", "--output-document", "-t", "--tries", "-T", "--timeout", "--header"},
	}
	switch {
	case slices.Contains(plain[tool], word):
		return false, true
	case slices.Contains(valued[tool], name):
		return true, true
	case tool == "curl" && len(word) > 1 && word[1] != '-': // combined short flags, such as -fsSL
		return false, strings.Trim(word[1:], "fsSL") == ""
	}
	return false, false
}

// setURL parses the URL, which must point to the container itself.
func (p *probe) setURL(target string) bool {
	if !strings.Contains(target, "://") {
		target = "http://" + target
	}
	u, err := url.Parse(target)
	if err != nil || u.Scheme != "http" || u.User != nil {
		return false
	}
	if !slices.Contains([]string{"localhost", "127.0.0.1", "0.0.0.0", "::1"}, u.Hostname()) {
		return false
	}
	p.port = 80
	if u.Port() != "" {
		if p.port, err = strconv.Atoi(u.Port()); err != nil || p.port < 1 || p.port > 65535 {
			return false
		}
	}
	p.path = u.RequestURI()
	// A check would send the node's address, which programs with a list of allowed hosts reject.
	if !slices.ContainsFunc(p.headers, func(h pair) bool { return strings.EqualFold(h.key, "Host") }) {
		p.headers = append(p.headers, pair{key: "Host", value: quote(u.Host)})
	}
	return true
}
