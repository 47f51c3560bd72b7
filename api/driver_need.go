package api

import (
	"slices"
	"strconv"
	"strings"

	"cube/api/brief"
	"cube/api/reason"
)

// These attributes of a DriverInfo are lists, separated by commas.
const (
	AttributeRuntimes     = "runtimes" // the runtimes that Docker has
	AttributeJavaVersions = "versions"
	AttributeKVM          = "kvm" // "true" or "false"
)

// maxNodeText limits the text that an explanation quotes from a node, because explanations are stored in the state.
const maxNodeText = 112

// DriverNeed is what a task needs from its driver on a node. Tasks with equal needs can use the same nodes.
type DriverNeed struct {
	Driver    string
	Namespace string // "" if the driver is open to all namespaces
	Host      bool   // the task has host access
	// If Attribute is set, the driver's attribute of that name must list Value.
	Attribute, Value string
}

// DriverNeedOf returns the need of a task in the given namespace.
func DriverNeedOf(namespace string, t *Task) DriverNeed {
	need := DriverNeed{Driver: t.Driver, Host: len(t.HostAccess()) > 0}
	if TraitsOf(t.Driver).Program || need.Host {
		need.Namespace = namespace
	}
	runtime := RuntimeOf(t.Config)
	switch {
	case runtime != "":
		need.Attribute, need.Value = AttributeRuntimes, runtime
	case t.Driver == DriverJava && JavaOptionsOf(t.Config).Version != 0:
		need.Attribute, need.Value = AttributeJavaVersions, strconv.FormatInt(JavaOptionsOf(t.Config).Version, 10)
	case t.Driver == DriverQEMU && !QEMUOptionsOf(t.Config).Emulate:
		need.Attribute, need.Value = AttributeKVM, "true"
	}
	return need
}

// RuntimeOf returns the Docker runtime that a config block asks for, or "" for the engine's default.
func RuntimeOf(config map[string]any) string {
	runtime, _ := config["runtime"].(string)
	return runtime
}

// Lacks returns why the node can't meet the need now, or "" if it can.
func (need DriverNeed) Lacks(n *Node) Reason {
	d, enabled := n.Drivers[need.Driver]
	usable := d.Detected && d.Healthy
	switch {
	case !usable && d.Reason != "":
		return reason.Text.New(brief.Text(d.Reason, maxNodeText))
	case !enabled && TraitsOf(need.Driver).Program:
		return reason.DriverOff.New(driverSetting(need.Driver), need.Namespace)
	case !d.Detected:
		return reason.DriverMissing.New()
	case !usable:
		return reason.DriverUnhealthy.New(need.Driver, "")
	case !n.Access.AllowsDriver(need.Namespace, need.Driver):
		return reason.NamespaceDenied.New(need.Namespace)
	case need.Host && !n.Access.AllowsHost(need.Namespace):
		return reason.HostAccessOff.New(need.Namespace)
	case need.Attribute == AttributeRuntimes && !slices.Contains(n.Access.Runtimes, need.Value):
		return reason.RuntimeDenied.New(need.Value)
	case need.Attribute == "" || slices.Contains(strings.Split(d.Attributes[need.Attribute], ","), need.Value):
		return ""
	case need.Attribute == AttributeRuntimes:
		return reason.RuntimeMissing.New(need.Value)
	case need.Attribute == AttributeJavaVersions:
		return reason.JavaMissing.New(need.Value, brief.Text(d.Attributes[need.Attribute], maxNodeText))
	}
	return reason.KVMMissing.New()
}

// driverSetting returns the key in a node's configuration that enables a driver.
func driverSetting(driver string) string {
	if TraitsOf(driver).Sandboxed {
		return "sandbox"
	}
	return driver
}
