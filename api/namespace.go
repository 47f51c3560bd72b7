package api

import "strings"

// DefaultNamespace is the namespace of all names that have no prefix.
const DefaultNamespace = "default"

// SplitName splits a name such as "shop:web" into its namespace and the rest. It does not validate the name.
func SplitName(name string) (namespace, rest string) {
	if namespace, rest, ok := strings.Cut(name, ":"); ok {
		return namespace, rest
	}
	return DefaultNamespace, name
}

// QualifiedName is the inverse of SplitName. An empty namespace means the default namespace.
func QualifiedName(namespace, name string) string {
	if namespace == "" || namespace == DefaultNamespace {
		return name
	}
	return namespace + ":" + name
}
