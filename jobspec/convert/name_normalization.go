package convert

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"cube/api"
)

// dnsLabel normalizes name to a DNS label that Cube accepts.
func dnsLabel(name, fallback string) string {
	var b strings.Builder
	for _, r := range strings.ToLower(name) {
		switch {
		case (r >= 'a' && r <= 'z') || (r >= '0' && r <= '9'):
			b.WriteRune(r)
		case b.Len() > 0:
			b.WriteByte('-')
		}
	}
	s := b.String()
	if len(s) > api.MaxNameLength {
		s = s[:api.MaxNameLength]
	}
	return cmp.Or(strings.Trim(s, "-"), fallback)
}

// projectName turns a directory's name into a job's.
func projectName(dir string) string {
	if name := dnsLabel(dir, ""); api.CheckJobName(name) == nil {
		return name
	}
	return "app"
}

// nameSet tracks which names are taken so that generated names are unique.
type nameSet map[string]bool

func (n nameSet) unique(wanted string) string {
	name := wanted
	for i := 2; n[name]; i++ {
		suffix := fmt.Sprintf("-%d", i)
		name = strings.TrimRight(wanted[:min(len(wanted), api.MaxNameLength-len(suffix))], "-") + suffix
	}
	n[name] = true
	return name
}

// portLabel returns a label for a port. Unnamed ports are named after their well-known protocol or their number.
func portLabel(name string, to int) string {
	name = dnsLabel(name, "")
	if name != "" {
		return name
	}
	usual := map[int]string{
		22: "ssh", 25: "smtp", 80: "http", 443: "https", 587: "smtp", 1025: "smtp", 3000: "http", 3306: "mysql",
		5000: "http", 5432: "postgres", 5672: "amqp", 6379: "redis", 8000: "http", 8080: "http", 8443: "https",
		9092: "kafka", 27017: "mongodb",
	}
	return cmp.Or(usual[to], "port-"+strconv.Itoa(to))
}

// portName returns the port label unchanged if it is valid, and normalizes it otherwise.
func portName(label string) string {
	hyphenated := strings.ReplaceAll(label, "_", "-")
	if dnsLabel(hyphenated, "") == strings.ToLower(hyphenated) {
		return label
	}
	return dnsLabel(label, "port")
}
