package api

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// DiffSettings returns the blocks that differ, with their names and values as in a settings file. It compares
// credentials, but doesn't show them. The result is never nil.
func DiffSettings(a, b *Settings) []*Diff {
	root := diffSettingsBlock("", reflect.ValueOf(*a), reflect.ValueOf(*b))
	return append([]*Diff{}, root.Blocks...)
}

// diffSettingsBlock compares two structs with hcl tags. The zero struct stands for a missing block.
func diffSettingsBlock(block string, a, b reflect.Value) *Diff {
	d := &Diff{Block: block, Kind: settingsDiffKind(a, b)}
	for i := range a.NumField() {
		x, y := a.Field(i), b.Field(i)
		name, kind, _ := strings.Cut(a.Type().Field(i).Tag.Get("hcl"), ",")
		switch {
		case kind == "label":
			d.Name = max(x.String(), y.String()) // They are equal, or one is empty.
		case kind == "block":
			d.Blocks = append(d.Blocks, diffSettingsBlocks(name, x, y)...)
		case formatSetting(x) != formatSetting(y):
			d.Fields = append(d.Fields, FieldDiff{Kind: settingsDiffKind(x, y), Name: name, Old: showSetting(x),
				New: showSetting(y)})
		}
	}
	if store, ok := a.Interface().(BackupStore); ok && d.Kind == DiffEdited { // A store has no label.
		d.Name = store.To
	}
	return d
}

// diffSettingsBlocks compares two single blocks, or two lists whose blocks are identified by their first field.
func diffSettingsBlocks(block string, a, b reflect.Value) (changed []*Diff) {
	pairs := [][2]reflect.Value{{optionalBlock(a), optionalBlock(b)}}
	if a.Kind() == reflect.Slice {
		pairs = nil
		for _, x := range a.Seq2() {
			if y := sameBlockIn(b, x); y.IsZero() {
				pairs = append(pairs, [2]reflect.Value{x, y})
			}
		}
		for _, y := range b.Seq2() {
			pairs = append(pairs, [2]reflect.Value{sameBlockIn(a, y), y})
		}
	}
	for _, pair := range pairs {
		changed = append(changed, diffSettingsBlock(block, pair[0], pair[1]))
	}
	return slices.DeleteFunc(changed, func(d *Diff) bool { return len(d.Fields)+len(d.Blocks) == 0 })
}

// optionalBlock returns the struct that v points to, which is zero for nil. It returns other values as they are.
func optionalBlock(v reflect.Value) reflect.Value {
	if v.Kind() == reflect.Pointer && v.IsNil() {
		return reflect.Zero(v.Type().Elem())
	}
	return reflect.Indirect(v)
}

func sameBlockIn(list, block reflect.Value) reflect.Value {
	for _, other := range list.Seq2() {
		if other.Field(0).Equal(block.Field(0)) {
			return other
		}
	}
	return reflect.Zero(block.Type())
}

func settingsDiffKind(a, b reflect.Value) DiffKind {
	switch {
	case a.IsZero():
		return DiffAdded
	case b.IsZero():
		return DiffRemoved
	}
	return DiffEdited
}

func formatSetting(v reflect.Value) string {
	if v.IsZero() {
		return ""
	}
	return plainJSON(v.Interface())
}

func showSetting(v reflect.Value) string {
	if v.Type() == reflect.TypeFor[Credential]() && !v.IsZero() {
		return strconv.Quote(RedactedValue)
	}
	return formatSetting(v)
}
