package command

import (
	"context"
	"slices"
	"strings"

	"cube/api"
)

// volumeName splits a volume argument such as shop:db. The namespace is "" if the user hasn't selected one.
func (s *session) volumeName(arg string) (namespace, name string, err error) {
	if !strings.Contains(arg, ":") {
		return s.general.namespace, arg, nil
	}
	full, err := s.qualify(arg)
	return api.NamespaceOf(full), api.ShortName(full), err
}

// resolveVolumes removes the namespace prefixes from args. Volume names are not scoped by namespace, so it also checks
// that each volume is available to the selected namespace on the given node. An empty node matches any node.
func (s *session) resolveVolumes(ctx context.Context, cluster api.Cluster, node string, args []string) error {
	for i, arg := range args {
		namespace, name, err := s.volumeName(arg)
		if err != nil {
			return err
		}
		if args[i] = name; namespace == "" {
			continue
		}
		all, _, err := cluster.ListVolumes(ctx, api.Query{Prefix: name})
		if err != nil {
			return failed(err, "reading volume %q", arg)
		}
		if !slices.ContainsFunc(all, func(v *api.VolumeView) bool {
			return v.Name == name && usableIn(v, namespace) && (v.NodeName == node || strings.HasPrefix(v.NodeID, node))
		}) {
			return api.Errorf(api.CodeNotFound, "volume %q not found in namespace %s", name, namespace)
		}
	}
	return nil
}

// usableIn reports whether the namespace is allowed to use the volume or already has data stored there.
func usableIn(v *api.VolumeView, namespace string) bool {
	return !v.Gone && v.Namespaces.Allows(namespace) ||
		slices.ContainsFunc(v.Bindings, func(b api.VolumeBinding) bool { return api.NamespaceOf(b.Job) == namespace })
}
