package api

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
)

// DiffKind is the kind of change to a field or block.
type DiffKind string

const (
	DiffNone    DiffKind = "none"
	DiffAdded   DiffKind = "added"
	DiffRemoved DiffKind = "removed"
	DiffEdited  DiffKind = "edited"
)

// Diff lists the changes to a single block in a job, including nested blocks. Unchanged fields are omitted. The order
// is stable: fields appear in struct declaration order, and blocks are sorted by name.
type Diff struct {
	Kind   DiffKind
	Block  string      // name of the block in a task file: "job", "task", "port"
	Name   string      `json:",omitempty"` // label of the block, if it has one
	Forces bool        `json:",omitempty"` // the change replaces running instances
	Fields []FieldDiff `json:",omitempty"`
	Blocks []*Diff     `json:",omitempty"`
}

// FieldDiff describes a change to a single field. Values use task file syntax, and "" means unset. Sensitive values are
// never shown: Old and New are both set to RedactedValue when such a value changes.
type FieldDiff struct {
	Kind     DiffKind
	Name     string
	Old, New string
	Forces   bool `json:",omitempty"` // the change replaces running instances
}

// DiffJobs returns the changes from a to b. If either is nil, everything is reported as added or removed. The source
// text and server-populated fields are ignored. For added or removed tasks, only non-default values are listed.
func DiffJobs(a, b *Job) *Diff {
	d := differ{}
	var x, y reflect.Value
	name := ""
	if a != nil {
		name, x = a.Name, reflect.ValueOf(*a.spec())
	}
	if b != nil {
		name, y = b.Name, reflect.ValueOf(*b.spec())
	}
	out := d.block("job", name, x, y)
	if out == nil {
		return &Diff{Kind: DiffNone, Block: "job", Name: name}
	}
	return out
}

// differ compares two values of the same type. It uses reflection, so new fields are compared automatically.
type differ struct {
	secrets map[string]bool // names of sensitive environment variables in the current block
}

// block compares two structs and returns nil if there are no changes. The zero reflect.Value represents a missing
// block.
func (d differ) block(block, name string, a, b reflect.Value) *Diff {
	out := &Diff{Kind: DiffEdited, Block: block, Name: name}
	present := a
	switch {
	case !a.IsValid() && !b.IsValid():
		return nil
	case !a.IsValid():
		out.Kind, present = DiffAdded, b
	case !b.IsValid():
		out.Kind = DiffRemoved
	}
	switch present.Type() {
	case reflect.TypeFor[Task](), reflect.TypeFor[TaskPart](), reflect.TypeFor[Release]():
		d = differ{secrets: secretsOf(a, b)}
	}
	for i := range present.NumField() {
		f := present.Type().Field(i)
		if f.IsExported() && !isHeaderField(present.Type(), f.Name) {
			d.field(out, f, i, a, b)
		}
	}
	if out.Kind == DiffEdited && len(out.Fields)+len(out.Blocks) == 0 {
		return nil
	}
	return out
}

// field compares the i-th field of two structs and adds any changes to the diff.
func (d differ) field(out *Diff, f reflect.StructField, i int, a, b reflect.Value) {
	x, y := fieldAt(a, i), fieldAt(b, i)
	if out.Kind != DiffEdited && isDefault(firstValid(a, b), i) {
		return
	}
	fields, blocks := len(out.Fields), len(out.Blocks)
	name := fieldName(f.Name)
	switch {
	case f.Type.Kind() == reflect.Struct:
		d.add(out, d.block(name, "", x, y))
	case f.Type.Kind() == reflect.Pointer && f.Type.Elem().Kind() == reflect.Struct:
		d.add(out, d.block(name, "", deref(x), deref(y)))
	case f.Type.Kind() == reflect.Slice && isStruct(f.Type.Elem()):
		d.list(out, singular(name), x, y)
	case f.Type.Kind() == reflect.Map:
		d.add(out, d.pairs(f.Name, name, x, y))
	case f.Name == "Data" && (isSensitiveTemplate(a) || isSensitiveTemplate(b)):
		old, new := formatValue(out.Block, f.Name, x), formatValue(out.Block, f.Name, y)
		d.value(out, name, redact(old), redact(new), old != new)
	case f.Name == "NoPause":
		d.value(out, "pause", formatNegated(x), formatNegated(y), false)
	default:
		d.value(out, name, formatValue(out.Block, f.Name, x), formatValue(out.Block, f.Name, y), false)
	}
	if !forcesReplace(a, b, i) {
		return
	}
	for k := fields; k < len(out.Fields); k++ {
		out.Fields[k].Forces = true
	}
	for k := blocks; k < len(out.Blocks); k++ {
		out.Blocks[k].Forces = true
	}
}

