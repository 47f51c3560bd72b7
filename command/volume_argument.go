package command

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"cube/api"
	"cube/command/cli"
)

// splitVolumeName splits a volume argument such as shop:db. The namespace is "" if the user hasn't selected one.
func splitVolumeName(s *cli.Session, arg string) (namespace, name string, err error) {
	if !strings.Contains(arg, ":") {
		return s.Flags.Namespace, arg, nil
	}
	prefix, _, _ := strings.Cut(arg, ":")
	// Qualify expects a job's name, and would reject some volume names. So give it a placeholder.
	full, err := s.Qualify(prefix + ":volume")
	return api.NamespaceOf(full), api.ShortName(arg), err
}

// resolveVolume returns a volume's full name, without a namespace prefix. It also checks that the volume is available
// to the selected namespace on the given node. An empty node matches any node. A host path stays as it is.
func resolveVolume(ctx context.Context, s *cli.Session, cluster api.Cluster, node, arg string) (string, error) {
	if strings.HasPrefix(arg, "/") {
		return arg, nil
	}
	namespace, name, err := splitVolumeName(s, arg)
	if err != nil {
		return "", err
	}
	all, _, err := cluster.ListVolumes(ctx, api.Query{Prefix: name})
	names := matchingVolumes(all, namespace, name, node)
	switch {
	case err != nil:
		return "", err
	case len(names) == 1:
		return names[0], nil
	case len(names) > 1:
		return "", api.Errorf(api.CodeAmbiguous, "there are several volumes %s. Specify one of: %s", name,
			strings.Join(names, ", "))
	case namespace != "":
		return "", api.Errorf(api.CodeNotFound, "volume %q not found in namespace %s", name, namespace)
	}
	return name, nil
}

// changeVolume sends a request about the volume that arg means.
func changeVolume[R, T any](ctx context.Context, s *cli.Session, c api.Cluster, node, arg string,
	send func(context.Context, string, R, api.WriteMeta) (*T, error), request R) (*T, error) {
	name, err := resolveVolume(ctx, s, c, node, arg)
	if err != nil {
		return nil, err
	}
	return cli.Write(ctx, s, func(ctx context.Context, w api.WriteMeta) (*T, error) {
		return send(ctx, name, request, w)
	})
}

// matchingVolumes returns the names of the volumes that a user may mean by name: the one that has exactly that name, or
// else the ones that Cube created for that source.
func matchingVolumes(all []*api.VolumeView, namespace, name, node string) (names []string) {
	asked, _ := api.AskedVolume(namespace, name) // An invalid name matches nothing.
	for _, v := range all {
		onNode := v.NodeName == node || strings.HasPrefix(v.NodeID, node)
		if !onNode {
			continue
		}
		hasName := v.Name == name || v.Name == asked.Name
		if hasName && visibleIn(v, namespace) {
			return []string{v.Name}
		}
		if v.Label.Source == name && usableIn(v, cmp.Or(namespace, api.DefaultNamespace)) {
			names = append(names, v.Name)
		}
	}
	return slices.Compact(names)
}

// visibleIn is like usableIn, but an empty namespace selects all volumes.
func visibleIn(v *api.VolumeView, namespace string) bool {
	return namespace == "" || usableIn(v, namespace)
}

// usableIn reports whether the namespace is allowed to use the volume or already has data stored there.
func usableIn(v *api.VolumeView, namespace string) bool {
	if !v.Gone && v.Namespaces.Allows(namespace) {
		return true
	}
	return slices.ContainsFunc(v.Trash, func(t api.TrashedCopy) bool { return t.Namespaces.Allows(namespace) }) ||
		slices.ContainsFunc(v.Bindings, func(b api.VolumeBinding) bool { return api.NamespaceOf(b.Job) == namespace })
}

// explainShared replaces the error of a volume command that was given the name of a shared directory.
func explainShared(ctx context.Context, s *cli.Session, name string, failure error) error {
	// Backup commands fail with CodeInvalid if the cluster has no store.
	if code := api.CodeOf(failure); code != api.CodeNotFound && code != api.CodeInvalid {
		return failure
	}
	cluster, err := s.Cluster()
	if err != nil {
		return failure
	}
	name = api.ShortName(name)
	volumes, _, err := cluster.ListVolumes(ctx, api.Query{Prefix: name})
	named := func(v *api.VolumeView) bool { return v.Name == name || v.Label.Source == name }
	if err != nil || slices.ContainsFunc(volumes, named) {
		return failure
	}
	nodes, _, _ := cluster.ListNodes(ctx, api.Query{}) // If this fails, return the original error.
	for _, n := range nodes {
		if d := n.SharedDirectory(name); d != nil {
			return api.Errorf(api.CodeNotFound, "%s is a shared directory, which Cube doesn't own, move or back up: its files are in %s on node %s", d.Name, d.Path, n.Name)
		}
	}
	return failure
}

// explainSharedOnError passes the errors of a command whose first argument is a volume through explainShared.
func explainSharedOnError(c *cli.Command) {
	run := c.Run
	c.Run = func(ctx context.Context, s *cli.Session, args []string) error {
		err := run(ctx, s, args)
		if err == nil || len(args) == 0 {
			return err
		}
		return explainShared(ctx, s, args[0], err)
	}
}
