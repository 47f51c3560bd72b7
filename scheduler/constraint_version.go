package scheduler

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/go-version"

	"cube/api"
)

// looseVersion parses a list of version constraints such as ">= 5.10, < 7". Version suffixes, as in "6.1.0-28-amd64",
// are ignored unless one of the constraints has a suffix. On most machines, the suffix identifies a build rather than a
// pre-release.
func looseVersion(text string) (func(value string) bool, error) {
	wanted, err := version.NewConstraint(text)
	if err != nil {
		return nil, fmt.Errorf("%q: %w", text, err)
	}
	exact := slices.ContainsFunc(wanted, (*version.Constraint).Prerelease)
	return func(value string) bool {
		v, err := version.NewVersion(value)
		if err == nil && !exact {
			v = v.Core()
		}
		return err == nil && wanted.Check(v)
	}, nil
}

// semverRange parses a list of version constraints such as ">= 1.2.0, < 2.0.0-rc.1". Unlike the version operator, it
// follows Semantic Versioning 2.0.0, section 11, so a pre-release sorts before the corresponding release.
func semverRange(text string) (func(value string) bool, error) {
	type bound struct {
		operator string
		version  *version.Version
	}
	var bounds []bound
	for _, part := range splitList(text) {
		operator := part[:len(part)-len(strings.TrimLeft(part, "=!<>"))]
		v, err := version.NewSemver(strings.TrimSpace(part[len(operator):]))
		if err != nil {
			return nil, fmt.Errorf("%q: %w", part, err)
		}
		b := bound{cmp.Or(operator, api.OpEqual), v}
		if !slices.Contains([]string{api.OpEqual, api.OpNotEqual, api.OpLess, api.OpLessEqual, api.OpGreater,
			api.OpGreaterEqual}, b.operator) {
			return nil, fmt.Errorf("%q: unknown operator %q", part, b.operator)
		}
		bounds = append(bounds, b)
	}
	if len(bounds) == 0 {
		return nil, fmt.Errorf("%q: a version is required", text)
	}
	return func(value string) bool {
		v, err := version.NewSemver(value)
		if err != nil {
			return false
		}
		for _, b := range bounds {
			if !satisfies(b.operator, v.Compare(b.version)) {
				return false
			}
		}
		return true
	}, nil
}