func (d differ) add(out *Diff, inner *Diff) {
	if inner != nil && len(inner.Fields)+len(inner.Blocks) > 0 {
		out.Blocks = append(out.Blocks, inner)
	}
}

// value adds a field to the diff if its old and new values differ. If differs is true, the field is always added. This
// is needed for redacted values, which always compare equal.
func (d differ) value(out *Diff, name, a, b string, differs bool) {
	if a == b && !differs {
		return
	}
	kind := DiffEdited
	switch {
	case a == "":
		kind = DiffAdded
	case b == "":
		kind = DiffRemoved
	}
	out.Fields = append(out.Fields, FieldDiff{Kind: kind, Name: name, Old: a, New: b})
}

// list compares two lists of blocks. Blocks are matched by label, or by content if they have no unique labels.
func (d differ) list(out *Diff, block string, a, b reflect.Value) {
	x, y := indexByKey(a, false), indexByKey(b, false)
	if x == nil || y == nil {
		x, y = indexByKey(a, true), indexByKey(b, true)
	}
	var keys []string
	for k := range x {
		keys = append(keys, k)
	}
	for k := range y {
		if _, both := x[k]; !both {
			keys = append(keys, k)
		}
	}
	slices.Sort(keys)
	for _, k := range keys {
		old, new := x[k], y[k]
		present := firstValid(old, new)
		if inner := d.block(blockOf(block, present), label(present), old, new); inner != nil {
			out.Blocks = append(out.Blocks, inner)
		}
	}
}

// pairs compares two maps.
func (d differ) pairs(field, name string, a, b reflect.Value) *Diff {
	out := &Diff{Kind: DiffEdited, Block: name}
	x, y := entries(a), entries(b)
	switch {
	case len(x) == 0:
		out.Kind = DiffAdded
	case len(y) == 0:
		out.Kind = DiffRemoved
	}
	var keys []string
	for k := range x {
		keys = append(keys, k)
	}
	for k := range y {
		keys = append(keys, k)
	}
	slices.Sort(keys)
	for _, k := range slices.Compact(keys) {
		old, new := x[k], y[k]
		differs := old != new
		sensitiveVariable := field == "Env" && d.secrets[k]
		if sensitiveVariable || field == "SensitiveValues" {
			old, new = redact(old), redact(new)
		}
		d.value(out, k, old, new, differs)
	}
	return out
}

func isSensitiveTemplate(v reflect.Value) bool {
	if !v.IsValid() {
		return false
	}
	if v.Type() == reflect.TypeFor[SecretFile]() {
		return true
	}
	return v.Type() == reflect.TypeFor[Template]() && v.Interface().(Template).Sensitive
}

func redact(s string) string {
	if s == "" {
		return ""
	}
	return RedactedValue
}

// secretsOf returns the environment variables that are sensitive in either version. The old value stays hidden even if
// the new version no longer marks the variable as sensitive.
func secretsOf(a, b reflect.Value) map[string]bool {
	out := map[string]bool{}
	for _, v := range [2]reflect.Value{a, b} {
		if v.IsValid() {
			for _, k := range v.FieldByName("Sensitive").Interface().([]string) {
				out[k] = true
			}
		}
	}
	return out
}

// forcesReplace reports whether the change to a task's i-th field requires running instances to be replaced.
func forcesReplace(a, b reflect.Value, i int) bool {
	if !a.IsValid() || !b.IsValid() || a.Type() != reflect.TypeFor[Task]() {
		return false
	}
	old := a.Interface().(Task)
	changed := old
	reflect.ValueOf(&changed).Elem().Field(i).Set(b.Field(i))
	return !SameInstance(&old, &changed)
}

// isDefault reports whether a field of an added or removed block has its default value.
func isDefault(v reflect.Value, i int) bool {
	if v.Field(i).IsZero() {
		return true
	}
	// DefaultTask doesn't have these defaults, because they depend on other settings.
	switch v.Field(i).Interface() {
	case DefaultResources(), DefaultBatchRestart(), DefaultPeriodicRestart():
		return true
	}
	var defaults reflect.Value
	switch v.Type() {
	case reflect.TypeFor[Task]():
		defaults = reflect.ValueOf(*DefaultTask(""))
	case reflect.TypeFor[TaskPart]():
		defaults = reflect.ValueOf(DefaultPart(v.Interface().(TaskPart).Kind, ""))
	case reflect.TypeFor[Check]():
		defaults = reflect.ValueOf(v.Interface().(Check).Type.Defaults(""))
	case reflect.TypeFor[Template]():
		defaults = reflect.ValueOf(Template{ChangeMode: ChangeRestart})
	case reflect.TypeFor[Job]():
		defaults = reflect.ValueOf(Job{Type: JobService, Priority: DefaultPriority})
	default:
		return false
	}
	return reflect.DeepEqual(v.Field(i).Interface(), defaults.Field(i).Interface())
}

