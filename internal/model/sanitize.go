package model

import (
	"maps"
	"math"
	"reflect"
	"strings"
	"time"
	"unicode"

	"cube/api"
	"cube/api/brief"
	"cube/api/reason"
)

const (
	// maxNodeAmount is the most of any resource that a node can have. Sums over all nodes must not overflow.
	maxNodeAmount = 1 << 40
	maxNodeNumber = 1 << 50 // any other quantity, such as the bytes of a volume
	maxNodeLabel  = 255     // in bytes; for the texts that appear in every list of nodes
	// maxNodeMillis is in the year 2198. Later times overflow when they are converted to nanoseconds.
	maxNodeMillis = 7_200_000_000_000
)

// SanitizeText returns s as valid UTF-8, with spaces in place of control characters.
func SanitizeText(s string) string { return strings.Map(sanitizeRune, s) }

func sanitizeRune(r rune) rune {
	if unicode.IsControl(r) || (r > unicode.MaxASCII && unicode.Is(unicode.Bidi_Control, r)) {
		return ' '
	}
	return r
}

func limitAmounts(limit int64, amounts ...*int64) {
	for _, n := range amounts {
		*n = min(max(*n, 0), limit)
	}
}

func sanitizeFloat(f float64) float64 {
	if math.IsNaN(f) {
		return 0
	}
	return min(max(f, 0), maxNodeAmount)
}

// SanitizeLoad repairs a load that a node has reported. l may be nil.
func SanitizeLoad(l *api.NodeLoad) {
	if l == nil {
		return
	}
	limitAmounts(maxNodeAmount, &l.CPU, &l.CPUTotal, &l.Memory, &l.MemoryTotal, &l.Disk, &l.DiskTotal)
	l.Load1, l.Load5 = sanitizeFloat(l.Load1), sanitizeFloat(l.Load5)
	l.Uptime = max(l.Uptime, 0)
}

// Sanitize repairs a status that a node has reported. The state machine ignores a status with an unknown phase.
func (s *AllocationStatus) Sanitize() {
	s.Health = HealthOf(s.Phase, s.Health)
	s.Routing = RoutingOf(s.Phase, s.Routing)
	limitAmounts(maxNodeMillis, &s.StartedAt, &s.FinishedAt)
	message := reason.Limit(s.Message, api.MaxStatusMessage)
	message = reason.Sanitize(message, sanitizeRune)
	s.Message = reason.Limit(message, api.MaxStatusMessage) // Sanitizing can make the message longer.
}

// SanitizeNode repairs the description that a node has sent of itself.
func SanitizeNode(n *api.Node) {
	troubles := map[string]string{} // Sanitize would take their codes for text.
	for name, value := range n.Attributes {
		if r, ok := reason.As(value); ok && strings.HasSuffix(name, ".trouble") {
			troubles[SanitizeText(name)] = string(reason.Sanitize(r, sanitizeRune))
		}
	}
	Sanitize(n)
	maps.Copy(n.Attributes, troubles)
	n.SharedDirectories = n.SharedDirectories[:min(len(n.SharedDirectories), api.MaxNodeVolumes)]
	n.SpecialFiles = n.SpecialFiles[:min(len(n.SpecialFiles), api.MaxNodeVolumes)]
	n.LowDisks = n.LowDisks[:min(len(n.LowDisks), api.MaxLowDisks)]
	for i, d := range n.LowDisks {
		n.LowDisks[i].Mount = brief.Text(d.Mount, maxNodeLabel)
		n.LowDisks[i].Use.Name = brief.Text(d.Use.Name, maxNodeLabel)
	}
	n.Trash = n.Trash[:min(len(n.Trash), api.MaxNodeVolumes)]
	n.Standbys = n.Standbys[:min(len(n.Standbys), api.MaxNodeVolumes)]
	for i, id := range n.Standbys {
		n.Standbys[i] = brief.Text(id, maxNodeLabel)
	}
	for i, v := range n.Volumes {
		n.Volumes[i].Replaces = v.Replaces[:min(len(v.Replaces), api.MaxReplaces)]
	}
	limitAmounts(maxNodeAmount, &n.Resources.CPU, &n.Resources.Memory, &n.Resources.Disk)
	for _, label := range []*string{&n.Datacenter, &n.HTTPAddr, &n.Version, &n.BootID, &n.Installation} {
		*label = brief.Text(*label, maxNodeLabel)
	}
}

// Sanitize repairs the texts, times and quantities in a message that was decoded from a node's JSON. It finds them by
// reflection, so that a new field can't be forgotten. Loads and statuses are too frequent for reflection, so they have
// their own functions.
func Sanitize[T any](message *T) { sanitizeValue(reflect.ValueOf(message)) }

func sanitizeValue(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		sanitizeValue(v.Elem())
	case reflect.Slice:
		for i := range v.Len() {
			sanitizeValue(v.Index(i))
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			value := sanitizedCopy(v.MapIndex(key))
			v.SetMapIndex(key, reflect.Value{})
			v.SetMapIndex(sanitizedCopy(key), value)
		}
	case reflect.Struct:
		sanitizeStruct(v)
	case reflect.String:
		if v.Type() == reflect.TypeFor[api.Reason]() {
			clean := reason.Sanitize(api.Reason(v.String()), sanitizeRune)
			v.SetString(string(clean))
		} else {
			v.SetString(SanitizeText(v.String()))
		}
	case reflect.Float32, reflect.Float64:
		v.SetFloat(sanitizeFloat(v.Float()))
	case reflect.Int64:
		if v.Type() != reflect.TypeFor[time.Duration]() { // some durations are counters that wrap around
			v.SetInt(min(max(v.Int(), 0), maxNodeNumber))
		}
	}
}

func sanitizedCopy(v reflect.Value) reflect.Value {
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	sanitizeValue(c)
	return c
}

func sanitizeStruct(v reflect.Value) {
	// Go decodes some years and zones that it refuses to encode.
	if t, ok := v.Addr().Interface().(*time.Time); ok {
		*t = t.UTC()
		if t.Year() < 1 || t.Year() > 9998 {
			*t = time.Time{}
		}
		return
	}
	for i := range v.NumField() {
		if field := v.Field(i); field.CanSet() {
			sanitizeValue(field)
		}
	}
}
