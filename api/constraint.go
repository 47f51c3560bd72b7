package api

// Values of Constraint.Operator and Affinity.Operator. distinct_hosts is only for constraints. It takes no attribute
// and limits the task to one instance per node.
const (
	OpEqual         = "="
	OpNotEqual      = "!="
	OpLess          = "<"
	OpLessEqual     = "<="
	OpGreater       = ">"
	OpGreaterEqual  = ">="
	OpRegexp        = "regexp"
	OpVersion       = "version" // lenient version comparison, such as ">= 1.2"
	OpSemver        = "semver"  // strict semantic versions
	OpSetContains   = "set_contains"
	OpIsSet         = "is_set"
	OpDistinctHosts = "distinct_hosts"
)

// Operators lists the constraint operators.
func Operators() []string {
	return []string{OpEqual, OpNotEqual, OpLess, OpLessEqual, OpGreater, OpGreaterEqual, OpRegexp, OpVersion, OpSemver,
		OpSetContains, OpIsSet, OpDistinctHosts}
}

// Constraint is a condition that a node must meet. Attribute is node.id, node.name, node.datacenter, node.address,
// attr.KEY or meta.KEY, without ${}; see Node.Attribute.
type Constraint struct {
	Attribute string `json:",omitempty"`
	Operator  string
	Value     string `json:",omitempty"`
}

// Affinity is a placement preference. Weight ranges from -100 (avoid) to 100 (prefer) and must not be 0.
type Affinity struct {
	Attribute string // required
	Operator  string
	Value     string
	Weight    int
}

// Spread distributes instances across the values of an attribute, either evenly or according to the percentages in
// Targets. Any remainder is split among the values not listed in Targets. Weight ranges from 1 to 100.
type Spread struct {
	Attribute string // required
	Weight    int
	Targets   []SpreadTarget `json:",omitempty"`
}

// SpreadTarget is the percentage of instances that should run on nodes with a given attribute value.
type SpreadTarget struct {
	Value   string
	Percent int // percentage of the task's instances
}