// blockOf returns the block name used for v in a task file. Sidecar and hook blocks are named after their kind. For all
// other blocks, it returns the fallback name.
func blockOf(fallback string, v reflect.Value) string {
	if p, ok := v.Interface().(TaskPart); ok {
		return string(p.Kind)
	}
	return fallback
}

// isHeaderField reports whether a task file specifies the field in the block's header (as a label, for example) rather
// than in its body.
func isHeaderField(t reflect.Type, field string) bool {
	switch t {
	case reflect.TypeFor[Route]():
		return field == "Host" || field == "Path"
	case reflect.TypeFor[Expose]():
		return field == "Listen"
	case reflect.TypeFor[TaskPart]():
		if field == "Kind" {
			return true
		}
	}
	return field != "" && field == labelField(t)
}

// labelField returns the name of the field that holds the block's label, or "" if the block has no label.
func labelField(t reflect.Type) string {
	if t == reflect.TypeFor[DeviceRequest]() {
		return "Type"
	}
	if t == reflect.TypeFor[Template]() {
		return "Destination"
	}
	if t == reflect.TypeFor[ScaleSchedule]() {
		return "Cron"
	}
	for _, name := range []string{"Name", "Label"} {
		if f, ok := t.FieldByName(name); ok && f.Type.Kind() == reflect.String {
			return name
		}
	}
	return ""
}

func label(v reflect.Value) string {
	switch w := v.Interface().(type) {
	case Route:
		return w.Pattern()
	case Expose:
		return strconv.Itoa(w.Listen)
	}
	if name := labelField(v.Type()); name != "" {
		return v.FieldByName(name).String()
	}
	return ""
}

// indexByKey converts a list of structs to a map, or returns nil if keys collide. If whole is true, each struct is
// keyed by its entire content.
func indexByKey(list reflect.Value, whole bool) map[string]reflect.Value {
	out := map[string]reflect.Value{}
	if !list.IsValid() {
		return out
	}
	for i := range list.Len() {
		v := list.Index(i)
		if v.Kind() == reflect.Pointer {
			v = v.Elem()
		}
		if !v.IsValid() {
			continue // Skip elements that were null in the JSON input. Validate rejects them.
		}
		key := keyOf(v)
		if whole {
			b, _ := json.Marshal(v.Interface()) // cannot fail for plain data
			key = string(b)
			for out[key].IsValid() {
				key += " again" // Identical blocks need different keys.
			}
		}
		if out[key].IsValid() {
			return nil
		}
		out[key] = v
	}
	return out
}

func keyOf(v reflect.Value) string {
	switch w := v.Interface().(type) {
	case Affinity:
		return w.Attribute + " " + w.Operator + " " + w.Value
	case Spread:
		return w.Attribute
	case SpreadTarget:
		return w.Value
	case TaskPart:
		return string(w.Kind) + " " + w.Name
	}
	if l := label(v); l != "" {
		return l
	}
	b, _ := json.Marshal(v.Interface()) // cannot fail for plain data
	return string(b)
}

// formatValue formats v using task file syntax. It returns "" if v is unset.
func formatValue(block, field string, v reflect.Value) string {
	v = reflect.Indirect(v)
	if !v.IsValid() {
		return ""
	}
	switch w := v.Interface().(type) {
	case time.Duration:
		return formatDurationField(block, w)
	case AllowList:
		return formatList(w, w != nil)
	case []string:
		return formatList(w, len(w) > 0)
	}
	switch {
	case v.Kind() == reflect.String && v.Len() == 0:
		return ""
	case block == "route" && field == "Password":
		return strings.Trim(v.String(), "${}")
	case field == "Image":
		return strconv.Quote(ShortImage(v.String()))
	case v.Kind() == reflect.String:
		return strconv.Quote(v.String())
	case block == "device" && field == "Share":
		return FormatCPU(v.Int())
	case block == "route" && field == "Canary":
		return fmt.Sprintf(`"%v%%"`, v.Float())
	case block == "scale" && (v.CanFloat() || field == "Requests"):
		return formatTarget(v)
	case block == "resources":
		return formatResource(field, v.Int())
	}
	return plainJSON(v.Interface())
}

func formatResource(field string, n int64) string {
	switch {
	case n == 0 && (field == "MemoryMax" || field == "CPUMax"):
		return ""
	case n == Unlimited:
		return `"unlimited"`
	case field == "CPU" || field == "CPUMax":
		return FormatCPU(n)
	}
	return formatExactMiB(n)
}

func formatDurationField(block string, d time.Duration) string {
	if block == "route" && d == 0 {
		return ""
	}
	text := d.String()
	if minutes, ok := strings.CutSuffix(text, "m0s"); ok {
		text = strings.TrimSuffix(minutes+"m", "h0m") // 1h0m0s becomes 1h
		if strings.HasSuffix(minutes, "h0") {
			text += "h"
		}
	}
	return strconv.Quote(text)
}

// formatNegated formats the opposite of a boolean. It returns "" if its block is missing.
func formatNegated(v reflect.Value) string {
	if !v.IsValid() {
		return ""
	}
	return strconv.FormatBool(!v.Bool())
}

// formatList formats a list of strings. It returns "" unless the list is set.
func formatList(list []string, set bool) string {
	if !set {
		return ""
	}
	quoted := make([]string, len(list))
	for i, s := range list {
		quoted[i] = strconv.Quote(s)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

// formatTarget formats an autoscaling target. It returns "" if the target is unset.
func formatTarget(v reflect.Value) string {
	switch {
	case v.IsZero():
		return ""
	case v.CanFloat():
		return fmt.Sprintf(`"%v%%"`, v.Float())
	}
	return plainJSON(v.Interface())
}

// formatExactMiB formats a size in the largest unit that needs no rounding: 4096 is "4 GiB", 1536 is "1536 MiB".
func formatExactMiB(mib int64) string {
	if mib != 0 && mib%1024 == 0 {
		return fmt.Sprintf("%d GiB", mib/1024)
	}
	return fmt.Sprintf("%d MiB", mib)
}

// plainJSON encodes v as JSON without escaping < and >. It returns "" for null. Encoding cannot fail because all values
// come from JSON or HCL.
func plainJSON(v any) string {
	var b strings.Builder
	e := json.NewEncoder(&b)
	e.SetEscapeHTML(false)
	if e.Encode(v) != nil || b.String() == "null\n" {
		return ""
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// entries returns a copy of m with the values formatted as strings.
func entries(m reflect.Value) map[string]string {
	out := map[string]string{}
	if m.IsValid() {
		for it := m.MapRange(); it.Next(); {
			out[it.Key().String()] = plainJSON(it.Value().Interface())
		}
	}
	return out
}

// fieldName converts a Go field name to its task file equivalent. For example, KillTimeout becomes kill_timeout.
func fieldName(name string) string {
	var b strings.Builder
	runes := []rune(strings.ReplaceAll(name, "IPv6", "Ipv6"))
	for i, r := range runes {
		if i > 0 && startsWord(runes, i) {
			b.WriteByte('_')
		}
		b.WriteRune(unicode.ToLower(r))
	}
	return b.String()
}

// startsWord reports whether a new word begins at position i of a Go name, as "Port" does in "HTTPPort". i must not be
// 0.
func startsWord(name []rune, i int) bool {
	if !unicode.IsUpper(name[i]) {
		return false
	}
	afterLowercase := unicode.IsLower(name[i-1])
	beforeLowercase := i+1 < len(name) && unicode.IsLower(name[i+1])
	return afterLowercase || beforeLowercase
}

// singular converts a list name to the corresponding block name. For example, "constraints" becomes "constraint" and
// "affinities" becomes "affinity".
func singular(name string) string {
	if stem, ok := strings.CutSuffix(name, "ies"); ok {
		return stem + "y"
	}
	return strings.TrimSuffix(name, "s")
}

func fieldAt(v reflect.Value, i int) reflect.Value {
	if !v.IsValid() {
		return v
	}
	return v.Field(i)
}

func deref(v reflect.Value) reflect.Value {
	if !v.IsValid() {
		return v
	}
	return v.Elem()
}

func firstValid(a, b reflect.Value) reflect.Value {
	if a.IsValid() {
		return a
	}
	return b
}

func isStruct(t reflect.Type) bool {
	if t.Kind() == reflect.Pointer {
		return t.Elem().Kind() == reflect.Struct
	}
	return t.Kind() == reflect.Struct
}
